//! What follows from keys: which dead jobs are outdated, which versions end, and how long a job can hold up others.

use std::iter::once;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::keys::{HOLDS, Hold, KeyRole, ROLES};
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::items::stall::Stall;
use crate::core::jobs::queue::operations::new_items::Version;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{By, Leaving, Link, Released, Retry};
use crate::model::operation::{QueueId, Timing};

/// For how long a job that holds up a firing or a retry waits for other code, in seconds.
const LONGEST_STALL: u32 = 30;
/// At how many live jobs with its key a new version looks, for each way to hold it. Each version has ended the one before.
const MOST_VERSIONS: usize = 16;
/// How far a release looks into its group's line for a firing. One call releases up to 100 jobs.
const MOST_IN_LINE: usize = 100;

const NOT_OUTDATED: &[KeyRole] = &[KeyRole::Idle, KeyRole::Blocked, KeyRole::Turn];

impl Version {
    /// A publisher has no permission on the queue. So it reaches only the jobs of its topic.
    fn ends(&self, old: &ItemRecord) -> bool {
        old.replaces()
            && (self.topic.is_none() || self.topic == old.value.content().options().topic)
    }
}

impl StoredQueue {
    fn versions(&self, new: &Version, hold: Hold) -> impl Iterator<Item = u64> {
        let ids = self.with_roles(&new.key, hold, NOT_OUTDATED).take(MOST_VERSIONS);
        ids.filter(|id| self.record(*id).is_some_and(|it| new.ends(&it)))
    }

    /// Whether a job with a due time waits behind this leased one in its ordered group. Each firing has one.
    fn has_due_job_behind(&self, record: &ItemRecord) -> bool {
        self.ordered_groups().zip(record.group()).is_some_and(|(groups, name)| {
            let line = groups.line_of(name, record.rank()).take(MOST_IN_LINE);
            let line = groups.first_id_of(name).into_iter().chain(line);
            line.filter_map(|id| self.record(id))
                .any(|it| it.value.content().options().due_time.is_some())
        })
    }

    /// An earlier version that can be removed at once.
    pub(in crate::core::jobs::queue) fn unbegun_version(&self, new: &Version) -> Option<u64> {
        self.versions(new, Hold::Waits)
            .find(|id| self.record(*id).is_some_and(|it| !it.has_begun()))
    }
}

impl Queues {
    /// Whether jobs of one key take turns.
    pub(in crate::core::jobs::queue) fn keeps_turns(&self) -> bool {
        !self.is_frozen() && !planted!(in self.planted, NoTurn)
    }

    pub(super) fn blocker_of_turn(&self, job: Link, record: &ItemRecord) -> Option<u64> {
        self.queues.get(&job.queue)?.blocker_of(record)
    }

    /// A version is about to be stored. Earlier ones end now, or once they are no longer at work.
    pub(in crate::core::jobs::queue) fn end_versions(&mut self, id: QueueId, new: &Version) {
        let Some(queue) = self.queues.get(&id) else { return };
        let earlier =
            [Hold::Waits, Hold::Runs].into_iter().flat_map(|hold| queue.versions(new, hold));
        let is_at_work =
            |job: &u64| queue.record(*job).is_some_and(|it| !it.is_dead() && it.is_at_work());
        let (working, resting): (Vec<u64>, Vec<u64>) = earlier.partition(is_at_work);
        for job in working {
            self.change_life(Link { queue: id, id: job }, |life| life.is_replaced = true);
        }
        self.remove_jobs(id, &resting, Leaving::Replaced);
    }

    /// The dead jobs with a key and these roles that died in this queue, and its dead letters. The newest of each kind come first.
    pub(super) fn dead_with(&self, id: QueueId, key: &Key, roles: &'static [KeyRole]) -> Vec<Link> {
        let Some(home) = self.queues.get(&id) else { return Vec::new() };
        let letters =
            self.dead_letter_queue(id).into_iter().flat_map(|it| HOLDS.map(|hold| (it, hold)));
        let places = [(id, Hold::Dead), (id, Hold::Runs)].into_iter().chain(letters);
        let of_place = |(place, hold): (QueueId, Hold)| {
            let queue = self.queues.get(&place)?;
            let is_its = move |it: &ItemRecord| match it.source() {
                Some(source) => place != id && home.name == (*source.queue).into(),
                None => place == id && it.is_dead(),
            };
            let ids = queue.with_roles(key, hold, roles);
            let ids = ids.filter(move |job| queue.record(*job).is_some_and(|it| is_its(&it)));
            Some(ids.map(move |id| Link { queue: place, id }))
        };
        places.filter_map(of_place).flatten().collect()
    }

    fn dead_letter_queue(&self, id: QueueId) -> Option<QueueId> {
        self.find(self.queues.get(&id)?.texts()?.dead_queue.as_deref()?).filter(|it| *it != id)
    }

    /// The dead jobs and letters that a caller can mean by an id or a key, the newest first.
    pub(in crate::core::jobs::queue) fn dead_jobs(&self, id: QueueId, by: &By) -> Vec<Link> {
        let mut jobs = match (by, Key::of(by)) {
            (By::Id(job), _) => {
                let letter = self.dead_letter_queue(id).and_then(|queue| {
                    let letter =
                        self.queues.get(&queue)?.letter_of(&self.queues.get(&id)?.name, *job)?;
                    Some(Link { queue, id: letter })
                });
                let own = self.queues.get(&id).map_or(*job, |it| it.present_id(*job));
                let own = Link { queue: id, id: own };
                once(own)
                    .filter(|it| self.record_of(*it).is_some_and(|it| it.is_dead()))
                    .chain(letter)
                    .collect()
            }
            (_, key) => key.map(|key| self.dead_with(id, &key, &ROLES)).unwrap_or_default(),
        };
        jobs.retain(|job| self.queues.get(&job.queue).is_some_and(|it| it.is_heard(job.id, by)));
        jobs.sort_by_cached_key(|job| {
            std::cmp::Reverse(self.record_of(*job).map(|it| it.first_id(job.id)))
        });
        jobs
    }

    /// A job has ended after it had begun. A retry of an earlier one would store old data after the new.
    pub(super) fn outdate_earlier(&mut self, id: QueueId, key: &Key, first_id: u64) {
        let is_earlier = |job: &Link| {
            self.record_of(*job)
                .is_some_and(|it| it.first_id(job.id) < first_id && !it.life().is_firing)
        };
        let mut earlier = self.dead_with(id, key, NOT_OUTDATED);
        earlier.retain(|job| is_earlier(job) && !planted!(in self.planted, RetryOutdated));
        earlier.into_iter().for_each(|job| self.set_outdated(job, true));
    }

    /// An operator frees a key, so that its dead jobs can run after all.
    pub(in crate::core::jobs::queue) fn free_outdated(&mut self, id: QueueId, key: &Key) {
        let outdated = self.dead_with(id, key, &[KeyRole::Outdated]);
        outdated.into_iter().for_each(|job| self.set_outdated(job, false));
    }

    fn set_outdated(&mut self, job: Link, is_outdated: bool) {
        self.change(job.queue, |queue, _| {
            queue.change_record(job.id, |it| it.set_superseded(is_outdated))
        });
        if self.record_of(job).is_some_and(|it| matches!(it.life().retry, Some(Retry::Asked(_)))) {
            self.halt(job);
        }
    }

    /// A worker gives a job back. If that waits for other code and holds up a firing or a retry, it fails after [`LONGEST_STALL`].
    pub(in crate::core::jobs::queue) fn limit_stall(
        &mut self,
        job: Link,
        lease: u64,
        asked @ (as_what, _): (Released, Option<Timing>),
        error: &str,
    ) -> (Released, Option<Timing>) {
        let (Released::Untried(delay) | Released::NotBegun(delay)) = as_what else { return asked };
        if !matches!(Stall::of(error), Some(Stall::OtherCode | Stall::UnknownTask)) {
            return asked;
        }
        let Some(record) = self.record_of(job).filter(|it| it.is_claimed_by(lease)) else {
            return asked;
        };
        let end = match record.life().gives_up_at {
            _ if !self.holds_up_others(job) => 0,
            0 => self.clock + u64::from(LONGEST_STALL),
            end => end,
        };
        self.change_life(job, |life| life.gives_up_at = end);
        // A delay by ticks keeps the clock going.
        let delay = u32::try_from(end.saturating_sub(self.clock))
            .unwrap_or(LONGEST_STALL)
            .min(delay.max(1));
        match as_what {
            _ if end == 0 => asked,
            _ if end <= self.clock => (Released::Dead, None),
            Released::NotBegun(_) => (Released::NotBegun(delay), None),
            _ => (Released::Untried(delay), None),
        }
    }

    fn holds_up_others(&self, job: Link) -> bool {
        self.lineage(job).any(|(link, record)| {
            let Some(queue) = self.queues.get(&link.queue) else { return false };
            let key = record.turn_key().filter(|_| KeyRole::of(&record) == KeyRole::Turn);
            record.life().retry.is_some()
                || key.is_some_and(|key| queue.is_wanted(&key))
                || link == job
                    && queue.has_due_job_behind(&record)
                    && self.fires_into_group(job.queue, &record)
        })
    }

    /// A firing without a key has no mark, so that it costs no more than any plain job.
    fn fires_into_group(&self, id: QueueId, record: &ItemRecord) -> bool {
        let mut schedules = self.schedules.of(id, "").take(MAX_TOUCHED);
        schedules.any(|it| it.schedule.item.options().group.as_ref() == record.group())
    }
}
