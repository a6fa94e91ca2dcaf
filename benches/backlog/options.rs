//! The command line.

use std::path::PathBuf;

use clap::Parser;

/// Fill three replicas with jobs of 20 kB, kill them, replace a disk, back up, restore and drain; see benches/README.md
#[derive(Parser)]
pub(crate) struct Options {
    /// The size of the backlog. TMPDIR needs room for three times as much
    #[arg(long, default_value_t = 2.0, value_parser = gigabytes)]
    pub(crate) gigabytes: f64,
    /// How many bytes each replica and each command can allocate
    #[arg(long, default_value_t = 512_000_000, value_parser = clap::value_parser!(u64).range(64 << 20..))]
    pub(crate) memory: u64,
    /// The program to measure
    #[arg(long, env = "FTQ_NEW", default_value = env!("CARGO_BIN_EXE_ftqueue"))]
    pub(crate) new: PathBuf,
    /// Cargo passes this.
    #[arg(long = "bench", hide = true)]
    _bench: bool,
}

fn gigabytes(text: &str) -> Result<f64, &'static str> {
    let gigabytes = text.parse().ok().filter(|it| (0.01..=10_000.0).contains(it));
    gigabytes.ok_or("expected a number from 0.01 to 10000")
}
