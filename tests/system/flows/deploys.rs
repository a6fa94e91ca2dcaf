//! Flows of `Worker::run_flows` that meet other code, a stop, a retry, or a full cluster.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use ftqueue::{NewSignal, QueueUpdate};
use tokio::sync::Notify;

use super::*;

/// Sends a job to `top`, saves the checkpoint of another program, and gives its lease.
async fn inherit(client: &Client, task: &str, checkpoint: Value) -> u64 {
    client.send_jobs("top", [NewJob::task(task, json!({}))]).await.unwrap();
    let job = take(client, "top").await;
    client.save(Save::new(job.lease, 1).checkpoint(checkpoint.to_string())).await.unwrap();
    job.lease
}

/// Each odd one is skipped, because the one before it keeps their key.
fn twin(n: u64) -> NewJob {
    part(n).key((n / 2).to_string()).keep_key(Duration::from_secs(3_600))
}

fn checkpoint(job: &Job) -> Value {
    serde_json::from_slice(&job.saved().unwrap().checkpoint).unwrap()
}

#[tokio::test]
async fn other_code_makes_a_job_wait_and_leaves_its_checkpoint_and_its_timeout() {
    let (_cluster, client) = start().await;
    let log = json!([{ "call": "step", "name": "old" }, { "call": "sleep", "name": "" }]);
    let stored = json!({ "flow": 1, "code": "v1", "mismatch": 1, "log": log });
    let sleeper = inherit(&client, "a", stored.clone()).await;
    client.save(Save::new(sleeper, 2).sleep(Duration::ZERO)).await.unwrap();
    let is_rolled_back = Arc::new(AtomicU64::new(0));
    let same = is_rolled_back.clone();
    work(&client, &["top"], move |job| {
        let name = ["new", "old"][same.load(Relaxed) as usize];
        async move {
            job.step(name, async { Ok(()) }).await?;
            job.sleep(Duration::from_secs(3_600)).await?;
            Err(Release::failed("it has slept").dead())
        }
    });
    let job = with_error(&client, 1, "waits for a worker with other code: code changed").await;
    has(&job.last_error, r#"if job.added("new")"#);
    assert_eq!((checkpoint(&job), job.attempts <= 1), (stored, true));
    is_rolled_back.store(1, Relaxed);
    with_error(&client, 1, "it has slept").await;
}

#[tokio::test]
async fn sets_new_fields_and_entries_without_fields_pass_the_check_of_a_spawn() {
    let (_cluster, client) = start().await;
    let entry = json!({ "call": "spawn", "name": "parts", "sent": 1, "checked": 1000, "head": 1, "last": 1, "unlabelled": true });
    let old = inherit(&client, "old", json!({ "flow": 1, "log": [entry] })).await;
    client.release(&[old], Release::untried()).await.unwrap();
    client.send_jobs("top", [NewJob::task("new", json!({}))]).await.unwrap();
    work(&client, &["parts"], async |_| Ok(Value::Null));
    work(&client, &["top"], async |job: Flow| {
        let child = |n| match job.children() {
            None => NewJob::task("part", json!({ "n": n, "tags": ["a", "b"] })),
            Some(_) => NewJob::task("part", json!({ "n": n, "tags": ["b", "a"], "size": 4 })),
        };
        job.spawn(Spawn::new("parts", "parts").window(1).without_results(), 0..3, child).await?;
        job.join::<()>().await?;
        job.then("out", [job.children().unwrap().done.to_string()]);
        Ok(Value::Null)
    });
    let mut sent = [output(&client).await, output(&client).await].map(|it| it.as_u64().unwrap());
    sent.sort_unstable();
    assert_eq!(sent, [2, 3]);
}

#[tokio::test]
async fn each_finished_step_resets_the_attempts() {
    let (_cluster, client) = start().await;
    client.update_queue("top", QueueUpdate::default().max_attempts(3)).await.unwrap();
    let tries = Arc::new(AtomicU64::new(0));
    let worker = Worker::new(client.clone(), ["top"]);
    let lines = run_logged(worker, move |job| {
        let tries = tries.clone();
        async move {
            for step in 0..5 {
                let fails_once = async {
                    match tries.fetch_add(1, Relaxed) % 2 {
                        0 => Err(Release::failed("busy").delay(Duration::ZERO)),
                        _ => Ok(()),
                    }
                };
                job.step(&step.to_string(), fails_once).await?;
            }
            job.then("out", ["1"]);
            Ok(Value::Null)
        }
    });
    client.send_jobs("top", ["{}"]).await.unwrap();
    assert_eq!(output(&client).await, 1);
    assert_eq!(*lines.borrow(), "job 1 of top failed, attempt 1: busy\n".repeat(5));
}

#[tokio::test]
async fn at_a_stop_a_job_leaves_before_its_next_step_unless_it_has_one_attempt() {
    let (_cluster, client) = start().await;
    for (queue, attempts) in [("top", 5), ("once", 1)] {
        client.update_queue(queue, QueueUpdate::default().max_attempts(attempts)).await.unwrap();
        client.send_jobs(queue, ["{}"]).await.unwrap();
        let (begun, stopped) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
        let same = (begun.clone(), stopped.clone());
        let job = move |job: Flow| {
            let (begun, stopped) = same.clone();
            async move {
                begun.notify_one();
                stopped.notified().await;
                job.step("a", async { Ok(()) }).await?;
                job.step("b", async { Ok(()) }).await
            }
        };
        let stop = async {
            begun.notified().await;
            stopped.notify_one();
        };
        Worker::new(client.clone(), [queue]).run_flows(job, stop).await.unwrap();
    }
    let job = client.get_job("top", 1).await.unwrap().answer;
    assert_eq!((job.state, job.attempts, &*job.last_error), (ItemState::Ready, 0, ""));
    assert_eq!(checkpoint(&job)["log"], json!([{ "call": "step", "name": "a" }]));
    assert_eq!(client.get_job("once", 1).await.unwrap_err().reason(), "ITEM_NOT_FOUND");
}

#[tokio::test]
async fn a_retry_judges_again_without_repeating_a_step_and_a_skipped_child_is_no_failure() {
    let (_cluster, client) = start().await;
    let steps = Arc::new(AtomicU64::new(0));
    let _log = run_logged(Worker::new(client.clone(), ["top"]), move |job| {
        let steps = steps.clone();
        async move {
            job.spawn(Spawn::new("first", "parts"), 0..2, twin).await?;
            let first = job.join::<Option<u64>>().await?;
            job.spawn(Spawn::new("second", "parts"), 2..4, twin).await?;
            let second = job.join_allowing_failures::<u64>().await?;
            let step = job.step("count", async { Ok(steps.fetch_add(1, Relaxed)) }).await?;
            if second.failed > 0 {
                return Err(Release::failed(format!("{second:?}")).dead());
            }
            job.then("out", [json!([first, second.value, second.skipped, step]).to_string()]);
            Ok(Value::Null)
        }
    });
    client.send_jobs("top", ["{}"]).await.unwrap();
    let finish = async |label: &str| {
        let (lease, result) =
            (take(&client, "parts").await.lease, json!({ "child": label, "value": 7 }));
        client.commit(ftqueue::Commit::default().result(lease, result.to_string())).await.unwrap();
    };
    finish("0").await;
    let lease = take(&client, "parts").await.lease;
    client.release(&[lease], Release::failed("no").dead()).await.unwrap();
    has(&death(&client, "top", 1).await, "failed: 1, skipped: 1");
    client.retry_with_children("top", &[1], drop).await.unwrap();
    finish("2").await;
    assert_eq!(output(&client).await, json!([[7, null], [7, null], 1, 0]));
}

#[tokio::test]
async fn a_skipped_child_has_failed_if_its_result_is_needed() {
    let (_cluster, client) = start().await;
    run_logged(Worker::new(client.clone(), ["top"]), async |job: Flow| {
        job.spawn(Spawn::new("twins", "parts"), 0..2, twin).await?;
        let sum: u64 = job.join::<u64>().await?.iter().sum();
        Err(Release::failed(format!("a wrong sum of {sum}")).dead())
    });
    client.send_jobs("top", ["{}"]).await.unwrap();
    let (lease, result) = (take(&client, "parts").await.lease, json!({ "child": "0", "value": 7 }));
    client.commit(ftqueue::Commit::default().result(lease, result.to_string())).await.unwrap();
    has(&death(&client, "top", 1).await, "1 of its children failed: 0 dead, 0 removed, 1 skipped");
}

#[tokio::test]
async fn in_a_full_cluster_jobs_free_their_slot_and_repeat_no_step() {
    let cluster = Cluster::start_with(1, &[QUICK, ("FTQUEUE_MEMORY", "64MiB")]).await;
    let client = client(&cluster, ClientOptions::default());
    client
        .send_jobs("top", ["step", "spawn", "long"].map(|task| NewJob::task(task, json!({}))))
        .await
        .unwrap();
    // A small queue would still get space.
    for _ in 0..50 {
        let later = NewJob::new("").delay(Duration::from_secs(3_600));
        client.send_jobs("top", vec![later; 100]).await.unwrap();
    }
    const WAITING: [&str; 3] = ["one", "two", "three"];
    for queue in WAITING {
        client.send_jobs(queue, vec![""; 50]).await.unwrap();
        for _ in 0..50 {
            let lease = take(&client, queue).await.lease;
            client.save(Save::new(lease, 1).checkpoint("{}").wait_for("go", None)).await.unwrap();
        }
    }
    let filler = QueueUpdate::default().annotation("filler", "x".repeat(65_000));
    // One prefix would have to leave a reserve.
    for queue in 0.. {
        if let Err(error) = client.update_queue(&format!("fill{queue}"), filler.clone()).await {
            has(error.reason(), "_FULL");
            break;
        }
    }
    for (queue, count) in [("rest", 100), ("last", 1)] {
        while client.send_jobs(queue, vec![NewJob::new(""); count]).await.is_ok() {}
    }
    // Running work could still overdraw the memory. So signals that jobs wait for take the whole overdraft.
    for queue in WAITING {
        let mut id = 1;
        for length in [16_000, 1_000, 0] {
            let signal = NewSignal::new("go").body(vec![0; length]);
            while client.send_signal(queue, id, signal.clone()).await.is_ok() {
                id += 1;
            }
        }
    }
    let (steps, long_steps) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicU64::new(0)));
    let counts = (steps, long_steps.clone());
    let lines = run_logged(Worker::new(client.clone(), ["top"]), move |job| {
        let (steps, long_steps) = counts.clone();
        async move {
            // Such a value goes to the archive. The shorter one below stays in the checkpoint.
            if job.task() == Some("long") {
                let work = async { Ok((long_steps.fetch_add(1, Relaxed), "x".repeat(60_000))) };
                job.step("large", work).await?;
            }
            if job.task() == Some("spawn") {
                job.spawn(Spawn::new("parts", "top"), 0..10, part).await?;
                job.then("joined", [job.join::<()>().await?.len().to_string()]);
            }
            if job.task() != Some("step") {
                return Ok(Value::Null);
            }
            let work = async { Ok((steps.fetch_add(1, Relaxed), "x".repeat(15_000))) };
            job.then("out", [job.step("large", work).await?.0.to_string()]);
            Ok(Value::Null)
        }
    });
    let snoozes = async || match lines.borrow().matches("no space for a checkpoint of 15").count() {
        few @ ..2 => Err(few),
        _ => Ok(()),
    };
    until("the step has snoozed twice", snoozes).await;
    assert_eq!(with_error(&client, 2, "no child fits into").await.saved(), None);
    for queue in 0..100 {
        client.delete_queue(&format!("fill{queue}")).await.unwrap();
    }
    assert_eq!(output(&client).await, 1);
    assert_eq!(take(&client, "joined").await.body, b"10");
    let is_gone = async || client.get_job("top", 3).await.err().ok_or("it is still there");
    until("the long step is done", is_gone).await;
    assert!(long_steps.load(Relaxed) <= 2, "it ran again before it had space");
}
