//! Children follow their parent: they end, leave and return with it. A walk passes them in slices.

use std::borrow::Cow;
use std::ops::Range;

use crate::core::jobs::queue::items::life::deaths::Canceller;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::QueueId;
use crate::model::operation::work::{Leaving, Link, Retry, Way};

/// What a parent's children must do.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Lead {
    GoOn,
    /// The parent is dead. Live ones end if it `cancels`, and dead ones no longer return unless it `is_retried`.
    Stay {
        cancels: bool,
        is_retried: bool,
    },
    Leave(Leaving),
    Return(Way),
}

impl Queues {
    pub(super) fn lead_of(&self, parent: Link) -> Lead {
        let Some(queue) = self.queues.get(&parent.queue) else {
            return Lead::Leave(Leaving::Purged);
        };
        // A parent that has succeeded is gone too, and its failed children stay.
        let life = queue.if_saved(parent.id, |it| it.is_dead().then(|| *it.life()));
        let Some(life) = life else { return Lead::GoOn };
        match (life.leaves, life.retry) {
            (Some(why), _) => Lead::Leave(why),
            (_, Some(Retry::Restarting)) => Lead::Leave(Leaving::Purged),
            (_, Some(Retry::Resuming(way))) => Lead::Return(way),
            (_, retry) => {
                let cancels = life.ends_children && !planted!(in self.planted, ChildrenGoOn);
                Lead::Stay { cancels, is_retried: retry.is_some() }
            }
        }
    }

    /// Whether a dead job with this parent can return now.
    pub(super) fn lets_return(&self, parent: Option<Link>) -> bool {
        match parent.filter(|it| self.queues.get(&it.queue).is_some()).map(|it| self.lead_of(it)) {
            None | Some(Lead::GoOn | Lead::Return(_)) => true,
            Some(Lead::Stay { .. } | Lead::Leave(_)) => false,
        }
    }

    /// Passes up to so many children of a job.
    pub(super) fn walk_on(&mut self, parent: Link, after: Link, most: usize) {
        if parent.id == 0 {
            return self.walk_deleted(parent, after);
        }
        let lead = self.lead_of(parent);
        let next =
            self.children_after(parent, after).take(if lead == Lead::GoOn { 0 } else { most });
        let children = Vec::from_iter(next);
        if let Some(last) = children.last().filter(|_| children.len() == most) {
            self.agenda.pause_walk(parent, *last);
        }
        children.iter().for_each(|child| self.follow(*child, lead));
        self.steps += children.len() as u64;
    }

    /// Begins the walk of the next parent that a deleted queue had.
    fn walk_deleted(&mut self, all: Link, after: Link) {
        let next = self.untold.parent_from(Link { id: after.id.saturating_add(1), ..all });
        if let Some(parent) = next.filter(|it| it.queue == all.queue) {
            self.agenda.pause_walk(all, parent);
            self.agenda.begin_walk(parent);
        }
    }

    /// Siblings have come. The walk of a dead parent can have passed their places.
    pub(in crate::core::jobs::queue) fn meet_parent(
        &mut self,
        parent: Link,
        queue: QueueId,
        ids: Range<u64>,
    ) {
        if self.lead_of(parent) != Lead::GoOn {
            ids.for_each(|id| self.agenda.look_at(Link { queue, id }));
        }
    }

    pub(super) fn follow(&mut self, child: Link, lead: Lead) {
        let Some(record) =
            (lead != Lead::GoOn).then(|| self.record_of(child)).flatten().map(Cow::into_owned)
        else {
            return;
        };
        let retry = record.life().retry;
        match lead {
            Lead::Leave(why) => {
                self.cancel_live(child, Canceller::Parent);
                self.remove_jobs(child.queue, &[child.id], why);
                // One that was leaving already can be waiting for its failed handler, which a new start drops.
                if record.life().leaves.is_some() {
                    self.agenda.begin_walk(child);
                }
            }
            Lead::Stay { cancels: true, .. } if !record.is_dead() => {
                self.cancel_live(child, Canceller::Parent);
            }
            Lead::Stay { cancels, is_retried } if record.is_dead() => {
                let waits = is_retried && matches!(retry, Some(Retry::Asked(_)));
                let has_orphans =
                    cancels && record.has_live_children() && !record.life().ends_children;
                if retry.is_some() && !waits || has_orphans {
                    self.halt(child);
                }
            }
            Lead::Return(way) if record.is_dead() && record.returns_with_parent() => {
                let way = match retry {
                    Some(Retry::Asked(own)) if own != Way::ByTask => own,
                    _ => way,
                };
                self.call_back(child, way);
            }
            Lead::GoOn | Lead::Stay { .. } | Lead::Return(_) => {}
        }
    }
}
