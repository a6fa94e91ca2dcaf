//! Starts: of clusters that were down as a whole and come back in any order, with one missing; and of one that has much to
//! read.

use std::time::{Duration, Instant};

use bytes::Bytes;
use ftqueue::testing::proto::QCreateRequest;
use tonic_health::pb::health_check_response::ServingStatus;

use super::rounds::others;
use crate::cluster::{Cluster, LIMIT, Replica};
use crate::load::{Load, now};
use crate::long_log::{LongLog, pushes_and_pops};
use crate::tool::until;

const SIZE: usize = 3;

#[tokio::test]
async fn all_come_back_in_any_order_with_one_missing() {
    let mut cluster = Cluster::start(SIZE).await;
    let mut load = Load::start(&cluster).await;
    for missing in cluster.all() {
        let mut present = others(SIZE, missing);
        for _ in 0..2 {
            cluster.kill_all().await;
            let down = now();
            // The first one alone can do nothing, and says so.
            cluster.replicas[present[0]].start_with(&[crate::cluster::SHORT_START_WAIT]);
            cluster.replicas[present[0]].until(ServingStatus::NotServing).await;
            let alone = now();
            let answered =
                load.calls().within(present[0], down, alone).any(|call| call.succeeded());
            assert!(!answered, "r{} answered alone", present[0]);
            cluster.replicas[present[1]].start_with(&[crate::cluster::SHORT_START_WAIT]);
            load.goes_on(&present).await;
            cluster.replicas[missing].start();
            load.goes_on(&cluster.all()).await;
            present.reverse();
        }
    }
    load.end(&cluster).await;
}

/// Whoever stops a replica that reads a long log does not wait for that.
#[tokio::test]
async fn one_that_is_told_to_stop_while_it_reads_its_log_stops() {
    let mut cluster = Cluster::start(1).await;
    let label = QCreateRequest { label: 1, request: None };
    let queue = cluster.client(0).await.q_create(label).await.unwrap().into_inner().queue_id;
    cluster.stop_all().await;
    LongLog::open(&cluster, 0).append_until(64 << 20, &Bytes::from(pushes_and_pops(queue, 100)));
    let replica = &mut cluster.replicas[0];
    let starts = |replica: &Replica| replica.log().matches("replica starting").count();
    let before = starts(replica);
    replica.start();
    until("a start", || starts(replica) > before).await;
    replica.stop().await;
    assert!(replica.log().contains("stopped before the log was read"), "it was too late");
    // Nothing came of it.
    replica.start();
    until_long_log_is_read(replica).await;
}

/// Waits until the replica serves. The limit is on its processor time, because other tests can take most of the machine.
async fn until_long_log_is_read(replica: &Replica) {
    // The 16 million calls take up to 30 s of a slow core in the tests' build, and half of that in a release build.
    const MOST_WORK: Duration = Duration::from_secs(90);
    let (mut used, mut used_at) = (Duration::ZERO, Instant::now());
    while replica.health("").await != Some(ServingStatus::Serving) {
        let so_far = replica.processor_time();
        if so_far > used {
            (used, used_at) = (so_far, Instant::now());
        }
        assert!(used < MOST_WORK, "the start takes too much work");
        assert!(used_at.elapsed() < LIMIT, "the start hangs");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
