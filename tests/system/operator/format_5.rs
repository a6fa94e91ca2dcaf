//! What release 0.4.0 stored opens whole: topics, shared bodies, dead letters, an SQS queue and the journal.

use ftqueue::testing::proto::monitor_client::MonitorClient;
use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{
    ListEventsRequest, ListSubscriptionsRequest, NewItem, PublishRequest, PushRequest,
    ReceiveRequest, RequestName,
};
use serde_json::{Value, json};

use super::contents::{as_json, assert_has, assert_leases_count, contents_of, queues};
use super::released::{
    RESTORED, Running, SETTINGS, assert_states_agree, time_since, until_the_format_has_changed,
    with_backup, with_directories,
};
use crate::cluster::{Cluster, free_ports};
use crate::http::port::Port;
use crate::http::sqs;
use crate::tool::resume_restored;

const OWN: [(&str, &str); 2] = [("FTQUEUE_MEMORY", "64MiB"), ("FTQUEUE_JOURNAL_KEEP", "1h")];
/// The replicas' clocks show this. An hour later, the journal would drop its events.
const THEN: &str = "2026-12-29T02:10:00Z";

/// Starts all replicas, and gives the SQS port of the first.
async fn start(cluster: &mut Cluster, settings: &[(&str, &str)]) -> Port {
    let address = format!("127.0.0.1:{}", free_ports(1)[0]);
    let behind = time_since(THEN);
    let settings = [settings, &OWN, &[("FTQ_CLOCK_BEHIND", &behind)]].concat();
    cluster.replicas[0].start_with(&[&settings[..], &[("FTQUEUE_SQS", &address)]].concat());
    cluster.replicas[1..].iter_mut().for_each(|replica| replica.start_with(&settings));
    assert!(cluster.all_serve().await, "a port is in use");
    sqs::port_at(address)
}

/// Each replica has every queue, item, body and subscription. Keys, request names, the order and leases still count.
async fn holds_all(cluster: &Cluster, port: &Port) {
    let held = contents_of("format-5");
    for replica in &cluster.replicas {
        let mut client = QueuesClient::new(replica.channel().await);
        let mut found = queues(&mut client).await;
        let all = client
            .list_subscriptions(ListSubscriptionsRequest::default())
            .await
            .unwrap()
            .into_inner()
            .subscriptions;
        for queue in found.as_array_mut().unwrap() {
            let its = all.iter().filter(|it| queue["name"] == it.queue);
            queue["subscriptions"] = its.map(|it| as_json("Subscription", it)).collect();
        }
        assert_has(&found, &held["queues"], "queues");
    }

    let mut client = QueuesClient::new(cluster.replicas[1].channel().await);
    let again = PublishRequest {
        topic: "early.named".into(),
        items: vec![NewItem { body: "once".into(), ..Default::default() }],
        request: Some(RequestName { client: "fixture-d".into(), number: 1 }),
    };
    assert!(client.publish(again).await.unwrap().into_inner().duplicate);
    for queue in ["early", "late"] {
        let items = vec![NewItem { key: "window".into(), ..Default::default() }];
        let push = PushRequest { queue: queue.into(), items, ..Default::default() };
        assert_eq!(client.push(push).await.unwrap().into_inner().ids, [0], "{queue}");
    }
    for (queue, order) in held["order"].as_object().unwrap() {
        let all =
            ReceiveRequest { queues: vec![queue.clone()], max_items: 100, ..Default::default() };
        let items = client.receive(all).await.unwrap().into_inner().items;
        assert_eq!(&Value::from_iter(items.iter().map(|item| item.id)), order, "{queue}");
    }
    assert_leases_count(&mut client, &held).await;
    assert_has(&seen_by_sqs(port), &held["sqs"], "sqs");
    assert_states_agree(cluster);
}

/// The message of the SQS queue, with the queue's tags and settings.
fn seen_by_sqs(port: &Port) -> Value {
    let call = |action, mut request: Value| {
        request["QueueUrl"] = "http://localhost/000000000000/orders.fifo".into();
        sqs::call(port, action, request).ok()
    };
    let mut seen =
        call("ReceiveMessage", json!({ "MessageAttributeNames": ["All"] }))["Messages"][0].take();
    seen["tags"] = call("ListQueueTags", json!({}))["Tags"].take();
    seen["settings"] =
        call("GetQueueAttributes", json!({ "AttributeNames": ["All"] }))["Attributes"].take();
    seen
}

#[tokio::test]
async fn directories_open_whole() {
    for running in Running::BOTH {
        let mut cluster = with_directories("format-5", running);
        // The second start reads what this release has written, too.
        start(&mut cluster, &SETTINGS).await;
        until_the_format_has_changed(&cluster);
        cluster.kill_all().await;
        let port = start(&mut cluster, &SETTINGS).await;
        for replica in &cluster.replicas {
            let story = ListEventsRequest {
                queue: "early".into(),
                key: "window".into(),
                oldest_first: true,
                ..Default::default()
            };
            let mut monitor = MonitorClient::new(replica.channel().await);
            let events = monitor.list_events(story).await.unwrap().into_inner().events;
            assert_eq!(
                Value::from_iter(events.into_iter().map(|it| it.kind)),
                contents_of("format-5")["story"]
            );
        }
        holds_all(&cluster, &port).await;
    }
}

#[tokio::test]
async fn the_backup_is_restored_whole() {
    let mut cluster = with_backup("format-5");
    let port = start(&mut cluster, &RESTORED).await;
    resume_restored(&cluster);
    holds_all(&cluster, &port).await;
}
