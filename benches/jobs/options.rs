//! The command line.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};

/// Measures what options of items and riding acks cost or gain, and what growth costs.
#[derive(Parser)]
pub(crate) struct Options {
    /// What to measure; by default all, but `plain` only with --other
    pub(crate) cases: Vec<Case>,

    /// The server of an earlier commit, for the case `plain`
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) other: Option<PathBuf>,

    /// How many items, groups or keys a queue holds in a comparison; how many queues `pauses` makes; how many children `flow` has. A round of `children` has a twentieth
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1_000..))]
    pub(crate) items: u32,

    /// How often each side of a comparison is measured
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) rounds: u32,

    /// How long one measurement takes
    #[arg(long, default_value = "1s", value_parser = humantime::parse_duration)]
    pub(crate) time: Duration,

    /// How many jobs a worker of `children` and `flow` runs at a time
    #[arg(long, default_value_t = 64)]
    pub(crate) parallel: usize,

    /// Be a worker of `flow` at these endpoints
    #[arg(long, hide = true)]
    pub(crate) work_for: Option<String>,

    /// `cargo bench` passes this
    #[arg(long, hide = true)]
    bench: bool,
}

#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum Case {
    Plain,
    Riding,
    Delayed,
    Groups,
    Keys,
    Sqs,
    Hashes,
    Tasks,
    Children,
    Flow,
    Items,
    Queues,
    Leases,
    Parked,
    Drain,
    Pauses,
    Cascade,
}
