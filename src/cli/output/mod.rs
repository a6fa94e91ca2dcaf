//! Formats that several commands print.

pub(super) mod paste;
pub(super) mod progress;
pub(super) mod record;
pub(super) mod screen;
pub(super) mod utc;
