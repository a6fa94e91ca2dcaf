//! What several commands ask the cluster, and how they word the response.

pub(super) mod actions;
pub(super) mod keys;
pub(super) mod merge;
pub(crate) mod motion;
pub(super) mod names;
pub(crate) mod schedules;
pub(super) mod subscriptions;
pub(super) mod workers;
