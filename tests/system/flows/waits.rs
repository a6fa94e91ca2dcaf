//! What an operator sees of jobs that wait for a signal, sleep, stall, or handle a failure.

use std::fs;

use super::*;
use crate::cluster::work;
use crate::secure::site::Site;

const HOUR: Duration = Duration::from_secs(3_600);

#[tokio::test]
async fn a_signal_from_the_shell_counts_once_and_names_its_sender() {
    let site = Site::new();
    site.add_caller("ann", "signal = ['orders']");
    let cluster = site.start(1, &[QUICK]).await;
    let admin = client(&cluster, site.options("admin"));
    admin.send_jobs("orders", [NewJob::new("{}").key("o-1"), NewJob::new("{}")]).await.unwrap();
    let first = async || Save::new(take(&admin, "orders").await.lease, 1);
    admin.save(first().await.wait_for("approval", Some(HOUR))).await.unwrap();
    admin.save(first().await.sleep(HOUR)).await.unwrap();

    for (caller, line, exit, said) in [
        ("admin", "peek orders", 0, "waits for signal approval until 20"),
        ("admin", "peek orders", 0, "sleeps until 20"),
        ("admin", "queues", 0, "2 on signal or sleep"),
        ("ann", "signal orders 1 note -5 --idempotency-key a", 0, "keeps the signal"),
        ("ann", "signal orders 1 note -6 --idempotency-key a", 0, "it was sent before"),
        ("ann", "signal orders o-1 approval", 2, "give a job's id or --key"),
        ("ann", "signal orders --key o-2 approval", 1, "ITEM_NOT_FOUND"),
        ("admin", "peek orders", 0, "unread signal note from ann"),
        // A deploy can have added that name to its wait, so it runs once.
        ("admin", "peek orders --id 1", 0, "ready"),
        ("ann", "signal orders --key o-1 approval true", 0, "that ended its wait"),
    ] {
        let ran = site.run(&cluster, caller, &words(line));
        assert!(ran.exit == exit && (ran.out.contains(said) || ran.err.contains(said)), "{ran:?}");
    }
    let job = take(&admin, "orders").await;
    let signals = Vec::from_iter(job.signals().iter().map(|it| (&*it.name, &*it.body)));
    assert_eq!(signals, [("note", &b"-5"[..]), ("approval", &b"true"[..])]);
}

#[tokio::test]
async fn a_job_that_waits_for_a_signal_is_not_shown_as_delayed() {
    let (cluster, client) = start().await;
    let words_of = |line: &str| Vec::from_iter(line.split_whitespace().map(str::to_owned));
    let rows = |line: &str| Vec::from_iter(ok(&cluster, &words(line)).lines().map(words_of));
    client
        .send_jobs("q", [NewJob::new("later").delay(HOUR), "a".into(), "b".into()])
        .await
        .unwrap();
    assert_eq!(rows("queues")[0][3..5], ["delayed", "dead"]);
    for _ in 0..2 {
        let save = Save::new(take(&client, "q").await.lease, 1);
        client.save(save.wait_for("approval", None)).await.unwrap();
    }
    let table = rows("queues");
    assert_eq!([&table[0][3..5], &table[1][3..5]], [["delayed", "suspended"], ["1", "2"]]);
    let state = |id| rows(&format!("peek q --id {id}"))[1][1].clone();
    assert_eq!([1, 2].map(state), ["delayed", "suspended"]);
    assert_eq!(json(&cluster, &["queues"])[0]["delayed"], 3);
}

#[tokio::test]
async fn the_history_names_the_signals_that_a_job_has_not_read() {
    let (cluster, client) = start().await;
    client.send_jobs("q", ["none", "one", "two"].map(NewJob::new)).await.unwrap();
    for line in ["signal q 2 paid", "signal q 3 paid", "signal q 3 sent"] {
        ok(&cluster, &words(line));
    }
    for _ in 0..3 {
        client.ack(&[take(&client, "q").await.lease]).await.unwrap();
    }
    let events = |flags| run(&cluster, &words(&format!("events q {flags}"))).1;
    work::until("the history has all", || events("--kind done").matches("done").count() == 3);
    for unread in ["--error read", "--error read --kind done"].map(events) {
        assert_eq!(unread.matches("it has not read the signal paid").count(), 2, "{unread}");
        has(&unread, "the signal paid, and 1 more");
    }
}

#[tokio::test]
async fn waits_and_handlers_stay_in_a_move_and_stop_an_import() {
    let ((cluster, client), folder) = (start().await, tempfile::tempdir().unwrap());
    let set = "set q --create --on-failure ship --exempt-wakes";
    has(&ok(&cluster, &words(set)), "wakes exempt\n  failure handler for ship");
    client
        .send_jobs("q", [NewJob::task("ship", json!({})), NewJob::task("ship", json!({}))])
        .await
        .unwrap();
    ok(&cluster, &words("signal q 1 early 7"));
    client.save(Save::new(take(&client, "q").await.lease, 1).wait_for("go", None)).await.unwrap();
    client.release(&[take(&client, "q").await.lease], Release::failed("no").dead()).await.unwrap();
    has(&ok(&cluster, &words("peek q --id 3")), "handles the death of q, job 2 (failed: no)");

    let (_, out, err) = run(&cluster, &words("export q"));
    has(&err, "the handled failure of 2 of them");
    let lines: Vec<Value> = out.lines().map(|line| line.parse().unwrap()).collect();
    assert_eq!(lines[0]["wait_for"]["name"], "go");
    assert_eq!(lines[0]["signals"][0]["body"], "7");
    assert_eq!(lines[2]["failure"]["id"], 2);
    let file = folder.path().join("jobs").display().to_string();
    fs::write(&file, out).unwrap();
    assert_eq!(run(&cluster, &["import", "copy", &file]).0, 1);
    assert_eq!(run(&cluster, &["import", "copy", &file, "--flow-jobs", "rerun"]).0, 0);
    assert_eq!(client.get_queue("copy").await.unwrap().answer.ready, 1);

    has(&run(&cluster, &words("move q --to copy")).2, "cannot move while it waits for a signal");
    let unset = "set q --no-on-failure ship --no-exempt-wakes";
    assert_eq!(ok(&cluster, &words(unset)), "q: lease 1m, 20 attempts\n");
}

#[tokio::test]
async fn status_names_the_queues_whose_jobs_workers_give_back() {
    let (cluster, client) = start().await;
    for (queue, release) in [
        ("a", Release::untried().because("waits for a worker with other code: a step is new")),
        ("b", Release::untried().because("LookupError: this worker has no task 'x'")),
        ("c", Release::snooze(HOUR).because("no space for a checkpoint of 900 bytes")),
        ("d", Release::snooze(HOUR).because("no child fits into 'parts'")),
        ("e", Release::snooze(HOUR)),
    ] {
        client.send_jobs(queue, ["{}"]).await.unwrap();
        client.release(&[take(&client, queue).await.lease], release.delay(HOUR)).await.unwrap();
    }
    let stalls = json(&cluster, &["status"]).remove(0)["stalls"].take();
    let causes = Value::from_iter(stalls.as_array().unwrap().iter().map(|it| it["cause"].clone()));
    assert_eq!(causes, json!(["other_code", "unknown_task", "checkpoint_space", "children_space"]));
    has(&ok(&cluster, &["status"]), "Jobs of a wait for a worker with other code.");
    has(&ok(&cluster, &["queues"]), "needs other code");
}
