//! A job that dies gets its failure handler: in the same operation, or with a later tick if the memory is full.
//!
//! The death marks the job as owing one (`WorkState::bury`). So no way to die escapes, and none waits for room.

use crate::core::jobs::queue::admission::arrivals::Load;
use crate::core::jobs::queue::admission::flows::Stage;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState};
use crate::core::jobs::queue::items::ready_list::NO_PLACE;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::work::{Failure, State};
use crate::model::operation::{QueueId, Rejection};

impl Queues {
    /// Stores the handler that a job owes, if any.
    ///
    /// # Errors
    /// If that does not fit. The job then still owes it.
    pub(super) fn send_handler(&mut self, id: QueueId, item: u64) -> Result<(), Rejection> {
        let queue = self.queues.get(&id).filter(|queue| queue.first_letter().is_some());
        let Some(queue) = queue.filter(|it| it.record(item).is_some_and(|it| it.owes_handler()))
        else {
            return Ok(());
        };
        // There is none if it was turned off meanwhile.
        if let Some((task, mut handler)) = queue.handler_of(item) {
            let comes = Load { items: 1, size: handler.size() + queue.size_of_first_flow() };
            let prefix = self.queues.get(&id).map(|queue| queue.name.prefix());
            self.admission().admit_items(comes.items, prefix.into_iter())?;
            self.admission().admit_saved(comes.size, id, Stage::New)?;
            let (least_id, mut for_tasks) =
                (self.least_id, self.admission().room_for_tasks(comes.size.lean));
            let (key, now) = (handler.held_key().map(|key| Key::new(key, None)), self.now());
            self.note(id, |events| events.pushed += 1);
            self.change(id, |queue, shared| {
                let new_id = queue.ready().next_id().max(least_id);
                if let Value::Content(kept) = &mut handler.value {
                    if let Some(stub) = kept.stub() {
                        shared.bodies.note_live(stub);
                    }
                    queue.tasks_mut().enter(
                        (new_id, State::Ready),
                        task.as_bytes(),
                        kept,
                        &mut for_tasks,
                    );
                }
                queue.push_record(handler, new_id);
                if let Some(until) = queue.record(item).and_then(|dead| dead.stop_end()) {
                    queue.with_work(|work, ready| {
                        work.put(ready, new_id, ItemState::Delayed { until })
                    });
                }
                shared.recorder.arrived(queue, new_id);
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
    pub(super) fn try_handler(&mut self, id: QueueId, item: u64) {
        self.send_handler(id, item).unwrap_or_default();
    }
}

impl StoredQueue {
    /// What is told of a job that is dead. It has this task, or else the one under which it is counted.
    pub(in crate::core::jobs::queue) fn failure_of(
        &self,
        id: u64,
        task: Option<&str>,
    ) -> Option<Failure> {
        let record = self.record(id).filter(|record| record.state() == State::Dead)?;
        let counted = String::from_utf8_lossy(self.ready().tasks.name_of(id, &record.value));
        Some(Failure {
            queue: self.name.to_string().into(),
            id,
            task: task.unwrap_or(&counted).into(),
            cause: record.cause()?,
            error: record.error.text().as_deref().unwrap_or_default().into(),
            attempts: record.attempts,
            was_delivered: record.lease != 0
                || record.past().is_some_and(|it| it.move_time > 0 || it.source.is_some()),
            key: record.key().map_or("", |key| key).into(),
        })
    }

    /// The task and the record of a dead job's handler. It shares a long body with that job.
    fn handler_of(&self, id: u64) -> Option<(String, ItemRecord)> {
        let failure = self.failure_of(id, Some(self.work()?.handled_task(self.ready(), id)?))?;
        let task = failure.handler();
        let value = Value::Content(self.record(id)?.value.content().for_task(&task));
        let mut handler =
            ItemRecord::unleased(value, NO_PLACE, ItemState::Ready { claimed: false }, None);
        handler.flow_mut().failure = Some(Box::new(failure));
        Some((task, handler))
    }

    /// A dead job no longer waits for its handler.
    pub(super) fn forget_handler(&mut self, id: u64) {
        let forget = |record: &mut ItemRecord| {
            record.clear_debt();
            if let ItemState::Dead { waits, .. } = &mut record.state {
                *waits = false;
            }
        };
        self.with_work(|work, ready| work.change(ready, id, forget));
    }
}
