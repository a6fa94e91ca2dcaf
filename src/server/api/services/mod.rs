//! The gRPC services besides `Queues`.

mod actions;
pub(super) mod admin;
pub(super) mod backup;
mod events;
pub(super) mod health;
pub(super) mod integers;
pub(super) mod last_backup;
pub(super) mod monitor;
mod quotas;
pub(super) mod reflection;
mod replicas;
mod search;
mod spare;
