//! Parents learn what became of their children: once for each operation, at its end. So a sibling or a replacement counts
//! together with the child that leaves, and a hundred acks change their parent's record once.

use std::collections::BTreeMap;

use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::items::flows::{ChildCounts, Fate, Shift};
use crate::core::jobs::queue::{Queues, StoredQueue};
use crate::core::jobs::tree::Tree;
use crate::model::operation::QueueId;
use crate::model::operation::work::Link;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::MAX_TOUCHED;

/// What parents have yet to learn.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Untold {
    /// Empty between operations.
    shifts: BTreeMap<Link, Shift>,
    /// The children that deleted queues had. No table is empty.
    deleted: Tree<QueueId, ChildCounts>,
}

impl Untold {
    pub(in crate::core::jobs::queue) fn add(&mut self, parent: Link, shift: Shift) {
        self.shifts.entry(parent).or_default().add(shift);
    }

    /// The parents in a snapshot have counted its children already.
    pub(in crate::core::jobs::queue) fn forget_shifts(&mut self) {
        self.shifts.clear();
    }

    /// A queue is deleted. Its jobs are freed outside the order, so only their counts can reach the parents.
    pub(in crate::core::jobs::queue) fn add_deleted(&mut self, id: QueueId, queue: &StoredQueue) {
        if let Some(flows) = queue.flows().filter(|flows| flows.children > 0) {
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
    fn take_deleted(&mut self) -> Option<()> {
        let (id, parent, (live, dead)) = self.deleted().next()?;
        let rest = self.deleted.get_mut(&id)?;
        if rest.remove(&parent) && rest.is_empty() {
            self.deleted.remove(&id);
        }
        self.add(parent, Shift::of(live, Some(Fate::Live), Fate::Removed));
        self.add(parent, Shift::of(dead, Some(Fate::Dead), Fate::Removed));
        Some(())
    }
}

impl Queues {
    /// Each operation takes its share of the deleted queues' children. No operation adds as many parents, so they cannot pile up.
    pub(in crate::core::jobs::queue) fn note_deleted_children(&mut self) {
        if self.untold.has_deleted() {
            self.steps += (0..MAX_TOUCHED).map_while(|_| self.untold.take_deleted()).count() as u64;
        }
    }

    /// The one place that changes the counts of parents. That never ends a parent, so it goes no further up.
    pub(in crate::core::jobs::queue) fn tell_parents(&mut self) {
        while let Some((Link { queue, id }, shift)) = self.untold.shifts.pop_first() {
            self.change(queue, |queue, shared| {
                if queue.with_records(|work, line| work.count_children(line, id, shift))
                    == Some(true)
                {
                    shared.recorder.of_item(EventKind::Woken, queue, id);
                }
            });
        }
    }
}
