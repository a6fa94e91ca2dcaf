//! `Worker::run_flows`.

use std::sync::Arc;

use ftqueue::{Batch, Change, ResultsOf};
use tokio::sync::Barrier;

use super::*;
use crate::cluster::work::proxy::{Mode, Proxy};

/// A part returns its number. Any other job sends the sum of so many parts, and their failures, to `out`.
async fn sum(job: Flow) -> Result<Value, Release> {
    let n = job.arguments::<Value>()?["n"].as_u64().unwrap();
    if job.task() != Some("part") {
        let options = Spawn::new("parts", "parts").window(150);
        let sum =
            job.fold_allowing_failures(options, 1..=n, part, 0, |sum: u64, n: u64| sum + n).await?;
        job.then("out", [json!([sum.value, sum.failed]).to_string()]);
    }
    Ok(n.into())
}

async fn through(cluster: &Cluster, mode: Mode) -> (Client, Proxy) {
    let proxy = Proxy::start(cluster, mode).await;
    (Client::new([proxy.address.into()], ClientOptions::default().timeout(LIMIT)), proxy)
}

#[tokio::test]
async fn a_fold_frees_its_results_and_survives_lost_responses() {
    let (cluster, client) = start().await;
    work(&through(&cluster, Mode::LosesFirst("save")).await.0, &["top"], sum);
    let (of_parts, proxy) = through(&cluster, Mode::LosesFirst("commit")).await;
    work(&of_parts, &["parts"], sum);
    client.send_jobs("top", [r#"{"n": 1400}"#]).await.unwrap();
    until("the parent ends", async || {
        let Ok(page) = client.list_results(ResultsOf::Job("top", 1), 1_000, 0).await else {
            return Ok(());
        };
        assert!(page.answer.entries.len() <= 300, "results pile up");
        Err(page.answer.children)
    })
    .await;
    assert_eq!(output(&client).await, json!([1_400 * 1_401 / 2, 0]));
    assert!(proxy.count("commit") < 700, "results share no commits");
}

#[tokio::test]
async fn a_lost_lease_does_not_fail_the_results_that_share_its_commit() {
    let (_cluster, client) = start().await;
    let barrier = Arc::new(Barrier::new(4));
    let same = barrier.clone();
    work(&client, &["top"], sum);
    work(&client, &["parts"], move |job| {
        let barrier = same.clone();
        async move {
            barrier.wait().await;
            barrier.wait().await;
            sum(job).await
        }
    });
    client.send_jobs("top", [r#"{"n": 3}"#]).await.unwrap();
    tokio::time::timeout(LIMIT, barrier.wait()).await.unwrap();
    client.change_jobs("parts", Change::Remove, &[2].into_iter().collect(), drop).await.unwrap();
    barrier.wait().await;
    assert_eq!(output(&client).await, json!([4, 1]));
}

#[tokio::test]
async fn a_nested_batch_fails_upwards_and_one_retry_resumes_it() {
    let (_cluster, client) = start().await;
    let last = |name| NewJob::task(name, json!({}));
    let inner = Batch::new("parts", [part(1), part(2)]).then(last("inner")).unwrap();
    client
        .send_jobs("top", [Batch::new("top", [inner]).then(last("outer")).unwrap()])
        .await
        .unwrap();
    work(&client, &["top"], async |job: Flow| {
        let results = job.arguments::<Value>()?["results"].take();
        job.then("out", (!job.is_child()).then(|| results.to_string()));
        Ok(results)
    });
    let cause = Release::failed(format!("no {} disk", "x".repeat(980))).dead();
    client.release(&[take(&client, "parts").await.lease], cause).await.unwrap();
    // A worker that knows nothing of flows returns null.
    let plain = Worker::new(client.clone(), ["parts"]);
    tokio::spawn(async move { plain.run_jobs(async |_| Ok(()), pending()).await });
    let error = death(&client, "top", 1).await;
    has(&error, "1 of its children failed: 1 dead, ");
    has(&error, "; the first is job 2 of task inner: …");
    has(&error, "the first is job 1 of task part: no x");
    assert!(error.ends_with("x disk"), "{error}");
    assert_eq!(client.retry_with_children("top", &[1], drop).await.unwrap().descendants, 2);
    assert_eq!(output(&client).await, json!([[null, null]]));
}

#[tokio::test]
async fn a_child_that_is_retried_after_the_join_holds_back_the_last_job() {
    let (_cluster, client) = start().await;
    let operator = client.clone();
    work(&client, &["top"], move |job| {
        let operator = operator.clone();
        async move {
            sum(job).await?;
            Ok(operator.retry_all("parts", drop).await?.into())
        }
    });
    client.send_jobs("top", [r#"{"n": 1}"#]).await.unwrap();
    client
        .release(&[take(&client, "parts").await.lease], Release::failed("no").dead())
        .await
        .unwrap();
    let again = take(&client, "parts").await;
    let waits = async || client.get_queue("top").await.unwrap().answer.waiting_parents() == 1;
    until("it waits again", async || waits().await.then_some(()).ok_or(())).await;
    client.ack(&[again.lease]).await.unwrap();
    assert_eq!(output(&client).await, json!([0, 1]));
}

async fn mistake(job: Flow) -> Result<Value, Release> {
    let (parts, is_first) = (Spawn::new("parts", "parts"), job.saved().is_none());
    let fine = async { Ok(()) };
    match job.task().unwrap() {
        "nested" => job.step("a", job.step("b", fine)).await?,
        "follow-up" => {
            let sends = async { fine.await.map(|()| job.then("out", ["lost"])) };
            job.step("a", sends).await?;
        }
        "large" => drop(job.step("a", async { Ok("x".repeat(1 << 20)) }).await),
        "nan" => drop(job.step("a", async { Ok(f64::NAN) }).await),
        "shorter" => job.spawn(parts, 0..1 + u64::from(is_first), part).await?,
        "longer" => job.spawn(parts, 0..2 - u64::from(is_first), part).await?,
        "type" => drop(job.fold(parts, [1], part, String::new(), |_, text| text).await?),
        _ => {}
    }
    Ok(Value::Null)
}

#[tokio::test]
async fn mistakes_make_the_job_dead_and_other_inputs_or_types_make_it_wait() {
    let (_cluster, client) = start().await;
    work(&client, &["top"], mistake);
    let cases = [
        ("nested", "one at a time"),
        ("follow-up", "a follow-up comes inside"),
        ("large", "the value of step 'a' has over 1 MiB"),
        ("nan", "step 'a' does not survive as JSON"),
        ("shorter", "input differs from that of an earlier run of spawn 'parts': it is shorter"),
        ("longer", "input differs"),
        ("type", "the result of child 0 does not fit fold 'parts'"),
    ];
    work(&client, &["parts"], sum);
    client.send_jobs("top", cases.map(|(task, _)| NewJob::task(task, json!({})))).await.unwrap();
    for (id, (_, error)) in (1..).zip(cases) {
        let job = with_error(&client, id, error).await;
        let waits = job.last_error.starts_with("waits for a worker with other code");
        assert_eq!((job.state == ItemState::Dead, waits), (id <= 4, id > 4), "{error}");
    }
}

#[tokio::test]
async fn long_children_and_results_fit_their_calls_or_die_alone() {
    let (_cluster, client) = start().await;
    work(&client, &["top", "parts"], async |job: Flow| {
        if job.is_child() {
            return Ok("x".repeat(job.body.len()).into());
        }
        let lengths = [60_000; 20].into_iter().chain([70_000]);
        job.spawn(Spawn::new("long", "parts"), lengths, |length| NewJob::new(vec![0; length]))
            .await?;
        let joined = job.join_allowing_failures::<String>().await?;
        let bytes: usize = joined.value.iter().flatten().map(String::len).sum();
        job.then("out", [json!([bytes, joined.failed]).to_string()]);
        Ok(Value::Null)
    });
    client.send_jobs("top", ["{}"]).await.unwrap();
    assert_eq!(output(&client).await, json!([1_200_000, 1]));
    has(&death(&client, "parts", 21).await, "the limit is 64 KiB");
}

#[test]
fn a_batch_refuses_what_it_would_lose() {
    let long = NewJob::task("part", json!({ "text": "x".repeat(1 << 20) }));
    for (job, error) in
        [(long, "Flow::spawn"), (part(1).replace(true), "replace"), ("text".into(), "JSON object")]
    {
        has(&Batch::new("parts", [job]).then(part(0)).unwrap_err().to_string(), error);
    }
}

#[tokio::test]
async fn a_time_limit_during_an_outage_repeats_no_finished_step() {
    let mut cluster = Cluster::start(1).await;
    let (client, limit) = (client(&cluster, ClientOptions::default()), Duration::from_secs(2));
    let (has_begun, is_down) = (watch::Sender::new(false), watch::Sender::new(false));
    let (payments, has_ended) = (watch::Sender::new(0), watch::Sender::new(false));
    let shared = (has_begun.clone(), is_down.clone(), payments.clone(), has_ended.clone());
    run_logged(Worker::new(client.clone(), ["top"]).time_limit(limit), move |job| {
        let (has_begun, is_down, payments, has_ended) = shared.clone();
        async move {
            let pay = async {
                has_begun.send_replace(true);
                is_down.subscribe().wait_for(|it| *it).await.map(drop).unwrap();
                payments.send_modify(|count| *count += 1);
                Ok(())
            };
            job.step("pay", pay).await?;
            has_ended.send_replace(true);
            Ok(Value::Null)
        }
    });
    let is_set = async |flag: &watch::Sender<bool>| {
        let mut flag = flag.subscribe();
        tokio::time::timeout(LIMIT, flag.wait_for(|it| *it)).await.unwrap().map(drop).unwrap();
    };
    client.send_jobs("top", [part(1)]).await.unwrap();
    is_set(&has_begun).await;
    cluster.replicas[0].kill().await;
    is_down.send_replace(true);
    // This is the outage.
    tokio::time::sleep(limit * 2).await;
    cluster.replicas[0].start();
    is_set(&has_ended).await;
    assert_eq!(*payments.borrow(), 1);
}

#[tokio::test]
async fn a_chain_goes_on_though_its_queue_keeps_its_key() {
    let (_cluster, client) = start().await;
    let keeps = ftqueue::QueueUpdate::default().keep_keys(Duration::from_secs(3_600));
    client.update_queue("top", keeps).await.unwrap();
    client.send_jobs("top", [part(0).key("chain")]).await.unwrap();
    work(&client, &["top"], async |job: Flow| {
        match job.arguments::<Value>()?["n"].as_u64().unwrap() {
            2 => job.then("out", ["2"]),
            n => job.then("top", [part(n + 1).key("chain")]),
        }
        Ok(Value::Null)
    });
    assert_eq!(output(&client).await, 2);
}
