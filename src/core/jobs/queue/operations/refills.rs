//! Tells the replica which slots of rates a call has taken, and frees them when it says so.

use std::time::Duration;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::rate_limit::Rate;
use crate::core::jobs::queue::items::slots::{Slots, Taken};
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::state::totals::Shared;
use crate::model::operation::{QueueId, RatedGroup, SlotBatch};

impl StoredQueue {
    fn slots(&self) -> Slots {
        self.work().map(|work| work.slots.clone()).unwrap_or_default()
    }
}

impl Queues {
    /// As [`Self::change`], for a change that hands out items. Notes the slots that they take.
    pub(super) fn serve<T>(
        &mut self,
        id: QueueId,
        change: impl FnOnce(&mut StoredQueue, &mut Shared<'_>) -> T,
    ) {
        let mut taken = std::mem::take(&mut self.taken);
        self.change(id, |queue, shared| {
            let before = queue.slots();
            change(queue, shared);
            taken.extend(queue.slots().taken_since(&before, Rate::of_queue(queue.settings()), id));
            if queue.settings().max_per_group > 0 {
                queue.with_work(|work, _| work.drain_taken(id, &mut taken));
            }
        });
        self.taken = taken;
    }

    /// Gives the slots that the last call took, once.
    pub(crate) fn drain_taken(&mut self) -> impl Iterator<Item = Taken> {
        self.taken.drain(..)
    }

    /// Gives the queue whose rate has changed last, once.
    pub(crate) fn take_new_rate(&mut self) -> Option<QueueId> {
        self.new_rate.take()
    }

    /// Whether any of these slots are still held. Those of a rate with another `time` can only have the same tick by chance.
    pub(crate) fn holds(&self, batch: SlotBatch, time: Duration) -> bool {
        self.queues.get(&batch.queue).is_some_and(|queue| {
            let rate = Rate::of_queue(queue.settings());
            queue.slots().holds(rate, batch) && rate.time_of_slot(batch.is_fraction) == time
        })
    }

    /// See `InternalOp::RefillGroup`.
    pub(super) fn refill_group(&mut self, group: &RatedGroup, batch: SlotBatch, count: u64) {
        self.change(batch.queue, |queue, _| {
            queue.with_work(|work, _| work.refill_group(group, batch, count))
        });
    }

    /// See `InternalOp::Refill`.
    pub(super) fn refill(&mut self, batch: SlotBatch, count: u64) {
        self.change(batch.queue, |queue, _| {
            queue.with_work(|work, _| work.slots.refill(batch, count))
        });
    }
}
