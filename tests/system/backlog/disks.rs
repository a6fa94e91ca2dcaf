//! Bodies that fill small disks. Needs root.

use tempfile::TempDir;

use super::{LONG, Site};
use crate::support::backlog::jobs::{Jobs, NONE_FAILS};
use crate::support::backlog::site::until;
use crate::support::skip::skip;
use crate::tmpfs::Tmpfs;

/// Its reserve is smaller than the pushes that the producers have in progress.
const DISK: usize = 32 << 20;
/// So many jobs take all of a disk.
const TOO_MANY: usize = DISK / LONG;

/// Three replicas, of which some have a small disk.
struct Small {
    site: Site,
    jobs: Jobs,
    // After the site: a replica must end before its disk goes.
    disks: Vec<Tmpfs>,
    _directory: TempDir,
}

impl Small {
    /// None if nothing can be mounted.
    async fn start(with_small_disks: &[usize]) -> Option<Self> {
        let (directory, mut disks) = (tempfile::tempdir().unwrap(), Vec::new());
        let mut site = Site::small(3);
        for &id in with_small_disks {
            let disk = Tmpfs::mount(&directory.path().join(id.to_string()), &DISK.to_string());
            let not_run = |why| skip(&format!("no small disk can be mounted here: {why}"));
            let disk = disk.map_err(not_run).ok()?;
            site.cluster.replicas[id].data = disk.root().join("data");
            disks.push(disk);
        }
        site.start_all().await;
        let jobs = Jobs::new(site.calls(), "backlog", LONG);
        Some(Self { site, jobs, disks, _directory: directory })
    }
}

#[tokio::test]
async fn all_disks_fill_and_drain_and_pushes_return() {
    let Some(Small { site, jobs, .. }) = &mut Small::start(&[0, 1, 2]).await else { return };
    // The first refusal can come while a snapshot is made. Producers that insist get the room that it frees.
    let held = until("jobs take more than half of the disk", async || {
        let held = jobs.fill("STORAGE_FULL", TOO_MANY).await;
        if held > TOO_MANY / 2 { Ok(held) } else { Err(held) }
    })
    .await;
    site.kill_all().await;
    (0..3).for_each(|id| site.start(id));
    assert_eq!(jobs.counts().await.ready as usize, held);
    // One replica may step aside while the others have room.
    site.back_up_at(&[0, 1, 2], &site.backup_file()).await;

    jobs.drain(NONE_FAILS).await;
    jobs.pushes_return().await;
    // All of the room returns, at every replica.
    for id in site.cluster.all() {
        site.until_bodies_take(id, DISK as u64 / 4).await;
        site.until_serves(id).await;
    }
    jobs.push(TOO_MANY / 4).await.unwrap();
    jobs.drain(NONE_FAILS).await;
    site.kill_all().await;
}

#[tokio::test]
async fn one_small_disk_does_not_stop_the_others() {
    let Some(Small { site, jobs, .. }) = &mut Small::start(&[2]).await else { return };
    let large = jobs.through(site.calls_at(&[0, 1]));
    large.push(TOO_MANY * 3 / 2).await.unwrap();
    site.until_steps_aside(2).await;
    large.drain(NONE_FAILS).await;

    // It can return during the drain, before a snapshot has swept its files. Until then, a few pushes fill its disk again.
    site.until_bodies_take(2, DISK as u64 / 4).await;
    site.until_serves(2).await;
    jobs.through(site.calls_at(&[2])).pass(100).await.unwrap();
    site.kill_all().await;
}

/// Nobody frees the other files. Dead items keep the oldest bodies, so not all of them are garbage.
#[tokio::test]
async fn a_disk_that_is_full_to_the_last_byte_returns_after_a_drain() {
    let Some(Small { site, jobs, disks, .. }) = &mut Small::start(&[2]).await else { return };
    let large = jobs.through(site.calls_at(&[0, 1]));
    jobs.push(TOO_MANY / 3).await.unwrap();
    for is_restarted in [false, true] {
        site.until_bodies_reach(2, DISK as u64 / 5).await;
        disks[0].fill();
        large.push(TOO_MANY / 3).await.unwrap();
        site.until_steps_aside(2).await;
        if is_restarted {
            site.kill(2).await;
            disks[0].fill();
            site.start(2);
        }
        large.drain(|job| job < 5).await;
        site.until_serves(2).await;
        jobs.through(site.calls_at(&[2])).compare_dead().await;
        disks[0].make_space();
        site.until_bodies_take(2, DISK as u64 / 4).await;
        jobs.push(TOO_MANY / 3).await.unwrap();
    }
    jobs.drain(NONE_FAILS).await;
    site.kill_all().await;
}
