//! An import gives events their topics back, because workers choose a task by that.

use std::fs;

use serde_json::json;

use super::*;
use crate::secure::site::Site;
use crate::tool::words;

fn lines(jobs: impl IntoIterator<Item = Value>) -> String {
    jobs.into_iter().map(|job| format!("{job}\n")).collect()
}

#[tokio::test]
async fn events_keep_their_topics_and_their_order_and_reach_no_other_queue() {
    let (cluster, folder) = (Cluster::start_with(1, &[QUICK]).await, tempfile::tempdir().unwrap());
    let (client, file) = (client_of(&cluster), folder.path().join("jobs").display().to_string());
    client.subscribe("q", "*").await.unwrap();
    // The topic changes more often than a commit has batches.
    for number in 0..30 {
        let job = NewJob::new(number.to_string()).group("g");
        match ["", "a", "b"][number % 3] {
            "" => send(&client, "q", [job]).await,
            topic => drop(client.publish(topic, [job]).await.unwrap()),
        }
    }
    let listed = async |queue| {
        let jobs = client.list_jobs(queue, None, 100, None).await.unwrap().answer.entries;
        Vec::from_iter(jobs.iter().map(|it| (it.topic().map(str::to_owned), it.body.clone())))
    };
    let before = listed("q").await;
    fs::write(&file, said(&cluster, "export q").0).unwrap();
    for (queue, flag) in [("usual", ""), ("bare", " --no-checkpoint")] {
        let (out, err) = said(&cluster, &format!("import {queue} {file}{flag}"));
        assert_eq!((out.trim(), err.trim()), (&*format!("imported 30 jobs into {queue}"), ""));
        assert_eq!(listed(queue).await, before);
    }
    assert_eq!(listed("q").await, before);
}

#[tokio::test]
async fn without_publish_an_event_stops_the_import_unless_it_is_detached_or_skipped() {
    let site = Site::new();
    let rights = "push = ['*']\nwork = ['*']\nread = ['*']\nmanage = ['*']\npublish = ['other']";
    site.add_caller("team", rights);
    let (cluster, file) = (site.start(1, &[QUICK]).await, site.path("jobs"));
    let run = |line: &str| site.run(&cluster, "team", &words(line));
    let peek = |queue: &str, field| {
        let out = run(&format!("peek {queue} --json")).out;
        each(&Vec::from_iter(out.lines().map(|it| serde_json::from_str(it).unwrap())), field)
    };
    // The task that a publisher has named does not count.
    let mut jobs = [
        json!({ "body": "first", "topic": "other" }),
        json!({ "body": "plain", "topic": "t" }),
        json!({ "body": "named", "topic": "t", "headers": { "task": "x" }, "exported_task": "x" }),
        json!({ "body": "last", "topic": "other" }),
    ];
    fs::write(&file, lines(jobs.clone())).unwrap();
    let all = json!(["first", "plain", "named", "last"]);
    for (queue, flag, imported) in [
        ("detach", " --events detach", &all),
        ("skip", " --events skip", &json!(["first", "last"])),
    ] {
        let ran = run(&format!("import {queue} {file}{flag}"));
        assert_eq!(ran.exit, 0, "{ran:?}");
        assert_eq!(&peek(queue, "body"), imported);
    }
    assert_eq!(peek("detach", "topic"), json!(["other", null, null, "other"]));

    let import = format!("import stop {file}");
    for line in [2, 3] {
        let ran = run(&import);
        let stopped = format!("line {line}: this job is an event");
        assert!(ran.exit == 1 && ran.err.starts_with(&stopped), "{ran:?}");
        assert_eq!(peek("stop", "id").as_array().unwrap().len(), line - 1);
        jobs[line - 1]["task"] = json!("audit");
        fs::write(&file, lines(jobs.clone())).unwrap();
    }
    assert_eq!(run(&import).exit, 0);
    assert_eq!(peek("stop", "task"), json!([null, "audit", "audit", null]));
}
