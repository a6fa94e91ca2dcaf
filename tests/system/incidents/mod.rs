//! The tools for an incident, on real processes: the journal, filters, and actions on many items.

mod bulk;
mod changes;
mod damage;
mod events;
mod exports;
mod filters;
mod findings;
mod imported_events;
mod imports;
mod journal;
mod keys;
mod letters;
mod metrics;
mod moves;
mod names;
mod prefixes;
mod purges;
mod schedules;
mod search;
mod stories;
mod task_figures;
mod tracebacks;
mod usage;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ftqueue::testing::proto::monitor_client::MonitorClient;
use ftqueue::testing::proto::{ListEventsRequest, ListEventsResponse};
use ftqueue::{Client, ClientOptions, Job, NewJob, ReceiveOptions, Release};
use rustix::process::Signal;
use serde_json::Value;

use crate::cluster::work::{Running, command, json, ok, run};
use crate::cluster::{Cluster, LIMIT};

/// For tests that end no process by force, and need no sync.
pub(crate) const QUICK: (&str, &str) = ("FTQUEUE_DURABILITY", "async");

/// A client of all replicas.
pub(crate) fn client_of(cluster: &Cluster) -> Client {
    crate::secure::site::client(cluster, ClientOptions::default())
}

/// Pushes any number of jobs.
async fn send(client: &Client, queue: &str, jobs: impl IntoIterator<Item = NewJob>) {
    for batch in Vec::from_iter(jobs).chunks(100) {
        client.send_jobs(queue, batch.to_vec()).await.unwrap();
    }
}

/// Hands exactly so many jobs to a worker, for an hour.
pub(crate) async fn take(client: &Client, queue: &str, worker: &str, count: u32) -> Vec<Job> {
    let options = ReceiveOptions::default().lease(Duration::from_secs(3_600)).wait(LIMIT / 2);
    let options = options.worker(worker).max_items(count);
    let jobs = client.receive_jobs(&[queue], options).await.unwrap().answer.jobs;
    assert_eq!(jobs.len(), count as usize);
    jobs
}

pub(crate) fn leases(jobs: &[Job]) -> Vec<u64> {
    jobs.iter().map(|job| job.lease).collect()
}

/// Makes the next so many jobs dead.
pub(crate) async fn bury(client: &Client, queue: &str, count: u32, error: &str) {
    let held = leases(&take(client, queue, "w", count).await);
    client.release(&held, Release::failed(error).dead()).await.unwrap();
}

/// What a command that succeeds prints, and what it says besides.
pub(crate) fn said(cluster: &Cluster, line: &str) -> (String, String) {
    let (exit, out, err) = run(cluster, &crate::tool::words(line));
    assert_eq!(exit, 0, "{line}: {err}");
    (out, err)
}

/// The bodies of the items that `peek` finds with these arguments.
pub(crate) fn bodies(cluster: &Cluster, arguments: &str) -> Value {
    each(&json(cluster, &crate::tool::words(&format!("peek {arguments}"))), "body")
}

/// One field of each record, as an array.
fn each(records: &[Value], field: &str) -> Value {
    records.iter().map(|record| record[field].clone()).collect()
}

/// The ids of the items that `peek` finds in `q`.
fn peek(cluster: &Cluster, filter: &[&str]) -> Value {
    each(&json(cluster, &[&["peek", "q", "--limit", "100000"], filter].concat()), "id")
}

/// What one replica's journal has of `q`, oldest first, once that replica has executed all earlier calls.
async fn journal_of(cluster: &Cluster, id: usize) -> ListEventsResponse {
    let replica = &cluster.replicas[id];
    let own = Client::new([replica.grpc.into()], ClientOptions::default().timeout(LIMIT));
    own.describe_queues("", 1, None).await.unwrap();
    let request = ListEventsRequest {
        queue: "q".into(),
        oldest_first: true,
        page_size: 1_000,
        ..Default::default()
    };
    let mut monitor = MonitorClient::new(replica.channel().await);
    let page = monitor.list_events(request).await.unwrap().into_inner();
    assert_eq!(page.next_page_token, "");
    page
}

/// Each event as its kind and its item, such as `pushed 1`.
fn told(page: &ListEventsResponse) -> Vec<String> {
    page.events.iter().map(|event| format!("{} {}", event.kind, event.id)).collect()
}

/// Starts a replica, and waits until all serve.
async fn start(cluster: &mut Cluster, id: usize, settings: &[(&str, &str)]) {
    cluster.replicas[id].start_with(settings);
    assert!(cluster.all_serve().await, "another program has a port");
}

/// Milliseconds since 1970. Whatever happened before the call has an earlier time.
fn next_millisecond() -> u64 {
    let now = || u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis());
    let before = now().unwrap();
    crate::cluster::work::until("the clock moves", || now().unwrap() > before);
    before + 1
}
