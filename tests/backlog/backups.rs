//! A backup holds on to its bodies until it has sent them.

use std::fs::File;
use std::io::Write as _;

use ftqueue::testing::proto::BackupRequest;
use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;

use super::jobs::{Jobs, NONE_FAILS};
use super::{LONG, MIB, Site};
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
