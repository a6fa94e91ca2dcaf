//! The queue and the item of each hand-out that was the last of its item.

use crate::core::jobs::packed::Table;
use crate::model::operation::QueueId;

/// By the lease's number.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Leases(Table<u64, (u64, u64)>);

impl Leases {
    pub(in crate::core::jobs::queue) fn get(&self, lease: u64) -> Option<(QueueId, u64)> {
        self.0.get(&lease).map(|(queue, id)| (queue.cast_signed(), id))
    }

    /// False if another item had that lease.
    pub(in crate::core::jobs::queue) fn insert(
        &mut self,
        lease: u64,
        (queue, id): (QueueId, u64),
    ) -> bool {
        self.0.insert(&lease, &(queue.cast_unsigned(), id))
    }

    /// Nothing has the lease 0.
    pub(in crate::core::jobs::queue) fn remove(&mut self, lease: u64) {
        if lease > 0 {
            self.0.remove(&lease);
        }
    }

    /// The queue of each lease.
    pub(in crate::core::jobs::queue) fn queues(&self) -> impl Iterator<Item = QueueId> {
        self.0.iter().map(|(_, (queue, _))| queue.cast_signed())
    }
}
