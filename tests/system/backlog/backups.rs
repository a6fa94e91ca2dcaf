//! Backups beside workers, purges, damage and replicas that come and go.

use std::fs::File;
use std::io::Write as _;

use ftqueue::testing::proto::BackupRequest;
use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;

use super::damage::damage;
use super::{LONG, MIB, Site, until};
use crate::support::backlog::jobs::{Jobs, NONE_FAILS};
use crate::support::backlog::ledger::Fate;
use crate::tool::{endpoints, run};

#[tokio::test]
async fn a_purge_during_a_slow_backup_takes_nothing_from_it() {
    // Far more than fits into the buffers between the replica and a caller that does not read.
    let (mut site, jobs) = Site::with_backlog(2_000).await;
    let mut admin = FtQueueAdminClient::new(site.cluster.replicas[0].channel().await);
    let mut pieces = admin.backup(BackupRequest {}).await.unwrap().into_inner();
    let mut file = File::create(site.backup_file()).unwrap();
    file.write_all(&pieces.message().await.unwrap().unwrap().piece).unwrap();

    let purged = run(&["purge", jobs.queue, "--yes", "--endpoints", &endpoints(&site.cluster)]);
    assert_eq!(purged.exit, 0, "{purged:?}");
    // The source has every reason to delete the files: its log grows by many segments, and the others delete theirs.
    Jobs::new(site.calls_at(&[0]), "later", LONG).pass(500).await.unwrap();
    for id in [1, 2] {
        site.until_bodies_take(id, 6 * MIB).await;
    }
    while let Some(next) = pieces.message().await.unwrap() {
        file.write_all(&next.piece).unwrap();
    }
    site.until_bodies_take(0, 6 * MIB).await;

    site.restore_all().await;
    jobs.drain(NONE_FAILS).await;
}

#[tokio::test]
async fn a_job_with_a_damaged_body_is_finished_during_a_backup() {
    let (mut site, jobs) = Site::with_backlog(2_000).await;
    // So far into the backup that no buffer reaches them.
    let bodies = [1_500, 1_600, 1_700].map(|job| jobs.ledger().body(job));
    damage(&mut site, bodies.each_ref().map(Vec::as_slice)).await;
    let mut admin = FtQueueAdminClient::new(site.cluster.replicas[0].channel().await);
    let mut pieces = admin.backup(BackupRequest {}).await.unwrap().into_inner();
    let mut file = File::create(site.backup_file()).unwrap();
    file.write_all(&pieces.message().await.unwrap().unwrap().piece).unwrap();

    jobs.through(site.calls_at(&[1, 2])).drain(NONE_FAILS).await;
    while let Some(next) = pieces.message().await.unwrap() {
        file.write_all(&next.piece).unwrap();
    }
    // The backup has every job with its body.
    site.restore_all().await;
    jobs.ledger().change(Fate::Acked, Fate::Queued);
    jobs.drain(NONE_FAILS).await;
}

#[tokio::test]
async fn a_backup_waits_for_a_replica_that_rejoins() {
    let (mut site, jobs) = Site::with_backlog(200).await;
    site.lose_disk(0).await;
    site.start(0);
    until("r0 listens", async || site.cluster.replicas[0].health("").await.ok_or(())).await;
    site.back_up(0, &site.backup_file()).await;
    site.restore_all().await;
    jobs.drain(NONE_FAILS).await;
}
