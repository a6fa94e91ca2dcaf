//! `ftqueue recover --accept-loss`: more disks are lost than the others can make up for.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{AckRequest, NewItem, PushRequest, ReceiveRequest};
use serde_json::json;
use tonic_health::pb::health_check_response::ServingStatus;

use crate::cluster::Cluster;
use crate::support::files::{copy_folder, files_in};
use crate::tool::{Ran, call, endpoints, run, serving, until_status};

const REFUSED: i32 = 1;
const USAGE: i32 = 2;
const UNREADABLE: i32 = 3;
const DAMAGED: i32 = 6;

fn recover(data: &Path) -> Ran {
    run(&["recover", "--accept-loss", "--json", "--data", data.to_str().unwrap()])
}

/// Two of three disks are gone. The third has all, and nobody takes part until an operator says so for one of the two;
/// then all come back.
#[tokio::test]
async fn two_of_three_disks_are_gone() {
    let mut cluster = Cluster::start(3).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    assert_eq!(call(&cluster, 1, &["push", "1", "5"]).0, 0);
    assert_eq!(recover(&cluster.replicas[1].data).exit, UNREADABLE, "it runs");
    cluster.kill_all().await;
    assert_eq!(recover(&cluster.replicas[2].data).exit, REFUSED, "it is sound");
    for id in [0, 1] {
        fs::remove_dir_all(&cluster.replicas[id].data).unwrap();
        assert_eq!(recover(&cluster.replicas[id].data).exit, UNREADABLE, "there is nothing");
    }
    cluster.start_all();
    let (_, all) = until_status(&cluster, "two that recover", |replicas| {
        (0..2).all(|id| replicas[id]["status"] == "recovering")
    });
    assert_eq!(serving(&all["replicas"]), 0);
    let told = run(&["status", "--endpoints", &endpoints(&cluster)]).out;
    assert!(told.contains("see 'ftqueue recover --help'"), "{told}");

    cluster.replicas[0].kill().await;
    let data = cluster.replicas[0].data.to_str().unwrap().to_owned();
    assert_eq!(run(&["recover", "--data", &data]).exit, USAGE, "it must be said");
    let accepted = recover(Path::new(&data));
    assert_eq!((accepted.exit, accepted.object()["replica"].clone()), (0, json!(0)));
    assert_eq!(accepted.object()["sequence"], 0);
    cluster.replicas[0].start();
    let (exit, _) = until_status(&cluster, "all serving", |replicas| serving(replicas) == 3);
    assert_eq!(exit, 0);
    for id in cluster.all() {
        assert_eq!(call(&cluster, id, &["size", "1"]).1["result"], json!({ "size": 1 }));
    }
}

/// All logs are damaged, each at another place. An operator sees who can be read furthest before anything is decided, and
/// what is accepted of those is what there is.
#[tokio::test]
async fn the_longest_log_is_shown_before_a_loss_is_accepted() {
    let mut cluster = Cluster::start(3).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    for item in 0..40 {
        assert_eq!(call(&cluster, 0, &["push", "1", &item.to_string()]).0, 0);
    }
    cluster.kill_all().await;
    for (id, part) in [(0, 3), (1, 9), (2, 6)] {
        damage(&cluster, id, part);
    }
    cluster.start_all();
    until_status(&cluster, "all recovering", |replicas| {
        (0..3).all(|id| replicas[id]["status"] == "recovering")
    });
    cluster.kill_all().await;

    let readable = |id: usize| {
        let data = cluster.replicas[id].data.to_str().unwrap();
        let before = contents(data);
        let ran = run(&["recover", "--dry-run", "--json", "--data", data]);
        assert_eq!((ran.exit, contents(data)), (0, before));
        let text = run(&["recover", "--dry-run", "--data", data]).out;
        assert!(text.contains("nothing was changed"), "{text}");
        let inspected = run(&["inspect", "--json", data]).object();
        assert_eq!((&inspected["last"], &inspected["files_set_aside"]), (&json!(0), &json!(2)));
        ran.object()["sequence"].as_u64().unwrap()
    };
    let [least, most, middle] = [0, 1, 2].map(readable);
    assert!(least < middle && middle < most, "{least} {middle} {most}");
    let of_another = run(&[
        "recover",
        "--accept-loss",
        "--id",
        "2",
        "--data",
        cluster.replicas[1].data.to_str().unwrap(),
    ]);
    assert_eq!(of_another.exit, UNREADABLE, "{of_another:?}");
    assert!(of_another.err.contains("belongs to replica 1"), "{of_another:?}");
    for id in [1, 2] {
        assert_eq!(recover(&cluster.replicas[id].data).exit, 0);
    }
    cluster.start_all();
    until_status(&cluster, "all serving", |replicas| serving(replicas) == 3);
    let size = call(&cluster, 0, &["size", "1"]).1["result"]["size"].as_u64().unwrap();
    assert!(size + 1 >= most, "{size} items of {most} operations");
}

/// One bit of a log is another one, so many tenths of it from its beginning.
fn damage(cluster: &Cluster, id: usize, tenths: usize) {
    let log = cluster.replicas[id].data.join(format!("log-{:020}", 2));
    let mut bytes = fs::read(&log).unwrap();
    let place = bytes.len() * tenths / 10;
    bytes[place] ^= 1;
    fs::write(&log, bytes).unwrap();
}

/// A loss is accepted while the only one is away that has all. It does not bring back what is lost, nor is it taken in with
/// that; it says what to do.
#[tokio::test]
async fn a_replica_that_missed_an_accepted_loss_cannot_bring_the_lost_entries_back() {
    let mut cluster = Cluster::start(3).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    for item in 0..40 {
        assert_eq!(call(&cluster, 2, &["push", "1", &item.to_string()]).0, 0);
    }
    cluster.kill_all().await;
    let lost = [0, 1];
    for id in lost {
        damage(&cluster, id, 5);
        cluster.replicas[id].start();
    }
    until_status(&cluster, "two that recover", |replicas| {
        lost.iter().all(|id| replicas[*id]["status"] == "recovering")
    });
    for id in lost {
        cluster.replicas[id].kill().await;
        assert_eq!(recover(&cluster.replicas[id].data).exit, 0);
        cluster.replicas[id].start();
    }
    until_status(&cluster, "two that serve", |replicas| serving(replicas) == 2);
    // Past what the third one delivered: so logs can be compared.
    for item in 0..40 {
        assert_eq!(call(&cluster, 0, &["push", "1", &item.to_string()]).0, 0);
    }
    let left = call(&cluster, 0, &["size", "1"]).1["result"].clone();

    cluster.replicas[2].start();
    let (_, all) = until_status(&cluster, "one that cannot take part", |replicas| {
        replicas[2]["reason"] == "DIVERGED"
    });
    assert_eq!(serving(&all["replicas"]), 2);
    cluster.replicas[2].kill().await;
    fs::remove_dir_all(&cluster.replicas[2].data).unwrap();
    cluster.replicas[2].start();
    until_status(&cluster, "all serving", |replicas| serving(replicas) == 3);
    assert_eq!(call(&cluster, 2, &["size", "1"]).1["result"], left);
}

/// All files of a directory and its folders.
fn contents(data: &str) -> BTreeMap<PathBuf, Vec<u8>> {
    let content = |file: PathBuf| (file.clone(), fs::read(file).unwrap());
    files_in(Path::new(data)).into_iter().map(content).collect()
}

/// One that is alone goes on with what can be read before the damage.
#[tokio::test]
async fn one_that_is_alone_goes_on_with_what_can_be_read() {
    let mut cluster = Cluster::start(1).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    for item in 0..20 {
        assert_eq!(call(&cluster, 0, &["push", "1", &item.to_string()]).0, 0);
    }
    cluster.replicas[0].kill().await;
    let data = cluster.replicas[0].data.clone();
    let log = data.join(format!("log-{:020}", 2));
    let mut bytes = fs::read(&log).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&log, bytes).unwrap();
    cluster.replicas[0].start();
    assert_eq!(cluster.replicas[0].exit_code().await, Some(DAMAGED));

    let accepted = recover(&data);
    assert_eq!(accepted.exit, 0, "{accepted:?}");
    cluster.replicas[0].start();
    cluster.replicas[0].until(ServingStatus::Serving).await;
    let left = call(&cluster, 0, &["size", "1"]).1["result"]["size"].as_u64().unwrap();
    assert!((1..20).contains(&left), "{left} of 20 are left");
    for item in 0..left {
        assert_eq!(call(&cluster, 0, &["pop", "1"]).1["result"], json!({ "item": item }));
    }
    let sequence = call(&cluster, 0, &["push", "1", "99"]).1["sequence"].as_u64().unwrap();
    assert!(sequence > accepted.object()["sequence"].as_u64().unwrap(), "{sequence}");
}

/// Of what was handed out, the log's end is lost: it is handed out again, and workers of before cannot finish it.
#[tokio::test]
async fn leases_that_are_lost_are_never_given_out_again() {
    let mut cluster = Cluster::start(1).await;
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let items = vec![NewItem::default(); 40];
    let request =
        PushRequest { queue: "mail".to_owned(), items, request: None, ..Default::default() };
    client.push(request).await.unwrap();
    let receive = |max_items| ReceiveRequest {
        queues: vec!["mail".to_owned()],
        max_items,
        ..ReceiveRequest::default()
    };
    let mut before = Vec::new();
    for _ in 0..40 {
        before.extend(client.receive(receive(1)).await.unwrap().into_inner().items);
    }
    assert_eq!(before.len(), 40);
    cluster.replicas[0].kill().await;
    damage(&cluster, 0, 8);
    cluster.replicas[0].start();
    assert_eq!(cluster.replicas[0].exit_code().await, Some(DAMAGED));
    assert_eq!(recover(&cluster.replicas[0].data).exit, 0);
    cluster.replicas[0].start();
    cluster.replicas[0].until(ServingStatus::Serving).await;

    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let again = client.receive(receive(40)).await.unwrap().into_inner().items;
    assert!((1..40).contains(&again.len()), "{} are handed out again", again.len());
    let highest = before.last().unwrap().lease;
    assert!(again.iter().all(|item| item.lease > highest), "{again:?}");
    let leases = before.iter().map(|item| item.lease).collect();
    let acked = client
        .ack(AckRequest { leases, request: None, ..Default::default() })
        .await
        .unwrap()
        .into_inner();
    let again: BTreeSet<u64> = again.iter().map(|item| item.id).collect();
    let lost = before.iter().filter(|item| again.contains(&item.id)).map(|item| item.lease);
    assert_eq!(acked.lost, lost.collect::<Vec<_>>());
}

/// The emptied disks know nothing of the first loss, and the clock has hardly moved since.
#[tokio::test]
async fn leases_are_not_given_out_again_after_two_losses_in_a_row() {
    async fn hand_out(cluster: &Cluster, id: usize) -> (u64, u64) {
        let mut client = QueuesClient::new(cluster.replicas[id].channel().await);
        let (queue, items) = ("mail".to_owned(), vec![NewItem::default()]);
        let queues = vec![queue.clone()];
        let pushed = client.push(PushRequest { queue, items, ..Default::default() }).await.unwrap();
        let request = ReceiveRequest { queues, max_items: 1, ..Default::default() };
        // A loss can take a receive and leave its push, so this can be an earlier job.
        let item = client.receive(request).await.unwrap().into_inner().items.remove(0);
        (pushed.into_inner().ids[0], item.lease)
    }
    let mut cluster = Cluster::start(3).await;
    let mut given = vec![hand_out(&cluster, 0).await];
    for _ in 0..2 {
        cluster.replicas[0].kill().await;
        until_status(&cluster, "two serving", |replicas| serving(replicas) == 2);
        given.push(hand_out(&cluster, 1).await);
        for id in [1, 2] {
            cluster.replicas[id].kill().await;
            fs::remove_dir_all(&cluster.replicas[id].data).unwrap();
        }
        cluster.start_all();
        until_status(&cluster, "two that recover", |replicas| {
            (1..3).all(|id| replicas[id]["status"] == "recovering")
        });
        cluster.replicas[1].kill().await;
        assert_eq!(recover(&cluster.replicas[1].data).exit, 0);
        cluster.replicas[1].start();
        until_status(&cluster, "all serving", |replicas| serving(replicas) == 3);
        given.push(hand_out(&cluster, 0).await);
    }
    assert!(given.is_sorted_by(|one, next| one.0 < next.0 && one.1 < next.1), "{given:?}");
}

/// What cannot be read at all is no reason not to go on without it, where an operator says so.
#[tokio::test]
async fn one_that_is_alone_goes_on_without_what_cannot_be_read() {
    let mut cluster = Cluster::start(1).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    cluster.replicas[0].kill().await;
    let data = cluster.replicas[0].data.clone();
    let log = data.join(format!("log-{:020}", 1));
    fs::remove_file(&log).unwrap();
    std::os::unix::fs::symlink("/proc/self/mem", &log).unwrap();
    for _ in 0..2 {
        cluster.replicas[0].start();
        assert_eq!(cluster.replicas[0].exit_code().await, Some(DAMAGED));
    }
    let accepted = recover(&data);
    assert_eq!((accepted.exit, accepted.object()["sequence"].clone()), (0, json!(0)));
    cluster.replicas[0].start();
    cluster.replicas[0].until(ServingStatus::Serving).await;
    assert_eq!(call(&cluster, 0, &["id", "7"]).1["result"], json!({ "queue_id": -1 }));
}

/// A log whose beginning is gone is none that was never begun: it takes an operator's word, and he is not told that there is
/// nothing to lose.
#[tokio::test]
async fn one_that_is_alone_and_lost_its_logs_beginning_is_not_new() {
    for left in [None, Some(0), Some(40)] {
        let mut cluster = Cluster::start(1).await;
        assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
        cluster.replicas[0].kill().await;
        let data = cluster.replicas[0].data.clone();
        let log = data.join(format!("log-{:020}", 1));
        match left {
            None => fs::remove_file(&log).unwrap(),
            Some(length) => {
                fs::File::options().write(true).open(&log).unwrap().set_len(length).unwrap()
            }
        }
        cluster.replicas[0].start();
        assert_eq!(cluster.replicas[0].exit_code().await, Some(DAMAGED), "{left:?} bytes are left");
        let accepted = recover(&data);
        assert_eq!((accepted.exit, accepted.object()["sequence"].clone()), (0, json!(0)));
        cluster.replicas[0].start();
        cluster.replicas[0].until(ServingStatus::Serving).await;
    }
}

/// A damaged log is set aside file by file. Where that was cut short, what can be read of it is no less.
#[tokio::test]
async fn what_was_set_aside_in_part_is_read_as_one_log() {
    let settings = [("FTQUEUE_SEGMENT_LENGTH", "65536")];
    let mut cluster = Cluster::start_with(1, &settings).await;
    let data = cluster.replicas[0].data.clone();
    let named = |kind: &str| {
        let names = fs::read_dir(&data).unwrap().map(|file| file.unwrap().file_name());
        let names = names.map(|name| name.into_string().unwrap());
        let mut names: Vec<_> =
            names.filter(|name| name.starts_with(kind) && !name.ends_with(".new")).collect();
        names.sort();
        names
    };
    let load =
        ["bench", "--endpoints", &endpoints(&cluster), "--duration", "500ms", "--warmup", "0s"];
    // The segments that count: those from the newest snapshot on.
    let segments = || {
        let snapshot = named("snapshot-").pop()?.replace("snapshot-", "log-");
        Some(named("log-").into_iter().filter(|name| *name >= snapshot).collect::<Vec<_>>())
    };
    let mut rounds = 0;
    let first = loop {
        // A round is at least a segment of work, however long that takes.
        let last = named("log-").pop();
        let grew = (0..600).any(|_| {
            let ran = run(&load);
            assert_eq!(ran.exit, 0, "{ran:?}");
            named("log-").pop() != last
        });
        assert!(grew, "the log does not grow");
        cluster.replicas[0].kill().await;
        match segments().as_deref() {
            Some([first, _, _, ..]) => break first.clone(),
            _ => assert!(
                rounds < 50,
                "no snapshot with two whole segments after it: {:?}",
                named("")
            ),
        }
        rounds += 1;
        cluster.replicas[0].start_with(&settings);
        cluster.replicas[0].until(ServingStatus::Serving).await;
    };
    let last = data.join(named("log-").last().unwrap());
    let mut bytes = fs::read(&last).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&last, bytes).unwrap();

    let in_part = tempfile::tempdir().unwrap();
    copy_folder(&data, in_part.path());
    for marker in ["not-to-be-trusted", "setting-aside"] {
        fs::write(in_part.path().join(marker), "").unwrap();
    }
    fs::rename(in_part.path().join(&first), in_part.path().join(format!("lost-{first}"))).unwrap();
    let (whole, in_part) = (recover(&data), recover(in_part.path()));
    assert_eq!((whole.exit, in_part.exit), (0, 0), "{whole:?} {in_part:?}");
    assert_eq!(whole.object(), in_part.object());
}

/// Acks that run ahead of the disk are no reason to distrust one that has no entry yet.
#[tokio::test]
async fn a_first_start_in_pieces_with_async_durability() {
    let settings = [("FTQUEUE_DURABILITY", "async")];
    let mut cluster = Cluster::start_some(3, &[]);
    for _ in 0..2 {
        cluster.replicas[0].start_with(&settings);
        cluster.replicas[0].until(ServingStatus::NotServing).await;
        cluster.replicas[0].kill().await;
    }
    cluster.start_all_with(&settings);
    for replica in &cluster.replicas {
        replica.until(ServingStatus::Serving).await;
    }
}

/// Each loss is one of what there was then: nothing older takes its place.
#[tokio::test]
async fn one_disk_is_lost_after_another_and_then_all() {
    let settings = [("FTQUEUE_DURABILITY", "async")];
    let mut cluster = Cluster::start_with(3, &settings).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    for id in cluster.all() {
        cluster.replicas[id].kill().await;
        cluster.replicas[id].start_with(&settings);
        let (exit, _) = until_status(&cluster, "all serving", |replicas| serving(replicas) == 3);
        assert_eq!(exit, 0);
        assert_eq!(call(&cluster, id, &["push", "1", "5"]).0, 0);
    }
    cluster.kill_all().await;
    cluster.start_all_with(&settings);
    until_status(&cluster, "three that recover", |replicas| {
        (0..3).all(|id| replicas[id]["status"] == "recovering")
    });
    cluster.kill_all().await;
    // The processes were killed, not the machines: the files have all.
    for id in [0, 1] {
        assert_eq!(recover(&cluster.replicas[id].data).exit, 0);
    }
    cluster.start_all_with(&settings);
    let (exit, _) = until_status(&cluster, "all serving", |replicas| serving(replicas) == 3);
    assert_eq!(exit, 0);
    for id in cluster.all() {
        assert_eq!(call(&cluster, id, &["size", "1"]).1["result"], json!({ "size": 3 }));
    }
}

/// The file with the replica's id and incarnation is gone, and the log is sound: an operator who says whose it is
/// gets it back, and is told that nothing was lost.
#[tokio::test]
async fn a_directory_that_does_not_say_whose_it_is() {
    let mut cluster = Cluster::start(1).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    cluster.replicas[0].kill().await;
    let data = cluster.replicas[0].data.clone();
    let file = data.join("incarnation");
    let told = |name: &str| {
        let data = data.to_str().unwrap();
        let whose = ["--id", "0", "--cluster-name", name];
        run(&[&["recover", "--accept-loss", "--json", "--data", data], &whose[..]].concat())
    };
    let before = fs::read(&file).unwrap();
    assert_eq!((told("ftqueue").exit, fs::read(&file).unwrap()), (REFUSED, before), "it is sound");

    fs::remove_file(&file).unwrap();
    cluster.replicas[0].start();
    assert_eq!(cluster.replicas[0].exit_code().await, Some(DAMAGED));
    let unknown = recover(&data);
    let why = unknown.object()["error"].as_str().unwrap().to_owned();
    assert_eq!(unknown.exit, UNREADABLE, "{why}");
    assert!(why.contains("it is missing") && why.contains("--id and --cluster-name"), "{why}");
    assert_eq!((told("another").exit, file.exists()), (UNREADABLE, false));

    let written = told("ftqueue");
    let expected = json!({ "replica": 0, "cluster": "ftqueue", "lost": false });
    assert_eq!((written.exit, written.object()), (0, expected));
    cluster.replicas[0].start();
    cluster.replicas[0].until(ServingStatus::Serving).await;
    assert_eq!(call(&cluster, 0, &["id", "7"]).1["result"], json!({ "queue_id": 1 }));
}
