//! Signals, sleeps and failure handlers in `Worker::run_flows`.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use ftqueue::{Batch, Cause, NewSignal, RetryMode, Selection, SignalWait};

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

/// Also a wait that a signal has ended.
fn saved_wait(job: &Job) -> &SignalWait {
    job.saved().unwrap().wait_for.as_ref().unwrap()
}

/// The first job, once its last error names this value.
async fn after_misfit(client: &Client, value: &str) -> Job {
    let job = with_error(client, 1, value).await;
    has(&job.last_error, "waits for a worker with other code: the signal 'go' does not fit");
    job
}

#[tokio::test]
async fn a_signal_that_does_not_fit_waits_for_the_code_of_the_next_deploy() {
    static IS_DEPLOYED: AtomicBool = AtomicBool::new(false);
    let (_cluster, client) = start().await;
    client.send_jobs("top", ["{}"]).await.unwrap();
    work(&client, &["top"], async |job: Flow| {
        let answer = if IS_DEPLOYED.load(Relaxed) {
            job.wait_for::<Value>("go", None).await??.value
        } else {
            Value::Bool(job.wait_for::<bool>("go", None).await??.value)
        };
        job.then("out", [answer.to_string()]);
        Ok(Value::Null)
    });
    wait(&client).await;
    signal(&client, 1, "partly").await;
    after_misfit(&client, "partly").await;
    IS_DEPLOYED.store(true, Relaxed);
    assert_eq!(output(&client).await, json!("partly"));
}

#[tokio::test]
async fn a_signal_that_does_not_fit_is_dropped_at_the_deadline() {
    let (_cluster, client) = start().await;
    client.send_jobs("top", ["{}"]).await.unwrap();
    signal(&client, 1, "no number").await;
    let lines = run_logged(Worker::new(client.clone(), ["top"]), async |job: Flow| {
        let number = job.wait_for::<u64>("go", Duration::from_secs(2)).await??.value;
        Ok(json!(number))
    });
    has(&death(&client, "top", 1).await, "'go' has timed out");
    assert_eq!(lines.borrow().matches("drops a signal").count(), 1);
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
        let passed = job.wait_for::<String>("go", None).await??.value;
        job.then("out", [json!([text, is_late, number, passed]).to_string()]);
        Ok(Value::Null)
    });
    let first = wait(&client).await;
    signal(&client, 1, "no number").await;
    let job = after_misfit(&client, "no number").await;
    assert_eq!(saved_wait(&job).end_time, first.end_time);
    signal(&client, 1, "7").await;
    assert_eq!(output(&client).await, json!(["early", true, 7, "no number"]));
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
    let job = after_misfit(&client, "no number").await;
    assert!(saved_wait(&job).end_time.is_some());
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
    assert_eq!(lines.borrow().matches("or on_failure").count(), 1);

    // Each wait warns once of its follow-up. So the second warning shows that a retry waits again.
    let waits = || lines.borrow().matches("sends its follow-ups only when it is done").count();
    assert_eq!(waits(), 1);
    let first = Selection::from_iter([1]).retry_mode(RetryMode::Resume);
    assert_eq!(client.change_jobs("top", ftqueue::Change::Retry, &first, drop).await.unwrap(), 1);
    has(&death(&client, "top", 1).await, "'go' has timed out");
    assert_eq!(waits(), 2);
}
