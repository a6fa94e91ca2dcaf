//! Backups on a schedule: `--keep`, and the metric of the last good one.

use std::fs;

use serde_json::Value;

use super::metrics::{ask, start, value};
use crate::cluster::Cluster;
use crate::tool::{endpoints, run};

const METRIC: &str = "ftqueue_last_backup_timestamp_seconds";

#[tokio::test]
async fn only_a_good_backup_removes_old_ones_and_shows_in_the_metric() {
    let (cluster, addresses) = start(3, &[]).await;
    let all: Vec<_> = cluster.replicas.iter().map(|replica| replica.grpc.to_string()).collect();
    let directory = tempfile::tempdir().unwrap();
    let folder = directory.path().to_str().unwrap();
    let old = ["01", "02"].map(|day| format!("{folder}/jobs-202001{day}T000000Z.backup"));
    old.iter().for_each(|file| fs::write(file, "old").unwrap());
    let back_up = |file: &str, further: &[&str]| {
        run(&[&["backup", file, "--endpoints", &all.join(","), "--json"], further].concat())
    };
    let pages = || addresses.iter().map(|address| ask(address, "GET /metrics").1);
    let prefix = format!("{folder}/jobs");

    for wrong in [folder, "-"] {
        assert_eq!(back_up(wrong, &["--keep", "2"]).exit, 2, "{wrong}");
    }
    // The file cannot be written.
    let in_the_way = format!("{prefix}.ftqueue-unfinished");
    fs::create_dir(&in_the_way).unwrap();
    assert_eq!(back_up(&prefix, &["--keep", "1"]).exit, 3);
    fs::remove_dir(in_the_way).unwrap();
    assert!(old.iter().all(|file| fs::exists(file).unwrap()));
    assert!(pages().all(|page| page.lines().all(|line| !line.starts_with(METRIC))));

    let ran = back_up(&prefix, &["--keep", "2"]);
    assert_eq!((ran.exit, ran.err.as_str()), (0, ""), "{ran:?}");
    let summary: Value = serde_json::from_str(&ran.out).unwrap();
    let file = summary["file"].as_str().unwrap();
    let mut left: Vec<_> = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect();
    left.sort();
    assert_eq!(left, [&old[1], file].map(std::path::PathBuf::from));
    assert_eq!(run(&["inspect", file]).exit, 0);
    let seconds = summary["unix_ms"].as_u64().unwrap() / 1_000;
    pages().for_each(|page| assert_eq!(value(&page, METRIC), seconds as f64));
}

#[tokio::test]
async fn a_cluster_that_began_without_its_disks_removes_no_backup_of_the_real_one() {
    let directory = tempfile::tempdir().unwrap();
    let prefix = directory.path().join("jobs");
    let good = directory.path().join("jobs-20200101T000000Z.backup");
    let at = |cluster: &Cluster, arguments: &[&str]| {
        let ran = run(&[arguments, &["--endpoints", &endpoints(cluster)]].concat());
        assert_eq!(ran.exit, 0, "{ran:?}");
        ran.err
    };
    let send = |cluster| (0..20).for_each(|_| drop(at(cluster, &["send", "mail", "hello"])));
    let (real, empty) = (Cluster::start(1).await, Cluster::start(1).await);
    send(&real);
    at(&real, &["backup", good.to_str().unwrap()]);
    let nightly = ["backup", prefix.to_str().unwrap(), "--keep", "1"];
    let warning = at(&empty, &nightly);
    assert!(good.exists() && warning.contains("kept 1 more"), "{warning}");
    assert_eq!((at(&real, &nightly).as_str(), good.exists()), ("", false));
}
