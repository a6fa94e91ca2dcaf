//! The admission of releases up to 0.6.0, so that their logs keep their effects. It also holds until an upgrade has finished. Never change it.
//!
//! ```text
//! answers    today's questions, in the words of these rules
//! mod        the limits that follow from the replicas' memory M
//! shares     which prefix is refused first
//! quotas     what admins allow each prefix
//! arrivals   jobs that come by a push, a commit or a move
//! flows      saved state and children
//! hand_outs  leases
//! overdraft  how far workers can take the state beyond its limit
//! released   where releases 0.2.0 to 0.4.0 differ
//! ```

mod answers;
mod arrivals;
mod flows;
mod hand_outs;
mod overdraft;
mod quotas;
mod released;
mod shares;

use self::released::Release;
use super::{Budget, Contents};
use crate::core::jobs::queue::limits::Limits;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::{QueueId, Rejection, Resource, prefix_of};
use crate::model::types::Level;

/// The part of M that queues and items can take. A copy needs a second state.
const FOR_ITEMS: u64 = 3;
/// The last tenth of that is a reserve, which `shares` divides.
const LAST: u64 = 10;
/// A small queue holds at most this part of it.
const SMALL: u64 = 100;
/// The part of M that leases always have, so that workers can drain full queues. A large queue that has
/// leases can add to them only within half of it.
const FOR_LEASES: u64 = 32;
/// The part of M that notes always have. They can take more until the state has this part.
const FOR_NOTES: u64 = 32;
const WITH_NOTES: u64 = 4;
/// The answers of named requests have this part.
const FOR_ANSWERS: u64 = 16;

/// Answers whether something fits into a state, until that state changes.
pub(in crate::core::jobs::queue) struct Frozen<'a> {
    budget: &'a Budget,
    limits: &'a Limits,
    contents: Contents<'a>,
    /// Whose rules hold in place of those of 0.5.0 and 0.6.0.
    released: Option<Release>,
    level: Level,
}

impl<'a> Frozen<'a> {
    /// Whether a state is under these rules. Release 0.2.0 had no limit from the replicas, so its own holds until they have told one.
    pub(super) fn holds(level: Level, budget: &Budget) -> bool {
        level < Level::V0_7 || budget.memory.is_none()
    }

    pub(super) fn new(
        budget: &'a Budget,
        limits: &'a Limits,
        level: Level,
        contents: Contents<'a>,
    ) -> Self {
        Self { budget, limits, contents, released: Release::of(level, budget.memory), level }
    }

    /// M, for all but the kept answers. Callers rely on those, however full the disks are.
    fn memory(&self) -> u64 {
        self.budget.memory.unwrap_or_default().min(self.budget.disk_limit.unwrap_or(u64::MAX))
    }

    fn size_of(&self, queue: QueueId) -> Size {
        self.contents.queues.get(&queue).map(|queue| queue.size()).unwrap_or_default()
    }

    /// What something counts for against the limit of pushes, in bytes.
    fn counted(&self, size: Size) -> u64 {
        self.released.map_or_else(|| size.with_leases(), |release| release.counted(size))
    }

    /// The memory that it takes, in bytes.
    fn memory_of(&self, size: Size) -> u64 {
        self.released.map_or_else(|| size.with_leases() + size.notes, |it| it.memory_of(size))
    }

    /// What the whole state counts for, in bytes.
    fn used(&self) -> u64 {
        self.counted(self.contents.size)
    }

    /// From where on the prefix that holds the most is refused, in bytes.
    fn limit(&self) -> u64 {
        match self.released {
            Some(release) => release.limit(self),
            None => self.memory() / FOR_ITEMS / LAST * (LAST - 1),
        }
    }

    /// The refusal of what does not fit.
    fn full(&self) -> Rejection {
        Rejection::BytesFull { limit: self.limit() }
    }

    /// From where on no queue takes pushes, and the most that a small queue holds, in bytes. None if no room is kept for those.
    fn last_tenth(&self) -> Option<(u64, u64)> {
        match self.released {
            Some(release) => release.last_tenth(self),
            None => Some((self.memory() / FOR_ITEMS, self.memory() / FOR_ITEMS / SMALL)),
        }
    }

    /// Whether a queue is not small.
    fn is_large(&self, queue: QueueId) -> bool {
        self.last_tenth().is_some_and(|(_, small)| self.counted(self.size_of(queue)) > small)
    }

    fn prefix_of(&self, queue: QueueId) -> &str {
        self.contents.queues.get(&queue).map_or("", |queue| queue.name.prefix())
    }

    /// Whether these queues can grow by so many bytes together.
    fn can_grow(&self, more: u64, queues: &[QueueId]) -> bool {
        self.used() + more <= self.limit()
            || self.has_room(more)
                && queues.iter().all(|it| self.stays_small(more, *it) || self.has_share(more, *it))
    }

    /// Whether so many bytes fit at all, with the whole reserve.
    fn has_room(&self, more: u64) -> bool {
        self.last_tenth().is_some_and(|(end, _)| self.taken() + more <= end)
    }

    /// Whether a queue is still small with so many bytes more, and they fit its prefix.
    fn stays_small(&self, more: u64, queue: QueueId) -> bool {
        self.last_tenth()
            .is_some_and(|(_, small)| self.counted(self.size_of(queue)) + more <= small)
            && self.has_share_for_small(more, self.prefix_of(queue))
    }

    /// Refuses what does not fit into these queues.
    fn admit(&self, size: Size, queues: &[QueueId]) -> Result<(), Rejection> {
        let more = self.counted(size);
        if more == 0 || self.can_grow(more, queues) { Ok(()) } else { Err(self.full()) }
    }

    /// The same for what can use the reserve like a small queue: a new queue of this name, or its settings.
    fn admit_as_small(&self, size: Size, queue: &str) -> Result<(), Rejection> {
        let more = self.counted(size);
        let fits = more == 0
            || self.used() + more <= self.limit()
            || self.has_room(more) && self.has_share_for_small(more, prefix_of(queue));
        if fits { Ok(()) } else { Err(self.full()) }
    }

    /// The same for a queue that may not exist yet.
    fn admit_to(&self, size: Size, (id, name): (Option<QueueId>, &str)) -> Result<(), Rejection> {
        id.map_or_else(|| self.admit_as_small(size, name), |id| self.admit(size, &[id]))
    }

    /// Refuses a new queue if it does not fit with this content, or the quota of its prefix.
    fn admit_queue(&self, name: &str, content: Size) -> Result<(), Rejection> {
        self.admit_queue_to_quota(name)?;
        self.admit_queues(&[name], content)
    }

    /// Refuses new queues of these names if they do not fit, with so much in each.
    fn admit_queues(&self, new: &[&str], content: Size) -> Result<(), Rejection> {
        let (count, limit) = (self.contents.queues.len() as u64, self.limits.queues);
        let size = new.iter().map(|_| Size::QUEUE + content).sum();
        let fits = |name: &&str| {
            self.counts_fit((prefix_of(name), Resource::Queues), [count, new.len() as u64], limit)
                && self.admit_as_small(size, name).is_ok()
        };
        match new.iter().all(fits) {
            true => Ok(()),
            false => Err(Rejection::QueuesFull { limit: count.min(limit) }),
        }
    }

    /// Whether the small queues of some prefixes take pushes, even if the memory is full for large ones.
    fn admits_small_queues(&self) -> bool {
        self.has_room(self.counted(Size::QUEUE))
    }

    /// How many bytes new names of tasks can take, beside so many that their jobs need. They leave the last tenth to the jobs
    /// of small queues.
    fn room_for_tasks(&self, needed: u64) -> u64 {
        match self.released {
            Some(release) => release.room_for_tasks(),
            None => self.limit().saturating_sub(self.used()).saturating_sub(needed),
        }
    }

    /// How many more bytes errors and the names of workers can take. From 0.4.0 on all fit, and push out the oldest.
    fn room_for_notes(&self) -> u64 {
        self.released.map_or(u64::MAX, |release| release.room_for_notes(self))
    }

    /// Beyond how many bytes of notes the oldest are dropped.
    fn most_notes(&self) -> u64 {
        let memory = self.memory();
        match self.released {
            Some(release) => release.most_notes(self),
            None => (memory / WITH_NOTES).saturating_sub(self.used()).max(memory / FOR_NOTES),
        }
    }

    /// How many bytes the answers of named requests can take; none until the replicas have told their memory.
    fn most_answers(&self) -> Option<u64> {
        // Nothing removes answers, so they alone must never fill a small disk.
        Some((self.budget.memory? / FOR_ANSWERS).min(self.memory()))
    }

    /// Whether a long body leaves the memory, and only its stub stays.
    fn keeps_stubs(&self) -> bool {
        self.released.is_none_or(Release::keeps_stubs)
    }

    /// Whether a few plain items get records, where a run of their own would take more memory.
    fn saves_runs(&self) -> bool {
        self.released.is_none_or(Release::saves_runs)
    }
}
