//! Parents learn what became of their children: once for each operation, at its end. So a sibling or a replacement counts
//! together with the child that leaves, and a hundred acks change their parent's record once.

use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::Link;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::MAX_TOUCHED;

impl Queues {
    /// Each operation takes its share of the deleted queues' children. No operation adds as many parents, so they cannot pile up.
    pub(super) fn note_deleted_children(&mut self) {
        if self.untold.has_deleted() {
            self.steps += (0..MAX_TOUCHED).map_while(|_| self.untold.take_deleted()).count() as u64;
        }
    }

    /// A job's live and dead children, by queue and id.
    pub(in crate::core::jobs::queue) fn children_after(
        &self,
        parent: Link,
        after: Link,
    ) -> impl Iterator<Item = Link> {
        self.untold.queues_of(parent, after.queue).flat_map(move |queue| {
            let first = if queue == after.queue { after.id.saturating_add(1) } else { 0 };
            let flows = self.queues.get(&queue).and_then(|it| it.flows());
            let rest =
                flows.into_iter().flat_map(move |it| it.children.iter_from(&(parent, first)));
            rest.map_while(move |((its, id), ())| (its == parent).then_some(Link { queue, id }))
        })
    }

    /// The one place that changes the counts of parents. That never ends a parent, so it goes no further up.
    pub(super) fn tell_parents(&mut self) {
        while let Some((Link { queue, id }, shift)) = self.untold.take_shift() {
            self.change(queue, |queue, shared| {
                if queue.with_work(|work, ready| work.count_children(ready, id, shift))
                    == Some(true)
                {
                    shared.recorder.of_item(EventKind::Woken, queue, id);
                }
            });
        }
    }
}
