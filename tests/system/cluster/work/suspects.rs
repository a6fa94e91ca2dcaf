//! A suspect that waits for a running job. `tests/scripted/workers` has the crashes.

use super::*;

/// A worker that runs job 2 until it is cancelled, and holds the suspect 1.
async fn waiting() -> (Cluster, Running) {
    let cluster = with_items(1).await;
    for _ in 0..2 {
        ok(&cluster, &["receive", "q", "--lease", "1s", "--wait", "30s"]);
    }
    let held = &json(&cluster, &["receive", "q", "--wait", "30s"])[0];
    assert_eq!(held["suspect"], true);
    ok(&cluster, &["send", "q", "2"]);
    let script = "echo $FTQUEUE_ITEM_ID $FTQUEUE_ITEM_ATTEMPT; [ $(cat) != 2 ] || exec sleep 100";
    let worker = Running::work(&cluster, &["q", "--parallel", "4", "--lease", "20s"], script);
    worker.says("2 1");
    ok(&cluster, &["release", &held["lease"].to_string(), "--untried"]);
    worker.complains("job 1 of q runs alone");
    (cluster, worker)
}

#[tokio::test]
async fn a_suspect_that_is_cancelled_while_it_waits_does_not_start() {
    let (cluster, worker) = waiting().await;
    ok(&cluster, &["send", "q", "3"]);
    ok(&cluster, &["cancel", "q", "1"]);
    ok(&cluster, &["cancel", "q", "2"]);
    worker.says("3 1");
}

#[tokio::test]
async fn a_worker_that_stops_gives_a_waiting_suspect_back() {
    let (cluster, worker) = waiting().await;
    worker.signal(Signal::TERM);
    until("it is back", || peek(&cluster)[0]["state"] == "ready");
    assert_eq!(peek(&cluster)[0]["attempts"], 2);
}

#[tokio::test]
async fn a_suspect_keeps_its_lease_and_starts_beside_a_job_that_does_not_end() {
    let begun = Instant::now();
    let (cluster, worker) = waiting().await;
    ok(&cluster, &["send", "q", "3"]);
    let longest_wait = Duration::from_secs(30);
    assert_eq!(worker.out.recv_timeout(longest_wait + LIMIT).unwrap(), "1 3");
    assert!(begun.elapsed() >= longest_wait);
    worker.says("3 1");
    assert_eq!(peek(&cluster)[0]["attempts"], 1, "job 2 still runs");
}
