//! A cluster of one: the state machine itself, its clock, and callers whose calls overlap. It can be wrong in one way.

use ftqueue::testing::work::{Content, JobOp, Released, SettingChanges, State, Which};
use ftqueue::testing::{
    Answer, Incarnation, IntegerOp, InternalOp, Limits, Member, Operation, Queues, ReplicaId,
    Reply, RequestName,
};

use crate::check::history::work::{Asked, Call as WorkCall, Told};
use crate::check::history::{Call, History, Outcome, Tries};
use crate::random::Random;

const ORIGIN: Member = Member { id: ReplicaId(0), incarnation: Incarnation(7) };
const SECOND: u64 = 1_000_000_000;
/// Both services use the last one.
const QUEUES: [&str; 3] = ["mail", "jobs", "7"];

/// What a service does wrong once.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Bug {
    /// Leases end at once.
    LeaseEndsEarly,
    /// An item that is ready is gone.
    ItemLost,
    /// A lease that was lost counts.
    LostLeaseCounts,
    /// The first item is passed over once.
    OutOfOrder,
    /// An attempt counts twice.
    AttemptsWrong,
    /// A queue is said to be empty that is not.
    EmptyAnswer,
    /// An item comes again after its end.
    EndedItemComes,
}

/// What callers do.
#[derive(Clone, Copy, Debug)]
pub(super) struct Kind {
    /// Some never learn the outcome of their calls.
    pub(super) unknown: bool,
    /// Some use the seven calls, on a queue that workers use too.
    pub(super) integers: bool,
    /// Some list, remove, retry, pause and delete.
    pub(super) manages: bool,
}

pub(super) struct Service {
    random: Random,
    queues: Queues,
    kind: Kind,
    bug: Option<Bug>,
    /// When the replicated clock moved last.
    moved: u64,
    now: u64,
    /// How far apart calls are, and how long they take at most.
    pace: u64,
    /// The latest sequence, as callers see it.
    sequence: u64,
    calls: Vec<Call>,
    work: Vec<WorkCall>,
    /// Leases that workers have, or had.
    leases: Vec<u64>,
    next: i64,
    label: i64,
}

/// A random history, and whether the bug had its chance.
pub(super) fn history(seed: u64, kind: Kind, bug: Option<Bug>) -> (History, bool) {
    let mut random = Random::new(seed);
    let pace = [SECOND / 1_000, SECOND / 20, SECOND][random.index(3)];
    let mut service = Service {
        random,
        queues: Queues::new(Limits::DEFAULT),
        kind,
        bug,
        moved: 0,
        now: 100 * SECOND,
        pace,
        sequence: 0,
        calls: Vec::new(),
        work: Vec::new(),
        leases: Vec::new(),
        next: 0,
        label: 0,
    };
    if bug.is_some() {
        // Without the first sequence, a policy from before the history could explain an empty answer.
        service.call(JobOp::ListQueues { prefix: "".into(), after: None, most: 9 }, false);
    }
    if kind.integers {
        service.create();
    }
    let steps = 20 + service.random.below(150);
    for _ in 0..steps {
        service.step();
    }
    service.drain();
    let happened = bug.is_none() || service.bug.is_none();
    (History::new(service.calls, service.work), happened)
}

impl Service {
    /// Time passes, and the clock with it: never sooner than a second after its last move, at times later.
    fn pass(&mut self, time: u64) {
        let mut at = self.now;
        self.now += time;
        while self.queues.needs_clock() && self.random.below(20) > 0 {
            at = at.max(self.moved + SECOND);
            if at > self.now {
                return;
            }
            self.moved = at;
            self.tick();
        }
    }

    fn tick(&mut self) {
        let from = self.queues.clock();
        self.queues.deliver(ORIGIN, &Operation::new(InternalOp::Tick { from }, None));
    }

    /// When a call may have begun and ended that is executed now.
    fn times(&mut self) -> (u64, Option<u64>) {
        let before = self.random.below(3 * self.pace);
        (self.now - before, Some(self.now + 1 + self.random.below(3 * self.pace)))
    }

    /// Whether the bug comes now, if it is this one. It comes once.
    fn strikes(&mut self, bug: Bug) -> bool {
        let strikes = self.bug == Some(bug) && self.random.below(4) == 0;
        if strikes {
            self.bug = None;
        }
        strikes
    }

    fn apply(&mut self, work: &JobOp, name: Option<RequestName>) -> Told {
        let executed = self.queues.apply(&Operation::new(work.clone(), name));
        Told::of(work, &executed.result)
    }

    /// Somebody calls `Queues`. Gives the answer, if the caller hears it.
    fn call(&mut self, work: JobOp, waits: bool) -> Option<Told> {
        let step = self.random.below(self.pace) + 1;
        self.pass(step);
        let (invoked, returned) = self.times();
        let action = Asked::of(&work, waits);
        let tries = Tries::ONE;
        let is_unknown = self.kind.unknown && self.random.below(6) == 0;
        if is_unknown {
            let outcome = Outcome::Unknown;
            self.work.push(WorkCall { action, invoked, returned: None, outcome, tries });
            if self.random.below(3) > 0 {
                self.sequence += 1;
                if let Told::Handed(items) = self.apply(&work, None)
                    && self.random.below(2) == 0
                {
                    // The replica has noticed that nobody hears it.
                    let leases: Vec<u64> = items.iter().map(|item| item.lease).collect();
                    if !leases.is_empty() {
                        let back = InternalOp::GiveBack { leases };
                        self.queues.deliver(ORIGIN, &Operation::new(back, None));
                    }
                }
            }
            return None;
        }
        // A receive that waits can be ordered several times.
        self.sequence += 1 + if waits { self.random.below(3) } else { 0 };
        let result = self.told(&work);
        let sequence = self.sequence;
        let outcome = Outcome::Executed { sequence, result: result.clone() };
        self.work.push(WorkCall { action, invoked, returned, outcome, tries });
        Some(result)
    }

    /// What a call is told, rightly or not.
    fn told(&mut self, work: &JobOp) -> Told {
        if let JobOp::Receive { queues, .. } = work {
            let is_ready = |queue: &str| self.queues.available(&queue.into()) > 0;
            let first = queues.iter().find(|queue| is_ready(queue)).cloned();
            if let Some(queue) = first {
                return self.handed(work, &queue);
            }
        }
        let told = self.apply(work, None);
        match told {
            Told::Lost(mut lost) if !lost.is_empty() && self.strikes(Bug::LostLeaseCounts) => {
                lost.pop();
                Told::Lost(lost)
            }
            told => told,
        }
    }

    /// A receive gets something: this queue is the first that has anything.
    fn handed(&mut self, work: &JobOp, queue: &str) -> Told {
        if self.strikes(Bug::EmptyAnswer) {
            return Told::Handed(Vec::new());
        }
        let one = |most| JobOp::Receive {
            queues: vec![queue.into()],
            most,
            lease: Some(1_000),
            extras: Default::default(),
        };
        if self.strikes(Bug::ItemLost) {
            // Somebody takes it, and nobody knows.
            if let Told::Handed(items) = self.apply(&one(1), None) {
                self.apply(&JobOp::Ack { leases: vec![items[0].lease] }, None);
            }
        }
        if self.queues.available(&queue.into()) > 1 && self.strikes(Bug::OutOfOrder) {
            let Told::Handed(first) = self.apply(&one(1), None) else {
                unreachable!("a receive is answered with items");
            };
            let told = self.apply(work, None);
            let leases = vec![first[0].lease];
            let (as_what, error) = (Released::Untried(0), "".into());
            self.apply(&JobOp::Release { leases, as_what, error }, None);
            return told;
        }
        let told = self.apply(work, None);
        let Told::Handed(mut items) = told else {
            return told;
        };
        if !items.is_empty() {
            if self.strikes(Bug::AttemptsWrong) {
                items[0].attempts += 1;
            }
            if self.strikes(Bug::LeaseEndsEarly) {
                (0..=items[0].lasts / SECOND + 1).for_each(|_| self.tick());
            }
        }
        Told::Handed(items)
    }

    fn create(&mut self) {
        let action = IntegerOp::Create { label: 7 };
        if let Some(Answer::Queue(id)) = self.act(action) {
            self.label = id;
        }
    }

    /// Somebody calls `FTQueue`.
    fn act(&mut self, action: IntegerOp) -> Option<Answer> {
        let step = self.random.below(self.pace) + 1;
        self.pass(step);
        let (invoked, returned) = self.times();
        let tries = Tries::ONE;
        if self.kind.unknown && self.label > 0 && self.random.below(10) == 0 {
            let outcome = Outcome::Unknown;
            self.calls.push(Call { action, invoked, returned: None, outcome, tries });
            if self.random.below(3) > 0 {
                self.sequence += 1;
                self.queues.apply(&Operation::new(action, None));
            }
            return None;
        }
        self.sequence += 1;
        let result = self.queues.apply(&Operation::new(action, None)).result;
        let result = result.map(|reply| match reply {
            Reply::Integer(answer) => answer,
            done => panic!("{done:?}"),
        });
        let outcome = Outcome::Executed { sequence: self.sequence, result };
        self.calls.push(Call { action, invoked, returned, outcome, tries });
        result.ok()
    }

    fn content(&mut self) -> Content {
        self.next += 1;
        let body = match self.random.below(3) {
            0 if !self.kind.integers => "the same".to_owned(),
            1 => format!("job {}", self.next),
            _ => self.next.to_string(),
        };
        Content::new(1, Vec::new(), body.as_bytes())
    }

    fn queue(&mut self) -> Box<str> {
        QUEUES[self.random.index(QUEUES.len())].into()
    }

    fn step(&mut self) {
        match self.random.below(if self.kind.manages { 24 } else { 20 }) {
            0..5 => {
                let queue = self.queue();
                let items = (0..=self.random.below(3)).map(|_| self.content()).collect();
                self.call(JobOp::Push { queue, items }, false);
            }
            5..12 => {
                let mut queues = vec![self.queue()];
                if self.random.below(3) == 0 {
                    queues = QUEUES.map(Into::into).to_vec();
                }
                let most = 1 + u32::try_from(self.random.below(3)).unwrap();
                let lease = [Some(1), Some(3), Some(60), None][self.random.index(4)];
                let waits = self.random.below(2) == 0;
                self.receive(
                    JobOp::Receive { queues, most, lease, extras: Default::default() },
                    waits,
                );
            }
            12..17 => self.finish(),
            17..20 if self.kind.integers => self.integer(),
            17 => self.pass(2 * SECOND),
            18 | 19 => {}
            _ => self.manage(),
        }
    }

    fn receive(&mut self, work: JobOp, waits: bool) -> usize {
        let told = self.call(work, waits);
        let Some(Told::Handed(items)) = told else {
            return 0;
        };
        self.leases.extend(items.iter().map(|item| item.lease));
        items.len()
    }

    /// A worker says what became of its work. Some forget that they have, and say it again.
    fn finish(&mut self) {
        if self.leases.is_empty() {
            return;
        }
        let position = self.random.index(self.leases.len());
        let lease = self.leases[position];
        if self.random.below(6) > 0 {
            self.leases.swap_remove(position);
        }
        let leases = vec![lease];
        let error: Box<str> = "broken".into();
        let release = |as_what| JobOp::Release { leases: leases.clone(), as_what, error };
        let work = match self.random.below(10) {
            0 => JobOp::Renew { leases, lease: None },
            1 => JobOp::Renew { leases, lease: Some(2) },
            2 => release(Released::Failed(None)),
            3 => release(Released::Failed(Some(0))),
            4 => release(Released::Untried([0, 2][self.random.index(2)])),
            5 => release(Released::Dead),
            _ => JobOp::Ack { leases },
        };
        let is_ack = matches!(work, JobOp::Ack { .. });
        let told = self.call(work, false);
        if is_ack && told == Some(Told::Lost(Vec::new())) && self.strikes(Bug::EndedItemComes) {
            self.come_again(lease);
        }
    }

    /// The item of this lease is handed out again.
    fn come_again(&mut self, lease: u64) {
        let handed = self.work.iter().find_map(|call| match &call.outcome {
            Outcome::Executed { result: Told::Handed(items), .. } => {
                items.iter().find(|item| item.lease == lease).cloned()
            }
            _ => None,
        });
        let mut item = handed.expect("a worker had it");
        // It takes the next lease, so that only the item is wrong.
        let queue: Box<str> = "another".into();
        let items = vec![Content::new(1, Vec::new(), b"")];
        self.apply(&JobOp::Push { queue: queue.clone(), items }, None);
        let one = JobOp::Receive {
            queues: vec![queue],
            most: 1,
            lease: Some(60),
            extras: Default::default(),
        };
        let Told::Handed(other) = self.apply(&one, None) else {
            unreachable!("a receive is answered with items");
        };
        (item.lease, item.attempts) = (other[0].lease, item.attempts + 1);
        let (invoked, returned) = (self.now, Some(self.now + 1));
        self.sequence += 1;
        let (queues, most, waits) = (vec![item.queue.clone()], 1, false);
        let result = Told::Handed(vec![item]);
        self.work.push(WorkCall {
            action: Asked::Receive { queues, most, waits, acks: Vec::new() },
            invoked,
            returned,
            outcome: Outcome::Executed { sequence: self.sequence, result },
            tries: Tries::ONE,
        });
    }

    fn integer(&mut self) {
        let queue = self.label;
        self.next += 1;
        let action = match self.random.below(10) {
            0..4 => IntegerOp::Push { queue, item: self.next },
            4..7 => IntegerOp::Pop { queue },
            7 => IntegerOp::Top { queue },
            8 => IntegerOp::Size { queue },
            _ if self.kind.manages && self.random.below(5) == 0 => IntegerOp::Destroy { queue },
            _ => IntegerOp::Id { label: 7 },
        };
        if self.act(action) == Some(Answer::Destroyed) {
            self.create();
        }
    }

    fn manage(&mut self) {
        let queue = self.queue();
        let state = [State::Ready, State::Leased, State::Dead][self.random.index(3)];
        let ids: Vec<u64> = (0..=self.random.below(3)).map(|_| 1 + self.random.below(30)).collect();
        let work = match self.random.below(12) {
            0 => JobOp::Remove { queue, which: Which::Ids(ids) },
            1 => JobOp::Remove { queue, which: Which::State(state) },
            2 => JobOp::Retry { queue, ids: Vec::new() },
            3 => JobOp::Retry { queue, ids },
            4 => JobOp::Delete { queue },
            5 => JobOp::ListQueues { prefix: "".into(), after: None, most: 100 },
            6..9 => {
                let state = [None, None, Some(state)][self.random.index(3)];
                let most = [1_000, 2][self.random.index(2)];
                JobOp::ListItems { queue, state, after: 0, most }
            }
            9 => JobOp::Set {
                queue,
                changes: SettingChanges { paused: Some(true), ..Default::default() },
                texts: Default::default(),
            },
            10 => JobOp::Set {
                queue,
                changes: SettingChanges {
                    paused: Some(false),
                    max_attempts: Some(3),
                    ..Default::default()
                },
                texts: Default::default(),
            },
            _ => {
                JobOp::Set { queue, changes: SettingChanges::default(), texts: Default::default() }
            }
        };
        let deleted_label = matches!(&work, JobOp::Delete { queue } if &**queue == "7");
        self.call(work, false);
        if deleted_label && self.kind.integers {
            self.create();
        }
    }

    /// Workers take all that is left, and look whether that is all.
    fn drain(&mut self) {
        for queue in QUEUES {
            let queue: Box<str> = queue.into();
            let paused = Some(false);
            let go_on = JobOp::Set {
                queue: queue.clone(),
                changes: SettingChanges { paused, ..Default::default() },
                texts: Default::default(),
            };
            self.call(go_on, false);
            for _ in 0..1_000 {
                let one = JobOp::Receive {
                    queues: vec![queue.clone()],
                    most: 3,
                    lease: Some(60),
                    extras: Default::default(),
                };
                if self.receive(one, false) == 0 && self.queues.available(&(&*queue).into()) == 0 {
                    break;
                }
            }
            self.call(JobOp::ListItems { queue, state: None, after: 0, most: 1_000 }, false);
        }
        let all = JobOp::ListQueues { prefix: "".into(), after: None, most: 100 };
        self.call(all, false);
    }
}
