//! `export --remove`, and what an import makes of an edited export.

use std::fs;
use std::time::Duration;

use ftqueue::{NewJob, Release};

use super::*;
use crate::cluster::work::command;
use crate::cluster::work::proxy::{Mode, Proxy};

/// A name for a file that does not exist yet.
fn new_file() -> (tempfile::TempDir, String) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("jobs.jsonl").display().to_string();
    (folder, file)
}

fn lines_of(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn saved(file: &str) -> Value {
    lines_of(&fs::read_to_string(file).unwrap()).iter().map(|job| job["body"].clone()).collect()
}

#[tokio::test]
async fn dead_jobs_and_dead_letters_are_saved_and_removed_and_can_come_back() {
    let ((cluster, client), (_folder, file)) = (start().await, new_file());
    quietly(&cluster, &["send letters stranger", "send q dead letter ready"]);
    bury(&client, "q", 1, "no").await;
    quietly(&cluster, &["set q --dead-queue letters"]);
    bury(&client, "q", 1, "no").await;

    let export = format!("export q --state dead --output {file} --remove");
    assert_eq!(
        said(&cluster, &export),
        (String::new(), "exported 2 jobs of q\nremoved 2 jobs\n".to_owned())
    );
    assert_eq!(
        [bodies(&cluster, "q"), bodies(&cluster, "letters")],
        [json!(["ready"]), json!(["stranger"])]
    );
    // The file is now the only copy.
    tells(&cluster, &export, 2, &["never overwrites", "another --output"]);
    assert_eq!(saved(&file), json!(["dead", "letter"]));
    said(&cluster, &format!("import q {file} --dead"));
    assert_eq!(bodies(&cluster, "q"), json!(["ready", "dead", "letter"]));
}

#[tokio::test]
async fn nothing_is_removed_without_a_whole_file() {
    let ((cluster, _), (_folder, file)) = (start().await, new_file());
    quietly(&cluster, &["send q x"]);
    tells(&cluster, "export q --remove", 2, &["--output"]);
    tells(&cluster, &format!("export q --remove --output {file}/missing"), 3, &["export failed"]);
    let proxy = Proxy::start(&cluster, Mode::LosesAll("find_items")).await;
    let line =
        format!("export q --remove --output {file} --endpoints {} --timeout 2s", proxy.address);
    let output =
        tokio::process::Command::from(command(&cluster, &words(&line))).output().await.unwrap();
    assert!(!output.status.success() && proxy.count("find_items") > 0, "{output:?}");
    assert!(!fs::exists(&file).unwrap());
    assert_eq!(bodies(&cluster, "q"), json!(["x"]));
}

#[tokio::test]
async fn a_job_that_runs_changes_or_arrives_after_it_was_saved_stays() {
    let ((cluster, client), (_folder, file)) = (start().await, new_file());
    quietly(&cluster, &["send q parent running ran cancelled untouched"]);
    branch(&client, "q", "parts", &["child"], true).await;
    take(&client, "q", "w", 1).await;
    let proxy = Proxy::start(&cluster, Mode::HoldsChanges).await;
    let line = format!("export q --remove --output {file} --endpoints {}", proxy.address);
    let export =
        tokio::spawn(tokio::process::Command::from(command(&cluster, &words(&line))).output());

    proxy.held.notified().await;
    assert_eq!(saved(&file), json!(["ran", "cancelled", "untouched"]), "the file comes first");
    let held = leases(&take(&client, "q", "w", 1).await);
    client.release(&held, Release::untried()).await.unwrap();
    quietly(&cluster, &["cancel q 4", "send q new"]);
    proxy.answers.notify_one();

    let output = export.await.unwrap().unwrap();
    let told = [
        "removed 1 job\n",
        "2 of the saved jobs had run or changed",
        "1 job that workers were",
        "--flow-jobs",
    ];
    has(&String::from_utf8_lossy(&output.stderr), &told);
    assert_eq!(bodies(&cluster, "q"), json!(["parent", "running", "ran", "cancelled", "new"]));
    said(&cluster, &format!("export q --remove --flow-jobs --output {file}.2"));
    assert_eq!(bodies(&cluster, "q"), json!(["running"]));
}

#[tokio::test]
async fn a_group_stays_whole_behind_a_job_that_stays() {
    let ((cluster, client), (_folder, file)) = (start().await, new_file());
    quietly(&cluster, &["send q failed placed paid --group ada"]);
    bury(&client, "q", 1, "no").await;
    quietly(&cluster, &["send q busy"]);
    take(&client, "q", "w", 2).await;
    quietly(&cluster, &["send q other --group bob", "send q plain"]);

    // This filter does not find the running job.
    let export = format!("export q --state ready --remove --output {file}");
    tells(&cluster, &export, 0, &["1 job in the group of a job that stays"]);
    assert_eq!(saved(&file), json!(["other", "plain"]));
    said(&cluster, &format!("export q --remove --output {file}.2"));
    assert_eq!(bodies(&cluster, "q"), json!(["placed", "paid", "busy"]));

    quietly(&cluster, &["send flows signalled later --group ada"]);
    said(&cluster, "signal flows 1 go");
    said(&cluster, &format!("export flows --remove --output {file}.3"));
    assert_eq!(bodies(&cluster, "flows"), json!(["signalled", "later"]));
}

#[tokio::test]
async fn a_job_that_gets_a_signal_after_it_was_saved_stays() {
    let ((cluster, _), (_folder, file)) = (start().await, new_file());
    quietly(&cluster, &["send q first", "send q new more saved none --delay 1h"]);
    for id in [3, 4] {
        said(&cluster, &format!("signal q {id} go"));
    }
    let proxy = Proxy::start(&cluster, Mode::HoldsChanges).await;
    let line =
        format!("export q --remove --flow-jobs --output {file} --endpoints {}", proxy.address);
    let export =
        tokio::spawn(tokio::process::Command::from(command(&cluster, &words(&line))).output());

    // The ready job is being removed, and the delayed ones are next.
    proxy.held.notified().await;
    for id in [2, 3] {
        said(&cluster, &format!("signal q {id} go"));
    }
    proxy.answers.notify_one();
    let output = export.await.unwrap().unwrap();
    has(&String::from_utf8_lossy(&output.stderr), &["removed 3 jobs", "2 of the saved jobs"]);
    assert_eq!(bodies(&cluster, "q"), json!(["new", "more"]));
}

#[tokio::test]
async fn an_interrupted_removal_leaves_each_job_in_the_file() {
    let ((cluster, _), (_folder, file)) = (start().await, new_file());
    quietly(&cluster, &["send q a b"]);
    let proxy = Proxy::start(&cluster, Mode::HoldsChanges).await;
    let line = format!("export q --remove --output {file} --endpoints {}", proxy.address);
    let child = tokio::process::Command::from(command(&cluster, &words(&line)))
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    proxy.held.notified().await;
    let pid = rustix::process::Pid::from_raw(child.id().unwrap().cast_signed()).unwrap();
    rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
    let output = child.wait_with_output().await.unwrap();
    assert_eq!(output.status.code(), Some(5));
    has(&String::from_utf8_lossy(&output.stderr), &["it has all the jobs", "another --output"]);
    assert_eq!(saved(&file), json!(["a", "b"]));
}

#[tokio::test]
async fn an_edited_task_counts_or_is_refused_with_the_cure() {
    let ((cluster, client), (_folder, file)) = (start().await, new_file());
    let celery = r#"{"headers":{"lang":"py","task":"old","id":"7"},"body":"[]"}"#;
    let jobs = [NewJob::new("").header("task", "old"), NewJob::new(""), NewJob::new(celery)];
    client.send_jobs("q", jobs).await.unwrap();
    let exported = lines_of(&said(&cluster, "export q").0);
    let header = |name| json!({ "task": name });
    let cases = [
        (0, json!({}), Ok("old")),
        (0, json!({ "task": "new" }), Ok("new")),
        (0, json!({ "headers": header("new") }), Ok("new")),
        (0, json!({ "task": "new", "headers": header("other") }), Err("give both the same name")),
        // Nothing shows which of the two was edited.
        (0, json!({ "task": "new", "exported_task": null }), Err("give both the same name")),
        (1, json!({ "task": "new" }), Ok("new")),
        (2, json!({ "exported_task": null }), Ok("old")),
        (2, json!({ "task": "new" }), Err("edit it there")),
    ];
    for (number, (index, edit, expected)) in cases.into_iter().enumerate() {
        let mut line = exported[index].clone();
        line.as_object_mut().unwrap().extend(edit.as_object().unwrap().clone());
        fs::write(&file, line.to_string()).unwrap();
        let import = format!("import to{number} {file}");
        match expected {
            Ok(task) => {
                said(&cluster, &import);
                assert_eq!(record(&cluster, &format!("peek to{number}"))["task"], task, "{line}");
            }
            Err(cure) => drop(tells(&cluster, &import, 2, &[cure])),
        }
    }
}

#[tokio::test]
async fn scopes_and_max_ages_survive_an_export() {
    let ((cluster, client), (_folder, file)) = (start().await, new_file());
    let job = |scope: &str| NewJob::new(scope).key("k").key_scope(scope).replace(true);
    let hour = Duration::from_secs(3_600);
    client.send_jobs("q", [job("a").max_age(hour), job("b")]).await.unwrap();
    client.send_jobs("to", [job("b"), job("c")]).await.unwrap();
    said(&cluster, &format!("export q --output {file}"));
    said(&cluster, &format!("import to {file}"));

    // The job that waited with the scope `b` can be newer, so it stays.
    assert_eq!(bodies(&cluster, "to"), json!(["b", "c", "a"]));
    let [before, after] = ["peek q", "peek to --id 3"].map(|line| record(&cluster, line));
    assert_eq!(after["key_scope"], "a");
    let [before, after] = [before, after].map(|job| job["remove_time_ms"].as_u64().unwrap());
    assert!((before..before + 60_000).contains(&after), "{before} {after}");
}
