//! "Which task is slow or failing since the deploy?"

use std::time::Instant;

use serde_json::json;

use super::*;
use crate::operator::metrics::{ask, start as start_with_metrics, value};
use crate::tool::until_settled;

/// Sends so many jobs of a task, and hands them to a worker.
async fn begin(client: &Client, task: &str, count: u32) -> Vec<u64> {
    send(client, "q", (0..count).map(|_| NewJob::new("{}").header("task", task))).await;
    leases(&take(client, "q", "w", count).await)
}

async fn succeed(client: &Client, task: &str, count: u32) {
    client.ack(&begin(client, task, count).await).await.unwrap();
}

/// The records of `tasks`, and what it says besides.
fn tasks(cluster: &Cluster, arguments: &str) -> (Vec<Value>, String) {
    let (out, err) = said(cluster, format!("tasks --json {arguments}").trim_end());
    (out.lines().map(|line| serde_json::from_str(line).unwrap()).collect(), err)
}

#[tokio::test]
async fn one_command_says_which_task_is_slow_or_failing_since_the_deploy() {
    let mut cluster = Cluster::start(3).await;
    until_settled(&cluster);
    cluster.replicas[2].kill().await;
    let client = client_of(&cluster);
    succeed(&client, "audit", 20).await;
    succeed(&client, "charge", 20).await;
    let begun = Instant::now();
    succeed(&client, "render", 20).await;
    for id in 0..2 {
        journal_of(&cluster, id).await;
    }
    // This time is what is measured. It also puts the deploy into a second of its own.
    let (slow, held) =
        (3 * begun.elapsed() + Duration::from_secs(1), begin(&client, "render", 20).await);
    for id in 0..2 {
        journal_of(&cluster, id).await;
    }
    tokio::time::sleep(slow).await;
    let deploy = humantime::format_rfc3339_seconds(SystemTime::now());
    client.ack(&held).await.unwrap();
    let failure = Release::failed("KeyError: 'vat'").dead();
    client.release(&begin(&client, "charge", 15).await, failure).await.unwrap();
    succeed(&client, "audit", 4).await;
    for id in 0..2 {
        journal_of(&cluster, id).await;
    }

    let (out, _) = said(&cluster, "tasks");
    println!("{out}");
    let changes = out.split_once("changes:").expect(&out).1;
    for part in [
        "! charge in q fails more often since",
        "100% of attempts, up from 0%: KeyError: 'vat'",
        "! render in q is slower since",
    ] {
        assert!(changes.contains(part) && !changes.contains("audit"), "{out}");
    }
    let (since, _) = tasks(&cluster, &format!("q --since {deploy}"));
    assert_eq!(each(&since, "task"), json!(["charge", "render", "audit"]));
    assert_eq!(each(&since, "done"), json!([0, 20, 4]));
    assert_eq!(["failed", "dead", "died"].map(|it| &since[0][it]), [15; 3]);
    let is_slow = |time: &Value| u128::from(time.as_u64().unwrap()) > slow.as_millis() * 3 / 4;
    assert!(is_slow(&since[1]["run_median_ms"]), "{since:?}");
    // The page has no hand-out.
    let done = json(&cluster, &["events", "q", "--kind", "done", "--id", "80"]).remove(0);
    assert!(is_slow(&done["ran_ms"]) && done["waited_ms"].is_u64(), "{done}");

    // The replica that was away admits it, and the command prefers the others.
    start(&mut cluster, 2, &[]).await;
    journal_of(&cluster, 2).await;
    let (own, err) = tasks(&cluster, &format!("--endpoints {}", cluster.replicas[2].grpc));
    assert!(own[0]["complete"] == false && !err.is_empty(), "{own:?}");
    crate::tool::wait_for("another replica answers in time", || {
        match tasks(&cluster, "--task render") {
            (all, _) if all[0]["changes"][0]["kind"] == "slower" => Ok(()),
            other => Err(other),
        }
    });
}

#[tokio::test]
async fn figures_outlast_a_restart_but_not_their_queue_or_the_journal() {
    let mut cluster = Cluster::start(1).await;
    let client = client_of(&cluster);
    succeed(&client, "of an earlier queue", 1).await;
    client.delete_queue("q").await.unwrap();
    succeed(&client, "a", 3).await;
    let held = begin(&client, "b\x1b[2J", 2).await;
    cluster.replicas[0].stop().await;
    start(&mut cluster, 0, &[]).await;
    client.release(&held[..1], Release::failed("\x1b[1m").dead()).await.unwrap();

    let (all, err) = tasks(&cluster, "");
    assert_eq!(
        (each(&all, "done"), each(&all, "leased"), &*err),
        (json!([0, 3]), json!([1, 0]), "")
    );
    assert!(all.iter().all(|it| it["run_p99_ms"].is_u64() && it["complete"] == true), "{all:?}");
    assert!(!ok(&cluster, &["tasks"]).contains('\x1b'));
    assert!(tasks(&cluster, "--since 3d").1.contains("reach back only to"));
    assert_eq!(run(&cluster, &["tasks", "nowhere"]).0, 1);
    assert_eq!(run(&cluster, &["tasks", "--since", "1h", "--before", "2h"]).0, 2);

    cluster.replicas[0].stop().await;
    start(&mut cluster, 0, &[("FTQUEUE_JOURNAL_KEEP", "0s")]).await;
    let (all, err) = tasks(&cluster, "");
    assert_eq!((each(&all, "dead"), each(&all, "done")), (json!([1]), json!([null])));
    assert!(err.contains("--journal-keep"), "{err}");
}

#[tokio::test]
async fn the_metrics_count_each_job_under_a_bounded_number_of_tasks() {
    let (cluster, addresses) = start_with_metrics(1, &[]).await;
    let client = client_of(&cluster);
    succeed(&client, "a\"\n", 3).await;
    begin(&client, "a\"\n", 2).await;
    for round in 0..4 {
        let job = |number| NewJob::new("").header("task", format!("{round}-{number}"));
        send(&client, "q", (0..100).map(job)).await;
        client.ack(&leases(&take(&client, "q", "w", 100).await)).await.unwrap();
    }
    assert!(tasks(&cluster, "").1.contains("(other)"));

    let page = ask(&addresses[0], "GET /metrics").1;
    let of = |name: &str, more: &str| {
        value(&page, &format!(r#"ftqueue_task_{name}{{queue="q",task="a\"\\n"{more}}}"#))
    };
    assert_eq!(of("items", r#",state="leased""#), 2.0);
    assert_eq!([of("wait_seconds_count", ""), of("run_seconds_count", "")], [5.0, 3.0]);
    let done =
        page.lines().filter(|it| it.starts_with("ftqueue_task_events") && it.contains("\"done\""));
    let done: Vec<u64> =
        done.map(|line| line.rsplit_once(' ').unwrap().1.parse().unwrap()).collect();
    assert_eq!((done.len(), done.iter().sum::<u64>()), (201, 403));
}

#[tokio::test]
async fn the_age_of_a_dead_job_is_not_the_wait_of_its_failure_handler() {
    let cluster = Cluster::start(1).await;
    let client = client_of(&cluster);
    let update = ftqueue::QueueUpdate::default().on_failure("charge", true);
    client.update_queue("q", update).await.unwrap();
    let dead = Release::failed("no").dead();
    client.release(&begin(&client, "charge", 1).await, dead).await.unwrap();
    take(&client, "q", "w", 1).await;
    journal_of(&cluster, 0).await;
    let has_wait = |id| {
        json(&cluster, &["events", "q", "--kind", "handed_out", "--id", id])[0]["waited_ms"]
            .is_u64()
    };
    assert_eq!(["1", "2"].map(has_wait), [true, false]);
}
