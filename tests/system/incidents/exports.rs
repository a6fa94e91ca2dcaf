//! Jobs leave a cluster or a backup, and arrive in another cluster.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ring::digest::{SHA256, digest};
use serde_json::json;

use super::*;
use crate::cluster::work::until;
use crate::secure::site::Site;

const HOUR: Duration = Duration::from_secs(3_600);

fn records(lines: &str) -> Vec<Value> {
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Jobs with bodies of all kinds and all options.
fn all_kinds() -> Vec<NewJob> {
    vec![
        NewJob::new(""),
        NewJob::new("-9223372036854775807").priority(-3),
        NewJob::new("ü\n\u{1b}[2J\u{202e}😀").header("task", "greet").key("k").replace(true),
        NewJob::new(vec![0xff; 1 << 20]).header("long", "h".repeat(4_092)).key("x".repeat(100)),
        NewJob::new("long ".repeat(100) + "needle").header("task", "find").group("a"),
        NewJob::new("later").delay(HOUR).ttl(HOUR).group("a"),
    ]
}

#[tokio::test]
async fn jobs_move_to_another_cluster_in_three_steps_with_a_replica_down() {
    let (mut old, mut new) = tokio::join!(Cluster::start(3), Cluster::start(3));
    old.replicas[0].kill().await;
    new.replicas[0].kill().await;
    let (client, folder) = (client_of(&old), tempfile::tempdir().unwrap());
    let file = folder.path().join("jobs").display().to_string();
    send(&client, "q", [NewJob::new("dead"), NewJob::new("0").group("g").priority(-1)]).await;
    bury(&client, "q", 1, "no").await;
    client
        .release(&leases(&take(&client, "q", "w", 1).await), Release::failed("busy").delay(HOUR))
        .await
        .unwrap();
    send(&client, "q", (1..150).map(|n| NewJob::new(n.to_string()).group("g").priority(-1))).await;
    send(&client, "q", all_kinds()).await;

    said(&old, "pause q");
    let (lines, told) = said(&old, "export q");
    fs::write(&file, &lines).unwrap();
    let (report, _) = said(&new, &format!("import q {file}"));

    assert!(
        told == "exported 157 jobs of q\n" && !lines.contains(['\u{1b}', '\u{202e}']),
        "{told}"
    );
    assert!(report.starts_with("imported 156 jobs into q\n1 job left out as dead"), "{report}");
    let [before, after] = [&old, &new].map(|it| json(it, &["peek", "q", "--limit", "999"]));
    for field in "body body_base64 headers group key priority due_time_ms expire_time_ms".split(' ')
    {
        assert!(each(&before[1..], field) == each(&after, field), "{field}");
    }
    // The job that waited for its retry is still the first of its group.
    let (client, mut order) = (client_of(&new), Vec::new());
    assert_ne!(
        client.send_jobs("q", [NewJob::new("").key("k").replace(true)]).await.unwrap().answer,
        [0]
    );
    while order.len() < 150 {
        let options = ReceiveOptions::default().max_items(100).runs(true);
        let jobs = client.receive_jobs(&["q"], options).await.unwrap().answer.jobs;
        client.ack(&leases(&jobs)).await.unwrap();
        order.extend(jobs.iter().filter(|it| it.group() == Some("g")).map(|it| it.body.clone()));
    }
    assert!(order.into_iter().eq((0..150).map(|n| n.to_string().into_bytes())));
}

#[tokio::test]
async fn a_backup_gives_what_its_cluster_gave() {
    let (mut cluster, folder) =
        (Cluster::start_with(1, &[QUICK]).await, tempfile::tempdir().unwrap());
    let (client, file) = (client_of(&cluster), folder.path().join("backup").display().to_string());
    send(&client, "other", [NewJob::new([7; 999])]).await;
    send(&client, "q", (0..1_100).map(|n| NewJob::new(format!("{n:0width$}", width = n % 400))))
        .await;
    bury(&client, "q", 2, "HTTP 503").await;
    send(&client, "q", all_kinds()).await;
    said(&cluster, &format!("backup {file}"));
    let export = |cluster: &Cluster, flags: &str| {
        let mut all = records(&said(cluster, format!("export q {flags}").trim()).0);
        all.iter_mut().for_each(|record| record["time_left_ms"] = Value::Null);
        all
    };
    let filters = [
        ("", 1_106),
        ("--error 503", 2),
        ("--group a", 2),
        ("--header task=find", 1),
        ("--task find", 1),
        ("--task greet", 1),
        ("--body needle", 1),
    ];
    let live = filters.map(|(filter, _)| export(&cluster, filter));
    cluster.replicas[0].kill().await;
    for ((filter, count), live) in filters.into_iter().zip(live) {
        assert!(
            live.len() == count && live == export(&cluster, &format!("--backup {file} {filter}")),
            "{filter}"
        );
    }
    assert_eq!(run(&cluster, &["export", "none", "--backup", &file]).0, 1);
    let whole = fs::read(&file).unwrap();
    fs::write(&file, &whole[..whole.len() - 1]).unwrap();
    let (exit, out, _) = run(&cluster, &["export", "q", "--backup", &file]);
    assert_eq!((exit, out.len()), (6, 0));
}

#[test]
fn the_backups_of_all_releases_are_read() {
    let path = |format: u8, file: &str| {
        format!("{}/tests/released/format-{format}/{file}", env!("CARGO_MANIFEST_DIR"))
    };
    let export = |format: u8, queue: &str| {
        let ran =
            crate::tool::run(&["export", "--backup", &path(format, "all.backup"), "--", queue]);
        assert_eq!(ran.exit, 0, "{}", ran.err);
        let mut all = records(&ran.out);
        all.sort_by_key(|it| it["id"].as_u64());
        all
    };
    assert_eq!(each(&export(2, "7"), "body"), Value::from_iter((2..=3_000).map(|n| n.to_string())));
    let hash = |record: &Value| {
        let binary = || BASE64_STANDARD.decode(record["body_base64"].as_str().unwrap()).unwrap();
        let body = record["body"].as_str().map_or_else(binary, Vec::from);
        format!(
            "{:016x}",
            u64::from_be_bytes(*digest(&SHA256, &body).as_ref().first_chunk().unwrap())
        )
    };
    for format in 3..=7 {
        let held: Value =
            serde_json::from_slice(&fs::read(path(format, "contents.json")).unwrap()).unwrap();
        // Format 7 lists them by name.
        let by_name = held["queues"].as_object().into_iter().flat_map(|it| it.values());
        for queue in by_name.chain(held["queues"].as_array().into_iter().flatten()) {
            let name = queue["name"].as_str().unwrap();
            let found = Value::from_iter(export(format, name).iter().map(hash));
            assert_eq!(
                found,
                each(queue["items"].as_array().unwrap(), "sha256"),
                "{format}: {name}"
            );
        }
    }
}

#[tokio::test]
async fn only_purged_and_deleted_jobs_come_back_and_the_lost_ones_are_counted() {
    let (cluster, folder) = (Cluster::start_with(1, &[QUICK]).await, tempfile::tempdir().unwrap());
    let (client, file) = (client_of(&cluster), folder.path().join("backup").display().to_string());
    send(&client, "q", ["old", "runs", "done", "purged", "waits"].map(NewJob::new)).await;
    said(&cluster, "purge q --id 1");
    said(&cluster, &format!("backup {file}"));
    send(&client, "q", ["late", "later"].map(NewJob::new)).await;
    client.ack(&leases(&take(&client, "q", "w", 2).await)[1..]).await.unwrap();
    said(&cluster, "purge q --id 4");
    said(&cluster, "purge q --id 6");
    let finds = |flags: &str, bodies: Value, note: &str| {
        let (lines, told) = said(&cluster, &format!("export q --backup {file} --purged{flags}"));
        assert_eq!(each(&records(&lines), "body"), bodies, "{told}");
        assert!(told.contains(note) && !told.contains("warning"), "{told}");
    };
    finds("", json!(["purged"]), "lacks 1 of them");
    finds(" --group none", json!([]), "lacks 1 of them");
    finds("", json!(["purged"]), "need an older one");
    finds(" --purged-since 0s", json!([]), "shows 0 jobs");
    said(&cluster, "delete q --yes");
    finds("", json!(["runs", "purged", "waits"]), "lacks 2 of them");
    send(&client, "q", [NewJob::new("in a new queue")]).await;
    finds("", json!(["runs", "purged", "waits"]), "lacks 2 of them");
}

#[tokio::test]
async fn a_purged_job_that_has_saved_since_the_backup_needs_flow_jobs() {
    let (cluster, folder) = (Cluster::start_with(1, &[QUICK]).await, tempfile::tempdir().unwrap());
    let client = client_of(&cluster);
    let [backup, file] = ["backup", "jobs"].map(|it| folder.path().join(it).display().to_string());
    said(&cluster, "send q reports saves dies");
    said(&cluster, &format!("backup {backup}"));
    let held = leases(&take(&client, "q", "w", 3).await);
    let save = |index: usize| ftqueue::Save::new(held[index], 1);
    for save in [save(0).progress(1, 2), save(1).checkpoint("paid"), save(2).checkpoint("paid")] {
        client.save(save).await.unwrap();
    }
    client.release(&held[2..], Release::failed("no").dead()).await.unwrap();
    client.release(&held[..2], Release::untried()).await.unwrap();
    (1..=3).for_each(|id| drop(said(&cluster, &format!("purge q --id {id}"))));

    let (lines, told) = said(&cluster, &format!("export q --backup {backup} --purged"));
    assert!(told.contains("2 of them saved steps") && told.contains("Ids: 2, 3\n"), "{told}");
    assert_eq!(each(&records(&lines), "state"), json!(["ready", "ready", "dead"]));
    fs::write(&file, lines).unwrap();
    let (exit, _, err) = run(&cluster, &["import", "q", &file]);
    assert!(exit == 1 && err.starts_with("line 2:") && err.contains("--flow-jobs"), "{err}");
    assert_eq!(bodies(&cluster, "q"), json!(["reports"]));
    said(&cluster, &format!("import q {file} --flow-jobs rerun"));
    assert_eq!(bodies(&cluster, "q"), json!(["reports", "saves"]));
}

#[tokio::test]
async fn a_group_is_exported_in_the_order_in_which_it_runs() {
    let (cluster, folder) = (Cluster::start_with(1, &[QUICK]).await, tempfile::tempdir().unwrap());
    let (client, file) = (client_of(&cluster), folder.path().join("backup").display().to_string());
    let job = || NewJob::new("").group("g");
    // As JSON, these are more than twice what an export holds in memory.
    for id in 1..=7 {
        send(&client, "q", [NewJob::new(vec![1; 1 << 19]).group("g")]).await;
        said(&cluster, &format!("cancel q {id}"));
    }
    send(
        &client,
        "q",
        [job().delay(2 * HOUR), job().delay(HOUR), job().delay(Duration::from_millis(50)), job()],
    )
    .await;
    until("it is due", || peek(&cluster, &["--state", "ready"]) == json!([10, 11]));
    for id in [5, 2, 7, 1, 6, 3, 4] {
        said(&cluster, &format!("retry q {id}"));
    }
    send(&client, "q", [job()]).await;
    let options = ReceiveOptions::default().max_items(3).runs(true);
    let run = client.receive_jobs(&["q"], options).await.unwrap().answer.jobs;
    assert_eq!(Vec::from_iter(run.iter().map(|it| it.id)), [11, 10, 5]);
    said(&cluster, &format!("backup {file}"));
    for line in ["export q", &format!("export q --backup {file}")] {
        let ids = each(&records(&said(&cluster, line).0), "id");
        assert_eq!(ids, json!([11, 10, 5, 2, 7, 1, 6, 3, 4, 12, 9, 8]), "{line}");
    }
    for line in ["cancel q 7", "retry q 7", "delete q --yes"] {
        said(&cluster, line);
    }
    let purged = records(&said(&cluster, &format!("export q --backup {file} --purged")).0);
    assert_eq!(each(&purged, "id"), json!([11, 10, 5, 2, 1, 6, 3, 4, 12, 7, 9, 8]));
}

#[tokio::test]
async fn an_export_leaves_out_later_jobs_and_fails_if_its_reader_leaves() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    send(&client, "q", vec![NewJob::new("x".repeat(200)); 1_100]).await;
    for (most, expected) in [(usize::MAX, (1_099, Some(0))), (0, (0, Some(3)))] {
        let mut export =
            command(&cluster, &["export", "q"]).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(export.stdout.take().unwrap()).lines();
        // The pipe cannot hold the first page, so the second one is not read yet.
        lines.next().unwrap().unwrap();
        send(&client, "q", [NewJob::new("later")]).await;
        assert_eq!((lines.take(most).count(), export.wait().unwrap().code()), expected);
    }
}

#[tokio::test]
async fn purged_jobs_stay_dead_and_a_journal_that_cannot_tell_is_refused() {
    let (mut cluster, folder) = (Cluster::start(1).await, tempfile::tempdir().unwrap());
    let (client, file) = (client_of(&cluster), folder.path().join("backup").display().to_string());
    let export = ["export", "q", "--backup", &file, "--purged"];
    let refuses = |cluster: &Cluster, why: &str| {
        let (exit, out, err) = run(cluster, &export);
        assert!(exit == 1 && out.is_empty() && err.contains(why), "{exit}: {out}{err}");
    };
    send(&client, "q", ["dies", "cancelled", "retried", "revived", "waits"].map(NewJob::new)).await;
    said(&cluster, "cancel q 4");
    said(&cluster, &format!("backup {file}"));
    bury(&client, "q", 1, "no").await;
    for line in [
        "cancel q 2",
        "cancel q 3",
        "retry q 3",
        "retry q 4",
        "purge q --id 1",
        "purge q --id 2",
        "purge q --id 3",
        "purge q --id 4",
    ] {
        said(&cluster, line);
    }
    let states = each(&records(&run(&cluster, &export).1), "state");
    assert_eq!(states, json!(["dead", "dead", "ready", "ready"]));

    let other = Cluster::start_with(1, &[QUICK, ("FTQUEUE_CLUSTER_NAME", "other")]).await;
    said(&other, "send q job");
    refuses(&other, "but this is other");
    cluster.replicas[0].kill().await;
    start(&mut cluster, 0, &[("FTQUEUE_JOURNAL_KEEP", "1s")]).await;
    said(&cluster, "send q job");
    until("the journal has a gap", || run(&cluster, &export).0 != 0);
    refuses(&cluster, "the job history lacks events");
    assert!(said(&cluster, &(export.join(" ") + " --inexact")).1.starts_with("warning"));
}

#[tokio::test]
async fn a_caller_who_cannot_see_the_deletion_is_told_so() {
    let site = Site::new();
    site.add_caller("reader", "read = ['q']");
    let (cluster, file) = (site.start(1, &[]).await, site.path("backup"));
    for line in ["send q old", &format!("backup {file}"), "delete q --yes", "send q new"] {
        assert_eq!(site.run(&cluster, "admin", &crate::tool::words(line)).exit, 0, "{line}");
    }
    let [reader, admin] = ["reader", "admin"]
        .map(|it| site.run(&cluster, it, &["export", "q", "--backup", &file, "--purged"]));
    assert!(reader.exit == 1 && reader.err.contains("shows no deletion"), "{reader:?}");
    assert_eq!(each(&records(&admin.out), "body"), json!(["old"]));
}

#[tokio::test]
async fn undoing_a_purge_runs_no_job_that_was_cancelled_after_the_backup() {
    let (cluster, folder) = (Cluster::start_with(1, &[QUICK]).await, tempfile::tempdir().unwrap());
    let [backup, file] = ["backup", "jobs"].map(|it| folder.path().join(it).display().to_string());
    said(&cluster, "send q failed withdrawn");
    bury(&client_of(&cluster), "q", 1, "503").await;
    for line in [&format!("backup {backup}"), "cancel q 2", "purge q --yes"] {
        said(&cluster, line);
    }
    fs::write(&file, said(&cluster, &format!("export q --backup {backup} --purged")).0).unwrap();
    said(&cluster, &format!("import q {file} --failed"));
    assert_eq!(bodies(&cluster, "q"), json!(["failed"]));
}
