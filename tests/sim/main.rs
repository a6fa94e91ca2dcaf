//! The simulator: N replicas, their network, disks and clocks, and clients, all from one seed.
//!
//! `cargo test --profile optimised --test sim` runs it. `FTQ_RUNS=10000` hunts further, and `FTQ_SEED=…` with `-- replay` repeats a run.

mod carrier;
mod check;
#[cfg(feature = "planted-bugs")]
mod differences;
mod disk;
mod flows;
mod histories;
mod hunt;
mod jobs;
mod links;
mod network;
mod options;
mod oracle;
mod paths;
#[cfg(feature = "planted-bugs")]
mod planted;
mod probes;
mod random;
mod shares;
mod sqs;
mod storage;
mod story;
mod threads;
mod topics;
mod trace;
mod workers;
mod workload;
mod world;

use tracing_subscriber::fmt::format::Writer;

use crate::hunt::from_environment;
use crate::options::{MILLISECOND, Options, SECOND};
use crate::world::{LOG_TIME, World};

#[test]
fn long_stories() {
    story::play_long_stories();
}

/// Without losses, nothing is asked for or sent twice. If a fifth is lost, the load takes at most three times as long.
#[test]
fn losses_cost_little() {
    for (replicas, seed) in [3, 5].into_iter().flat_map(|it| [(it, 1), (it, 2), (it, 3)]) {
        let world = |loss| World::new(Options { seed, ..Options::lossy(replicas, loss) }, None);
        let calm = world(0).run();
        for repair in ["nacks_sent", "messages_duplicate", "unnumbered_resent", "handovers_resent"]
        {
            assert_eq!(calm.probes.of(repair), 0, "{repair} without a loss, {replicas} replicas");
        }
        let lossy = world(200).with_only_planned_crashes().run();
        let ratio = lossy.loaded_for as f64 / calm.loaded_for as f64;
        println!("{replicas} replicas: 20 % loss makes the load take {ratio:.2} times as long");
        assert!(ratio < 3.0, "{replicas} replicas: {ratio:.2} times as long");
    }
}

/// Each heartbeat wakes all other replicas, so an idle cluster sends half of them. If datagrams are lost it sends all, and
/// suspects no replica of silence.
#[test]
fn an_idle_cluster_saves_heartbeats_unless_some_are_lost() {
    const SECONDS: u64 = 600;
    let idle = |loss| {
        let options = Options { clients: 0, operations: 0, ..Options::lossy(3, loss) };
        let probes = World::new(options, None).run_idle(SECONDS * SECOND).probes;
        (probes.of("heartbeats_sent") / 3 / SECONDS, probes.of("views_installed"))
    };
    let (heartbeats, views) = idle(0);
    assert_eq!(heartbeats, 20, "each second");
    let (heartbeats, views_beside_losses) = idle(200);
    assert!((38..=40).contains(&heartbeats), "{heartbeats} heartbeats a second");
    // Those of the start.
    assert!(views.max(views_beside_losses) <= 9, "{views} and {views_beside_losses} views");
}

/// Runs `FTQ_SEED` twice, and checks that both runs are the same. Without that variable, it does so for a few seeds.
/// `FTQ_JOBS=1` gives their jobs options, as `hunt::jobs` does. `FTQ_FLOWS=1` takes the seeds of `hunt::flows`.
#[test]
fn replay() {
    let told = from_environment("FTQ_SEED");
    let options = |seed| match from_environment("FTQ_JOBS") {
        Some(1) => Options::of_seed(seed).with_jobs(),
        _ if from_environment("FTQ_FLOWS") == Some(1) => Options::of_flows(seed),
        _ => Options::of_seed(seed),
    };
    for seed in told.map_or(1..=10, |seed| seed..=seed) {
        if told.is_some() {
            // What the replicas log, too: each change of status, at its simulated time.
            let time: fn(&mut Writer<'_>) -> std::fmt::Result =
                |line| write!(line, "{:6} ms", LOG_TIME.get() / MILLISECOND);
            let log = tracing_subscriber::fmt().with_max_level(tracing::Level::DEBUG);
            log.with_timer(time).with_target(false).with_writer(std::io::stdout).try_init().ok();
            println!("{:#?}", options(seed));
        }
        let one = World::new(options(seed), None).run();
        let other = World::new(options(seed), None).run();
        assert_eq!(one.trace, other.trace, "seed {seed} gives one run");
        println!("seed {seed}: trace {:016x}, {} operations executed", one.trace, one.executed);
    }
}
