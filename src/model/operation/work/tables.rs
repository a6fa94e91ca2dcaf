//! The settings of a queue and the options of an item, one row each: name, type, tag, level, range, refusal.
//!
//! A released row keeps its tag, its range and its default: logs and snapshots depend on them. A new row needs a level that
//! no release has.

use std::sync::Arc;

use super::limits::{
    DEFAULT_ATTEMPTS, DEFAULT_LEASE, HOUR, LATEST, LEASE, LONGEST_DEFAULT_DELAY, MAX_AHEAD,
    MAX_ATTEMPTS, MAX_DELAY, MAX_KEEP, MAX_LIMIT, MAX_NAME,
};
use crate::model::operation::options::options;
use crate::model::types::Level;

options! {
    /// A queue's settings.
    struct Settings;
    /// Changes to [`Settings`]. A setting that is `None` stays as it is.
    struct SettingChanges {
        /// Whether it hands out nothing.
        paused: bool = false, 1, V0_2, 0..=1, "paused" "is neither true nor false";
        /// The lease of a receive that names none, in seconds.
        lease: u32 = DEFAULT_LEASE, 2, V0_2, LEASE, "lease_duration" "is out of its range: 1 s to 12 h";
        /// After how many failed attempts an item is dead; 0 for never.
        max_attempts: u32 = DEFAULT_ATTEMPTS, 3, V0_2, 0..=MAX_ATTEMPTS,
            "max_attempts" "is more than 1000000; 0 stands for no limit";
        /// The most items, in all states; 0 for no limit.
        max_items: u64 = 0, 4, V0_3, 0..=MAX_LIMIT, "policy.max_items" "is 2^48 or more; 0 stands for no limit";
        /// The most bytes of bodies and headers, in all states; 0 for no limit.
        max_bytes: u64 = 0, 5, V0_3, 0..=MAX_LIMIT, "policy.max_bytes" "is 256 TiB or more; 0 stands for no limit";
        /// The most items that are leased at once; 0 for no limit.
        max_leased: u32 = 0, 6, V0_3, 0..=u32::MAX, "policy.max_leased" "is too great";
        /// The most hand-outs in `rate_period`; 0 for no limit. A change that gives no period sets it to an hour.
        max_per_period: u32 = 0, 7, V0_3, 0..=u32::MAX, "policy.max_per_hour" "is too great";
        /// The most items of one group that are leased at once; 0 for no limit.
        max_leased_per_group: u32 = 1, 8, V0_3, 0..=u32::MAX, "policy.max_leased_per_group" "is too great";
        /// The delay after the first failed attempt, in seconds. It doubles with each further one.
        retry_delay: u32 = 1, 9, V0_3, 1..=MAX_DELAY, "policy.retry_delay" "is out of its range: 1 s to 12 h";
        /// Where the doubling stops, in seconds.
        max_retry_delay: u32 = LONGEST_DEFAULT_DELAY, 10, V0_3, 1..=MAX_DELAY,
            "policy.max_retry_delay" "is out of its range: 1 s to 12 h";
        /// Whether a retry delay grows by up to half.
        retry_jitter: bool = false, 11, V0_3, 0..=1, "policy.retry_jitter" "is neither true nor false";
        /// How long a key stays taken after its ack, in seconds. With 0 it is taken only while its item waits.
        keep_keys: u32 = 0, 12, V0_3, 0..=MAX_KEEP, "policy.keep_keys" "is out of its range: 0 s to 366 days";
        /// How long a dead item stays, in seconds; 0 for ever.
        keep_dead: u32 = 0, 13, V0_3, 0..=MAX_KEEP, "policy.keep_dead" "is out of its range: 0 s to 366 days";
        /// The period of `max_per_period`, in seconds.
        rate_period: u32 = HOUR, 14, V0_4, 1..=MAX_KEEP,
            "policy.rate.period" "must be whole seconds, from 1 s to 366 days";
        /// How long after its push an item is removed, in seconds; 0 for never.
        max_age: u32 = 0, 15, V0_4, 0..=MAX_KEEP, "policy.max_age" "is out of its range: 0 s to 366 days";
        /// After how many seconds without a receive the queue is deleted; 0 for never.
        max_idle: u32 = 0, 16, V0_4, 0..=MAX_KEEP, "policy.max_idle" "is out of its range: 0 s to 366 days";
        /// How long a key is taken after its push, in seconds. Unless it is 0, nothing else takes a key.
        key_window: u32 = 0, 17, V0_4, 0..=MAX_KEEP, "policy.key_window" "is out of its range: 0 s to 366 days";
        /// The most hand-outs of one group in `group_period`; 0 for no limit.
        max_per_group: u32 = 0, 18, V0_5, 0..=u32::MAX, "policy.rate_per_group.count" "is too great";
        /// The period of `max_per_group`, in seconds.
        group_period: u32 = HOUR, 19, V0_5, 1..=MAX_KEEP,
            "policy.rate_per_group.period" "must be whole seconds, from 1 s to 366 days";
        /// Whether a job that wakes is exempt from `max_per_group`.
        exempt_wakes: bool = false, 20, V0_6, 0..=1, "policy.exempt_wakes" "is neither true nor false";
        /// Whether children need a caller that can read the queue, until the upgrade from 0.6.0 has finished. No call sets it.
        private_results: bool = false, 21, V0_6, 0..=1, "policy.private_results" "is neither true nor false";
        /// Whether the caller that named the dead queue could have saved checkpoints there.
        trusts_dead_queue: bool = true, 22, V0_6, 0..=1, "policy.dead_queue" "is neither true nor false";
        /// Whether the job history keeps the start of each finished job's body. Only the recorder reads it.
        keep_arguments: bool = false, 23, V0_6, 0..=1, "policy.keep_arguments" "is neither true nor false";
        /// How many of `max_per_period` can follow each other at once; 0 to spread them evenly.
        burst: u32 = 0, 24, V0_6, 0..=u32::MAX, "policy.rate.burst" "is too great";
        /// The same for `max_per_group`.
        group_burst: u32 = 0, 25, V0_6, 0..=u32::MAX, "policy.rate_per_group.burst" "is too great";
        /// Whether a caller has set `max_attempts` to its default, so that it caps the attempts of tasks. Unless a change gives it, it follows from `max_attempts`.
        caps_attempts: bool = false, 26, V0_6, 0..=1, "max_attempts" "is neither true nor false";
    }
}

options! {
    /// What a push says of an item besides its headers and body.
    ///
    /// `delay` and `ttl` stay as the caller gave them, and count from the item's push time. So a retry has the same hash.
    struct ItemOptions {
        /// Groups take turns, and each has a limit on its leases.
        group: Arc<str>, 1, V0_3, 1..=MAX_NAME, "group" "is longer than 100 bytes";
        /// How long after its push it is due, in milliseconds.
        delay: u64, 2, V0_3, 1..=MAX_AHEAD, "delay" "is out of its range: 0 s to 366 days";
        /// When it is due, in milliseconds since 1970. It wins over `delay`.
        due_time: u64, 3, V0_3, 0..=LATEST, "due_time" "is before 1970, or more than 366 days ahead";
        /// Higher ones are handed out first. The default is 0.
        priority: i32, 4, V0_3, -9..=9, "priority" "is out of its range: -9 to 9";
        /// It is skipped while this key is taken.
        key: Arc<str>, 5, V0_3, 1..=MAX_NAME, "key" "is longer than 100 bytes";
        /// How long after its due time, or else its push, it expires, in milliseconds.
        ttl: u64, 6, V0_3, 1..=MAX_AHEAD, "ttl" "is out of its range: 1 ms to 366 days";
        /// Whether it replaces a waiting item that has its key and this option too. It is true or absent.
        replace: bool, 7, V0_4, 1..=1, "replace" "is not true";
        /// The topic to which it was published.
        topic: Arc<str>, 8, V0_4, 1..=MAX_NAME, "topic" "is longer than 100 bytes";
        /// It shares its key only with items of this scope, or of none.
        key_scope: Arc<str>, 9, V0_6, 1..=MAX_NAME, "key_scope" "is longer than 100 bytes";
        /// How long after its push it is removed, in milliseconds.
        max_age: u64, 10, V0_6, 1_000..=MAX_AHEAD, "max_age" "is out of its range: 1 s to 366 days";
        /// Its task's `keep_keys`, in seconds. It counts only in a queue that keeps no keys by itself.
        keep_key: u32, 11, V0_7, 1..=MAX_KEEP, "keep_key" "is out of its range: 0 s to 366 days";
        /// Likewise its task's `key_window`, which wins over that.
        key_window: u32, 12, V0_7, 1..=MAX_KEEP, "key_window" "is out of its range: 0 s to 366 days";
        /// Whether its task has a failure handler, also if its queue does not know that yet. It is true or absent.
        on_failure: bool, 13, V0_7, 1..=1, "on_failure" "is not true";
        /// How long after the push of its first version it is due at the latest, in milliseconds.
        max_delay: u64, 14, V0_7, 1..=MAX_AHEAD, "max_delay" "is out of its range: 1 ms to 366 days";
    }
}

impl Settings {
    /// How long a key is kept, in seconds: after its push with a window, or else after its ack.
    pub(crate) fn key_time(&self) -> u32 {
        if self.key_window > 0 { self.key_window } else { self.keep_keys }
    }

    /// Whether the queue has a rate, or its groups do.
    pub(crate) fn has_rate(&self) -> bool {
        self.max_per_period > 0 || self.max_per_group > 0
    }

    /// Whether `max_attempts` is only the default, which a task's own can exceed.
    pub(crate) fn has_default_attempts(&self) -> bool {
        self.max_attempts == DEFAULT_ATTEMPTS && !self.caps_attempts
    }

    /// Whether an ack keeps its item's key.
    pub(crate) fn keeps_acked_keys(&self) -> bool {
        self.keep_keys > 0 && self.key_window == 0
    }
}

impl SettingChanges {
    /// The same with what they imply: a rate's count resets the other parts of that rate.
    pub(crate) fn completed(&self, level: Level) -> Self {
        let caps_attempts = self.max_attempts.filter(|_| level >= Level::V0_6);
        Self {
            rate_period: self.rate_period.or_else(|| self.max_per_period.and(Some(HOUR))),
            burst: self.burst.or_else(|| self.max_per_period.and(Some(0))),
            group_burst: self.group_burst.or_else(|| self.max_per_group.and(Some(0))),
            caps_attempts: self.caps_attempts.or_else(|| Some(caps_attempts? == DEFAULT_ATTEMPTS)),
            ..*self
        }
    }
}

impl ItemOptions {
    /// When `max_age` removes an item with this push time. It has no effect beside a time to live.
    pub fn removal(&self, push_time: u64) -> Option<u64> {
        Some(push_time.saturating_add(self.max_age.filter(|_| self.ttl.is_none())?))
    }

    /// When an item with this push time is due, if it waits for a time. All are milliseconds since 1970.
    pub fn due(&self, push_time: u64) -> Option<u64> {
        self.due_after(push_time, push_time)
    }

    /// The same for a version whose first one was pushed at `first_push`.
    pub fn due_after(&self, first_push: u64, push_time: u64) -> Option<u64> {
        let due = self.due_time.or_else(|| Some(push_time.saturating_add(self.delay?)))?;
        Some(self.max_delay.map_or(due, |most| due.min(first_push.saturating_add(most))))
    }

    /// When an item with this push time expires, if it does.
    pub fn expiry(&self, push_time: u64) -> Option<u64> {
        Some(self.due(push_time).unwrap_or(push_time).saturating_add(self.ttl?))
    }

    /// The same for a version whose first one was pushed at `first_push`. One that is overdue at its push still gets its whole time.
    pub fn expiry_after(&self, first_push: u64, push_time: u64) -> Option<u64> {
        let due = self.due_after(first_push, push_time).unwrap_or(push_time);
        let earliest = self.due(push_time).unwrap_or(push_time).min(push_time);
        Some(due.max(earliest).saturating_add(self.ttl?))
    }
}
