//! The seven calls of `FTQueue`: queues by label and id, items that are integers.

use super::fresh::Value;
use super::{Queues, StoredQueue};
use crate::operation::{Action, Answer, Name, QueueId, Rejection};

impl Queues {
    pub(super) fn act(&mut self, action: Action) -> Result<Answer, Rejection> {
        match action {
            Action::Create { label } => self.find_or_make(Name::Label(label)).map(Answer::Queue),
            Action::Destroy { queue } if self.delete(queue) => Ok(Answer::Destroyed),
            Action::Destroy { queue } => Err(Rejection::QueueNotFound { queue }),
            Action::Id { label } => Ok(Answer::Label(self.labels.get(&label).copied())),
            Action::Push { queue, item } => self.push_integer(queue, item),
            Action::Pop { queue } => self.pop_integer(queue),
            Action::Top { queue } => {
                let first = self.queue(queue)?.first();
                first.map(|value| integer(queue, &value)).transpose().map(Answer::Item)
            }
            Action::Size { queue } => self.queue(queue).map(|queue| {
                let [ready, ..] = queue.counts();
                Answer::Size(ready)
            }),
        }
    }

    fn push_integer(&mut self, id: QueueId, item: i64) -> Result<Answer, Rejection> {
        let (full, least_id) = (self.items >= self.limits.items, self.least_id);
        let queue = self.queue_mut(id)?;
        if full {
            return Err(Rejection::ItemsFull { limit: self.limits.items });
        }
        queue.next_id = queue.next_id.max(least_id);
        queue.push(Value::Integer(item));
        self.items += 1;
        self.events.pushed += 1;
        self.stir(id);
        Ok(Answer::Pushed)
    }

    fn pop_integer(&mut self, id: QueueId) -> Result<Answer, Rejection> {
        let queue = self.queue_mut(id)?;
        if queue.settings().paused {
            return Ok(Answer::Item(None));
        }
        let Some(first) = queue.first() else {
            return Ok(Answer::Item(None));
        };
        let item = integer(id, &first)?;
        if let Some(gone) = self.change(id, StoredQueue::pop).flatten() {
            self.forget(&gone);
            self.events.done += 1;
            self.note_due(id);
        }
        Ok(Answer::Item(Some(item)))
    }

    fn queue(&self, id: QueueId) -> Result<&StoredQueue, Rejection> {
        self.queues.get(&id).ok_or(Rejection::QueueNotFound { queue: id })
    }

    fn queue_mut(&mut self, id: QueueId) -> Result<&mut StoredQueue, Rejection> {
        self.queues.get_mut(&id).ok_or(Rejection::QueueNotFound { queue: id })
    }
}

/// What the seven calls answer of an item: integers only.
fn integer(queue: QueueId, value: &Value) -> Result<i64, Rejection> {
    value.integer().ok_or(Rejection::NotInteger { queue })
}
