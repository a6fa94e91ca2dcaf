//! Files and settings that change while callers go on.

use std::fs;

use ftqueue::ClientOptions;
use rustix::fs::{CWD, Mode, mkfifoat};
use rustix::process::Signal;
use serde_json::json;

use super::line::{Line, scrape, tls};
use super::site::{IN_FORCE, Site, change, client};
use crate::cluster::{Cluster, free_ports};
use crate::support::bystander::Bystander;
use crate::tool::{endpoints, run, until};

#[tokio::test]
async fn a_file_that_is_broken_empty_or_gone_changes_nothing() {
    let site = Site::new();
    site.write("callers.pem", &site.read("ca.pem"));
    let cluster = site.start(1, &[("FTQUEUE_TLS_CLIENT_CA", &site.path("callers.pem"))]).await;
    let load = Bystander::pushing(client(&cluster, site.options("admin")), 1).await;
    let errors = || site.status(&cluster, "/security/file_errors")[0].to_string();
    let files = ["callers.toml", "callers.pem", "replica.pem", "replica.key", "cluster.key"];
    for name in files {
        let good = site.read(name);
        for bad in [Some(&good[..good.len() - 40]), Some(""), None] {
            change(&cluster, "stays in force", || match bad {
                Some(text) => site.write(name, text),
                None => fs::remove_file(site.path(name)).unwrap(),
            })
            .await;
            until("status shows it", || errors().contains(name)).await;
            let stranger = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
            stranger.is_refused("CREDENTIALS_MISSING", "").await;
            load.goes_on().await;
        }
        let from_windows = format!("\u{feff}{}", good.replace('\n', "\r\n"));
        change(&cluster, IN_FORCE, || site.write(name, &from_windows)).await;
        until("status forgets it", || errors() == "[]").await;
    }
    load.finish().await;
    assert_eq!(cluster.replicas[0].log().matches(" ERROR ").count(), 3 * files.len());
}

#[tokio::test]
async fn a_file_that_hangs_does_not_stop_the_replica() {
    let site = Site::new();
    let mut cluster = site.start(1, &[]).await;
    let load = Bystander::pushing(client(&cluster, site.options("admin")), 1).await;
    mkfifoat(CWD, site.path("pipe"), Mode::RWXU).unwrap();
    fs::rename(site.path("pipe"), site.path("callers.toml")).unwrap();
    // This succeeds once the replica has opened the pipe. Then it waits for bytes that never come.
    let mut writer = None;
    until("the replica reads the pipe", || {
        writer =
            tokio::net::unix::pipe::OpenOptions::new().open_sender(site.path("callers.toml")).ok();
        writer.is_some()
    })
    .await;
    load.finish().await;
    cluster.replicas[0].stop().await;
}

#[tokio::test]
async fn a_new_certificate_is_served_once_its_key_is_there() {
    let (site, next) = (Site::new(), Site::new());
    let cluster = site.start(1, &[]).await;
    let load = Bystander::pushing(client(&cluster, site.options("admin")), 1).await;
    let is_of = |site: &Site| site.run(&cluster, "admin", &["health"]).exit == 0;
    let copy = |name| site.write(name, &next.read(name));
    change(&cluster, "is not the key of", || copy("replica.pem")).await;
    assert!(is_of(&site) && !is_of(&next));
    // Without a signal.
    copy("replica.key");
    until("the new certificate", || is_of(&next)).await;
    assert!(!is_of(&site));
    load.finish().await;
}

#[tokio::test]
async fn the_cluster_key_is_replaced_without_a_change_of_view() {
    let site = Site::new();
    let (old, new) = (site.read("cluster.key"), Site::new().read("cluster.key"));
    let mut cluster = Cluster::start_some(3, &[]);
    let files = ["0.key", "1.key", "2.key"].map(|name| site.path(name));
    let settings = |id: usize| site.settings(&[("FTQUEUE_CLUSTER_KEY_FILE", &files[id])]);
    for id in cluster.all() {
        fs::write(&files[id], &old).unwrap();
        cluster.replicas[id].start_with(&settings(id));
    }
    assert!(cluster.all_serve().await);
    let load = Bystander::pushing(client(&cluster, site.options("admin")), 1).await;
    let view = site.view(&cluster).await;
    let keys = || site.status(&cluster, "/security/cluster_keys");
    for step in [format!("{old}{new}"), format!("{new}{old}"), new] {
        for id in cluster.all() {
            let before = keys();
            fs::write(&files[id], &step).unwrap();
            cluster.replicas[id].signal(Signal::HUP);
            until("the keys are in force", || keys()[id] != before[id]).await;
            load.goes_on().await;
        }
    }
    assert_eq!(site.view(&cluster).await, view);
    assert_eq!(site.status(&cluster, "/rejects"), ["", "", ""]);
    // A replica that knows only the new key is heard, so the others do use it.
    cluster.replicas[2].kill().await;
    cluster.replicas[2].start_with(&settings(2));
    assert!(cluster.all_serve().await);
    fs::write(&files[2], old).unwrap();
    until("the old key is refused", || site.status(&cluster, "/rejects")[0] == "bad_tag").await;
    load.finish().await;
}

/// Restarts one replica after the other. Replica 0 serves metrics.
async fn roll(cluster: &mut Cluster, settings: &[(&str, &str)], metrics: &str, load: &Bystander) {
    for id in cluster.all() {
        let replica = &mut cluster.replicas[id];
        replica.stop().await;
        let metrics = [("FTQUEUE_METRICS", if id == 0 { metrics } else { "" })];
        replica.start_with(&[settings, &metrics].concat());
        assert!(cluster.all_serve().await);
        load.goes_on().await;
    }
}

#[tokio::test]
async fn an_open_cluster_is_secured_without_a_failed_call() {
    let site = Site::new();
    let mut cluster = Cluster::start(3).await;
    let metrics = format!("127.0.0.1:{}", free_ports(1)[0]);
    let plain = Bystander::pushing(client(&cluster, ClientOptions::default()), 1).await;
    let (callers, key) = (site.read("callers.toml"), site.read("cluster.key"));
    site.append("callers.toml", "[anonymous]\nadmin = true");
    let page = include_str!("../../../docs/operations/security.md");
    let well_known = page.split('`').find(|word| word.starts_with("667471")).unwrap();
    site.write("cluster.key", &format!("{well_known}\n{key}"));
    // The key comes first: a replica with callers refuses the well-known one.
    let mut only_key = site.settings(&[]);
    only_key.retain(|(variable, _)| *variable == "FTQUEUE_CLUSTER_KEY_FILE");
    roll(&mut cluster, &only_key, &metrics, &plain).await;
    let status = run(&["status", "--endpoints", &endpoints(&cluster)]).out;
    assert!(status.contains("well-known cluster key"), "{status}");
    for keys in [format!("{key}{well_known}"), key] {
        change(&cluster, IN_FORCE, || site.write("cluster.key", &keys)).await;
    }

    roll(&mut cluster, &site.settings(&[("FTQUEUE_TLS_OPTIONAL", "1")]), &metrics, &plain).await;
    let status = site.run(&cluster, "admin", &["status"]).out;
    assert!(status.contains("--tls-optional") && status.contains("[anonymous]"), "{status}");

    let secured = Bystander::pushing(client(&cluster, site.options("admin")), 2).await;
    plain.finish().await;
    let counts = async || {
        let page = scrape(&metrics, &tls(&site), Some(site.token("admin"))).await;
        ["plain", "anonymous"].map(|kind| {
            let name = format!("ftqueue_{kind}_calls_total ");
            page.lines().find_map(|line| line.strip_prefix(&name)?.parse::<u64>().ok()).unwrap()
        })
    };
    let before = counts().await;
    secured.goes_on().await;
    client(&cluster, ClientOptions::default()).id(1).await.unwrap();
    // A new client first checks the release.
    assert_eq!(counts().await, before.map(|count| count + 2));

    change(&cluster, IN_FORCE, || site.write("callers.toml", &callers)).await;
    roll(&mut cluster, &site.settings(&[]), &metrics, &secured).await;
    secured.finish().await;
    let late = client(&cluster, ClientOptions::default()).id(1).await;
    assert_eq!(late.unwrap_err().reason(), "TLS_REQUIRED");
    assert_eq!(site.status(&cluster, "/security/warnings"), vec![json!([]); 3]);
}
