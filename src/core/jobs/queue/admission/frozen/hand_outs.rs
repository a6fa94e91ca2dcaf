//! Whether a queue can hand out more. Leases have a share of their own, so that workers can drain a full state.

use super::overdraft::Credit;
use super::released::Release;
use super::{FOR_LEASES, Frozen};
use crate::core::jobs::queue::admission::questions::HandOutRoom;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::QueueId;

/// A queue has few leases while they take at most this part of the leases' share.
const FEW: u64 = 16;
/// For so many bytes of M, one more queue can always lease one job. Such a lease takes at most 4 KiB.
const FOR_EACH_SINGLE_LEASE: u64 = 1 << 20;

impl Frozen<'_> {
    /// None if the queue can begin no lease.
    pub(super) fn room_for_hand_outs(&self, queue: QueueId) -> Option<HandOutRoom> {
        let (for_leases, for_records) = match self.released {
            Some(release) => (u64::MAX, release.room_for_records(self, queue)?),
            None => (self.room_for_leases(queue), self.room_for_integers(queue)),
        };
        let counted: fn(Size) -> u64 = match self.released {
            Some(Release::V0_2 { .. }) => |size| size.prepaid,
            Some(Release::V0_3) => |size| size.memory,
            Some(Release::V0_4) | None => |size| size.integers,
        };
        let lets_overtake = self.released.is_none_or(Release::lets_overtake);
        (for_leases > 0).then_some(HandOutRoom { for_leases, for_records, counted, lets_overtake })
    }

    /// Whether the records of so many hand-outs can name their worker.
    pub(super) fn admits_worker(&self, name: &str, count: u32) -> bool {
        self.released.is_none_or(|release| release.admits_worker(self, name, count))
    }

    fn room_for_leases(&self, queue: QueueId) -> u64 {
        let (share, own) = (self.memory() / FOR_LEASES, self.size_of(queue).leases);
        let (limit, share) = match own > share / FEW && self.is_large(queue) {
            true => (self.limit(), share / 2),
            false => (self.end_for_small(0, self.prefix_of(queue)), share),
        };
        // Leases that began while there was room have taken the memory of items. They leave the share to the others.
        let of_share = share.saturating_sub(self.contents.size.leases);
        let room = (limit + share).saturating_sub(self.used()).max(of_share);
        // After the limit was lowered, they can have taken both.
        let gets_one = own == 0 && self.contents.leasing <= self.memory() / FOR_EACH_SINGLE_LEASE;
        room.max(gets_one.into())
    }

    /// How many bytes the rows can take that a queue's integers get when they are handed out.
    fn room_for_integers(&self, queue: QueueId) -> u64 {
        let taken = self.contents.size.integers;
        // Their workers must go on even if others hold the overdraft for good.
        let least = self.most_with(Credit::Lasting).saturating_sub(taken);
        let room = self.room_with(Credit::Lasting).max(least);
        match self.can_grow(0, &[queue]) {
            true => room,
            // They must not take the whole last tenth.
            false => room.min((self.memory() / FOR_LEASES / 2).saturating_sub(taken)),
        }
    }
}
