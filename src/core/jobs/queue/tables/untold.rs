//! What became of children, until their parents have counted it.

use std::collections::BTreeMap;

use crate::core::jobs::packed::Table;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::flows::{ChildCounts, Fate, Shift};
use crate::core::jobs::tree::Tree;
use crate::model::operation::QueueId;
use crate::model::operation::work::Link;

/// What parents have yet to learn.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Untold {
    /// Empty between operations.
    shifts: BTreeMap<Link, Shift>,
    /// The children that deleted queues had. No table is empty.
    deleted: Tree<QueueId, ChildCounts>,
    /// The queues that hold children of each parent. It follows from the queues, and can still name a deleted one.
    queues: Table<(Link, u64)>,
}

impl Untold {
    pub(in crate::core::jobs::queue) fn add(&mut self, parent: Link, shift: Shift) {
        self.shifts.entry(parent).or_default().add(shift);
    }

    /// A queue had children of this parent or not, and now has some or not.
    pub(in crate::core::jobs::queue) fn note_queue(
        &mut self,
        parent: Link,
        queue: QueueId,
        has: [bool; 2],
    ) {
        if has[0] != has[1] {
            self.queues.shift(&has.map(|it| it.then_some((parent, queue.cast_unsigned()))), &());
        }
    }

    /// The queues that can hold children of a parent, from this one on.
    pub(in crate::core::jobs::queue) fn queues_of(
        &self,
        parent: Link,
        from: QueueId,
    ) -> impl Iterator<Item = QueueId> {
        let rest = self.queues.iter_from(&(parent, from.cast_unsigned()));
        rest.map_while(move |((its, queue), ())| (its == parent).then_some(queue.cast_signed()))
    }

    /// The first parent from this one on that has children.
    pub(in crate::core::jobs::queue) fn parent_from(&self, parent: Link) -> Option<Link> {
        Some(self.queues.iter_from(&(parent, 0)).next()?.0.0)
    }

    /// Takes what the next parent has to learn.
    pub(in crate::core::jobs::queue) fn take_shift(&mut self) -> Option<(Link, Shift)> {
        self.shifts.pop_first()
    }

    /// Whether a parent has yet to learn of a change.
    pub(in crate::core::jobs::queue) fn has_shifts(&self) -> bool {
        !self.shifts.is_empty()
    }

    pub(in crate::core::jobs::queue) fn has_shift(&self, parent: Link) -> bool {
        self.shifts.contains_key(&parent)
    }

    /// The parents in a snapshot have counted its children already.
    pub(in crate::core::jobs::queue) fn forget_shifts(&mut self) {
        self.shifts.clear();
    }

    /// A queue is deleted. Its jobs are freed outside the order, so only their counts can reach the parents.
    pub(in crate::core::jobs::queue) fn add_deleted(&mut self, id: QueueId, queue: &StoredQueue) {
        if let Some(flows) = queue.flows().filter(|flows| !flows.children.is_empty()) {
            self.deleted.insert(id, flows.by_parent.clone());
        }
    }

    pub(in crate::core::jobs::queue) fn has_deleted(&self) -> bool {
        !self.deleted.is_empty()
    }

    /// Each deleted queue and parent, with the live and the dead children.
    pub(in crate::core::jobs::queue) fn deleted(
        &self,
    ) -> impl Iterator<Item = (QueueId, Link, (u32, u32))> {
        self.deleted
            .iter()
            .flat_map(|(id, all)| all.iter().map(|(parent, counts)| (*id, parent, counts)))
    }

    /// Adds one of those from a snapshot. False if it is there already.
    pub(in crate::core::jobs::queue) fn restore(
        &mut self,
        id: QueueId,
        parent: Link,
        counts: (u32, u32),
    ) -> bool {
        self.deleted.get_or_default(&id).insert(&parent, &counts)
    }

    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        for (id, parent, (live, dead)) in self.deleted() {
            let words = [
                id.cast_unsigned(),
                parent.queue.cast_unsigned(),
                parent.id,
                live.into(),
                dead.into(),
            ];
            words.into_iter().for_each(|word| digest.add(word));
        }
    }

    /// The children of one parent in a deleted queue become removed ones.
    pub(in crate::core::jobs::queue) fn take_deleted(&mut self) -> Option<()> {
        let (id, parent, (live, dead)) = self.deleted().next()?;
        let rest = self.deleted.get_mut(&id)?;
        if rest.remove(&parent) && rest.is_empty() {
            self.deleted.remove(&id);
        }
        self.note_queue(parent, id, [true, false]);
        self.add(parent, Shift::of(live, Some(Fate::Live), Fate::Removed));
        self.add(parent, Shift::of(dead, Some(Fate::Dead), Fate::Removed));
        Some(())
    }
}
