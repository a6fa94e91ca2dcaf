//! Many seeds, on all cores; those that fail are told, with the command that repeats the first of them.

use std::sync::Mutex;

use ftqueue::testing::PlantedBug;

use crate::options::{
    EVERY_SIZE_FROM, HUNTS_FROM, LifeCycle, MILLISECOND, Options, seed_with_changes,
    seed_with_short_slices, seed_with_slow_replica,
};
use crate::probes::Probes;
use crate::threads::{each_on_all_cores, panic_of};
use crate::world::{EarlyEnd, Report, SCRIPTS, World, run_bulk, run_cascade};

/// How many seeds a full run has.
const RUNS: u64 = 2_000;
/// How many of them are run again with jobs that have options.
pub(crate) const JOBS: u64 = 200;
/// How many runs of the test [`topics`] there are.
pub(crate) const TOPICS: u64 = 60;
/// How many runs of the test [`sqs`] there are.
const SQS: u64 = 30;
/// How many runs of the test [`flows`] there are.
const FLOWS: u64 = 400;
/// How many runs with such jobs have no faults.
pub(crate) const PUNCTUAL: u64 = 10;
/// How many runs with seven replicas there are beside those, and as many with nine.
const LARGE_CLUSTERS: u64 = 40;
/// So many seeds reach every path, and so many of the short ones of hunts; fewer need not.
const ENOUGH: (u64, u64) = (RUNS, 10_000);
/// A long hunt goes on until so many have failed: a night is to find more than one.
const MOST_FAILED: usize = 20;
/// What can judge the answers of a run, to its end.
const JUDGES: [&str; 3] = ["judged_by_model", "judged_by_model_before_rise", "judged_by_replay"];

/// Runs a seed; when a check fails, gives what it said.
pub(crate) fn run(seed: u64, planted: Option<PlantedBug>) -> Result<Report, String> {
    panic_of(|| World::new(Options::of_seed(seed), planted).run())
}

/// How a person repeats the run of a seed.
fn repeat(seed: u64) -> String {
    format!("repeat it with: FTQ_SEED={seed} cargo test --profile optimised --test sim -- replay")
}

/// A number of the environment.
pub(crate) fn from_environment(name: &str) -> Option<u64> {
    std::env::var(name)
        .ok()
        .map(|value| value.parse().unwrap_or_else(|_| panic!("{name} is a number")))
}

/// How many seeds of a kind are run: all with `FTQ_FULL=1`, and otherwise a tenth.
pub(crate) fn share_of(full: u64) -> u64 {
    if from_environment("FTQ_FULL") == Some(1) { full } else { full.div_ceil(10) }
}

/// So many of the seeds that took longest to recover are told.
const TOLD: usize = 8;

/// What all seeds together did.
#[derive(Default)]
pub(crate) struct Total {
    seeds: u64,
    /// Whether they were enough to reach the rare paths.
    is_full: bool,
    /// Whether each seed was picked for its crash or its lost disk.
    is_picked: bool,
    /// The seeds that ended early, and why.
    early_ends: Vec<(EarlyEnd, u64)>,
    asked: usize,
    executed: usize,
    simulated: u64,
    /// The sum of all traces: a change that is to change nothing of what replicas do leaves it as it is.
    trace: u64,
    /// How many seeds reached each path.
    pub(crate) reached: Probes,
    /// How often all seeds together did.
    pub(crate) taken: Probes,
    /// Which took the greatest share of the time that they had to recover, the greatest first: that share in thousandths, how
    /// long it was in simulated milliseconds, and the seed. What is wrong may be seen in these before a check fails.
    slowest: Vec<(u64, u64, u64)>,
    /// Which failed, and what a check said.
    failed: Vec<(u64, String)>,
}

impl Total {
    fn add(&mut self, seed: u64, report: &Report) {
        self.seeds += 1;
        self.early_ends.extend(report.early_end.map(|cause| (cause, seed)));
        self.asked += report.asked;
        self.executed += report.executed;
        self.simulated += report.simulated;
        self.trace = self.trace.wrapping_add(report.trace);
        for (name, count) in report.probes.each() {
            self.reached.add(name, u64::from(count > 0));
            self.taken.add(name, count);
        }
        let (took, allowed) = report.recovery;
        self.slowest.push((1_000 * took / allowed, took / MILLISECOND, seed));
        self.slowest.sort_unstable_by(|one, other| other.cmp(one));
        self.slowest.truncate(TOLD);
    }

    /// A full run must take each of these paths.
    pub(crate) fn assert_taken(&self, paths: &[&str]) {
        for path in paths.iter().filter(|_| self.is_full) {
            assert!(self.taken.of(path) > 0, "no seed took this path: {path}");
        }
    }

    fn ended_by(&self, cause: EarlyEnd) -> Vec<u64> {
        self.early_ends.iter().filter(|(its, _)| *its == cause).map(|(_, seed)| *seed).collect()
    }

    fn ceiling(&self, cause: EarlyEnd) -> u64 {
        // Among picked seeds, over twice as many have a disk that loses its last write.
        let is_likelier = self.is_picked && cause == EarlyEnd::LostWriteWithoutWitness;
        cause.ceiling(if is_likelier { 2 * self.seeds } else { self.seeds })
    }

    fn assert_few_ended_early(&self) {
        for cause in EarlyEnd::ALL {
            let (seeds, runs) = (self.ended_by(cause), self.seeds);
            let are_few = seeds.len() as u64 <= self.ceiling(cause);
            assert!(are_few, "too many of {runs} seeds ended early by {cause:?}: {seeds:?}");
        }
    }

    fn tell(&self) {
        println!("path: seeds that took it, how often in all");
        for (name, seeds) in self.reached.each() {
            println!("{name}: {seeds}, {}", self.taken.of(name));
        }
        for (share, took, seed) in &self.slowest {
            println!("seed {seed} recovered in {took} ms, {share} thousandths of what is allowed");
        }
        for cause in EarlyEnd::ALL {
            let (seeds, ceiling) = (self.ended_by(cause), self.ceiling(cause));
            let (count, some) = (seeds.len(), &seeds[..seeds.len().min(TOLD)]);
            println!("{count} seeds ended early by {cause:?}, of at most {ceiling}: {some:?}");
        }
        println!(
            "{} seeds, {} operations executed, {:.1} simulated hours, trace {:016x}",
            self.seeds,
            self.executed,
            self.simulated as f64 / 3.6e12,
            self.trace
        );
    }
}

/// Runs `FTQ_RUNS` seeds of some kind, or else the [`share_of`] `full`. None must fail; `run` gives nothing for a seed that does not fit.
pub(crate) fn run_all(full: u64, run: impl Fn(u64) -> Option<Report> + Sync) -> Total {
    run_into(Total::default(), full, run)
}

fn run_into(total: Total, full: u64, run: impl Fn(u64) -> Option<Report> + Sync) -> Total {
    let runs = from_environment("FTQ_RUNS").unwrap_or_else(|| share_of(full));
    let first = from_environment("FTQ_FIRST_SEED").unwrap_or(1);
    let total = Mutex::new(total);
    each_on_all_cores(runs, |number| {
        let seed = first + number;
        let result = panic_of(|| run(seed));
        let mut total = total.lock().expect("no check runs under the lock");
        match result {
            Ok(Some(report)) => total.add(seed, &report),
            Ok(None) => {}
            Err(said) => total.failed.push((seed, said)),
        }
        total.failed.len() < MOST_FAILED
    });
    let mut total = total.into_inner().expect("no check runs under the lock");
    total.is_full = runs >= full;
    total.tell();
    for (seed, said) in &total.failed {
        println!("seed {seed}: {said}\n");
    }
    assert!(total.failed.is_empty(), "{} seeds failed", total.failed.len());
    total.assert_few_ended_early();
    total
}

/// Seeds that once failed.
#[test]
fn seeds_that_once_failed() {
    let kept = include_str!("seeds.txt").lines().filter(|line| !line.starts_with('#'));
    for line in kept {
        let seed = line.split_whitespace().next().and_then(|seed| seed.parse().ok());
        let seed = seed.unwrap_or_else(|| panic!("no seed: {line}"));
        // None of them held the upgrade when it failed.
        let options = Options::of_seed(seed).under(LifeCycle::Present);
        if let Err(said) = panic_of(|| World::new(options, None).run()) {
            panic!("seed {line} fails again: {said}");
        }
    }
}

/// The largest clusters that there can be: of the seeds that every run of the tests has, few have seven replicas and none
/// has nine.
#[test]
fn large_clusters() {
    for replicas in [7, 9] {
        let is_large = |seed: &u64| {
            let options = Options::of_seed(*seed);
            options.replicas == replicas && options.changes_from.is_none()
        };
        let seeds: Vec<_> =
            (EVERY_SIZE_FROM..).filter(is_large).take(share_of(LARGE_CLUSTERS) as usize).collect();
        let failed = Mutex::new(Vec::new());
        each_on_all_cores(seeds.len() as u64, |number| {
            let seed = seeds[number as usize];
            let result = run(seed, None);
            let mut failed = failed.lock().expect("no check runs under the lock");
            failed.extend(result.err().map(|said| (seed, said)));
            failed.is_empty()
        });
        let failed = failed.into_inner().expect("no check runs under the lock");
        if let Some((seed, said)) = failed.first() {
            panic!("{replicas} replicas, seed {seed}: {said}\n{}", repeat(*seed));
        }
    }
}

/// More disks are lost than the others can make up for, and an operator accepts that: all that is left on any of those
/// that make a majority then counts, and calls are answered again.
#[test]
fn losses_that_are_accepted() {
    let total = run_all(260, |seed| {
        let options = Options::of_seed(seed);
        (options.replicas > 1 && options.changes_from.is_none())
            .then(|| World::new(options.with_lost_majority(), None).run())
    });
    total.assert_taken(&["majority_of_disks_lost_again", "loss_accepted", "loss_accepted_in_part"]);
}

/// Delivery pauses after a few steps, beside all other faults. A fifth of the seeds of the nightly hunts are like these.
#[test]
fn short_slices() {
    run_all(120, |number| {
        let options = Options::of_seed(seed_with_short_slices(number));
        let has_jobs = number.is_multiple_of(3) && options.changes_from.is_none();
        println!("{}", repeat(options.seed));
        Some(World::new(if has_jobs { options.with_jobs() } else { options }, None).run())
    });
}

/// A slow member becomes passive and active again, beside all other faults. A third of the seeds of the nightly hunts are like these.
#[test]
fn slow_replicas() {
    let total = run_all(300, |number| {
        let seed = seed_with_slow_replica(number);
        Some(run(seed, None).unwrap_or_else(|said| panic!("{said}\n{}", repeat(seed))))
    });
    assert_eq!(total.reached.forbidden(), [""; 0], "what never is to happen");
    total.assert_taken(&["views_proposed_for_turns"]);
}

/// Deleting, purging, retrying, expiring and the rest leave time for heartbeats and calls.
#[test]
fn work_on_many_items_on_slow_machines() {
    [1, 3].into_iter().for_each(|replicas| drop(run_bulk(replicas, None)));
}

/// The list of replicas changes at any time, beside all other faults. A quarter of the seeds of the nightly hunts are like these.
#[test]
fn changing_lists() {
    let total = run_all(300, |number| {
        let seed = seed_with_changes(number);
        Some(run(seed, None).unwrap_or_else(|said| panic!("{said}\n{}", repeat(seed))))
    });
    assert_eq!(total.reached.forbidden(), [""; 0], "what never is to happen");
    total.assert_taken(&[
        "configuration_in_force",
        "list_objected_to",
        "machine_destroyed",
        "place_got_another_address",
        "tenure_begun",
        "told_removed",
        "told_replaced",
        "voters_changed",
    ]);
}

/// Jobs are handed out, done, given back and forgotten by workers that die, while replicas fail: each is done in the end, and
/// every answer is the one of the order.
#[test]
fn workers() {
    run_all(150, |seed| Some(World::new(Options::of_seed(seed).with_workers(), None).run()));
}

/// The same with delays, times to live, priorities, groups, keys, policies, commits, schedules, and clocks that are wrong.
#[test]
fn jobs() {
    let total =
        run_all(JOBS, |seed| Some(World::new(Options::of_seed(seed).with_jobs(), None).run()));
    total.assert_taken(&[
        "clocks_differ",
        "commit_refused",
        "group_in_order",
        "group_waited_its_turn",
        "job_waited_for_key",
        "push_skipped",
        "rate_reached",
        "schedule_fired",
        "schedule_fired_again",
    ]);
    total.assert_taken(&JUDGES);
}

/// No group exceeds its rate in true time, beside all other faults.
#[test]
fn rates_of_groups() {
    let total = run_all(8, |seed| {
        Some(
            World::new(Options { group_rates: true, ..Options::of_seed(seed).with_jobs() }, None)
                .run(),
        )
    });
    total.assert_taken(&["group_rate_reached", "group_refilled"]);
}

/// Queues share bodies, lose items that do not fit or are too old, and are deleted when they are idle, beside all other faults.
#[test]
fn topics() {
    let total = run_all(TOPICS, |number| {
        let options = Options::of_topics(number);
        let jobs = u8::from(options.jobs.is_some());
        println!("{number}: with FTQ_JOBS={jobs}, {}", repeat(options.seed));
        Some(World::new(options, None).run())
    });
    total.assert_taken(&[
        "body_shared",
        "idle_queue_deleted",
        "item_aged",
        "items_changed",
        "publication_dropped",
        "publication_refused",
    ]);
    total.assert_taken(&JUDGES);
}

/// Pushes are retried under one-time names, items die into other queues and are moved back, and workers take runs and report
/// by id, beside all other faults.
#[test]
fn sqs() {
    let total = run_all(SQS, |number| {
        let options = Options::of_sqs(number);
        let jobs = u8::from(options.jobs.is_some());
        println!("{number}: with FTQ_JOBS={jobs}, {}", repeat(options.seed));
        Some(World::new(options, None).run())
    });
    total.assert_taken(&[
        "dead_letter_long",
        "dead_queue_full",
        "first_time_kept",
        "items_moved",
        "one_time_push_repeated",
        "queue_missed",
        "reported_after_release",
        "run_handed_out",
        "skipped_in_window",
    ]);
    total.assert_taken(&JUDGES);
}

/// Workers run parents, nested children and siblings, while an operator disturbs them and replicas lose processes and disks.
#[test]
fn flows() {
    println!(
        "repeat a seed with: FTQ_FLOWS=1 FTQ_SEED=… cargo test --profile optimised --test sim -- replay"
    );
    let picked = Total { is_picked: true, ..Total::default() };
    let total =
        run_into(picked, FLOWS, |seed| Some(World::new(Options::of_flows(seed), None).run()));
    assert_eq!(total.reached.forbidden(), [""; 0], "what never is to happen");
    let paths = [
        "flow_finished",
        "saved",
        "save_with_unknown_outcome",
        "save_repeated_after_its_lease",
        "child_started",
        "child_died",
        "child_retried",
        "child_removed",
        "child_skipped",
        "children_nested",
        "children_refused",
        "children_deleted",
        "siblings_added",
        "parent_woken",
        "parent_waits_again",
        "commit_before_children",
        "result_kept",
        "result_discarded",
        "results_dropped",
        "results_swept",
        "crash_between_effects",
        "disk_made_up_for",
        "snapshot_made",
        "copies_taken",
        "body_read_for_answer",
        "configuration_in_force",
        "judged_by_model_before_rise",
        "judged_by_replay",
        "child_ended_with_parent",
        "child_returned_with_parent",
        "removal_waits",
        "handler_of_cancel",
        "handler_delivered",
        "flow_restarted",
        "crash_during_cancel",
        "crash_during_retry",
        "snapshot_during_cancel",
        "snapshot_during_retry",
        "rise_during_cancel",
        "rise_during_retry",
    ];
    println!("with flows:");
    for path in paths {
        println!("  {path}: {} seeds, {} times", total.reached.of(path), total.taken.of(path));
    }
    total.assert_taken(&paths);
}

/// Cancels, retries and removals of a wide flow outlast snapshots, crashes, lost disks and the rise of the level.
#[test]
fn cascades() {
    let total = run_all(20, |seed| Some(run_cascade(seed)));
    for path in ["snapshot_during_cancel", "snapshot_during_retry"] {
        assert!(total.reached.of(path) > 0, "no seed took this path: {path}");
    }
}

#[test]
#[should_panic(expected = "too many of 2000 seeds ended early by OutdatedDiskNotWarned")]
fn one_cause_of_early_ends_cannot_hide_behind_the_ceiling_of_another() {
    let early_ends = (1..=10).map(|seed| (EarlyEnd::OutdatedDiskNotWarned, seed)).collect();
    Total { seeds: 2_000, early_ends, ..Total::default() }.assert_few_ended_early();
}

/// Runs of [`jobs`] that once failed: a joiner beside a view of the first list, a disk that stays slow, a retried dead item,
/// a worker at a replica that knows no calendar, and a refill from before a rate was turned off and on.
#[test]
fn jobs_that_once_failed() {
    for seed in [
        202_612_260_000_023,
        202_612_260_000_128,
        202_612_260_000_581,
        202_612_260_002_889,
        202_701_030_300_405,
    ] {
        // Under the rules that they failed with, they take the same course.
        World::new(Options::of_seed(seed).with_jobs().under(LifeCycle::Frozen), None).run();
    }
}

/// A seed of [`flows`] as it was before those had failure handlers.
fn flows_of_old(seed: u64, life_cycle: LifeCycle) -> Options {
    Options { handlers: false, ..Options::of_flows(seed).under(life_cycle) }
}

/// A parent is cancelled, and replaced before it has stopped. No retry runs it.
#[test]
fn a_replaced_parent_stays_dead() {
    World::new(flows_of_old(202_701_040_130_061, LifeCycle::Frozen), None).run();
}

/// All replicas crash just after the first start, when the level has risen only part of the way.
#[test]
fn a_new_cluster_sets_no_limit_before_its_level() {
    World::new(flows_of_old(202_701_040_122_607, LifeCycle::Present), None).run();
}

/// The power fails during `recover --accept-loss`, and the end of the log that was set aside had never been synced.
#[test]
fn an_interrupted_recovery_keeps_what_it_has_read() {
    // This seed reaches that only without the entries of the level and the limit.
    let options =
        Options { opens: false, ..Options::of_seed(202_701_041_300_381).under(LifeCycle::Present) };
    let run = World::new(options.with_lost_majority(), None).run();
    assert!(run.probes.of("loss_accepted_in_part") > 0);
}

/// The only replica's disk takes 5 s for each sync.
#[test]
fn workers_finish_on_a_very_slow_disk() {
    World::new(
        Options::of_seed(202_701_040_201_700).with_workers().under(LifeCycle::Present),
        None,
    )
    .run();
}

/// A job saves its first long checkpoint at a replica whose file system does not tell its size.
#[test]
fn a_first_checkpoint_fits_a_disk_of_unknown_size() {
    // Only the model counts saves, and it judges them under the frozen rules.
    let options = flows_of_old(202_701_020_062_892, LifeCycle::Frozen);
    assert!(World::new(options, None).run().probes.of("saved") > 0);
}

/// Without faults, what is due waits for little more than the pace of `Due`.
#[test]
fn timers_are_punctual() {
    run_all(PUNCTUAL, |seed| Some(World::new(Options::punctual(seed), None).run()));
}

/// Calls go on while replicas are upgraded one by one. The level rises once the last one is. Then half
/// of these clusters change their list.
#[test]
fn rolling_upgrades() {
    run_all(20, |seed| Some(World::new(Options::before_upgrade(seed), None).run_upgrade()));
    // These take far longer. Every fourth seed gives clusters with and without spare machines.
    let total = run_all(5, |seed| {
        Some(World::new(Options::before_upgrade_with_jobs(4 * seed), None).run_upgrade())
    });
    total.assert_taken(&["rate_reached"]);
}

/// Jobs snooze, by their leases and by their ids, beside all other faults.
#[test]
fn snoozes() {
    let total = run_all(3, |number| {
        Some(World::new(Options { snoozes: true, ..Options::of_sqs(number) }, None).run())
    });
    total.assert_taken(&["snoozed"]);
}

/// The upgrade with topics, SQS and snoozes in use.
#[test]
fn snoozes_during_an_upgrade() {
    let total = run_all(2, |seed| {
        let options = Options {
            topics: true,
            sqs: true,
            snoozes: true,
            ..Options::before_upgrade_with_jobs(6 * seed)
        };
        Some(World::new(options, None).run_upgrade())
    });
    total.assert_taken(&["snoozed", "reported_by_id"]);
}

/// Disks and memory run short under a backlog, files of bodies are slow, and disks are replaced.
#[test]
fn scripted_backlogs() {
    run_all(2 * SCRIPTS.len() as u64, |seed| Some(run_script(seed, None)));
}

/// The scripts of backlogs take turns by the seed.
pub(crate) fn run_script(seed: u64, planted: Option<PlantedBug>) -> Report {
    let (name, script) = SCRIPTS[seed as usize % SCRIPTS.len()];
    println!("seed {seed} follows the script {name}");
    World::new(Options::for_scripted_backlog(seed), planted).run_script(script)
}

/// Many seeds, none of which fails; each rare path is taken by one of them at least.
#[test]
fn seeds() {
    let runs = from_environment("FTQ_RUNS").unwrap_or_else(|| share_of(RUNS));
    // `FTQ_BACKLOG=1` runs only the seeds with a backlog, and `0` only the others.
    let only = from_environment("FTQ_BACKLOG").map(|only| only > 0);
    let first = from_environment("FTQ_FIRST_SEED").unwrap_or(1);
    let total = Mutex::new(Total::default());
    each_on_all_cores(runs, |number| {
        let seed = first + number;
        if only.is_some_and(|only| only != Options::of_seed(seed).backlog.is_some()) {
            return true;
        }
        let result = run(seed, None);
        let mut total = total.lock().expect("no check runs under the lock");
        match result {
            Ok(report) => total.add(seed, &report),
            Err(said) => {
                println!("seed {seed} fails: {}", said.lines().next().unwrap_or_default());
                total.failed.push((seed, said));
            }
        }
        if (number + 1).is_multiple_of(1_000) && runs > RUNS {
            println!("{} seeds", number + 1);
        }
        total.failed.len() < if runs > RUNS { MOST_FAILED } else { 1 }
    });
    let mut total = total.into_inner().expect("no check runs under the lock");
    if runs > RUNS || total.failed.is_empty() {
        total.tell();
    }
    total.failed.sort_unstable();
    if let Some((seed, said)) = total.failed.first() {
        let all: Vec<_> = total.failed.iter().map(|(seed, _)| seed).collect();
        panic!("these seeds failed: {all:?}\nseed {seed}: {said}\n{}", repeat(*seed));
    }
    total.assert_few_ended_early();
    assert_eq!(total.reached.forbidden(), [""; 0], "what never is to happen");
    let enough = if first < HUNTS_FROM { ENOUGH.0 } else { ENOUGH.1 };
    if runs >= enough && only.is_none() {
        assert_eq!(total.reached.missed(), [""; 0], "no seed took these paths");
        let (executed, asked) = (total.executed, total.asked);
        // Faults refuse many calls or end the load early: hunts execute about half.
        assert!(5 * executed > 2 * asked, "{executed} of {asked} operations were executed");
    }
}
