//! The seven calls of `FTQueue`: queues by label and id, items that are integers.

use crate::core::jobs::queue::admission::questions::{Leeway, Load};
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::{Answer, IntegerOp, Name, QueueId, Rejection};

impl Queues {
    pub(super) fn act(&mut self, action: IntegerOp) -> Result<Answer, Rejection> {
        match action {
            IntegerOp::Create { label } => self.find_or_make(Name::Label(label)).map(Answer::Queue),
            IntegerOp::Destroy { queue } if self.delete(queue) => Ok(Answer::Destroyed),
            IntegerOp::Destroy { queue } => Err(Rejection::QueueNotFound { queue }),
            IntegerOp::Id { label } => Ok(Answer::Label(self.labels.get(&label).copied())),
            IntegerOp::Push { queue, item } => self.push_integer(queue, item),
            IntegerOp::Pop { queue } => self.pop_integer(queue),
            IntegerOp::Top { queue } => {
                let first = self.queue(queue)?.first();
                first.map(|(_, value)| integer(queue, &value)).transpose().map(Answer::Item)
            }
            IntegerOp::Size { queue } => self.queue(queue).map(|queue| {
                let [ready, ..] = queue.counts();
                Answer::Size(ready)
            }),
        }
    }

    fn push_integer(&mut self, id: QueueId, item: i64) -> Result<Answer, Rejection> {
        let load = Load { items: 1, size: Size::INTEGER };
        self.queue(id)?;
        let admission = self.admission();
        if let Err(refusal) =
            admission.admit_to_queue(id, [load, Load::default()], (0, Leeway::None))
        {
            self.note(id, |events| events.refused += 1);
            return Err(refusal);
        }
        admission.admit_integer(id)?;
        let least_id = self.least_id;
        self.change(id, |queue, _| queue.push(Value::Integer(item), least_id))
            .ok_or(Rejection::QueueNotFound { queue: id })?;
        self.note(id, |events| events.pushed += 1);
        Ok(Answer::Pushed)
    }

    fn pop_integer(&mut self, id: QueueId) -> Result<Answer, Rejection> {
        self.note_use(id);
        let queue = self.queue(id)?;
        let Some((first, value)) = queue.first().filter(|_| queue.allowance() > 0) else {
            return Ok(Answer::Item(None));
        };
        let item = integer(id, &value)?;
        if queue.has_live_children(first) {
            return Err(Rejection::ChildrenLive { place: 0 });
        }
        let now = self.now();
        self.serve(id, |queue, shared| {
            // The seven calls leave events only for what `Push` made.
            if let Value::Content(_) = value {
                shared.recorder.leaving(EventKind::Done, queue, first);
            }
            queue.pop(first, now, shared.leases).inspect(|value| shared.bodies.leave(value.stub()))
        });
        self.note(id, |events| events.done += 1);
        Ok(Answer::Item(Some(item)))
    }

    fn queue(&self, id: QueueId) -> Result<&StoredQueue, Rejection> {
        self.queues.get(&id).ok_or(Rejection::QueueNotFound { queue: id })
    }
}

/// What the seven calls answer of an item: integers only.
fn integer(queue: QueueId, value: &Value) -> Result<i64, Rejection> {
    value.integer().ok_or(Rejection::NotInteger { queue })
}
