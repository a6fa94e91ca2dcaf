//! Simulated producers and workers of `Queues`: jobs are pushed by name, leased, and done, failed, or forgotten by workers that
//! die. Once the faults are gone the workers do all that is left.

use std::collections::{BTreeMap, BTreeSet};

use ftqueue::testing::work::{
    Content, Item, ItemAction, JobOp, JobReply, Released, Report, Save, SettingChanges, State,
    Which, limits,
};
use ftqueue::testing::{Executed, Queues, Reply, RequestName, Terms};

use crate::flows::{self, Flows, Seen};
use crate::jobs;
use crate::options::{Backlog, MILLISECOND, SECOND};
use crate::random::Random;
use crate::sqs::Sqs;
use crate::topics::Topics;
use crate::workload::Outcome;

/// Their calls have ids from here on.
pub(crate) const FIRST_CALL: u64 = 1 << 40;
const PRODUCERS: usize = 2;
const WORKERS: usize = 4;
/// The longest body of a backlog, in bytes, but for the huge ones.
const LONG_BODY: u64 = 3_000;
/// The most bytes of such bodies that the producers have in flight.
pub(crate) const PUSHED_AT_ONCE: u64 = PRODUCERS as u64 * 3 * (LONG_BODY + 100);
pub(crate) const QUEUES: [&str; 2] = ["mail", "7"];

/// One call, or a further try of one.
#[derive(Clone, Debug)]
pub(crate) struct WorkCall {
    pub(crate) actor: usize,
    pub(crate) node: usize,
    pub(crate) work: JobOp,
    pub(crate) name: Option<RequestName>,
    pub(crate) terms: Terms,
    pub(crate) invoked: u64,
    /// When its replica sent the operation, if it reports that. Leases last at least their duration from then on.
    pub(crate) sent: u64,
    pub(crate) returned: u64,
    pub(crate) timeout: u64,
    pub(crate) wait: Option<u64>,
    pub(crate) outcome: Outcome,
    /// Whether its caller went before it was answered.
    pub(crate) gone: bool,
    /// The leases of the items that its caller did not get, because their bodies did not come. Or the numbers of such results.
    pub(crate) withheld: Vec<u64>,
}

impl WorkCall {
    /// Whether it has what it was asked for: of a worker, a job.
    pub(crate) fn is_served(&self) -> bool {
        let Outcome::Executed(Executed { result, .. }) = &self.outcome else {
            return false;
        };
        !matches!(result, Ok(Reply::Job(JobReply::Received(items) | JobReply::Exchanged(_, items))) if items.is_empty())
    }
}

/// The caller of a story's calls.
const NOBODY: usize = usize::MAX;

/// What a producer or worker does next.
enum Next {
    /// Push other items, or the same again while the outcome is unknown.
    Push(Option<(Box<JobOp>, Terms)>),
    Receive,
    /// Say what became of these leases.
    Finish(Vec<u64>),
    /// See whether anything is left.
    Count(usize),
    Rest,
}

struct Actor {
    next: Next,
    /// Of a producer: its last request's number, and which of its names this is.
    number: u64,
    incarnation: u64,
}

/// All of them.
pub(crate) struct Workers {
    random: Random,
    replicas: usize,
    actors: Vec<Actor>,
    /// How many pushes there will be yet.
    pub(crate) left: usize,
    pub(crate) backlog: Option<Backlog>,
    /// Whether their jobs have times, priorities, groups and keys.
    has_options: bool,
    has_group_rates: bool,
    /// None until the first call, and in runs without them.
    pub(crate) topics: Option<Topics>,
    /// None unless they act like clients of SQS.
    pub(crate) sqs: Option<Sqs>,
    /// In runs with flows, these callers take the place of the actors.
    flows: Option<Flows>,
    snoozes: bool,
    /// Whether they leave out all that the life cycle of 0.7.0 has changed.
    avoids_life_cycle: bool,
    /// Only in some runs, because the memory of names shifts the seeds in `seeds.txt` and `planted.txt`.
    has_tasks: bool,
    /// Whether the workers ask for no jobs for now.
    pub(crate) are_away: bool,
    /// Whether any of their calls was executed.
    pub(crate) began: bool,
    pub(crate) calls: Vec<WorkCall>,
}

impl Workers {
    pub(crate) fn new(seed: u64, replicas: usize, pushes: usize, backlog: Option<Backlog>) -> Self {
        let actor = |index: usize| Actor {
            next: if index < PRODUCERS { Next::Push(None) } else { Next::Receive },
            number: 0,
            incarnation: 0,
        };
        let actors = (0..PRODUCERS + WORKERS).map(actor).collect();
        let random = Random::new(seed ^ 0x776f_726b_6572_7300);
        Self {
            random,
            replicas,
            actors,
            left: pushes,
            backlog,
            has_options: false,
            has_group_rates: false,
            topics: None,
            sqs: None,
            flows: None,
            snoozes: false,
            avoids_life_cycle: false,
            has_tasks: seed % 7 < 2,
            are_away: false,
            began: false,
            calls: Vec::new(),
        }
    }

    pub(crate) fn with_group_rates(self, has_group_rates: bool) -> Self {
        Self { has_group_rates, ..self }
    }

    pub(crate) fn with_jobs(self, has_options: bool) -> Self {
        Self { has_options, ..self }
    }

    pub(crate) fn with_sqs(self, sqs: Option<Sqs>) -> Self {
        Self { sqs, ..self }
    }

    pub(crate) fn with_flows(self, flows: Option<Flows>) -> Self {
        Self { flows, ..self }
    }

    pub(crate) fn with_snoozes(self, snoozes: bool) -> Self {
        Self { snoozes, ..self }
    }

    pub(crate) fn avoiding_life_cycle(self, avoids_life_cycle: bool) -> Self {
        Self { avoids_life_cycle, ..self }
    }

    /// Whether the faults must not end yet, although the seven calls have.
    pub(crate) fn keep_faults_going(&self) -> bool {
        match &self.flows {
            Some(flows) => !flows.are_sent(),
            None => (self.backlog.is_some() || self.has_options) && self.left > 0,
        }
    }

    pub(crate) fn count(&self) -> usize {
        if self.flows.is_some() { flows::CALLERS } else { self.actors.len() }
    }

    /// No producers or workers that act by themselves.
    pub(crate) fn of_story(replicas: usize) -> Self {
        Self { actors: Vec::new(), ..Self::new(0, replicas, 0, None) }
    }

    /// A call of a story, to be asked later.
    pub(crate) fn tell(&mut self, node: usize, work: JobOp, wait: Option<u64>) -> usize {
        self.add(
            NOBODY,
            node,
            (work, None, Terms::default()),
            0,
            (wait.unwrap_or(0) + 10 * SECOND, wait),
        )
    }

    fn add(
        &mut self,
        actor: usize,
        node: usize,
        (work, name, terms): (JobOp, Option<RequestName>, Terms),
        invoked: u64,
        (timeout, wait): (u64, Option<u64>),
    ) -> usize {
        let (returned, outcome, gone) = (u64::MAX, Outcome::Unknown, false);
        self.calls.push(WorkCall {
            actor,
            node,
            work,
            name,
            terms,
            invoked,
            sent: invoked,
            returned,
            timeout,
            wait,
            outcome,
            gone,
            withheld: Vec::new(),
        });
        self.calls.len() - 1
    }

    /// Whether everything that was pushed is done, as far as it can be.
    pub(crate) fn rest(&self) -> bool {
        match &self.flows {
            Some(flows) => flows.rest(),
            None => self.actors.iter().all(|actor| matches!(actor.next, Next::Rest)),
        }
    }

    /// Whether this caller is a worker that asks for no jobs for now.
    pub(crate) fn is_away(&self, index: usize) -> bool {
        self.are_away && matches!(self.actors[index].next, Next::Receive)
    }

    /// A caller's next call, as an index into `calls`. `healed`: the faults have ended, and these replicas are healthy.
    /// `state` is that of some running replica.
    pub(crate) fn invoke(
        &mut self,
        (now, time_of_day): (u64, u64),
        index: usize,
        healed: Option<&[usize]>,
        state: Option<&Queues>,
    ) -> Option<usize> {
        let random = &mut self.random;
        let all: Vec<usize> = (0..self.replicas).collect();
        if let Some(flows) = &mut self.flows {
            let seen = Seen { time: time_of_day, healed: healed.is_some(), state };
            let (work, name) = flows.next(index, seen, &self.calls)?;
            let wait = matches!(work, JobOp::Receive { .. }).then_some(SECOND / 2);
            let node = random.pick(healed.unwrap_or(&all));
            // After a short deadline, the next try can overtake this one.
            let is_hasty = healed.is_none() && wait.is_none() && random.per_mille(100);
            let timeout = if is_hasty { 2 * MILLISECOND } else { 3 * SECOND };
            return Some(self.add(
                index,
                node,
                (work, name, Terms::default()),
                now,
                (timeout, wait),
            ));
        }
        let actor = &mut self.actors[index];
        let mut wait = None;
        let mut name = None;
        let mut terms = Terms::default();
        let mut sqs = self.sqs.as_mut();
        let mut work = match &actor.next {
            Next::Rest => return None,
            Next::Push(again) => {
                let again = again.clone().map(|(work, terms)| (*work, terms));
                let outlasts = self.backlog.is_some_and(|backlog| backlog.outlasts_faults);
                if again.is_none() && (self.left == 0 || healed.is_some() && !outlasts) {
                    actor.next = Next::Rest;
                    return None;
                }
                let set_up = || Some((self.topics.as_mut()?.set_up()?, Terms::default()));
                let again = again.or_else(set_up).or_else(|| sqs.as_mut()?.aside(time_of_day));
                let is_named = |work: &JobOp, terms: Terms| {
                    work.items().next().is_some() && terms.one_time_name.is_none()
                };
                let work;
                (work, terms) = again.unwrap_or_else(|| {
                    self.left -= 1;
                    let work = match self.backlog {
                        Some(backlog) => push_long(random, now, backlog, self.has_tasks),
                        None if self.has_group_rates && random.per_mille(100) => {
                            jobs::group_rate(random)
                        }
                        None if self.has_options => jobs::produce(random, time_of_day),
                        None => push(random, now, self.has_tasks),
                    };
                    let mut work = match &mut self.topics {
                        Some(topics) => topics.vary(work, time_of_day),
                        None => work,
                    };
                    let terms = sqs
                        .as_mut()
                        .map(|sqs| sqs.vary_push(&mut work, time_of_day))
                        .unwrap_or_default();
                    actor.number += u64::from(is_named(&work, terms));
                    (work, terms)
                });
                let client = format!("producer {index}.{}", actor.incarnation).into();
                name =
                    is_named(&work, terms).then_some(RequestName { client, number: actor.number });
                actor.next = Next::Push(Some((Box::new(work.clone()), terms)));
                work
            }
            Next::Finish(leases)
                if self.has_options && healed.is_none() && random.per_mille(200) =>
            {
                let commit = jobs::commit(random, time_of_day, leases.clone());
                match &mut self.topics {
                    Some(topics) => topics.publish(commit, time_of_day),
                    None => commit,
                }
            }
            Next::Finish(leases) if self.has_options && random.per_mille(400) => {
                wait = Some(if healed.is_some() { 0 } else { random.below(SECOND) });
                let (queues, most) = (QUEUES.map(Into::into).to_vec(), 1 + random.below(3) as u32);
                let extras = jobs::extras(self.calls.len(), leases.clone());
                JobOp::Receive { queues, most, lease: Some(1), extras }
            }
            Next::Receive => {
                wait = Some(if healed.is_some() { 0 } else { random.below(2 * SECOND) });
                let lease = Some(1 + random.below(3) as u32);
                let most = 1 + random.below(5) as u32;
                let extras = self.has_options.then(|| jobs::extras(self.calls.len(), Vec::new()));
                JobOp::Receive {
                    queues: QUEUES.map(Into::into).to_vec(),
                    most,
                    lease,
                    extras: extras.unwrap_or_default(),
                }
            }
            Next::Finish(leases) if self.backlog.is_some_and(|it| random.per_mille(it.dead)) => {
                let (leases, error) = (leases.clone(), "hopeless".into());
                JobOp::Release { leases, as_what: Released::Dead, error }
            }
            Next::Finish(leases) if self.snoozes && healed.is_none() && random.per_mille(300) => {
                let as_what = Released::Snoozed(random.pick(&[0, 0, 1]));
                JobOp::Release { leases: leases.clone(), as_what, error: "".into() }
            }
            Next::Finish(leases) => finish(random, leases.clone(), healed.is_some()),
            Next::Count(queue) => JobOp::Set {
                queue: QUEUES[*queue].into(),
                changes: SettingChanges::default(),
                texts: Default::default(),
            },
        };
        if let Some(sqs) = sqs.filter(|_| index >= PRODUCERS) {
            terms = sqs.vary_work(&mut work, time_of_day);
        }
        if self.avoids_life_cycle {
            jobs::avoid_life_cycle(&mut work);
        }
        let node = random.pick(healed.unwrap_or(&all));
        // A disk can stay so slow that a sync takes 5 s, and the jobs must still end.
        let is_patient = healed.is_some() && (self.has_options || self.backlog.is_none());
        let timeout = if is_patient { 15 } else { 3 } * SECOND;
        Some(self.add(index, node, (work, name, terms), now, (timeout, wait)))
    }

    /// A call has ended. Returns the pause before its caller's next call, unless a story drives that caller.
    pub(crate) fn end(
        &mut self,
        now: u64,
        call: usize,
        outcome: Outcome,
        healed: bool,
    ) -> Option<u64> {
        let call = &mut self.calls[call];
        call.returned = now;
        call.outcome = outcome;
        if let Some(flows) = self.flows.as_mut().filter(|_| call.actor != NOBODY) {
            return Some(flows.end(call, healed));
        }
        let actor = self.actors.get_mut(call.actor)?;
        let Outcome::Executed(Executed { result, .. }) = &call.outcome else {
            return Some(20 * MILLISECOND);
        };
        self.began = true;
        if let (Some(sqs), Ok(Reply::Job(done))) = (&mut self.sqs, result) {
            sqs.note_handed(done.handed_out());
        }
        let is_aside =
            (self.topics.is_some() || self.sqs.is_some()) && call.work.items().next().is_none();
        let none_left = |counts: [u64; 4]| counts[..3] == [0; 3];
        actor.next = match (result, std::mem::replace(&mut actor.next, Next::Rest)) {
            (_, Next::Push(_)) => Next::Push(None),
            (Ok(Reply::Job(JobReply::Received(items) | JobReply::Exchanged(_, items))), _)
                if items.len() > call.withheld.len() =>
            {
                let leases = items.iter().map(|item: &Item| item.lease);
                Next::Finish(leases.filter(|lease| !call.withheld.contains(lease)).collect())
            }
            (Ok(Reply::Job(JobReply::Received(_) | JobReply::Exchanged(..))), _) if healed => {
                Next::Count(0)
            }
            (Ok(Reply::Job(JobReply::Settings(queue))), Next::Count(place)) => {
                match none_left(queue.counts) {
                    true if place + 1 == QUEUES.len() => Next::Rest,
                    true => Next::Count(place + 1),
                    false => Next::Receive,
                }
            }
            _ => Next::Receive,
        };
        // Leases and delays of others end by themselves.
        let pause = match (self.backlog, &actor.next) {
            // Short runs would end before anything is published.
            (_, Next::Push(_)) if is_aside => MILLISECOND,
            (Some(backlog), Next::Push(_)) => backlog.push_pause,
            (Some(backlog), Next::Receive) if !healed => backlog.work_pause,
            (Some(_), _) if matches!(call.work, JobOp::Receive { .. } | JobOp::Ack { .. }) => {
                5 * MILLISECOND
            }
            _ if healed => 200 * MILLISECOND,
            (_, Next::Push(_)) if self.has_options => 150 * MILLISECOND,
            _ => 5 * MILLISECOND,
        };
        Some(self.random.below(pause))
    }
}

fn push(random: &mut Random, now: u64, has_tasks: bool) -> JobOp {
    let queue = random.pick(&QUEUES).into();
    let item = |random: &mut Random| {
        // Some are longer than a datagram, and a few than a window.
        let length = match random.below(1_000) {
            0..3 => 70_000,
            3..100 => random.below(6_000),
            _ => random.below(40),
        };
        let body: Vec<u8> = (0..length).map(|_| random.below(256) as u8).collect();
        job(now, &body, has_tasks)
    };
    JobOp::Push { queue, items: (0..1 + random.below(3)).map(|_| item(random)).collect() }
}

/// With `has_tasks`, most jobs have one. All have the same length as without one, so that recorded seeds keep their datagrams.
fn job(now: u64, body: &[u8], has_tasks: bool) -> Content {
    match ["a", "b", "c"].get(body.len() % 4).filter(|_| has_tasks && body.len() > 10) {
        Some(task) => Content::new(now, vec![("task", *task)], &body[..body.len() - 3]),
        None => Content::new(now, vec![("k", "v")], body),
    }
}

/// Most of these bodies get stubs.
fn push_long(random: &mut Random, now: u64, backlog: Backlog, has_tasks: bool) -> JobOp {
    let queue = random.pick(&QUEUES).into();
    let item = |random: &mut Random| {
        let length = match random.below(10) {
            _ if random.per_mille(backlog.huge) => 70_000,
            0 => random.below(300),
            1..3 => random.between(1_000, LONG_BODY),
            _ => random.between(250, 1_000),
        };
        let mut body = random.next().to_le_bytes().repeat(length as usize / 8 + 1);
        // No two parts of a body are the same, so that a fragment at the wrong offset shows.
        body.iter_mut().step_by(64).for_each(|byte| *byte = random.next() as u8);
        job(now, &body[..length as usize], has_tasks)
    };
    JobOp::Push { queue, items: (0..1 + random.below(3)).map(|_| item(random)).collect() }
}

/// What becomes of received items. A worker that has died says nothing: then its leases end.
fn finish(random: &mut Random, leases: Vec<u64>, healed: bool) -> JobOp {
    let error: Box<str> = "broken".into();
    match random.below(20) {
        _ if healed => JobOp::Ack { leases },
        0 => JobOp::Renew { leases, lease: Some(2) },
        1 => JobOp::Release { leases, as_what: Released::Failed(None), error },
        2 => JobOp::Release { leases, as_what: Released::Failed(Some(0)), error },
        3 => JobOp::Release { leases, as_what: Released::Untried(0), error: "".into() },
        4 => JobOp::Release { leases, as_what: Released::Dead, error },
        // It does something else: as if it had died.
        5..8 => operate(random),
        _ => JobOp::Ack { leases },
    }
}

/// What an operator does at any time.
fn operate(random: &mut Random) -> JobOp {
    let queue: Box<str> = random.pick(&QUEUES).into();
    let most = limits::MAX_TOUCHED as u32;
    match random.below(20) {
        0..4 => {
            let ids = (0..3).map(|_| 1 + random.below(60)).collect();
            JobOp::Remove { queue, which: Which::Ids(ids) }
        }
        4..6 => JobOp::Remove { queue, which: Which::State(State::Dead) },
        6..10 => JobOp::Retry { queue, ids: Vec::new() },
        10..13 => JobOp::ListQueues { prefix: "".into(), after: None, most },
        13..16 => JobOp::ListItems { queue, state: None, after: random.below(20), most },
        16 => JobOp::Delete { queue: "mail".into() },
        _ => JobOp::Set { queue, changes: SettingChanges::default(), texts: Default::default() },
    }
}

/// What every history must show, whatever the order says: an item is with one worker at a time, by the workers' own clocks.
pub(crate) fn check_leases(calls: &[WorkCall]) {
    let mut handed: Vec<(u64, &WorkCall, &Item)> = Vec::new();
    // Leases that were given back, or are of another length since.
    let mut other_ends: BTreeSet<u64> = BTreeSet::new();
    // The same by queue and id.
    let mut ended_by_id: BTreeSet<(String, u64)> = BTreeSet::new();
    // When a worker first said that it is done with a lease. For a child that was cancelled with its parent, that
    // ends the lease but not the job.
    let mut acked_at: BTreeMap<u64, u64> = BTreeMap::new();
    for call in calls {
        if !matches!(call.work, JobOp::Save(_) | JobOp::ListResults { .. }) {
            call.work
                .leases()
                .iter()
                .for_each(|it| _ = acked_at.entry(*it).or_insert(call.invoked));
        }
        match (&call.work, &call.outcome) {
            (
                _,
                Outcome::Executed(Executed {
                    sequence,
                    result:
                        Ok(Reply::Job(JobReply::Received(items) | JobReply::Exchanged(_, items))),
                    ..
                }),
            ) => {
                handed.extend(items.iter().map(|item| (*sequence, call, item)));
            }
            (JobOp::Release { leases, .. } | JobOp::Renew { leases, .. }, outcome)
                if !matches!(outcome, Outcome::NotExecuted) =>
            {
                other_ends.extend(leases);
            }
            (JobOp::Save(Save { lease, wait: Some(_), .. }), _) => {
                other_ends.insert(*lease);
            }
            (JobOp::Change { queue, action: ItemAction::Cancel, selection }, _) => {
                ended_by_id.extend(selection.ids.iter().map(|id| (queue.to_string(), *id)));
            }
            (
                JobOp::ById { queue, ids, report: Report::Renew(_) | Report::Release(..) },
                outcome,
            ) if !matches!(outcome, Outcome::NotExecuted) => {
                ended_by_id.extend(ids.iter().map(|id| (queue.to_string(), *id)));
            }
            _ => {}
        }
    }
    handed.sort_by_key(|(sequence, _, item)| (*sequence, item.lease));
    let mut last: BTreeMap<(String, u64), (&WorkCall, &Item)> = BTreeMap::new();
    let mut highest = 0;
    for (sequence, call, item) in handed {
        assert!(item.lease > highest, "lease {} of {sequence} does not rise", item.lease);
        assert_eq!(item.state, State::Leased);
        highest = item.lease;
        let key = (item.queue.to_string(), item.id);
        let was_ended = ended_by_id.contains(&key);
        if let Some((first, before)) = last.insert(key, (call, item)) {
            let has_stopped = item.flow.as_ref().is_some_and(|it| it.parent.is_some())
                && acked_at.get(&before.lease).is_some_and(|at| *at <= call.returned);
            let released = was_ended || has_stopped || other_ends.contains(&before.lease);
            let lasted = call.returned.saturating_sub(first.sent.max(first.invoked));
            assert!(
                released || lasted >= before.time_left.as_nanos() as u64 * 99 / 100,
                "item {} is handed out again after {} ms, with a lease of {:?}",
                item.id,
                lasted / MILLISECOND,
                before.time_left
            );
        }
    }
}
