//! Schedules that stop, and schedules that return.

use serde_json::json;

use super::*;
use crate::tool::{until, words};

fn every_second(cluster: &Cluster, queue: &str, options: &[&str]) {
    ok(cluster, &[&["schedule", "set", queue, "tick", "@every 1s"], options].concat());
}

fn blocked(cluster: &Cluster) -> Value {
    json(cluster, &["status"]).remove(0)["blocked_schedules"].take()
}

#[tokio::test]
async fn status_names_the_job_behind_a_schedule_that_skips() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    let client = &client_of(cluster);
    every_second(cluster, "sync", &["--key", "k"]);
    let behind = |cause| json!([{ "queue": "sync", "name": "tick", "cause": cause, "item_id": 1 }]);
    until("the firing that has not begun is named", || blocked(cluster) == behind("key_held"))
        .await;

    let held = leases(&take(client, "sync", "w", 1).await);
    let failure = Release::failed("HTTP 503").delay(Duration::from_secs(3_600));
    client.release(&held, failure).await.unwrap();
    until("the schedule is named", || blocked(cluster) == behind("backoff")).await;
    let text = ok(cluster, &["status"]).replace('\n', " ");
    let cure = "retry sync 1 --now";
    assert!(text.contains("The schedule tick of sync skips") && text.contains(cure), "{text}");

    said(cluster, cure);
    take(client, "sync", "w", 1).await;
    until("the job that runs is named", || blocked(cluster) == behind("key_held")).await;
}

#[tokio::test]
async fn status_names_a_schedule_whose_queue_is_full() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    ok(cluster, &words("set full --create --max-items 1"));
    every_second(cluster, "full", &[]);
    until("the schedule is named", || blocked(cluster)[0]["cause"] == "queue_full").await;
    let text = ok(cluster, &["status"]).replace('\n', " ");
    assert!(text.contains("The schedule tick of full is overdue"), "{text}");
}

#[tokio::test]
async fn delete_says_that_a_declared_schedule_returns() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    let delete = |headers: &str| {
        ok(cluster, &words(&format!("schedule set q s @yearly {headers}")));
        let (out, err) = said(cluster, "schedule delete q s");
        assert_eq!(out, "deleted the schedule s of q\n");
        err
    };
    let marked = delete("--header task=report --header declared-in-code=1");
    assert!(marked.starts_with("an app declares it") && marked.contains("pause q`"), "{marked}");
    let unmarked = delete("--header task=report");
    assert!(unmarked.starts_with("if an app declares it"), "{unmarked}");
    assert_eq!(delete("--header a=b"), "");
}

#[tokio::test]
async fn status_finds_a_blocked_schedule_behind_a_full_page_of_queues() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    let client = &client_of(cluster);
    for number in 0..=250 {
        send(client, &format!("q{number:03}"), [NewJob::new("x")]).await;
    }
    said(cluster, "set q250 --max-items 1");
    every_second(cluster, "q250", &[]);
    until("the schedule is named", || blocked(cluster)[0]["queue"] == "q250").await;
    let status = json(cluster, &["status"]).remove(0);
    // It is on the second page, and ranks first.
    assert_eq!(status["queue_findings"][0]["queue"], "q250");
    assert_eq!(status["unsearched_queues"], 0);
}
