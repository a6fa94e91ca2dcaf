//! The running replica: sockets, threads and clocks around the core, and the ports that callers use.

pub(crate) mod api;
pub(crate) mod callers;
pub(crate) mod console;
pub(crate) mod journal;
pub(crate) mod metrics;
pub(crate) mod monitor;
pub(crate) mod queue_settings;
pub(crate) mod runtime;
