//! When a write counts as durable.

use std::fmt;

use clap::ValueEnum;

/// When a write counts as durable, so that it may be acked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub(crate) enum Durability {
    /// Once the disk has it: an answered call survives a power loss of all replicas
    Fsync,
    /// Once the operating system has it. The disk follows within 100 ms, and a power loss can take it back. If a replica is
    /// not shut down cleanly, its disk counts as lost, and it recovers from the others. If that happens to a majority at the
    /// same time, the cluster stands still until you run `ftqueue recover --accept-loss`
    Async,
}

impl fmt::Display for Durability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Fsync => "fsync",
            Self::Async => "async",
        })
    }
}
