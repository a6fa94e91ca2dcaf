//! What only Rust has of replaying a flow: dropped futures, `StepFailed`, and the checkpoints of 0.6.0.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use ftqueue::{NewSignal, QueueUpdate};
use tokio::time::timeout;

use super::*;

const HOUR: Duration = Duration::from_secs(3_600);

async fn send(client: &Client, task: &str) -> u64 {
    client.send_jobs("top", [NewJob::task(task, json!({}))]).await.unwrap().answer[0]
}

async fn waiting(client: &Client, id: u64) -> Job {
    until("it waits", async || {
        let job = client.get_job("top", id).await.unwrap().answer;
        if job.signal_wait().is_some() { Ok(job) } else { Err(job.last_error.clone()) }
    })
    .await
}

#[tokio::test]
async fn a_wait_drops_the_function_and_no_match_sees_it() {
    let (_cluster, client) = start().await;
    let (lock, errors) = (Arc::new(tokio::sync::Mutex::new(())), Arc::new(AtomicU64::new(0)));
    let same = (lock.clone(), errors.clone());
    work(&client, &["top"], move |job| {
        let (lock, errors) = same.clone();
        async move {
            let _held = lock.lock().await;
            match job.wait_for_any::<u64>(&["paid", "cancelled"], HOUR).await {
                Ok(Ok(signal)) => job.then("out", [json!([signal.name, signal.value]).to_string()]),
                _ => _ = errors.fetch_add(1, Relaxed),
            }
            Ok(Value::Null)
        }
    });
    let id = send(&client, "order").await;
    assert_eq!(waiting(&client, id).await.signal_wait().unwrap().other_names, ["cancelled"]);
    assert!(lock.try_lock().is_ok());
    client.send_signal("top", id, NewSignal::new("cancelled").body("7")).await.unwrap();
    assert_eq!((output(&client).await, errors.load(Relaxed)), (json!(["cancelled", 7]), 0));
}

#[tokio::test]
async fn a_timeout_around_a_wait_is_refused() {
    let (_cluster, client) = start().await;
    work(&client, &["top"], async |job: Flow| {
        match job.task().unwrap() {
            "wait" => drop(timeout(HOUR, job.wait_for::<()>("go", None)).await),
            "short" => drop(timeout(Duration::ZERO, job.sleep(HOUR)).await),
            "select" => {
                let (_sender, receiver) = tokio::sync::oneshot::channel::<()>();
                tokio::select! {
                    slept = job.sleep(HOUR) => slept?,
                    _ = receiver => {}
                }
            }
            _ => {
                job.spawn(Spawn::new("parts", "parts"), [1], part).await?;
                drop(timeout(HOUR, job.join::<u64>()).await);
            }
        }
        job.then("out", ["the refund"]);
        Ok(Value::Null)
    });
    for task in ["wait", "short", "select", "join"] {
        has(&death(&client, "top", send(&client, task).await).await, "a timeout");
    }
    assert_eq!(client.get_queue("out").await.unwrap_err().reason(), "QUEUE_NOT_FOUND");
}

#[tokio::test]
async fn a_timeout_around_a_step_is_its_error_and_a_fallback_follows_the_last_attempt() {
    let (_cluster, client) = start().await;
    let policy = QueueUpdate::default().max_attempts(2).retry_delay(Duration::from_secs(1));
    client.update_queue("top", policy).await.unwrap();
    let tries = Arc::new(AtomicU64::new(0));
    work(&client, &["top"], move |job| {
        let tries = tries.clone();
        async move {
            let hangs = async {
                tries.fetch_add(1, Relaxed);
                pending::<Result<(), Release>>().await
            };
            let outcome = timeout(Duration::from_millis(10), job.step("charge", hangs)).await;
            let tries = job.step("invoice", async { Ok(tries.load(Relaxed)) }).await?;
            // A timer that is over must not keep a later wait from beginning.
            job.sleep(Duration::ZERO).await?;
            let error = outcome.unwrap().unwrap_err();
            let failed = error.step_failed().unwrap();
            job.send("report", "out", json!([tries, failed.name, failed.message]).to_string())
                .await?;
            Err(error)
        }
    });
    let (id, message) =
        (send(&client, "order").await, "step 'charge' was dropped, as by a timeout");
    assert_eq!(output(&client).await, json!([2, "charge", message]));
    assert_eq!(death(&client, "top", id).await, message);
}

#[tokio::test]
async fn a_step_in_a_loop_of_tries_gives_its_saved_error_each_time() {
    let (_cluster, client) = start().await;
    work(&client, &["top"], async |job: Flow| {
        let mut messages = Vec::new();
        for _ in 0..3 {
            let declined = async { Err::<(), _>(Release::failed("declined").dead()) };
            let error = job.step("charge", declined).await.unwrap_err();
            messages.push(error.step_failed().unwrap().message.clone());
        }
        job.send("report", "out", json!(messages).to_string()).await?;
        Ok(Value::Null)
    });
    send(&client, "order").await;
    assert_eq!(output(&client).await, json!(["declined", "declined", "declined"]));
}

#[tokio::test]
async fn a_plain_handler_reads_the_steps_in_the_archive() {
    let (_cluster, client) = start().await;
    let id = client.send_jobs("top", [part(1).on_failure(true)]).await.unwrap().answer[0];
    let long = async |job: Flow| {
        job.step("first", async { Ok(7) }).await?;
        job.step("long", async { Ok("x".repeat((1 << 20) - 2)) }).await?;
        job.step("last", async { Ok(8) }).await?;
        job.sleep(HOUR).await
    };
    let worker = Worker::new(client.clone(), ["top"]);
    worker.run_flows(long, async { drop(waiting(&client, id).await) }).await.unwrap();
    client.cancel_with_children("top", &[id], drop).await.unwrap();
    let handle = async |job: Job| {
        let [first, last] = ["first", "last"].map(|name| job.failure_step::<u64>(name));
        let length = job.failure_step::<String>("long")?.map(|it| it.len());
        Ok(ftqueue::Commit::default().send("out", [json!([first?, length, last?]).to_string()]))
    };
    tokio::spawn(async move { worker.run_stage(handle, pending()).await });
    assert_eq!(output(&client).await, json!([7, (1 << 20) - 2, 8]));
}

#[tokio::test]
async fn a_full_checkpoint_of_0_6_0_goes_on_with_its_kept_steps_and_its_deadline() {
    let (_cluster, client) = start().await;
    let step = |name: &str, value: Value| json!({ "call": "step", "name": name, "value": value });
    let until = json!({ "secs_since_epoch": 1, "nanos_since_epoch": 0 });
    let log = [
        step("long", "x".repeat(65_000).into()),
        step("removed", 1.into()),
        json!({ "call": "wait", "name": "go", "until": until }),
    ];
    let kept = [step("kept", 2.into())];
    let stored = json!({ "flow": 1, "code": "v1", "mismatch": 1, "log": log, "kept": kept });
    send(&client, "order").await;
    let save = Save::new(take(&client, "top").await.lease, 1).checkpoint(stored.to_string());
    client.save(save.wait(0)).await.unwrap();
    work(&client, &["top"], async |job: Flow| {
        let again = || async { Err(Release::failed("a saved step has run again").dead()) };
        let long: String = job.step("long", again()).await?;
        let is_added = job.added("sms");
        let is_late = job.wait_for::<()>("go", None).await?.is_err();
        let new = job.step("new", async { Ok("y".repeat(2_000)) }).await?;
        job.sleep(Duration::ZERO).await?;
        let kept: u64 = job.step("kept", async { again().await.map(|_| 0) }).await?;
        job.then("out", [json!([long.len(), is_added, is_late, new.len(), kept]).to_string()]);
        Ok(Value::Null)
    });
    assert_eq!(output(&client).await, json!([65_000, false, true, 2_000, 2]));
}

#[tokio::test]
async fn a_join_covers_its_own_spawns_after_a_deploy_has_removed_calls() {
    let (_cluster, client) = start().await;
    static DEPLOY: AtomicU64 = AtomicU64::new(0);
    work(&client, &["parts"], async |job: Flow| Ok(job.arguments::<Value>()?["n"].take()));
    work(&client, &["top"], async |job: Flow| {
        let is_old = DEPLOY.load(Relaxed) == 0;
        job.spawn(Spawn::new("a", "parts"), 1..3, part).await?;
        if is_old {
            job.join::<u64>().await?;
            job.spawn(Spawn::new("b", "parts"), 3..5, part).await?;
        }
        job.spawn(Spawn::new("c", "parts"), 5..7, part).await?;
        let results = job.join::<u64>().await?;
        job.wait_for::<()>("go", None).await??;
        job.then("out", [json!(results).to_string()]);
        Ok(Value::Null)
    });
    let id = send(&client, "order").await;
    waiting(&client, id).await;
    DEPLOY.store(1, Relaxed);
    client.send_signal("top", id, "go").await.unwrap();
    assert_eq!(output(&client).await, json!([1, 2, 5, 6]));
}

#[tokio::test]
async fn a_batch_sends_what_fits_although_its_queues_alternate() {
    let (_cluster, client) = start().await;
    client.update_queue("parts", QueueUpdate::default().max_items(1)).await.unwrap();
    let queues = ["top", "parts", "parts", "top", "parts", "top"];
    let batch =
        (0..).zip(queues).fold(ftqueue::Batch::default(), |all, (n, it)| all.and(it, [part(n)]));
    client.send_jobs("top", [batch.then(NewJob::task("all", json!({}))).unwrap()]).await.unwrap();
    work(&client, &["top", "parts"], async |job: Flow| {
        let mut arguments = job.arguments::<Value>()?;
        job.then("out", (!job.is_child()).then(|| arguments["results"].to_string()));
        Ok(arguments["n"].take())
    });
    assert_eq!(output(&client).await, json!([0, 1, 2, 3, 4, 5]));
}
