//! How many jobs fit, and what still works then: `cargo bench --bench capacity -- --memory 512MiB`.
//!
//! `benches/README.md` describes the steps and the method.

mod options;
#[path = "../support/mod.rs"]
mod support;

use std::process::ExitCode;

use crate::support::capacity::plan::Plan;

/// Returns whether all targets were met.
async fn run(plan: Plan) -> bool {
    let (binary, memory) = (plan.binary.display(), plan.memory >> 20);
    println!("{binary}: three replicas with {memory} MiB each");
    let report = support::capacity::run(&plan).await;
    let missed = report.missed_counts + report.missed_times;
    match missed {
        0 => println!("no target was missed"),
        _ => println!("targets MISSED: {missed}"),
    }
    missed == 0
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    support::run_and_clean_up(run(options::plan())).await
}
