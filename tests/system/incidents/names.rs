//! The names of tasks in lists and events, and the filters `--task` and `--body`.

use ftqueue::Filter;
use serde_json::json;

use super::*;
use crate::support::backlog::site::{Site, bytes_in};

#[tokio::test]
async fn tasks_and_bodies_are_found_on_disk_and_beyond_the_bound() {
    let mut site = Site::small(1);
    site.start_all().await;
    let (cluster, client) = (&site.cluster, client_of(&site.cluster));
    for id in 1..=400 {
        let body = [&[0xff; 20_000][..], format!("größe {id};").as_bytes()].concat();
        send(&client, "q", [NewJob::new(body).header("task", format!("t{}", id % 250))]).await;
    }
    let is_on_disk = || bytes_in(&site.data(0).join("bodies")) > 4 << 20;
    crate::tool::until("bodies move to files", is_on_disk).await;

    assert_eq!(peek(cluster, &["--task", "t7"]), json!([7, 257]));
    assert_eq!(peek(cluster, &["--task", "t7", "--body", "öße 257;"]), json!([257]));
    assert_eq!(each(&json(cluster, &["peek", "q", "--task", "t201"]), "task"), json!(["t201"]));
    for (filter, ids) in [
        (Filter::default().task("t7"), vec![7, 257]),
        (Filter::default().task("t201"), vec![201]),
        (Filter::default().task("(other)"), (201..=250).collect()),
        (Filter::default().body("größe 40;"), vec![40]),
    ] {
        assert_eq!(client.select_jobs("q", &filter).await.unwrap().ids(), ids);
    }
    let has_hint = || said(cluster, "events q --task t201").1.contains("--task '(other)'");
    assert!(!has_hint());
    said(cluster, "purge q --id 201");
    crate::tool::until("an event without its task gives a hint", has_hint).await;
}

#[tokio::test]
async fn each_command_takes_only_the_jobs_of_a_task_and_names_it() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(cluster);
    let celery = format!(r#"{{"headers":{{"lang":"py","task":"mail"}},"body":"{:600}"}}"#, "");
    let named = |task| NewJob::new("order 7").header("task", task);
    let jobs = [named("mail"), NewJob::new(celery), named("a\x1b[2J"), NewJob::new("x")];
    send(&client, "q", jobs).await;
    let tasks = each(&json(cluster, &["peek", "q"]), "task");
    assert_eq!(tasks, json!(["mail", "mail", "a\x1b[2J", null]));
    assert_eq!(json(cluster, &["peek", "q", "--id", "2"])[0]["task"], "mail");
    for line in ["peek q", "events q"] {
        let (out, _) = said(cluster, line);
        assert!(out.matches("task mail").count() == 2 && !out.contains('\x1b'), "{out}");
    }

    bury(&client, "q", 4, "no").await;
    said(cluster, "retry q --task mail");
    assert_eq!(peek(cluster, &["--state", "ready"]), json!([1, 2]));
    said(cluster, "retry q");
    said(cluster, "cancel q --task mail --body order --waiting --yes");
    said(cluster, "set to --create");
    said(cluster, "move q --to to --task mail");
    assert_eq!(peek(cluster, &[]), json!([1, 3, 4]));
    said(cluster, "purge q --task mail --yes");
    assert_eq!(peek(cluster, &[]), json!([3, 4]));
    said(cluster, "purge q --body order --yes");
    assert_eq!(peek(cluster, &[]), json!([4]));

    let events = json(cluster, &["events", "q", "--task", "mail"]);
    assert!(events.len() == 13 && events.iter().all(|it| it["task"] == "mail"), "{events:?}");
    for wrong in
        [["events", "q", "--body", "x"], ["purge", "q", "--task", ""], ["peek", "q", "--body", ""]]
    {
        let (exit, _, err) = run(cluster, &wrong);
        assert!(exit == 2 && err.contains(wrong[2]), "{err}");
    }
}
