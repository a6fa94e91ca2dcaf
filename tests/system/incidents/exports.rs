//! Jobs leave a cluster or a backup, and arrive in another cluster.

use std::fs;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ring::digest::{SHA256, digest};
use serde_json::json;

use super::*;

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
        records(&ran.out)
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
    for format in 3..=5 {
        let held: Value =
            serde_json::from_slice(&fs::read(path(format, "contents.json")).unwrap()).unwrap();
        for queue in held["queues"].as_array().unwrap() {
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
