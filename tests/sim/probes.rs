//! Probes count how often a run took each path. Some seed of every CI run must take each rare one, or the checks that depend on
//! it prove nothing.

use std::collections::BTreeMap;

/// Counts by name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Probes(BTreeMap<&'static str, u64>);

/// What replicas that keep the rules never do to each other.
const NEVER: [&str; 6] = [
    "beyond_window",
    "conflicting_numberings",
    "datagrams_of_rivals",
    "foreign_names",
    "impossible_views",
    "unreadable_payloads",
];

/// What happens to a whole run now and then.
const OF_WORLDS: [&str; 59] = [
    "answer_waits_for_body",
    "asked_again_elsewhere",
    "asked_again_while_under_way",
    "bodies_checked",
    "bodies_left_to_others",
    "body_file_cut_short",
    "body_file_without_room",
    "body_files_merged",
    "body_files_tidied",
    "body_late_or_gone",
    "body_lent_from_file",
    "body_lost",
    "body_read_for_answer",
    "broken_for_good",
    "copy_not_kept",
    "copy_without_all_bodies",
    "crash_between_effects",
    "crash_while_copying",
    "crash_while_syncing",
    "datagram_refused",
    "disk_decayed",
    "disk_failed",
    "disk_hangs",
    "disk_hangs_for_good",
    "disk_made_up_for",
    "disk_put_back",
    "disk_rotten",
    "disk_rotten_and_found_out",
    "disk_wiped",
    "durable_write_lost",
    "entries_dropped_by_record",
    "left_in_order",
    "left_though_needed",
    "log_replaced",
    "log_rewritten",
    "outlived",
    "push_refused_for_disks",
    "replacement_cut_short",
    "replica_paused",
    "snapshot_at_cut",
    "snapshot_at_cut_over_damage",
    "snapshot_at_cut_with_undelivered",
    "snapshot_cut_short",
    "snapshot_for_space",
    "snapshot_made",
    "snapshot_of_damage",
    "snapshot_of_image",
    "snapshot_without_room",
    "state_hashed",
    "storage_full",
    "storage_full_at_sync",
    "stutters",
    "tail_sequence_lost",
    "tidying_cut_short",
    "torn_tail_cut",
    "unteachable",
    "withholds",
    "write_misdirected",
    "writes_lost_in_crash",
];

impl Probes {
    /// With the paths that only the world sees.
    pub(crate) fn of_worlds() -> Self {
        Self(OF_WORLDS.map(|name| (name, 0)).into())
    }

    /// One more.
    pub(crate) fn hit(&mut self, name: &'static str) {
        self.add(name, 1);
    }

    /// Adds a count. Even 0 registers the probe.
    pub(crate) fn add(&mut self, name: &'static str, count: u64) {
        *self.0.entry(name).or_default() += count;
    }

    /// It does not count in this run.
    pub(crate) fn forget(&mut self, name: &str) {
        self.0.remove(name);
    }

    /// How often.
    pub(crate) fn of(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    /// All that are known.
    pub(crate) fn each(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.0.iter().map(|(name, count)| (*name, *count))
    }

    /// The probes that had to be reached and were not.
    pub(crate) fn missed(&self) -> Vec<&'static str> {
        self.each()
            .filter(|(name, count)| *count == 0 && !NEVER.contains(name))
            .map(|(name, _)| name)
            .collect()
    }

    /// The probes that must never be reached and were.
    pub(crate) fn forbidden(&self) -> Vec<&'static str> {
        NEVER.into_iter().filter(|name| self.of(name) > 0).collect()
    }
}
