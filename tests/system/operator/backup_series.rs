//! Backups on a schedule: `--keep`, and the metric of the last good one.

use std::fs;

use serde_json::Value;

use super::metrics::{ask, start, value};
use crate::tool::{run, until_settled};

const METRIC: &str = "ftqueue_last_backup_timestamp_seconds";

#[tokio::test]
async fn only_a_good_backup_removes_old_ones_and_shows_in_the_metric() {
    let (mut cluster, addresses) = start(3, &[]).await;
    let all: Vec<_> = cluster.replicas.iter().map(|replica| replica.grpc.to_string()).collect();
    let directory = tempfile::tempdir().unwrap();
    let folder = directory.path().to_str().unwrap();
    let old = ["01", "02"].map(|day| format!("{folder}/jobs-202001{day}T000000Z.backup"));
    // The metric does not count a backup from a directory.
    let first = format!("{folder}/first");
    until_settled(&cluster);
    let data = cluster.replicas[0].data.clone();
    cluster.replicas[0].stop().await;
    assert_eq!(run(&["backup", &first, "--from", data.to_str().unwrap()]).exit, 0);
    cluster.replicas[0].start_with(&[("FTQUEUE_METRICS", &addresses[0])]);
    assert!(cluster.all_serve().await);
    fs::copy(&first, &old[0]).unwrap();
    fs::rename(&first, &old[1]).unwrap();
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
