//! What release 0.3.0 stored opens whole: options, policies, schedules, files of bodies and a changed list of replicas.

use std::time::{Duration, Instant, SystemTime};

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{Batch, CommitRequest, NewItem, ReceiveRequest, RequestName};
use serde_json::{Value, json};

use super::contents::{assert_has, assert_leases_count, contents_of, queues};
use super::released::{SETTINGS, released, restored};
use crate::cluster::{Cluster, LIMIT};
use crate::support::files::copy_folder;

/// The directories remember these addresses.
const LIST: &str = "0=127.0.0.1:26140,1=127.0.0.1:26141,3=127.0.0.1:26143";
/// The ids of the items that expire and come due on 2027-12-26, in the queues that have a schedule.
const TIMED: [u64; 2] = [10, 12];

/// From the day before that date, these items change by themselves. Two months later the schedules fire.
fn has_aged() -> bool {
    SystemTime::now() > humantime::parse_rfc3339("2027-12-25T00:00:00Z").unwrap()
}

/// Removes from the queues what the calendar changes.
fn ignore_calendar(queues: &mut Value) {
    let remove = |object: &mut Value, keys: &[&str]| {
        object.as_object_mut().unwrap().retain(|key, _| !keys.contains(&key.as_str()));
    };
    for queue in queues.as_array_mut().unwrap().iter_mut().filter(|it| it["schedules"] != json!([]))
    {
        remove(queue, &["ready", "delayed", "dead", "bytes"]);
        remove(&mut queue["schedules"][0], &["nextTime"]);
        let items = queue["items"].as_array_mut().unwrap();
        items.retain(|item| item["key"] != "leap");
        let is_timed =
            |item: &&mut Value| TIMED.contains(&item["id"].as_str().unwrap().parse().unwrap());
        items.iter_mut().filter(is_timed).for_each(|item| remove(item, &["state", "dueTime"]));
    }
}

/// Each replica has every queue, item, body and schedule. Keys, request names, the order and leases still count.
async fn holds_all(cluster: &Cluster) {
    let (mut held, has_aged) = (contents_of("format-4"), has_aged());
    if has_aged {
        ignore_calendar(&mut held["queues"]);
    }
    for replica in &cluster.replicas {
        let mut found = queues(&mut QueuesClient::new(replica.channel().await)).await;
        if has_aged {
            ignore_calendar(&mut found);
        }
        assert_has(&found, &held["queues"], "queues");
    }

    let mut client = QueuesClient::new(cluster.replicas[2].channel().await);
    let commit = |queue: &str, item, request| CommitRequest {
        pushes: vec![Batch { queue: queue.into(), items: vec![item], topic: String::new() }],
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
        let found = items.iter().filter(|item| item.key != "leap").map(|item| item.id);
        let held = order.as_array().unwrap().iter().map(|id| id.as_u64().unwrap());
        let mut orders: [Vec<u64>; 2] = [found.collect(), held.collect()];
        // Without the expired item, the groups take their turns in another order.
        for order in orders.iter_mut().filter(|_| has_aged) {
            order.retain(|id| !TIMED.contains(id));
            order.sort_unstable();
        }
        assert_eq!(orders[0], orders[1], "{queue}");
    }
    assert_leases_count(&mut client, &held).await;
}

/// Starts all replicas. Their ports are fixed, so another test can have one for a moment.
async fn start(cluster: &mut Cluster) {
    let settings = [&SETTINGS[..], &[("FTQUEUE_MEMORY", "64MiB")]].concat();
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

#[tokio::test]
async fn directories_open_whole() {
    let mut cluster = Cluster::start_some(3, &[]);
    for (replica, id) in cluster.replicas.iter_mut().zip([0, 1, 3]) {
        (replica.id, replica.members) = (id, LIST.to_owned());
        copy_folder(&released(&format!("format-4/r{id}")), &replica.data);
    }
    // The second start reads what this release has written, too.
    start(&mut cluster).await;
    queues(&mut QueuesClient::new(cluster.replicas[0].channel().await)).await;
    cluster.kill_all().await;
    start(&mut cluster).await;
    holds_all(&cluster).await;
}

#[tokio::test]
async fn the_backup_is_restored_whole() {
    holds_all(&restored("format-4", 3).await).await;
}
