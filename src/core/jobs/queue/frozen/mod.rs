//! Where releases before 0.6.0 differ in a detail that no life cycle of theirs could take over. Each function is false for
//! every level that is served, so a reader of today's code can skip its branch. Only old logs and snapshots reach that.
//!
//! **Never change what this folder does.** `operations/frozen` has the larger differences.

use super::digest::Digest;
use crate::model::types::Level;

/// No slot of a rate knows its lease, so no delivery gives one back.
pub(super) fn has_anonymous_slots(level: Level) -> bool {
    level < Level::V0_6
}

/// After a change of a queue's rate, the slot for its fraction can get the tick of the last one.
pub(super) fn reuses_ticks_of_slots(level: Level) -> bool {
    level < Level::V0_6
}

/// A change of `rate_per_group` frees the slots of all groups.
pub(super) fn frees_slots_of_groups(level: Level) -> bool {
    level < Level::V0_6
}

/// A kept key does not tell whether its job had `replace`.
pub(super) fn marks_no_versions(level: Level) -> bool {
    level < Level::V0_6
}

/// A child does not pay ahead for what it can save.
pub(super) fn prepays_nothing(level: Level) -> bool {
    level < Level::V0_6
}

/// Saved state counts in any queue.
pub(super) fn has_no_homes(level: Level) -> bool {
    level < Level::V0_6
}

/// Cleaning takes from the budget of leases and delays.
pub(super) fn has_one_budget(level: Level) -> bool {
    level < Level::V0_5
}

/// A schedule does not count its skipped firings.
pub(super) fn counts_no_skips(level: Level) -> bool {
    level < Level::V0_4
}

/// A part of a snapshot has only one record.
pub(super) fn writes_single_records(level: Level) -> bool {
    level < Level::V0_4
}

/// No two jobs have one long body.
pub(super) fn shares_no_bodies(level: Level) -> bool {
    level < Level::V0_4 // Topics came with that release.
}

/// Snapshots and digests leave out the level, because the state implies it.
pub(super) fn implies_level(level: Level) -> bool {
    level <= Level::V0_2
}

impl Digest {
    /// [`Self::add_hash_of`], as a state of this level has it.
    pub(super) fn add_long(&mut self, bytes: &[u8], level: Level) {
        if level >= Level::V0_3 { self.add_hash_of(bytes) } else { self.add_bytes(bytes) }
    }
}
