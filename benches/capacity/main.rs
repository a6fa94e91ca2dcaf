//! How many jobs fit, and what still works then: `cargo bench --bench capacity -- --memory 512MiB`.
//!
//! `benches/README.md` describes the steps and the method.

#[allow(dead_code, reason = "shared with the tests")]
#[path = "../../tests/support/backlog/mod.rs"]
mod backlog;
#[path = "../../tests/support/capacity/mod.rs"]
mod capacity;
#[allow(dead_code, reason = "shared with the tests")]
#[path = "../../tests/support/cluster/mod.rs"]
mod cluster;
mod options;
#[allow(dead_code, reason = "shared with the simulator")]
#[path = "../../tests/sim/random.rs"]
mod random;

use std::process::ExitCode;

use tokio::signal::unix::{SignalKind, signal};
use tokio::task::{LocalSet, spawn_local};

use crate::capacity::plan::Plan;

/// Returns whether all targets were met.
async fn run(plan: Plan) -> bool {
    let (binary, memory) = (plan.binary.display(), plan.memory >> 20);
    println!("{binary}: three replicas with {memory} MiB each");
    let report = capacity::run(&plan).await;
    let missed = report.missed_counts + report.missed_times;
    match missed {
        0 => println!("no target was missed"),
        _ => println!("targets MISSED: {missed}"),
    }
    missed == 0
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let plan = options::plan();
    let [mut interrupt, mut terminate] =
        [SignalKind::interrupt(), SignalKind::terminate()].map(|kind| signal(kind).unwrap());
    // The steps are a task, so that the replicas and their data are removed after a panic or a signal too.
    let run = async {
        tokio::select! {
            ended = spawn_local(run(plan)) => ended.unwrap_or(false),
            _ = interrupt.recv() => false,
            _ = terminate.recv() => false,
        }
    };
    if LocalSet::new().run_until(run).await { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
