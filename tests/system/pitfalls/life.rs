//! A cancel, a failure and a retry leave the books right, also for an operator who types the shortest command.

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{Batch, NewItem, SaveRequest};
use ftqueue::{Job, NewJob, ReceiveOptions, Release};

use super::*;

/// The next job of `queue` saves a step, and fails for good.
async fn charge_and_fail(client: &Client, queue: &str) {
    let job = take(client, queue, "w", 1).await.remove(0);
    let version = job.saved().map_or(0, |it| it.version) + 1;
    client.save(Save::new(job.lease, version).checkpoint("charged").finished_step()).await.unwrap();
    client.release(&[job.lease], Release::failed("no stock").dead()).await.unwrap();
}

/// Runs the next job of `queue`, which must be a failure handler. Gives the id of its dead job.
async fn handle(client: &Client, queue: &str) -> u64 {
    let handler = take(client, queue, "w", 1).await.remove(0);
    client.ack(&[handler.lease]).await.unwrap();
    handler.failure().expect("it is a handler").id
}

/// What can be received from `queue` now.
async fn waiting(client: &Client, queue: &str) -> Vec<Job> {
    let options = ReceiveOptions::default().max_items(100);
    client.receive_jobs(&[queue], options).await.unwrap().answer.jobs
}

/// The queue has an order whose charge was refunded. With `letters`, it lies there.
async fn refunded(cluster: &Cluster, client: &Client, queue: &str, flags: &str) {
    let set = format!("set {queue} --create --on-failure order {flags}");
    let send = format!("send {queue} x --header task=order --key 7");
    quietly(cluster, &["set letters --create", set.trim_end(), &send]);
    charge_and_fail(client, queue).await;
    assert_eq!(record(cluster, &format!("peek {queue} --id 1"))["handler"], "pending");
    handle(client, queue).await;
    has(&ok(cluster, &["peek", queue, "--id", "1"]), &["failure handler succeeded"]);
}

async fn is_charged(client: &Client, queue: &str) -> bool {
    take(client, queue, "w", 1).await[0].saved().is_some_and(|it| it.checkpoint == b"charged")
}

#[tokio::test]
async fn a_plain_retry_runs_no_cancelled_or_expired_charge() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send pay failed"]);
    bury(&client, "pay", 1, "503").await;
    quietly(&cluster, &["send pay by-id", "send pay by-key --key k", "send pay other"]);
    quietly(&cluster, &["cancel pay 2 3 4", "send pay expired --ttl 1ms"]);
    until("it expires", || bodies(&cluster, "pay --cause expired") == json!(["expired"]));

    let left_out = [
        "3 cancelled jobs: to retry those, filter by that cause (--cause cancelled)",
        "1 expired job",
    ];
    assert_eq!(tells(&cluster, "retry pay", 0, &left_out), "retried 1 job of pay\n");
    for line in ["pay --state dead", "pay --error cancelled", "pay --now --yes", "pay --resume"] {
        assert_eq!(record(&cluster, &format!("retry {line}"))["retried"], 0, "{line}");
    }
    for line in ["pay --failed 2", "pay --failed --key k", "pay --with-children"] {
        assert_eq!(record(&cluster, &format!("retry {line}"))["retried"], 0, "{line}");
    }
    for line in ["retry pay 2", "retry pay --key k", "retry pay --cause expired"] {
        assert_eq!(record(&cluster, line)["retried"], 1, "{line}");
    }
    assert_eq!(bodies(&cluster, "pay --state dead"), json!(["other"]));
}

#[tokio::test]
async fn no_retry_ships_on_a_refunded_charge_unless_the_operator_chooses() {
    let (cluster, client) = start().await;
    let choices = [
        ("--failed --resume", true),
        ("1 --resume", true),
        ("--key 7 --resume --with-children", true),
        ("--task order --from-start", false),
        ("--from-start --yes", false),
        ("1 --from-start", false),
        ("--key 7 --from-start", false),
    ];
    for (place, flags) in [("dead", ""), ("letter", "--dead-queue letters")] {
        for (number, (choice, resumes)) in choices.into_iter().enumerate() {
            let queue = &format!("{place}{number}");
            refunded(&cluster, &client, queue, flags).await;
            let cures = ["1 job stays dead", "--resume", "--from-start", "--undoes"];
            let out = tells(&cluster, &format!("retry {queue} --failed"), 1, &cures);
            assert_eq!(out, format!("retried 0 jobs of {queue}\n"));
            assert_eq!(
                record(&cluster, &format!("retry {queue} {choice}"))["retried"],
                1,
                "{queue}"
            );
            assert_eq!(is_charged(&client, queue).await, resumes, "{place} {choice}");
        }
    }
}

#[tokio::test]
async fn each_retry_gives_a_script_the_reason_once() {
    let (cluster, client) = start().await;
    refunded(&cluster, &client, "q", "--dead-queue letters").await;
    for line in ["retry q", "retry q 1", "retry q 1 --with-children", "move letters --back"] {
        let result: Value = tells(&cluster, &format!("{line} --json"), 1, &[]).parse().unwrap();
        let [left] = &result["left_dead"].as_array().unwrap()[..] else { panic!("{result}") };
        let seen = json!([result["skipped"], left["count"], left["reason"]]);
        assert_eq!(seen, json!([1, 1, "undoes_not_set"]), "{line}");
        has(left["message"].as_str().unwrap(), &["from the start"]);
    }
    tells(&cluster, "retry q --from-start", 2, &["without their saved steps", "--yes"]);
    tells(&cluster, "retry q --from-start --resume", 2, &[]);
}

#[tokio::test]
async fn undoes_decides_how_a_refunded_order_goes_on() {
    let (cluster, client) = start().await;
    for undoes in [true, false] {
        let queue = &undoes.to_string();
        refunded(&cluster, &client, queue, "").await;
        let set = format!("set {queue} --undoes order={undoes}");
        has(&ok(&cluster, &words(&set)), &[&format!("undoes of order: {undoes}")]);
        assert_eq!(record(&cluster, &format!("set {queue}"))["undoes"], json!({ "order": undoes }));
        assert_eq!(ok(&cluster, &["retry", queue]), format!("retried 1 job of {queue}\n"));
        assert_eq!(is_charged(&client, queue).await, !undoes);
        assert_eq!(
            record(&cluster, &format!("set {queue} --undoes order=unset")).get("undoes"),
            None
        );
    }
    tells(&cluster, "set true --undoes order=yes", 2, &["true, false or unset"]);
}

#[tokio::test]
async fn no_retry_stores_the_old_address_after_the_new_one() {
    let (cluster, client) = start().await;
    for (queue, flags) in [("dead", ""), ("letter", " --dead-queue letters")] {
        let send = |body| format!("send {queue} {body} --key ann");
        quietly(
            &cluster,
            &["set letters --create", &format!("set {queue} --create{flags}"), &send("old")],
        );
        charge_and_fail(&client, queue).await;
        quietly(&cluster, &[&send("new")]);
        client.ack(&leases(&take(&client, queue, "w", 1).await)).await.unwrap();

        assert_eq!(record(&cluster, &format!("peek {queue} --id 1"))["outdated"], true);
        has(&ok(&cluster, &["peek", queue, "--state", "dead"]), &["outdated: a later job"]);
        for how in ["--failed", "1", "--key ann", "1 --from-start"] {
            tells(
                &cluster,
                &format!("retry {queue} {how}"),
                1,
                &["1 job stays dead", "free the key"],
            );
        }
        assert!(waiting(&client, queue).await.is_empty());
        quietly(&cluster, &[&format!("key {queue} ann --free"), &format!("retry {queue}")]);
        assert_eq!(bodies(&cluster, &format!("{queue} --state ready")), json!(["old"]));
    }
}

#[tokio::test]
async fn an_import_of_failed_jobs_leaves_out_an_outdated_one() {
    let ((cluster, client), folder) = (start().await, tempfile::tempdir().unwrap());
    quietly(&cluster, &["set q --create --on-failure store"]);
    for body in ["old", "new"] {
        quietly(&cluster, &[&format!("send q {body} --key ann --header task=store")]);
        bury(&client, "q", 1, "503").await;
        handle(&client, "q").await;
    }
    let file = folder.path().join("jobs").display().to_string();
    said(&cluster, &format!("export q --output {file}"));
    said(&cluster, &format!("import copy {file} --failed --no-checkpoint"));
    assert_eq!(bodies(&cluster, "copy"), json!(["new"]));
}

#[tokio::test]
async fn a_cancel_ends_the_children_and_runs_their_handlers_first() {
    let (cluster, client) = start().await;
    for queue in ["runs", "payments"] {
        quietly(&cluster, &[&format!("set {queue} --create --on-failure pay")]);
    }
    quietly(&cluster, &["send runs march --header task=pay"]);
    let (lease, payment) =
        (take(&client, "runs", "w", 1).await[0].lease, NewJob::task("pay", json!({})));
    client.save(Save::new(lease, 1).children("payments", vec![payment; 3]).wait(0)).await.unwrap();
    let running = leases(&take(&client, "payments", "w", 2).await);

    assert_eq!(ok(&cluster, &words("cancel runs 1")), "cancelled 1 job of runs\n");
    until("all are dead", || record(&cluster, "queues payments")["dead"] == 3);
    client.release(&running, Release::failed("stopped")).await.unwrap();
    for id in [1, 2] {
        assert!(waiting(&client, "runs").await.is_empty());
        assert_eq!(handle(&client, "payments").await, id);
    }
    assert_eq!(handle(&client, "runs").await, 1);
    assert!(waiting(&client, "payments").await.is_empty(), "the third had not begun");
}

#[tokio::test]
async fn peek_names_the_job_that_has_the_turn() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send q first --key k"]);
    take(&client, "q", "w", 1).await;
    quietly(&cluster, &["send q second --key k"]);
    assert!(waiting(&client, "q").await.is_empty());
    assert_eq!(record(&cluster, "peek q --id 2")["waits_for"], 1);
    has(&ok(&cluster, &words("peek q")), &["waits for job 1, which has its key"]);
}

#[tokio::test]
async fn a_purge_ends_and_says_which_jobs_stay_visible() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set q --create --on-failure pay"]);
    // More than one call takes. Those that stay come before the one that can leave.
    for _ in 0..11 {
        client.send_jobs("q", vec![NewJob::task("pay", json!({})); 100]).await.unwrap();
    }
    quietly(&cluster, &["send q plain"]);
    said(&cluster, "cancel q --waiting --yes");
    for removed in ["1101 jobs", "0 jobs"] {
        let out = tells(
            &cluster,
            "purge q --state dead --yes",
            0,
            &["1,100 removed jobs are still visible"],
        );
        assert_eq!(out, format!("removed {removed} of q\n"));
    }

    for (queue, how) in
        [("a", "--id 1"), ("b", "--key k"), ("c", "--state leased --yes"), ("d", "--yes")]
    {
        quietly(&cluster, &[&format!("send {queue} x --key k")]);
        let running = leases(&take(&client, queue, "w", 1).await);
        tells(&cluster, &format!("purge {queue} {how}"), 0, &["1 removed job is still visible"]);
        client.ack(&running).await.unwrap();
        until("it has left", || bodies(&cluster, queue) == json!([]));
    }
}

#[tokio::test]
async fn a_cancel_and_a_purge_in_a_full_memory_drop_no_handler() {
    let cluster = Cluster::start_with(1, &[QUICK, ("FTQUEUE_MEMORY", "64MiB")]).await;
    let client = client_of(&cluster);
    quietly(&cluster, &["set q --create --on-failure pay"]);
    client.send_jobs("q", vec![NewJob::task("pay", json!({})); 50]).await.unwrap();
    for lease in leases(&take(&client, "q", "w", 50).await) {
        client
            .save(Save::new(lease, 1).checkpoint("x".repeat(30_000)).wait_for("paid", None))
            .await
            .unwrap();
    }
    // Other jobs of the queue take the rest.
    let filler = NewJob::new("x".repeat(200)).delay(std::time::Duration::from_secs(3_600));
    for count in [100, 1] {
        let refusal = loop {
            if let Err(error) = client.send_jobs("q", vec![filler.clone(); count]).await {
                break error;
            }
        };
        assert_eq!(refusal.reason(), "ITEMS_FULL");
    }

    assert_eq!(record(&cluster, "cancel q --task pay --waiting --yes")["cancelled"], 50);
    assert_eq!(record(&cluster, "purge q --state dead --yes")["removed"], 50);
    let mut handled = Vec::new();
    for _ in 0..50 {
        handled.push(handle(&client, "q").await);
    }
    handled.sort_unstable();
    assert_eq!(handled, Vec::from_iter(1..=50));
    until("all have left", || record(&cluster, "queues q")["dead"] == 0);
}

#[tokio::test]
async fn while_an_upgrade_is_held_the_commands_take_the_same_jobs_or_say_so() {
    let cluster = Cluster::start_with(1, &[QUICK, ("FTQUEUE_HOLD_UPGRADE", "true")]).await;
    // The library waits for the end of the upgrade.
    let mut api = QueuesClient::new(cluster.replicas[0].channel().await);
    let receive = || record(&cluster, "receive q")["lease"].as_u64().unwrap();
    quietly(&cluster, &["send q failed cancelled parent", "cancel q 2"]);
    quietly(&cluster, &[&format!("release --dead {}", receive())]);
    let children = vec![Batch {
        queue: "parts".into(),
        items: vec![NewItem::default()],
        ..Default::default()
    }];
    let save =
        SaveRequest { lease: receive(), version: 1, children, wait: Some(0), ..Default::default() };
    api.save(save).await.unwrap();

    assert_eq!(tells(&cluster, "retry q", 0, &["1 cancelled job"]), "retried 1 job of q\n");
    assert_eq!(bodies(&cluster, "q --state dead"), json!(["cancelled"]));
    quietly(&cluster, &["cancel q 3"]);
    assert_eq!(record(&cluster, "peek parts")["state"], "dead");
    for (line, state) in [("retry", "ready"), ("cancel", "dead")] {
        assert_eq!(record(&cluster, &format!("{line} q 3 --with-children"))["descendants"], 1);
        assert_eq!(record(&cluster, "peek parts")["state"], state);
    }
    // A mode that is ignored could start the job again.
    tells(&cluster, "retry q --cause cancelled --resume", 1, &["upgrade"]);
    assert_eq!(record(&cluster, "retry q 3 --from-start")["retried"], 1);
    assert_eq!(bodies(&cluster, "parts"), json!([]));
}
