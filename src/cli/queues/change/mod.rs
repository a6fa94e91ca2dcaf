//! The commands that change or remove stored jobs, their keys, or whole queues.

pub(super) mod key;
pub(super) mod leases;
pub(super) mod manage;
pub(super) mod moves;
pub(super) mod retry;
pub(super) mod signal;
