//! An upgrade that is held. The step `upgrade` of `benches/capacity` goes back to the real previous release.

use std::fs;
use std::path::Path;

use ftqueue::testing::proto::CheckReleaseRequest;
use ftqueue::testing::proto::queues_client::QueuesClient;
use serde_json::{Value, json};

use tonic::Code;

use super::differences::assert_none_ever_differed;
use super::released::{SETTINGS, released, until_the_format_has_changed};
use crate::cluster::Cluster;
use crate::support::files::copy_folder;
use crate::tool::{Ran, endpoints, run, status, wait_for, words};

pub(super) const HOLD: (&str, &str) = ("FTQUEUE_HOLD_UPGRADE", "true");

fn at(cluster: &Cluster, line: &str) -> Ran {
    run(&words(&format!("{line} --endpoints {}", endpoints(cluster))))
}

/// What a library hears when it asks a replica for a release.
async fn check_release(cluster: &Cluster, id: usize, release: &str) -> Code {
    let mut client = QueuesClient::new(cluster.replicas[id].channel().await);
    let answer = client.check_release(CheckReleaseRequest { release: release.into() }).await;
    answer.map_or_else(|status| status.code(), |_| Code::Ok)
}

/// How many jobs are stored if two tasks each send twice with one key.
fn stored_of_two_tasks(cluster: &Cluster) -> usize {
    let send = |task| at(cluster, &format!("send orders job --key 7 --header task={task}")).out;
    let ids = ["charge", "receipt", "charge", "receipt"].map(send);
    assert_eq!(at(cluster, "delete orders --yes").exit, 0);
    ids.iter().filter(|id| id.trim() != "0").count()
}

fn text_of_status(cluster: &Cluster) -> String {
    at(cluster, "status").out.replace('\n', " ")
}

pub(super) async fn restart(cluster: &mut Cluster, id: usize, settings: &[(&str, &str)]) {
    cluster.replicas[id].stop().await;
    cluster.replicas[id].start_with(settings);
    assert!(cluster.all_serve().await, "a port is in use");
}

pub(super) fn until_upgrade(cluster: &Cluster, wanted: impl Fn(&Value) -> bool) -> Value {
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

/// Jobs pass, with what the commands add by themselves. The files and a backup keep the format of 0.6.0.
fn assert_is_held(cluster: &Cluster, by: &[u32]) {
    let upgrade = until_upgrade(cluster, |it| it["waiting_for"] == json!(by));
    assert_eq!((&upgrade["held"], &upgrade["active_version"]), (&json!(true), &json!("0.6.0")));
    for line in ["send held job --key k --key-scope s", "receive held", "delete held --yes"] {
        let ran = at(cluster, line);
        assert_eq!(ran.exit, 0, "{ran:?}");
    }
    assert_eq!(stored_of_two_tasks(cluster), 1);
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(at(cluster, &format!("backup {}/file", folder.path().display())).exit, 0);
    assert_eq!(newest_format(folder.path()), 7);
    for replica in &cluster.replicas {
        assert_eq!(newest_format(&replica.data), 7, "r{}", replica.id);
    }
}

#[tokio::test]
async fn a_cluster_of_the_previous_release_is_held_until_its_last_replica_lets_go() {
    let (mut cluster, held) = (Cluster::start_some(3, &[]), [&SETTINGS[..], &[HOLD]].concat());
    for replica in &cluster.replicas {
        copy_folder(&released(&format!("format-7/r{}", replica.id)), &replica.data);
    }
    cluster.start_all_with(&held);
    assert!(cluster.all_serve().await, "a port is in use");
    assert_is_held(&cluster, &[0, 1, 2]);
    let text = text_of_status(&cluster);
    for part in
        ["upgrade to 0.7.0 is held", "Not active yet: the libraries", "without --hold-upgrade"]
    {
        assert!(text.contains(part), "{text}");
    }
    // No client repeats a call with this code.
    assert_eq!(check_release(&cluster, 0, "0.7.0").await, Code::FailedPrecondition);
    assert_eq!(check_release(&cluster, 0, "0.6.0").await, Code::Ok);

    restart(&mut cluster, 0, &SETTINGS).await;
    restart(&mut cluster, 1, &SETTINGS).await;
    assert_is_held(&cluster, &[2]);

    // Neither the absence of the only replica that holds it, nor the loss of its disk, finishes it.
    cluster.replicas[2].kill().await;
    fs::remove_dir_all(&cluster.replicas[2].data).unwrap();
    assert_eq!(at(&cluster, "send away job").exit, 0);
    assert_eq!(check_release(&cluster, 0, "0.7.0").await, Code::Unavailable);
    cluster.replicas[2].start_with(&held);
    assert!(cluster.all_serve().await, "a port is in use");
    assert_is_held(&cluster, &[2]);

    restart(&mut cluster, 2, &SETTINGS).await;
    until_the_format_has_changed(&cluster);
    until_upgrade(&cluster, Value::is_null);
    assert_eq!(stored_of_two_tasks(&cluster), 2);
    for (release, expected) in [
        ("0.7.0", Code::Ok),
        ("0.7.12", Code::Ok),
        ("0.8.0", Code::Unimplemented),
        ("1.0.0", Code::Unimplemented),
        ("seven", Code::InvalidArgument),
    ] {
        assert_eq!(check_release(&cluster, 0, release).await, expected, "{release}");
    }
    assert_none_ever_differed(&cluster);
}

#[tokio::test]
async fn a_new_cluster_can_be_held() {
    assert_is_held(&Cluster::start_with(3, &[HOLD]).await, &[0, 1, 2]);
}

#[tokio::test]
async fn a_hold_that_comes_too_late_changes_nothing_and_says_so() {
    let mut cluster = Cluster::start(3).await;
    assert_eq!(stored_of_two_tasks(&cluster), 2);
    until_the_format_has_changed(&cluster);
    restart(&mut cluster, 0, &[HOLD]).await;
    cluster.replicas[0].until_logged("--hold-upgrade has no effect");
    cluster.replicas[1].kill().await;
    fs::remove_dir_all(&cluster.replicas[1].data).unwrap();
    cluster.replicas[1].start_with(&[HOLD]);
    assert!(cluster.all_serve().await, "a port is in use");

    for id in 0..3 {
        assert_eq!(check_release(&cluster, id, "0.7.0").await, Code::Ok);
    }
    let text = text_of_status(&cluster);
    assert!(text.contains("The hold on replicas 0 and 1 has no effect"), "{text}");
    assert_eq!(status(&cluster).1["upgrade"], Value::Null);
}
