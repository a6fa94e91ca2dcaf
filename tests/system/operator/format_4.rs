//! What release 0.3.0 stored opens whole: options, policies, schedules, files of bodies and a changed list of replicas.

use std::time::{Duration, Instant};

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{Batch, CommitRequest, NewItem, ReceiveRequest, RequestName};
use serde_json::{Value, json};

use super::contents::{assert_has, assert_leases_count, contents_of, queues};
use super::released::{RESTORED, Running, SETTINGS, released, time_since, with_backup};
use crate::cluster::{Cluster, LIMIT};
use crate::support::files::copy_folder;
use crate::tool::resume_restored;

/// The directories remember these addresses.
const LIST: &str = "0=127.0.0.1:26140,1=127.0.0.1:26141,3=127.0.0.1:26143";
/// The replicas' clocks show this. A year later, items would expire or come due.
const THEN: &str = "2026-12-28T00:00:00Z";

/// Each replica has every queue, item, body and schedule. Keys, request names, the order and leases still count.
async fn holds_all(cluster: &Cluster) {
    let held = contents_of("format-4");
    for replica in &cluster.replicas {
        let found = queues(&mut QueuesClient::new(replica.channel().await)).await;
        assert_has(&found, &held["queues"], "queues");
    }

    let mut client = QueuesClient::new(cluster.replicas[1].channel().await);
    let commit = |queue: &str, item, request| CommitRequest {
        results: Vec::new(),
        pushes: vec![Batch { queue: queue.into(), items: vec![item], ..Batch::default() }],
        request,
        ..Default::default()
    };
    let once = NewItem { body: "once".into(), priority: -3, ..Default::default() };
    let name = RequestName { client: "fixture-c".into(), number: 1 };
    let again = client.commit(commit("mail", once, Some(name))).await.unwrap().into_inner();
    assert_eq!((&json!(again.ids), again.duplicate), (&held["named"], true));

    for (queue, order) in held["order"].as_object().unwrap() {
        let kept = NewItem { key: "kept".into(), ..Default::default() };
        assert_eq!(client.commit(commit(queue, kept, None)).await.unwrap().into_inner().skipped, 1);

        let all =
            ReceiveRequest { queues: vec![queue.clone()], max_items: 100, ..Default::default() };
        let items = client.receive(all).await.unwrap().into_inner().items;
        assert_eq!(&Value::from_iter(items.iter().map(|item| item.id)), order, "{queue}");
    }
    assert_leases_count(&mut client, &held).await;
}

/// Starts all replicas. Their ports are fixed, so another test can have one for a moment.
async fn start(cluster: &mut Cluster) {
    let behind = time_since(THEN);
    let settings =
        [&SETTINGS[..], &[("FTQUEUE_MEMORY", "64MiB"), ("FTQ_CLOCK_BEHIND", &behind)]].concat();
    let began = Instant::now();
    cluster.start_all_with(&settings);
    while !cluster.all_serve().await {
        assert!(began.elapsed() < 2 * LIMIT, "another program has a port of {LIST}");
        tokio::time::sleep(Duration::from_millis(200)).await;
        for replica in &mut cluster.replicas {
            if replica.ended().is_some() {
                replica.exit_code().await;
                replica.start_with(&settings);
            }
        }
    }
}

/// The ports are fixed, so the two clusters run one after the other.
#[tokio::test]
async fn directories_open_whole() {
    for running in Running::BOTH {
        let mut cluster = Cluster::start_some(3, &[]);
        for (replica, id) in cluster.replicas.iter_mut().zip([0, 1, 3]) {
            (replica.id, replica.members) = (id, LIST.to_owned());
            copy_folder(&released(&format!("format-4/r{id}")), &replica.data);
        }
        let mut cluster = running.of(cluster);
        // The second start reads what this release has written, too.
        start(&mut cluster).await;
        queues(&mut QueuesClient::new(cluster.replicas[0].channel().await)).await;
        cluster.kill_all().await;
        start(&mut cluster).await;
        holds_all(&cluster).await;
    }
}

#[tokio::test]
async fn the_backup_is_restored_whole() {
    let mut cluster = with_backup("format-4");
    cluster.start_all_with(&[RESTORED[0], ("FTQ_CLOCK_BEHIND", &time_since(THEN))]);
    assert!(cluster.all_serve().await, "a port is in use");
    resume_restored(&cluster);
    holds_all(&cluster).await;
}
