//! What the page says of memory, disk and bodies.

use std::fmt;

use super::queues::whole;
use super::writer::Families;
use crate::server::runtime::Usage;

/// Writes how full the replica is, and how far its long tasks are.
pub(super) fn of_usage(usage: &Usage, families: &mut Families<'_>) -> fmt::Result {
    for (name, help, value) in [
        (
            "memory_limit_bytes",
            "The memory that this replica may use: --memory, or its default",
            usage.memory,
        ),
        (
            "disk_size_bytes",
            "The size of the data directory's file system; 0 until it is known",
            usage.disk_size,
        ),
        ("disk_free_bytes", "The space that is free there", usage.disk_free),
        (
            "disk_reserve_bytes",
            "When ftqueue_disk_free_bytes falls below this, the disk is short",
            usage.disk_reserve,
        ),
        (
            "disk_short",
            "Whether the disk is short: 1 or 0. If 1, the replica leaves the view, or pushes are refused as STORAGE_FULL",
            usage.disk_is_short.into(),
        ),
        (
            "body_bytes",
            "The size of all bodies that are long enough to be kept in files",
            usage.body_bytes,
        ),
        (
            "loose_body_bytes",
            "The part of ftqueue_body_bytes that is in memory and in no such file yet",
            usage.loose_bytes,
        ),
        (
            "missing_bodies",
            "Bodies that this replica lacks, after a copy or damage. It fetches them from the others",
            usage.missing_bodies,
        ),
        ("missing_body_bytes", "The size of the missing bodies", usage.missing_bytes),
        (
            "lost_bodies",
            "Missing bodies that no replica has: their jobs must be sent again",
            usage.lost_bodies,
        ),
    ] {
        families.gauge(name, help, whole(value))?;
    }
    let tasks = [
        ("copy", usage.copy_percent),
        ("snapshot", usage.snapshot_percent),
        ("backup", usage.backup_percent),
        ("check", usage.check_percent),
    ];
    families.ratios(
        "progress_ratio",
        "How far a copy, a snapshot, a backup or a check of bodies is, from 0 to 1; absent unless it is in progress",
        tasks
            .into_iter()
            .filter_map(|(task, percent)| Some(([("task", task)], f64::from(percent?) / 100.0))),
    )
}
