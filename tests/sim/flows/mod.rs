//! The callers in runs with flows: a sender, an operator, workers, and an echo that sends their old calls again.

mod cascades;
mod job;
mod operator;
mod worker;

use ftqueue::testing::work::JobOp;
use ftqueue::testing::{Level, Queues, Reply, RequestName};

pub(crate) use self::cascades::{awaits_return, cascades, list};
use self::job::Sending;
pub(crate) use self::job::{Job, QUEUES, TOTALS, Tally};
use self::operator::Operator;
use self::worker::Worker;
use crate::options::{MILLISECOND, Options, SECOND};
use crate::random::Random;
use crate::workers::WorkCall;
use crate::workload::Outcome;

/// The callers are numbered: first the workers, and then the others.
const WORKERS: usize = 3;
const SENDER: usize = WORKERS;
const OPERATOR: usize = WORKERS + 1;
const ECHO: usize = WORKERS + 2;
pub(crate) const CALLERS: usize = WORKERS + 3;

type Request = (JobOp, Option<RequestName>);

/// What a caller can know when it makes a call.
#[derive(Clone, Copy)]
pub(crate) struct Seen<'a> {
    /// The true time.
    pub(crate) time: u64,
    /// Whether the faults have ended.
    pub(crate) healed: bool,
    /// That of some running replica, which can be behind. The API asks the called replica's for its level and for plans.
    pub(crate) state: Option<&'a Queues>,
}

/// See the module.
pub(crate) struct Flows {
    random: Random,
    unsent: usize,
    has_handlers: bool,
    workers: [Worker; WORKERS],
    operator: Operator,
    /// What each caller repeats until it is answered.
    open: [Option<Request>; CALLERS],
    resting: [bool; CALLERS],
    /// After how many calls a worker dies, and after how many it stalls beyond its lease, in thousandths.
    mishaps: u64,
}

impl Flows {
    pub(crate) fn new(options: &Options) -> Self {
        let mut random = Random::new(options.seed ^ 0x666c_6f77_7300_0000);
        let mishaps = random.pick(&[0, 10, 30]);
        let (workers, open, resting) = Default::default();
        let (unsent, has_handlers, operator) =
            (options.pushes, options.handlers, Operator::new(options));
        Self { random, unsent, has_handlers, workers, operator, open, resting, mishaps }
    }

    pub(crate) fn are_sent(&self) -> bool {
        self.resting[SENDER]
    }

    pub(crate) fn rest(&self) -> bool {
        self.resting == [true; CALLERS]
    }

    /// A caller's next call, after all these calls. None if it rests from now on.
    pub(crate) fn next(
        &mut self,
        caller: usize,
        seen: Seen<'_>,
        calls: &[WorkCall],
    ) -> Option<Request> {
        if self.open[caller].is_none() {
            self.open[caller] = self.new_request(caller, seen, calls);
        }
        self.resting[caller] = self.open[caller].is_none();
        self.open[caller].clone()
    }

    fn new_request(
        &mut self,
        caller: usize,
        seen: Seen<'_>,
        calls: &[WorkCall],
    ) -> Option<Request> {
        let (healed, risen) = (seen.healed, seen.state.filter(|it| it.level() >= Level::V0_7));
        let sending =
            Sending { time: seen.time, has_tasks: self.has_handlers, has_risen: risen.is_some() };
        let (clears, random) = (healed && self.are_sent(), &mut self.random);
        let work = match caller {
            _ if self.operator.is_done => return None,
            SENDER => {
                self.unsent = self.unsent.checked_sub(1)?;
                let root = Job::root(100 * random.below(10_000) + self.unsent as u64);
                JobOp::Commit { acks: Vec::new(), pushes: vec![root.batch(sending)] }
            }
            OPERATOR => self.operator.next(random, clears, risen),
            ECHO if healed => return None,
            ECHO => return Some(echo(random, calls)),
            _ => self.workers[caller].next(random, sending, healed),
        };
        // A worker's lease alone must make its commit count once.
        let is_commit = matches!(work, JobOp::Commit { .. } | JobOp::Finish { .. });
        let is_named = caller == SENDER || is_commit && random.per_mille(500);
        let name = RequestName { client: calls.len().to_string().into(), number: 1 };
        Some((work, is_named.then_some(name)))
    }

    /// A call has ended. Gives the pause before its caller's next one.
    pub(crate) fn end(&mut self, call: &WorkCall, healed: bool) -> u64 {
        let (caller, random) = (call.actor, &mut self.random);
        let mishaps = if healed || caller >= WORKERS { 0 } else { self.mishaps };
        if random.per_mille(mishaps) {
            (self.workers[caller], self.open[caller]) = Default::default();
            return 0;
        }
        let Outcome::Executed(executed) = &call.outcome else { return 40 * MILLISECOND };
        if !healed && call.wait.is_none() && random.per_mille(50) {
            // The answer is lost on its way.
            return 40 * MILLISECOND;
        }
        let answer = match &executed.result {
            Ok(Reply::Job(reply)) => Ok(reply),
            other => Err(other.clone().expect_err("it is a call of Queues")),
        };
        self.open[caller] = None;
        match (caller, answer) {
            _ if caller < WORKERS => self.workers[caller].hear(call, answer),
            (OPERATOR, Ok(reply)) => self.operator.hear(random, reply),
            _ => {}
        }
        let longest = match caller {
            _ if random.per_mille(mishaps / 2) => return 2 * SECOND,
            // The faults end after its last pause.
            SENDER if !healed => return 250 * MILLISECOND,
            OPERATOR if !self.operator.has_plans() && healed => 800,
            OPERATOR if !self.operator.has_plans() => 120,
            ECHO => 400,
            _ if healed => 2,
            _ => 30,
        };
        random.below(longest * MILLISECOND)
    }
}

/// A late copy of a recent save or commit, such as a proxy's retry.
fn echo(random: &mut Random, calls: &[WorkCall]) -> Request {
    let mut stores = calls.iter().rev().filter(|it| it.work.contents().next().is_some());
    match stores.nth(random.below(4) as usize) {
        Some(call) => (call.work.clone(), call.name.clone()),
        None => (JobOp::GetQueue { queue: TOTALS.into() }, None),
    }
}
