//! What flows promise. The order is replayed on a state machine, and judged by that one's lists. Families are known by the jobs'
//! names, not by their links. So these checks share no rule with it, or with the model.

use std::collections::{BTreeMap, BTreeSet};

use ftqueue::testing::work::{Item, JobOp, JobReply, Saved, State};
use ftqueue::testing::{Command, Entry, Executed, Level, Limits, Operation, Queues, Reply};

use super::answers::operations;
use super::judge::deliver;
use crate::flows::{Job, QUEUES, TOTALS, Tally, awaits_return, cascades, list};
use crate::jobs::WRONG_TIME;

/// What is known of a job's children.
#[derive(Default)]
struct Family {
    pushed: u64,
    /// What each acked child has returned, in order; 0 for nothing.
    results: Vec<u64>,
}

/// The stored children of a job.
struct Counts {
    live: u64,
    dead: u64,
}

struct Replay {
    state: Queues,
    /// The stored jobs, after the last operation.
    listed: Vec<(Job, Item)>,
    /// The same for failure handlers. Each has the name of its dead job.
    handlers: Vec<(Job, Item)>,
    families: BTreeMap<Job, Family>,
    pushed: BTreeSet<Job>,
    acked: BTreeSet<Job>,
    /// The jobs that have ended under the rules of 0.6.0, and have not run since. Their children go on.
    ended_before: BTreeSet<Job>,
    /// The jobs that went with their queues, and the clock's value then. Only a sweep finds their children.
    deleted: BTreeMap<Job, u64>,
    seen: BTreeMap<&'static str, u64>,
}

/// Checks a run whose workers have finished. Gives how often rare things happened.
pub(super) fn check_flows(entries: &[Entry], limits: Limits) -> BTreeMap<&'static str, u64> {
    let (listed, handlers, families, pushed, acked, ended_before, deleted, seen) =
        Default::default();
    let state = Queues::new(limits);
    let mut replay =
        Replay { state, listed, handlers, families, pushed, acked, ended_before, deleted, seen };
    operations(entries).for_each(|(_, operation)| replay.follow(&operation));
    replay.end()
}

impl Replay {
    fn follow(&mut self, operation: &Operation) {
        let before = (!self.has_risen()).then(|| self.state.fork());
        let reply = self.execute(operation);
        if let Some(before) = before.filter(|_| self.has_risen()) {
            cascades(&before, ["rise_during_cancel", "rise_during_retry"])
                .for_each(|it| self.hit(it));
            let lives = |job: &&Job| self.find(job).is_some_and(is_live);
            self.ended_before = self.pushed.iter().filter(|it| !lives(it)).cloned().collect();
        }
        if let (Command::Job(work), Some(reply)) = (&operation.command, &reply) {
            self.note_acks(work, reply);
            if !matches!(reply, JobReply::Saved(_, true)) {
                self.note_pushes(work);
            }
        }
        let items = QUEUES.map(|queue| list(&mut self.state, queue));
        let all = items.into_iter().flatten().map(|it| (self.job_of(&it), it));
        let (handlers, listed) = all.partition(|(_, it)| is_handler(it));
        self.handlers = handlers;
        let before = std::mem::replace(&mut self.listed, listed);
        self.note_changes(&before);
        if let Command::Job(work) = &operation.command
            && let JobOp::Delete { queue } = &**work
        {
            let gone = before.into_iter().filter(|(_, it)| it.queue.to_string() == **queue);
            self.deleted.extend(gone.map(|(job, _)| (job, self.state.clock())));
        }
        let handed = reply.as_ref().map_or(&[][..], JobReply::handed_out);
        for (job, item) in &self.listed {
            self.check_parent(job, item, handed.iter().any(|it| it.lease == item.lease));
        }
        if self.has_risen() {
            self.check_children_have_ended();
            handed.iter().filter(|it| is_handler(it)).for_each(|it| self.check_handler(it));
        }
    }

    /// Compares the jobs with those before the operation.
    fn note_changes(&mut self, before: &[(Job, Item)]) {
        for (job, old) in before {
            let Some(new) = self.find(job).cloned() else { continue };
            if is_live(&new) {
                self.ended_before.remove(job);
            }
            if saved(old).is_some_and(|it| it.children.is_some())
                && saved(&new).is_none_or(|it| it.children.is_none())
            {
                assert!(!is_live(old), "{job:?} forgets its children while it lives");
                self.restart(job);
            }
            let life = new.flow.as_ref().and_then(|it| it.life.as_ref());
            if life.is_some_and(|it| it.ended_with_parent) && is_live(old) {
                self.hit("child_ended_with_parent");
            }
            if life.is_some_and(|it| it.leaves.is_some()) && is_live(old) {
                self.hit("removal_waits");
            }
            let is_parent_back = |parent: Job| {
                before.iter().any(|(it, old)| *it == parent && !is_live(old))
                    && self.find(&parent).is_some_and(is_live)
            };
            if !is_live(old) && is_live(&new) && job.parent().is_some_and(is_parent_back) {
                self.hit("child_returned_with_parent");
            }
        }
    }

    /// A job starts again, so its descendants can be pushed and acked again.
    fn restart(&mut self, job: &Job) {
        let left = self.listed.iter().find(|(it, _)| it.descends_from(job));
        assert_eq!(left, None, "{job:?} starts again beside a descendant");
        self.families.retain(|it, _| it != job && !it.descends_from(job));
        self.pushed.retain(|it| !it.descends_from(job));
        self.acked.retain(|it| !it.descends_from(job));
        self.hit("flow_restarted");
    }

    /// Only a job that has failed just after a spawn can have live children. These runs are too small for a cascade to pause.
    fn check_children_have_ended(&self) {
        for (job, _) in self.listed.iter().filter(|(_, it)| is_live(it)) {
            let Some(parent) = job.parent().filter(|it| !self.ended_before.contains(it)) else {
                continue;
            };
            let goes_on = |it: &Item| {
                let error = it.last_error.as_deref().unwrap_or_default();
                let has_failed = !error.starts_with("cancelled") && !error.starts_with("expired");
                it.state != State::Dead
                    || has_failed && saved(it).is_some_and(|it| it.wait != Some(0))
            };
            // The failed children of a job that has succeeded can still be retried.
            let can_be_gone = self.acked.contains(&parent)
                || self.deleted.get(&parent).is_some_and(|at| self.state.clock() <= at + 1);
            let found = self.find(&parent);
            assert!(found.map_or(can_be_gone, goes_on), "{job:?} outlives its parent: {found:?}");
        }
    }

    /// A handler runs after all below its job have ended, and their handlers too.
    fn check_handler(&mut self, handler: &Item) {
        let (job, _) =
            self.handlers.iter().find(|(_, it)| it.lease == handler.lease).expect("it is leased");
        if self.is_after_rise(job) {
            let mut all = self.listed.iter().chain(&self.handlers);
            let below = all.find(|(it, item)| {
                it.descends_from(job) && is_live(item) && self.is_after_rise(it)
            });
            assert!(
                below.is_none() || !self.has_its_job(handler),
                "the handler of {job:?} runs before {below:?}"
            );
            self.hit("handler_delivered");
        }
    }

    fn is_after_rise(&self, job: &Job) -> bool {
        !self.ended_before.iter().any(|it| it == job || job.descends_from(it))
    }

    /// An operator can retry a failed handler whose job is gone.
    fn has_its_job(&self, handler: &Item) -> bool {
        self.listed.iter().any(|(_, it)| handles(handler, it))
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
            if self.handlers.iter().any(|(_, it)| it.lease == *lease) {
                continue;
            }
            let holder = self.listed.iter().find(|(_, it)| it.lease == *lease);
            let (job, _) = holder.expect("an ack counts only for a job's last lease");
            assert!(self.acked.insert(job.clone()), "{job:?} is committed twice");
            assert_eq!(self.children_of(job).live, 0, "{job:?} is acked with live children");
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
        let saved = saved(item).expect("a parent has saved");
        let (Counts { live, dead }, told) =
            (self.children_of(job), saved.children.unwrap_or_default());
        if saved.wait.is_some_and(|wait| live > wait) {
            let is_early = is_handed_out || item.state == State::Ready;
            assert!(!is_early, "{job:?} is early: {live} children are live");
        } else {
            // A job without its bodies is given back with a delay, but only after another delivery.
            let is_stuck =
                item.state == State::Delayed && item.lease == saved.lease && !awaits_return(item);
            assert!(!is_stuck, "{job:?} is not woken: {live} children are live");
        }
        let all = told.live + told.dead + told.done + told.removed + told.skipped;
        assert_eq!(
            [told.live, told.dead, told.done, all],
            [live, dead, family.results.len() as u64, family.pushed],
            "the live, dead, done and all children of {job:?}"
        );
    }

    fn end(mut self) -> BTreeMap<&'static str, u64> {
        assert_eq!([&self.listed[..], &self.handlers].concat(), [], "jobs are left");
        let roots = self.acked.iter().filter(|it| it.parent().is_none()).count();
        assert_eq!(list(&mut self.state, TOTALS).len(), roots, "each root stores one total");
        self.ask(JobOp::Delete { queue: TOTALS.into() });
        self.state.free_deleted(u64::MAX);
        assert_eq!(self.state.bodies().bytes(), 0, "bodies have leaked");
        for queue in QUEUES {
            if let Some(JobReply::Settings(it)) = self.ask(JobOp::GetQueue { queue: queue.into() })
            {
                assert_eq!([it.bytes, it.children, it.waiting_parents], [0; 3], "{queue} leaks");
            }
        }
        self.seen.insert("flow_finished", roots as u64);
        self.seen
    }

    fn children_of(&self, job: &Job) -> Counts {
        let all = Vec::from_iter(self.listed.iter().filter(|(it, _)| it.is_child_of(job)));
        let live = all.iter().filter(|(child, it)| self.counts_as_live(child, it)).count() as u64;
        Counts { live, dead: all.len() as u64 - live }
    }

    /// A dead child does until it is settled. Only the state knows whether its worker has stopped.
    fn counts_as_live(&self, job: &Job, item: &Item) -> bool {
        let life = item.flow.as_ref().and_then(|it| it.life.as_ref());
        let is_live = match life {
            Some(life) if !is_live(item) => life.is_unsettled,
            // A retry that waits under the rules of 0.6.0 has revived its job.
            _ => item.state != State::Dead,
        };
        let is_judged = self.has_risen() && self.is_after_rise(job);
        assert!(
            is_live || !is_judged || !self.has_open_work(job, item),
            "{job:?} is settled too early"
        );
        is_live
    }

    /// Whether a child of a dead job lives, or its handler.
    fn has_open_work(&self, job: &Job, item: &Item) -> bool {
        let handlers = self.handlers.iter().filter(|(_, it)| handles(it, item));
        let children = self.listed.iter().filter(|(it, _)| it.is_child_of(job));
        handlers.chain(children).any(|(_, it)| is_live(it))
    }

    fn find(&self, job: &Job) -> Option<&Item> {
        self.listed.iter().find(|(it, _)| it == job).map(|(_, item)| item)
    }

    fn has_risen(&self) -> bool {
        self.state.level() >= Level::V0_7
    }

    fn hit(&mut self, name: &'static str) {
        *self.seen.entry(name).or_default() += 1;
    }

    fn job_of(&self, item: &Item) -> Job {
        let long = item.content.stub().map(|it| self.state.bodies().loose(it).expect("it lives"));
        Job::of(long.unwrap_or(&item.content))
    }

    fn ask(&mut self, work: JobOp) -> Option<JobReply> {
        self.execute(&Operation::new(work, None))
    }

    /// Gives the reply, unless it is a rejection or repeats that of a named request.
    fn execute(&mut self, operation: &Operation) -> Option<JobReply> {
        match deliver(&mut self.state, operation)? {
            Executed { result: Ok(Reply::Job(reply)), duplicate: false, .. } => Some(reply),
            _ => None,
        }
    }
}

/// A job that waits for its retry is shown as delayed, but is still dead.
fn is_live(job: &Item) -> bool {
    job.state != State::Dead && !awaits_return(job)
}

fn is_handler(job: &Item) -> bool {
    job.flow.as_ref().is_some_and(|it| it.failure.is_some())
}

fn handles(handler: &Item, job: &Item) -> bool {
    let failure = handler.flow.as_ref().and_then(|it| it.failure.as_ref());
    handler.queue == job.queue && failure.is_some_and(|it| it.id == job.id)
}

fn saved(job: &Item) -> Option<&Saved> {
    job.flow.as_ref()?.saved.as_deref()
}
