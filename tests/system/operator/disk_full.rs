//! Disks without room: of one replica, and of all. Nothing that was answered is lost, and with room all goes on by
//! itself.

use ftqueue::testing::proto::QIdRequest;
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use tonic_health::pb::health_check_response::ServingStatus;

use crate::calls::Call;
use crate::cluster::{Cluster, Replica};
use crate::load::{Load, now};
use crate::support::skip::skip;
use crate::tmpfs::Tmpfs;
use crate::tool::{call, call_within, endpoints, run, serving, status, until_status, wait_for};

const SIZE: usize = 3;

/// How large a small disk is. Something else must fill it: a replica compacts its log before a load can.
const SMALL: &str = "400k";

/// A cluster of which some replicas have a small disk of their own, by their ids.
struct Small {
    cluster: Cluster,
    // After the cluster: under a running replica they cannot go.
    disks: Vec<Option<Tmpfs>>,
    _directory: TempDir,
}

impl Small {
    /// None where nothing can be mounted, which is said.
    async fn start(with_small_disks: &[usize]) -> Option<Self> {
        Self::start_and_place(with_small_disks, |_, _| {}).await
    }

    /// The same, with the replicas' logs on their small disks, beside their data.
    async fn start_with_logs(with_small_disks: &[usize]) -> Option<Self> {
        Self::start_and_place(with_small_disks, |replica, disk| {
            replica.log_file = disk.root().join("log");
        })
        .await
    }

    async fn start_and_place(
        with_small_disks: &[usize],
        place: impl Fn(&mut Replica, &Tmpfs),
    ) -> Option<Self> {
        for _ in 0..5 {
            let directory = tempfile::tempdir().unwrap();
            let mut disks: Vec<Option<Tmpfs>> = (0..SIZE).map(|_| None).collect();
            for &id in with_small_disks {
                match Tmpfs::mount(&directory.path().join(format!("disk{id}")), SMALL) {
                    Ok(disk) => disks[id] = Some(disk),
                    Err(why) => {
                        skip(&format!("no small disk can be mounted here: {why}"));
                        return None;
                    }
                }
            }
            let mut cluster = Cluster::start_some(SIZE, &[]);
            for (replica, disk) in cluster.replicas.iter_mut().zip(&disks) {
                if let Some(disk) = disk {
                    replica.data = disk.root().join("data");
                    place(replica, disk);
                }
                replica.start();
            }
            if cluster.all_serve().await {
                return Some(Self { cluster, disks, _directory: directory });
            }
        }
        panic!("ports were taken again and again");
    }

    fn disks(&self) -> impl Iterator<Item = &Tmpfs> {
        self.disks.iter().flatten()
    }
}

fn was_full(call: &Call) -> bool {
    call.error.as_ref().is_some_and(|error| error.reason == "STORAGE_FULL")
}

/// Waits until so many replicas have refused reads and changes for want of room.
async fn refuse(load: &mut Load, replicas: usize, since: u64) {
    load.works_until(&format!("{replicas} refuse reads and changes"), since, |calls| {
        let refuses = |id: &usize| {
            let mut refused = calls.iter().filter(|call| call.replica == *id && was_full(call));
            refused.clone().any(Call::is_read) && refused.any(|call| !call.is_read())
        };
        (0..SIZE).filter(refuses).count() >= replicas
    })
    .await;
}

/// What was refused says that it was not executed.
fn refusals_are_plain(calls: &[Call]) {
    assert!(calls.iter().any(was_full));
    for call in calls.iter().filter(|call| was_full(call)) {
        let error = call.error.as_ref().unwrap();
        assert_eq!(
            (error.code.as_str(), error.outcome.as_str()),
            ("RESOURCE_EXHAUSTED", "not_executed"),
            "{call:?}"
        );
    }
}

/// Calls a replica whose disk has been filled until it says so: the end of its log's last page is free still.
fn until_refused(cluster: &Cluster, id: usize) {
    let refused = wait_for("a refusal for want of room", || {
        // A read takes room, too: it has a place in the order.
        let (exit, answer) = call_within("300ms", cluster, id, &["size", "1"]);
        let error = &answer["error"];
        // Without a majority that has room nothing is answered.
        let goes_on = error.is_null() || error["code"] == "DEADLINE_EXCEEDED";
        assert!(goes_on || error["reason"] == "STORAGE_FULL", "{answer}");
        if goes_on { Err(answer) } else { Ok((exit, answer)) }
    });
    let error = &refused.1["error"];
    assert_eq!(error["code"], "RESOURCE_EXHAUSTED");
    // A try before it may have come to no answer.
    let outcome = (refused.0, error["outcome"].as_str());
    assert!([(1, Some("not_executed")), (5, Some("unknown"))].contains(&outcome), "{outcome:?}");
}

/// Pushes an item that one replica has to answer for.
fn push(cluster: &Cluster, id: usize, item: i64) {
    let (exit, answer) = call(cluster, id, &["push", "1", &item.to_string()]);
    assert_eq!(exit, 0, "{answer}");
}

/// Pops what was pushed, from 1, and no more.
fn pop_all(cluster: &Cluster, id: usize, pushed: i64) {
    for item in 1..=pushed {
        let (exit, answer) = call(cluster, id, &["pop", "1"]);
        assert_eq!((exit, &answer["result"]), (0, &json!({ "item": item })), "{answer}");
    }
    assert_eq!(call(cluster, id, &["pop", "1"]).1["result"], json!({ "empty": true }));
}

/// Whoever asks a replica without room is told so; the others go on without its acks.
#[tokio::test]
async fn one_without_room_refuses_and_the_others_go_on() {
    let Some(mut small) = Small::start(&[1]).await else { return };
    let (cluster, disk) = (&mut small.cluster, small.disks[1].as_ref().unwrap());
    assert_eq!(call(cluster, 1, &["create", "7"]).0, 0);
    push(cluster, 1, 1);
    disk.fill();
    until_refused(cluster, 1);
    let (exit, answer) = call(cluster, 1, &["push", "1", "-1"]);
    assert_eq!((exit, &answer["error"]["reason"]), (1, &json!("STORAGE_FULL")), "{answer}");
    cluster.replicas[1].until(ServingStatus::NotServing).await;
    let (exit, _) = until_status(cluster, "a replica without room that says so", |replicas| {
        serving(replicas) == 2 && replicas[1]["reason"] == "STORAGE_FULL"
    });
    assert_eq!(exit, 0, "a majority serves");
    let ran = run(&["status", "--endpoints", &endpoints(cluster)]);
    let told = "The disk of replica 1 is full; calls go on. Free space on it";
    assert!(ran.out.starts_with(told), "{}", ran.out);
    // It can step aside before a write fails.
    cluster.replicas[1].until_logged("the disk is nearly full");
    (2..=5).for_each(|item| push(cluster, if item % 2 == 0 { 0 } else { 2 }, item));

    // With room it goes on in the same incarnation.
    disk.make_space();
    cluster.replicas[1].until(ServingStatus::Serving).await;
    cluster.replicas[1].until_logged("the disk is no longer nearly full");
    push(cluster, 1, 6);

    // It starts without room, and waits for some.
    disk.fill();
    until_refused(cluster, 1);
    cluster.replicas[1].signal(Signal::TERM);
    assert_eq!(cluster.replicas[1].exit_code().await, Some(0));
    push(cluster, 0, 7);
    cluster.replicas[1].start();
    until_status(cluster, "a start without room", |all| all[1]["reason"] == "STORAGE_FULL");
    disk.make_space();
    cluster.replicas[1].until(ServingStatus::Serving).await;
    pop_all(cluster, 1, 7);
}

/// Nobody has room, not for a line of the log either: nobody answers anything, each says why, and with room all go on
/// in the same incarnations.
#[tokio::test]
async fn none_has_space() {
    let Some(small) = Small::start_with_logs(&[0, 1, 2]).await else { return };
    let cluster = &small.cluster;
    assert_eq!(call(cluster, 0, &["create", "7"]).0, 0);
    (1..=3).for_each(|item| push(cluster, 0, item));
    let incarnations = |replicas: &Value| {
        let replicas = replicas.as_array().unwrap().iter();
        replicas.map(|one| one["incarnation"].clone()).collect::<Vec<_>>()
    };
    let (_, before) = until_status(cluster, "all serving", |replicas| serving(replicas) == SIZE);
    for (disk, replica) in small.disks().zip(&cluster.replicas) {
        disk.fill();
        disk.fill_last_page(&replica.log_file);
    }
    // Reads go on until they have filled the last page of two logs. The third replica then need not write any more, and may
    // not find out that it has no room.
    let is_full = |all: &Value, id: usize| all["replicas"][id]["why_not"] == "its disk is full";
    let (exit, all) = wait_for("three that say why they do not serve", || {
        for id in cluster.all() {
            call_within("300ms", cluster, id, &["size", "1"]);
        }
        let (exit, all) = status(cluster);
        let full = (0..SIZE).filter(|id| is_full(&all, *id)).count();
        let says_why = |id: usize| {
            let reason = &all["replicas"][id]["reason"];
            reason == "STORAGE_FULL" || reason == "NO_MAJORITY"
        };
        if full >= 2 && (0..SIZE).all(says_why) { Ok((exit, all)) } else { Err(all) }
    });
    for id in cluster.all() {
        // On a busy machine, the command's last try can run into its timeout.
        let (exit, answer) = wait_for("an answer", || {
            let (exit, answer) = call_within("1s", cluster, id, &["push", "1", "-1"]);
            if answer["error"]["reason"] == "NO_ANSWER" { Err(answer) } else { Ok((exit, answer)) }
        });
        let reason = answer["error"]["reason"].as_str().unwrap();
        let plain = reason == "STORAGE_FULL" || !is_full(&all, id) && reason == "NO_MAJORITY";
        assert!(exit == 1 && plain, "{answer}");
    }
    assert_eq!((exit, &all["majority_serves"]), (1, &json!(false)));
    small.disks().for_each(Tmpfs::make_space);
    let (exit, after) = until_status(cluster, "all serving", |all| serving(all) == SIZE);
    assert_eq!((exit, incarnations(&after["replicas"])), (0, incarnations(&before["replicas"])));
    pop_all(cluster, 2, 3);
}

/// One disk fills under load. The others leave that replica behind when they must, and take it in again.
#[tokio::test]
async fn one_disk_fills_under_load() {
    // The others are in memory, too: how soon it is full is not a matter of how slow this machine's disk is.
    let Some(small) = Small::start(&[0, 1, 2]).await else { return };
    small.disks().take(2).for_each(|disk| disk.grow("400m"));
    let since = now();
    let cluster = &small.cluster;
    let mut load = Load::start(cluster).await;
    small.disks().skip(2).for_each(Tmpfs::fill);
    refuse(&mut load, 1, since).await;
    // It learns nothing that it has no room for.
    let outside = |replicas: &Value| replicas[2]["view"].is_null();
    let (_, before) = until_status(cluster, "going on without it", outside);
    let delivered = |all: &Value, id: usize| all["replicas"][id]["delivered"].as_u64().unwrap();
    let far = |_: &[Call]| {
        status(cluster).1["replicas"][0]["delivered"].as_u64() > Some(delivered(&before, 0) + 4_000)
    };
    load.works_until("4,000 more entries", now(), far).await;
    let (_, after) = until_status(cluster, "going on for long", |replicas| {
        replicas[0]["delivered"].as_u64().unwrap() > delivered(&before, 0) + 4_000
    });
    assert!(outside(&after["replicas"]));
    // Nor is it asked again and again for a promise that it cannot give, which all would wait for.
    let round = |all: &Value| {
        let number = all["replicas"][0]["promised"].as_str().unwrap();
        number.split_once('.').unwrap().0.parse::<u64>().unwrap()
    };
    let (first, last) = (round(&before), round(&after));
    assert!(last <= first + 1, "{} views were proposed meanwhile", last - first);
    let learned = delivered(&after, 2) - delivered(&before, 2);
    assert!(learned < 2_000, "it holds {learned} more in memory");
    load.goes_on(&[0, 1]).await;
    small.disks().for_each(|disk| disk.grow("400m"));
    load.goes_on(&cluster.all()).await;
    let calls = load.end(cluster).await;
    refusals_are_plain(&calls.0);
}

/// All disks fill under load, and nothing is answered until a majority has room again.
#[tokio::test]
async fn all_disks_fill_under_load() {
    let Some(small) = Small::start(&[0, 1, 2]).await else { return };
    let cluster = &small.cluster;
    let since = now();
    let mut load = Load::start(cluster).await;
    small.disks().for_each(Tmpfs::fill);
    refuse(&mut load, 2, since).await;
    let (exit, _) = until_status(cluster, "a majority without room", |all| serving(all) < 2);
    assert_eq!(exit, 1);
    let disks: Vec<_> = small.disks().collect();
    // In another order than they are used in.
    disks[2].grow("400m");
    disks[0].grow("400m");
    load.goes_on(&[0, 2]).await;
    disks[1].grow("400m");
    load.goes_on(&cluster.all()).await;
    let calls = load.end(cluster).await;
    refusals_are_plain(&calls.0);
}

/// They are killed as full as they are: what was answered is there when they come back with room.
#[tokio::test]
async fn full_ones_are_killed() {
    let Some(mut small) = Small::start(&[0, 1, 2]).await else { return };
    let since = now();
    let mut load = Load::start(&small.cluster).await;
    small.disks().for_each(Tmpfs::fill);
    refuse(&mut load, 2, since).await;
    small.cluster.kill_all().await;
    small.disks().for_each(|disk| disk.grow("400m"));
    small.cluster.start_all();
    load.goes_on(&small.cluster.all()).await;
    let calls = load.end(&small.cluster).await;
    refusals_are_plain(&calls.0);
}

/// A disk has less room than the log takes before a snapshot is worth its while elsewhere. It is not filled by what nobody
/// needs any more.
#[tokio::test]
async fn a_small_disk_is_not_filled_by_the_logs_past() {
    const SEGMENT: u64 = 65_536;
    let directory = tempfile::tempdir().unwrap();
    let disk = match Tmpfs::mount(&directory.path().join("disk"), "240k") {
        Ok(disk) => disk,
        Err(why) => return skip(&format!("no small disk can be mounted here: {why}")),
    };
    let mut cluster = Cluster::start_some(1, &[]);
    let replica = &mut cluster.replicas[0];
    replica.data = disk.root().join("data");
    replica.start_with(&[("FTQUEUE_SEGMENT_LENGTH", &SEGMENT.to_string())]);
    assert!(cluster.all_serve().await, "a port was taken");
    let client = cluster.client(0).await;
    let segment = || {
        let files = std::fs::read_dir(&cluster.replicas[0].data).unwrap();
        let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
        let number = |name: String| name.strip_prefix("log-")?.parse::<u64>().ok();
        names.filter_map(number).max().unwrap()
    };
    let mut answered = 0;
    while segment() < 8 {
        // Each call takes at least a byte of the log, and has a deadline.
        assert!(answered < 8 * SEGMENT, "the log does not grow");
        let calls = (0..500).map(|label| {
            let mut client = client.clone();
            tokio::spawn(async move { client.q_id(QIdRequest { label }).await })
        });
        for call in calls.collect::<Vec<_>>() {
            call.await.unwrap().unwrap();
            answered += 1;
        }
    }
    assert!(!cluster.replicas[0].log().contains("the disk is full"));
    drop(cluster);
}
