//! A planted panic stops the replicas, and the commands of docs/operations/crash-loops.md bring the jobs back.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{DeleteQueueRequest, NewItem, PushRequest, ReceiveRequest};
use tonic::transport::Channel;

use crate::cluster::Cluster;
use crate::pool::Pool;
use crate::tool::{Ran, endpoints, run, until};

const MANUAL: &str = include_str!("../../../docs/operations/crash-loops.md");
const PANICKED: i32 = 101;

type Client = QueuesClient<Channel>;

/// Three machines with a bug, of which so many serve. They make snapshots and files of bodies early.
async fn with_bug(bug: &'static str, replicas: usize) -> Pool {
    let settings = vec![
        ("FTQ_PLANTED_PANIC", bug),
        ("FTQUEUE_MEMORY", "128MiB"),
        ("FTQUEUE_SEGMENT_LENGTH", "1000000"),
    ];
    Pool { settings, ..Pool::of(3) }.begin(replicas).await
}

async fn client(cluster: &Cluster, id: usize) -> Client {
    QueuesClient::new(cluster.replicas[id].channel().await)
}

async fn push(client: &mut Client, queue: &str, body: &[u8]) {
    let items = vec![NewItem { body: body.to_vec().into(), ..Default::default() }];
    client.push(PushRequest { queue: queue.into(), items, ..Default::default() }).await.unwrap();
}

/// The body of the next job, which is leased for so many seconds.
async fn receive(client: &mut Client, queue: &str, seconds: u64) -> Option<Vec<u8>> {
    let lease_duration = Duration::from_secs(seconds).try_into().ok();
    let request = ReceiveRequest {
        queues: vec![queue.into()],
        max_items: 1,
        lease_duration,
        ..Default::default()
    };
    Some(client.receive(request).await.ok()?.into_inner().items.pop()?.body.to_vec())
}

/// Waits for a panic among these replicas, and ends the others. Gives the log of the one that panicked.
async fn crash(cluster: &mut Cluster, running: &[usize]) -> String {
    let mut first = None;
    until("a replica ends", || {
        first = running.iter().copied().find(|id| cluster.replicas[*id].ended().is_some());
        first.is_some()
    })
    .await;
    for id in running {
        let replica = &mut cluster.replicas[*id];
        if replica.ended().is_none() {
            replica.signal(rustix::process::Signal::KILL);
        }
        assert!(replica.exit_code().await == Some(PANICKED) || first != Some(*id));
    }
    cluster.replicas[first.unwrap()].log()
}

/// The last value of a field in a log.
fn field<'a>(log: &'a str, name: &str) -> &'a str {
    let (_, rest) = log.rsplit_once(&format!(" {name}=")).expect(name);
    rest.split_whitespace().next().unwrap()
}

/// Runs a command of the manual, with other values in the place of its examples.
fn follow(command: &str, values: &[(&str, &str)]) -> Ran {
    let mut lines = MANUAL.lines().filter_map(|line| line.trim().strip_prefix("ftqueue "));
    let mut line = lines.find(|line| line.starts_with(command)).unwrap().to_owned();
    for (example, value) in values {
        assert!(line.contains(example), "{example}");
        line = line.replace(example, value);
    }
    run(&Vec::from_iter(line.split_whitespace()))
}

fn file_of(cluster: &Cluster) -> String {
    cluster.replicas[0].data.with_file_name("rescue").display().to_string()
}

fn back_up(old: &Cluster, from: &[usize], flags: &str) -> Ran {
    let from = Vec::from_iter(from.iter().map(|id| old.replicas[*id].data.to_str().unwrap()));
    let (file, from) = (file_of(old), from.join(" "));
    follow(
        "backup",
        &[("rescue.backup", &file), ("old/r0 old/r1 old/r2", &from), ("--before 5120:3", flags)],
    )
}

/// A new cluster from the last backup, with its queues resumed. It has the same bug.
async fn restore(old: &Pool, replicas: usize) -> Pool {
    let settings = [&old.settings[..], &[("FTQUEUE_CLUSTER_NAME", "rescued")]].concat();
    let new = Pool { settings, ..Pool::of(replicas) };
    for replica in &new.cluster.replicas {
        let own = format!("--id {} --data {}", replica.id, replica.data.display());
        let ran = follow(
            "restore",
            &[("rescue.backup", &file_of(&old.cluster)), ("--id 0 --data new/r0", &own)],
        );
        assert_eq!((ran.exit, &*ran.err), (0, ""));
    }
    let new = new.begin(replicas).await;
    let ran = run(&["resume", "--restored", "--endpoints", &endpoints(&new.cluster)]);
    assert_eq!(ran.exit, 0, "{ran:?}");
    new
}

fn files_in(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files_in(&entry.unwrap().path())).collect(),
        Err(_) => [(path.to_owned(), fs::read(path).unwrap())].into(),
    }
}

#[tokio::test]
async fn every_answered_call_survives_a_panic_while_one_replica_is_behind() {
    let mut old = with_bug("receive poison", 3).await;
    let mut caller = client(&old.cluster, 1).await;
    let bodies = Vec::from_iter((0..40).map(|it| vec![it; [10, 300_000][usize::from(it % 2)]]));
    for (number, body) in bodies.iter().enumerate() {
        if number == 5 {
            old.cluster.replicas[0].kill().await;
        }
        push(&mut caller, "mail", body).await;
    }
    push(&mut caller, "poison", b"x").await;
    let running = back_up(&old.cluster, &[0, 1], "");
    assert!(running.exit == 3 && running.err.contains("stop its replica"), "{running:?}");

    tokio::spawn(async move { receive(&mut caller, "poison", 600).await });
    let log = crash(&mut old.cluster, &[1, 2]).await;
    assert_eq!(["cause", "queue"].map(|name| field(&log, name)), ["call", "poison"]);
    old.start(&[1, 2], &[0, 1, 2], false);
    let again = crash(&mut old.cluster, &[1, 2]).await;
    assert_eq!(field(&again, "operation"), field(&log, "operation"));

    let before = format!("--before {}", field(&log, "operation"));
    let files = || Vec::from_iter(old.cluster.replicas.iter().map(|it| files_in(&it.data)));
    let untouched = files();
    // This program lacks the bug, like a mended release.
    let uncut = back_up(&old.cluster, &[0, 1], "");
    assert!(uncut.exit == 0 && uncut.out.contains("omits    nothing"), "{uncut:?}");
    let few = back_up(&old.cluster, &[0], &format!("{before} --force"));
    assert!(few.exit == 0 && few.err.contains("answered calls can be missing"), "{few:?}");
    let made = back_up(&old.cluster, &[0, 2], &format!("{before} --force"));
    assert!(made.exit == 0 && made.err.is_empty() && made.out.ends_with(": calls 1\n"), "{made:?}");
    assert!(files() == untouched);

    let new = restore(&old, 3).await;
    let mut worker = client(&new.cluster, 0).await;
    for body in bodies.into_iter().map(Some).chain([None]) {
        assert!(receive(&mut worker, "mail", 600).await == body);
    }
}

/// `ftqueue backup -` from the only replica, by a program that has the bug too.
fn stream_with_bug(old: &Pool) -> std::process::Output {
    let mut command = crate::cluster::ftqueue();
    command.args(["backup", "-", "--from"]).arg(&old.cluster.replicas[0].data);
    command.envs([old.settings[0]]).stdout(fs::File::create(file_of(&old.cluster)).unwrap());
    command.output().unwrap()
}

#[tokio::test]
async fn a_queue_whose_timer_panics_can_be_left_out() {
    let mut old = with_bug("tick poison", 1).await;
    let mut caller = client(&old.cluster, 0).await;
    push(&mut caller, "mail", b"kept").await;
    push(&mut caller, "poison", b"x").await;
    receive(&mut caller, "poison", 1).await;
    let log = crash(&mut old.cluster, &[0]).await;
    assert_eq!(field(&log, "cause"), "cluster");
    let before = format!("--before {}", field(&log, "operation"));
    let uncut = stream_with_bug(&old);
    assert!(
        uncut.status.code() == Some(3) && String::from_utf8_lossy(&uncut.stderr).contains(&before),
        "{uncut:?}"
    );

    let made = back_up(
        &old.cluster,
        &[0],
        &format!("{before} --force --without-queue {}", field(&log, "queue")),
    );
    assert!(made.out.ends_with("omits    queue poison: jobs 1\n"), "{made:?}");
    let new = restore(&old, 1).await;
    let mut worker = client(&new.cluster, 0).await;
    assert_eq!(receive(&mut worker, "mail", 1).await.unwrap(), b"kept");
    // That lease ends after the tick that panicked.
    let wait = Duration::from_secs(20).try_into().ok();
    let next = ReceiveRequest { queues: vec!["mail".into()], wait, ..Default::default() };
    assert_eq!(worker.receive(next).await.unwrap().into_inner().items.len(), 1);
}

#[tokio::test]
async fn a_panic_between_entries_loses_nothing() {
    let mut old = with_bug("free poison", 1).await;
    let mut caller = client(&old.cluster, 0).await;
    push(&mut caller, "poison", &[b'x'; 1_000]).await;
    push(&mut caller, "mail", b"kept").await;
    caller.delete_queue(DeleteQueueRequest { queue: "poison".into() }).await.ok();
    let log = crash(&mut old.cluster, &[0]).await;
    assert!(field(&log, "after_entry").parse::<u64>().unwrap() > 3);
    assert!(stream_with_bug(&old).status.success());
    let new = restore(&old, 1).await;
    let mut worker = client(&new.cluster, 0).await;
    assert_eq!(receive(&mut worker, "poison", 600).await, None);
    assert_eq!(receive(&mut worker, "mail", 600).await.unwrap(), b"kept");
}

#[tokio::test]
async fn the_majority_is_that_of_the_latest_list_of_replicas() {
    let mut old = with_bug("", 1).await;
    push(&mut client(&old.cluster, 0).await, "mail", b"before").await;
    old.start(&[1, 2], &[0, 1, 2], true);
    old.set(&[0], &[0, 1, 2]).await;
    old.until_serving(&[0, 1, 2]).await;
    push(&mut client(&old.cluster, 0).await, "mail", b"after").await;
    old.cluster.kill_all().await;
    assert_eq!(back_up(&old.cluster, &[0], "--json").object()["majority"], false);
    for from in [[1, 2], [0, 2]] {
        let made = back_up(&old.cluster, &from, "--json --force").object();
        assert!(made["majority"] == true && made["items"] == 2, "{made}");
    }
}
