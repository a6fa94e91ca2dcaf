//! Replicas whose states differ, although all their checksums are right.

use std::fs;
use std::path::{Path, PathBuf};

use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;
use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{BackupRequest, ReceiveRequest};
use ftqueue::testing::work::{Content, ItemOptions};
use ftqueue::testing::{
    Append, DiskState, Folder, SEGMENT_LENGTH, Salvage as _, Snapshot, Storage,
};
use serde_json::Value;

use super::metrics::{ask, value};
use crate::cluster::{Cluster, Replica, free_ports};
use crate::tool::{Ran, endpoints, run, serving, status, until_status, wait_for, words};

fn at(replica: &Replica, line: &str) -> Ran {
    let line = format!("{line} --endpoints {}", replica.grpc);
    run(&words(&line))
}

fn check(cluster: &Cluster) -> Ran {
    run(&["check-replicas", "--endpoints", &endpoints(cluster)])
}

fn until_all_agree(cluster: &Cluster) {
    wait_for("all agree", || match check(cluster) {
        Ran { exit: 0, .. } => Ok(()),
        other => Err(other),
    });
}

/// How often each replica has differed, by the status of one.
fn differences(replica: &Value) -> Vec<u64> {
    let standings = replica["comparison"]["standings"].as_array().into_iter().flatten();
    standings.map(|it| it["differences"].as_u64().unwrap()).collect()
}

pub(super) fn assert_none_ever_differed(cluster: &Cluster) {
    until_all_agree(cluster);
    assert_eq!(differences(&status(cluster).1["replicas"][0]), [0; 3]);
}

/// Three equal replicas with the job `urgent` of priority 2, and `humble` of priority 1.
async fn with_two_jobs() -> Cluster {
    let cluster = Cluster::start(3).await;
    until_all_agree(&cluster);
    for line in ["send mail urgent --priority 2", "send mail humble --priority 1"] {
        assert_eq!(at(&cluster.replicas[0], line).exit, 0);
    }
    assert_none_ever_differed(&cluster);
    cluster
}

fn files(folder: &Path, prefix: &str) -> Vec<PathBuf> {
    let all = fs::read_dir(folder).unwrap().map(Result::unwrap);
    all.filter(|it| it.file_name().to_string_lossy().starts_with(prefix))
        .map(|it| it.path())
        .collect()
}

/// Stops a replica, and gives it a snapshot in which `humble` has another priority. Returns that file's bytes.
async fn change_priority(replica: &mut Replica, priority: i32) -> Vec<u8> {
    replica.stop().await;
    let [old, new] = [1, priority].map(|priority| {
        let options = ItemOptions { priority: Some(priority), ..Default::default() };
        // Without the time of its push.
        Content::with_options(0, &options, Vec::new(), b"humble").shared().slice(1..)
    });
    let segment = fs::read(&files(&replica.data, "log-")[0]).unwrap();
    let owner = u64::from_le_bytes(segment[16..24].try_into().unwrap());
    let (folder, mut state) = (Folder::new(&replica.data), Snapshot::default());
    let (mut storage, _) = Storage::open(folder, owner, SEGMENT_LENGTH, &mut state).unwrap();
    let mut snapshot = state.to_replacement(DiskState::Sound);
    let mut parts = snapshot.parts.to_vec();
    let found = parts
        .iter_mut()
        .find_map(|part| Some((part.windows(old.len()).position(|it| *it == old[..])?, part)));
    let (place, part) = found.expect("the job is in the snapshot");
    part[place..][..old.len()].copy_from_slice(&new);
    snapshot.parts = parts.into();
    assert_eq!(storage.replace(&snapshot).unwrap(), Append::Written);
    fs::read(&files(&replica.data, "snapshot-")[0]).unwrap()
}

/// Starts a replica, and returns a reader of its metrics.
fn start_with_metrics(replica: &mut Replica) -> impl Fn(&str) -> f64 + use<> {
    let address = format!("127.0.0.1:{}", free_ports(1)[0]);
    replica.start_with(&[("FTQUEUE_METRICS", &address)]);
    move |name: &str| value(&ask(&address, "GET /metrics").1, name)
}

/// With the changed priority, replicas 2 and 0 would both deliver `humble`.
fn assert_each_job_runs_once(cluster: &Cluster) {
    for (id, job) in [(2, "urgent"), (0, "humble")] {
        let received = at(&cluster.replicas[id], "receive mail");
        assert!(received.out.contains(job), "{received:?}");
    }
}

#[tokio::test]
async fn one_changed_priority_is_found_and_repaired() {
    let mut cluster = with_two_jobs().await;
    let wrong = change_priority(&mut cluster.replicas[2], 3).await;
    let metric = start_with_metrics(&mut cluster.replicas[2]);
    until_status(&cluster, "the repair", |all| {
        differences(&all[2]) == [0, 0, 1] && serving(all) == 3
    });
    assert_each_job_runs_once(&cluster);
    until_all_agree(&cluster);

    let told = at(&cluster.replicas[0], "status");
    assert!(told.out.contains("The state of replica 2 differed"), "{told:?}");
    assert_eq!(["ftqueue_state_differed", "ftqueue_states_differ"].map(metric), [1.0, 0.0]);
    let [kept] = &files(&cluster.replicas[2].data, "differed-")[..] else {
        panic!("not one folder")
    };
    assert_eq!(fs::read(&files(kept, "snapshot-")[0]).unwrap(), wrong);
    assert_eq!(run(&["inspect", kept.to_str().unwrap()]).exit, 0);

    // The kept files give way before they make the disk short.
    cluster.replicas[2].stop().await;
    fs::File::create(kept.join("long")).unwrap().set_len(99_000_000).unwrap();
    cluster.replicas[2].start_with(&[("FTQUEUE_DISK_QUOTA", "100MB")]);
    until_status(&cluster, "room", |all| !kept.exists() && serving(all) == 3);
}

#[tokio::test]
async fn a_backup_from_directories_stops_at_a_difference_that_no_replica_has_found() {
    let mut cluster = with_two_jobs().await;
    cluster.replicas[0].stop().await;
    change_priority(&mut cluster.replicas[1], 3).await;
    cluster.replicas[2].stop().await;
    let [behind, wrong, right] = [0, 1, 2].map(|id| cluster.replicas[id].data.to_str().unwrap());
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("rescue.backup");
    let back_up =
        |from: &[&str]| run(&[&["backup", file.to_str().unwrap(), "--from"], from].concat());

    let refused = back_up(&[wrong, right, behind]);
    assert!(refused.exit == 3 && refused.err.contains("in the queue mail"), "{refused:?}");
    assert!(files(folder.path(), "").is_empty());
    let made = back_up(&[right, behind]);
    assert!(made.exit == 0 && made.out.contains("has the same state"), "{made:?}");
}

#[tokio::test]
async fn a_verdict_survives_a_restart_and_one_other_replica_is_enough_for_the_repair() {
    let mut cluster = with_two_jobs().await;
    change_priority(&mut cluster.replicas[2], 3).await;
    // No copy can be stored while a file has the name of its folder.
    let obstacle = cluster.replicas[2].data.join("copy");
    fs::write(&obstacle, "").unwrap();
    cluster.replicas[2].start();
    let differs = |all: &Value| all[2]["reason"] == "STATE_DIFFERS";
    until_status(&cluster, "the verdict", differs);
    let channel = cluster.replicas[2].channel().await;
    let receive = ReceiveRequest { queues: vec!["mail".into()], ..Default::default() };
    for refusal in [
        QueuesClient::new(channel.clone()).receive(receive).await.unwrap_err(),
        FtQueueAdminClient::new(channel).backup(BackupRequest {}).await.unwrap_err(),
    ] {
        assert_eq!(refusal.code(), tonic::Code::Unavailable, "{refusal}");
    }
    assert_eq!(at(&cluster.replicas[0], "send other job").exit, 0);

    cluster.kill_all().await;
    fs::remove_file(obstacle).unwrap();
    let refused = run(&["backup", "-", "--from", cluster.replicas[2].data.to_str().unwrap()]);
    assert!(refused.exit == 3 && refused.err.contains("its state differs"), "{refused:?}");
    cluster.replicas[2].start_with(&[crate::cluster::SHORT_START_WAIT]);
    until_status(&cluster, "the same verdict", differs);
    cluster.replicas[0].start_with(&[crate::cluster::SHORT_START_WAIT]);
    until_status(&cluster, "the repair", |all| serving(all) == 2);
    assert_each_job_runs_once(&cluster);
}

#[tokio::test]
async fn without_an_agreeing_majority_there_is_an_alarm_and_nothing_is_destroyed() {
    let mut cluster = with_two_jobs().await;
    let wrong = change_priority(&mut cluster.replicas[2], 3).await;
    cluster.replicas[1].stop().await;
    cluster.replicas[1].start_with(&[("FTQUEUE_NO_COMPARE", "true")]);
    let metric = start_with_metrics(&mut cluster.replicas[2]);
    let alarm = |all: &Value| {
        serving(all) == 3 && [0, 2].iter().all(|id| all[id]["comparison"]["no_majority"] == true)
    };
    assert_eq!(until_status(&cluster, "the alarm", alarm).0, 1);
    assert_eq!(metric("ftqueue_states_differ"), 1.0);
    assert!(at(&cluster.replicas[0], "status").out.contains("no majority agrees"));
    assert!(at(&cluster.replicas[1], "check-replicas").err.contains("--no-compare"));
    assert_eq!(check(&cluster).exit, 6);

    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("jobs-20200101T000000Z.backup"), "").unwrap();
    let made =
        at(&cluster.replicas[2], &format!("backup {}/jobs --keep 1", folder.path().display()));
    assert!(made.exit == 0 && made.err.contains("warning: the states"), "{made:?}");
    assert_eq!(files(folder.path(), "jobs-").len(), 2);
    assert_eq!(fs::read(&files(&cluster.replicas[2].data, "snapshot-")[0]).unwrap(), wrong);
    assert!(cluster.replicas.iter().all(|it| files(&it.data, "differed-").is_empty()));

    // The third vote decides.
    cluster.replicas[1].stop().await;
    cluster.replicas[1].start();
    until_all_agree(&cluster);
    assert_eq!(status(&cluster).0, 0);
    assert_each_job_runs_once(&cluster);
}
