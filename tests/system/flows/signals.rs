//! Signals, sleeps and failure handlers in `Worker::run_flows`.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use ftqueue::{Batch, Cause, NewSignal, SignalWait};

use super::*;

async fn signal(client: &Client, id: u64, body: &str) {
    client.send_signal("top", id, NewSignal::new("go").body(body)).await.unwrap();
}

/// The first job's wait, once it has read all its signals.
async fn wait(client: &Client) -> SignalWait {
    until("it waits", async || {
        let job = client.get_job("top", 1).await.unwrap().answer;
        let wait = job
            .signal_wait()
            .filter(|it| it.name.as_deref() == Some("go") && job.signals().is_empty());
        wait.cloned().ok_or_else(|| job.last_error.clone())
    })
    .await
}

/// The first job, once its last error names this value as dropped.
async fn after_drop(client: &Client, value: &str) -> Job {
    let job = with_error(client, 1, value).await;
    has(&job.last_error, "dropped the signal 'go', because its value does not fit");
    assert_eq!((job.state, job.attempts, job.signals().len()), (ItemState::Delayed, 0, 0));
    job
}

#[tokio::test]
async fn a_dropped_signal_shows_as_the_last_error_of_a_job_that_goes_on_waiting() {
    let (_cluster, client) = start().await;
    client.send_jobs("top", ["{}"]).await.unwrap();
    signal(&client, 1, "too early").await;
    work(&client, &["top"], async |job: Flow| {
        let first = job.wait_for::<u64>("go", Duration::from_secs(3_600)).await??.value;
        let second = job.wait_for::<u64>("next", None).await??.value;
        job.then("out", [json!([first, second]).to_string()]);
        Ok(Value::Null)
    });
    let first = after_drop(&client, "too early").await;
    assert!(first.signal_wait().unwrap().end_time.is_some());
    signal(&client, 1, "no number").await;
    assert_eq!(after_drop(&client, "no number").await.signal_wait(), first.signal_wait());
    for (name, body) in [("next", "wrong"), ("next", "8"), ("go", "7")] {
        client.send_signal("top", 1, NewSignal::new(name).body(body)).await.unwrap();
    }
    assert_eq!(output(&client).await, json!([7, 8]));
}

#[tokio::test]
async fn a_job_reads_each_signal_once_and_goes_on_after_a_timeout() {
    let (_cluster, client) = start().await;
    client.send_jobs("top", ["{}"]).await.unwrap();
    signal(&client, 1, "early").await;
    signal(&client, 1, "").await;
    work(&client, &["top"], async |job: Flow| {
        let text = job.wait_for::<String>("go", None).await??.value;
        job.wait_for::<()>("go", None).await??;
        let is_late = job.wait_for::<()>("never", Duration::ZERO).await?.is_err();
        job.sleep(Duration::from_millis(1)).await?;
        let number = job.wait_for::<u64>("go", Duration::from_secs(3_600)).await??.value;
        job.then("out", [json!([text, is_late, number]).to_string()]);
        Ok(Value::Null)
    });
    let first = wait(&client).await;
    signal(&client, 1, "no number").await;
    assert_eq!(wait(&client).await, first);
    signal(&client, 1, "7").await;
    assert_eq!(output(&client).await, json!(["early", true, 7]));
}

#[tokio::test]
async fn a_wait_keeps_its_deadline_when_the_job_meets_other_code() {
    let (_cluster, client) = start().await;
    client.send_jobs("top", ["{}"]).await.unwrap();
    let saved = json!({ "flow": 1, "code": "v1", "log": [{ "call": "wait", "name": "go" }] });
    let save = Save::new(take(&client, "top").await.lease, 1).checkpoint(saved.to_string());
    client.save(save.wait_for("go", Some(Duration::from_secs(3_600)))).await.unwrap();
    signal(&client, 1, "no number").await;
    work(&client, &["top"], async |job: Flow| {
        static IS_OTHER_CODE: AtomicBool = AtomicBool::new(true);
        if IS_OTHER_CODE.swap(false, Relaxed) {
            job.sleep(Duration::ZERO).await?;
        }
        let number = job.wait_for::<u64>("go", None).await??.value;
        Ok(json!(number))
    });
    assert!(wait(&client).await.end_time.is_some());
}

#[tokio::test]
async fn a_handler_gets_each_death_and_no_forged_one() {
    let (_cluster, client) = start().await;
    let order = |n: u64| NewJob::task("order", json!({ "n": n }));
    let batch = Batch::new("payments", [part(1)]).then(order(2)).unwrap();
    let forged = NewJob::task("order.on_failure", json!({ "n": 3 }));
    client.send_jobs("top", [order(1), batch, forged]).await.unwrap();
    let worker = Worker::new(client.clone(), ["top"]).on_failure(["order"]);
    let lines = run_logged(worker, async |job: Flow| {
        let Some(failure) = job.failure() else {
            job.then("out", ["lost"]);
            return Ok(job.wait_for("go", Duration::ZERO).await??.value);
        };
        assert_eq!((job.task(), failure.cause), (Some("order.on_failure"), Cause::Failed));
        job.then("out", [json!([failure.id, job.arguments::<Value>()?]).to_string()]);
        Ok(Value::Null)
    });
    let mut handled = [output(&client).await, output(&client).await];
    handled.sort_by_key(Value::to_string);
    assert_eq!(handled, [json!([1, { "n": 1 }]), json!([2, { "n": 2 }])]);
    has(&death(&client, "top", 1).await, "'go' has timed out");
    has(&death(&client, "top", 3).await, "no job has died");
    assert_eq!(lines.borrow().matches("use on_failure").count(), 1);

    // Each wait warns once of its follow-up. So the second warning shows that a retry waits again.
    let waits = || lines.borrow().matches("sends its follow-ups only when it is done").count();
    assert_eq!(waits(), 1);
    assert_eq!(client.retry_items("top", &[1]).await.unwrap().answer, 1);
    has(&death(&client, "top", 1).await, "'go' has timed out");
    assert_eq!(waits(), 2);
}
