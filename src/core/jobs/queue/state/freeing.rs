//! The memory of deleted queues is freed item by item, after the operation that deleted them. When that happens differs between
//! replicas, and never decides what an operation does.

use super::Queues;
use crate::core::jobs::queue::size::Size;
use crate::core::planted::planted_panic;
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

    /// Drops the deleted queues without the work of freeing them, in which a bug may lie. Their leases and bodies stay
    /// counted, so the state is only good for a backup.
    pub(crate) fn abandon_deleted(&mut self) {
        self.deleted = Default::default();
    }

    /// Deletes a queue outside the order, for a backup. Gives how many items it had, if it exists.
    pub(crate) fn leave_out(&mut self, name: &str) -> Option<u64> {
        let before = self.items;
        self.delete(self.find(name)?).then(|| before - self.items)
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
        planted_panic("free", &queue.name);
        self.steps += 1;
        let before = queue.size();
        if queue.free_any(&mut self.leases, &mut self.bodies) {
            let freed = before.beyond(queue.size());
            return Some(self.admission().memory_of(freed));
        }
        self.deleted.remove(&id);
        Some(self.admission().memory_of(Size::QUEUE))
    }
}
