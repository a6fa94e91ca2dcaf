//! Queues by their ids.

use std::ops::Bound::Excluded;
use std::sync::Arc;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::tree::Tree;
use crate::model::operation::QueueId;

/// Clones share each queue until it changes. So a change after an image copies no neighbour, however large that is.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct QueueTable(Tree<QueueId, Arc<StoredQueue>>);

type Entry<'a> = (&'a QueueId, &'a StoredQueue);

impl QueueTable {
    pub(in crate::core::jobs::queue) fn len(&self) -> usize {
        self.0.len()
    }

    pub(in crate::core::jobs::queue) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(in crate::core::jobs::queue) fn get(&self, id: &QueueId) -> Option<&StoredQueue> {
        self.0.get(id).map(Arc::as_ref)
    }

    pub(in crate::core::jobs::queue) fn get_key_value(&self, id: &QueueId) -> Option<Entry<'_>> {
        self.0.get_key_value(id).map(entry)
    }

    pub(in crate::core::jobs::queue) fn last_key_value(&self) -> Option<Entry<'_>> {
        self.0.last_key_value().map(entry)
    }

    pub(in crate::core::jobs::queue) fn iter(&self) -> impl Iterator<Item = Entry<'_>> {
        self.0.iter().map(entry)
    }

    /// The queues with higher ids.
    pub(in crate::core::jobs::queue) fn after(
        &self,
        id: QueueId,
    ) -> impl Iterator<Item = Entry<'_>> {
        self.0.iter_from(Excluded(&id)).map(entry)
    }

    pub(in crate::core::jobs::queue) fn values(&self) -> impl Iterator<Item = &StoredQueue> {
        self.0.values().map(Arc::as_ref)
    }

    pub(in crate::core::jobs::queue) fn get_mut(
        &mut self,
        id: &QueueId,
    ) -> Option<&mut StoredQueue> {
        self.0.get_mut(id).map(Arc::make_mut)
    }

    pub(in crate::core::jobs::queue) fn change_all(&mut self, change: impl Fn(&mut StoredQueue)) {
        self.0.change_all(|queue| change(Arc::make_mut(queue)));
    }

    pub(in crate::core::jobs::queue) fn insert(
        &mut self,
        id: QueueId,
        queue: impl Into<Arc<StoredQueue>>,
    ) {
        self.0.insert(id, queue.into());
    }

    pub(in crate::core::jobs::queue) fn remove(
        &mut self,
        id: &QueueId,
    ) -> Option<Arc<StoredQueue>> {
        self.0.remove(id)
    }
}

fn entry<'a>((id, queue): (&'a QueueId, &'a Arc<StoredQueue>)) -> Entry<'a> {
    (id, queue)
}
