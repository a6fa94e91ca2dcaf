//! The relay's loop. A *sweep* visits each queue and topic that has rows, a page of them at a time.
//!
//! The targets of a page are sent to side by side, and share their commits. Each has one batch in flight, which keeps its order.

use std::collections::{BTreeMap, HashSet};
use std::mem::take;
use std::slice::from_ref;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tracing::{error, info, warn};

use super::arguments::RelayArguments;
use super::early::Early;
use super::metrics::Metrics;
use super::pace::Pace;
use super::postgres::LOCKED;
use super::request::{self, Sent};
use super::table::{BATCHES_AHEAD, Change, Claim, PAGE, Row, Table};
use crate::cli::exit::Exit;
use crate::client::Client;
use crate::model::text::shown;
use crate::net::tasks;

/// The first wait after a row or a notification. It doubles up to `--poll`. Not every commit notifies, and more are likely.
const SHORTEST_WAIT: Duration = Duration::from_millis(5);
/// How long a batch is left to the relay that made it.
const HOLD_OFF: Duration = Duration::from_millis(200);
/// The shortest and the longest wait after a failure of the database.
const RECONNECT: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));
/// A reading that takes longer has probably searched a backlog of events that wait for another topic.
const SLOW_READING: Duration = Duration::from_millis(100);
const CENSUS_EVERY: Duration = Duration::from_secs(5);
const WARN_EVERY: Duration = Duration::from_secs(60);

/// What a sweep has found.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Found {
    Nothing,
    /// Rows that another relay took first, or that a transaction has locked.
    Taken,
    /// Rows that have moved on, so more may be ready.
    Work,
}

pub(super) struct Relay {
    table: Table,
    early: Early,
    client: Client,
    poll: Duration,
    until_empty: bool,
    metrics: Arc<Metrics>,
    stopping: watch::Receiver<bool>,
    paces: BTreeMap<String, Pace>,
    /// When the table is counted next. None if nobody can read the metrics.
    census: Option<Instant>,
}

impl Relay {
    pub(super) fn new(
        table: Table,
        arguments: &RelayArguments,
        metrics: Arc<Metrics>,
        stopping: watch::Receiver<bool>,
    ) -> Self {
        let RelayArguments { poll, until_empty, .. } = *arguments;
        let (client, paces) = (arguments.connection.client(), BTreeMap::new());
        let census = arguments.health.as_ref().map(|_| Instant::now());
        let early = Early::default();
        Self { table, early, client, poll, until_empty, metrics, stopping, paces, census }
    }

    pub(super) async fn run(mut self) -> Exit {
        let (mut wait, mut warned, mut last_reason) = (SHORTEST_WAIT, None, String::new());
        while !*self.stopping.borrow() {
            let swept = self.sweep().await;
            self.metrics.database(swept.as_ref().err(), self.table.database.is_listening());
            if swept.is_ok() && warned.take().is_some() {
                info!("the database works again");
            }
            let pause = match swept {
                Ok(Found::Work) => {
                    wait = SHORTEST_WAIT;
                    continue;
                }
                Ok(Found::Nothing) if self.until_empty => {
                    let has_failed = self.paces.values().any(|pace| pace.has_failed);
                    return if has_failed { Exit::Refused } else { Exit::Ok };
                }
                Ok(_) => wait.min(self.poll),
                Err(why) if self.until_empty => {
                    error!("{why}");
                    return Exit::Unreachable;
                }
                Err(why) => {
                    if is_time_to_warn(&mut warned) || why != last_reason {
                        warn!("{why}; trying again");
                    }
                    last_reason = why;
                    wait.clamp(RECONNECT.0, RECONNECT.1)
                }
            };
            let now = Instant::now();
            let resumes = self.paces.values().map(|pace| pace.resume).filter(|at| *at > now);
            wait = tokio::select! {
                () = sleep_until(resumes.fold(now + pause, Instant::min)) => 2 * pause,
                () = self.table.database.notified() => SHORTEST_WAIT,
                _ = self.stopping.changed() => wait,
            };
        }
        Exit::Ok
    }

    async fn sweep(&mut self) -> Result<Found, String> {
        let (mut found, mut seen, mut after) = (Found::Nothing, HashSet::new(), String::new());
        loop {
            self.count().await?;
            let mut page = self.read(&after).await?;
            after = page.last().cloned().unwrap_or_default();
            page.sort();
            found = found.max(self.send(&page).await?);
            let is_last = page.len() < PAGE || *self.stopping.borrow();
            seen.extend(page);
            if is_last {
                break;
            }
        }
        self.paces.retain(|target, _| seen.contains(target));
        if !self.paces.values().any(|pace| pace.has_failed) {
            self.metrics.cluster(None);
        }
        Ok(found)
    }

    async fn count(&mut self) -> Result<(), String> {
        if self.census.is_some_and(|due| due <= Instant::now()) {
            let (oldest, dead) = self.table.census().await?;
            self.metrics.census(oldest, dead);
            self.census = Some(Instant::now() + CENSUS_EVERY);
        }
        Ok(())
    }

    /// Gives the targets of the next page, whose paces then have their first rows.
    async fn read(&mut self, after: &str) -> Result<Vec<String>, String> {
        self.table.database.connect().await?;
        let begun = Instant::now();
        let paused = self.paces.iter().filter(|(_, pace)| pace.resume > begun);
        let paused: Vec<_> = paused.map(|(target, _)| target.as_str()).collect();
        let page = self.table.look(after, &paused).await?;
        let (took, mut targets) = (begun.elapsed(), Vec::new());
        for (target, rows) in page {
            let pace = self.paces.entry(target.clone()).or_insert_with(Pace::new);
            if rows.is_empty() && pace.resume <= begun && took > SLOW_READING && !self.until_empty {
                // The other targets must not wait for that search each time.
                pace.resume = Instant::now() + 10 * took;
            }
            pace.plan(rows);
            targets.push(target);
        }
        Ok(targets)
    }

    /// Sends the rows that were read. One commit ends a target's batch and begins its next.
    async fn send(&mut self, page: &[String]) -> Result<Found, String> {
        let (mut found, mut changes, mut claims) = (Found::Nothing, Vec::new(), self.claims(page));
        for step in 1.. {
            if claims.is_empty() && changes.is_empty() {
                break;
            }
            let batches = self.advance(&changes, &claims).await?;
            let (mut calls, mut expected) = (JoinSet::new(), Vec::new());
            for (claim, rows) in claims.into_iter().zip(batches) {
                if !rows.is_empty() {
                    self.pace(&claim).hit();
                    expected.push((claim.clone(), Change::Delete { refused: None }));
                    calls.spawn(tasks::erased(call(self.client.clone(), claim, rows)));
                } else if self.pace(&claim).miss(&claim) {
                    self.hold_back(&claim, LOCKED);
                } else if !self.pace(&claim).has_failed {
                    found = found.max(Found::Taken);
                }
            }
            claims = if step < BATCHES_AHEAD { self.claims(page) } else { Vec::new() };
            let responses = self.early.begin(&mut self.table, &expected, &claims, calls.join_all());
            changes.clear();
            for (claim, sent) in responses.await {
                found = found.max(self.note(&claim, &sent));
                if !matches!(sent.change, Change::Delete { .. }) {
                    claims.retain(|next| next.target != claim.target);
                }
                changes.push((claim, sent.change));
            }
            changes.sort_by(|(one, _), (other, _)| one.target.cmp(&other.target));
            if *self.stopping.borrow() {
                claims.clear();
            }
            if claims.is_empty() || changes != expected {
                self.early.roll_back(&mut self.table).await;
            }
        }
        for target in page {
            self.paces.entry(target.clone()).and_modify(Pace::start_over);
        }
        Ok(found)
    }

    /// The next batch of each target.
    fn claims(&mut self, page: &[String]) -> Vec<Claim> {
        let hold_off = if self.until_empty { Duration::ZERO } else { HOLD_OFF };
        let goes_on = !*self.stopping.borrow();
        let next = |target: &String| self.paces.get_mut(target)?.next(target, hold_off);
        page.iter().filter(|_| goes_on).filter_map(next).collect()
    }

    /// As [`Table::advance`]. If rows are locked, each target goes alone, so that only theirs wait.
    async fn advance(
        &mut self,
        changes: &[(Claim, Change)],
        claims: &[Claim],
    ) -> Result<Vec<Vec<Row>>, String> {
        if self.early.is_open() {
            if let Some(batches) = self.early.commit(&mut self.table, claims).await {
                return Ok(batches);
            }
            // The changes only delete stored batches, which is safe to repeat. The next reading shows what became of the claims.
            unless_locked(self.table.advance(changes, &[]).await)?;
            return Ok(claims.iter().map(|_| Vec::new()).collect());
        }
        if let Some(batches) = unless_locked(self.table.advance(changes, claims).await)? {
            return Ok(batches);
        }
        let (mut locked, mut batches) = (HashSet::new(), Vec::new());
        for change in changes {
            if unless_locked(self.table.advance(from_ref(change), &[]).await)?.is_none() {
                locked.insert(&change.0.target);
                self.hold_back(&change.0, LOCKED);
            }
        }
        for claim in claims {
            // A batch must not begin before the one ahead of it has ended.
            let rows = match locked.contains(&claim.target) {
                true => None,
                false => unless_locked(self.table.advance(&[], from_ref(claim)).await)?,
            };
            if rows.is_none() {
                self.hold_back(claim, LOCKED);
            }
            batches.push(rows.into_iter().flatten().flatten().collect());
        }
        Ok(batches)
    }

    fn note(&mut self, claim: &Claim, Sent { change, rows, failure }: &Sent) -> Found {
        let (metrics, target) = (self.metrics.clone(), || shown(&claim.target));
        let pace = self.pace(claim);
        if let Change::Delete { .. } = change {
            pace.stored();
            if take(&mut pace.is_told) {
                info!(to = target(), "rows are sent again");
            }
            metrics.sent(*rows);
            metrics.cluster(None);
            return Found::Work;
        }
        pace.start_over();
        let log_dead =
            |ids: &[i64], why: &str| error!(to = target(), ?ids, "rows are dead: {}", shown(why));
        match change {
            Change::Keep(kept) => {
                let dead = kept.iter().filter(|row| row.is_dead);
                let dead = dead.map(|row| log_dead(&[row.id], &row.error)).count();
                metrics.sent(rows - kept.len());
                if failure.is_none() || kept.len() - dead < *rows {
                    pace.stored();
                }
                if failure.is_none() && dead == 0 {
                    return Found::Work;
                }
            }
            Change::SetDead(ids, why) => log_dead(ids, why),
            Change::Dissolve(_) => pace.shrink(),
            Change::Delete { .. } | Change::Note(_) => {}
        }
        metrics.call_failed();
        let Some(failure) = failure else {
            pace.has_failed = false;
            return Found::Work;
        };
        self.hold_back(claim, &failure.to_string());
        let is_of_all = failure.is_temporary() || failure.code() == "UNAUTHENTICATED";
        metrics.cluster(is_of_all.then(|| failure.to_string()));
        Found::Nothing
    }

    fn hold_back(&mut self, claim: &Claim, why: &str) {
        let pace = self.pace(claim);
        pace.failed();
        if is_time_to_warn(&mut pace.warned) {
            pace.is_told = true;
            warn!(to = shown(&claim.target), "rows stay in the outbox: {}", shown(why));
        }
    }

    fn pace(&mut self, claim: &Claim) -> &mut Pace {
        self.paces.entry(claim.target.clone()).or_insert_with(Pace::new)
    }
}

async fn call(client: Client, claim: Claim, rows: Vec<Row>) -> (Claim, Sent) {
    let sent = request::send(&client, &claim, rows).await;
    (claim, sent)
}

fn unless_locked<T>(result: Result<T, String>) -> Result<Option<T>, String> {
    match result {
        Err(why) if why.ends_with(LOCKED) => Ok(None),
        other => other.map(Some),
    }
}

fn is_time_to_warn(last: &mut Option<Instant>) -> bool {
    let is_time = last.is_none_or(|last| last.elapsed() >= WARN_EVERY);
    if is_time {
        *last = Some(Instant::now());
    }
    is_time
}
