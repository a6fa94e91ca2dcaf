//! All that the simulator runs: the protocol, the jobs that it orders, and their storage.

pub(crate) mod blocks;
pub(crate) mod config;
pub(crate) mod counters;
pub(crate) mod jobs;
pub(crate) mod messages;
pub(crate) mod panics;
pub(crate) mod planted;
pub(crate) mod replica;
pub(crate) mod storage;
