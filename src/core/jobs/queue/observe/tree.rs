//! A job's descendants, at a cost that follows the flow and not its queues. Each function takes a bounded time.

use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Children, Failure, Link, State, Whose};

/// How many steps a slice of a walk has at most.
const STEPS: usize = 5 * MAX_TOUCHED;

/// How far a walk through a flow is. It keeps no stack, because each job knows its parent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Walk {
    pub root: Link,
    /// It is among the children of this job, and has passed this one.
    pub parent: Link,
    pub after: Link,
}

/// What a part of a walk has found.
#[derive(Default, Debug)]
pub(crate) struct Slice {
    /// Up to 1,000 jobs, each with its depth below where the slice began.
    pub jobs: Vec<(i64, Name, u64)>,
    /// How many more are in queues that it must not enter.
    pub unreached: u64,
    /// How many children the parents that it has left have lost without an ack.
    pub removed: u64,
    /// None at the end.
    pub next: Option<Walk>,
}

impl Walk {
    pub(crate) fn of(root: Link) -> Self {
        Self { root, parent: root, after: Link::FIRST }
    }
}

impl Queues {
    /// Finds the descendants whose states are `wanted`: each before its children, or after them if it `goes_up`. It enters only
    /// the queues that it `may`.
    pub(crate) fn walk(
        &self,
        mut walk: Walk,
        (wanted, goes_up): (fn(State) -> bool, bool),
        may: &dyn Fn(&Name) -> bool,
    ) -> Slice {
        let (mut slice, mut depth) = (Slice::default(), 0);
        let name = |job: Link| self.queues.get(&job.queue).map(|it| &it.name).filter(|it| may(it));
        let visit = |slice: &mut Slice, job: Link, depth| {
            let state = self.queues.get(&job.queue).and_then(|it| it.state_of(job.id));
            match (state.is_some_and(|(state, _)| wanted(state)), name(job)) {
                (true, Some(name)) => slice.jobs.push((depth, name.clone(), job.id)),
                (true, None) => slice.unreached += 1,
                (false, _) => {}
            }
        };
        if name(walk.parent).is_none() {
            walk = Walk::of(walk.root);
        }
        for _ in 0..STEPS {
            if slice.jobs.len() == MAX_TOUCHED {
                break;
            }
            if let Some(child) = self.children_after(walk.parent, walk.after).next() {
                let descends = self.children_of(child).is_some() && name(child).is_some();
                if !descends || !goes_up {
                    visit(&mut slice, child, depth);
                }
                walk = if descends {
                    Walk { parent: child, after: Link::FIRST, ..walk }
                } else {
                    Walk { after: child, ..walk }
                };
                depth += i64::from(descends);
                continue;
            }
            slice.removed += self.children_of(walk.parent).map_or(0, |it| it.removed);
            if walk.parent == walk.root {
                return slice;
            }
            depth -= 1;
            if goes_up {
                visit(&mut slice, walk.parent, depth);
            }
            // A parent that has left meanwhile no longer tells the way up.
            let above = self
                .queues
                .get(&walk.parent.queue)
                .and_then(|it| it.record(walk.parent.id)?.parent());
            let above = above.filter(|parent| name(*parent).is_some());
            walk = above.map_or_else(
                || Walk::of(walk.root),
                |parent| Walk { parent, after: walk.parent, ..walk },
            );
        }
        Slice { next: Some(walk), ..slice }
    }

    /// The first dead one among a job's first 1,000 children that are not done.
    pub(crate) fn first_failure(&self, whose: &Whose) -> Option<Failure> {
        let mut children = self.children_after(self.link_of(whose)?, Link::FIRST).take(MAX_TOUCHED);
        children.find_map(|child| self.queues.get(&child.queue)?.failure_of(child.id, None))
    }

    /// How many results a job has got since it last started, including stand-ins and those that it has dropped.
    pub(crate) fn count_of_results(&self, whose: &Whose) -> Option<u64> {
        let Link { queue, id } = self.link_of(whose)?;
        self.queues.get(&queue)?.if_saved(id, |it| Some(it.saved()?.last_result))
    }

    fn link_of(&self, whose: &Whose) -> Option<Link> {
        let (queue, id) = match whose {
            Whose::Lease(lease) => self.leases.get(*lease)?,
            Whose::Job(name, id) => (self.find(name)?, *id),
        };
        Some(Link { queue, id })
    }

    /// The queue and the children of the parent of the job with this lease.
    pub(crate) fn parent_of(&self, lease: u64) -> Option<(&Name, Children)> {
        let (queue, id) = self.leases.get(lease)?;
        let parent = self.queues.get(&queue)?.record(id)?.parent()?;
        Some((&self.queues.get(&parent.queue)?.name, self.children_of(parent)?))
    }

    pub(super) fn children_of(&self, job: Link) -> Option<Children> {
        self.queues.get(&job.queue)?.if_saved(job.id, ItemRecord::children)
    }
}
