//! The memory of deleted queues is freed item by item, after the operation that deleted them. When that happens differs between
//! replicas, and never decides what an operation does.

use super::size::Size;
use crate::core::jobs::queue::Queues;
use crate::model::operation::work::limits::MAX_TOUCHED;

impl Queues {
    /// Whether a deleted queue still takes memory.
    pub(crate) fn has_deleted(&self) -> bool {
        !self.deleted.is_empty()
    }

    /// Frees at most so many items of deleted queues.
    pub fn free_deleted(&mut self, most: u64) {
        (0..most).all(|_| self.free_one().is_some());
    }

    /// An operation has added so many bytes and items. The limits no longer count deleted queues, so as much of those is freed.
    pub(in crate::core::jobs::queue) fn make_up_for(&mut self, mut added: u64, items: u64) {
        for _ in 0..items.max(MAX_TOUCHED as u64) {
            let Some(freed) = (added > 0).then(|| self.free_one()).flatten() else { return };
            added = added.saturating_sub(freed);
        }
    }

    /// Frees an item, a kept key or an empty queue, and gives its bytes. None if nothing is left.
    fn free_one(&mut self) -> Option<u64> {
        let id = *self.deleted.last_key_value()?.0;
        let queue = self.deleted.get_mut(&id)?;
        self.steps += 1;
        let before = queue.size();
        if queue.free_any(&mut self.leases, &mut self.bodies) {
            let freed = before.beyond(queue.size());
            return Some(self.memory_of(freed));
        }
        self.deleted.remove(&id);
        Some(self.memory_of(Size::QUEUE))
    }
}
