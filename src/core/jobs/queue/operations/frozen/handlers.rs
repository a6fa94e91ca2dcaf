//! A job that dies gets its failure handler: in the same operation, or with a later tick if the memory is full.
//!
//! The death marks the job as owing one (`WorkState::bury_frozen`). So no way to die escapes, and none waits for room.

use crate::core::jobs::queue::items::item_record::ItemState;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::work::job_event::{EventKind, KEEP_DEAD};
use crate::model::operation::{QueueId, Rejection};
use crate::model::types::Level;

impl Queues {
    /// Stores the handler that a job owes, if any.
    ///
    /// # Errors
    /// If that does not fit. The job then still owes it.
    pub(in crate::core::jobs::queue) fn send_handler(
        &mut self,
        id: QueueId,
        item: u64,
    ) -> Result<(), Rejection> {
        let queue = self.queues.get(&id).filter(|queue| queue.first_letter().is_some());
        let Some(queue) = queue.filter(|it| it.record(item).is_some_and(|it| it.owes_handler()))
        else {
            return Ok(());
        };
        // There is none if it was turned off meanwhile.
        if let Some((task, handler)) = queue.new_handler(item) {
            self.admit_handler(id, &handler)?;
            let (key, now) = (handler.held_key().map(|key| Key::new(key, None)), self.now());
            self.push_handler(id, &task, handler, |queue, new_id| {
                if let Some(until) = queue.record(item).and_then(|dead| dead.stop_end()) {
                    queue.with_work(|work, ready| {
                        work.put(ready, new_id, ItemState::Delayed { until })
                    });
                }
                if let Some(key) = key {
                    queue.with_work(|work, ready| work.review_successors(ready, &key, now));
                }
            });
        }
        if !planted!(in self.planted, HandlerStaysOwed) {
            self.change(id, |queue, _| queue.forget_handler(item));
        }
        Ok(())
    }

    /// The same where a refusal needs no answer: each tick tries again.
    pub(in crate::core::jobs::queue) fn try_handler(&mut self, id: QueueId, item: u64) {
        self.send_handler(id, item).unwrap_or_default();
    }

    /// An attempt has failed. If the item died of that, it gets its handler, and moves to its queue's dead queue. It can have to wait for both.
    pub(in crate::core::jobs::queue) fn pass_on_dead_frozen(&mut self, id: QueueId, item: u64) {
        match self.send_handler(id, item) {
            // A letter could pass an earlier one of its group.
            Ok(()) if self.level < Level::V0_5 => self.send_letter_or_wait(id, item),
            Ok(()) => self.offer_letter(id, item),
            Err(_) => {}
        }
    }

    /// `keep_dead` is over for a job. It begins again if the job's handler still waits for memory.
    pub(in crate::core::jobs::queue) fn remove_dead(&mut self, id: QueueId, item: u64) {
        if self.send_handler(id, item).is_err() {
            let state = ItemState::Dead { since: self.clock, waits: true, stop: None };
            self.change(id, |queue, _| queue.with_work(|work, ready| work.put(ready, item, state)));
            return;
        }
        self.recorder.cause = KEEP_DEAD;
        self.remove_items(id, &[item], EventKind::Removed);
        self.recorder.cause = "";
    }
}
