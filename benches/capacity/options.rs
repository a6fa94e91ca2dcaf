//! The command line.

use std::path::PathBuf;

use bytesize::ByteSize;
use clap::{Parser, ValueEnum, value_parser};

use crate::support::capacity::kinds::Kind;
use crate::support::capacity::plan::{Plan, Step};

/// Fill three replicas with jobs of 600 bytes, operate them, and let every job fail; see benches/README.md
#[derive(Parser)]
struct Options {
    /// How much each replica can allocate. The targets for counts grow with it
    #[arg(long, value_name = "SIZE", default_value = "512MiB", value_parser = memory)]
    memory: u64,
    /// The program to measure
    #[arg(long, value_name = "PATH", env = "FTQ_NEW", default_value = env!("CARGO_BIN_EXE_ftqueue"), value_parser = program)]
    binary: PathBuf,
    /// The program of the release before, for the steps quick and upgrade
    #[arg(long, value_name = "PATH", env = "FTQ_OLD", required_if_eq("steps", "upgrade"), value_parser = program)]
    old: Option<PathBuf>,
    /// The kinds of jobs, with commas; each of them by default
    #[arg(long, value_delimiter = ',')]
    kinds: Vec<Kind>,
    /// The steps, with commas; each of them by default. Operate and fail include fill
    #[arg(long, value_delimiter = ',')]
    steps: Vec<Step>,
    /// Push so many jobs instead of filling until the first refusal. Also the jobs in a round of quick or journal, and those of search
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    jobs: Option<u32>,
    /// How often each job fails until it is dead
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = value_parser!(u32).range(1..))]
    attempts: u32,
    /// Cargo passes this.
    #[arg(long = "bench", hide = true)]
    _bench: bool,
}

pub(crate) fn plan() -> Plan {
    let Options { memory, binary, old, kinds, steps, jobs, attempts, .. } = Options::parse();
    let (kinds, steps, jobs) = (or_all(kinds), or_all(steps), jobs.map(|it| it as usize));
    Plan { memory, binary, old, kinds, steps, jobs, attempts, settings: Vec::new() }
}

fn or_all<T: ValueEnum>(chosen: Vec<T>) -> Vec<T> {
    if chosen.is_empty() { T::value_variants().to_vec() } else { chosen }
}

fn memory(text: &str) -> Result<u64, &'static str> {
    let bytes = text.parse().ok().map(|ByteSize(bytes)| bytes);
    bytes.filter(|it| (64 << 20..=1 << 40).contains(it)).ok_or("expected a size from 64MiB to 1TiB")
}

fn program(text: &str) -> std::io::Result<PathBuf> {
    std::fs::canonicalize(text)
}
