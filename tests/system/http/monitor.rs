//! What the page, the commands and the metrics say of queues, workers and replicas.

use std::time::Duration;

use ftqueue::testing::proto::QCreateRequest;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::port::{JSON, Port, start};
use crate::cluster::free_ports;
use crate::secure::site::Site;
use crate::tool::{call, endpoints, run, wait_for};

const QUICK: (&str, &str) = ("FTQUEUE_HISTORY_STEP", "1s");

fn push(port: &Port, queue: &str, count: usize, item: Value) {
    port.call("Queues/Push", json!({ "queue": queue, "items": vec![item; count] }));
}

/// Gives the leases.
fn receive(port: &Port, queue: &str, worker: &str, most: u32) -> Vec<Value> {
    let request =
        json!({ "queues": [queue], "worker": worker, "maxItems": most, "leaseDuration": "600s" });
    each(&port.call("Queues/Receive", request)["items"], "lease")
}

fn bury(port: &Port, leases: &[Value], error: &str) {
    port.call("Queues/Release", json!({ "leases": leases, "error": error, "dead": true }));
}

fn each(list: &Value, key: &str) -> Vec<Value> {
    list.as_array().unwrap().iter().map(|entry| entry[key].clone()).collect()
}

fn until(port: &Port, path: &str, wanted: impl Fn(&Value) -> bool) -> Value {
    wait_for(path, || {
        let answer = port.get(path).ok();
        if wanted(&answer) { Ok(answer) } else { Err(answer) }
    })
}

fn has_event(answer: &Value, kind: &str) -> bool {
    each(&answer["events"], "kind").contains(&json!(kind))
}

#[tokio::test]
async fn a_queue_says_why_it_does_not_move() {
    let (cluster, ports) = start(1, &[QUICK]).await;
    let port = &ports[0];
    for (queue, settings) in [
        ("groups", json!({})),
        ("max_leased", json!({ "maxLeased": 1 })),
        ("no_worker", json!({ "maxItems": 3 })),
        ("paused", json!({})),
        ("rate", json!({ "maxPerHour": 1 })),
    ] {
        port.call(
            "Queues/SetQueue",
            json!({ "queue": queue, "paused": queue == "paused", "policy": settings }),
        );
        push(port, queue, 3, json!({ "group": if queue == "groups" { "g" } else { "" } }));
    }
    for queue in ["groups", "max_leased", "rate"] {
        assert_eq!(receive(port, queue, "w", 3).len(), 1);
    }
    port.call("Queues/SetQueue", json!({ "queue": "a +&ü" }));
    let status = until(port, "/status.json?limit=5", |it| has_event(it, "no_worker"));
    let queues = &status["queues"];
    assert_eq!(each(queues, "name"), each(queues, "hindrance"));
    assert_eq!((each(queues, "name").len(), &status["more_queues"]), (5, &json!(true)));
    assert_eq!((&status["totals"]["ready"], &status["totals"]["leased"]), (&json!(12), &json!(3)));
    let standing = &port.get("/queue.json?name=no_worker").ok()["queue"];
    assert!(
        standing["oldest_ms"].as_u64().unwrap() >= 2_000 && standing["at_limit"] == true,
        "{standing}"
    );
    assert_eq!(port.get("/queue.json?name=a+%2B%26%C3%BC").ok()["queue"]["hindrance"], "");
    for (queue, available, demand) in
        [("no_worker", 3, 3), ("paused", 0, 0), ("groups", 0, 1), ("max_leased", 0, 1)]
    {
        let report = port.get(&format!("/queue.json?name={queue}")).ok();
        assert_eq!(report["available"], available, "{report}");
        assert_eq!(report["queue"]["demand"], demand, "{report}");
    }
    assert_eq!(port.get("/queue.json?name=none").refusal(), "404 QUEUE_NOT_FOUND");
    assert_eq!(port.get("/status.json?limit=1001").refusal(), "400 FIELD_OUT_OF_RANGE");
    assert_eq!(port.get("/status.json?lmit=1").refusal(), "400 REQUEST_MALFORMED");

    let table = run(&["queues", "no_", "--endpoints", &endpoints(&cluster)]).out;
    assert!(table.contains(" age ") && table.trim_end().ends_with("no worker"), "{table}");
    receive(port, "no_worker", "w", 1);
    until(port, "/queue.json?name=no_worker", |it| has_event(it, "workers_back"));
    until(port, "/queue.json?name=no_worker", |it| it["queue"]["hindrance"] == "workers_busy");
}

#[tokio::test]
async fn a_subscribers_quota_is_named_when_it_holds_up_a_publisher() {
    let (cluster, ports) = start(1, &[QUICK]).await;
    let (port, endpoints) = (&ports[0], endpoints(&cluster));
    let said = |words: &[&str]| run(&[words, &["--endpoints", &endpoints]].concat()).out;
    said(&["subscribe", "billing.invoices", "paid"]);
    push(port, "billing.invoices", 100, json!({}));
    assert!(!said(&["subscriptions"]).contains("quota"));
    said(&["quota", "billing", "--memory", "1KiB"]);
    push(port, "shop", 100, json!({}));
    // The first follow-ups overdraw the quota.
    let pushes =
        json!([{ "topic": "paid", "items": vec![json!({ "text": "x".repeat(200) }); 100] }]);
    let commit = (0..20)
        .map(|_| json!({ "acks": receive(port, "shop", "w", 1), "pushes": pushes }))
        .find(|it| port.post("Queues/Commit", &it.to_string()).refusal().starts_with("429"))
        .expect("an overdraft has a bound");
    wait_for("the notes", || {
        assert_eq!(port.post("Queues/Commit", &commit.to_string()).refusal(), "429 QUEUE_AT_LIMIT");
        let tables = said(&["queues", "shop"]) + &said(&["subscriptions"]);
        let is_told = tables.contains("next queue full") && tables.contains("quota: can hold up");
        if is_told { Ok(()) } else { Err(tables) }
    });
}

#[tokio::test]
async fn a_stage_that_waits_for_the_next_is_not_said_to_lack_workers() {
    let (cluster, ports) = start(1, &[QUICK]).await;
    let port = &ports[0];
    port.call("Queues/SetQueue", json!({ "queue": "next", "policy": { "maxItems": 1 } }));
    push(port, "next", 1, json!({}));
    push(port, "first", 2, json!({}));
    let acks = receive(port, "first", "w", 1);
    let commit = json!({ "acks": acks, "pushes": [{ "queue": "next", "items": [{}] }] });
    wait_for("the note", || {
        let refused = port.post("Queues/Commit", &commit.to_string());
        assert_eq!(refused.refusal(), "429 QUEUE_AT_LIMIT");
        let table = run(&["queues", "first", "--endpoints", &endpoints(&cluster)]).out;
        if table.trim_end().ends_with("next queue full") { Ok(()) } else { Err(table) }
    });
    until(port, "/queue.json?name=first", |it| {
        port.post("Queues/Commit", &commit.to_string());
        it["queue"]["demand"] == 1
    });
    until(port, "/queue.json?name=first", |it| it["queue"]["hindrance"] != "next_queue_full");
    until(port, "/queue.json?name=first", |it| it["queue"]["demand"] == 2);
}

#[tokio::test]
async fn the_demand_of_a_queue_with_a_rate_grows_while_its_jobs_run() {
    let (_cluster, ports) = start(1, &[]).await;
    let port = &ports[0];
    let rate = json!({ "rate": { "count": 10, "period": "1s" } });
    port.call("Queues/SetQueue", json!({ "queue": "sms", "policy": rate }));
    push(port, "sms", 100, json!({}));
    assert_eq!(port.get("/queue.json?name=sms").ok()["queue"]["demand"], 1);
    assert_eq!(receive(port, "sms", "w", 8).len(), 8);
    // That is more than the jobs that run, and those that can begin within a second.
    until(port, "/queue.json?name=sms", |it| it["queue"]["demand"].as_u64() > Some(18));
}

#[tokio::test]
async fn each_replica_knows_the_traffic_and_the_workers_of_all() {
    let (cluster, ports) = start(3, &[]).await;
    push(&ports[0], "mail", 60, json!({}));
    let leases = receive(&ports[0], "mail", "ada", 20);
    ports[0].call("Queues/Ack", json!({ "leases": leases[..6] }));
    bury(&ports[0], &leases[6..7], "timeout");
    bury(&ports[0], &leases[7..9], "<b>refused</b>");
    let patient = ports[1].with("Connect-Timeout-Ms: 60000");
    let _waits =
        patient.begin_post("Queues/Receive", JSON, r#"{"queues":["a","b"],"worker":"bob"}"#);

    let list = until(&ports[2], "/workers.json", |it| {
        each(&it["workers"], "name") == ["ada", "bob"]
            && it["workers"][0]["items"][0]["held_ms"] != 0
    });
    let workers = &list["workers"];
    assert_eq!(each(workers, "leased"), [11, 0]);
    assert_eq!(each(workers, "queues"), [json!(["mail"]), json!(["a", "b"])]);
    assert_eq!(each(&workers[0]["items"], "id"), Vec::from_iter(10..20));
    assert_eq!(call(&cluster, 2, &["workers", "b"]).1["name"], "bob");
    let table = run(&["workers", "--endpoints", &endpoints(&cluster)]).out;
    assert!(table.contains("job 10 of mail") && table.contains("a, b"), "{table}");

    let report = ports[2].get("/queue.json?name=mail").ok();
    let errors = json!([
        { "error": "<b>refused</b>", "pattern": "<b>refused</b>", "count": 2, "ids": [8, 9] },
        { "error": "timeout", "pattern": "timeout", "count": 1, "ids": [7] },
    ]);
    assert_eq!((&report["errors"], &report["queue"]["workers"]), (&errors, &json!(1)));
    for queue in [&report["queue"], &call(&cluster, 2, &["queues"]).1] {
        let rate = |key: &str| queue[key].as_f64().unwrap();
        let share = |key| (60.0 * rate(key) / rate("in_per_second")).round();
        assert_eq!([share("out_per_second"), share("failed_per_second")], [6.0, 3.0], "{queue}");
    }
}

#[tokio::test]
async fn a_history_and_the_metrics_count_by_queue() {
    let metrics = format!("127.0.0.1:{}", free_ports(1)[0]);
    let (_cluster, ports) = start(1, &[QUICK, ("FTQUEUE_METRICS", &metrics)]).await;
    push(&ports[0], "mail", 7, json!({}));
    push(&ports[0], "once", 3, json!({ "key": "k" }));
    let status = until(&ports[0], "/status.json", |it| {
        it["history"]["ready"].as_array().unwrap().ends_with(&[json!(8), json!(8)])
    });
    let some = |key: &str| status["history"][key].as_array().unwrap().iter().any(|it| it != 0.0);
    assert_eq!(
        ["in_per_second", "slowest_call_ms", "out_per_second"].map(some),
        [true, true, false]
    );
    assert!(
        status["queues"][0]["trend"].as_array().unwrap().ends_with(&vec![json!(7); 3]),
        "{status}"
    );

    let metrics = Port { address: metrics, ..ports[0].clone() };
    let page = metrics.get("/metrics").body;
    for line in [
        r#"ftqueue_queue_events_total{queue="mail",event="pushed"} 7"#,
        r#"ftqueue_queue_events_total{queue="once",event="skipped"} 2"#,
        "ftqueue_items_skipped_total 2",
    ] {
        assert!(page.lines().any(|it| it == line), "no {line}");
    }
    assert_eq!(metrics.post("Queues/ListQueues", "").status, 404);
}

#[tokio::test]
async fn a_replica_without_a_majority_says_what_it_knows() {
    let (mut cluster, ports) = start(3, &[]).await;
    let states = |it: &Value| each(&it["replicas"], "state");
    push(&ports[0], "mail", 2, json!({}));
    until(&ports[0], "/status.json", |it| states(it) == ["serving"; 3]);
    cluster.replicas[1].kill().await;
    let status = until(&ports[0], "/status.json", |it| {
        has_event(it, "replica_down") && it["serving"] == true
    });
    assert_eq!(states(&status), ["serving", "down", "serving"]);
    let finding = json!({
        "severity": "warning",
        "kind": "replicas",
        "headline": "Replica 1 is down; calls go on",
        "advice": "Start it before another one fails.",
    });
    assert_eq!(status["findings"][0], finding);
    cluster.replicas[2].kill().await;
    let status = until(&ports[0], "/status.json", |it| {
        it["reason"] == "NO_MAJORITY" && states(it) == ["waiting", "down", "down"]
    });
    assert_eq!((&status["majority"], &status["queues"][0]["ready"]), (&json!(2), &json!(2)));
    assert_eq!(status["queues"][0]["hindrance"], "", "no worker can ask");
    // The command says the same as the page if it asks the same replica.
    let headline = "Replicas 1 and 2 are down; no call is answered here";
    let first = &status["findings"][0];
    assert_eq!((&first["severity"], &first["headline"]), (&json!("critical"), &json!(headline)));
    let ran = run(&["status", "--endpoints", &cluster.replicas[0].grpc.to_string()]);
    assert!(ran.exit == 1 && ran.out.starts_with(headline), "{ran:?}");
    let ran = run(&["workers", "--endpoints", &endpoints(&cluster)]);
    assert!(ran.exit == 0 && ran.err.contains("can be outdated"), "{ran:?}");
}

#[tokio::test]
async fn a_caller_learns_nothing_of_other_queues() {
    let site = Site::new();
    site.add_caller("team", "read = ['own-*']\npush = ['outbox']");
    site.add_caller("viewer", "monitor = ['*']");
    let (_cluster, ports) =
        start(1, &site.settings(&[QUICK, ("FTQUEUE_TLS_OPTIONAL", "true")])).await;
    let [admin, team, viewer] = ["admin", "team", "viewer"]
        .map(|name| ports[0].with(&format!("Authorization: Bearer {}", site.token(name))));
    for (queue, worker) in [("own-a", "ours"), ("outbox", "secret-1"), ("secret", "secret-2")] {
        push(&admin, queue, 5, json!({ "headers": { "task": worker } }));
        bury(&admin, &receive(&admin, queue, worker, 2)[..1], worker);
    }
    until(&admin, "/queue.json?name=secret", |it| has_event(it, "items_died"));
    let status = until(&team, "/status.json", |it| {
        it["history"]["ready"].as_array().unwrap().last() == Some(&json!(6))
    });
    assert_eq!((&status["totals"]["queues"], &status["totals"]["dead"]), (&json!(2), &json!(2)));
    assert_eq!(status["caller"], json!({ "name": "team", "admin": false, "push": true }));
    for path in [
        "/status.json",
        "/status.json?prefix=s",
        "/workers.json",
        "/tasks.json",
        "/resources.json",
        "/queue.json?name=outbox",
    ] {
        let said = team.get(path).ok().to_string();
        assert!(!said.contains("secret"), "{path}: {said}");
    }
    let own = team.get("/queue.json?name=own-a").ok();
    assert_eq!(
        own["queue"]["may"],
        json!({ "push": false, "read": true, "manage": false, "signal": false })
    );
    assert_eq!(each(&own["errors"], "error"), ["ours"]);
    assert_eq!(each(&team.get("/workers.json").ok()["workers"], "name"), ["ours"]);
    assert_eq!(each(&team.get("/tasks.json").ok()["tasks"], "task"), ["ours"]);
    assert_eq!(team.get("/tasks.json?queue=outbox").refusal(), "403 RIGHT_MISSING");
    assert_eq!(team.get("/queue.json?name=secret").refusal(), "403 RIGHT_MISSING");
    assert_eq!(ports[0].get("/status.json").refusal(), "401 CREDENTIALS_MISSING");

    // Figures come without errors.
    for (caller, error) in [(&team, "ours"), (&viewer, "")] {
        let figures = &caller.get("/tasks.json?queue=own-a").ok()["tasks"][0]["figures"];
        assert!(figures["failed"] == 1 && figures["error"] == error, "{figures}");
    }
    let report = viewer.get("/queue.json?name=secret").ok();
    assert!(report["queue"]["dead"] == 1 && !report.to_string().contains("secret-2"), "{report}");
}

#[tokio::test]
async fn a_queue_in_trouble_is_found_among_thousands() {
    let (cluster, ports) = start(1, &[QUICK, ("FTQUEUE_DURABILITY", "async")]).await;
    let (client, mut creating) = (cluster.client(0).await, JoinSet::new());
    for first in (0..3_000).step_by(50) {
        let mut client = client.clone();
        creating.spawn(async move {
            for label in first..first + 50 {
                let mut request = tonic::Request::new(QCreateRequest { label, request: None });
                request.set_timeout(Duration::from_secs(60));
                client.q_create(request).await.unwrap();
            }
        });
    }
    creating.join_all().await;
    push(&ports[0], "2999", 9, json!({}));
    let status = ports[0].get("/status.json").ok();
    assert_eq!(
        (&status["totals"]["queues"], &status["totals"]["ready"]),
        (&json!(3_000), &json!(9))
    );
    assert_eq!(
        (&status["queues"][0]["name"], each(&status["queues"], "name").len()),
        (&json!("2999"), 50)
    );
    let found = ports[0].get("/status.json?prefix=123").ok();
    assert_eq!((each(&found["queues"], "name").len(), &found["more_queues"]), (11, &json!(false)));
    let listed = run(&["queues", "--json", "--endpoints", &endpoints(&cluster)]).out;
    assert_eq!(listed.lines().filter(|line| line.contains("in_per_second")).count(), 3_000);
}

#[tokio::test]
async fn what_a_replica_catches_up_on_is_no_traffic() {
    let (mut cluster, ports) = start(3, &[]).await;
    push(&ports[0], "mail", 1, json!({}));
    cluster.replicas[2].kill().await;
    wait_for("a push without replica 2", || {
        let request =
            json!({ "queue": "mail", "items": [{}], "request": { "client": "c", "number": 1 } });
        let said = ports[0].post("Queues/Push", &request.to_string());
        if said.status == 200 { Ok(()) } else { Err(said) }
    });
    // A replica joins the view once it lacks at most 4 MiB. It executes that rest as present traffic.
    push(&ports[0], "mail", 100, json!({}));
    for _ in 0..8 {
        push(&ports[0], "mail", 1, json!({ "body": "A".repeat(1 << 20) }));
    }
    cluster.replicas[2].start_with(&[("FTQUEUE_HTTP", &ports[2].address)]);
    assert!(cluster.all_serve().await);
    let status = until(&ports[2], "/status.json", |it| it["totals"]["ready"] == 110);
    assert!(status["totals"]["in_per_second"].as_f64().unwrap() <= 8.0, "{status}");
}
