//! Draining a full state makes it grow first: by leases, and by what the next queue of a pipeline takes for its first job.
//! All such growth has a bound.
//!
//! The **overdraft** is what the state has grown while it was beyond its limit, without leases and notes. It is measured after
//! each operation, so no kind of growth escapes it. A lower limit adds nothing to it, so a state far beyond its limit drains too.

use super::{FOR_ITEMS, Frozen};
use crate::core::jobs::queue::admission::Overdraft;

/// The overdraft can have this part of M, and at least so many bytes.
const FOR_OVERDRAFT: u64 = 256;
const LEAST_OVERDRAFT: u64 = 16 << 10;

/// How many quarters of the overdraft something can use. Earlier stages get less, so that the later ones can pay it back.
#[derive(Clone, Copy)]
pub(super) enum Credit {
    /// A push that finishes no job.
    None = 0,
    /// Dead letters and the rows of integers, which may stay for long.
    Lasting = 1,
    /// A commit that finishes jobs of a large queue.
    Backlog = 2,
    /// Any other commit that finishes jobs.
    Full = 4,
}

impl Frozen<'_> {
    /// Whether there is an overdraft. Work that does not fit can then wait for it, because workers pay it back.
    pub(super) fn has_overdraft(&self) -> bool {
        self.released.is_none()
    }

    /// The overdraft, with what the present operation has added so far, in bytes.
    pub(super) fn overdrawn(&self) -> u64 {
        let Overdraft { taken, size_before } = self.budget.overdraft;
        if !self.has_overdraft() {
            return taken;
        }
        let beyond = self.taken().saturating_sub(self.memory() / FOR_ITEMS);
        (taken + self.contents.size.lean).saturating_sub(size_before).min(beyond)
    }

    /// By how many bytes the present operation can still make the state grow.
    pub(super) fn room_with(&self, credit: Credit) -> u64 {
        (self.memory() / FOR_ITEMS).saturating_sub(self.taken())
            + self.most_with(credit).saturating_sub(self.overdrawn())
    }

    pub(super) fn most_with(&self, credit: Credit) -> u64 {
        (self.memory() / FOR_OVERDRAFT).max(LEAST_OVERDRAFT) / 4 * credit as u64
    }
}
