//! Whether a dead job can return, and how. Nothing here changes the state, so a replica can also ask before it orders a retry.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::iter::successors;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::keys::{HOLDS, KeyRole};
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::QueueId;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Cause, Handled, Life, Link, State, Way};

/// How many jobs above one are looked at. A flow can be a chain of any length.
const MOST_ANCESTORS: usize = 100;

/// Why a dead job cannot return.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Obstacle {
    /// An ancestor was cancelled or has expired, and nobody has asked for that.
    FlowEnded,
    /// A later job with its key has begun since.
    Outdated,
    /// Its key is kept, or another job has it.
    KeyUsed,
    /// Its handler has begun, and its task does not say what that undoes, or has said both.
    UndoesNotSet,
    /// A handler in its flow has failed to undo some work, and can be retried.
    UndoFailed,
    /// Its handler undoes its work, but some of that is left, and no handler can undo it.
    NotUndone,
    /// It is being removed, or it is a handler whose job is gone.
    Gone,
    /// Its flow begins too far above it, or in a queue that the caller cannot manage.
    OutOfReach,
}

/// Where a job goes on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum Start {
    Resume,
    Restart,
}

type Found<'a> = (Link, Cow<'a, ItemRecord>);

impl ItemRecord {
    /// A dead letter goes back. It has its key's turn from now on, so that no later job can run before it.
    pub(in crate::core::jobs::queue) fn return_as(
        &mut self,
        first_id: u64,
        start: Start,
        way: Way,
    ) {
        if start == Start::Restart {
            self.start_again();
        }
        if way == Way::Restart {
            self.drop_signals();
        }
        let has_key = self.key().is_some();
        self.change_life(|life| {
            let has_turn = has_key && !life.is_firing;
            *life = Life { has_turn, first_id, is_firing: life.is_firing, ..Life::NONE };
        });
    }
}

impl Queues {
    /// A job and those above it, the nearest first. Above a handler is its job.
    pub(super) fn lineage(&self, job: Link) -> impl Iterator<Item = Found<'_>> {
        let found = move |link| Some((link, self.record_of(link)?));
        let above = move |(link, record): &Found<'_>| {
            found(record.parent().or_else(|| self.job_of_handler(*link))?)
        };
        successors(found(job), above).take(MOST_ANCESTORS)
    }

    /// A dead job, and its ancestors up to the topmost dead one. None if that is too far.
    pub(in crate::core::jobs::queue) fn path_to_root(&self, job: Link) -> Option<Vec<Found<'_>>> {
        let dead = |link| Some((link, self.record_of(link).filter(|it| it.is_dead())?));
        let path = successors(dead(job), |(_, record)| dead(record.parent()?));
        Some(Vec::from_iter(path.take(MOST_ANCESTORS + 2)))
            .filter(|it| it.len() <= MOST_ANCESTORS + 1)
    }

    /// Whether a retry of all failed jobs would ask for this one.
    pub(in crate::core::jobs::queue) fn is_plainly_retried(&self, job: Link) -> bool {
        let Some(record) = self.record_of(job) else { return false };
        if let Some(home) =
            record.source().and_then(|it| self.find(&it.queue)).filter(|_| !record.is_dead())
        {
            return self.check_key(job, &record, home).is_ok();
        }
        let path = self.path_to_root(job).unwrap_or_default();
        path.split_last().is_some_and(|((root, its), below)| {
            (its.death() == Some(Cause::Failed) || its.life().retry.is_some())
                && below.iter().all(|(_, it)| it.returns_with_parent())
                && self.check_return(*root).is_ok()
        })
    }

    /// Refuses a dead job that must not run again, in whatever way.
    pub(in crate::core::jobs::queue) fn check_return(&self, job: Link) -> Result<(), Obstacle> {
        let record = self.record_of(job).ok_or(Obstacle::Gone)?;
        if record.life().leaves.is_some() {
            return Err(Obstacle::Gone);
        }
        if record.source().is_none() {
            self.check_key(job, &record, job.queue)?;
        }
        // Only the jobs of a handler's flow go on below a dead job. They must not run beside a later job of its key.
        let mut is_handler = false;
        for (link, it) in self.lineage(job) {
            if it.is_outdated_handler() {
                return Err(Obstacle::Outdated);
            }
            if is_handler && it.is_dead() && self.blocker_of_turn(link, &it).is_some() {
                return Err(Obstacle::KeyUsed);
            }
            is_handler |= it.failure().is_some();
        }
        Ok(())
    }

    /// Why only a caller that names this handler gets its retry. Only a person knows whether it would undo a later job's work.
    pub(in crate::core::jobs::queue) fn check_unnamed(
        &self,
        handler: Link,
    ) -> Result<(), Obstacle> {
        let job = self.job_of_handler(handler).ok_or(Obstacle::Gone)?;
        let mut dead = self.lineage(job).filter(|(_, it)| it.is_dead() && it.turn_key().is_some());
        match dead
            .any(|(link, it)| self.check_key(link, &it, link.queue) == Err(Obstacle::Outdated))
        {
            true => Err(Obstacle::Outdated),
            false => Ok(()),
        }
    }

    /// Whether the key of a dead job or letter lets it run again in the queue `home`.
    fn check_key(&self, job: Link, record: &ItemRecord, home: QueueId) -> Result<(), Obstacle> {
        let Some((key, queue)) = record.scoped_key().zip(self.queues.get(&home)) else {
            return Ok(());
        };
        if record.life().is_firing {
            return Ok(());
        }
        if let Some(unfinished) = self.holder_for(job, record) {
            return unfinished.map_or(Ok(()), |_| Err(Obstacle::KeyUsed));
        }
        let is_root = record.parent().is_none();
        if record.is_superseded()
            || is_root && self.is_overtaken(job, record.first_id(job.id), (home, &key))
        {
            return Err(Obstacle::Outdated);
        }
        // With kept keys, a key stands for work that is done once. A job whose retry waits holds its key already.
        let keeping =
            queue.keeping_of(record).filter(|it| !it.is_window && record.life().retry.is_none());
        let is_version = || {
            record.replaces()
                && (queue.has_replaceable(&key) || queue.is_kept_for_versions(&key, false))
        };
        match keeping.is_some() && queue.is_taken(&key, false, keeping) && !is_version() {
            true => Err(Obstacle::KeyUsed),
            false => Ok(()),
        }
    }

    /// Whether a later job has begun, and so will outdate this one; or was outdated itself. Release 0.6.0 marked only the newest.
    fn is_overtaken(&self, job: Link, first_id: u64, (home, key): (QueueId, &Key)) -> bool {
        let holder = self.queues.get(&home).and_then(|it| it.keys()?.turn_of(key));
        let holder = holder
            .map(|id| Link { queue: home, id })
            .filter(|it| self.record_of(*it).is_some_and(|it| it.lease > 0));
        let keys = self.queues.get(&job.queue).and_then(StoredQueue::keys);
        let marked =
            HOLDS.into_iter().filter_map(|hold| keys?.last_in(key, hold, &[KeyRole::Outdated]));
        let source = |link| self.record_of(link).and_then(|it| Some(it.source()?.queue.clone()));
        let marked = marked.map(|id| Link { id, ..job }).filter(|it| source(*it) == source(job));
        let is_later =
            |other: Link| self.record_of(other).is_some_and(|it| it.first_id(other.id) > first_id);
        !planted!(in self.planted, RetryOutdated) && holder.into_iter().chain(marked).any(is_later)
    }

    /// Where a dead job would go on. A handler that has not ended counts as one that succeeds.
    pub(in crate::core::jobs::queue) fn start_of(
        &self,
        job: Link,
        way: Way,
    ) -> Result<Start, Obstacle> {
        let (queue, record) =
            self.queues.get(&job.queue).zip(self.record_of(job)).ok_or(Obstacle::Gone)?;
        // A letter that has died again still faces this question when it goes back.
        if record.source().is_some() && way != Way::Restart {
            return Ok(Start::Resume);
        }
        self.start_in(job, &record, (queue, job.id), way)
    }

    /// It never guesses what a handler has undone.
    fn start_in(
        &self,
        job: Link,
        record: &ItemRecord,
        (home, died_as): (&StoredQueue, u64),
        way: Way,
    ) -> Result<Start, Obstacle> {
        if way == Way::Restart {
            return self.check_undoing(job).map(|()| Start::Restart);
        } else if !record.resumes() || planted!(in self.planted, RetryGuesses) {
            return Ok(Start::Resume);
        }
        let queue = self.queues.get(&job.queue).ok_or(Obstacle::Gone)?;
        let (has_handler, undoes) = queue.undoing(job.id, &record.value.content(), home);
        // A deploy has changed the handler, or somebody has corrected the option. Only a person knows which.
        let undoes = match (record.life().undoes, undoes) {
            (Some(then), Some(now)) if then != now => None,
            (then, now) => then.or(now),
        };
        let handler = match home.handled(died_as, record, has_handler) {
            // Its own code may have undone some steps, and nothing tells whether it has finished that.
            Handled::Unknown | Handled::Absent
                if record.saved().is_some_and(|it| it.has_recovered) =>
            {
                Handled::Failed
            }
            handler => handler,
        };
        match (handler, undoes) {
            (Handled::Unknown | Handled::Absent, _) | (_, Some(false)) => Ok(Start::Resume),
            (handler, Some(true)) if record.was_undone(handler) => Ok(Start::Restart),
            // Only now, because one choice covers many jobs, and nothing is left of the steps that were undone.
            _ if way == Way::Resume => Ok(Start::Resume),
            (_, None) => Err(Obstacle::UndoesNotSet),
            (_, Some(true)) => self.check_undoing(job).and(Err(Obstacle::NotUndone)),
        }
    }

    /// A new start drops the saved steps and the failed handlers of a flow. Nothing could then undo those steps.
    fn check_undoing(&self, root: Link) -> Result<(), Obstacle> {
        let (mut next, mut left) = (vec![root], MAX_TOUCHED);
        while let Some(job) = next.pop() {
            let Some((queue, record)) = self.queues.get(&job.queue).zip(self.record_of(job)) else {
                continue;
            };
            let undoes = || {
                record
                    .life()
                    .undoes
                    .or_else(|| queue.undoing(job.id, &record.value.content(), queue).1)
            };
            // An operator who cancels a handler answers for its work.
            let mut handlers = queue.handlers_of(&queue.name, job.id);
            let has_failed = handlers.any(|(_, it)| it.is_dead_of_failure());
            if has_failed && record.resumes() && undoes() != Some(false) {
                return Err(Obstacle::UndoFailed);
            }
            if record.life().flaws > 0 {
                let most = left;
                next.extend(
                    self.children_after(job, Link::FIRST).take(most).inspect(|_| left -= 1),
                );
            }
        }
        Ok(())
    }

    /// Judges the dead letters among these items that would go back by this move. Under the frozen rules, it judges none.
    pub(in crate::core::jobs::queue) fn judge_letters(
        &self,
        [from, to]: [QueueId; 2],
        items: &[u64],
        way: Way,
    ) -> BTreeMap<u64, Result<Start, Obstacle>> {
        let (mut verdicts, mut keys) = (BTreeMap::new(), BTreeMap::<_, Vec<Key>>::new());
        let Some(home) = self.queues.get(&to).filter(|_| !self.is_frozen()) else {
            return verdicts;
        };
        // Of the letters of one key, the newest goes back. Its end outdates the others.
        for job in items.iter().rev().map(|id| Link { queue: from, id: *id }) {
            let record = self
                .record_of(job)
                .filter(|it| matches!(it.state(), State::Ready | State::Delayed));
            let Some(record) = record.filter(|it| it.failure().is_none()) else { continue };
            let Some(source) = record.source().filter(|it| self.find(&it.queue) == Some(to)) else {
                continue;
            };
            let key = record.scoped_key().filter(|_| !record.life().is_firing);
            let is_taken = |key: &Key| {
                home.keys().and_then(|it| it.turn_of(key)).is_some()
                    || keys.get(&key.name).is_some_and(|all| all.iter().any(|it| it.meets(key)))
            };
            let verdict = self.check_key(job, &record, to).and_then(|()| {
                match key.as_ref().is_some_and(is_taken) {
                    true => Err(Obstacle::KeyUsed),
                    false => self.start_in(job, &record, (home, source.id), way),
                }
            });
            if let Some(key) = key.filter(|_| verdict.is_ok()) {
                keys.entry(key.name.clone()).or_default().push(key);
            }
            verdicts.insert(job.id, verdict);
        }
        verdicts
    }
}
