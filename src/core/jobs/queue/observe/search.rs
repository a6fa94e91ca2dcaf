//! What the search over all queues asks of one queue. Each function takes a bounded time.

use std::sync::Arc;

use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::QueueId;
use crate::model::operation::work::{By, Item, Source};

impl Queues {
    /// How many items have this key, up to 1,000, and the newest of them. None unless an item has it, or it is kept.
    pub(crate) fn search_key(&self, id: QueueId, key: &Arc<str>) -> Option<(u64, Option<Item>)> {
        let queue = self.queues.get(&id)?;
        match queue.with_key(key).len() {
            0 => queue
                .key_status(&Key::new(key, None), self.clock)
                .kept_for
                .is_some()
                .then_some((0, None)),
            count => Some((count as u64, queue.find(&By::Key((&**key).into()), self.clock))),
        }
    }

    /// How many items have this group.
    pub(crate) fn search_group(&self, id: QueueId, group: &Arc<str>) -> u64 {
        self.queues.get(&id).map_or(0, |queue| queue.items_of_group(group).into())
    }

    /// Looks at up to 1,000 items after an id. Gives the first that `is_wanted` by its id and its source, and the id after
    /// which the search goes on.
    pub(crate) fn search_ids(
        &self,
        id: QueueId,
        after: u64,
        is_wanted: impl Fn(u64, Option<&Source>) -> bool,
    ) -> (Option<Item>, Option<u64>) {
        let Some(queue) = self.queues.get(&id) else { return (None, None) };
        let (ids, next) = queue.ids_after(after, None);
        let found = ids.into_iter().find(|item| {
            let record = queue.record(*item);
            is_wanted(*item, record.as_ref().and_then(|it| it.past()?.source.as_ref()))
        });
        (found.and_then(|item| queue.item(item, self.clock)), next)
    }
}
