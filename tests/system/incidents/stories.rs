//! Three incidents, each solved in at most three commands while one of three replicas is down.

use std::collections::BTreeSet;
use std::time::Instant;

use ftqueue::testing::proto::GetQueueReportRequest;
use serde_json::json;
use tokio::task::JoinSet;

use super::*;
use crate::cluster::work::{runs, until};

/// The replica that is down is the first of the endpoints.
async fn with_one_down(settings: &[(&str, &str)]) -> (Cluster, Client) {
    let mut cluster = Cluster::start_with(3, settings).await;
    cluster.replicas[0].kill().await;
    let client = client_of(&cluster);
    (cluster, client)
}

#[tokio::test]
async fn a_finished_job_tells_each_of_its_attempts() {
    let mut cluster = Cluster::start(3).await;
    let (client, begun) = (client_of(&cluster), next_millisecond());
    send(&client, "hooks", [NewJob::new("paid").group("customer-42")]).await;
    let failures = [("ann", "HTTP 503"), ("bob", "timed out"), ("ann", "refused\n\u{1b}[2J")];
    let mut clock = Vec::new();
    for (worker, error) in failures {
        clock.push(next_millisecond());
        let held = leases(&take(&client, "hooks", worker, 1).await);
        client.release(&held, Release::failed(error).delay(Duration::ZERO)).await.unwrap();
    }
    send(&client, "hooks", [NewJob::new("paid").group("customer-4")]).await;
    client.ack(&leases(&take(&client, "hooks", "cy", 2).await)).await.unwrap();
    assert_eq!(json(&cluster, &["peek", "hooks"]), [Value::Null; 0], "the job has left");
    cluster.replicas[0].kill().await;
    ok(&cluster, &["set", "hooks"]);

    let events = json(&cluster, &["events", "hooks", "--group", "customer-42"]);
    let (out, failed) = ("handed_out", "failed");
    let kinds = json!(["pushed", out, failed, out, failed, out, failed, out, "done"]);
    assert_eq!((each(&events, "kind"), each(&events, "id")), (kinds, json!(vec![1; 9])));
    let ends: Vec<_> = events.iter().skip(2).step_by(2).cloned().collect();
    assert_eq!(each(&ends, "attempt"), json!([1, 2, 3, 4]));
    assert_eq!(each(&ends, "worker"), json!(["ann", "bob", "ann", "cy"]));
    assert_eq!(each(&ends, "error"), json!([failures[0].1, failures[1].1, failures[2].1, null]));
    let times: Vec<_> = events.iter().map(|event| event["time_ms"].as_u64().unwrap()).collect();
    assert!(times.is_sorted() && begun <= times[0] && times[8] < next_millisecond(), "{times:?}");
    for (attempt, asked) in clock.into_iter().enumerate() {
        let [handed_out, ended] = [1, 2].map(|step| times[2 * attempt + step]);
        assert!(asked <= handed_out, "{asked}, {times:?}");
        assert_eq!(ends[attempt]["ran_ms"], ended - handed_out);
    }

    let text = ok(&cluster, &["events", "hooks", "--group", "customer-42"]);
    let lines: Vec<_> = text.lines().collect();
    assert!(lines.len() == 9 && !text.contains('\u{1b}'), "{text}");
    for part in ["job 1 ", " failed ", "attempt 2, worker bob, took ", "error: timed out"] {
        assert!(lines[4].contains(part), "no {part} in {text}");
    }
}

#[tokio::test]
async fn only_the_jobs_that_died_in_an_outage_are_retried() {
    const JOBS: u64 = 20_200;
    let is_invalid = |id: u64| id.is_multiple_of(101);
    let (cluster, client) = with_one_down(&[QUICK]).await;
    send(&client, "q", (0..=JOBS).map(|_| NewJob::new("x"))).await;
    let mut releases = JoinSet::new();
    for _ in 0..JOBS / 100 {
        for job in take(&client, "q", "gone", 100).await {
            let (client, order) = (client.clone(), 700_000 + job.id);
            let error = match is_invalid(job.id) {
                true => format!("order {order} has no address"),
                false => format!("HTTP 503 for order {order}"),
            };
            let release = Release::failed(error).dead();
            releases.spawn(async move { client.release(&[job.lease], release).await.unwrap() });
        }
        std::mem::take(&mut releases).join_all().await;
    }
    // Its lease comes after those of all dead items.
    let busy = take(&client, "q", "busy", 1).await[0].id;
    ok(&cluster, &["set", "q"]);

    let workers = crate::tool::wait_for("the busy worker shows", || {
        let mut workers = json(&cluster, &["workers", "q"]);
        workers.retain(|worker| worker["leased"] != 0);
        if workers.is_empty() { Err(()) } else { Ok(workers) }
    });
    assert_eq!(each(&workers, "name"), json!(["busy"]));
    assert_eq!((&workers[0]["leased"], &workers[0]["items"][0]["id"]), (&json!(1), &json!(busy)));
    let mut monitor = MonitorClient::new(cluster.replicas[1].channel().await);
    let report = monitor.get_queue_report(GetQueueReportRequest { name: "q".into() }).await;
    let groups = report.unwrap().into_inner().errors;
    let groups: Vec<_> = groups.iter().map(|group| (&*group.pattern, group.count)).collect();
    assert_eq!(groups, [("HTTP 503 for order #", 20_000), ("order # has no address", 200)]);

    let counted = ok(&cluster, &["retry", "q", "--error", "HTTP 503", "--dry-run"]);
    assert_eq!(counted, "found 20000 failed jobs of q\n");
    let (exit, out, err) = run(&cluster, &["retry", "q", "--error", "HTTP 503"]);
    assert_eq!((exit, &*out), (0, "retried 20000 jobs of q\n"), "{err}");
    assert!(err.starts_with(&counted), "the count comes first: {err}");

    let invalid: BTreeSet<_> = (1..=JOBS).filter(|id| is_invalid(*id)).collect();
    assert_eq!(peek(&cluster, &["--state", "dead"]), json!(invalid));
    let queue = &json(&cluster, &["set", "q"])[0];
    assert_eq!([&queue["ready"], &queue["leased"], &queue["delayed"]], [20_000, 1, 0]);
}

#[tokio::test]
async fn a_job_runs_now_and_one_that_hangs_is_stopped() {
    let (cluster, client) = with_one_down(&[]).await;
    ok(&cluster, &["set", "q", "--create", "--retry-delay", "1h", "--max-retry-delay", "1h"]);
    send(&client, "q", [NewJob::new("hang").group("42"), NewJob::new("next").group("42")]).await;
    send(&client, "q", [NewJob::new("later").delay(Duration::from_secs(86_400))]).await;
    let held = leases(&take(&client, "q", "w", 1).await);
    client.release(&held, Release::failed("HTTP 503")).await.unwrap();
    let script = "[ $(cat) = hang ] || exec echo next; echo $$; exec sleep 1000";
    // The first renewal would come after 20 minutes.
    let worker = Running::work(&cluster, &["q", "--lease", "1h"], script);

    assert_eq!(json(&cluster, &["retry", "q", "--now", "--group", "42"]), [json!({"retried": 1})]);
    let hanging = worker.line();
    assert!(runs(&hanging));
    let busy = crate::tool::wait_for("the worker shows", || {
        json(&cluster, &["workers", "q"]).into_iter().find(|it| it["leased"] == 1).ok_or(())
    });
    assert_eq!([&busy["items"][0]["id"], &busy["items"][0]["attempts"]], [1, 2]);
    assert_eq!(ok(&cluster, &["cancel", "q", "1"]), "cancelled 1 job of q\n");
    let cancelled = Instant::now();

    worker.complains("was cancelled");
    until("the job ends", || !runs(&hanging));
    assert!(cancelled.elapsed() < LIMIT / 2, "it took {:?}", cancelled.elapsed());
    worker.says("next");
    assert_eq!(worker.end(Signal::TERM), Some(0));
    let left = json(&cluster, &["peek", "q"]);
    assert_eq!(each(&left, "state"), json!(["dead", "delayed"]));
    assert_eq!(left[0]["last_error"], "cancelled");
    let kinds = json!(["pushed", "handed_out", "failed", "retried", "handed_out", "cancelled"]);
    assert_eq!(each(&json(&cluster, &["events", "q", "--id", "1"]), "kind"), kinds);
}
