//! The settings of a queue and the options of an item, one row each: name, type, tag, level, range, refusal.
//!
//! A released row keeps its tag, its range and its default: logs and snapshots depend on them. A new row needs a level that
//! no release has. The rows for tests take each type through logs and snapshots.

use super::limits::{DEFAULT_ATTEMPTS, DEFAULT_LEASE, LEASE};
use crate::operation::options::options;

options! {
    /// What can be set of a queue.
    struct Settings;
    /// Changes to [`Settings`]. A setting that is `None` stays as it is.
    struct SettingChanges {
        /// Whether it hands out nothing.
        paused: bool = false, 1, WORK, 0..=1, "paused" "is neither true nor false";
        /// The lease of a receive that names none, in seconds.
        lease: u32 = DEFAULT_LEASE, 2, WORK, LEASE, "lease_duration" "is out of its range: 1 s to 12 h";
        /// After how many failed attempts an item is dead; 0 for never.
        max_attempts: u32 = DEFAULT_ATTEMPTS, 3, WORK, 0..=1_000_000,
            "max_attempts" "is more than 1000000; 0 stands for no limit";

        /// For tests.
        #[cfg(test)]
        test_count: u64 = 5, 255, HIGHEST, 1..=u64::MAX, "test_count" "is 0";
    }
}

options! {
    /// What a push says of an item besides its headers and body.
    struct ItemOptions {
        /// For tests.
        #[cfg(test)]
        test_number: i32, 254, HIGHEST, -9..=9, "test_number" "is out of its range: -9 to 9";
        /// For tests.
        #[cfg(test)]
        test_text: std::sync::Arc<str>, 255, HIGHEST, 1..=3, "test_text" "must have 1 to 3 bytes";
    }
}
