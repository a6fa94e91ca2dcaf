//! One key with several tasks or topics: each has its own job, and no command takes them all by surprise.

use std::fs;

use super::*;
use crate::secure::site::Site;

fn send_both(cluster: &Cluster, queue: &str) {
    for task in ["charge", "receipt"] {
        quietly(
            cluster,
            &[&format!("send {queue} {task} --key 7 --header task={task} --key-scope {task}")],
        );
    }
}

#[tokio::test]
async fn each_task_and_each_topic_has_its_own_keys() {
    let (cluster, _) = start().await;
    quietly(
        &cluster,
        &[
            "send q charge --key 7 --header task=charge",
            "send q receipt --key 7 --header task=receipt",
            "subscribe q order.*",
            "publish order.paid paid --key 7",
            "publish order.sent sent --key 7",
            "send q refund --key 8 --header task=refund --key-scope money",
        ],
    );
    tells(&cluster, "send q again --key 7 --header task=receipt", 0, &["job 2 holds it"]);
    tells(&cluster, "publish order.sent again --key 7", 0, &["nothing was stored"]);
    tells(
        &cluster,
        "send q again --key 8 --header task=pay --key-scope money",
        0,
        &["job 5 holds it"],
    );
    assert_eq!(bodies(&cluster, "q"), json!(["charge", "receipt", "paid", "sent", "refund"]));
}

#[tokio::test]
async fn an_import_keeps_the_keys_of_tasks_and_topics_apart() {
    let ((cluster, client), folder) = (start().await, tempfile::tempdir().unwrap());
    let import = |queue: &str, exit, told: &[&str], jobs: &[Value]| {
        let file = folder.path().join("jobs");
        fs::write(&file, json!(jobs).to_string()).unwrap();
        tells(&cluster, &format!("import {queue} {} --no-checkpoint", file.display()), exit, told);
    };
    let job = |field: &str, name: &str| json!({ "body": name, "key": "7", field: name });
    let jobs = [
        job("task", "a"),
        job("task", "b"),
        job("topic", "c"),
        job("topic", "d"),
        job("task", "a"),
    ];
    import("q", 0, &["its key 7 is taken"], &jobs);
    assert_eq!(bodies(&cluster, "q"), json!(["a", "b", "c", "d"]));

    // An exported job with `replace` gives way to a later one, but only to one of its own task.
    quietly(&cluster, &["set kept --create --keep-keys 1h", "send kept x --key 7 --key-scope a"]);
    client.ack(&leases(&take(&client, "kept", "w", 1).await)).await.unwrap();
    let exported = |task| json!({ "queue": "q", "id": 1, "body": task, "key": "7", "task": task, "replace": true });
    import("kept", 0, &["its key 7 is taken"], &["a", "b"].map(exported));
    assert_eq!(bodies(&cluster, "kept"), json!(["b"]));

    let renamed =
        json!({ "body": "", "key": "7", "key_scope": "a", "exported_task": "a", "task": "new" });
    import("renamed", 0, &[], &[renamed]);
    assert_eq!(record(&cluster, "peek renamed")["key_scope"], "new");
    import("q", 2, &["give them one scope"], &[job("key_scope", "")]);
    import("q", 2, &["without *"], &[job("topic", "*")]);
    import("q", 2, &["before it is due"], &[json!({ "body": "", "delay": "2h", "max_age": "1h" })]);
}

#[tokio::test]
async fn a_change_by_key_alone_stops_at_the_jobs_of_two_tasks() {
    let ((cluster, client), folder) = (start().await, tempfile::tempdir().unwrap());
    quietly(&cluster, &["set other --create"]);
    let export = format!("export QUEUE --remove --output {}", folder.path().join("jobs").display());
    for (queue, line, are_dead, left) in [
        ("purged", "purge QUEUE", false, json!(["ready"])),
        ("moved", "move QUEUE --to other", false, json!(["ready"])),
        ("exported", &export, false, json!(["ready"])),
        ("cancelled", "cancel QUEUE --with-children", false, json!(["dead", "ready"])),
        ("retried", "retry QUEUE", true, json!(["ready", "dead"])),
        ("failed", "retry QUEUE --failed", true, json!(["ready", "dead"])),
        ("flows", "retry QUEUE --with-children", true, json!(["ready", "dead"])),
        ("restarted", "retry QUEUE --from-start", true, json!(["ready", "dead"])),
    ] {
        send_both(&cluster, queue);
        if are_dead {
            bury(&client, queue, 2, "no").await;
        }
        let states = || {
            let jobs = json(&cluster, &["peek", queue]);
            assert_eq!(jobs.last().unwrap()["task"], "receipt", "{line}");
            Value::from_iter(jobs.iter().map(|job| job["state"].clone()))
        };
        let (line, before) = (line.replace("QUEUE", queue) + " --key 7", states());
        tells(&cluster, &line, 2, &["jobs of charge and receipt", "--task"]);
        assert_eq!(states(), before, "{line}");
        said(&cluster, &format!("{line} --task charge"));
        assert_eq!(states(), left, "{line}");
    }
    assert_eq!(ok(&cluster, &words("purge purged --key 7")), "removed 1 job of purged\n");
}

#[tokio::test]
async fn a_purge_by_key_asks_if_it_cannot_see_the_jobs() {
    let site = Site::new();
    site.add_caller("ops", "push = ['*']\nmanage = ['*']");
    let cluster = site.start(1, &[QUICK]).await;
    let run = |line| site.run(&cluster, "ops", &words(line));
    for line in ["send q x --key 7 --header task=a", "send q x --key 7 --header task=b"] {
        assert_eq!(run(line).exit, 0);
    }
    let refused = run("purge q --key 7");
    assert!(refused.exit == 2 && refused.err.contains("hidden task 2"), "{refused:?}");
    assert_eq!(run("purge q --key 7 --yes").out, "removed 2 jobs of q\n");
}

#[tokio::test]
async fn firing_a_schedule_frees_no_key_of_another_task() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set q --create --keep-keys 1h"]);
    send_both(&cluster, "q");
    client.ack(&leases(&take(&client, "q", "w", 2).await)).await.unwrap();
    quietly(
        &cluster,
        &["schedule set q task @yearly x --key 7 --header task=receipt", "schedule fire q task"],
    );
    quietly(&cluster, &["schedule set q plain @yearly x --key 7"]);
    tells(&cluster, "schedule fire q plain", 0, &["skipped"]);
    assert_eq!(record(&cluster, "key q 7 --task charge")["taken"], true);
}
