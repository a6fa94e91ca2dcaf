//! The commands that show queues, jobs and workers, and change nothing.

pub(super) mod events;
pub(super) mod list;
pub(super) mod peek;
pub(super) mod search;
pub(super) mod tasks;
pub(super) mod timeline;
pub(super) mod workers;
