//! Draining a full state makes it grow first: by leases, and by what the next queue of a pipeline takes for its first job.
//! From [`Level::SNOOZE`] on, all such growth has a bound (docs/internals/backlog.md, B1).
//!
//! The **overdraft** is what the state has grown while it was beyond its limit, without leases and notes. It is measured after
//! each operation, so no kind of growth escapes it. A lower limit adds nothing to it, so a state far beyond its limit drains too.

use super::budget::{FOR_ITEMS, FOR_LEASES, LAST};
use super::size::Size;
use crate::core::jobs::queue::Queues;
use crate::model::operation::{QueueId, Rejection};
use crate::model::types::Level;

/// The overdraft can have this part of M, and at least so many bytes.
const FOR_OVERDRAFT: u64 = 256;
const LEAST_OVERDRAFT: u64 = 16 << 10;
/// A queue has few leases while they take at most this part of the leases' share.
const FEW: u64 = 16;
/// For so many bytes of M, one more queue can always lease one job. Such a lease takes at most 4 KiB.
const FOR_EACH_SINGLE_LEASE: u64 = 1 << 20;

/// How many quarters of the overdraft something can use. Earlier stages get less, so that the later ones can pay it back.
#[derive(Clone, Copy)]
pub(in crate::core::jobs::queue) enum Credit {
    /// A push that finishes no job.
    None = 0,
    /// Dead letters and the rows of integers, which may stay for long.
    Lasting = 1,
    /// A commit that finishes jobs of a large queue.
    Backlog = 2,
    /// Any other commit that finishes jobs.
    Full = 4,
}

/// Both amounts are in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::core::jobs::queue) struct Overdraft {
    /// As of the end of the last operation.
    pub(in crate::core::jobs::queue) taken: u64,
    /// The size at the start of the present one. No part of the state.
    size_before: u64,
}

impl Queues {
    /// Whether the rules of this file hold.
    pub(in crate::core::jobs::queue) fn is_bounded(&self) -> bool {
        self.level >= Level::SNOOZE && self.is_lean()
    }

    /// An operation begins.
    pub(in crate::core::jobs::queue) fn open_overdraft(&mut self) {
        self.overdraft.size_before = self.total_size().lean;
    }

    /// It has ended.
    pub(in crate::core::jobs::queue) fn close_overdraft(&mut self) {
        if self.is_bounded() {
            self.overdraft.taken = self.overdrawn();
        }
    }

    fn overdrawn(&self) -> u64 {
        let Overdraft { taken, size_before } = self.overdraft;
        let beyond = self.fill().0.saturating_sub(self.budget() / FOR_ITEMS);
        (taken + self.total_size().lean).saturating_sub(size_before).min(beyond)
    }

    /// By how many bytes the present operation can still make the state grow.
    pub(in crate::core::jobs::queue) fn room_with(&self, credit: Credit) -> u64 {
        (self.budget() / FOR_ITEMS).saturating_sub(self.fill().0)
            + self.most_with(credit).saturating_sub(self.overdrawn())
    }

    /// How many bytes new names of tasks can take, beside so many that their jobs need. They leave the last tenth to the jobs
    /// of small queues.
    pub(in crate::core::jobs::queue) fn room_for_tasks(&self, needed: u64) -> u64 {
        let (used, limit) = self.fill();
        match self.is_lean() {
            _ if self.level < Level::SNOOZE => 0,
            true => limit.saturating_sub(used).saturating_sub(needed),
            false => u64::MAX,
        }
    }

    /// Refuses more saved state in a queue if it does not fit. A job with steps must save before it can finish, so even a large queue
    /// has half of the last tenth for that. Otherwise a full one could never drain.
    pub(in crate::core::jobs::queue) fn admit_saved(
        &self,
        more: Size,
        queue: QueueId,
    ) -> Result<(), Rejection> {
        let most = self.fill().1 + self.budget() / FOR_ITEMS / LAST / 2;
        let drains = self.is_bounded()
            && more.lean <= self.room_with(Credit::Lasting)
            && (self.total_size().lean + more.lean <= most || !self.is_large(queue));
        if drains { Ok(()) } else { self.admit(more, [queue]) }
    }

    fn most_with(&self, credit: Credit) -> u64 {
        (self.budget() / FOR_OVERDRAFT).max(LEAST_OVERDRAFT) / 4 * credit as u64
    }

    /// How many bytes the rows can take that a queue's integers get when they are handed out.
    pub(super) fn room_for_integers(&self, queue: QueueId) -> u64 {
        // Their workers must go on even if others hold the overdraft for good.
        let least = self.most_with(Credit::Lasting).saturating_sub(self.size.integers);
        let room = self.room_with(Credit::Lasting).max(least);
        match self.can_grow(0, [queue]) {
            true => room,
            // They must not take the whole last tenth.
            false => room.min((self.budget() / FOR_LEASES / 2).saturating_sub(self.size.integers)),
        }
    }

    /// A queue can hand out items until its leases have grown by so many bytes.
    pub(in crate::core::jobs::queue) fn room_for_leases(&self, queue: QueueId) -> u64 {
        if !self.is_bounded() {
            return u64::MAX;
        }
        let ((used, limit), share) = (self.fill(), self.budget() / FOR_LEASES);
        let own = self.queues.get(&queue).map_or(0, |queue| queue.size().leases);
        let (limit, share) = match own > share / FEW && self.is_large(queue) {
            true => (limit, share / 2),
            false => (self.budget() / FOR_ITEMS, share),
        };
        // Leases that began while there was room have taken the memory of items. They leave the share to the others.
        let room = (limit + share).saturating_sub(used).max(share.saturating_sub(self.size.leases));
        // After the limit was lowered, they can have taken both.
        let gets_one = own == 0 && self.rankings.leasing() <= self.budget() / FOR_EACH_SINGLE_LEASE;
        room.max(gets_one.into())
    }
}
