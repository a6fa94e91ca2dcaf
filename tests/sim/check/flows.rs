//! What flows promise. The order is replayed on a state machine, and judged by that one's lists. Families are known by the jobs'
//! names, not by their links. So these checks share no rule with it, or with the model.

use std::collections::{BTreeMap, BTreeSet};

use ftqueue::testing::work::{Item, JobOp, JobReply, State};
use ftqueue::testing::{
    Command, Entry, Executed, Incarnation, Limits, Member, Operation, Queues, ReplicaId, Reply,
};

use super::answers::operations;
use crate::flows::{Job, QUEUES, TOTALS, Tally};
use crate::jobs::WRONG_TIME;

/// What is known of a job's children.
#[derive(Default)]
struct Family {
    pushed: u64,
    /// What each acked child has returned, in order; 0 for nothing.
    results: Vec<u64>,
}

struct Replay {
    state: Queues,
    /// The stored jobs, after the last operation.
    listed: Vec<(Job, Item)>,
    families: BTreeMap<Job, Family>,
    pushed: BTreeSet<Job>,
    acked: BTreeSet<Job>,
}

/// Checks a run whose workers have finished. Gives how many roots have committed their totals.
pub(super) fn check_flows(entries: &[Entry], limits: Limits) -> u64 {
    let (listed, families, pushed, acked) = Default::default();
    let mut replay = Replay { state: Queues::new(limits), listed, families, pushed, acked };
    operations(entries).for_each(|(_, operation)| replay.follow(&operation));
    replay.end()
}

impl Replay {
    fn follow(&mut self, operation: &Operation) {
        let reply = self.execute(operation);
        if let (Command::Job(work), Some(reply)) = (&operation.command, &reply) {
            self.note_acks(work, reply);
            if !matches!(reply, JobReply::Saved(_, true)) {
                self.note_pushes(work);
            }
        }
        let items = QUEUES.map(|queue| self.list(queue));
        self.listed = items.into_iter().flatten().map(|it| (self.job_of(&it), it)).collect();
        let handed = reply.as_ref().map_or(&[][..], JobReply::handed_out);
        for (job, item) in &self.listed {
            self.check_parent(job, item, handed.iter().any(|it| it.lease == item.lease));
        }
    }

    fn note_pushes(&mut self, work: &JobOp) {
        for item in work.batches().filter(|(queue, _)| *queue != TOTALS).flat_map(|it| it.1) {
            let job = Job::of(item);
            assert_ne!(item.push_time(), WRONG_TIME, "{job:?} counts from its sender's clock");
            assert!(self.pushed.insert(job.clone()), "{job:?} is pushed twice");
            if let Some(parent) = job.parent() {
                self.families.entry(parent).or_default().pushed += 1;
            }
        }
    }

    fn note_acks(&mut self, work: &JobOp, reply: &JobReply) {
        for (place, lease) in work.leases().iter().enumerate() {
            let result = match (work, reply) {
                (JobOp::Ack { .. }, JobReply::Lost(lost)) if lost >> place & 1 == 0 => None,
                (JobOp::Commit { .. }, _) => work.items().next().map(Tally::of),
                (JobOp::Finish { for_parents, .. }, _) => {
                    Some(Tally::of(&for_parents.results[place].1))
                }
                _ => continue,
            };
            let holder = self.listed.iter().find(|(_, it)| it.lease == *lease);
            let (job, _) = holder.expect("an ack counts only for a job's last lease");
            assert!(self.acked.insert(job.clone()), "{job:?} is committed twice");
            assert_eq!(self.children_of(job).0, 0, "{job:?} is acked with live children");
            if let Some(Tally { started, done, sum, .. }) = result {
                // More children can have finished since its last look.
                let read = &self.families.entry(job.clone()).or_default().results[..done as usize];
                let expected = (job.children(), job.value() + read.iter().sum::<u64>());
                assert_eq!((started, sum), expected, "the children and the sum of {job:?}");
            }
            if let Some(parent) = job.parent() {
                self.families
                    .entry(parent)
                    .or_default()
                    .results
                    .push(result.map_or(0, |it| it.sum));
            }
        }
    }

    fn check_parent(&self, job: &Job, item: &Item, is_handed_out: bool) {
        let Some(family) = self.families.get(job) else { return };
        let saved =
            item.flow.as_ref().and_then(|it| it.saved.as_ref()).expect("a parent has saved");
        let ((live, dead), told) = (self.children_of(job), saved.children.unwrap_or_default());
        if saved.wait.is_some_and(|wait| live > wait) {
            let is_early = is_handed_out || item.state == State::Ready;
            assert!(!is_early, "{job:?} is early: {live} children are live");
        } else {
            // A job without its bodies is given back with a delay, but only after another delivery.
            let is_stuck = item.state == State::Delayed && item.lease == saved.lease;
            assert!(!is_stuck, "{job:?} is not woken: {live} children are live");
        }
        let all = told.live + told.dead + told.done + told.removed + told.skipped;
        assert_eq!(
            [told.live, told.dead, told.done, all],
            [live, dead, family.results.len() as u64, family.pushed],
            "the live, dead, done and all children of {job:?}"
        );
    }

    fn end(mut self) -> u64 {
        assert_eq!(self.listed, [], "jobs are left");
        let roots = self.acked.iter().filter(|it| it.parent().is_none()).count();
        assert_eq!(self.list(TOTALS).len(), roots, "each root stores one total");
        self.ask(JobOp::Delete { queue: TOTALS.into() });
        self.state.free_deleted(u64::MAX);
        assert_eq!(self.state.bodies().bytes(), 0, "bodies have leaked");
        for queue in QUEUES {
            if let Some(JobReply::Settings(it)) = self.ask(JobOp::GetQueue { queue: queue.into() })
            {
                assert_eq!([it.bytes, it.children, it.waiting_parents], [0; 3], "{queue} leaks");
            }
        }
        roots as u64
    }

    /// How many of a job's children are live, and how many dead.
    fn children_of(&self, job: &Job) -> (u64, u64) {
        let all = self.listed.iter().filter(|(it, _)| it.is_child_of(job));
        all.fold((0, 0), |(live, dead), (_, it)| match it.state {
            State::Dead => (live, dead + 1),
            _ => (live + 1, dead),
        })
    }

    fn job_of(&self, item: &Item) -> Job {
        let long = item.content.stub().map(|it| self.state.bodies().loose(it).expect("it lives"));
        Job::of(long.unwrap_or(&item.content))
    }

    fn list(&mut self, queue: &str) -> Vec<Item> {
        let list = JobOp::ListItems { queue: queue.into(), state: None, after: 0, most: 1_000 };
        if let Some(JobReply::Items(items, _)) = self.ask(list) { items } else { Vec::new() }
    }

    fn ask(&mut self, work: JobOp) -> Option<JobReply> {
        self.execute(&Operation::new(work, None))
    }

    /// Gives the reply, unless it is a rejection or repeats that of a named request.
    fn execute(&mut self, operation: &Operation) -> Option<JobReply> {
        let origin = Member { id: ReplicaId(0), incarnation: Incarnation(1) };
        match self.state.deliver(origin, operation)? {
            Executed { result: Ok(Reply::Job(reply)), duplicate: false, .. } => Some(reply),
            _ => None,
        }
    }
}
