//! A replica that lacks what no other has in its log any more: it copies what a member holds.

use bytes::Bytes;
use ftqueue::testing::IntegerOp;
use ftqueue::testing::proto::{QCreateRequest, QSizeRequest};
use tonic_health::pb::health_check_response::ServingStatus;

use super::rounds::rounds;
use crate::cluster::Cluster;
use crate::load::{Load, now};
use crate::long_log::{LongLog, payload};
use crate::tool::until;

const SIZE: usize = 3;
/// The shortest that there are, so that snapshots come soon.
const SETTINGS: [(&str, &str); 1] = [("FTQUEUE_SEGMENT_LENGTH", "65536")];

/// The last segment of a replica's log, and the first that its snapshot does not cover; 0 for none.
fn log_of(cluster: &Cluster, id: usize) -> (u64, u64) {
    let files = std::fs::read_dir(&cluster.replicas[id].data).unwrap();
    let (mut segment, mut snapshot) = (0, 0);
    for file in files {
        let name = file.unwrap().file_name().into_string().unwrap();
        let number =
            |prefix: &str| name.strip_prefix(prefix).and_then(|number| number.parse().ok());
        segment = segment.max(number("log-").unwrap_or(0));
        snapshot = snapshot.max(number("snapshot-").unwrap_or(0));
    }
    (segment, snapshot)
}

#[tokio::test]
async fn one_that_was_away_for_long_copies_what_a_member_holds() {
    let mut cluster = Cluster::start_with(SIZE, &SETTINGS).await;
    let mut load = Load::start(&cluster).await;
    for round in 0..rounds() {
        let away = round % SIZE;
        let present = super::rounds::others(SIZE, away);
        cluster.replicas[away].kill().await;
        let last: Vec<_> = present.iter().map(|id| log_of(&cluster, *id).0).collect();
        let is_past = |(id, last): (&usize, &u64)| log_of(&cluster, *id).1 > last + 1;
        load.works_until("snapshots", now(), |_| present.iter().zip(&last).all(is_past)).await;
        for id in &present {
            // What it had in memory goes.
            cluster.replicas[*id].kill().await;
            cluster.replicas[*id].start_with(&SETTINGS);
            load.goes_on(&present).await;
        }
        let before = cluster.replicas[away].log().matches("installing the copy").count();
        cluster.replicas[away].start_with(&SETTINGS);
        load.goes_on(&cluster.all()).await;
        let after = cluster.replicas[away].log().matches("installing the copy").count();
        assert!(after > before, "r{away} did not copy");
    }
    load.end(&cluster).await;
}

/// How many items are queued where a copy is to take the better part of a second, and how many of them an entry has.
const ITEMS: u64 = 500_000;
const PUSHES: u64 = 100;

/// Queues many items by the log of a replica that is stopped.
fn fill(cluster: &Cluster, id: usize, queue: i64) {
    // The constant is the golden ratio's: numbers that are alike would take less room.
    let scattered = |number: u64| number.wrapping_mul(0x9e37_79b9_7f4a_7c15).cast_signed();
    let push = |number| IntegerOp::Push { queue, item: scattered(number) };
    let entry = |first: u64| Bytes::from(payload((first..first + PUSHES).map(push)));
    LongLog::open(cluster, id).append((0..ITEMS / PUSHES).map(|entries| entry(entries * PUSHES)));
}

/// A replica is killed during its copy, and copies again. Then it is the source of another replica's copy, and there is no
/// majority without that replica.
#[tokio::test]
async fn a_copy_survives_the_kill_of_its_receiver_and_then_of_its_source() {
    let mut cluster = Cluster::start_with(SIZE, &SETTINGS).await;
    let label = QCreateRequest { label: 1, request: None };
    let queue_id = cluster.client(0).await.q_create(label).await.unwrap().into_inner().queue_id;
    let (away, present) = (SIZE - 1, [0, 1]);
    cluster.stop_all().await;
    // One may have begun another view when the first had left.
    while LongLog::open(&cluster, 0).end() != LongLog::open(&cluster, 1).end() {
        cluster.start_all();
        assert!(cluster.all_serve().await, "a port was taken");
        cluster.stop_all().await;
    }
    present.iter().for_each(|id| fill(&cluster, *id, queue_id));
    let without_the_third = [&SETTINGS[..], &[crate::cluster::SHORT_START_WAIT]].concat();
    present.iter().for_each(|id| cluster.replicas[*id].start_with(&without_the_third));
    for id in present {
        cluster.replicas[id].until(ServingStatus::Serving).await;
        until("a snapshot", || log_of(&cluster, id).1 > 0).await;
    }
    for id in present {
        // What it has in memory goes.
        cluster.replicas[id].kill().await;
        cluster.replicas[id].start_with(&SETTINGS);
        cluster.replicas[id].until(ServingStatus::Serving).await;
    }

    let sources = |cluster: &Cluster| -> Vec<usize> {
        let log = cluster.replicas[away].log();
        let begun = log.lines().filter(|line| line.contains("copying from another replica"));
        let source = |line: &str| line.split_once("peer=r")?.1.get(..1)?.parse().ok();
        begun.map(|line| source(line).expect("it says of whom")).collect()
    };
    for copies in 1..=2 {
        let before = sources(&cluster).len();
        cluster.replicas[away].start_with(&SETTINGS);
        until("a copy", || sources(&cluster).len() > before).await;
        if copies == 1 {
            cluster.replicas[away].kill().await;
            let ended = cluster.replicas[away].log().contains("installing the copy");
            assert!(!ended, "the copy had ended when its replica was killed");
        }
    }
    let killed = sources(&cluster).pop().unwrap();
    cluster.replicas[killed].kill().await;
    cluster.replicas[away].until(ServingStatus::Serving).await;
    let other = present[1 - killed];
    assert_eq!(
        sources(&cluster).last(),
        Some(&other),
        "the copy had ended when its source was killed"
    );
    cluster.replicas[killed].start_with(&SETTINGS);
    for id in cluster.all() {
        cluster.replicas[id].until(ServingStatus::Serving).await;
        let size = QSizeRequest { queue_id };
        let size = cluster.client(id).await.q_size(size).await.unwrap().into_inner().size;
        assert_eq!(size, Some(ITEMS), "at r{id}");
    }
}
