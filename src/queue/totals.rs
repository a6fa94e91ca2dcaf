//! What is kept about all queues together: their items and size, which is due next, and which can wake receivers.
//!
//! Operations do not update these. They reach a queue through [`Queues::change`], which compares it before and after.

use super::items::Leases;
use super::size::Size;
use super::{Queues, StoredQueue};
use crate::operation::{Name, QueueId};

/// What one queue adds to the totals. The default is that of a queue that does not exist.
#[derive(Clone, Copy, Default)]
pub(super) struct Tally {
    items: u64,
    dead: u64,
    records: u64,
    size: Size,
    due: Option<u64>,
    available: u64,
}

impl Tally {
    pub(super) fn of(queue: &StoredQueue) -> Self {
        let counts @ [.., dead] = queue.counts();
        let (size, due, available) = (queue.size(), queue.next_due(), queue.available());
        let records = queue.records_memory();
        Self { items: counts.iter().sum(), dead, records, size, due, available }
    }
}

impl Queues {
    /// Changes a queue, and the totals with it. None if there is no such queue.
    pub(super) fn change<T>(
        &mut self,
        id: QueueId,
        change: impl FnOnce(&mut StoredQueue, &mut Leases) -> T,
    ) -> Option<T> {
        let queue = self.queues.get_mut(&id)?;
        let before = Tally::of(queue);
        let changed = change(queue, &mut self.leases);
        let after = Tally::of(queue);
        self.settle(id, before, after);
        Some(changed)
    }

    /// The one place that updates the totals.
    pub(super) fn settle(&mut self, id: QueueId, before: Tally, after: Tally) {
        self.items = self.items - before.items + after.items;
        self.records = self.records - before.records + after.records;
        self.size = self.size - before.size + after.size;
        self.events.died += after.dead.saturating_sub(before.dead);
        if before.due != after.due {
            if let Some(due) = before.due {
                self.due.remove(&(due, id));
            }
            if let Some(due) = after.due {
                self.due.insert((due, id));
            }
        }
        if after.available > before.available
            && let Some(stirred) = &mut self.stirred
            && stirred.last() != Some(&id)
        {
            stirred.push(id);
        }
    }

    /// From now on [`Self::take_stirred`] tells which queues may have more to hand out.
    pub(crate) fn watch(&mut self) {
        self.stirred.get_or_insert_default();
    }

    /// The names of the queues that may have more to hand out than the last time, and how many items that is now.
    pub(crate) fn take_stirred(&mut self) -> Vec<(Name, u64)> {
        let mut stirred = self.stirred.as_mut().map(std::mem::take).unwrap_or_default();
        stirred.sort_unstable();
        stirred.dedup();
        let queues = stirred.iter().filter_map(|id| self.queues.get(id));
        queues.map(|queue| (queue.name.clone(), queue.available())).collect()
    }

    /// How many items of a queue can be handed out now.
    pub fn available(&self, name: &Name) -> u64 {
        let id = match name {
            Name::Label(label) => self.labels.get(label),
            Name::Text(text) => self.names.get(text),
        };
        id.and_then(|id| self.queues.get(id)).map_or(0, StoredQueue::available)
    }
}
