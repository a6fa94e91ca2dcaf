//! Whether something fits (docs/internals/backlog.md, B1). Operations ask [`Admission`], and never look at the memory themselves.
//!
//! ```text
//! mod        the limits that follow from the replicas' memory M
//! arrivals   jobs that come by a push, a commit or a move
//! flows      saved state and children
//! hand_outs  leases
//! overdraft  how far workers can take the state beyond its limit
//! released   the rules of earlier releases, which only their logs reach
//! ```
//!
//! Every answer here decides what is executed. So a change needs a new level, and the rule that it replaces moves to `released`.

pub(super) mod arrivals;
pub(super) mod flows;
mod hand_outs;
mod overdraft;
mod released;

use self::overdraft::Overdraft;
use self::released::Release;
use crate::core::jobs::queue::limits::Limits;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::tables::queues::QueueTable;
use crate::model::operation::{QueueId, Rejection};
use crate::model::types::Level;

/// The part of M that queues and items can take. A copy needs a second state.
const FOR_ITEMS: u64 = 3;
/// The last tenth of that is only for small queues: those that hold at most a hundredth of it.
const LAST: u64 = 10;
const SMALL: u64 = 100;
/// The part of M that leases always have, so that workers can drain full queues. A large queue that has
/// leases can add to them only within half of it.
const FOR_LEASES: u64 = 32;
/// The part of M that notes always have. They can take more until the state has this part.
const FOR_NOTES: u64 = 32;
const WITH_NOTES: u64 = 4;
/// The answers of named requests have this part.
const FOR_ANSWERS: u64 = 16;

/// The most that a state takes whose limits follow from this memory, in bytes. The overdraft and the runs that removals
/// cut come on top: a replica's slack covers them.
pub(crate) fn largest_state(memory: u64) -> u64 {
    [FOR_ITEMS, FOR_LEASES, FOR_NOTES, FOR_ANSWERS].iter().map(|part| memory / part).sum()
}

/// What the state keeps for admission. All amounts are in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Budget {
    /// The replicas' memory, from which the limits follow; none until they have told it.
    pub(super) memory: Option<u64>,
    /// What replaces it, while the disks have too little room for that.
    pub(super) disk_limit: Option<u64>,
    pub(super) overdraft: Overdraft,
}

/// What the state holds now.
#[derive(Clone, Copy)]
pub(super) struct Contents<'a> {
    pub(super) queues: &'a QueueTable,
    /// How many of them have leased items.
    pub(super) leasing: u64,
    pub(super) items: u64,
    /// Of the queues, with their schedules and subscriptions.
    pub(super) size: Size,
    /// What release 0.3.0 counted for the records of hand-outs, in bytes.
    pub(super) records: u64,
}

/// Answers whether something fits into a state, until that state changes.
pub(super) struct Admission<'a> {
    budget: &'a Budget,
    limits: &'a Limits,
    contents: Contents<'a>,
    /// Whose rules hold in place of today's.
    released: Option<Release>,
    level: Level,
}

impl<'a> Admission<'a> {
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
    pub(super) fn counted(&self, size: Size) -> u64 {
        self.released.map_or_else(|| size.with_leases(), |release| release.counted(size))
    }

    /// The memory that it takes, in bytes.
    pub(super) fn memory_of(&self, size: Size) -> u64 {
        self.released.map_or_else(|| size.with_leases() + size.notes, |it| it.memory_of(size))
    }

    /// What the whole state counts for, in bytes.
    pub(super) fn used(&self) -> u64 {
        self.counted(self.contents.size)
    }

    /// From where on large queues take no pushes, in bytes.
    pub(super) fn limit(&self) -> u64 {
        match self.released {
            Some(release) => release.limit(self),
            None => self.memory() / FOR_ITEMS / LAST * (LAST - 1),
        }
    }

    /// The refusal of what does not fit.
    pub(super) fn full(&self) -> Rejection {
        Rejection::BytesFull { limit: self.limit() }
    }

    /// From where on no queue takes pushes, and the most that a small queue holds, in bytes. None if no room is kept for those.
    fn last_tenth(&self) -> Option<(u64, u64)> {
        match self.released {
            Some(release) => release.last_tenth(self),
            None => Some((self.memory() / FOR_ITEMS, self.memory() / FOR_ITEMS / SMALL)),
        }
    }

    /// Whether a queue is kept out of the last tenth.
    fn is_large(&self, queue: QueueId) -> bool {
        self.last_tenth().is_some_and(|(_, small)| self.counted(self.size_of(queue)) > small)
    }

    /// Whether these queues can grow by so many bytes together.
    fn can_grow(&self, more: u64, queues: &[QueueId]) -> bool {
        self.used() + more <= self.limit() || self.stay_small(more, queues)
    }

    /// The same if they also stay small.
    fn stay_small(&self, more: u64, queues: &[QueueId]) -> bool {
        self.last_tenth().is_some_and(|(end, small)| {
            self.used() + more <= end
                && queues.iter().all(|it| self.counted(self.size_of(*it)) + more <= small)
        })
    }

    /// Refuses what does not fit. It goes to these queues, or to new ones.
    pub(super) fn admit(&self, size: Size, queues: &[QueueId]) -> Result<(), Rejection> {
        let more = self.counted(size);
        if more == 0 || self.can_grow(more, queues) { Ok(()) } else { Err(self.full()) }
    }

    /// Refuses so many new queues if they do not fit, with so much in each.
    pub(super) fn admit_queues(&self, new: u64, content: Size) -> Result<(), Rejection> {
        let count = self.contents.queues.len() as u64;
        let size = (0..new).map(|_| Size::QUEUE + content).sum();
        if new > 0 && (count + new > self.limits.queues || self.admit(size, &[]).is_err()) {
            return Err(Rejection::QueuesFull { limit: count.min(self.limits.queues) });
        }
        Ok(())
    }

    /// Whether small queues take pushes, even if the memory is full for large ones.
    pub(super) fn admits_small_queues(&self) -> bool {
        self.last_tenth().is_some() && self.admit(Size::QUEUE, &[]).is_ok()
    }

    /// How many bytes new names of tasks can take, beside so many that their jobs need. They leave the last tenth to the jobs
    /// of small queues.
    pub(super) fn room_for_tasks(&self, needed: u64) -> u64 {
        match self.released {
            Some(release) => release.room_for_tasks(),
            None => self.limit().saturating_sub(self.used()).saturating_sub(needed),
        }
    }

    /// How many more bytes errors and the names of workers can take. Today all fit, and push out the oldest.
    pub(super) fn room_for_notes(&self) -> u64 {
        self.released.map_or(u64::MAX, |release| release.room_for_notes(self))
    }

    /// Beyond how many bytes of notes the oldest are dropped.
    pub(super) fn most_notes(&self) -> u64 {
        let memory = self.memory();
        match self.released {
            Some(release) => release.most_notes(self),
            None => (memory / WITH_NOTES).saturating_sub(self.used()).max(memory / FOR_NOTES),
        }
    }

    /// How many bytes the answers of named requests can take; none until the replicas have told their memory.
    pub(super) fn most_answers(&self) -> Option<u64> {
        // Nothing removes answers, so they alone must never fill a small disk.
        Some((self.budget.memory? / FOR_ANSWERS).min(self.memory()))
    }

    /// Whether a long body leaves the memory, and only its stub stays.
    pub(super) fn keeps_stubs(&self) -> bool {
        self.released.is_none_or(Release::keeps_stubs)
    }

    /// Whether a few plain items get records, where a run of their own would take more memory.
    pub(super) fn saves_runs(&self) -> bool {
        self.released.is_none_or(Release::saves_runs)
    }
}
