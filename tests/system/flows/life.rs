//! The life cycle of a job through the library: whom a call finds, what a job carries, and what a retry takes.

use ftqueue::{
    Cause, Change, Commit, Filter, FlowAction, HandlerState, LeftDeadReason, NewSignal,
    QueueUpdate, RetryMode, Selection, Target,
};
use serde::Deserialize;

use super::*;

const HOUR: Duration = Duration::from_secs(3_600);

fn task(name: &str) -> NewJob {
    NewJob::task(name, json!({}))
}

async fn send(client: &Client, queue: &str, job: NewJob) -> u64 {
    client.send_jobs(queue, [job]).await.unwrap().answer[0]
}

async fn get(client: &Client, queue: &str, id: u64) -> Job {
    client.get_job(queue, id).await.unwrap().answer
}

async fn fail_next(client: &Client, queue: &str) {
    let lease = take(client, queue).await.lease;
    client.release(&[lease], Release::failed("no").dead()).await.unwrap();
}

async fn ack_next(client: &Client, queue: &str) {
    client.ack(&[take(client, queue).await.lease]).await.unwrap();
}

/// How many jobs have changed.
async fn change(client: &Client, queue: &str, id: u64, action: FlowAction) -> u64 {
    client.change_flow(queue, id, action, drop).await.unwrap().jobs
}

#[tokio::test]
async fn a_call_with_a_task_finds_no_job_of_another_one() {
    let (_cluster, client) = start().await;
    let id = send(&client, "top", task("invoice")).await;
    let [own, other] = ["invoice", "remind"].map(|task| Target::TaskId { task, id });
    let calls = async |job: Target<'_>, action| {
        let ended = [
            client.get_job("top", job).await.err(),
            client.send_signal("top", job, "go").await.err(),
            client.change_flow("top", job, action, drop).await.err(),
        ];
        let job = get(&client, "top", id).await;
        (ended.map(|it| it.map(|error| error.reason().to_owned())), job.state, job.signals().len())
    };
    let refused = ["ITEM_NOT_FOUND"; 3].map(|it| Some(it.to_owned()));
    assert_eq!(calls(other, FlowAction::Cancel).await, (refused.clone(), ItemState::Ready, 0));
    assert_eq!(calls(own, FlowAction::Cancel).await, ([None, None, None], ItemState::Dead, 1));
    assert_eq!(calls(other, FlowAction::Retry).await, (refused, ItemState::Dead, 1));
    client.change_flow("top", own, FlowAction::Retry, drop).await.unwrap();
    assert_eq!(get(&client, "top", id).await.state, ItemState::Ready);
}

#[tokio::test]
async fn a_dead_letter_is_signalled_retried_and_cancelled_by_the_id_that_it_had() {
    let (_cluster, client) = start().await;
    // So its letters get other ids than their jobs had.
    client.send_jobs("letters", vec![NewJob::new("other").delay(HOUR); 5]).await.unwrap();
    client.update_queue("top", QueueUpdate::default().dead_queue("letters")).await.unwrap();
    for _ in 0..2 {
        send(&client, "top", task("order")).await;
        fail_next(&client, "top").await;
    }
    assert_eq!(get(&client, "letters", 6).await.source().unwrap().id, 1);
    let other = Target::TaskId { task: "remind", id: 1 };
    let refusal = client.send_signal("top", other, "paid").await.unwrap_err();
    assert_eq!(refusal.reason(), "ITEM_NOT_FOUND");
    let refusal = client.change_flow("top", other, FlowAction::Cancel, drop).await.unwrap_err();
    assert_eq!(refusal.reason(), "ITEM_NOT_FOUND");

    let own = Target::TaskId { task: "order", id: 1 };
    client.send_signal("top", own, NewSignal::new("paid").body("7")).await.unwrap();
    assert_eq!(client.change_flow("top", own, FlowAction::Retry, drop).await.unwrap().jobs, 1);
    let again = take(&client, "top").await;
    assert_eq!(Vec::from_iter(again.signals().iter().map(|it| &*it.body)), [b"7"]);
    assert_eq!(client.get_job("letters", 6).await.unwrap_err().reason(), "ITEM_NOT_FOUND");

    assert_eq!(change(&client, "top", 2, FlowAction::Cancel).await, 1);
    assert_eq!(death(&client, "letters", 7).await, "cancelled");
    assert_eq!(client.send_signal("top", 2, "paid").await.unwrap_err().reason(), "JOB_DEAD");
}

#[tokio::test]
async fn a_job_keeps_its_own_key_unless_its_queue_has_a_setting() {
    let (_cluster, client) = start().await;
    let order = || task("order").key("7");
    client.update_queue("set", QueueUpdate::default().keep_keys(HOUR)).await.unwrap();
    // A failure frees a key that would be kept, but no window.
    for (queue, job, succeeds, is_skipped) in [
        ("plain", order(), true, false),
        ("kept", order().keep_key(HOUR), true, true),
        ("failed", order().keep_key(HOUR), false, false),
        ("window", order().key_window(HOUR), false, true),
        ("both", order().keep_key(HOUR).key_window(HOUR), false, true),
        ("set", order().key_window(HOUR), false, false),
    ] {
        assert_eq!(send(&client, queue, job.clone()).await, 1);
        if succeeds {
            ack_next(&client, queue).await
        } else {
            fail_next(&client, queue).await
        }
        assert_eq!(send(&client, queue, job).await == 0, is_skipped, "{queue}");
    }
}

#[tokio::test]
async fn a_job_that_says_so_gets_its_handler_before_any_worker_has_started() {
    let (_cluster, client) = start().await;
    let expiring = task("order").ttl(Duration::from_millis(1));
    client.send_jobs("top", [expiring.clone(), expiring.on_failure(true)]).await.unwrap();
    for id in [1, 2] {
        assert_eq!(death(&client, "top", id).await, "expired");
    }
    let handler = take(&client, "top").await;
    let failure = handler.failure().unwrap();
    assert_eq!(handler.task(), Some("order.on_failure"));
    assert_eq!((failure.id, failure.cause), (2, Cause::Expired));
    assert_eq!(get(&client, "top", 1).await.handler(), None);
    assert_eq!(get(&client, "top", 2).await.handler(), Some(HandlerState::Pending));
    client.release(&[handler.lease], Release::failed("no").dead()).await.unwrap();
    assert_eq!(get(&client, "top", 2).await.handler(), Some(HandlerState::Failed));
}

#[derive(Deserialize)]
struct Order {
    cents: u64,
}

/// An order charges, and then fails. It tells `out` of each run, and its handler of what it would refund.
async fn order(job: Flow, out: Client) -> Result<Value, Release> {
    let Order { cents } = job.arguments()?;
    if job.failure().is_some() {
        let [charge, parcel] = ["charge", "ship"].map(|name| job.failure_step::<String>(name));
        let is_unfit = job.failure_step::<u64>("charge").is_err();
        job.then("out", [json!([cents, charge?, parcel?, is_unfit]).to_string()]);
        return Ok(Value::Null);
    }
    let mut run = "resumed";
    let charge = async {
        run = "charged";
        Ok("ch_1".to_owned())
    };
    job.step("charge", charge).await?;
    out.send_jobs("out", [json!(run).to_string()]).await?;
    job.step("ship", async { Err(Release::failed("no stock").dead()) }).await
}

#[tokio::test]
async fn a_handler_reads_the_saved_steps_and_a_retry_does_not_guess_what_it_has_undone() {
    let (_cluster, client) = start().await;
    let (worker, out) =
        (Worker::new(client.clone(), ["top"]).on_failure(["order"]), client.clone());
    let _log = run_logged(worker, move |job| order(job, out.clone()));
    send(&client, "top", NewJob::task("order", json!({ "cents": 500 }))).await;
    let next_run = async || {
        let run = output(&client).await;
        assert_eq!(output(&client).await, json!([500, "ch_1", null, true]));
        assert_eq!(get(&client, "top", 1).await.handler(), Some(HandlerState::Succeeded));
        run
    };
    assert_eq!(next_run().await, "charged");
    assert_eq!(change(&client, "top", 1, FlowAction::Retry).await, 0);
    assert_eq!(client.retry_all("top", drop).await.unwrap(), 0);
    let [left] = &client.left_dead()[..] else { panic!("{:?}", client.left_dead()) };
    assert_eq!((left.reason, left.count, left.id), (LeftDeadReason::UndoesNotSet, 2, 1));
    assert_eq!(client.skipped_retries(), 2);
    has(&left.to_string(), "undoes");

    for (action, run) in [(FlowAction::Resume, "resumed"), (FlowAction::Restart, "charged")] {
        assert_eq!(change(&client, "top", 1, action).await, 1);
        assert_eq!(next_run().await, run);
    }
    for (mode, run) in [(RetryMode::Resume, "resumed"), (RetryMode::Restart, "charged")] {
        let first = Selection::from_iter([1]).retry_mode(mode);
        assert_eq!(client.change_jobs("top", Change::Retry, &first, drop).await.unwrap(), 1);
        assert_eq!(next_run().await, run);
    }
    // What was set when the handler ran counts too. An empty run stands for a job that stays dead.
    let (yes, no) = (Some(true), Some(false));
    let runs = [(no, "resumed"), (yes, ""), (None, "resumed"), (yes, "charged"), (None, "charged")];
    for (undoes, run) in runs.into_iter().chain([(None, "")]) {
        let update = QueueUpdate::default().undoes("order", undoes);
        let queue = client.update_queue("top", update).await.unwrap().answer;
        assert_eq!(queue.undoes().get("order").copied(), undoes);
        assert_eq!(client.retry_all("top", drop).await.unwrap(), u64::from(!run.is_empty()));
        if !run.is_empty() {
            assert_eq!(next_run().await, run);
        }
    }
}

#[tokio::test]
async fn a_dead_letter_goes_back_in_the_mode_that_is_asked() {
    let (_cluster, client) = start().await;
    client.update_queue("letters", QueueUpdate::default()).await.unwrap();
    client.update_queue("top", QueueUpdate::default().dead_queue("letters")).await.unwrap();
    for (letter, mode, checkpoint) in [(1, RetryMode::Resume, "paid"), (2, RetryMode::Restart, "")]
    {
        send(&client, "top", task("order")).await;
        let lease = take(&client, "top").await.lease;
        client.save(Save::new(lease, 1).checkpoint("paid").finished_step()).await.unwrap();
        client.release(&[lease], Release::failed("no").dead()).await.unwrap();
        let letter = Selection::from_iter([letter]).retry_mode(mode);
        assert_eq!(client.move_selected("letters", None, &letter, drop).await.unwrap().moved, 1);
        let again = take(&client, "top").await;
        assert_eq!(again.saved().map_or(&[][..], |it| &it.checkpoint), checkpoint.as_bytes());
    }
}

#[tokio::test]
async fn a_cancelled_job_returns_only_for_its_id_its_key_or_its_cause() {
    let (_cluster, client) = start().await;
    let cancel = async |queue, ids: Selection| {
        client.change_jobs(queue, Change::Cancel, &ids, drop).await.unwrap()
    };
    // More than one call takes are searched first.
    for (queue, hundreds) in [("few", 1), ("many", 11)] {
        for _ in 0..hundreds {
            client.send_jobs(queue, ["{}"; 100]).await.unwrap();
        }
        cancel(queue, (1..=100 * hundreds).filter(|id| *id != 100).collect()).await;
        fail_next(&client, queue).await;
        assert_eq!(client.retry_all(queue, drop).await.unwrap(), 1);
        assert_eq!(take(&client, queue).await.id, 100);
    }
    send(&client, "top", task("order").key("7")).await;
    let dead = || Filter::default().state(ItemState::Dead);
    for (filter, retried) in
        [(dead().task("order"), 0), (dead().key("7"), 1), (dead().cause(Cause::Cancelled), 1)]
    {
        cancel("top", Selection::from_iter([1])).await;
        let found = client.select_jobs("top", &filter).await.unwrap();
        let count = client.change_jobs("top", Change::Retry, &found, drop).await.unwrap();
        assert_eq!((found.ids(), count), (&[1][..], retried), "{filter:?}");
    }
}

#[tokio::test]
async fn a_later_job_of_its_key_outdates_a_dead_one_until_the_key_is_freed() {
    let (_cluster, client) = start().await;
    send(&client, "top", task("address").key("ada")).await;
    fail_next(&client, "top").await;
    send(&client, "top", task("address").key("ada")).await;
    assert!(!get(&client, "top", 1).await.is_outdated());
    ack_next(&client, "top").await;
    assert!(get(&client, "top", 1).await.is_outdated());
    assert_eq!(change(&client, "top", 1, FlowAction::Retry).await, 0);
    assert_eq!(client.left_dead()[0].reason, LeftDeadReason::Outdated);
    client.free_key("top", "ada", "").await.unwrap();
    assert_eq!(change(&client, "top", 1, FlowAction::Retry).await, 1);
}

#[tokio::test]
async fn a_plain_ack_fails_only_a_join_that_expects_a_result() {
    let (_cluster, client) = start().await;
    work(&client, &["top"], async |job: Flow| {
        let (parts, name) = (Spawn::new("parts", "parts"), job.task().unwrap());
        if !name.contains("fold") {
            job.spawn(parts.clone(), 0..2, part).await?;
        }
        let value = match name {
            "join" => json!(job.join::<Option<u64>>().await?),
            "fold" => json!(job.fold(parts, 0..2, part, 0, |n: u64, _: Value| n + 1).await?),
            "lenient" => json!(job.join_allowing_failures::<Option<u64>>().await?.failed),
            "counted" => json!(job.join_allowing_failures::<u64>().await?.failed),
            "strict fold" => json!(job.fold(parts, 0..2, part, 0, |a: u64, b: u64| a + b).await?),
            _ => json!(job.join::<u64>().await?),
        };
        job.then("out", [value.to_string()]);
        Ok(Value::Null)
    });
    let seven = json!({ "child": "0", "value": 7 }).to_string();
    for (name, second, expected) in [
        ("join", None, Some(json!([7, null]))),
        ("fold", None, Some(json!(1))),
        ("lenient", None, Some(json!(0))),
        ("counted", None, Some(json!(1))),
        ("strict", None, None),
        ("strict fold", None, None),
        ("join", Some("unreadable"), None),
    ] {
        let id = send(&client, "top", task(name)).await;
        for result in [Some(&*seven), second] {
            let lease = take(&client, "parts").await.lease;
            match result {
                Some(it) => _ = client.commit(Commit::default().result(lease, it)).await.unwrap(),
                None => _ = client.ack(&[lease]).await.unwrap(),
            }
        }
        match expected {
            Some(value) => assert_eq!(output(&client).await, value, "{name}"),
            None => has(&death(&client, "top", id).await, "0 skipped, 1 without a result"),
        }
    }
}
