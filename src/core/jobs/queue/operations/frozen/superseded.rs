//! A task asks for its job by key and scope, and means the newest one. A job that succeeds leaves no trace, so an earlier dead
//! one would answer for it. The ack therefore marks that one as *superseded*, also if it is a dead letter.
//!
//! Only the newest dead job gets the mark, because a lookup goes no further. So an ack takes a bounded time.

use std::iter::once;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::keys::Hold;
use crate::core::jobs::queue::items::scopes::{Key, Scope};
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::QueueId;

impl StoredQueue {
    /// The key of a job that is done, if that can supersede another. No job has a scope before level 5.
    pub(in crate::core::jobs::queue) fn superseding_key(&self, done: &ItemRecord) -> Option<Key> {
        let has_dead = || {
            self.work().is_some_and(|it| it.indexes.dead.len() > 0)
                || self.texts().is_some_and(|it| it.dead_queue.is_some())
        };
        done.details.as_ref().filter(|it| it.scope != Scope::NONE && has_dead())?.scoped_key()
    }
}

impl Queues {
    /// The job with this id and key is done.
    pub(in crate::core::jobs::queue) fn supersede_frozen(
        &mut self,
        id: QueueId,
        done: u64,
        key: &Key,
    ) {
        self.mark_newest(id, key, |died_as, dead| {
            dead.is_superseded() || died_as < done && dead.scoped_key().as_ref() == Some(key)
        });
    }

    /// An operator frees a key, so that its dead job can run after all.
    pub(in crate::core::jobs::queue) fn forget_successor(&mut self, id: QueueId, key: &Key) {
        self.mark_newest(id, key, |_, _| false);
    }

    /// Decides on the newest dead job with a key, and on the newest dead letter. `is_superseded` gets the id with which it died.
    fn mark_newest(
        &mut self,
        id: QueueId,
        key: &Key,
        is_superseded: impl Fn(u64, &ItemRecord) -> bool,
    ) {
        let Some(queue) = self.queues.get(&id) else { return };
        let (name, letters) =
            (queue.name.clone(), queue.texts().and_then(|it| self.find(it.dead_queue.as_deref()?)));
        for (place, hold) in once((id, Hold::Dead)).chain(letters.map(|it| (it, Hold::Waits))) {
            let change = self.queues.get(&place).and_then(|queue| {
                let item = queue.keys()?.newest_first(key, hold).next()?;
                let record = queue.record(item)?;
                let died_as = match hold {
                    Hold::Dead => item,
                    _ => record.source().filter(|it| name == (*it.queue).into())?.id,
                };
                let mark = is_superseded(died_as, &record);
                (mark != record.is_superseded()).then_some((item, mark))
            });
            if let Some((item, mark)) = change {
                self.change(place, |queue, _| {
                    queue.with_work(|work, ready| {
                        work.change(ready, item, |it| it.set_superseded(mark))
                    })
                });
            }
        }
    }
}
