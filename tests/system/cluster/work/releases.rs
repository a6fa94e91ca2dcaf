//! Snoozes and stops in the cases that `tests/scripted/workers` does not reach.

use serde_json::json;

use super::*;

/// The first job's state, attempts, last error, and hours left.
fn first(cluster: &Cluster) -> Value {
    let job = &peek(cluster)[0];
    let hours = (job["time_left_ms"].as_u64().unwrap() + 1_800_000) / 3_600_000;
    json!([job["state"], job["attempts"], job["last_error"], hours])
}

#[tokio::test]
async fn a_script_snoozes_with_release() {
    let cluster = with_items(1).await;
    let lease = json(&cluster, &["receive", "q"])[0]["lease"].to_string();
    ok(&cluster, &["release", &lease, "--snooze", "2d", "--error", "closed"]);
    assert_eq!(first(&cluster), json!(["delayed", 0, "snoozed: closed", 48]));
}

#[tokio::test]
async fn a_stop_at_a_full_queue_does_not_repeat_a_single_attempt() {
    let cluster = with_items(2).await;
    said(&cluster, "set q --max-attempts 1");
    // More than even a stopping worker can exceed the limit by.
    ok(&cluster, &[&["send", "next"][..], &["x"; 1_001]].concat());
    said(&cluster, "set next --max-items 1");
    let worker = Running::work(&cluster, &["q", "--then", "next"], "cat");
    worker.complains("waits for room");
    assert_eq!(worker.end(Signal::TERM), Some(0));
    let why = "the worker was stopped while the follow-ups waited for room";
    assert_eq!(first(&cluster), json!(["dead", 1, why, 0]));
}

#[tokio::test]
async fn a_job_that_snoozes_leaves_no_process_behind() {
    let cluster = with_items(1).await;
    let script = "sleep 100 & echo $!; echo ftqueue-snooze 1h >&2; exit 75";
    let worker = Running::work(&cluster, &["q"], script);
    let child = worker.line();
    until("it snoozes", || peek(&cluster)[0]["state"] == "delayed");
    assert!(!runs(&child));
}
