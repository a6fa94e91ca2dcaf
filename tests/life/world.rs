//! One run, second by second: first with faults and an operator, and then without, until all has ended.

use std::collections::{BTreeMap, BTreeSet};

use ftqueue::testing::work::{Content, JobOp, SettingChanges, State, TextChanges, Which};
use ftqueue::testing::{InternalOp, Level, Limits, Queues};

use crate::cluster::Cluster;
use crate::oracle::{Actor, Oracle};
use crate::plan::{CROWD, Handling, KEPT, LETTERS, Plan, QUEUE_AGE, QUEUES};
use crate::random::Random;
use crate::story::{self, Path, tell};
use crate::workers::Attempt;

/// Until this second, jobs are sent.
const SENDS_END: u64 = 30;
/// From this one on, nothing fails and the operator rests.
const FAULTS_END: u64 = 60;
/// By this one, all must have ended. A single worker can need much of that.
const DEADLINE: u64 = 2_000;
/// So many seconds without a live job end a run. That is longer than any stop.
const CALM: u64 = 13;
/// How often in a second each party can act.
const ROUNDS: usize = 3;
/// The queue of the jobs that fill a small memory.
const BALLAST: &str = "ballast";

pub(crate) struct Report {
    pub(crate) paths: BTreeSet<Path>,
    /// Of the state at the end.
    pub(crate) digest: u64,
}

pub(crate) struct World<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) random: Random,
    pub(crate) cluster: Cluster,
    pub(crate) oracle: Oracle<'a>,
    /// Seconds since the start.
    pub(crate) now: u64,
    pub(crate) attempts: Vec<Attempt>,
    /// Until when no worker has the code for a job or handler.
    pub(crate) misfits: BTreeMap<Actor, u64>,
    /// A firing without code that the operator has not noticed, so that only the server can end its wait.
    pub(crate) unnoticed: Option<Actor>,
    /// How many saves of each job the memory has refused.
    pub(crate) refusals: BTreeMap<Actor, u32>,
    /// The job that starts a crowd of children.
    pub(crate) crowded: Option<usize>,
}

/// # Panics
/// If a property is broken.
pub(crate) fn run(plan: &Plan) -> Report {
    story::begin(plan.is_traced);
    plan.tasks.iter().for_each(|task| tell!("{task:?}"));
    tell!("{:?}", Plan { tasks: Vec::new(), ..plan.clone() });
    let mut queues = Queues::new(Limits::DEFAULT);
    queues.plant(plan.planted);
    let mut world = World {
        plan,
        random: Random::new(plan.seed),
        cluster: Cluster::new(queues),
        oracle: Oracle::new(plan),
        now: 0,
        attempts: Vec::new(),
        misfits: BTreeMap::new(),
        unnoticed: None,
        refusals: BTreeMap::new(),
        crowded: None,
    };
    world.set_up();
    let mut calm = 0;
    while calm < CALM && world.now < DEADLINE {
        world.pass_second();
        calm = if world.has_faults() || world.is_busy() { 0 } else { calm + 1 };
    }
    world.end();
    Report { paths: story::paths(), digest: world.cluster.state().digest() }
}

impl World<'_> {
    /// The calendar, in milliseconds since 1970.
    pub(crate) fn time(&self) -> u64 {
        1_800_000_000_000 + self.now * 1_000
    }

    pub(crate) fn has_faults(&self) -> bool {
        self.now < FAULTS_END
    }

    /// Whether something goes wrong that has this probability, in thousandths.
    pub(crate) fn fault(&mut self, probability: u64) -> bool {
        self.has_faults() && self.random.per_mille(probability)
    }

    pub(crate) fn is_upgraded(&self) -> bool {
        self.cluster.state().level() >= Level::V0_7
    }

    pub(crate) fn is_full(&self) -> bool {
        self.plan.memory.is_some_and(|(_, from)| self.now >= from)
    }

    /// Shows all jobs to the oracle. It must follow each operation that can change one, so that no death goes unseen.
    pub(crate) fn look(&mut self) {
        let items = [QUEUES[0], QUEUES[1], LETTERS].map(|queue| self.cluster.list(queue));
        self.oracle.see(items.into_iter().flatten());
        if !self.cluster.state().is_overdue() {
            self.oracle.see_cascades_end();
        }
    }

    fn set(&mut self, queue: &str, changes: SettingChanges, texts: TextChanges) {
        self.cluster.call(JobOp::Set { queue: queue.into(), changes, texts }).expect("it fits");
    }

    fn set_up(&mut self) {
        let plan = self.plan;
        let level = if plan.raise_at == 0 { Level::V0_7 } else { Level::V0_6 };
        self.cluster.internal(InternalOp::Raise { level });
        let memory = plan.memory.map_or(1 << 30, |(memory, _)| memory);
        self.cluster.internal(InternalOp::Limit { memory });
        // The crowd's queue is the first, so that a cascade reaches the other children in a later slice.
        for queue in [CROWD, LETTERS, BALLAST] {
            self.set(queue, SettingChanges::default(), TextChanges::default());
        }
        for (index, queue) in plan.queues.iter().enumerate() {
            let changes = SettingChanges {
                max_attempts: Some(queue.max_attempts),
                keep_keys: queue.keeps_keys.then_some(KEPT),
                max_age: queue.has_max_age.then_some(QUEUE_AGE),
                keep_dead: queue.has_keep_dead.then_some(8),
                ..SettingChanges::default()
            };
            let handled = plan.tasks.iter().filter(|it| {
                let is_carried = it.carries_handler && plan.raise_at == 0;
                it.queue == index && it.handling != Handling::None && !is_carried
            });
            let texts = TextChanges {
                dead_queue: queue.has_letters.then(|| LETTERS.into()),
                on_failure: handled.map(|it| (it.name.as_str().into(), true)).collect(),
                ..TextChanges::default()
            };
            self.set(QUEUES[index], changes, texts);
        }
        self.set_schedule();
    }

    fn upgrade(&mut self) {
        tell!("the level is 0.7.0");
        Path::UpgradeInMidFlow.reach_if(self.oracle.has_live_child());
        self.cluster.internal(InternalOp::Raise { level: Level::V0_7 });
        self.look();
        for (index, queue) in QUEUES.into_iter().enumerate() {
            let declared = self.plan.tasks.iter().filter(|it| {
                it.queue == index && it.handling != Handling::None && it.declares_undoes
            });
            let undoes =
                declared.map(|it| (it.name.as_str().into(), Some(it.handling == Handling::Undoes)));
            let texts = TextChanges { undoes: undoes.collect(), ..TextChanges::default() };
            let changes = SettingChanges::default();
            // A full memory can refuse it. Then `undoes` is not set, which must be safe too.
            drop(self.cluster.call(JobOp::Set { queue: queue.into(), changes, texts }));
        }
    }

    fn fill_memory(&mut self) {
        tell!("the memory is full");
        for count in [30, 5, 1] {
            let items = vec![Content::new(self.time(), Vec::new(), &[b'.'; 200]); count];
            let push = JobOp::Push { queue: BALLAST.into(), items };
            while self.cluster.call(push.clone()).is_ok() {}
        }
    }

    fn pass_second(&mut self) {
        if self.now == self.plan.raise_at {
            self.upgrade();
        }
        if self.plan.memory.is_some_and(|(_, from)| from == self.now) {
            self.fill_memory();
        }
        if self.now < SENDS_END {
            self.fire();
        }
        for _ in 0..ROUNDS {
            if self.now < SENDS_END && self.random.per_mille(90) {
                self.send();
            }
            if self.fault(100) {
                self.signal();
            }
            self.work();
            if self.fault(self.plan.meddling) {
                self.meddle();
            }
            // The other calls come between the slices of a cascade, and so does a snapshot.
            if self.cluster.state().is_overdue() && self.random.per_mille(500) {
                self.sweep();
            }
            self.check_state();
        }
        self.sweep_all();
        self.now += 1;
        story::set_time(self.now);
        self.oracle.set_time(self.now);
        if self.cluster.state().needs_clock() {
            self.cluster.internal(InternalOp::Tick { from: self.cluster.state().clock() });
            self.look();
        }
        if self.cluster.state().next_timer().is_some_and(|time| time <= self.time()) {
            self.cluster.internal(InternalOp::Due { now: self.time() });
            self.look();
        }
    }

    fn check_state(&mut self) {
        // It is drawn in any case, so that a seed has the same story without these checks.
        let (draw, is_overdue) = (self.random.below(100), self.cluster.state().is_overdue());
        if !self.plan.checks_state || !self.has_faults() {
            return self.cluster.drop_original();
        }
        if draw < 2 || is_overdue && draw < 20 {
            tell!("a snapshot is taken");
            Path::SnapshotOfUnsettledJob.reach_if(self.oracle.has_live_handler());
            self.cluster.drop_original();
            self.cluster.take_snapshot();
        } else if draw >= 92 {
            self.cluster.drop_original();
        }
    }

    fn sweep(&mut self) {
        tell!("a sweep");
        Path::CascadeInSlices.reach_if(self.crowded.is_some());
        self.cluster.internal(InternalOp::Sweep { at: self.cluster.state().clock() });
        self.look();
    }

    fn sweep_all(&mut self) {
        for _ in 0..200 {
            if !self.cluster.state().is_overdue() {
                return;
            }
            self.sweep();
        }
        self.oracle.require_progress(false, "the sweeps never end");
    }

    fn is_busy(&mut self) -> bool {
        !self.attempts.is_empty()
            || self.oracle.first_unfinished().is_some()
            || self.crowded.is_some() && self.cluster.counts(CROWD)[..3] != [0; 3]
    }

    /// Only settled jobs are left, so a purge must remove them all at once.
    fn end(&mut self) {
        self.oracle.see_end();
        self.cluster.drop_original();
        if self.plan.checks_state {
            self.cluster.check();
        }
        tell!("all is purged");
        let queues = [QUEUES[0], QUEUES[1], LETTERS, CROWD];
        self.oracle.purge_all();
        for queue in queues {
            for state in [State::Ready, State::Dead, State::Dead] {
                let purge = JobOp::Remove { queue: queue.into(), which: Which::State(state) };
                self.cluster.call(purge).expect("a purge is never refused");
            }
        }
        self.sweep_all();
        self.look();
        let is_empty = queues.into_iter().all(|queue| self.cluster.counts(queue) == [0; 4]);
        self.oracle.require_progress(is_empty, "a dead job is never settled");
        if self.plan.checks_state {
            self.cluster.check();
        }
    }
}
