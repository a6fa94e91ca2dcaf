//! A load that goes on through faults: `ftqueue bench`, followed by the history that it writes, which is checked at its
//! end.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::time::{Duration, Instant};

use ftqueue::testing::proto::QCreateRequest;
use rustix::process::{Pid, Signal, kill_process};
use rustix::time::{ClockId, clock_gettime};
use tempfile::TempDir;
use tonic_health::pb::health_check_response::ServingStatus;

use super::calls::{Call, Calls};
use super::cluster::{Cluster, LIMIT, ftqueue};
use super::process::Owned;
use super::tool::{Ran, run};

/// How many new calls a replica answers before it is said to go on: more than it can have had in flight, and more than
/// there are turns before that of any other member.
const ENOUGH: usize = 40;
/// How often a wait polls.
const POLL: Duration = Duration::from_millis(10);
/// How long a load may take to end: its last calls' timeouts, and what `--drain` takes.
const ENDS_WITHIN: Duration = Duration::from_secs(90);

/// Far more calls than it takes to fill the small disks and segments of the tests.
const PLENTY: usize = 1_000_000;

/// A load that goes on until it is told to end.
pub(crate) struct Load {
    bench: Owned,
    directory: TempDir,
    file: BufReader<File>,
    endpoints: Vec<String>,
    /// What was read of a line that is not whole yet.
    begun: String,
    calls: Calls,
}

impl Load {
    /// A load on all replicas, of which each has answered some of it.
    pub(crate) async fn start(cluster: &Cluster) -> Self {
        Self::start_with(cluster, &["--clients", "12"]).await
    }

    /// The same with further arguments for `bench`.
    pub(crate) async fn start_with(cluster: &Cluster, further: &[&str]) -> Self {
        let mut load = Self::begin(cluster, further);
        load.goes_on(&cluster.all()).await;
        load
    }

    /// A load on those replicas that run, now or later.
    pub(crate) fn begin(cluster: &Cluster, further: &[&str]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let history = directory.path().join("history.jsonl");
        // So that it is there to be opened; bench overwrites it.
        File::create(&history).unwrap();
        let endpoints: Vec<_> = cluster.replicas.iter().map(|one| one.grpc.to_string()).collect();
        let mut bench = ftqueue();
        bench.args(["bench", "--endpoints", &endpoints.join(","), "--duration", "24h"]);
        bench.args(["--warmup", "0s", "--timeout", "5s", "--queues", "4", "--drain", "--json"]);
        bench.args(["--mix", "push=40,pop=40,top=10,size=10", "--history"]).arg(&history);
        let bench = Owned(bench.args(further).spawn().unwrap());
        let file = BufReader::new(File::open(&history).unwrap());
        let calls = Calls::default();
        Self { bench, directory, file, endpoints, begun: String::new(), calls }
    }

    /// Waits until each of these replicas has answered enough calls that began after this one.
    pub(crate) async fn goes_on(&mut self, replicas: &[usize]) {
        self.one_goes_on(now(), &[replicas]).await;
    }

    /// Waits until all replicas of one of these sets have answered enough calls that began after a time.
    pub(crate) async fn one_goes_on(&mut self, since: u64, sets: &[&[usize]]) {
        let answered = |calls: &[Call], replica| {
            let new = |call: &&Call| call.replica == replica && call.invoked > since;
            calls.iter().rev().filter(new).filter(|call| call.succeeded()).count() >= ENOUGH
        };
        let all = |calls: &[Call], set: &[usize]| set.iter().all(|id| answered(calls, *id));
        let goes_on = |calls: &[Call]| sets.iter().any(|set| all(calls, set));
        self.wait_for(&format!("one of {sets:?} goes on"), since, goes_on).await;
    }

    /// Waits for something that takes an amount of work, such as a snapshot or a full disk, however slow the machine is.
    /// Fails if calls no longer succeed, or if plenty of them did not bring it about.
    pub(crate) async fn works_until(
        &mut self,
        what: &str,
        since: u64,
        come: impl Fn(&[Call]) -> bool,
    ) {
        let first = self.first_after(since);
        while !come(&self.calls.0[first..]) {
            assert!(self.calls.0.len() - first < PLENTY, "not within {PLENTY} calls: {what}");
            let latest = now();
            let is_progress = |call: &Call| call.invoked > latest && call.succeeded();
            self.wait_for(what, since, |calls| calls.iter().rev().any(is_progress) || come(calls))
                .await;
        }
    }

    /// Waits until the calls that began after `since` are as they should be.
    pub(crate) async fn wait_for(
        &mut self,
        what: &str,
        since: u64,
        come: impl Fn(&[Call]) -> bool,
    ) {
        self.wait_for_dyn(what, since, &come).await;
    }

    /// Not generic, so that it is compiled once.
    async fn wait_for_dyn(&mut self, what: &str, since: u64, come: &dyn Fn(&[Call]) -> bool) {
        let started = Instant::now();
        let first = self.first_after(since);
        loop {
            self.read();
            if come(&self.calls.0[first..]) {
                return;
            }
            let ended = self.bench.try_wait().unwrap();
            assert!(ended.is_none(), "the load ended: {ended:?}");
            if started.elapsed() > LIMIT {
                let last: Vec<_> = self.calls.0.iter().rev().take(8).collect();
                let status =
                    run(&["status", "--json", "--endpoints", &self.endpoints.join(",")]).out;
                panic!("not within {LIMIT:?}: {what}; the last calls: {last:#?}\n{status}");
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// From where on calls may be later than a time: they are in the order of their ends.
    fn first_after(&self, since: u64) -> usize {
        let known = &self.calls.0;
        known.iter().rposition(|call| call.returned.is_some_and(|at| at < since)).unwrap_or(0)
    }

    /// Reads what was written since the last time.
    fn read(&mut self) {
        while self.file.read_line(&mut self.begun).unwrap() > 0 && self.begun.ends_with('\n') {
            self.calls.0.push(Call::read(&self.begun, &self.endpoints));
            self.begun.clear();
        }
    }

    /// The calls so far.
    pub(crate) fn calls(&mut self) -> &Calls {
        self.read();
        &self.calls
    }

    /// Ends the load, pops its queues empty, checks its history and that all replicas are level, and gives its calls.
    pub(crate) async fn end(self, cluster: &Cluster) -> Calls {
        let calls = self.stop().await;
        level(cluster).await;
        calls
    }

    /// The same without a look at the replicas.
    pub(crate) async fn stop(mut self) -> Calls {
        kill_process(Pid::from_child(&self.bench), Signal::INT).unwrap();
        let told = Instant::now();
        let status = loop {
            if let Some(status) = self.bench.try_wait().unwrap() {
                break status;
            }
            assert!(told.elapsed() < ENDS_WITHIN, "the load does not end");
            tokio::time::sleep(POLL).await;
        };
        assert!(status.success(), "bench: {status}");
        self.read();
        check_history(&self.directory.path().join("history.jsonl"));
        std::mem::take(&mut self.calls)
    }
}

/// Checks a history that has all calls of its cluster.
pub(crate) fn check_history(history: &Path) {
    let Ran { exit, out, err } = run(&["check-history", history.to_str().unwrap()]);
    print!("{out}");
    if exit != 0 {
        let kept = std::env::temp_dir().join(format!("history-{}.jsonl", std::process::id()));
        std::fs::copy(history, &kept).unwrap();
        panic!("the history, kept as {}, is wrong: {out}{err}", kept.display());
    }
}

/// All replicas have one history, and none of them panicked.
async fn level(cluster: &Cluster) {
    let mut last = None;
    for (id, replica) in cluster.replicas.iter().enumerate() {
        replica.until(ServingStatus::Serving).await;
        let request = QCreateRequest { label: i64::MAX, request: None };
        let answer = cluster.client(id).await.q_create(request).await.unwrap().into_inner();
        let (queue, sequence) = *last.get_or_insert((answer.queue_id, answer.sequence - 1));
        assert_eq!(answer.queue_id, queue, "r{id} knows another queue");
        assert!(answer.sequence > sequence, "r{id} is behind: {answer:?}, {sequence} before");
        last = Some((queue, answer.sequence));
        assert!(!replica.log().contains("panicked at"), "r{id} panicked");
    }
}

/// The machine's monotonic clock, as histories have it.
pub(crate) fn now() -> u64 {
    let now = clock_gettime(ClockId::Monotonic);
    let (seconds, nanoseconds) = (u64::try_from(now.tv_sec), u64::try_from(now.tv_nsec));
    seconds.unwrap() * 1_000_000_000 + nanoseconds.unwrap()
}

/// Says a thing even where the output of tests that pass is not shown.
pub(crate) fn tell(what: &str) {
    // Not by a macro, whose output tests hold back.
    std::io::stderr().write_all(format!("{what}\n").as_bytes()).unwrap();
}
