//! What tells a command to stop.

pub(super) mod signals;
pub(super) mod stdin;
