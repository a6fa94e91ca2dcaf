//! `ftqueue work` in flows.

use ftqueue::Batch;

use super::*;

#[tokio::test]
async fn commands_are_the_parts_and_the_last_job_of_a_batch() {
    let (cluster, client) = start().await;
    let batch = Batch::new("json", [part(1), part(2).group("g")])
        .and("text", [part(3)])
        .and("bad", [part(4)]);
    let last = batch.allow_failures().then(NewJob::task("last", json!({ "book": 7 }))).unwrap();
    let foreign = Batch::new("payments", [part(1)]).then(part(0)).unwrap();
    client.send_jobs("top", [last, foreign]).await.unwrap();
    let _workers = [
        ("top --then out --batch-queue json --batch-queue text --batch-queue bad", "cat"),
        ("json --result json", "cat"),
        ("text --result text --then copy", "echo hello"),
        ("bad --result json", "echo hello"),
    ]
    .map(|(line, script)| Running::work(&cluster, &words(line), script));
    assert_eq!(
        output(&client).await,
        json!({ "book": 7, "results": [{ "n": 1 }, { "n": 2 }, "hello", null] })
    );
    has(&death(&client, "bad", 1).await, "its output is not JSON");
    has(&death(&client, "top", 2).await, "--batch-queue");
    assert_eq!(client.get_queue("payments").await.unwrap_err().reason(), "QUEUE_NOT_FOUND");
    for queue in ["copy", "out"] {
        let follow_up = client.get_job(queue, 1).await.unwrap().answer;
        assert_eq!(Vec::from_iter(follow_up.headers.keys()), ["task"]);
    }
}

#[tokio::test]
async fn a_flood_of_progress_costs_few_saves_and_does_not_hide_the_error() {
    let (cluster, client) = start().await;
    ok(&cluster, &words("set q --create --max-attempts 1"));
    ok(&cluster, &words("send q job"));
    let script = "echo cause >&2; seq -f 'ftqueue-progress %g 20000' 20000 >&2
        until $0 peek q | grep -q 100%; do sleep 0.2; done; exit 3";
    let (begun, _worker) = (std::time::Instant::now(), Running::work(&cluster, &["q"], script));
    assert_eq!(death(&client, "q", 1).await, "exit code 3: cause");
    let saves = client.get_job("q", 1).await.unwrap().answer.saved().unwrap().version;
    assert!(saves <= begun.elapsed().as_secs() + 1, "{saves}");
}

#[tokio::test]
async fn a_command_handles_dead_letters_that_have_steps_or_were_batches() {
    let (cluster, client) = start().await;
    ok(&cluster, &words("set failed --create"));
    ok(&cluster, &words("set top --create --dead-queue failed"));
    work(&client, &["top"], async |job: Flow| {
        job.step("a", async { Ok(()) }).await?;
        Err(Release::failed("no").dead())
    });
    let _worker = Running::work(&cluster, &words("failed --then out"), "cat");
    client.send_jobs("top", [part(1)]).await.unwrap();
    assert_eq!(output(&client).await, json!({ "n": 1 }));
    client
        .send_jobs("top", [Batch::new("payments", [part(1)]).then(part(2)).unwrap()])
        .await
        .unwrap();
    assert_eq!(output(&client).await["arguments"], json!({ "n": 2 }));
}

#[tokio::test]
async fn a_command_that_is_a_failure_handler_gets_the_failure() {
    let (cluster, client) = start().await;
    let update = ftqueue::QueueUpdate::default().on_failure("part", true);
    client.update_queue("top", update).await.unwrap();
    client.send_jobs("top", [part(1).key("k")]).await.unwrap();
    let lease = take(&client, "top").await.lease;
    client.release(&[lease], Release::failed("no\0good").dead()).await.unwrap();
    let names = ["QUEUE", "ID", "TASK", "KEY", "CAUSE", "ATTEMPTS", "ERROR"];
    let values = names.map(|name| format!("$FTQUEUE_ITEM_FAILURE_{name}")).join(" ");
    let script = format!(r#"echo "\"{values}\"""#);
    let _worker = Running::work(&cluster, &words("top --then out"), &script);
    assert_eq!(output(&client).await, "top 1 part k failed 1 no good");
}
