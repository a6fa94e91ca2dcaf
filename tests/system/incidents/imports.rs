//! Imports that stop and continue, and jobs that they leave out.

use std::io::{PipeWriter, Seek as _, Write as _};
use std::ops::Range;

use serde_json::json;

use super::*;
use crate::cluster::work::proxy::{Mode, Proxy};
use crate::cluster::work::until;
use crate::secure::site::Site;
use crate::support::process::outcome;

fn lines(numbers: Range<u32>) -> String {
    Vec::from_iter(numbers.map(|n| format!("{{\"body\": {n}}}\n"))).concat()
}

fn try_import(cluster: &Cluster, flags: &[&str], input: &str) -> (i32, String, String) {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(input.as_bytes()).unwrap();
    file.rewind().unwrap();
    outcome(&command(cluster, &["import", "q"]).args(flags).stdin(file).output().unwrap())
}

/// Imports into `q`, and checks the exit code and a part of what it says.
#[track_caller]
fn import(cluster: &Cluster, flags: &[&str], input: &str, (exit, part): (i32, &str)) {
    let (code, out, err) = try_import(cluster, flags, input);
    assert!(code == exit && format!("{out}{err}").contains(part), "{code}: {out}{err}");
}

#[track_caller]
fn holds(cluster: &Cluster, numbers: Range<u32>) {
    assert_eq!(bodies(cluster, "q --limit 9999"), Value::from_iter(numbers.map(|n| n.to_string())));
}

/// An import that has sent the jobs 0 to 149, and waits for more.
fn unfinished(cluster: &Cluster) -> (Running, PipeWriter) {
    let ((reader, mut writer), mut import) =
        (std::io::pipe().unwrap(), command(cluster, &["import", "q"]));
    import.stdin(reader);
    let running = Running::start(import);
    writer.write_all(lines(0..150).as_bytes()).unwrap();
    until("they are imported", || run(cluster, &["peek", "q", "--id", "150"]).0 == 0);
    (running, writer)
}

#[tokio::test]
async fn a_killed_import_continues_a_day_later_after_workers_took_its_jobs() {
    let mut cluster = Cluster::start_with(1, &[("FTQ_CLOCK_BEHIND", "86400000")]).await;
    let (running, _input) = unfinished(&cluster);
    running.end(Signal::KILL);
    let client = client_of(&cluster);
    client.ack(&leases(&take(&client, "q", "w", 100).await)).await.unwrap();
    cluster.replicas[0].kill().await;
    start(&mut cluster, 0, &[("FTQ_CLOCK_BEHIND", "0")]).await;

    import(&cluster, &[], &lines(100..400), (1, "is unfinished after 150 jobs"));
    import(
        &cluster,
        &[],
        &lines(0..400),
        (0, "imported 250 jobs into q\n150 jobs imported or skipped"),
    );
    import(&cluster, &[], &lines(0..400), (0, "imported 0 jobs"));
    import(&cluster, &[], &lines(0..400).replace("77", "78"), (1, "but then differs"));
    import(&cluster, &[], &lines(400..402), (0, "imported 2 jobs"));
    holds(&cluster, 100..402);
    import(&cluster, &["--restart"], &lines(400..402), (0, "imported 2 jobs"));
    let checkpoints = json(&cluster, &["peek", "ftqueue.imports.q"]);
    assert_eq!(each(&checkpoints, "state"), json!(["delayed"]), "it is no backlog");
}

#[tokio::test]
async fn an_import_that_was_thought_dead_doubles_nothing() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let (running, mut input) = unfinished(&cluster);
    import(&cluster, &[], &lines(0..200), (0, "imported 50 jobs"));
    input.write_all(lines(150..200).as_bytes()).unwrap();
    running.complains("another import");
    holds(&cluster, 0..200);
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_answers_double_nothing() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    import(&cluster, &[], &lines(0..1), (0, "imported 1 job"));
    let deaf = Proxy::start(&cluster, Mode::LosesAll("commit")).await;
    let flags = ["--endpoints", &deaf.address.to_string(), "--timeout", "2s"];
    // On a busy machine, the time can end before the commit.
    until("a commit is executed", || {
        let (exit, out, err) = try_import(&cluster, &flags, &lines(0..300));
        assert!(matches!(exit, 3 | 5) && out.contains("imported 0 jobs"), "{exit}: {out}{err}");
        deaf.count("commit") > 0 && exit == 5 && run(&cluster, &["peek", "q", "--id", "2"]).0 == 0
    });
    let once = Proxy::start(&cluster, Mode::LosesFirst("commit")).await.address.to_string();
    import(
        &cluster,
        &["--endpoints", &once],
        &lines(0..300),
        (0, "jobs imported or skipped by an earlier"),
    );
    holds(&cluster, 0..300);
}

#[tokio::test]
async fn an_import_continues_after_a_bad_line_and_a_full_queue() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    said(&cluster, "set q --create --max-items 130");
    let bad = lines(0..200).replace("120", "120, \"priority\": 12");
    import(&cluster, &[], &bad, (2, "line 121: \"priority\" is 12"));
    import(&cluster, &["--json"], &bad, (2, "\"line\":121"));
    holds(&cluster, 0..120);
    let from_an_editor = format!("\u{feff}{}", lines(0..200).replace('\n', "\r\n\r\n"));
    import(&cluster, &[], &from_an_editor, (1, "QUEUE_AT_LIMIT"));
    said(&cluster, "set q --max-items 0");
    import(&cluster, &[], &from_an_editor, (0, "imported 70 jobs"));
    holds(&cluster, 0..200);
}

#[tokio::test]
async fn dead_jobs_run_only_if_asked_and_skipped_ones_are_named() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    for line in [
        "set from --create",
        "send first letter",
        "set first --dead-queue from",
        "send from cancelled",
        "cancel from 1",
        "send from old --key a --replace",
        "send from double --key b",
        "send from hurried --delay 1d",
        "retry from 4 --now",
        "send q new --key a --replace",
        "send q holder --key b",
    ] {
        said(&cluster, line);
    }
    bury(&client, "first", 1, "no").await;
    let input = said(&cluster, "export from").0 + r#"{"body": "stale", "expire_time_ms": 5}"#;
    let skips = "line 2: skipped, because its key a is taken\nline 3: skipped, because its key b is taken\nline 6: skipped, because it expires";
    import(&cluster, &[], &input, (0, skips));
    assert_eq!(bodies(&cluster, "q --state ready"), json!(["new", "holder", "hurried"]));
    import(&cluster, &["--dead"], &input, (0, "imported 2 jobs"));
    import(&cluster, &[], &input, (0, "2 jobs left out as dead"));
    assert_eq!(bodies(&cluster, "q"), json!(["new", "holder", "hurried", "cancelled", "letter"]));
    import(&cluster, &["--checkpoint", "from"], &input, (1, "has another use"));
}

#[tokio::test]
async fn an_import_into_a_dead_letter_queue_names_the_queue_that_runs_its_letters() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    for line in ["set q --create", "send mail letter", "set mail --dead-queue q"] {
        said(&cluster, line);
    }
    bury(&client_of(&cluster), "mail", 1, "no").await;
    let input = said(&cluster, "export q").0;
    import(&cluster, &[], &input, (0, "the queue that they came from, such as mail"));
    import(&cluster, &["--dead"], &input, (0, "purge them here, and import them into mail"));
    let of_another_queue = input.replace(r#""queue":"q""#, r#""queue":"letters""#);
    let (_, out, _) = try_import(&cluster, &["--dead", "--restart"], &of_another_queue);
    assert_eq!(out, "imported 1 job into q\n");
}

#[tokio::test]
async fn an_import_takes_only_its_own_letters_of_a_shared_dead_letter_queue() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    said(&cluster, "set letters --create");
    for queue in ["mail", "q"] {
        said(&cluster, &format!("set {queue} --create --dead-queue letters"));
        said(&cluster, &format!("send {queue} of-{queue}"));
        bury(&client_of(&cluster), queue, 1, "no").await;
    }
    let input = said(&cluster, "export letters").0;
    import(&cluster, &["--dead"], &input, (0, "1 job left out as dead letters of other queues"));
    assert_eq!(bodies(&cluster, "q"), json!(["of-q"]));
}

#[tokio::test]
async fn an_import_of_failed_jobs_runs_none_that_was_cancelled() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    said(&cluster, "send old failed");
    bury(&client_of(&cluster), "old", 1, "no").await;
    said(&cluster, "send old unwanted");
    said(&cluster, "cancel old 2");
    let input = said(&cluster, "export old").0;
    import(&cluster, &["--failed"], &input, (0, "line 2: skipped, because it was cancelled"));
    assert_eq!(bodies(&cluster, "q"), json!(["failed"]));
    import(&cluster, &["--dead", "--restart"], &input, (0, "1 job imported although cancelled"));
}

#[tokio::test]
async fn an_import_names_the_permissions_that_it_needs() {
    let site = Site::new();
    site.add_caller(
        "sender",
        "push = ['q', 'own']\nwork = ['own']\nread = ['own']\nmanage = ['own']",
    );
    site.write("jobs", &lines(0..2));
    let (cluster, file) = (site.start(1, &[]).await, site.path("jobs"));
    for (flags, exit, part) in [
        (&[][..], 1, "manage on ftqueue.imports.q"),
        (&["--checkpoint", "own"], 0, "imported 2 jobs"),
        (&["--checkpoint", "own"], 0, "imported 0 jobs"),
        (&["--no-checkpoint"], 0, "imported 2 jobs"),
    ] {
        let ran = site.run(&cluster, "sender", &[&["import", "q", &file], flags].concat());
        assert!(ran.exit == exit && (ran.out.contains(part) || ran.err.contains(part)), "{ran:?}");
    }
    let [refused, all] =
        ["sender", "admin"].map(|caller| site.run(&cluster, caller, &["export", "q"]));
    assert_eq!((refused.exit, refused.out.len(), all.out.lines().count()), (1, 0, 4));
}

#[tokio::test]
async fn another_input_with_the_same_jobs_is_refused() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    send(&client_of(&cluster), "from", (0..200).map(|n| NewJob::new(n.to_string()))).await;
    let all = said(&cluster, "export from").0;
    let part = |range: Range<usize>| Vec::from_iter(all.lines())[range].join("\n");
    import(&cluster, &[], &part(150..200), (0, "imported 50 jobs"));
    let appended = [part(150..200), part(150..200)].join("\n");
    import(&cluster, &[], &appended, (1, "line 51 may be imported already"));
    import(&cluster, &[], r#"{"id": 160, "task": "mail", "body": "own"}"#, (0, "imported 1 job"));
    assert_eq!(bodies(&cluster, "q --task mail"), json!(["own"]));
    import(&cluster, &[], &all, (1, "line 151 may be imported already"));
    import(&cluster, &[], &part(0..150), (0, "imported or skipped by an earlier"));
    import(&cluster, &[], &part(1..3), (1, "ids from 1 to 150"));
    assert_eq!(peek(&cluster, &[]), Value::from_iter(1..=201));
    import(&cluster, &["--allow-overlap"], &part(1..3), (0, "imported 2 jobs"));
}

#[tokio::test]
async fn a_newer_version_replaces_only_the_older_one_of_its_input() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    let versions =
        |body: &'static str| ["a", "b"].map(|key| NewJob::new(body).key(key).replace(true));
    send(&client, "from", versions("v1")).await;
    take(&client, "from", "w", 2).await;
    send(&client, "from", (0..100).map(|_| NewJob::new("")).chain(versions("v2"))).await;
    let all = said(&cluster, "export from").0;
    import(&cluster, &[], &all.replace("\"v2\"", "?"), (2, "imported 102 jobs"));
    said(&cluster, "send q v3 --key b --replace");
    import(&cluster, &[], &all, (0, "its key b is taken"));
    let held = || ["q --key a", "q --key b"].map(|it| bodies(&cluster, it));
    assert_eq!(held(), [json!(["v2"]), json!(["v3"])]);
    said(&cluster, "purge q --yes");
    import(&cluster, &["--restart"], &all, (0, "imported 104 jobs"));
    assert_eq!(held(), [json!(["v2"]), json!(["v2"])]);
}

#[tokio::test]
async fn a_full_cluster_stops_an_import_and_not_its_workers() {
    let cluster = Cluster::start_with(1, &[QUICK, ("FTQUEUE_MEMORY", "64MiB")]).await;
    let client = client_of(&cluster);
    // With another prefix, it would leave the import a share.
    let refusal = loop {
        if let Err(error) = client.send_jobs("q.large", vec![NewJob::new([7; 200]); 100]).await {
            break error;
        }
    };
    assert_eq!(refusal.reason(), "ITEMS_FULL");
    let all = Vec::from_iter((0..2_000).map(|n| format!("{n:0200}")));
    let input = Value::from_iter(all.iter().map(|body| json!({ "body": body }))).to_string();
    import(&cluster, &[], &input, (1, "ITEMS_FULL"));
    import(&cluster, &[], &input, (1, "ITEMS_FULL"));
    send(&client, "small", vec![NewJob::new([7; 200]); 100]).await;
    let lease = take(&client, "q.large", "w", 100).await[0].lease;
    client.commit(ftqueue::Commit::default().ack(lease).send("next", ["a", "b"])).await.unwrap();
    said(&cluster, "delete q.large --yes");
    until("the memory is free", || try_import(&cluster, &[], &input).0 == 0);
    assert!(bodies(&cluster, "q --limit 9999") == json!(all));
}
