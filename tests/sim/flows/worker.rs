//! A worker that runs the jobs of flows. Like a real one, it knows only what its answers have told it.

use ftqueue::testing::Rejection;
use ftqueue::testing::work::{
    Batch, Children, ForParents, Item, JobOp, JobReply, Progress, Released, Save, Whose,
};

use super::job::{Job, QUEUES, Sending, TOTALS, Tally};
use crate::random::Random;
use crate::workers::WorkCall;

struct Attempt {
    job: Job,
    lease: u64,
    version: u64,
    tally: Tally,
    /// Its children, once it has read all their results.
    children: Option<Children>,
    has_failed: bool,
    /// Whether it is the failure handler of that job.
    is_handler: bool,
}

impl Attempt {
    fn new(item: &Item) -> Self {
        let job = Job::of(&item.content);
        let saved = item.flow.as_ref().and_then(|it| it.saved.clone()).unwrap_or_default();
        let first = Tally { sum: job.value(), ..Tally::default() };
        let tally = saved.checkpoint.as_ref().map_or(first, Tally::of);
        let children = (tally.started == 0).then(Children::default);
        let is_handler = item.flow.as_ref().is_some_and(|it| it.failure.is_some());
        let (lease, version) = (item.lease, saved.version);
        Self { job, lease, version, tally, children, has_failed: false, is_handler }
    }

    /// Whether its ack can share a commit.
    fn is_simple(&self) -> bool {
        !self.is_handler && self.job.children() == 0 && self.job.sibling().is_none()
    }

    /// Starts some of the children that are left, if any.
    fn save(&mut self, random: &mut Random, sending: Sending, wait: Option<u64>) -> JobOp {
        let (first, total) = (self.tally.started, self.job.children());
        self.tally.started = total.min(first + random.between(1, 4));
        self.version += 1;
        JobOp::Save(Save {
            lease: self.lease,
            version: self.version,
            checkpoint: Some(self.tally.content(random)),
            progress: Some(Progress { done: self.tally.done, total }),
            children: (first..self.tally.started)
                .map(|it| self.job.child(it).batch(sending))
                .collect(),
            drop_results_through: random.pick(&[0, self.tally.read, self.tally.read]),
            wait,
            allow_siblings: first == 0,
            ..Save::default()
        })
    }
}

/// The attempts that it holds. It works on the first.
#[derive(Default)]
pub(super) struct Worker(Vec<Attempt>);

impl Worker {
    /// Its next call. Once the faults have ended, it fails no attempt without a cause.
    pub(super) fn next(&mut self, random: &mut Random, sending: Sending, healed: bool) -> JobOp {
        let Some(it) = self.0.first_mut() else {
            let mut queues = QUEUES.map(Into::into).to_vec();
            queues.rotate_left(random.below(3) as usize);
            let most = random.between(1, 3) as u32;
            return JobOp::Receive { queues, most, lease: Some(1), extras: Default::default() };
        };
        let failures = if it.children.is_some_and(|it| it.dead > 0) { 500 } else { 80 };
        if it.has_failed || !healed && random.per_mille(failures) {
            let as_what = random.pick(&[Released::Dead, Released::Failed(Some(0))]);
            return JobOp::Release { leases: vec![it.lease], as_what, error: "broken".into() };
        }
        if it.is_handler {
            return JobOp::Ack { leases: vec![it.lease] };
        }
        let wait = match it.children {
            None => {
                let (whose, most) = (Whose::Lease(it.lease), random.pick(&[2, 100]));
                return JobOp::ListResults { whose, after: it.tally.read, most };
            }
            Some(_) if it.tally.started < it.job.children() => {
                random.pick(&[None, Some(0), Some(0), Some(1), Some(2)])
            }
            // Sometimes it tries to finish too early.
            Some(children) if children.live > 0 && random.per_mille(800) => Some(0),
            Some(_) if random.per_mille(50) => None,
            Some(_) => return self.finish(random, sending),
        };
        it.save(random, sending, wait)
    }

    fn finish(&self, random: &mut Random, sending: Sending) -> JobOp {
        let count = self.0.iter().take_while(|it| it.is_simple()).count();
        let (first, all) = (&self.0[0], &self.0[..count.max(1)]);
        let acks = all.iter().map(|it| it.lease).collect();
        if first.job.parent().is_none() {
            let total = Batch { queue: TOTALS.into(), items: vec![first.tally.content(random)] };
            return JobOp::Commit { acks, pushes: vec![total] };
        }
        if count > 0 && random.per_mille(100) {
            return JobOp::Ack { leases: acks };
        }
        let pushes = Vec::from_iter(first.job.sibling().map(|it| it.batch(sending)));
        let results = (0..).zip(all.iter().map(|it| it.tally.content(random))).collect();
        let for_parents = ForParents { results, siblings: pushes.len() as u8 };
        JobOp::Finish { acks, pushes, publications: Vec::new(), for_parents }
    }

    /// Its last call was executed.
    pub(super) fn hear(&mut self, call: &WorkCall, answer: Result<&JobReply, Rejection>) {
        match (&call.work, answer) {
            (_, Ok(JobReply::Received(items))) => {
                let whole = items.iter().filter(|it| !call.withheld.contains(&it.lease));
                self.0 = whole.map(Attempt::new).collect();
            }
            (_, Ok(JobReply::Results(page))) if call.withheld.is_empty() => {
                let it = &mut self.0[0];
                for (number, result) in &page.results {
                    (it.tally.read, it.tally.sum) = (*number, it.tally.sum + Tally::of(result).sum);
                }
                it.tally.done = page.children.done;
                it.children = (!page.more).then_some(page.children);
            }
            (_, Ok(JobReply::Results(_)) | Err(Rejection::QueueAtLimit { .. })) => {
                self.0[0].has_failed = true;
            }
            (JobOp::Save(Save { wait: None, .. }), Ok(_))
            | (_, Err(Rejection::ChildrenLive { .. })) => {
                self.0[0].children = None;
            }
            (work, Ok(_)) => self.0.retain(|it| !work.leases().contains(&it.lease)),
            (_, Err(Rejection::LeaseLost { place })) => drop(self.0.remove(place.into())),
            (work, Err(rejection)) => panic!("a good worker gets {rejection:?} for {work:?}"),
        }
    }
}
