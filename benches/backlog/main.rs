//! A backlog far larger than memory: `cargo bench --bench backlog -- --gigabytes 20 --memory 512000000`.
//!
//! `benches/README.md` describes the steps and the method.

mod options;
mod steps;
#[path = "../support/mod.rs"]
mod support;

use std::process::ExitCode;

use clap::Parser;

use crate::options::Options;

/// Three copies exist at most. Each can have a log of 350 MB, and 3 % covers indexes, snapshots and merges.
fn check_space(options: &Options) -> Result<(), String> {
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
    if let Err(why) = check_space(&options) {
        eprintln!("error: {why}");
        return ExitCode::from(2);
    }
    let steps = async {
        steps::run(options).await;
        true
    };
    support::run_and_clean_up(steps).await
}
