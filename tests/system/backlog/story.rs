//! A backlog from its first push to the return of its disk space.

use super::{LONG, MEMORY, MIB, Site};
use crate::support::backlog::jobs::{Fails, Jobs, NONE_FAILS};

/// Whatever held all bodies at once would die of its cap: a snapshot, a start, a copy, a backup or a restore.
#[tokio::test]
async fn a_backlog_of_three_times_the_memory_survives_kills_a_new_disk_and_a_restore() {
    let count = 3 * MEMORY as usize / LONG;
    let (mut site, jobs) = Site::with_backlog(count).await;
    site.restart().await;
    site.lose_disk(2).await;
    site.start(2);
    site.until_serves(2).await;
    site.back_up(2, &site.backup_file()).await;
    site.restore_all().await;
    jobs.drain(NONE_FAILS).await;
    site.kill_all().await;
}

#[tokio::test]
async fn dead_jobs_do_not_pin_their_files() {
    const FAILS: Fails = |job| job % 1_000 == 500;
    let mut site = Site::small(3);
    site.start_all().await;
    // So short that every file has a dead job.
    let jobs = Jobs::new(site.calls(), "backlog", 500);
    jobs.push(40_000).await.unwrap();
    site.until_bodies_reach(0, 12 * MIB + 1).await;
    jobs.drain(FAILS).await;
    for id in site.cluster.all() {
        // Up to four segments of garbage can stay.
        site.until_bodies_take(id, 6 * MIB).await;
    }
    site.restart().await;
    for id in site.cluster.all() {
        jobs.through(site.calls_at(&[id])).compare_dead().await;
    }
}
