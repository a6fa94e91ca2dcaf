//! A job's descendants, at a cost that follows the flow and not its queues. Each function takes a bounded time.

use std::collections::{BTreeMap, BTreeSet};

use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::keys::Hold;
use crate::core::jobs::queue::items::scopes::{Key, Scope};
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{By, Children, Failure, Link, State, Whose};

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

    /// The root of a flow, with its state. One that has left has none, and counts while it has children. With `cancels_after`, a key
    /// gives the jobs that a cancel changes one by one, by rising id.
    pub(crate) fn root_of(
        &self,
        name: &Name,
        by: &By,
        cancels_after: Option<u64>,
    ) -> Option<(Link, Option<State>)> {
        let (queue, its) = (self.id_of(name)?, self.named(name)?);
        let id = match (by, cancels_after) {
            (By::Id(id), _) => *id,
            (_, None) => its.find(by, self.clock)?.id,
            (_, Some(after)) => {
                let key = Key::of(by)?;
                let dead = its.keys()?.newest_first(&key, Hold::Dead).take(MAX_TOUCHED);
                let failed = dead
                    .take_while(|id| *id > after)
                    .filter_map(|id| Some((id, its.record(id)?)))
                    .take_while(|(_, it)| key.scope == Scope::NONE || !it.is_superseded())
                    .filter_map(|(id, it)| it.is_dead_of_failure().then_some(id));
                its.live_with(&key)
                    .take(MAX_TOUCHED)
                    .filter(|id| *id > after)
                    .chain(failed)
                    .min()?
            }
        };
        let (root, state) = (Link { queue, id }, its.state_of(id).map(|(state, _)| state));
        (state.is_some() || self.children_after(root, Link::FIRST).next().is_some())
            .then_some((root, state))
    }

    /// Whether a job is dead, and has not run since this lease.
    pub(crate) fn is_dead_before(&self, job: Link, lease: u64) -> bool {
        let state = self.queues.get(&job.queue).and_then(|it| it.state_of(job.id));
        state.is_some_and(|(state, its)| state == State::Dead && its < lease)
    }

    /// The first failure handler of these jobs that is not done, outdated or removed.
    pub(crate) fn unfinished_handler_among(&self, slice: &Slice) -> Option<(Name, u64)> {
        slice.jobs.iter().find_map(|(_, name, id)| {
            let (handler, _) = self.handlers_of(self.id_of(name)?, *id).pop()?;
            Some((self.queues.get(&handler.queue)?.name.clone(), handler.id))
        })
    }

    /// Takes the ancestors of duplicates out of a retry's slice, and gives whether the flow has any duplicate. If an earlier slice
    /// `had_one`, it takes out all parents, because a walk does not remember where that was. Duplicates stay, so that the retry counts them.
    pub(crate) fn spare_parents(&self, slice: &mut Slice, had_one: bool) -> bool {
        let link = |name: &Name, id: u64| Some(Link { queue: self.id_of(name)?, id });
        let mut by_queue = BTreeMap::<_, Vec<u64>>::new();
        for job in slice.jobs.iter().filter_map(|(_, name, id)| link(name, *id)) {
            by_queue.entry(job.queue).or_default().push(job.id);
        }
        let (mut duplicates, mut above) = (BTreeSet::new(), BTreeSet::new());
        for (queue, ids) in by_queue {
            for job in self.dead_duplicates(queue, &ids).into_iter().map(|id| Link { queue, id }) {
                let record = self.record_of(job);
                above.extend(record.iter().flat_map(|it| self.ancestors(it)).map(|(it, _)| it));
                duplicates.insert(job);
            }
        }
        let is_spared =
            |job: &Link| above.contains(job) || had_one && self.children_of(*job).is_some();
        slice.jobs.retain(|(_, name, id)| {
            link(name, *id).is_some_and(|job| duplicates.contains(&job) || !is_spared(&job))
        });
        had_one || !duplicates.is_empty()
    }

    /// Whether a further restart would change such a job.
    pub(crate) fn is_restarting(&self, job: Link, before_lease: u64) -> bool {
        self.is_dead_before(job, before_lease)
            && !self.is_outdated(job)
            && self.children_of(job).is_some_and(|it| it.live + it.dead == 0)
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

    fn children_of(&self, job: Link) -> Option<Children> {
        self.queues.get(&job.queue)?.if_saved(job.id, ItemRecord::children)
    }
}
