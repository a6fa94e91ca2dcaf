//! Waits for children, and reads their results: all at once, or folded into one value as they arrive.

use std::collections::HashMap;
use std::ops::Range;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::Flow;
use super::log::FAILED;
use super::run::Run;
use super::spawn::Spawn;
use super::turn::Turn;
use crate::client::worker::results::Labelled;
use crate::client::{ChildResult, NewJob, Release, Trouble};
use crate::net::proto::{Join, SaveRequest, Verdict};

/// No result has a higher number. So the page after it has only the counts and the first failure, which need no permission.
const AFTER_ALL: u64 = 1 << 62;

/// The outcome of a join or fold that allows failures.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Joined<T> {
    /// What the children have returned.
    pub value: T,
    /// How many children are dead, were removed, or gave no result though one was expected.
    pub failed: u64,
    /// How many were skipped, because their keys were kept.
    pub skipped: u64,
}

impl Joined<()> {
    fn with<T>(self, value: T) -> Joined<T> {
        Joined { value, failed: self.failed, skipped: self.skipped }
    }
}

impl Flow {
    /// Waits for the children since the previous join. Gives their results in the order of the inputs, and then those of
    /// siblings. The results stay in the cluster until this job ends: for very many, use [`Self::fold`].
    ///
    /// A child that was skipped for its key gives that key's kept result. A child without a result is no failure if `T`
    /// accepts `null` for it, as an `Option` or `()` does.
    ///
    /// The worker needs `read` or `work` on the children's queues. Without that, the job waits until it is granted. If a result
    /// is no `T`, it waits for other code.
    ///
    /// # Errors
    /// The job is dead if a child has failed.
    /// [`Client::retry_with_children`](crate::Client::retry_with_children) resumes it.
    pub async fn join<T: DeserializeOwned>(&self) -> Result<Vec<T>, Release> {
        let values = self.run.call(self.run.join(false)).await?.value.into_iter();
        Ok(values.filter_map(|value| value.or_else(|| T::deserialize(Value::Null).ok())).collect())
    }

    /// As [`Self::join`], with `None` for each child that has no result.
    ///
    /// A later retry of that child changes the outcome, unless this job has made other calls than steps since.
    ///
    /// # Errors
    /// As [`Self::join`], except for failed children.
    pub async fn join_allowing_failures<T: DeserializeOwned>(
        &self,
    ) -> Result<Joined<Vec<Option<T>>>, Release> {
        self.run.call(self.run.join(true)).await
    }

    /// A [spawn](Self::spawn) and its join, for any number of children. `add` takes each result into a value, in the order of
    /// arrival. That value is saved as JSON, of under 64 KiB, and the results are freed. So the cluster holds only one window of them.
    ///
    /// Earlier spawns must be joined first. After a join with results, a fold cannot free its own.
    ///
    /// # Errors
    /// As [`Self::join`].
    pub async fn fold<I: IntoIterator, V: Serialize + DeserializeOwned, T: DeserializeOwned>(
        &self,
        options: Spawn,
        inputs: I,
        job: impl FnMut(I::Item) -> NewJob,
        initial: V,
        add: impl FnMut(V, T) -> V,
    ) -> Result<V, Release> {
        Ok(self.run.call(self.fold_with((options, false), inputs, job, initial, add)).await?.value)
    }

    /// As [`Self::fold`], but leaves out the children that have failed.
    ///
    /// # Errors
    /// As [`Self::join`], except for failed children.
    pub async fn fold_allowing_failures<
        I: IntoIterator,
        V: Serialize + DeserializeOwned,
        T: DeserializeOwned,
    >(
        &self,
        options: Spawn,
        inputs: I,
        job: impl FnMut(I::Item) -> NewJob,
        initial: V,
        add: impl FnMut(V, T) -> V,
    ) -> Result<Joined<V>, Release> {
        self.run.call(self.fold_with((options, true), inputs, job, initial, add)).await
    }

    async fn fold_with<I: IntoIterator, V: Serialize + DeserializeOwned, T: DeserializeOwned>(
        &self,
        (options, allows_failures): (Spawn, bool),
        inputs: I,
        mut job: impl FnMut(I::Item) -> NewJob,
        initial: V,
        add: impl FnMut(V, T) -> V,
    ) -> Result<Joined<V>, Release> {
        let mut turn = self.run.begin("fold", &options.name)?;
        if !turn.log.unjoined.labels.is_empty() {
            return Err(self
                .run
                .die(format!("{} follows a spawn: join that first", turn.entry.call)));
        }
        let mut inputs = inputs.into_iter();
        turn.pass_sent(&options, &mut inputs, &mut job)?;
        if !turn.log.replays() {
            turn.entry.through = turn.log.through;
            turn.set_value(initial)?;
            if turn.log.keeps_results {
                self.run.saver.worker.tell(Trouble::ResultsKept(self));
            }
        } else if turn.entry.failed.is_none() {
            turn.value::<V>()?;
            turn.add_results(add).await?;
        }
        let (sent, children) = (turn.entry.inputs.sent, turn.log.children);
        turn.send(&options, inputs, |input| (options.queue.clone(), job(input))).await?;
        if turn.entry.inputs.sent > sent {
            return Err(self.run.wait(0));
        }
        turn.log.children = children;
        let needed = if options.unlabelled || accepts_null::<T>() { 0 } else { u64::MAX };
        let verdict = turn.judge(allows_failures, (needed, options.siblings)).await?;
        turn.value().map(|value| verdict.with(value)).inspect(|_| turn.end())
    }
}

fn accepts_null<T: DeserializeOwned>() -> bool {
    T::deserialize(Value::Null).is_ok()
}

impl Run {
    /// The join of a function that has returned. Nobody gets the results, so it reads none. It saves no verdict: a later deploy
    /// can have a join in its place, which needs them.
    pub(super) async fn join_at_end(&self) -> Result<(), Release> {
        // The calls that this code no longer makes must not hold it back.
        if let Ok(mut log) = self.log("the return")
            && !log.find(|it| it.call.kind == "join")
        {
            while log.replays() {
                log.pass();
            }
        }
        let mut turn = self.begin("join", "")?;
        if !turn.log.replays() {
            if turn.log.children.live > 0 {
                return Err(self.wait(0));
            }
            turn.results_after(AFTER_ALL).await?;
        }
        turn.verdict(AFTER_ALL, Join::default()).await?;
        turn.end();
        Ok(())
    }

    pub(super) async fn join<T: DeserializeOwned>(
        &self,
        allows_failures: bool,
    ) -> Result<Joined<Vec<Option<T>>>, Release> {
        let mut turn = self.begin("join", "")?;
        if turn.log.unjoined.labels.is_empty() {
            turn.log.begin_unjoined();
        }
        let (replays, own) = (turn.log.replays(), turn.log.unjoined.labels.clone());
        let labels = turn.log.labels.clone();
        if !replays && turn.log.children.live > 0 {
            return Err(self.wait(0));
        }
        let (end, got) =
            if replays { (turn.entry.through, Some(turn.entry.got)) } else { (u64::MAX, None) };
        (turn.entry.through, turn.entry.got, turn.entry.lost) = (turn.log.unjoined.through, 0, 0);
        let (mut values, mut siblings, mut more) = (HashMap::new(), Vec::new(), true);
        while more && turn.entry.through < end {
            let page = turn.results_after(turn.entry.through).await?;
            for result in page.entries.iter().filter(|it| it.number <= end) {
                match turn.take(result, &labels, &own)? {
                    // A label that comes twice must not hide one that is missing.
                    Some((Some(label), value)) => {
                        let is_twice = values.insert(label, value).is_some();
                        turn.entry.got -= i64::from(is_twice && labels.contains(&label));
                    }
                    Some((None, value)) => siblings.push(Some(value)),
                    None => {}
                }
            }
            more = page.more && page.entries.last().is_some_and(|it| it.number < end);
        }
        if got.is_some_and(|got| got > turn.entry.got) {
            return Err(self.die(
                "results that an earlier run has joined are lost: see `ftqueue check-bodies`",
            ));
        }
        turn.entry.through = turn.entry.through.max(turn.log.through);
        turn.log.keeps_results |= !labels.is_empty();
        let values = Vec::from_iter(own.into_iter().flatten().map(|it| (it, values.remove(&it))));
        let gaps = values.iter().filter(|(label, it)| it.is_none() && labels.contains(label));
        let needed = if accepts_null::<T>() { 0 } else { gaps.count() as u64 };
        let verdict = turn.judge(allows_failures, (needed, false)).await?;
        turn.end();
        Ok(verdict.with(values.into_iter().map(|it| it.1).chain(siblings).collect()))
    }
}

impl Turn<'_> {
    /// Folds all results that have arrived. The log then has the counts that belong to them.
    async fn add_results<V: Serialize + DeserializeOwned, T: DeserializeOwned>(
        &mut self,
        mut add: impl FnMut(V, T) -> V,
    ) -> Result<(), Release> {
        let own = self.log.labels.end..self.log.labels.end.saturating_add(self.entry.labelled());
        let labels = self.log.labels.start..own.end;
        loop {
            let page = self.results_after(self.entry.through).await?;
            if page.entries.is_empty() {
                return Ok(());
            }
            let mut value = self.value()?;
            for result in &page.entries {
                if let Some((_, result)) = self.take(result, &labels, std::slice::from_ref(&own))? {
                    value = add(value, result);
                }
            }
            self.set_value(value)?;
            let drop_results_through = if self.log.keeps_results { 0 } else { self.entry.through };
            self.save(SaveRequest { drop_results_through, ..SaveRequest::default() }).await?;
            if !page.more {
                self.log.children = page.children;
                return Ok(());
            }
        }
    }

    /// Counts a result if it has one of the entry's `labels`, and gives it if it has one of this run's `own`. They differ after a deploy
    /// has removed a spawn or a join. That of a sibling comes without its label.
    fn take<T: DeserializeOwned>(
        &mut self,
        result: &ChildResult,
        labels: &Range<u64>,
        own: &[Range<u64>],
    ) -> Result<Option<(Option<u64>, T)>, Release> {
        self.entry.through = result.number;
        self.entry.lost += u64::from(result.body.is_empty() && result.number > self.log.through);
        let Ok(Labelled::<Value> { child, value, siblings }) = serde_json::from_slice(&result.body)
        else {
            return Ok(None);
        };
        let Ok(label) = child.trim_end_matches('+').parse() else { return Ok(None) };
        if labels.contains(&label) {
            self.entry.got = self.entry.got.saturating_add(1 - i64::from(siblings));
        }
        if !own.iter().any(|it| it.contains(&label)) {
            return Ok(None);
        }
        let unfit = |error| {
            self.run.differ(format!(
                "the result of child {label} does not fit {}: {error}",
                self.entry.call
            ))
        };
        let value = serde_json::from_value(value).map_err(unfit)?;
        Ok(Some(((!child.ends_with('+')).then_some(label), value)))
    }

    /// Gives how many children have failed. Saves that, unless it makes the job dead: a retry then judges again.
    async fn judge(
        &mut self,
        allow_failures: bool,
        (needed, has_siblings): (u64, bool),
    ) -> Result<Joined<()>, Release> {
        let is_new = self.entry.failed.is_none();
        let missing =
            (self.log.labels.end - self.log.labels.start).saturating_sub_signed(self.entry.got);
        let (needed, lost) = (needed.min(missing), self.entry.lost);
        let join = Join { missing, needed, lost, allow_failures, has_siblings, ..Join::default() };
        let failed = self.verdict(self.entry.through, join).await?;
        if is_new {
            self.save(SaveRequest::default()).await?;
        }
        self.log.joined(&self.entry);
        let skipped = self.log.skipped.saturating_sub(self.log.unjoined.skipped);
        self.log.begin_unjoined();
        Ok(Joined { value: (), failed, skipped })
    }

    /// Gives the failures. The cluster judges, unless the entry has its verdict. This run has read the results through the number `after`.
    async fn verdict(&mut self, after: u64, join: Join) -> Result<u64, Release> {
        if self.entry.failed.is_none() {
            let join = Join { bad_before: self.log.bad, skipped_before: self.log.skipped, ..join };
            let verdict = match self.log.children {
                children if children.live > 0 => None,
                children if children.failed() + join.missing == 0 => Some(Verdict::default()),
                _ => Box::pin(self.run.saver.verdict(after, join))
                    .await
                    .map_err(|stop| self.run.stop(stop))?,
            };
            let Verdict { bad, skipped, failed, excused, error } =
                verdict.ok_or_else(|| self.run.wait(0))?;
            if !error.is_empty() {
                return Err(self.run.die(error));
            }
            (self.entry.bad, self.entry.skipped) = (bad, (bad > 0).then_some(skipped));
            (self.entry.failed, self.entry.excused) = (Some(failed), excused);
        }
        let failed = self.entry.failures() + self.log.unjoined.failures;
        // The program that saved this verdict has allowed failures.
        if failed > 0 && !join.allow_failures {
            return Err(self.run.die(format!("{failed} {FAILED}")));
        }
        Ok(failed)
    }
}
