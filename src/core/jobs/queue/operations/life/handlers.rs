//! A death gets its failure handler, once its worker has stopped and its children are settled. So leaves come first.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{Handled, Leaving, Link, State};
use crate::model::operation::{Name, QueueId, Rejection};

impl Queues {
    /// Without room, a queue still has one handler at a time. Only handlers can settle its dead jobs, so that they can be removed.
    pub(super) fn store_handler(&mut self, job: Link) {
        let Some(queue) = self.queues.get(&job.queue) else { return };
        let is_alone = queue.flows().is_none_or(|flows| flows.busy_handlers == 0);
        if let Some((task, mut handler)) = queue.new_handler(job.id) {
            handler.flow_mut().is_prepaid = true;
            handler.change_life(|life| life.ages_from = Some(0));
            if !is_alone && self.admit_handler(job.queue, &handler).is_err() {
                return self.set_waiting(job.queue, job.id, true);
            }
            let resumed = queue.record(job.id).filter(|it| it.resumes() && it.source().is_none());
            if let Some(undoes) =
                resumed.map(|it| queue.undoing(job.id, &it.value.content(), queue).1)
            {
                self.change_life(job, |life| life.undoes = undoes);
            }
            self.push_handler(job.queue, &task, handler, |queue, _| queue.forget_handler(job.id));
            return;
        }
        // It was turned off meanwhile.
        self.change(job.queue, |queue, _| queue.forget_handler(job.id));
        self.change_life(job, |life| life.handler = Handled::Absent);
        self.agenda.look_at(job);
        self.call_next_owing(job.queue);
    }

    /// The first job whose handler waits for room has left that line.
    pub(super) fn call_next_owing(&mut self, queue: QueueId) {
        let next = self.queues.get(&queue).and_then(|it| it.work()?.indexes.dead.first_owing());
        next.into_iter().for_each(|id| self.agenda.look_at(Link { queue, id }));
    }

    pub(in crate::core::jobs::queue) fn admit_handler(
        &self,
        id: QueueId,
        handler: &ItemRecord,
    ) -> Result<(), Rejection> {
        let queue = self.queues.get(&id).ok_or(Rejection::NameNotFound)?;
        self.admission().admit_handler(handler.size() + queue.size_of_first_flow(), id)
    }

    /// `then` gets the handler's id.
    pub(in crate::core::jobs::queue) fn push_handler(
        &mut self,
        id: QueueId,
        task: &str,
        mut handler: ItemRecord,
        then: impl FnOnce(&mut StoredQueue, u64),
    ) {
        let first = self.queues.get(&id).map(StoredQueue::size_of_first_flow).unwrap_or_default();
        let mut for_tasks = self.admission().room_for_tasks((handler.size() + first).lean);
        let least_id = self.least_id;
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
            then(queue, new_id);
            shared.recorder.arrived(queue, new_id);
        });
    }

    pub(super) fn has_failed_handler(&self, job: Link) -> bool {
        let queue = self.queues.get(&job.queue);
        queue.is_some_and(|it| it.handlers_of(&it.name, job.id).next().is_some())
    }

    /// The dead job that a handler is for, if that is still there.
    pub(in crate::core::jobs::queue) fn job_of_handler(&self, handler: Link) -> Option<Link> {
        let (queue, record) = (self.queues.get(&handler.queue)?, self.record_of(handler)?);
        let failure = record.failure().filter(|it| Name::from(&*it.queue) == queue.name)?;
        queue.record(failure.id)?.is_dead().then_some(Link { id: failure.id, ..handler })
    }

    /// A job returns. A later retry of its failed handler would undo the new run.
    pub(super) fn drop_handlers(&mut self, job: Link) {
        let Some(queue) = self.queues.get(&job.queue) else { return };
        let failed = Vec::from_iter(queue.handlers_of(&queue.name, job.id).map(|(id, _)| id));
        self.remove_jobs(job.queue, &failed, Leaving::Purged);
        // Release 0.6.0 has made dead letters of some.
        self.outdate_handlers(job.queue, job.id);
    }
}
