//! A backlog far larger than memory: `cargo bench --bench backlog -- --gigabytes 20 --memory 512000000`.
//!
//! `benches/README.md` describes the steps and the method.

#[allow(dead_code, reason = "shared with the tests")]
#[path = "../../tests/support/backlog/calls.rs"]
mod calls;
#[allow(dead_code, reason = "shared with the tests")]
#[path = "../../tests/support/cluster/mod.rs"]
mod cluster;
#[path = "../../tests/support/backlog/jobs.rs"]
mod jobs;
#[allow(dead_code, reason = "shared with the tests")]
#[path = "../../tests/support/backlog/ledger.rs"]
mod ledger;
#[path = "../../tests/support/backlog/site.rs"]
mod site;
mod steps;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::{LocalSet, spawn_local};

/// Fill three replicas with jobs of 20 kB, kill them, replace a disk, back up, restore and drain; see benches/README.md
#[derive(Parser)]
struct Options {
    /// The size of the backlog. TMPDIR needs room for three times as much
    #[arg(long, default_value_t = 2.0, value_parser = gigabytes)]
    gigabytes: f64,
    /// How many bytes each replica and each command can allocate
    #[arg(long, default_value_t = 512_000_000, value_parser = clap::value_parser!(u64).range(64 << 20..))]
    memory: u64,
    /// The program to measure
    #[arg(long, env = "FTQ_NEW", default_value = env!("CARGO_BIN_EXE_ftqueue"))]
    new: PathBuf,
    /// Cargo passes this.
    #[arg(long = "bench", hide = true)]
    _bench: bool,
}

fn gigabytes(text: &str) -> Result<f64, &'static str> {
    let gigabytes = text.parse().ok().filter(|it| (0.01..=10_000.0).contains(it));
    gigabytes.ok_or("expected a number from 0.01 to 10000")
}

/// Three copies exist at most. Each can have a log of 350 MB, and 3 % covers indexes, snapshots and merges.
fn check_room(options: &Options) -> Result<(), String> {
    let folder = std::env::temp_dir();
    let disk = rustix::fs::statvfs(&folder).map_err(|it| format!("{}: {it}", folder.display()))?;
    let free = (disk.f_bavail * disk.f_frsize) as f64 / 1e9;
    let needed = 3.0 * (options.gigabytes * 1.03 + 0.35);
    if free >= needed {
        return Ok(());
    }
    Err(format!(
        "this run needs {needed:.1} GB, but {} has {free:.1} GB free: lower --gigabytes, or set TMPDIR",
        folder.display()
    ))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let options = Options::parse();
    if let Err(why) = check_room(&options) {
        eprintln!("error: {why}");
        return ExitCode::from(2);
    }
    let [mut interrupt, mut terminate] =
        [SignalKind::interrupt(), SignalKind::terminate()].map(|kind| signal(kind).unwrap());
    // The steps are a task, so that the replicas and their data are removed after a panic or a signal too.
    let run = async {
        tokio::select! {
            ended = spawn_local(steps::run(options)) => ended.is_ok(),
            _ = interrupt.recv() => false,
            _ = terminate.recv() => false,
        }
    };
    if LocalSet::new().run_until(run).await { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
