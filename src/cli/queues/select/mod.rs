//! Finds the jobs or queues that a command means, and changes many of them at once.

pub(super) mod bulk;
pub(super) mod flows;
pub(super) mod letters;
pub(super) mod outcome;
pub(super) mod prefix;
pub(super) mod visits;
