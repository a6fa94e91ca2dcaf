//! The gRPC services besides `Queues`.

pub(super) mod admin;
pub(super) mod backup;
pub(super) mod health;
pub(super) mod integers;
pub(super) mod monitor;
pub(super) mod reflection;
mod replicas;
