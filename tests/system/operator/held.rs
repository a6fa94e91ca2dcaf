//! An upgrade that is held. The step `upgrade` of `benches/capacity` goes back to the real previous release.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::differences::assert_none_ever_differed;
use super::released::{SETTINGS, released, until_the_format_has_changed};
use crate::cluster::Cluster;
use crate::support::files::copy_folder;
use crate::tool::{Ran, endpoints, run, status, wait_for, words};

const HOLD: (&str, &str) = ("FTQUEUE_HOLD_UPGRADE", "true");
/// A call that needs this release.
const NEW_CALL: &str = "quota team --queues 5 --json";

fn at(cluster: &Cluster, line: &str) -> Ran {
    run(&words(&format!("{line} --endpoints {}", endpoints(cluster))))
}

fn text_of_status(cluster: &Cluster) -> String {
    at(cluster, "status").out.replace('\n', " ")
}

async fn restart(cluster: &mut Cluster, id: usize, settings: &[(&str, &str)]) {
    cluster.replicas[id].stop().await;
    cluster.replicas[id].start_with(settings);
    assert!(cluster.all_serve().await, "a port is in use");
}

fn until_upgrade(cluster: &Cluster, wanted: impl Fn(&Value) -> bool) -> Value {
    wait_for("the upgrade's state", || {
        let upgrade = status(cluster).1["upgrade"].take();
        if wanted(&upgrade) { Ok(upgrade) } else { Err(upgrade) }
    })
}

/// The highest format of the files in a folder, and below it.
fn newest_format(folder: &Path) -> u8 {
    let format = |file: fs::DirEntry| match fs::read(file.path()) {
        Ok(bytes) if bytes.starts_with(b"FTQ") && bytes[3].is_ascii_uppercase() => bytes[7],
        Ok(_) => 0,
        Err(_) => newest_format(&file.path()),
    };
    fs::read_dir(folder).into_iter().flatten().flatten().map(format).max().unwrap_or(0)
}

/// Jobs pass, with what the commands add by themselves. The files and a backup keep the format of 0.5.0.
fn assert_is_held(cluster: &Cluster, by: &[u32]) {
    let upgrade = until_upgrade(cluster, |it| it["waiting_for"] == json!(by));
    assert_eq!((&upgrade["held"], &upgrade["active_version"]), (&json!(true), &json!("0.5.0")));
    for line in ["send held job --key k --key-scope s", "receive held", "delete held --yes"] {
        let ran = at(cluster, line);
        assert_eq!(ran.exit, 0, "{ran:?}");
    }
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(at(cluster, &format!("backup {}/file", folder.path().display())).exit, 0);
    assert_eq!(newest_format(folder.path()), 6);
    for replica in &cluster.replicas {
        assert_eq!(newest_format(&replica.data), 6, "r{}", replica.id);
    }
}

#[tokio::test]
async fn a_cluster_of_the_previous_release_is_held_until_its_last_replica_lets_go() {
    let (mut cluster, held) = (Cluster::start_some(3, &[]), [&SETTINGS[..], &[HOLD]].concat());
    for replica in &cluster.replicas {
        copy_folder(&released(&format!("format-6/r{}", replica.id)), &replica.data);
    }
    cluster.start_all_with(&held);
    assert!(cluster.all_serve().await, "a port is in use");
    assert_is_held(&cluster, &[0, 1, 2]);
    let text = text_of_status(&cluster);
    for part in ["upgrade to 0.6.0 is held", "Not active yet: signals", "without --hold-upgrade"] {
        assert!(text.contains(part), "{text}");
    }
    // No client repeats a call with this code.
    let refused = at(&cluster, NEW_CALL).out;
    assert!(refused.contains("FAILED_PRECONDITION") && refused.contains("is held"), "{refused}");

    restart(&mut cluster, 0, &SETTINGS).await;
    restart(&mut cluster, 1, &SETTINGS).await;
    assert_is_held(&cluster, &[2]);

    // Neither the absence of the only replica that holds it, nor the loss of its disk, finishes it.
    cluster.replicas[2].kill().await;
    fs::remove_dir_all(&cluster.replicas[2].data).unwrap();
    assert!(at(&cluster, &format!("{NEW_CALL} --timeout 2s")).out.contains("UPGRADE_UNDER_WAY"));
    cluster.replicas[2].start_with(&held);
    assert!(cluster.all_serve().await, "a port is in use");
    assert_is_held(&cluster, &[2]);

    restart(&mut cluster, 2, &SETTINGS).await;
    until_the_format_has_changed(&cluster);
    until_upgrade(&cluster, Value::is_null);
    assert_eq!(at(&cluster, NEW_CALL).exit, 0);
    assert_none_ever_differed(&cluster);
}

#[tokio::test]
async fn a_new_cluster_can_be_held() {
    assert_is_held(&Cluster::start_with(3, &[HOLD]).await, &[0, 1, 2]);
}

#[tokio::test]
async fn a_hold_that_comes_too_late_changes_nothing_and_says_so() {
    let mut cluster = Cluster::start(3).await;
    assert_eq!(at(&cluster, NEW_CALL).exit, 0);
    until_the_format_has_changed(&cluster);
    restart(&mut cluster, 0, &[HOLD]).await;
    cluster.replicas[0].until_logged("--hold-upgrade has no effect");
    cluster.replicas[1].kill().await;
    fs::remove_dir_all(&cluster.replicas[1].data).unwrap();
    cluster.replicas[1].start_with(&[HOLD]);
    assert!(cluster.all_serve().await, "a port is in use");

    for replica in &cluster.replicas {
        let ran = run(&words(&format!("{NEW_CALL} --endpoints {}", replica.grpc)));
        assert_eq!(ran.exit, 0, "{ran:?}");
    }
    let text = text_of_status(&cluster);
    assert!(text.contains("The hold on replicas 0 and 1 has no effect"), "{text}");
    assert_eq!(status(&cluster).1["upgrade"], Value::Null);
}
