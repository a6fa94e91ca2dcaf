//! What the audit log says of changes and reads, and what a job's history says of its sender.

use std::time::Instant;

use ftqueue::{Client, Commit, NewSchedule, QueueUpdate};
use serde_json::Value;
use tokio::task::JoinSet;

use super::site::{IN_FORCE, Site, change, client};
use crate::cluster::{Cluster, LIMIT};
use crate::tool::{run, until};

/// What follows a message, in the lines of all replicas that have it.
fn lines(cluster: &Cluster, message: &str) -> Vec<String> {
    let log: String = cluster.replicas.iter().map(|replica| replica.log()).collect();
    log.lines().filter_map(|line| Some(line.split_once(message)?.1.to_owned())).collect()
}

/// The number in a field of such a line.
fn number(line: &str, field: &str) -> Option<u64> {
    let (_, rest) = line.split_once(&format!(" {field}="))?;
    rest.split(' ').next()?.trim_matches('"').parse().ok()
}

#[tokio::test]
async fn changes_through_all_replicas_form_one_chain_and_each_history_has_the_senders() {
    const SETS: u64 = 30;
    let site = Site::new();
    site.add_caller("web", "push = ['mail']\npublish = ['news']");
    let cluster = site.start(3, &[]).await;
    let mut calls = JoinSet::new();
    for (limit, replica) in (1..=SETS).zip(cluster.replicas.iter().cycle()) {
        let admin = Client::new([replica.grpc.into()], site.options("admin").timeout(LIMIT));
        let update = QueueUpdate::default().max_items(limit);
        calls.spawn(async move { admin.update_queue("limited", update).await.map(drop).unwrap() });
    }
    calls.join_all().await;
    let changes = || lines(&cluster, "audit: queue changed");
    until("all changes are logged", || changes().len() as u64 >= SETS).await;
    let step = |line: String| ["sequence", "from", "to"].map(|it| number(&line, it).expect(&line));
    let mut steps = Vec::from_iter(changes().into_iter().map(step));
    steps.sort_unstable();
    assert_eq!(steps[0][1], 0);
    assert!(steps.windows(2).all(|pair| pair[0][2] == pair[1][1]), "{steps:?}");

    let [admin, web] = ["admin", "web"].map(|name| client(&cluster, site.options(name)));
    admin.subscribe("mail", "news").await.unwrap();
    // This one travels in pieces.
    web.send_jobs("mail", ["x".repeat(1 << 20).as_str()]).await.unwrap();
    admin.commit(Commit::default().send("mail", ["a", "b"])).await.unwrap();
    web.publish("news", ["c"]).await.unwrap();
    let (ca, token) = (site.path("ca.pem"), site.path("admin.token"));
    for replica in &cluster.replicas {
        let endpoint = replica.grpc.to_string();
        let flags = ["--endpoints", &endpoint, "--tls-ca", &ca, "--token-file", &token];
        let events = || run(&[&["events", "mail", "--json"][..], &flags].concat()).out;
        until("the replica has all events", || events().lines().count() == 4).await;
        let sender = |line: &str| serde_json::from_str::<Value>(line).unwrap()["sender"].clone();
        assert_eq!(Vec::from_iter(events().lines().map(sender)), ["web", "admin", "admin", "web"]);
    }
    assert!(site.run(&cluster, "admin", &["events", "mail"]).out.contains("sender web"));
}

#[tokio::test]
async fn what_changes_has_its_values_and_what_is_only_declared_again_is_counted() {
    let site = Site::new();
    let (mut cluster, begun) = (site.start(1, &[]).await, Instant::now());
    let admin = client(&cluster, site.options("admin"));
    let nightly = |body: &str| NewSchedule::new("0 3 1 1 *", body);
    for _ in 0..20 {
        let update = QueueUpdate::default().max_items(5).annotation("team", "shop");
        admin.update_queue("q", update).await.unwrap();
        admin.set_schedule("q", "s", nightly("a secret")).await.unwrap();
        admin.delete_schedule("q", "none").await.unwrap();
    }
    admin.set_schedule("q", "s", nightly("a secret").time_zone("Asia/Tokyo")).await.unwrap();
    admin.set_schedule("q", "s", nightly("new secret").time_zone("Asia/Tokyo")).await.unwrap();
    admin.delete_schedule("q", "s").await.unwrap();
    admin.set_schedule("q", "t", nightly("a secret")).await.unwrap();
    admin.send_jobs("q", ["a", "b"]).await.unwrap();
    admin.delete_queue("q").await.unwrap();
    cluster.replicas[0].stop().await;

    let by_admin = r#" caller="admin" address=127.0.0.1 queue="q""#;
    let short = |line: String| line.split(" sequence=").next().unwrap().replace(by_admin, "");
    let told = |message: &str| Vec::from_iter(lines(&cluster, message).into_iter().map(short));
    assert_eq!(
        told("audit: queue "),
        [
            "created",
            r#"changed setting="max-items" from="0" to="5""#,
            r#"changed setting="annotation team" to="shop""#,
            "deleted jobs=2 schedules=1",
            r#"changed setting="max-items" from="5" to="0""#,
            r#"changed setting="annotation team" from="shop""#,
        ]
    );
    let times = |side: &str, zone: &str| format!(r#"{side}_cron="0 3 1 1 *" {side}_zone="{zone}""#);
    let (from_utc, to_utc) = (times("from", "UTC"), times("to", "UTC"));
    let (from_tokyo, to_tokyo) = (times("from", "Asia/Tokyo"), times("to", "Asia/Tokyo"));
    assert_eq!(
        told("audit: schedule "),
        [
            format!(r#"created schedule="s" {to_utc}"#),
            format!(r#"changed schedule="s" {from_utc} {to_tokyo} job_changed=false"#),
            format!(r#"changed schedule="s" {from_tokyo} {to_tokyo} job_changed=true"#),
            format!(r#"deleted schedule="s" {from_tokyo}"#),
            format!(r#"created schedule="t" {to_utc}"#),
        ]
    );
    let mut requested = lines(&cluster, "audit: requested");
    requested.retain(|line| line.contains(r#"call="SetQueue" queue="q""#));
    assert_eq!(requested.iter().map(|line| number(line, "count").unwrap_or(1)).sum::<u64>(), 20);
    assert!(requested.len() as u64 <= 2 + begun.elapsed().as_secs() / 10, "{requested:?}");
    assert!(!cluster.replicas[0].log().contains("secret"));
}

#[tokio::test]
async fn reads_of_bodies_are_summed_up_by_caller_and_queue() {
    let site = Site::new();
    site.add_caller("reader", "read = ['*']");
    let mut cluster = site.start(1, &[("FTQUEUE_JOURNAL_BODIES", "true")]).await;
    let [admin, reader] = ["admin", "reader"].map(|name| client(&cluster, site.options(name)));
    for queue in ["exported", "polled", "watched"] {
        admin.send_jobs(queue, ["a secret"; 3]).await.unwrap();
    }
    let integers = admin.create(7).await.unwrap().answer;
    admin.push(integers, 1).await.unwrap();

    assert_eq!(site.run(&cluster, "reader", &["export", "exported"]).exit, 0);
    cluster.replicas[0].until_logged(r#"call="FindItems" queue="exported" count=1 jobs=3"#);
    let begun = Instant::now();
    for _ in 0..50 {
        reader.get_job("polled", 1).await.unwrap();
        reader.get_job("polled", 99).await.unwrap_err();
        reader.list_jobs("polled", None, 2, None).await.unwrap();
    }
    reader.top(integers).await.unwrap();
    assert_eq!(site.run(&cluster, "reader", &["events", "watched"]).exit, 0);
    cluster.replicas[0].stop().await;

    let read = lines(&cluster, r#"audit: read caller="reader""#);
    let of = |queue: &str| Vec::from_iter(read.iter().filter(|line| line.contains(queue)));
    let sum = |queue: &str, field: &str| -> u64 {
        of(queue).iter().filter_map(|line| number(line, field)).sum()
    };
    assert_eq!([sum("polled", "count"), sum("polled", "jobs")], [100, 150], "{read:?}");
    assert!(of("polled").len() as u64 <= 2 + begun.elapsed().as_secs() / 10, "{read:?}");
    assert_eq!(sum(&format!(r#"call="QTop" queue_id={integers} "#), "jobs"), 1, "{read:?}");
    assert_eq!(sum(r#"call="ListEvents" queue="watched""#, "jobs"), 3, "{read:?}");
    assert!(!cluster.replicas[0].log().contains("a secret"));
}

#[tokio::test]
async fn a_new_callers_file_is_logged_by_its_differences() {
    let site = Site::new();
    let file = site.read("callers.toml");
    let write = |token: &str, rest: &str| {
        let hash = token.repeat(64);
        let section = format!("\n[callers.shop]\ntokens = ['sha256:{hash}']\nread = ['a']\n{rest}");
        site.write("callers.toml", &format!("{file}{section}"));
    };
    write("1", "push = ['a']\n[callers.gone]\nbackup = true");
    let cluster = site.start(1, &[]).await;
    change(&cluster, IN_FORCE, || write("2", "push = ['b*', 'a']\n[anonymous]\nadmin = true"))
        .await;
    let [old, new] = ["1", "2"].map(|digit| digit.repeat(16));
    assert_eq!(
        lines(&cluster, "audit: caller "),
        [
            r#"removed caller="gone""#,
            r#"changed caller="gone" setting="backup" from="true""#,
            r#"changed caller="shop" setting="push" from="a" to="a, b*""#,
            &format!(
                r#"changed caller="shop" setting="tokens" from="sha256:{old}" to="sha256:{new}""#
            ),
            r#"added caller="anonymous""#,
            r#"changed caller="anonymous" setting="admin" to="true""#,
        ]
    );
}
