//! Whether a queue can hand out more. Leases have a share of their own, so that workers can drain a full state.

use super::lines::Change;
use super::{FOR_LEASES, Rules};
use crate::core::jobs::queue::admission::questions::{Questions as _, Work};
use crate::core::jobs::queue::size::Size;
use crate::model::operation::QueueId;

/// A queue has few leases while they take at most this part of the leases' share.
const FEW: u64 = 16;
/// For so many bytes of M, one more queue can always lease one job. Such a lease takes at most 4 KiB.
const FOR_EACH_SINGLE_LEASE: u64 = 1 << 20;
/// The rows of integers always have this part of the overdraft.
const FOR_INTEGERS: u64 = 8;

impl Rules<'_> {
    /// In bytes. A large queue with many leases leaves half of the share to the others.
    pub(super) fn room_for_leases(&self, queue: QueueId) -> u64 {
        let (share, own) = (self.memory() / FOR_LEASES, self.size_of(queue));
        let left_of = |share: u64| share.saturating_sub(self.contents.size.leases);
        let room = if own.leases > share / FEW && own.with_leases() > self.small() {
            (self.limit() + share / 2).saturating_sub(self.used()).max(left_of(share / 2))
        } else {
            let [line, _] = self.shares_of(self.prefix_of(queue));
            line.below() + left_of(share)
        };
        // After the limit was lowered, leases can have taken both.
        let gets_one =
            own.leases == 0 && self.contents.leasing <= self.memory() / FOR_EACH_SINGLE_LEASE;
        room.max(gets_one.into())
    }

    /// How many bytes the rows can take that a queue's integers get when they are handed out. That begins them, like a first save.
    pub(super) fn room_for_integers(&self, queue: QueueId) -> u64 {
        if self.used() <= self.limit() / 2 {
            return self.limit() / 2;
        }
        let change = Change { of_its_kind: Size::ENDLESS, ..self.change(queue) };
        let demands = self.demands(&[change]);
        let room = demands.iter().map(|it| it.room(Work::Beginning)).min();
        // Their workers must go on even if others hold the overdraft for good.
        let least = (self.overdraft() / FOR_INTEGERS).saturating_sub(self.contents.size.integers);
        room.unwrap_or(0).max(least)
    }
}
