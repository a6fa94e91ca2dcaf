//! The simulator's short stories, without its seeds: they are quick also without optimisation. `sim/story.rs` explains them.

#[allow(dead_code, unused_imports, reason = "the seeds use the rest of the simulator")]
#[path = "sim"]
mod sim {
    pub(crate) mod carrier;
    pub(crate) mod check;
    pub(crate) mod disk;
    pub(crate) mod flows;
    pub(crate) mod jobs;
    pub(crate) mod network;
    pub(crate) mod options;
    pub(crate) mod probes;
    pub(crate) mod random;
    pub(crate) mod sqs;
    pub(crate) mod story;
    pub(crate) mod threads;
    pub(crate) mod topics;
    pub(crate) mod trace;
    pub(crate) mod workers;
    pub(crate) mod workload;
    pub(crate) mod world;
}

use sim::*;
