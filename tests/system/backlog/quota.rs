//! Limits of a disk that its file system does not report.

use std::process::Command;

use ftqueue::NewJob;

use super::{LONG, MIB, SHORT, Site, until};
use crate::support::backlog::jobs::{Jobs, NONE_FAILS};
use crate::support::backlog::site::bytes_in;
use crate::tool::{endpoints, run};

/// Few kernels for tests have quotas, so a preloaded library imitates one.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[tokio::test]
async fn status_shows_a_disk_as_full_whose_quota_is_used_up() {
    let folder = tempfile::tempdir().unwrap();
    let library = folder.path().join("quota.so");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/system/backlog/quota.c");
    let flags = ["-shared", "-fPIC", "-DQUOTA=100000", source, "-o"];
    assert!(Command::new("cc").args(flags).arg(&library).status().unwrap().success());
    let mut site = Site::small(1);
    site.settings.push(("LD_PRELOAD", library.to_str().unwrap().to_owned().leak()));
    site.start_all().await;

    let jobs = Jobs::new(site.calls(), "backlog", SHORT);
    // The push that meets the quota waits for room.
    let pushes = tokio::spawn(async move { jobs.push(10_000).await });
    site.until_steps_aside(0).await;
    pushes.abort();
    until("status says 100 %", async || {
        let percent = site.usage(0)["disk_full_percent"].take();
        if percent == 100 { Ok(()) } else { Err(percent) }
    })
    .await;
    let status = run(&["status", "--endpoints", &endpoints(&site.cluster)]).out;
    assert!(status.contains("--disk-quota"), "{status}");
}

#[tokio::test]
async fn pushes_are_refused_before_a_given_quota_and_workers_go_on() {
    const QUOTA: u64 = 48 * MIB;
    let mut site = Site::small(3);
    site.settings.push(("FTQUEUE_DISK_QUOTA", "48MiB"));
    site.start_all().await;
    let jobs = Jobs::new(site.calls(), "backlog", LONG);
    let held = jobs.fill("STORAGE_FULL", QUOTA as usize / LONG).await;
    assert!(held * LONG > QUOTA as usize / 3, "only {held} jobs fit");
    for id in site.cluster.all() {
        assert_eq!(site.usage(id)["disk_size_bytes"], QUOTA);
        assert!(bytes_in(site.data(id)) <= QUOTA, "r{id} exceeds its quota");
    }
    jobs.drain(NONE_FAILS).await;
    jobs.pushes_return().await;
}

#[tokio::test]
async fn workers_drain_a_backlog_that_is_larger_than_a_new_quota() {
    let (mut site, jobs) = Site::with_backlog(64 * MIB as usize / LONG).await;
    site.settings.push(("FTQUEUE_DISK_QUOTA", "48MiB"));
    site.restart().await;
    site.cluster.replicas[0].until_logged("larger than --disk-quota");
    jobs.fill("STORAGE_FULL", 48 * MIB as usize / LONG).await;
    jobs.drain(NONE_FAILS).await;
    jobs.pushes_return().await;
}

#[tokio::test]
async fn a_lost_disk_recovers_although_the_others_have_used_some_of_their_reserve() {
    let mut site = Site::small(3);
    site.settings.push(("FTQUEUE_DISK_QUOTA", "100MiB"));
    site.start_all().await;
    let jobs = Jobs::new(site.calls(), "backlog", LONG);
    jobs.fill("STORAGE_FULL", 100 * MIB as usize / LONG).await;
    // Small queues and follow-ups can fill the disks as far.
    site.settings.push(("FTQUEUE_DISK_QUOTA", "95MiB"));
    site.restart().await;
    site.lose_disk(1).await;
    site.start(1);
    site.until_serves(1).await;
    site.kill(0).await;
    jobs.drain(NONE_FAILS).await;
}

#[tokio::test]
async fn a_purge_of_one_tenant_frees_a_full_disk_whose_reserve_is_large() {
    let mut site = Site::small(1);
    site.settings.push(("FTQUEUE_DISK_QUOTA", "100MiB"));
    site.start_all().await;
    // These stay in the state, so the reserve for its snapshots exceeds a sixth of the disk.
    Jobs::new(site.calls(), "short", SHORT).push(25_000).await.unwrap();
    let client = crate::incidents::client_of(&site.cluster);
    let tenants = || ["a", "b", "c", "d"].map(|it| NewJob::new("x".repeat(LONG)).group(it));
    // Each snapshot frees the log, and so makes room for some more.
    for _ in 0..3 {
        while client.send_jobs("long", tenants()).await.is_ok() {}
        site.restart().await;
    }
    let full = site.body_bytes(0);
    let purge =
        ["purge", "long", "--group", "a", "--yes", "--endpoints", &endpoints(&site.cluster)];
    assert_eq!(run(&purge).exit, 0);
    site.until_bodies_take(0, full / 8 * 7).await;
    until("pushes return", async || client.send_jobs("long", tenants()).await.map_err(drop)).await;
}
