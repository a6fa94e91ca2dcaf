//! A queue's status, and why it does not move.

use std::time::{Duration, Instant};

use super::diagnosis::queues::{as_list, fresh_losses};
use super::findings::is_listed;
use super::history::{milliseconds, wall_clock};
use super::tracks::Obstacle;
use super::viewer::Viewer;
use super::watch::Watch;
use crate::core::jobs::queue::{Hindrance, QueueFacts, Queues, Stall};
use crate::model::operation::Name;
use crate::net::proto::{self, BlockedGroup, ListQueueStatusesResponse, QueueAction, QueueStatus};
use crate::server::callers::Right;
use crate::server::runtime::Refusal;

/// A queue has workers if one asked within this time. Those that wait for longer are woken as soon as an item is ready.
const LATELY: Duration = Duration::from_secs(5);
/// How long that can take.
const WAKING: Duration = Duration::from_secs(2);
/// Workers do not keep up if the next item is older.
const LATE: Duration = Duration::from_secs(10);
/// How many queues one turn of the event loop looks at: calls wait for that.
const PAGE: usize = 250;
/// The same if their leases are looked at too.
const PAGE_WITH_LEASES: usize = 10;

/// The age of the next ready item.
fn age(facts: &QueueFacts) -> Option<Duration> {
    facts.waits_since.map(|since| Duration::from_millis(wall_clock().saturating_sub(since)))
}

fn word(obstacle: Obstacle) -> &'static str {
    match obstacle {
        Obstacle::Paused => "paused",
        Obstacle::NoWorker => "no_worker",
        Obstacle::DeadLetters => "dead_letters",
        Obstacle::WorkersBusy => "workers_busy",
        Obstacle::NextQueueFull => "next_queue_full",
        Obstacle::MaxLeased => "max_leased",
        Obstacle::Rate => "rate",
        Obstacle::RatePerGroup => "rate_per_group",
        Obstacle::Groups => "groups",
    }
}

fn stall((stall, item_id): (Stall, u64)) -> proto::Stall {
    let texts = match stall {
        Stall::OtherCode => [
            "other_code",
            "a worker with other code",
            "Their arguments or saved steps do not fit the code of the workers that got them. Finish the deploy, or start a \
             worker with the code that they began with. If 'ftqueue peek' shows a malformed value instead, cancel that job. \
             Most fail after a day. Until then, one without sleeps or signals holds up its group.",
        ],
        Stall::UnknownTask => [
            "unknown_task",
            "a worker that has their task",
            "Finish the deploy, or start such a worker. If a rollback has removed their task or subscriber, free their groups with \
             'ftqueue cancel QUEUE ID'. A failure handler that was removed holds up its job's key and parent: turn it off with \
             'ftqueue set QUEUE --no-on-failure TASK', and end it with 'ftqueue cancel QUEUE --task TASK.on_failure --waiting'.",
        ],
        Stall::Checkpoint => [
            "checkpoint_space",
            "space for a checkpoint",
            "They go on by themselves once memory or disk space is free.",
        ],
        Stall::Children => [
            "children_space",
            "space for their children",
            "They go on as other children end. Check that the children's queue has workers. The job's error in 'ftqueue peek' \
             tells whether that queue's limit or the cluster's memory is too small.",
        ],
    };
    let [cause, waits_for, advice] = texts.map(str::to_owned);
    proto::Stall { cause, item_id, waits_for, advice }
}

impl Watch {
    /// A page of queues by name. Its findings include these `losses`.
    ///
    /// # Errors
    /// If the replica stops.
    pub(crate) async fn statuses(
        &mut self,
        viewer: &Viewer,
        prefix: &str,
        after: Option<String>,
        most: usize,
        losses: &[QueueAction],
    ) -> Result<ListQueueStatusesResponse, Refusal> {
        let (facts, more) = self.list(viewer, prefix, after, most).await?;
        let mut queues: Vec<_> =
            facts.iter().map(|it| self.status(viewer, it, Instant::now())).collect();
        self.add_demands(&mut queues).await?;
        self.add_letters(viewer, &mut queues).await?;
        let next_after =
            queues.last().filter(|_| more).map(|it| it.name.clone()).unwrap_or_default();
        let blocked = self.blocked_schedules(viewer, &facts).await?;
        let found =
            facts.iter().zip(&queues).flat_map(|(facts, it)| self.findings(facts, it, &blocked));
        let found = found.chain(fresh_losses(losses, wall_clock()));
        let findings = as_list(found.filter(|it| is_listed(it, prefix)).collect());
        Ok(ListQueueStatusesResponse {
            queues,
            next_after,
            serving: self.serves_since.is_some(),
            findings,
        })
    }

    /// Up to `most` queues by name, and whether more follow.
    pub(super) async fn list(
        &self,
        viewer: &Viewer,
        prefix: &str,
        mut after: Option<String>,
        most: usize,
    ) -> Result<(Vec<QueueFacts>, bool), Refusal> {
        let mut all = Vec::new();
        loop {
            let (viewer, prefix, size) =
                (viewer.clone(), prefix.to_owned(), PAGE.min(most - all.len()));
            let read = move |it: &Queues| viewer.page(it, &prefix, after.as_deref(), size as u32);
            let (page, more) = self.replica.read(read).await?;
            all.extend(page);
            if !more || all.len() == most {
                return Ok((all, more));
            }
            after = all.last().map(|facts| facts.summary.name.to_string());
        }
    }

    /// How long ago a worker last asked for a queue's items, or finished one.
    fn unasked_for(&self, queue: &Name, now: Instant) -> Option<Duration> {
        let tracked = self.tracks.get(queue).and_then(|track| track.asked);
        let asked = tracked.or_else(|| self.askers.of(queue).map(|(_, asked)| asked).max());
        asked.map(|asked| now - asked)
    }

    pub(super) fn hindrance(&self, facts: &QueueFacts, now: Instant) -> Option<Obstacle> {
        let (name, [ready, leased, ..]) = (&facts.summary.name, facts.summary.counts);
        match facts.hindrance {
            Some(Hindrance::Paused) => return Some(Obstacle::Paused),
            Some(Hindrance::MaxLeased) => return Some(Obstacle::MaxLeased),
            Some(Hindrance::Rate) => return Some(Obstacle::Rate),
            Some(Hindrance::RatePerGroup) => return Some(Obstacle::RatePerGroup),
            Some(Hindrance::Groups) => return Some(Obstacle::Groups),
            None if ready == 0 => return None,
            None => {}
        }
        // Workers cannot be judged by a replica that has not seen their calls.
        self.serves_since.filter(|since| now - *since >= WAKING)?;
        let has_workers = leased > 0 || self.unasked_for(name, now).is_some_and(|it| it < LATELY);
        match age(facts) {
            Some(age) if age < WAKING => None,
            _ if leased > 0 && self.traffic.is_held_up(name) => Some(Obstacle::NextQueueFull),
            // Among many groups, nearly always one has just got a slot back.
            _ if has_workers && facts.is_mostly_throttled => Some(Obstacle::RatePerGroup),
            age if has_workers => (age? > LATE).then_some(Obstacle::WorkersBusy),
            _ if facts.offers_letter => Some(Obstacle::DeadLetters),
            _ => Some(Obstacle::NoWorker),
        }
    }

    /// A queue's status, without its demand, its dead letters, its workers and its trend.
    pub(super) fn status(&self, viewer: &Viewer, facts: &QueueFacts, now: Instant) -> QueueStatus {
        let (name, settings) = (&facts.summary.name, &facts.summary.settings);
        let counts @ [ready, leased, delayed, dead] = facts.summary.counts;
        let flow = self.traffic.of(Some(name));
        let [in_per_second, out_per_second, failed_per_second] = flow.rates(self.traffic.time(now));
        let reaches = |amount, limit| limit > 0 && amount >= limit;
        QueueStatus {
            name: name.to_string(),
            ready,
            leased,
            delayed,
            dead,
            bytes: facts.summary.bytes,
            waiting_parents: facts.summary.waiting_parents,
            waiting_for_signals: facts.summary.waiting_for_signals,
            stall: facts.stall.map(stall),
            paused: settings.paused,
            oldest_ms: age(facts).map(milliseconds),
            in_per_second,
            out_per_second,
            failed_per_second,
            demand: 0,
            dead_letters: 0,
            workers: 0,
            asked_ms: self.unasked_for(name, now).map(milliseconds),
            hindrance: self.hindrance(facts, now).map(word).unwrap_or_default().to_owned(),
            at_limit: flow.refused
                || reaches(counts.iter().sum(), settings.max_items)
                || reaches(facts.summary.bytes, settings.max_bytes),
            trend: Vec::new(),
            may: Some(viewer.rights_on(name)),
            blocked_group: facts.blocked_group.as_ref().map(|it| BlockedGroup {
                group: if viewer.has(Right::Read, name) {
                    it.name.to_string()
                } else {
                    String::new()
                },
                item_id: it.blocker,
                oldest_ms: wall_clock().saturating_sub(it.waits_since),
            }),
        }
    }

    async fn add_demands(&self, statuses: &mut [QueueStatus]) -> Result<(), Refusal> {
        let names: Vec<_> = statuses.iter().map(|status| Name::from(&*status.name)).collect();
        let demands = self.demands(&names).await?;
        statuses.iter_mut().zip(demands).for_each(|(status, demand)| status.demand = demand);
        Ok(())
    }

    pub(super) async fn add_letters(
        &mut self,
        viewer: &Viewer,
        statuses: &mut [QueueStatus],
    ) -> Result<(), Refusal> {
        let names: Vec<_> = statuses.iter().map(|status| Name::from(&*status.name)).collect();
        let letters = self.letters_of(viewer, &names).await?;
        for status in statuses {
            status.dead_letters = letters.get(&status.name).map_or(0, |it| it.values().sum());
        }
        Ok(())
    }

    /// Adds the demands, the workers and the trends.
    pub(super) async fn complete(&self, statuses: &mut [QueueStatus]) -> Result<(), Refusal> {
        self.add_demands(statuses).await?;
        for page in statuses.chunks_mut(PAGE_WITH_LEASES) {
            let names: Vec<_> = page.iter().map(|status| Name::from(&*status.name)).collect();
            let read = move |queues: &Queues| {
                names.into_iter().map(|name| (queues.holders(&name), name)).collect::<Vec<_>>()
            };
            for (status, (mut workers, name)) in page.iter_mut().zip(self.replica.read(read).await?)
            {
                // Otherwise those that asked are gone: they would have been woken.
                if ![Obstacle::NoWorker, Obstacle::DeadLetters]
                    .map(word)
                    .contains(&&*status.hindrance)
                {
                    workers.extend(self.askers.of(&name).map(|(worker, _)| worker.clone()));
                }
                status.workers = workers.len() as u32;
                let trend = self.tracks.get(&name).map(|track| track.history.trend(status.ready));
                status.trend = trend.unwrap_or_default();
            }
        }
        Ok(())
    }
}
