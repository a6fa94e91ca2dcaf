//! The commands for settings, schedules, subscriptions and quotas, and for what quotas limit.

pub(super) mod quota;
pub(super) mod schedule;
mod schedule_body;
pub(super) mod settings;
pub(super) mod subscriptions;
pub(super) mod usage;
