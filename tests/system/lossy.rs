//! Real `ftqueue serve` processes whose datagrams go through a relay that loses, doubles, delays, reorders, corrupts and
//! repeats them. A load's history is checked each time.

use std::process::Stdio;
use std::time::Instant;

use ftqueue::testing::proto::{QCreateRequest, QPushRequest};
use serde_json::{Value, json};
use tonic::Request;
use tonic_health::pb::health_check_response::ServingStatus;

use crate::behind::start;
use crate::cluster::{Cluster, LIMIT, ftqueue};
use crate::load::check_history;
use crate::relay::Faults;
use crate::tool::endpoints;

/// Enough datagrams for the rarest fault to happen dozens of times.
const DATAGRAMS: u64 = 5_000;

fn losing(loss: u64) -> Faults {
    Faults { loss, ..Faults::default() }
}

/// Everything at once.
fn hostile() -> Faults {
    Faults {
        loss: 50,
        burst: 1,
        duplicate: 100,
        corrupt: 10,
        replay: 50,
        reorder: 250,
        delay: (0, 300),
        held_up: 3_000,
    }
}

/// Puts load on the cluster, checks its history, and gives the operations per second.
fn load(cluster: &Cluster, clients: &str, duration: &str) -> f64 {
    let directory = tempfile::tempdir().unwrap();
    let history = directory.path().join("history.jsonl");
    let mut bench = ftqueue();
    bench.args(["bench", "--endpoints", &endpoints(cluster), "--clients", clients]);
    bench.args(["--duration", duration, "--warmup", "500ms", "--timeout", "30s", "--json"]);
    bench.args(["--mix", "push=40,pop=40,top=10,size=10", "--history"]).arg(&history);
    let output = bench.stdout(Stdio::piped()).stderr(Stdio::inherit()).output().unwrap();
    assert!(output.status.success(), "bench: {}", output.status);
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    check_history(&history);
    assert_eq!(report["errors"], json!({}), "{report}");
    report["ops_per_second"].as_f64().expect("a rate")
}

/// Puts longer and longer loads on the cluster, until calls were answered and enough has happened.
fn load_until(cluster: &Cluster, clients: &str, enough: impl Fn() -> bool) -> f64 {
    let mut rates = (0..8).map(|doubled| load(cluster, clients, &format!("{}ms", 500 << doubled)));
    rates.find(|rate| *rate > 0.0 && enough()).expect("the ring goes on")
}

/// Loss makes a cluster slower, never wrong. How much slower is checked in simulated time (`losses_cost_little`).
async fn loses(size: usize) {
    for loss in [10, 50, 200] {
        let (cluster, relay) = start(size, losing(loss)).await;
        let rate = load_until(&cluster, "16", || relay.total().received > DATAGRAMS);
        let total = relay.total();
        println!("{size} replicas, {} % loss: {rate:.0} operations/s, {total:?}", loss / 10);
        assert!(total.lost > 0, "{total:?}");
    }
}

#[tokio::test]
async fn networks_that_lose_and_worse() {
    for size in [3, 5] {
        loses(size).await;
        suffers(size).await;
        is_cut(size).await;
    }
}

/// Everything at once.
async fn suffers(size: usize) {
    let (cluster, relay) = start(size, hostile()).await;
    let rate = load_until(&cluster, "16", || relay.total().received > DATAGRAMS);
    let total = relay.total();
    println!("{size} replicas, everything at once: {rate:.0} operations/s, {total:?}");
    for fault in [total.lost, total.duplicated, total.corrupted, total.replayed, total.reordered] {
        assert!(fault > 0, "{total:?}");
    }
    assert_eq!(total.overflow, 0, "{total:?}");
}

/// While a direction is cut the ring waits; then it goes on, and every call that waited is answered.
async fn is_cut(size: usize) {
    let (cluster, relay) = start(size, Faults::default()).await;
    let mut client = cluster.client(0).await;
    let queue = client.q_create(QCreateRequest { label: 7, request: None }).await.unwrap();
    let queue_id = queue.into_inner().queue_id;
    for cut in [(0, 1), (1, 0), (size - 1, 0)] {
        relay.cut(cut.0, cut.1, true);
        let before = relay.total().cut;
        let mut pushes = Vec::new();
        for item in 0..20 {
            let mut request = Request::new(QPushRequest { queue_id, item, request: None });
            request.set_timeout(LIMIT);
            let mut client = client.clone();
            pushes.push(tokio::spawn(async move { client.q_push(request).await }));
        }
        // Something was to be told in that direction, and was not.
        let started = Instant::now();
        while relay.total().cut < before + 5 {
            assert!(started.elapsed() < LIMIT, "nothing is sent from r{} to r{}", cut.0, cut.1);
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
        relay.cut(cut.0, cut.1, false);
        for push in pushes {
            push.await.unwrap().expect("what waited is answered");
        }
        load_until(&cluster, "4", || true);
    }
    for replica in &cluster.replicas {
        replica.until(ServingStatus::Serving).await;
    }
}
