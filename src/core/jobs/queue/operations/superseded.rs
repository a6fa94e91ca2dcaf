//! A task asks for its job by key and scope, and means the newest one. A job that succeeds leaves no trace, so an earlier dead
//! one would answer for it. The ack therefore marks that one as *superseded*, also if it is a dead letter.
//!
//! Only the newest dead job gets the mark, because a lookup goes no further. So an ack takes a bounded time.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::keys::Hold;
use crate::core::jobs::queue::items::scopes::{Key, Scope};
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::QueueId;

impl StoredQueue {
    /// The key of a job that is done, if that can supersede another. No job has a scope before level 5.
    pub(super) fn superseding_key(&self, done: &ItemRecord) -> Option<Key> {
        let has_dead = || {
            self.work().is_some_and(|it| it.indexes.dead.len() > 0)
                || self.texts().is_some_and(|it| it.dead_queue.is_some())
        };
        done.details.as_ref().filter(|it| it.scope != Scope::NONE && has_dead())?.scoped_key()
    }
}

impl Queues {
    /// The job with this id and key is done.
    pub(super) fn supersede(&mut self, id: QueueId, done: u64, key: &Key) {
        let Some(queue) = self.queues.get(&id) else { return };
        let (name, letters) =
            (queue.name.clone(), queue.texts().and_then(|it| self.find(it.dead_queue.as_deref()?)));
        self.mark_newest(id, key, Hold::Dead, |its, _| its < done);
        if let Some(letters) = letters {
            self.mark_newest(letters, key, Hold::Waits, |_, letter| {
                letter.source().is_some_and(|it| it.id < done && name == (*it.queue).into())
            });
        }
    }

    fn mark_newest(
        &mut self,
        id: QueueId,
        key: &Key,
        hold: Hold,
        is_earlier: impl Fn(u64, &ItemRecord) -> bool,
    ) {
        let unmarked = self.queues.get(&id).and_then(|queue| {
            let item = queue.keys()?.newest_first(key, hold).next()?;
            let record = queue.record(item).filter(|it| !it.is_superseded())?;
            (record.scoped_key().as_ref() == Some(key) && is_earlier(item, &record)).then_some(item)
        });
        if let Some(item) = unmarked {
            self.change(id, |queue, _| {
                queue.with_work(|work, ready| work.change(ready, item, ItemRecord::supersede))
            });
        }
    }
}
