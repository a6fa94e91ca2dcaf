//! The meaning of the bytes that the protocol orders: queues, jobs and schedules.

pub(crate) mod cron;
pub(crate) mod packed;
pub(crate) mod queue;
pub(crate) mod service;
pub(crate) mod tree;
