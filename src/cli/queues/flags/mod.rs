//! The flags and values of jobs and queues: how they are read, and how they are worded.

pub(super) mod filter;
pub(super) mod options;
pub(super) mod overrides;
pub(super) mod queue;
pub(super) mod rate;
pub(crate) mod settings;
pub(super) mod values;
pub(super) mod variables;
