//! Tells the replica which slots of rates a call has taken, and frees them when it says so.

use std::time::Duration;

use crate::core::jobs::queue::items::slots::{Slots, Taken, time_of_fraction};
use crate::core::jobs::queue::memory::totals::Shared;
use crate::core::jobs::queue::{Queues, StoredQueue};
use crate::model::operation::{QueueId, SlotBatch};

impl StoredQueue {
    fn slots(&self) -> Slots {
        self.records().map(|work| work.slots).unwrap_or_default()
    }
}

impl Queues {
    /// As [`Self::change`], for a change that hands out items. Notes the slots that they take.
    pub(in crate::core::jobs::queue) fn serve<T>(
        &mut self,
        id: QueueId,
        change: impl FnOnce(&mut StoredQueue, &mut Shared<'_>) -> T,
    ) {
        let changed = self.change(id, |queue, shared| {
            let before = queue.slots();
            change(queue, shared);
            (before, queue.slots(), time_of_fraction(queue.settings()))
        });
        let Some((before, after, of_fraction)) = changed else { return };
        for (held, is_fraction) in after.all().into_iter().zip([false, false, true]) {
            let batch = SlotBatch { queue: id, is_fraction, until: held.until };
            let count = held.count.saturating_sub(before.count_of(batch));
            if count > 0 {
                let time = of_fraction.filter(|_| is_fraction).unwrap_or(1_000);
                self.taken.push(Taken { batch, count, time: Duration::from_millis(time) });
            }
        }
    }

    /// Gives the slots that the last call took, once.
    pub(crate) fn drain_taken(&mut self) -> impl Iterator<Item = Taken> {
        self.taken.drain(..)
    }

    /// Whether any of these slots are still held.
    pub(crate) fn holds(&self, batch: SlotBatch) -> bool {
        self.queues.get(&batch.queue).is_some_and(|queue| queue.slots().count_of(batch) > 0)
    }

    /// See `InternalOp::Refill`.
    pub(in crate::core::jobs::queue) fn refill(&mut self, batch: SlotBatch, count: u64) {
        self.change(batch.queue, |queue, _| {
            queue.with_records(|work, _| work.slots.refill(batch, count))
        });
    }
}
