//! The side of the producers and workers in a run.

use ftqueue::testing::work::{JobOp, Released};
use ftqueue::testing::{CallId, Event, Executed, Instant, Name, Operation, Refusal, Unavailable};

use super::{CALM_ANSWER, Happening, World};
use crate::options::{Fault, MILLISECOND};
use crate::topics::Topics;
use crate::trace::describe_work;
use crate::workers::{FIRST_CALL, Workers};
use crate::workload::Outcome;

impl World {
    /// A producer or worker goes on.
    pub(super) fn work(&mut self, actor: usize) {
        let (whole, time) = (self.healed_at.map(|_| self.whole()), self.time_of_day());
        let Some(workers) = &mut self.workers else {
            return;
        };
        if self.options.topics && workers.topics.is_none() {
            workers.topics = Some(Topics::new(self.options.seed, self.options.jobs.is_some()));
        }
        if workers.is_away(actor) {
            return self.schedule(self.now + 100 * MILLISECOND, Happening::Work { actor });
        }
        let replica = self.nodes.iter().flat_map(|node| &node.replica).next();
        let state = replica.map(|it| it.service().queues());
        if let Some(index) = workers.invoke((self.now, time), actor, whole.as_deref(), state) {
            self.ask_work(index);
        }
    }

    /// Now and then, asks for operations of about 2 kB that leave nothing in the queues. They make messages long, and runs no
    /// slower.
    pub(super) fn add_ballast(&mut self, node: usize) {
        if self.options.ballast == 0
            || self.healed_at.is_some()
            || !self.random.per_mille(self.options.ballast)
        {
            return;
        }
        for _ in 0..self.random.pick(&[1, 1, 2, 4, 16]) {
            let leases = (0..100).map(|_| self.random.next() >> 4).collect();
            let work =
                JobOp::Release { leases, as_what: Released::Dead, error: "x".repeat(1_000).into() };
            let workers =
                self.workers.get_or_insert_with(|| Workers::of_story(self.options.replicas));
            let call = workers.tell(node, work, None);
            self.ask_work(call);
        }
    }

    /// One of their calls goes to its replica.
    pub(super) fn ask_work(&mut self, index: usize) {
        let node = self.workers.as_ref().map(|workers| self.in_use(workers.calls[index].node));
        let (Some(workers), Some(node)) = (&mut self.workers, node) else {
            return;
        };
        workers.calls[index].node = node;
        workers.calls[index].invoked = self.now;
        let call = workers.calls[index].clone();
        self.bodies.note_pushed(call.work.contents());
        if let JobOp::Finish { for_parents, .. } = &call.work {
            self.bodies.note_results(for_parents.results.iter().map(|(_, result)| result));
        }
        self.story_line(format_args!("r{node}        is asked {}", describe_work(&call.work)));
        if self.nodes[node].replica.is_none() {
            return self.end_work(index, Outcome::NotExecuted);
        }
        if matches!(call.work, JobOp::Save(_) | JobOp::Finish { .. }) {
            self.maybe_crash_soon(node);
        }
        let now = self.nodes[node].local(self.now).0;
        self.nodes[node].working.insert(index);
        self.nodes[node].inbox.push(Event::Call {
            call: CallId(FIRST_CALL + index as u64),
            operation: Operation::new(call.work, call.name).with_terms(call.terms),
            deadline: Instant(now + call.timeout),
            wait_until: call.wait.map(|wait| Instant(now + wait)),
        });
        self.wake_soon(node);
    }

    /// A crash at a random time would seldom meet a call that is in flight.
    fn maybe_crash_soon(&mut self, node: usize) {
        if !self.is_scripted && !self.options.others_must_remember() && self.random.per_mille(60) {
            let power = self.random.per_mille(500);
            let fault = Fault::Crash { power, down_for: MILLISECOND, after: 0 };
            let at = self.now + self.random.below(4 * MILLISECOND);
            self.schedule(at, Happening::Fault { node, fault });
        }
    }

    /// The workers that wait at a replica are gone.
    pub(super) fn workers_go(&mut self, node: usize) {
        let calls = std::mem::take(&mut self.nodes[node].working);
        let ids = calls.iter().map(|index| CallId(FIRST_CALL + *index as u64)).collect();
        self.nodes[node].inbox.push(Event::Gone(ids));
        self.wake_soon(node);
        for index in calls {
            if let Some(workers) = &mut self.workers {
                workers.calls[index].gone = true;
            }
            self.end_work(index, Outcome::Unknown);
        }
    }

    /// A replica answers a call whose operation it sent at `sent`.
    pub(super) fn answer_work(&mut self, id: CallId, result: Result<Executed, Refusal>, sent: u64) {
        let index = (id.0 - FIRST_CALL) as usize;
        let node = self.workers.as_ref().map_or(0, |workers| workers.calls[index].node);
        if !self.nodes[node].working.contains(&index) {
            return;
        }
        if let Some(workers) = &mut self.workers {
            workers.calls[index].sent = sent;
        }
        let outcome = match result {
            Ok(executed) => return self.end_with_bodies(node, index, executed),
            Err(Refusal::DisksShort { .. }) => {
                self.probes.hit("push_refused_for_disks");
                Outcome::NotExecuted
            }
            Err(Refusal::Unavailable { reason: Unavailable::ClocksDiffer, .. }) => {
                self.probes.hit("clocks_differ");
                assert!(
                    self.is_refusal_for_clocks_excused(),
                    "the clocks agree, and a call is refused for them"
                );
                Outcome::NotExecuted
            }
            Err(Refusal::Overloaded { .. } | Refusal::Backlogged { .. } | Refusal::StorageFull) => {
                Outcome::NotExecuted
            }
            Err(Refusal::DeadlineExceeded { sent, .. } | Refusal::Unavailable { sent, .. }) => {
                if sent {
                    Outcome::Unknown
                } else {
                    Outcome::NotExecuted
                }
            }
        };
        self.nodes[node].working.remove(&index);
        self.story_line(format_args!("r{node}        answers {}", outcome.told()));
        self.end_work(index, outcome);
    }

    /// A call has ended, by an answer or since its replica is gone.
    pub(super) fn end_work(&mut self, index: usize, outcome: Outcome) {
        let (now, healed) = (self.now, self.healed_at.is_some());
        let Some(workers) = &mut self.workers else {
            return;
        };
        if matches!((&workers.calls[index].work, &outcome), (JobOp::Save(_), Outcome::Unknown)) {
            self.probes.hit("save_with_unknown_outcome");
        }
        let actor = workers.calls[index].actor;
        if let Some(pause) = workers.end(now, index, outcome, healed) {
            self.schedule(now + pause, Happening::Work { actor });
        }
    }

    /// Without faults, no worker waits for long at a replica that has jobs for it.
    pub(super) fn check_waits(&mut self, index: usize) {
        let (Some(workers), true) = (&self.workers, self.calm) else {
            return;
        };
        // Such a replica may never know a calendar. It then holds back receives that could get expired items.
        if self.options.jobs.as_ref().is_some_and(|jobs| jobs.clocks[index].flaps) {
            return;
        }
        let node = &mut self.nodes[index];
        let Some(replica) = &node.replica else {
            return;
        };
        let waiting = node.working.iter().map(|index| &workers.calls[*index]);
        let first = waiting.filter_map(|call| match &call.work {
            JobOp::Receive { queues, .. } => Some((call.invoked, queues)),
            _ => None,
        });
        let first = first.min();
        let has_some = first.is_some_and(|(_, queues)| {
            queues.iter().any(|name| replica.service().queues().available(&Name::from(&**name)) > 0)
        });
        if !has_some {
            node.has_jobs_since = None;
        } else if let Some((invoked, _)) = first {
            let since = *node.has_jobs_since.get_or_insert(self.now);
            let waited = self.now - since.max(invoked);
            assert!(
                waited <= CALM_ANSWER,
                "r{index} has jobs, and lets a worker wait for {} ms",
                waited / MILLISECOND
            );
        }
    }
}
