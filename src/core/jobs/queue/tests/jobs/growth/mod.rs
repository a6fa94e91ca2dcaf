//! A seeded driver tries to grow the state by every call, under tiny limits and with many queues.
//!
//! After each operation the state must fit the memory, and its snapshot the disk. After each phase it goes on from its snapshot,
//! as after a restart or a copy. At the end, workers must drain it, and so must a purge. `FTQ_GROWTH_SEEDS=FIRST..END` or
//! `FTQ_GROWTH_SEEDS=END` runs other seeds.

mod calls;
mod flows;

use std::mem::{Discriminant, discriminant};
use std::ops::Range;

use self::calls::{KINDS, Shape};
use super::lean::*;
use super::*;
use crate::model::operation::Command;
use crate::model::types::Level;
use crate::test_tools::Random;

/// Even seeds have this memory. Odd ones have plenty, and a disk with so many bytes for each of its two snapshots.
const MEMORY: u64 = 1 << 20;
const SNAPSHOT: u64 = 450 << 10;
const PHASES: usize = 14;
const STEPS: usize = 80;

/// A bound that was passed, and by which call.
#[derive(Debug, PartialEq)]
enum Passed {
    Memory(Option<Discriminant<JobOp>>),
    Disk(Option<Discriminant<JobOp>>),
}

struct Driver {
    random: Random,
    queues: Queues,
    has_small_disk: bool,
    /// Measuring a snapshot is slow. It is done once the state counts for more than this, and again in each phase.
    measures_beyond: u64,
    shape: Shape,
    /// Makes names, keys and bodies differ.
    counter: u64,
    passed: Option<Passed>,
    /// The kinds of calls that have succeeded.
    accepted: Vec<Discriminant<JobOp>>,
}

impl Driver {
    /// Stops at the first bound that is passed.
    fn run(seed: u64, level: Level, has_flows: bool) -> Self {
        let (mut random, has_small_disk) = (Random::new(seed), seed % 2 == 1);
        let queues = lean_at(level, if has_small_disk { 64 * MEMORY } else { MEMORY });
        let (shape, accepted) = (Shape::any(&mut random), Vec::new());
        let mut driver = Self {
            random,
            queues,
            has_small_disk,
            shape,
            counter: 0,
            measures_beyond: SNAPSHOT,
            passed: None,
            accepted,
        };
        for phase in 0..PHASES {
            // Each way meets both bounds: in an empty state, and in one that other calls have filled.
            if has_flows && phase == [0, PHASES / 2, PHASES - 1][seed as usize / 6 % 3] {
                driver.inflate(seed);
            }
            // An even mix of all calls undoes itself. So each phase insists on two.
            let kinds = [(); 2].map(|()| driver.random.below(KINDS));
            let of_flows = (has_flows && driver.random.below(4) > 0)
                .then(|| driver.random.below(flows::KINDS));
            for step in 0..STEPS {
                let kind = if step % 8 == 7 { driver.random.below(KINDS) } else { kinds[step % 2] };
                match of_flows.filter(|_| step % 2 == 0) {
                    Some(kind) => driver.flow_step(kind),
                    None => driver.step(kind),
                }
                if driver.passed.is_some() {
                    return driver;
                }
            }
            assert!(
                driver.snapshot_length() <= driver.queues.snapshot_sizes().now + 400,
                "fixed parts and uploads have headers"
            );
            driver.queues = again(&driver.queues);
            driver.measures_beyond = SNAPSHOT;
            driver.shape = Shape::any(&mut driver.random);
        }
        driver
    }

    /// Does what a replica does with an operation. `work` is the call that it is, or completes.
    fn deliver(&mut self, operation: &Operation, work: Option<&JobOp>) -> Option<JobReply> {
        let queues = &mut self.queues;
        if self.has_small_disk && queues.level() >= Level::V0_5 {
            // Only the disk limit protects the disk here, as if the reserve were always noticed too late.
            let memory = queues.limit_for(SNAPSHOT + queues.uploads.bytes());
            internal(queues, InternalOp::DiskLimit { memory });
        } else if self.has_small_disk
            && queues.state_memory() > SNAPSHOT / 2
            && work.is_some_and(|it| it.items().next().is_some() || matches!(it, JobOp::Set { .. }))
        {
            // Release 0.4.0 had only the reserve.
            return None;
        }
        let executed = queues.deliver(ORIGIN, operation);
        queues.bodies_mut().drop_loose_beyond(0);
        let kind = work.map(discriminant);
        self.passed = self.passed.take().or_else(|| self.check(kind));
        let Ok(Reply::Job(reply)) = executed?.result else { return None };
        let new = kind.filter(|kind| !self.accepted.contains(kind));
        self.accepted.extend(new);
        Some(reply)
    }

    fn check(&mut self, kind: Option<Discriminant<JobOp>>) -> Option<Passed> {
        let queues = &self.queues;
        if self.has_small_disk {
            if queues.state_memory() <= self.measures_beyond {
                return None;
            }
            let left = (SNAPSHOT + queues.uploads.bytes()).checked_sub(self.snapshot_length());
            self.measures_beyond = queues.state_memory() + left.unwrap_or(0) / 8;
            return left.is_none().then_some(Passed::Disk(kind));
        }
        // A wiped replica copies no state beyond this. Leases, notes and answers can take their shares at any time.
        let state = queues.items_memory().max(queues.size.lean + MEMORY / 16)
            + queues.answers_memory().max(MEMORY / 16);
        (state > largest_state(MEMORY) + MEMORY / 32).then_some(Passed::Memory(kind))
    }

    fn snapshot_length(&self) -> u64 {
        let mut length = 0;
        let mut add = |part: &[u8]| {
            length += 20 + part.len() as u64;
            Ok::<_, ()>(())
        };
        self.queues.encode(&mut add).unwrap();
        length
    }

    fn send(&mut self, command: impl Into<Command>) {
        self.deliver(&Operation::new(command, None), None);
    }
}

fn names(queues: &Queues) -> Vec<String> {
    queues.queues.values().map(|queue| queue.name.to_string()).collect()
}

fn purge(queues: &mut Queues, states: &[State]) {
    for queue in names(queues) {
        for state in states {
            let remove =
                JobOp::Remove { queue: queue.as_str().into(), which: Which::State(*state) };
            while call(queues, remove.clone()).unwrap() != JobReply::Changed(0) {}
        }
    }
}

/// Workers finish all that is ready, and the parents that this wakes.
fn work_off(queues: &mut Queues) {
    let mut left = names(queues);
    let open = SettingChanges {
        paused: Some(false),
        max_per_period: Some(0),
        max_per_group: Some(0),
        ..Default::default()
    };
    for queue in &left {
        if queues.named(&Name::from(&**queue)).unwrap().is_in_use() {
            let clear = SettingSet::named("*").filter(|_| queues.level() >= Level::V0_6);
            set_texts(
                queues,
                queue,
                open,
                TextChanges { clear: clear.unwrap_or_default(), ..Default::default() },
            );
        }
    }
    while queues.queues.values().filter_map(|it| it.work()).any(|it| it.has_earlier_era()) {
        internal(queues, InternalOp::Sweep { at: queues.clock() });
    }
    await_stops(queues);
    while queues.counts().1 > 0 {
        let (is_all, before) = (left.len() == names(queues).len(), queues.last_lease);
        left.retain(|queue| {
            let Ok(items) = take(queues, queue) else { return true };
            items.iter().for_each(|item| flows::finish_or_join(queues, item));
            !items.is_empty()
        });
        if queues.last_lease == before {
            assert!(!is_all, "workers get none of {} jobs", queues.counts().1);
            left = names(queues);
            sweep(queues);
        }
    }
}

/// A job that ran when it was purged leaves once its worker has stopped.
fn await_stops(queues: &mut Queues) {
    while queues.is_overdue() || queues.queues.values().any(|it| it.still_running() > 0) {
        let at = queues.clock();
        let is_overdue = queues.is_overdue();
        let op = if is_overdue { InternalOp::Sweep { at } } else { InternalOp::Tick { from: at } };
        internal(queues, op);
    }
}

/// Frees the results of parents that have left.
fn sweep(queues: &mut Queues) {
    let mut before = u64::MAX;
    while std::mem::replace(&mut before, queues.items_memory()) > queues.items_memory() {
        internal(queues, InternalOp::Sweep { at: queues.clock() });
    }
}

fn seeds() -> Range<u64> {
    let Some((_, text)) = std::env::vars().find(|(name, _)| name == "FTQ_GROWTH_SEEDS") else {
        return 0..16;
    };
    let (first, end) = text.split_once("..").unwrap_or(("0", &text));
    first.parse().unwrap()..end.parse().unwrap()
}

#[test]
fn no_call_grows_the_state_beyond_its_bounds_and_each_state_drains() {
    grow_and_drain(false, 27);
}

#[test]
fn no_flow_grows_the_state_beyond_its_bounds_and_each_state_drains() {
    grow_and_drain(true, 31);
}

/// So many kinds of calls must succeed.
fn grow_and_drain(has_flows: bool, least: usize) {
    let mut kinds = Vec::new();
    for seed in seeds() {
        println!("seed {seed}");
        let Driver { mut queues, passed, mut accepted, .. } =
            Driver::run(seed, Level::HIGHEST, has_flows);
        assert_eq!(passed, None, "seed {seed}: {:?}", queues.size);
        accepted.retain(|kind| !kinds.contains(kind));
        kinds.extend(accepted);
        if seed % 4 >= 2 {
            internal(&mut queues, InternalOp::Limit { memory: MEMORY / 2 });
        }
        purge(&mut queues, &[State::Leased, State::Delayed, State::Dead]);
        work_off(&mut queues.fork());
        // A job that was cancelled while it ran gets its handler only once it has stopped.
        await_stops(&mut queues);
        purge(&mut queues, &[State::Ready]);
        await_stops(&mut queues);
        sweep(&mut queues);
        assert_eq!((queues.counts().1, queues.bodies().bytes()), (0, 0));
        for queue in names(&queues) {
            call(&mut queues, JobOp::Delete { queue: queue.into() }).unwrap();
        }
        assert_eq!((queues.items_memory(), queues.needs_clock()), (0, false));
        assert_eq!(queues.holdings.all(), []);
    }
    assert!(kinds.len() >= least || seeds().count() < 16, "only these calls succeeded: {kinds:?}");
}

#[test]
fn the_driver_finds_how_commits_and_errors_outgrew_release_0_4() {
    let commit = JobOp::Commit { acks: Vec::new(), pushes: Vec::new() };
    let release = JobOp::Release { leases: Vec::new(), as_what: Released::Dead, error: "".into() };
    let faults =
        [Passed::Memory(Some(discriminant(&commit))), Passed::Disk(Some(discriminant(&release)))];
    for (first, fault) in (0..).zip(faults) {
        let finds =
            |seed: &u64| Driver::run(*seed, Level::V0_4, false).passed.as_ref() == Some(&fault);
        let seed = (first..100)
            .step_by(2)
            .find(finds)
            .unwrap_or_else(|| panic!("no seed finds {fault:?}"));
        println!("seed {seed} finds {fault:?}");
        assert_eq!(Driver::run(seed, Level::HIGHEST, false).passed, None);
    }
}
