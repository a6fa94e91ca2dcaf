//! What options of items and riding acks cost or gain, as ratios. benches/README.md has the method.

mod cases;
#[allow(dead_code, reason = "shared with the tests")]
#[path = "../../tests/support/cluster/mod.rs"]
mod cluster;
mod compare;
mod site;

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use clap::{Parser, ValueEnum};

/// Measures what options of items and riding acks cost or gain.
#[derive(Parser)]
struct Options {
    /// What to measure; by default all, but `plain` only with --other
    cases: Vec<Case>,

    /// The server of an earlier commit, for the case `plain`
    #[arg(long, value_name = "PROGRAM")]
    other: Option<PathBuf>,

    /// How many items, groups or keys a queue holds
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1_000..))]
    items: u32,

    /// How often each side of a comparison is measured
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,

    /// How long one measurement takes
    #[arg(long, default_value = "1s", value_parser = humantime::parse_duration)]
    time: Duration,

    /// `cargo bench` passes this
    #[arg(long, hide = true)]
    bench: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Case {
    Plain,
    Riding,
    Delayed,
    Groups,
    Keys,
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let (options, begun) = (Options::parse(), Instant::now());
    let chosen = if options.cases.is_empty() { Case::value_variants() } else { &options.cases };
    for case in chosen {
        match (case, &options.other) {
            (Case::Plain, Some(other)) => cases::plain(&options, other).await,
            (Case::Plain, None) => println!("plain jobs: not measured, since --other is not given"),
            (Case::Riding, _) => cases::riding(&options).await,
            (Case::Delayed, _) => cases::delayed(&options).await,
            (Case::Groups, _) => cases::groups(&options).await,
            (Case::Keys, _) => cases::keys(&options).await,
        }
    }
    let repeated = site::REPEATED.load(Ordering::Relaxed);
    println!("the run took {:.0?}; {repeated} calls were refused and repeated", begun.elapsed());
}
