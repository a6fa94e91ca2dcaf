//! What a retry of some jobs takes, and what it leaves dead. The called replica finds that in its own state, and then orders it.
//!
//! So each operation names its queue, and the caller's permissions can be checked. The state machine judges each job again.

use std::collections::{BTreeMap, BTreeSet};

use crate::core::jobs::queue::operations::life::verdicts::{Obstacle, Start};
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{
    Cause, ItemAction, JobOp, Link, Retry, Selection, State, StateSet, Way,
};

/// About how many jobs one plan looks at, and how many descendants of one flow. The state machine leaves any further one dead
/// that cannot return, and its parent then fails again.
const MOST_STEPS: usize = 5 * MAX_TOUCHED;

/// How many flows one operation retries, unless nothing ties their jobs to others. Each takes several steps.
const MOST_ROOTS: usize = MAX_TOUCHED / 5;

/// What a caller asks of a retry.
#[derive(Clone, Copy, Debug, Default)]
pub struct RetryAsked {
    /// For the named jobs, and all below them.
    pub way: Way,
    /// Whether it leaves out cancelled and expired jobs, and handlers whose jobs are gone.
    pub failed_only: bool,
}

/// A named job that stays dead.
#[derive(Clone, Debug)]
pub struct LeftDead {
    /// Its id.
    pub id: u64,
    /// Why.
    pub obstacle: Obstacle,
    /// The queue, the id and the task of the job in its flow that has this obstacle.
    pub culprit: (Name, u64, String),
    /// Whether a child of that job was removed. No resume brings it back.
    pub has_lost_child: bool,
}

/// What must be ordered for a retry.
#[derive(Debug, Default)]
pub struct RetryPlan {
    /// The named jobs that return only because they are named. They come first, and wait for their parents.
    pub below: Option<JobOp>,
    /// The retries of the topmost dead jobs, each with the ids of the named jobs that it stands for.
    pub roots: Vec<(JobOp, Vec<u64>)>,
    /// The named jobs that stay dead.
    pub left: Vec<LeftDead>,
    /// The ids that it has not looked at. They need another plan.
    pub rest: Vec<u64>,
}

impl RetryPlan {
    /// Its operations, in their order.
    pub fn operations(&self) -> impl Iterator<Item = &JobOp> {
        self.below.iter().chain(self.roots.iter().map(|(work, _)| work))
    }
}

/// An obstacle, and the job that has it.
type Refusal = (Obstacle, Link);

struct Planner<'a> {
    queues: &'a Queues,
    asked: RetryAsked,
    named: BTreeSet<Link>,
    verdicts: BTreeMap<Link, Result<(), Refusal>>,
    steps: usize,
}

impl Queues {
    /// Plans the retry of the dead jobs among these. It takes a bounded time.
    pub fn plan_retry(&self, name: &Name, selection: &Selection, asked: RetryAsked) -> RetryPlan {
        self.plan_retry_for(name, selection, asked, &|_| true)
    }

    /// The same for a caller that `may` manage only some queues.
    pub(crate) fn plan_retry_for(
        &self,
        name: &Name,
        selection: &Selection,
        asked: RetryAsked,
        may: &dyn Fn(&Name) -> bool,
    ) -> RetryPlan {
        let mut plan = RetryPlan::default();
        let Some((queue, stored)) = self.id_of(name).zip(self.named(name)) else { return plan };
        let is_meant = |id: &&u64| {
            stored.record(**id).is_some_and(|it| {
                it.state() == State::Dead
                    && selection.allows((State::Dead, it.lease))
                    && (!asked.failed_only || it.cause() == Some(Cause::Failed))
            })
        };
        let named = selection.ids.iter().filter(is_meant).map(|id| Link { queue, id: *id });
        let named = BTreeSet::from_iter(named);
        let (mut below, mut roots) = (Vec::new(), BTreeMap::<_, [Vec<u64>; 2]>::new());
        let verdicts = BTreeMap::new();
        let mut planner = Planner { queues: self, asked, named: named.clone(), verdicts, steps: 0 };
        let mut tied = 0;
        for job in named {
            tied += usize::from(!stored.is_on_its_own(job.id));
            if planner.steps > MOST_STEPS || tied > MOST_ROOTS {
                plan.rest.push(job.id);
                continue;
            }
            match planner.root_that_returns(job) {
                Ok(root) if !self.queues.get(&root.queue).is_some_and(|it| may(&it.name)) => {
                    plan.left.extend(self.left_dead(job.id, (Obstacle::OutOfReach, job)))
                }
                Ok(root) => {
                    below.extend((root != job && planner.needs_mark(job)).then_some(job.id));
                    let key = (root.queue, planner.way_of(root, Way::ByTask));
                    let [ids, jobs] = roots.entry(key).or_default();
                    ids.push(root.id);
                    jobs.push(job.id);
                }
                Err(refusal) => plan.left.extend(self.left_dead(job.id, refusal)),
            }
        }
        let retry = |queue: &Name, way, mut ids: Vec<u64>| {
            ids.sort_unstable();
            ids.dedup();
            let (states, before_lease) = (StateSet::default(), selection.before_lease);
            let selection = Selection { ids, states, before_lease };
            JobOp::Change {
                queue: queue.to_string().into(),
                action: ItemAction::of(way),
                selection,
            }
        };
        plan.below = (!below.is_empty()).then(|| retry(name, asked.way, below));
        for ((queue, way), [ids, jobs]) in roots {
            plan.roots.extend(self.queues.get(&queue).map(|it| (retry(&it.name, way, ids), jobs)));
        }
        plan
    }

    /// The letters among these that cannot go back to this queue.
    pub(crate) fn letters_left_dead(
        &self,
        [from, to]: [&Name; 2],
        ids: &[u64],
        way: Way,
    ) -> Vec<LeftDead> {
        let Some((from, to)) = self.id_of(from).zip(self.id_of(to)) else { return Vec::new() };
        let verdicts = self.judge_letters([from, to], ids, way).into_iter();
        let left = |(id, it): (u64, Result<Start, _>)| {
            let mut left = self.left_dead(id, (it.err()?, Link { queue: from, id }))?;
            // Its key and its task's option are those of its source.
            left.culprit.0 = self.queues.get(&to)?.name.clone();
            left.culprit.1 = self.record_of(Link { queue: from, id })?.source()?.id;
            Some(left)
        };
        verdicts.filter_map(left).collect()
    }

    /// The ids of up to so many failed jobs after an id, and the id after which the search goes on.
    pub(crate) fn failed_after(
        &self,
        name: &Name,
        after: u64,
        most: usize,
    ) -> (Vec<u64>, Option<u64>) {
        let Some(queue) = self.named(name) else { return (Vec::new(), None) };
        let (mut ids, next) = queue.ids_after(after, Some(State::Dead));
        ids.retain(|id| queue.record(*id).is_some_and(|it| it.is_dead_of_failure()));
        let is_cut = ids.len() > most;
        ids.truncate(most);
        let next = if is_cut { ids.last().copied() } else { next };
        (ids, next)
    }

    fn left_dead(&self, id: u64, (obstacle, job): Refusal) -> Option<LeftDead> {
        let queue = self.queues.get(&job.queue)?;
        let value = queue.work()?.records.value(job.id)?;
        let task = String::from_utf8_lossy(queue.ready().tasks.name_of(job.id, &value)).into();
        let has_lost_child = queue.record(job.id)?.children().is_some_and(|it| it.removed > 0);
        Some(LeftDead { id, obstacle, culprit: (queue.name.clone(), job.id, task), has_lost_child })
    }
}

impl Planner<'_> {
    fn way_of(&self, job: Link, inherited: Way) -> Way {
        match self.queues.record_of(job).and_then(|it| it.life().retry) {
            _ if self.named.contains(&job) && self.asked.way != Way::ByTask => self.asked.way,
            Some(Retry::Asked(way)) if way != Way::ByTask => way,
            _ => inherited,
        }
    }

    /// Whether a named job would not return with its parent, or not in the way that is asked.
    fn needs_mark(&self, job: Link) -> bool {
        self.asked.way != Way::ByTask
            || self.queues.record_of(job).is_some_and(|it| !it.returns_with_parent())
    }

    fn root_that_returns(&mut self, job: Link) -> Result<Link, Refusal> {
        let path = self.queues.path_to_root(job).ok_or((Obstacle::OutOfReach, job))?;
        self.steps += path.len();
        let (root, _) = *path.last().ok_or((Obstacle::Gone, job))?;
        for (link, record) in path.iter().skip(1).filter(|(it, _)| !self.named.contains(it)) {
            let returns = match *link == root {
                true => record.death() == Some(Cause::Failed) || record.life().retry.is_some(),
                false => record.returns_with_parent(),
            };
            returns.then_some(()).ok_or((Obstacle::FlowEnded, *link))?;
        }
        if root != job {
            self.queues.check_return(job).map_err(|it| (it, job))?;
        }
        if let Some(verdict) = self.verdicts.get(&root) {
            return verdict.map(|()| root);
        }
        let verdict = self.judge_flow(root);
        self.verdicts.insert(root, verdict);
        verdict.map(|()| root)
    }

    /// A flow returns whole or not at all. Otherwise its parents would fail again, and their handlers would run again.
    fn judge_flow(&mut self, root: Link) -> Result<(), Refusal> {
        let queues = self.queues;
        let is_handler = queues.record_of(root).is_some_and(|it| it.failure().is_some());
        if is_handler && self.asked.failed_only {
            queues.check_unnamed(root).map_err(|it| (it, root))?;
        }
        let (mut next, end) = (vec![(root, Way::ByTask)], self.steps + MOST_STEPS);
        while let Some((job, inherited)) = next.pop() {
            let way = self.way_of(job, inherited);
            // The verdict on such a job can look at its descendants.
            let flawed = queues.record_of(job).filter(|it| it.life().flaws > 0);
            let dead = flawed.and_then(|it| it.children()).map_or(0, |it| it.dead);
            self.steps += usize::try_from(dead).unwrap_or(usize::MAX).min(MAX_TOUCHED);
            let start = queues.check_return(job).and_then(|()| queues.start_of(job, way));
            if start.map_err(|it| (it, job))? == Start::Resume {
                let children = queues.children_after(job, Link::FIRST);
                for child in children.take(end.saturating_sub(self.steps)) {
                    self.steps += 1;
                    let returns = queues.record_of(child).is_some_and(|it| {
                        it.is_dead() && (it.returns_with_parent() || self.named.contains(&child))
                    });
                    next.extend(returns.then_some((child, way)));
                }
            }
        }
        Ok(())
    }
}
