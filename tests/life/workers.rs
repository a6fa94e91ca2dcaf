//! Workers run jobs and handlers as the libraries do. They are slow, fail, crash, and notice a cancel only at their next call.

use ftqueue::testing::work::{
    Batch, Children, Content, Item, JobOp, JobReply, Mailbox, ReceiveExtras, Released, Save,
    WaitFor,
};
use ftqueue::testing::{Name, Rejection};

use crate::oracle::{Actor, Delivery, Origin};
use crate::plan::{CROWD, Call, QUEUES};
use crate::senders::SIGNAL;
use crate::story::{Path, tell};
use crate::world::World;

/// In seconds. A worker renews it before each slow step, so no step outlasts its lease.
const LEASE: u32 = 12;
/// The longest step, in seconds. So a cancelled job has stopped within the 10 s that the server gives it.
const SLOWEST: u64 = 9;
/// The error of a worker that has other code.
pub(crate) const NO_CODE: &str = "this worker has no task of that name";
/// After so many refusals by the memory, a job fails as if its time were up. A handler never gives up.
const MOST_REFUSALS: u32 = 3;

pub(crate) struct Attempt {
    delivery: Delivery,
    lease: u64,
    version: u64,
    /// How many calls it has finished. That is its whole checkpoint.
    done: usize,
    children: Children,
    mailbox: Mailbox,
    renewed_at: u64,
    /// When its present step has its effect.
    step_end: Option<u64>,
}

/// How many finished calls a checkpoint stands for.
pub(crate) fn calls_in(checkpoint: Option<&Content>) -> usize {
    checkpoint.map_or(0, |it| it.body()[0].into())
}

/// Whether an attempt goes on. Otherwise it has ended.
type GoesOn = Option<()>;

impl World<'_> {
    /// Each worker makes one move.
    pub(crate) fn work(&mut self) {
        let mut attempts = std::mem::take(&mut self.attempts);
        while !attempts.is_empty() {
            let mut attempt = attempts.swap_remove(self.random.index(attempts.len()));
            if self.go_on(&mut attempt).is_some() {
                self.attempts.push(attempt);
            }
        }
        let first = self.random.index(QUEUES.len());
        for queue in [QUEUES[first], QUEUES[1 - first]] {
            let free = self.plan.workers - self.attempts.len();
            if free > 0 && self.has_ready(queue) && !self.fault(300) {
                let most = self.random.between(1, free as u64);
                for item in self.receive(queue, most.try_into().unwrap()) {
                    self.begin(&item);
                }
            }
        }
        if self.has_ready(CROWD) && !self.fault(970) {
            let leases = Vec::from_iter(self.receive(CROWD, 100).iter().map(|it| it.lease));
            tell!("{} of the crowd run", leases.len());
            if let Some(parent) = self.crowded.filter(|_| !leases.is_empty()) {
                self.oracle.crowd_runs(parent);
                assert_eq!(self.cluster.call(JobOp::Ack { leases }), Ok(JobReply::Lost(0)));
                self.look();
            }
        }
    }

    /// A replica orders a receive that waits only if this holds.
    fn has_ready(&self, queue: &str) -> bool {
        self.cluster.state().available(&Name::from(queue)) > 0
    }

    fn receive(&mut self, queue: &str, most: u32) -> Vec<Item> {
        let (queues, extras) = (vec![queue.into()], ReceiveExtras::default());
        let answer = self.cluster.call(JobOp::Receive { queues, most, lease: Some(LEASE), extras });
        self.look();
        answer
            .map_err(|it| self.refused(it))
            .map_or_else(|()| Vec::new(), |it| it.handed_out().to_vec())
    }

    /// Only a small memory refuses anything.
    pub(crate) fn refused(&self, rejection: Rejection) {
        tell!("that is refused: {rejection:?}");
        let is_for_memory =
            matches!(rejection, Rejection::BytesFull { .. } | Rejection::FlowsFull { .. });
        assert!(is_for_memory && self.plan.memory.is_some(), "a call is refused: {rejection:?}");
    }

    fn begin(&mut self, item: &Item) {
        let actor = self.oracle.actor_of(item);
        if self.fault(15) {
            self.misfits.insert(actor, self.now + 50);
        }
        if self.misfits.get(&actor).is_some_and(|until| self.now < *until) {
            return self.release(actor, item.lease, Released::Untried(8), NO_CODE);
        }
        if self.fault(15) {
            return self.release(actor, item.lease, Released::NotBegun(0), "");
        }
        let saved = item.flow.as_ref().and_then(|it| it.saved.as_deref()).cloned();
        let saved = saved.unwrap_or_default();
        Path::HandlerInFullMemory.reach_if(matches!(actor, Actor::Handler(_)) && self.is_full());
        self.attempts.push(Attempt {
            delivery: self.oracle.delivered(actor, item),
            lease: item.lease,
            version: saved.version,
            done: calls_in(saved.checkpoint.as_ref()),
            children: saved.children.unwrap_or_default(),
            mailbox: saved.mailbox.map(|it| *it).unwrap_or_default(),
            renewed_at: self.now,
            step_end: None,
        });
    }

    fn next_call(&self, attempt: &Attempt) -> Option<Call> {
        match attempt.delivery.actor {
            Actor::Job(job) => self.oracle.task_of(job).calls.get(attempt.done).cloned(),
            // A handler has paid ahead only for a checkpoint.
            Actor::Handler(number) if number.is_multiple_of(5) && self.plan.memory.is_none() => {
                [Call::Step, Call::Sleep, Call::Step].get(attempt.done).cloned()
            }
            Actor::Handler(_) => (attempt.done < 2).then_some(Call::Step),
        }
    }

    fn go_on(&mut self, attempt: &mut Attempt) -> GoesOn {
        if let Some(end) = attempt.step_end {
            return if end <= self.now { self.end_step(attempt) } else { Some(()) };
        }
        self.survive(attempt)?;
        if self.now > attempt.renewed_at + 1 {
            self.renew(attempt)?;
        }
        match (self.next_call(attempt), attempt.delivery.actor) {
            (None, _) => self.ack(attempt),
            (Some(Call::Step), _) => {
                let longest = self.random.pick(&[0, 0, 0, 2, 2, SLOWEST]);
                let length = self.random.between(longest / 3, longest);
                if length == 0 {
                    return self.end_step(attempt);
                }
                attempt.step_end = Some(self.now + length);
                self.renew(attempt)
            }
            (Some(Call::Sleep), _) => self.wait(attempt, "", 4),
            (Some(Call::Wait), _) => self.wait(attempt, SIGNAL, 15),
            (Some(Call::Spawn(tasks)), Actor::Job(job)) => self.spawn(attempt, job, &tasks),
            (Some(Call::Crowd), Actor::Job(job)) => self.spawn_crowd(attempt, job),
            (Some(Call::Join), Actor::Job(job)) => self.join(attempt, job),
            (Some(call), Actor::Handler(_)) => unreachable!("no handler has {call:?}"),
        }
    }

    /// All that can end an attempt between two calls, or between a step's effect and its save.
    fn survive(&mut self, attempt: &Attempt) -> GoesOn {
        let actor = attempt.delivery.actor;
        let failing = self.plan.failing[usize::from(matches!(actor, Actor::Handler(_)))];
        if !self.fault(failing) {
            return Some(());
        }
        match self.random.below(10) {
            0 => tell!("the worker of {actor} crashes"),
            1 => self.release(actor, attempt.lease, Released::Snoozed(2), ""),
            2 => self.release(actor, attempt.lease, Released::Untried(0), ""),
            3..7 => self.release(actor, attempt.lease, Released::Failed(None), "broken"),
            _ => self.release(actor, attempt.lease, Released::Dead, "rejected"),
        }
        None
    }

    fn end_step(&mut self, attempt: &mut Attempt) -> GoesOn {
        attempt.step_end = None;
        self.oracle.step(&attempt.delivery, attempt.done);
        if self.random.per_mille(300) {
            self.survive(attempt)?;
        }
        self.finish_call(attempt, Save { finished_step: true, ..Save::default() })
    }

    fn wait(&mut self, attempt: &mut Attempt, name: &str, seconds: u64) -> GoesOn {
        let Mailbox { signals, wait, .. } = &mut attempt.mailbox;
        let signal = signals.iter().position(|it| *it.name == *name).map(|it| signals.remove(it));
        if signal.is_some() || wait.as_ref().is_some_and(|it| it.has_timed_out) {
            let read_signal = signal.as_ref().map_or(0, |it| it.number);
            self.finish_call(attempt, Save { read_signal, ..Save::default() })?;
            signal.into_iter().for_each(|it| self.oracle.read(&it.sender));
            return Some(());
        }
        let (timeout, time) = (Some(seconds * 1_000), self.time());
        let wait_for = Some(WaitFor { other_names: Vec::new(), name: name.into(), timeout, time });
        self.save(attempt, Save { wait_for, ..Save::default() }, &[])
    }

    fn spawn(&mut self, attempt: &mut Attempt, parent: usize, tasks: &[usize]) -> GoesOn {
        let (mut jobs, mut children) = (Vec::new(), Vec::new());
        for (index, task) in tasks.iter().enumerate() {
            let origin = Origin::Child { parent, call: attempt.done, index };
            let (job, content) = self.new_job(*task, origin);
            let queue = QUEUES[self.plan.tasks[*task].queue].into();
            jobs.push(job);
            children.push(Batch { queue, items: vec![content] });
        }
        let checkpoint = Some(checkpoint_of(attempt.done + 1));
        self.save(attempt, Save { checkpoint, children, ..Save::default() }, &jobs)
    }

    fn spawn_crowd(&mut self, attempt: &mut Attempt, job: usize) -> GoesOn {
        let is_first = self.crowded.is_none();
        if *self.crowded.get_or_insert(job) == job {
            let items = vec![Content::new(self.time(), Vec::new(), b""); 100];
            for _ in 0..11 {
                let children = vec![Batch { queue: CROWD.into(), items: items.clone() }];
                self.save(attempt, Save { children, ..Save::default() }, &[])?;
            }
        }
        self.finish_call(attempt, Save::default())?;
        // By chance alone, few cancels would meet a crowd. A retry can bring it back.
        if is_first {
            self.cancel_job(job);
        }
        Some(())
    }

    fn join(&mut self, attempt: &mut Attempt, job: usize) -> GoesOn {
        let Children { live, dead, removed, .. } = attempt.children;
        if live > 0 {
            return self.save(attempt, Save { wait: Some(0), ..Save::default() }, &[]);
        }
        if dead + removed > 0 && !self.oracle.task_of(job).tolerates {
            self.release(Actor::Job(job), attempt.lease, Released::Dead, "a child has failed");
            return None;
        }
        self.finish_call(attempt, Save { finished_step: true, ..Save::default() })
    }

    fn finish_call(&mut self, attempt: &mut Attempt, save: Save) -> GoesOn {
        self.save(attempt, Save { checkpoint: Some(checkpoint_of(attempt.done + 1)), ..save }, &[])
    }

    fn save(&mut self, attempt: &mut Attempt, save: Save, children: &[usize]) -> GoesOn {
        let actor = attempt.delivery.actor;
        let save = Save { lease: attempt.lease, version: attempt.version + 1, ..save };
        match self.cluster.call(JobOp::Save(save.clone())) {
            Ok(JobReply::Saved(counts, _)) => attempt.children = *counts,
            Err(Rejection::LeaseLost { .. }) => return self.stop(attempt),
            Err(rejection) => {
                self.refused(rejection);
                Path::SaveRefused.reach();
                let refusals = self.refusals.entry(actor).or_default();
                *refusals += 1;
                let gives_up = *refusals > MOST_REFUSALS && matches!(actor, Actor::Job(_));
                let as_what = if gives_up { Released::Dead } else { Released::Snoozed(3) };
                self.release(actor, attempt.lease, as_what, "no memory");
                return None;
            }
            Ok(other) => panic!("{other:?}"),
        }
        attempt.version += 1;
        if save.checkpoint.is_some() {
            (attempt.done, attempt.mailbox.wait) = (attempt.done + 1, None);
        }
        self.oracle.saved(actor, &save, children);
        let waits = save.wait.is_some() || save.wait_for.is_some();
        if waits || !children.is_empty() {
            self.look();
        }
        (!waits).then_some(())
    }

    fn ack(&mut self, attempt: &mut Attempt) -> GoesOn {
        let acks = vec![attempt.lease];
        // Only a commit says whether children are the reason for a refusal.
        let is_plain = attempt.children == Children::default() && self.random.per_mille(700);
        let ack = match is_plain {
            true => JobOp::Ack { leases: acks },
            false => JobOp::Commit { acks, pushes: Vec::new() },
        };
        match self.cluster.call(ack) {
            Ok(JobReply::Lost(1)) => tell!("the ack of {} is lost", attempt.delivery.actor),
            Ok(_) => self.oracle.succeeded(&attempt.delivery),
            Err(Rejection::LeaseLost { .. }) => return self.stop(attempt),
            Err(Rejection::ChildrenLive { .. }) => {
                return self.save(attempt, Save { wait: Some(0), ..Save::default() }, &[]);
            }
            Err(rejection) => panic!("an ack is refused: {rejection:?}"),
        }
        self.look();
        None
    }

    fn renew(&mut self, attempt: &mut Attempt) -> GoesOn {
        attempt.renewed_at = self.now;
        let answer = self.cluster.call(JobOp::Renew { leases: vec![attempt.lease], lease: None });
        if answer == Ok(JobReply::Lost(0)) { Some(()) } else { self.stop(attempt) }
    }

    /// The lease is lost. Most workers then say that they have stopped.
    fn stop(&mut self, attempt: &Attempt) -> GoesOn {
        let actor = attempt.delivery.actor;
        tell!("the worker of {actor} stops");
        if self.random.per_mille(700) {
            self.release(actor, attempt.lease, Released::Untried(0), "");
        }
        None
    }

    fn release(&mut self, actor: Actor, lease: u64, as_what: Released, error: &str) {
        tell!("{actor} is released as {as_what:?} {error}");
        let release = JobOp::Release { leases: vec![lease], as_what, error: error.into() };
        self.cluster.call(release).expect("a release is never refused");
        self.look();
    }
}

fn checkpoint_of(calls: usize) -> Content {
    Content::of_body(&[calls.try_into().unwrap()])
}
