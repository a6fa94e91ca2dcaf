//! Snoozes and stops in the cases that `tests/scripted/workers` does not reach.

use serde_json::json;
use tonic::Code;

use super::proxy::{Mode, Proxy};
use super::*;

const OLDER: Mode = Mode::Before0_5(Code::InvalidArgument, "FIELD_OUT_OF_RANGE");
const UPGRADING: Mode = Mode::Before0_5(Code::Unavailable, "UPGRADE_UNDER_WAY");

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

#[tokio::test(flavor = "multi_thread")]
async fn a_delay_that_older_replicas_refuse_becomes_12_hours() {
    for mode in [OLDER, UPGRADING] {
        let cluster = with_items(1).await;
        let proxy = Proxy::start(&cluster, mode).await.address.to_string();
        // The tries of the first release outlast the lease.
        let words = ["q", "--endpoints", &proxy, "--lease", "3s", "--timeout", "5s"];
        let worker = Running::work(&cluster, &words, "echo ftqueue-snooze 1d >&2; exit 75");
        worker.complains("job 1 of q waits for only 12 h");
        assert_eq!(worker.end(Signal::TERM), Some(0));
        assert_eq!(first(&cluster), json!(["delayed", 0, "snoozed", 12]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forced_stop_costs_an_attempt_if_the_limit_is_unknown() {
    let cluster = with_items(1).await;
    let proxy = Proxy::start(&cluster, OLDER).await.address.to_string();
    let worker =
        Running::work(&cluster, &["q", "--endpoints", &proxy], "echo begun; exec sleep 100");
    worker.says("begun");
    worker.signal(Signal::INT);
    assert_eq!(worker.end(Signal::TERM), Some(0));
    assert_eq!(first(&cluster), json!(["ready", 1, "the worker was stopped", 0]));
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
