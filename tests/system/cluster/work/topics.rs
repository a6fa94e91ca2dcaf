//! Topics, through the commands and the Rust client.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use ftqueue::{Client, ClientOptions, Commit, Job, NewSubscription, RequestName, Worker};
use serde_json::json;
use tokio::time::timeout;

use super::*;
use crate::tool::words;

fn client(cluster: &Cluster) -> Client {
    let endpoints = cluster.replicas.iter().map(|replica| replica.grpc.into());
    Client::new(endpoints, ClientOptions::default().timeout(LIMIT))
}

/// The topic and the body of each item of a queue.
fn held(cluster: &Cluster, queue: &str) -> Vec<String> {
    let text = |it: &Value| format!("{} {}", it["topic"], it["body"]).replace('"', "");
    json(cluster, &["peek", queue, "--limit", "10000"]).iter().map(text).collect()
}

#[tokio::test]
async fn each_queue_gets_each_item_once_through_a_killed_replica() {
    const PUBLISHERS: usize = 8;
    const EACH: usize = 30;
    let mut cluster = Cluster::start(3).await;
    let client = client(&cluster);
    for (queue, pattern) in [("exact", "order.paid"), ("both", "order.*"), ("both", "*")] {
        assert!(client.subscribe(queue, pattern).await.unwrap().answer);
    }
    client.subscribe("lossy", NewSubscription::new("order*").lossy(true)).await.unwrap();
    client.subscribe("other", "order").await.unwrap();
    let first = || client.named(RequestName { client: "first".into(), number: 1 });
    assert!(!first().publish("order.paid", ["first"]).await.unwrap().duplicate);

    let answered = std::sync::Arc::new(AtomicUsize::new(0));
    let publish = |publisher| {
        let (client, answered) = (client.clone(), answered.clone());
        async move {
            for number in 0..EACH {
                let published =
                    client.publish("order.paid", [format!("{publisher}-{number}")]).await;
                assert_eq!(published.unwrap().answer.stored, 3);
                answered.fetch_add(1, SeqCst);
            }
        }
    };
    let publishers: tokio::task::JoinSet<_> = (0..PUBLISHERS).map(publish).collect();
    crate::tool::until("calls are in flight", || answered.load(SeqCst) >= EACH).await;
    assert!(answered.load(SeqCst) < PUBLISHERS * EACH);
    // The client calls this one until it fails.
    cluster.replicas[0].kill().await;
    publishers.join_all().await;
    let again = first().publish("order.paid", ["first"]).await.unwrap();
    assert_eq!((again.duplicate, again.answer.stored), (true, 3));

    let mut items = held(&cluster, "exact");
    assert_eq!([held(&cluster, "both"), held(&cluster, "lossy")], [items.clone(), items.clone()]);
    assert_eq!(held(&cluster, "other"), [""; 0]);
    let bodies = (0..PUBLISHERS * EACH).map(|at| format!("{}-{}", at / EACH, at % EACH));
    let mut expected: Vec<_> =
        bodies.chain(["first".to_owned()]).map(|body| format!("order.paid {body}")).collect();
    expected.sort();
    items.sort();
    assert_eq!(items, expected);
}

#[tokio::test]
async fn a_full_queue_holds_up_the_publisher_unless_it_is_lossy() {
    let cluster = Cluster::start(1).await;
    let (exit, out, err) = run(&cluster, &words("publish news early"));
    assert_eq!((exit, out.as_str()), (0, "published 1 job to news: 0 stored in queues\n"));
    assert_eq!(err, "warning: no queue subscribes to news; nothing was stored\n");
    for line in ["set small --create --max-items 2", "subscribe small news", "subscribe large *"] {
        ok(&cluster, &words(line));
    }
    ok(&cluster, &words("publish news a"));

    let (exit, out, err) = run(&cluster, &words("publish news b c"));
    assert!(exit == 1 && out.is_empty() && err.contains("QUEUE_AT_LIMIT"), "{exit} {err}");
    assert!(err.contains("`ftqueue subscriptions --topic=news`"), "{err}");
    assert_eq!([held(&cluster, "small"), held(&cluster, "large")], [["news a"], ["news a"]]);
    // It has room for one more, so only the refusal shows that it is the cause.
    let full = || json(&cluster, &words("subscriptions --topic news"));
    until("the full queue shows", || full()[1]["at_limit"] == true);
    let large = json!({
        "queue": "large", "pattern": "*", "lossy": false,
        "items": 1, "max_items": 0, "bytes": 1, "max_bytes": 0, "at_limit": false, "near_quota": false,
    });
    assert_eq!(full()[0], large);

    assert_eq!(json(&cluster, &words("subscribe small news --lossy"))[0]["created"], false);
    let (exit, out, err) = run(&cluster, &words("publish news b c d --batch 1"));
    assert_eq!(out, "published 3 jobs to news: 4 stored in queues, 2 dropped\n");
    assert!(exit == 0 && err.matches("have dropped jobs").count() == 1, "{exit} {err}");
    assert_eq!((held(&cluster, "small").len(), held(&cluster, "large").len()), (2, 4));
    let dropped = || run(&cluster, &words("events small --kind dropped")).1;
    until("the journal has them", || dropped().matches("job -      dropped").count() == 2);

    let (exit, _, err) = run(&cluster, &words("delete small"));
    assert!(exit == 2 && err.starts_with("Delete small, its subscription and its 2 jobs"), "{err}");
    for removed in [true, false] {
        assert_eq!(json(&cluster, &words("unsubscribe small news"))[0]["removed"], removed);
    }
    assert_eq!(json(&cluster, &words("publish news e"))[0]["dropped"], 0);
}

#[tokio::test]
async fn a_named_publish_continues_after_a_full_queue_and_adds_nothing_twice() {
    let cluster = Cluster::start(1).await;
    for line in ["set q --create --max-items 3", "subscribe q news", "subscribe other news"] {
        ok(&cluster, &words(line));
    }
    let import = words("publish news 1 2 3 4 5 --batch 2 --client import --number 1");
    let (exit, _, err) = run(&cluster, &import);
    assert!(exit == 1 && err.contains("before   2 jobs sent"), "{exit} {err}");
    said(&cluster, "set q --max-items 0");
    for before in [2, 5] {
        let (exit, _, err) = run(&cluster, &import);
        assert!(exit == 0 && err.starts_with(&format!("duplicate: {before} jobs")), "{err}");
    }
    let all = ["news 1", "news 2", "news 3", "news 4", "news 5"];
    assert_eq!([held(&cluster, "q"), held(&cluster, "other")], [all, all]);
    Running::work(&cluster, &["q"], "echo $FTQUEUE_ITEM_TOPIC $(cat)").says("news 1");
}

#[tokio::test]
async fn many_subscribers_are_listed_in_pages_and_need_smaller_batches() {
    let cluster = Cluster::start_with(1, &[("FTQUEUE_DURABILITY", "async")]).await;
    let client = client(&cluster);
    for queue in 0..101 {
        client.subscribe(&format!("q{queue}"), "news").await.unwrap();
    }
    let page = client.list_subscriptions(None, Some("news"), 100, None).await.unwrap().answer;
    let rest = client.list_subscriptions(None, Some("news"), 100, page.next.as_deref()).await;
    assert_eq!((page.entries.len(), &*rest.unwrap().answer.entries[0].queue), (100, "q100"));
    assert_eq!(json(&cluster, &["subscriptions"]).len(), 101);

    let publish = [&["publish", "news"][..], &["x"; 100]].concat();
    let (exit, _, err) = run(&cluster, &publish);
    assert!(exit == 1 && err.contains("TOO_MANY_COPIES") && err.contains("--batch"), "{err}");
    let published = ok(&cluster, &[&publish[..], &["--batch", "50"]].concat());
    assert_eq!(published, "published 100 jobs to news: 10100 stored in queues\n");
}

#[tokio::test]
async fn a_stage_publishes_in_the_same_step_as_its_ack() {
    let cluster = with_items(1).await;
    let client = client(&cluster);
    client.subscribe("audit", "order.*").await.unwrap();
    let mixed = Commit::default().publish("order.new", ["a"]).send("audit", ["b"]);
    assert_eq!(client.commit(mixed).await.unwrap().answer, [1]);

    let stage =
        |job: Job| async move { Ok(Commit::default().publish("order.paid", [job.body.clone()])) };
    let acked = crate::tool::until("it is acked", || peek(&cluster).is_empty());
    timeout(LIMIT, Worker::new(client.clone(), ["q"]).run_stage(stage, acked))
        .await
        .unwrap()
        .unwrap();
    let jobs = client.list_jobs("audit", None, 10, None).await.unwrap().answer.entries;
    let topics: Vec<_> = jobs.iter().map(Job::topic).collect();
    assert_eq!(topics, [None, Some("order.new"), Some("order.paid")]);
}
