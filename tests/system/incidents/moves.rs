//! Dead queues and `ftqueue move`.

use ftqueue::QueueUpdate;
use serde_json::json;

use super::*;
use crate::cluster::work::until;
use crate::tool::words;

#[tokio::test]
async fn dead_items_show_their_source_and_go_back_to_it() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    let (exit, out, err) = run(&cluster, &words("set q --create --dead-queue failed"));
    assert_eq!((exit, &*out), (0, "q: lease 1m, 20 attempts, dead-letter queue failed\n"), "{err}");
    assert!(err.contains("there is no queue failed"), "{err}");
    ok(&cluster, &words("send failed stranger"));
    ok(&cluster, &words("set other --create --dead-queue failed"));
    for queue in ["q", "other"] {
        ok(&cluster, &["send", queue, queue]);
        bury(&client, queue, 1, "no route").await;
    }
    let letters = json(&cluster, &words("peek failed"));
    let source = |queue| json!({ "queue": queue, "id": 1, "attempts": 1 });
    assert_eq!(each(&letters, "source"), json!([null, source("q"), source("other")]));
    assert_eq!(each(&letters, "last_error"), json!(["", "no route", "no route"]));
    assert!(ok(&cluster, &words("peek failed")).contains("from q, job 1"));
    let moved = words("events q --kind moved");
    until("the journal has it", || run(&cluster, &moved).1.contains("to failed as job 2"));
    let event = json(&cluster, &moved).remove(0);
    assert_eq!((&event["to_queue"], &event["to_id"]), (&json!("failed"), &json!(2)));

    ok(&cluster, &words("delete other"));
    let (exit, out, err) = run(&cluster, &words("move failed --back"));
    assert_eq!((exit, &*out), (0, "moved 1 job of failed back\n"), "{err}");
    assert!(
        err.contains("1 job stays: only a job that died") && err.contains("queue that is gone"),
        "{err}"
    );
    let back = json(&cluster, &words("peek q")).remove(0);
    assert!(back["body"] == "q" && back["attempts"] == 0 && back["source"].is_null(), "{back}");
    assert!(back["move_time_ms"].as_u64() >= back["push_time_ms"].as_u64(), "{back}");

    let script = "echo $(cat) from ${FTQUEUE_ITEM_SOURCE_QUEUE-nowhere} $FTQUEUE_ITEM_SOURCE_ID";
    let worker = Running::work(&cluster, &words("failed --lease 1h"), script);
    worker.says("stranger from nowhere");
    worker.says("other from other 1");
}

#[tokio::test]
async fn a_move_takes_all_ready_items_or_says_why_not() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    send(&client, "q", (1..=2_201).map(|body| NewJob::new(body.to_string()))).await;
    take(&client, "q", "w", 1).await;
    ok(&cluster, &words("set target --create --max-items 1500"));
    for (line, expected, said) in [
        ("move q", 2, "--back"),
        ("move q --to target --back", 2, "cannot be used with"),
        ("move q --to q", 2, "another queue"),
        ("move none --to target", 1, "QUEUE_NOT_FOUND"),
        ("move q --to targte", 1, "did you mean target?"),
        ("move target --to none", 1, "missing  none"),
        ("move q --to target", 1, "before   moved 1500 jobs"),
        ("move q --to target", 1, "once workers have made room"),
    ] {
        let (exit, _, err) = run(&cluster, &words(line));
        assert!(exit == expected && err.contains(said), "{line}: {exit}, {err}");
    }
    said(&cluster, "set target --max-items 0");
    let limited = json(&cluster, &words("move q --to target --limit 100"));
    assert_eq!(limited, [json!({ "moved": 100, "stayed": 0 })]);
    let (moved, left) = said(&cluster, "move q --to target");
    assert_eq!(left, "q still has 1 leased job\n");
    assert_eq!(moved, "moved 600 jobs of q to target\n");
    assert_eq!(peek(&cluster, &[]), json!([1]), "a leased job stays");
    let bodies = each(&json(&cluster, &words("peek target --limit 9999")), "body");
    assert_eq!(bodies, (2..=2_201).map(|body| body.to_string()).collect::<Value>());
}

#[tokio::test]
async fn a_move_leaves_items_that_arrive_after_it_began() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    send(&client, "q", vec![NewJob::new("early"); 1_001]).await;
    client.update_queue("target", QueueUpdate::default()).await.unwrap();
    let arrive = |_| drop(ok(&cluster, &words("send q late")));
    assert_eq!(client.move_jobs("q", Some("target"), None, arrive).await.unwrap().moved, 1_001);
    assert_eq!(each(&json(&cluster, &words("peek q")), "body"), json!(["late", "late"]));
}

#[tokio::test]
async fn a_move_keeps_delays_and_the_order_of_a_group() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    ok(&cluster, &words("set target --create"));
    send(&client, "q", ["first", "second"].map(|body| NewJob::new(body).group("g"))).await;
    let lease = take(&client, "q", "w", 1).await[0].lease;
    assert!(said(&cluster, "move q --to target").1.starts_with("1 job stays"));
    ok(&cluster, &["release", &lease.to_string(), "--delay", "1h"]);
    ok(&cluster, &words("send q later --delay 1h"));
    let ready_only = client.move_jobs("q", Some("target"), None, drop).await.unwrap();
    assert_eq!((ready_only.moved, ready_only.stayed), (0, 1));

    assert_eq!(ok(&cluster, &words("move q --to target")), "moved 3 jobs of q to target\n");
    let arrived = json(&cluster, &words("peek target"));
    assert_eq!(each(&arrived, "state"), json!(["delayed", "ready", "delayed"]));
    assert_eq!(arrived[1]["waits_for"], 1);
    ok(&cluster, &words("retry target 1 --now"));
    assert_eq!(take(&client, "target", "w", 1).await[0].id, 1);
}

#[tokio::test]
async fn a_retried_job_stays_last_in_its_group_through_a_move() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    send(&client_of(&cluster), "q", ["c", "a", "b"].map(|body| NewJob::new(body).group("g"))).await;
    for line in [
        "set target --create",
        "cancel q 1",
        "retry q 1",
        "move q --to target --limit 1",
        "move q --to target",
    ] {
        said(&cluster, line);
    }
    assert_eq!(bodies(&cluster, "target"), json!(["a", "b", "c"]));
}

#[tokio::test]
async fn a_filter_lets_no_job_overtake_its_group() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    for line in [
        "set target --create",
        "send q a1 --group a",
        "send q a2 --group a --header kind=x",
        "send q b1 --group b --header kind=x",
    ] {
        ok(&cluster, &words(line));
    }
    assert!(said(&cluster, "move q --to target --header kind=x").1.starts_with("1 job stays"));
    assert_eq!(bodies(&cluster, "target"), json!(["b1"]));
    assert_eq!(bodies(&cluster, "q"), json!(["a1", "a2"]));
}
