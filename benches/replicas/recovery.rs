//! What it takes to make snapshots and to recover with many queued items.
//!
//! Three replicas as processes of this machine, with default settings. They are stopped, given logs that leave so many
//! items queued and are just short of calling for a snapshot, and started again. Told is, with clients at each replica, a
//! call at a time:
//!
//! - how long a start of all takes, from the log and later from the snapshot;
//! - the memory that an item takes: after a start from the log with the past entries that it reads, which others may ask
//!   for (128 MB at most), after a snapshot with what that took, and after a start from the snapshot;
//! - how long the slowest call took while all made a snapshot;
//! - how long one takes to be a member again that so many operations passed by, and one whose disk is lost; and the
//!   99th percentile of the others' calls before and meanwhile.

use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use ftqueue::testing::IntegerOp;
use ftqueue::testing::proto::QCreateRequest;
use tonic_health::pb::health_check_response::ServingStatus;

use crate::disk_watch::DiskWatch;
use crate::support::cluster::Cluster;
use crate::support::figures::ms;
use crate::support::long_log::{LongLog, payload, pushes_and_pops};
use crate::support::probe::Probe;

const SIZE: usize = 3;
/// How many clients each replica has; and how many while operations pass one by.
const CLIENTS: usize = 4;
const MANY_CLIENTS: usize = 128;
/// How many pushes an entry has.
const PUSHES: u64 = 100;
/// A snapshot is made once so many bytes of the log are whole; the log ends so much before.
const SNAPSHOT_AT: u64 = 256 << 20;
const SHORT: u64 = 1 << 20;
/// How long the load runs before something is done.
const STEADY: Duration = Duration::from_secs(10);

/// The resident memory of a replica's process in bytes.
fn memory(cluster: &Cluster, id: usize) -> u64 {
    cluster.replicas[id].memory("VmRSS")
}

/// How many bytes the log's files have.
fn log_length(folder: &Path) -> u64 {
    let files = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap());
    let segments = files.filter(|file| file.file_name().to_string_lossy().starts_with("log-"));
    segments.map(|file| file.metadata().unwrap().len()).sum()
}

/// Whether there is a snapshot.
fn has_snapshot(folder: &Path) -> bool {
    let mut files = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().file_name());
    files.any(|name| {
        let name = name.to_string_lossy().into_owned();
        name.starts_with("snapshot-") && !name.ends_with(".new")
    })
}

/// A number anywhere among those of 64 bits: what is alike takes less room. (The constant is the golden ratio's, which
/// leaves none out.)
fn scattered(number: u64) -> i64 {
    number.wrapping_mul(0x9e37_79b9_7f4a_7c15).cast_signed()
}

/// How long calls took between two points in time, and what the disk did meanwhile.
struct Watch {
    load: Probe,
    disk: DiskWatch,
}

impl Watch {
    async fn start(cluster: &Cluster) -> Self {
        Self { load: Probe::at(cluster, CLIENTS).await, disk: DiskWatch::start() }
    }

    fn told(&self, replicas: &[usize], from: Instant) -> String {
        let (took, sync) =
            (self.load.took(replicas, from), ms(self.disk.slowest(from, Instant::now())));
        let (calls, times) = (took.0.len(), took.spread());
        format!("{calls} calls, {times}; slowest sync of another file {sync:.1} ms")
    }
}

/// Gives a stopped replica a log that leaves so many items in one queue, and passes others through another.
fn fill(cluster: &Cluster, id: usize, (queue, other): (i64, i64), items: u64) {
    let mut log = LongLog::open(cluster, id);
    let push = |number: u64| IntegerOp::Push { queue, item: scattered(number) };
    for batch in 0..items / PUSHES / 1_000 {
        log.append((0..1_000).map(|entry| {
            let first = (batch * 1_000 + entry) * PUSHES;
            Bytes::from(payload((first..first + PUSHES).map(push)))
        }));
    }
    let others = Bytes::from(pushes_and_pops(other, 10));
    while log_length(&cluster.replicas[id].data) < SNAPSHOT_AT - SHORT {
        log.append((0..1_000).map(|_| others.clone()));
    }
}

/// Waits until a replica serves again; how long that took.
pub(crate) async fn serves(cluster: &Cluster, id: usize) -> Duration {
    let since = Instant::now();
    while cluster.replicas[id].health("").await != Some(ServingStatus::Serving) {
        assert!(since.elapsed() < Duration::from_secs(600), "r{id} does not come back");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    since.elapsed()
}

/// Starts all; how long until all serve.
async fn start_all(cluster: &mut Cluster) -> Duration {
    let since = Instant::now();
    cluster.start_all();
    for id in 0..SIZE {
        serves(cluster, id).await;
    }
    since.elapsed()
}

/// Starts a replica, and tells how long it takes to be a member again and what that costs the others.
async fn comes_back(cluster: &mut Cluster, id: usize, what: &str) {
    let others: Vec<_> = (0..SIZE).filter(|other| *other != id).collect();
    let watch = Watch::start(cluster).await;
    let from = Instant::now();
    tokio::time::sleep(STEADY).await;
    println!("{what}: the others before: {}", watch.told(&others, from));
    let from = Instant::now();
    cluster.replicas[id].start();
    let took = serves(cluster, id).await;
    println!("{what}: the others meanwhile: {}", watch.told(&others, from));
    println!("{what}: a member again after {:.1} s", took.as_secs_f64());
}

/// Tells what memory an item takes, by what the replicas have more than when they were empty.
fn tell_memory(cluster: &Cluster, empty: &[u64], items: u64) {
    for (id, empty) in empty.iter().enumerate() {
        let more = memory(cluster, id) - empty;
        println!(
            "r{id}: {} MB more than empty, {:.1} bytes an item",
            more >> 20,
            more as f64 / items as f64
        );
    }
}

pub(crate) async fn measure(items: u64, operations: usize) {
    let mut cluster = Cluster::start(SIZE).await;
    let empty: Vec<_> = (0..SIZE).map(|id| memory(&cluster, id)).collect();
    let mut client = cluster.client(0).await;
    let mut create = async |label| {
        let request = QCreateRequest { label, request: None };
        client.q_create(request).await.unwrap().into_inner().queue_id
    };
    let queues = (create(2).await, create(3).await);
    cluster.stop_all().await;
    (0..SIZE).for_each(|id| fill(&cluster, id, queues, items));

    let took = start_all(&mut cluster).await.as_secs_f64();
    println!("start of all from {} MB of log: {took:.1} s", SNAPSHOT_AT >> 20);
    tell_memory(&cluster, &empty, items);

    let watch = Watch::start(&cluster).await;
    let from = Instant::now();
    let all: Vec<_> = (0..SIZE).collect();
    while !all.iter().all(|id| has_snapshot(&cluster.replicas[*id].data)) {
        assert!(from.elapsed() < Duration::from_secs(600), "no snapshot is made");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let made = from.elapsed().as_secs_f64();
    println!("until all had a snapshot, {made:.1} s: {}", watch.told(&all, from));
    let from = Instant::now();
    tokio::time::sleep(STEADY).await;
    println!("after that: {}", watch.told(&all, from));
    drop(watch);
    tell_memory(&cluster, &empty, items);

    cluster.stop_all().await;
    let took = start_all(&mut cluster).await.as_secs_f64();
    println!("start of all from a snapshot of {items} items: {took:.1} s");
    tell_memory(&cluster, &empty, items);

    let away = SIZE - 1;
    cluster.replicas[away].kill().await;
    let load = Probe::at(&cluster, MANY_CLIENTS).await;
    while load.answers() < operations {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    drop(load);
    comes_back(&mut cluster, away, &format!("{operations} operations behind")).await;

    cluster.replicas[away].kill().await;
    std::fs::remove_dir_all(&cluster.replicas[away].data).unwrap();
    comes_back(&mut cluster, away, &format!("disk of {items} items lost")).await;
}
