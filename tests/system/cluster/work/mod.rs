//! The commands for work queues on real replicas, as scripts and people use them.

mod ages;
mod bench;
mod client;
mod failures;
mod imports;
mod input;
mod leases;
mod library;
mod options;
mod processes;
pub(crate) mod proxy;
mod rates;
mod releases;
mod schedules;
mod scripts;
mod suspects;
mod topics;

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use std::{fs, thread};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::cluster::{Cluster, LIMIT, ftqueue};
use crate::incidents::said;
use crate::support::process::{Owned, outcome};
use crate::tool::{endpoints, wait_for};

/// `ftqueue`, for this cluster.
pub(crate) fn command(cluster: &Cluster, words: &[&str]) -> Command {
    let mut command = ftqueue();
    command.args(words).env("FTQUEUE_ENDPOINTS", endpoints(cluster));
    command.env("FTQUEUE_TIMEOUT", "30s").stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Runs a command to its end: exit code, standard output, standard error.
pub(crate) fn run(cluster: &Cluster, words: &[&str]) -> (i32, String, String) {
    outcome(&command(cluster, words).output().unwrap())
}

/// Runs a command that succeeds without complaint, and gives what it prints.
pub(crate) fn ok(cluster: &Cluster, words: &[&str]) -> String {
    let (exit, out, err) = run(cluster, words);
    assert_eq!((exit, err.as_str()), (0, ""), "{words:?} printed {out}");
    out
}

/// Its lines of JSON.
pub(crate) fn json(cluster: &Cluster, words: &[&str]) -> Vec<Value> {
    let out = ok(cluster, &[words, &["--json"]].concat());
    out.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// A shell script for this cluster, in which `$0` is this program.
fn shell(cluster: &Cluster, script: &str) -> Command {
    let program = command(cluster, &[]);
    let mut shell = Command::new("/bin/sh");
    shell.env_clear().envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.args(["-c", script]).arg(program.get_program());
    shell.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    shell
}

/// One replica with the queue `q`, which has the items 1 to `count`.
async fn with_items(count: usize) -> Cluster {
    let cluster = Cluster::start(1).await;
    ok(&cluster, &["set", "q", "--create"]);
    if count > 0 {
        let bodies = (1..=count).map(|body| body.to_string());
        assert!(command(&cluster, &["send", "q"]).args(bodies).output().unwrap().status.success());
    }
    cluster
}

/// The settings and counts of all queues, without what changes with time alone.
fn queues(cluster: &Cluster) -> Vec<Value> {
    let listed = json(cluster, &["queues"]);
    let of = |queue: &Value| json(cluster, &["set", queue["name"].as_str().unwrap()]).remove(0);
    listed.iter().map(of).collect()
}

/// The items of `q`.
fn peek(cluster: &Cluster) -> Vec<Value> {
    json(cluster, &["peek", "q", "--limit", "10000"])
}

pub(crate) fn until(what: &str, mut happened: impl FnMut() -> bool) {
    wait_for(what, || happened().then_some(()).ok_or(()));
}

/// Whether a process exists and is no zombie.
pub(crate) fn runs(process: &str) -> bool {
    let listed = Command::new("ps").args(["-o", "stat=", "-p", process]).output().unwrap();
    listed.stdout.trim_ascii().first().is_some_and(|state| *state != b'Z')
}

/// A command that runs; killed when dropped.
pub(crate) struct Running {
    child: Owned,
    out: Receiver<String>,
    err: Receiver<String>,
}

impl Running {
    /// `ftqueue work` with a script for each item; `$0` is this program.
    pub(crate) fn work(cluster: &Cluster, words: &[&str], script: &str) -> Self {
        let mut command = command(cluster, &["work"]);
        let program = command.get_program().to_owned();
        command.args(words).args(["--", "/bin/sh", "-c", script]).arg(program);
        Self::start(command)
    }

    pub(crate) fn start(mut command: Command) -> Self {
        let mut child = command.spawn().unwrap();
        let out = child.stdout.take().map_or_else(|| channel().1, lines);
        let err = child.stderr.take().map_or_else(|| channel().1, lines);
        Self { child: Owned(child), out, err }
    }

    pub(crate) fn line(&self) -> String {
        self.out.recv_timeout(LIMIT).expect("a line")
    }

    pub(crate) fn says(&self, expected: &str) {
        assert_eq!(self.line(), expected);
    }

    pub(crate) fn complains(&self, expected: &str) {
        let end = Instant::now() + LIMIT;
        while !self.err.recv_timeout(end - Instant::now()).expect(expected).contains(expected) {}
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Its exit code, after this signal.
    pub(crate) fn end(mut self, signal: Signal) -> Option<i32> {
        self.signal(signal);
        self.exit_code()
    }

    fn exit_code(&mut self) -> Option<i32> {
        until("it ends", || self.child.try_wait().unwrap().is_some());
        self.child.wait().unwrap().code()
    }
}

fn lines(from: impl Read + Send + 'static) -> Receiver<String> {
    let (tell, lines) = channel();
    thread::spawn(move || {
        BufReader::new(from).lines().map_while(Result::ok).all(|line| tell.send(line).is_ok())
    });
    lines
}

#[tokio::test]
async fn a_job_that_fails_is_tried_again_and_says_why() {
    let cluster = Cluster::start(3).await;
    let sent = ok(&cluster, &["send", "mail", "good", "bad", "--header", "trace-id=7"]);
    assert_eq!(sent, "1\n2\n");
    let script = "body=$(cat)
        echo \"$FTQUEUE_ITEM_QUEUE $FTQUEUE_ITEM_ID $FTQUEUE_ITEM_ATTEMPT $FTQUEUE_HEADER_TRACE_ID $body\"
        if [ \"$body$FTQUEUE_ITEM_ATTEMPT\" = bad1 ]; then
            echo connecting >&2; echo no such address >&2; exit 3
        fi
        # It reaches the same cluster, and nothing that it finds in its environment is a mistake.
        \"$0\" send done \"$body\" 2>&1";
    let worker = Running::work(&cluster, &["mail"], script);
    for expected in ["mail 1 1 7 good", "1", "mail 2 1 7 bad"] {
        worker.says(expected);
    }
    worker.complains("job 2 of mail failed, attempt 1: no such address");
    assert_eq!(worker.end(Signal::INT), Some(0));
    let failed = &json(&cluster, &["peek", "mail"])[0];
    assert_eq!(failed["last_error"], "exit code 3: connecting\nno such address", "{failed}");
    let worker = Running::work(&cluster, &["mail"], script);
    for expected in ["mail 2 2 7 bad", "2"] {
        worker.says(expected);
    }
    assert_eq!(worker.end(Signal::INT), Some(0));
    let queues = json(&cluster, &["queues"]);
    let counts = |queue: &Value| {
        ["ready", "leased", "delayed", "dead"].map(|state| queue[state].as_u64().unwrap())
    };
    assert_eq!((&queues[0]["name"], counts(&queues[0])), (&"done".into(), [2, 0, 0, 0]));
    assert_eq!((&queues[1]["name"], counts(&queues[1])), (&"mail".into(), [0; 4]));
}

#[tokio::test]
async fn the_item_of_a_worker_that_is_killed_goes_to_another() {
    let cluster = Cluster::start(1).await;
    ok(&cluster, &["send", "mail", "job"]);
    // While its script runs, the lease of 1 s is renewed.
    let script = "echo mine; while echo at work >&2; do sleep 0.1; done";
    let killed = Running::work(&cluster, &["mail", "--lease", "1s"], script);
    killed.says("mine");
    let successor = Running::work(&cluster, &["mail"], "echo $(cat) $FTQUEUE_ITEM_ATTEMPT");
    let renewed = |_| killed.complains("at work");
    (0..25).for_each(renewed);
    assert!(successor.out.try_recv().is_err(), "two workers have it");
    assert_eq!(killed.end(Signal::KILL), None);
    successor.says("job 2");
    assert_eq!(successor.end(Signal::TERM), Some(0));
}

#[tokio::test]
async fn a_worker_finishes_what_runs_or_gives_it_back() {
    let cluster = Cluster::start(1).await;
    ok(&cluster, &["send", "mail", "job"]);
    let worker = Running::work(&cluster, &["mail"], "echo begun; exec sleep 1000");
    worker.says("begun");
    worker.signal(Signal::INT);
    worker.complains("finishing what runs");
    assert_eq!(worker.end(Signal::INT), Some(0));
    let item = &json(&cluster, &["receive", "mail", "--wait", "20s"])[0];
    assert_eq!(
        (&item["attempts"], &item["last_error"]),
        (&1.into(), &"the worker was stopped".into())
    );

    // No item is to blame for a command that does not exist.
    let lease = item["lease"].to_string();
    assert_eq!(ok(&cluster, &["release", &lease, "--delay", "0s"]), "ok\n");
    let (exit, _, err) = run(&cluster, &["work", "mail", "--", "/no/such\x1b[1m/command"]);
    assert_eq!(exit, 3, "{err}");
    assert!(err.contains("/no/such\\u{1b}[1m/command cannot be started: No such file"), "{err}");
    let item = &json(&cluster, &["peek", "mail"])[0];
    assert_eq!((&item["state"], &item["attempts"]), (&"ready".into(), &1.into()));
}

#[tokio::test]
async fn an_operator_looks_pauses_retries_and_purges() {
    let cluster = Cluster::start(1).await;
    ok(&cluster, &["send", "mail", "\x1b[2Jred", "two\nlines", "3"]);
    let peeked = ok(&cluster, &["peek", "mail"]);
    for expected in ["\\u{1b}[2Jred", "two\\nlines", "ready"] {
        assert!(peeked.contains(expected) && !peeked.contains('\x1b'), "{peeked}");
    }
    assert_eq!(ok(&cluster, &["pause", "mail"]), "paused mail: 3 ready, 0 leased\n");
    assert_eq!(ok(&cluster, &["receive", "mail"]), "");
    let table = ok(&cluster, &["queues"]);
    let cells =
        |line: usize| table.lines().nth(line).unwrap().split_whitespace().collect::<Vec<_>>();
    assert_eq!(
        cells(0),
        ["name", "ready", "leased", "delayed", "dead", "age", "in/s", "out/s", "note"]
    );
    assert_eq!(
        [&cells(1)[..5], &cells(1)[7..]].concat(),
        ["mail", "3", "0", "0", "0", "0", "paused"]
    );
    ok(&cluster, &["resume", "mail"]);

    // The lease on a line, then the body as it is.
    let received = ok(&cluster, &["receive", "mail"]);
    let (lease, body) = received.split_once('\n').unwrap();
    assert_eq!(body, "\x1b[2Jred");
    assert_eq!(ok(&cluster, &["release", lease, "--error", "no\x07pe", "--dead"]), "ok\n");
    let (exit, _, err) = run(&cluster, &["ack", lease]);
    assert!(exit == 1 && err.contains("no longer counts"), "{exit} {err}");
    assert!(ok(&cluster, &["peek", "mail", "--state", "dead"]).contains("no\\u{7}pe"));
    assert_eq!(ok(&cluster, &["retry", "mail"]), "retried 1 job of mail\n");

    let (exit, out, err) = run(&cluster, &["purge", "mail"]);
    assert!(exit == 2 && out.is_empty() && err.contains("pass --yes"), "{exit} {out} {err}");
    assert_eq!(ok(&cluster, &["purge", "mail", "--yes"]), "removed 3 jobs of mail\n");
    assert_eq!(json(&cluster, &["peek", "mail"]), [] as [Value; 0]);
}

#[tokio::test]
async fn a_queue_is_set_and_deleted() {
    let cluster = Cluster::start(1).await;
    let created = ok(&cluster, &["set", "mail", "--create", "--max-attempts", "1"]);
    assert_eq!(created, "mail: lease 1m, 1 attempt\n");
    let set = ["set", "mail", "--lease", "90s"];
    assert_eq!(ok(&cluster, &set), "mail: lease 90s, 1 attempt\n");
    ok(&cluster, &["send", "mail", "job"]);
    let item = &json(&cluster, &["receive", "mail"])[0];
    let left = item["time_left_ms"].as_u64().unwrap();
    assert!((60_000..=90_000).contains(&left), "{item}");
    ok(&cluster, &["release", &item["lease"].to_string()]);
    assert_eq!(json(&cluster, &["set", "mail"])[0]["dead"], 1, "that was the only attempt");

    let (exit, out, err) = run(&cluster, &["delete", "mail"]);
    assert!(exit == 2 && out.is_empty(), "{exit} {out}");
    assert_eq!(
        err,
        "Delete mail and its 1 job for good? Cannot ask without a terminal: pass --yes\n"
    );
    assert_eq!(ok(&cluster, &["delete", "mail", "--yes"]), "deleted mail\n");
    ok(&cluster, &["set", "empty", "--create"]);
    assert_eq!(ok(&cluster, &["delete", "empty"]), "deleted empty\n", "nothing can be lost");
    assert_eq!(json(&cluster, &["queues"]), [] as [Value; 0]);
}

#[tokio::test]
async fn a_misspelt_queue_is_refused_and_not_made() {
    let cluster = Cluster::start(1).await;
    ok(&cluster, &["send", "mail", "job"]);
    for words in [
        &["pause", "nail"][..],
        &["resume", "nail"],
        &["set", "nail", "--lease", "5m"],
        &["peek", "nail"],
        &["retry", "nail"],
        &["purge", "nail", "--yes"],
        &["delete", "nail"],
        &["delete", "nail", "--yes"],
    ] {
        let (exit, out, err) = run(&cluster, words);
        assert!(exit == 1 && out.is_empty() && err.contains("QUEUE_NOT_FOUND"), "{exit} {err}");
        assert!(err.contains("did you mean mail?"), "{words:?}: {err}");
    }
    let (_, _, err) = run(&cluster, &["pause", "something else"]);
    assert!(!err.contains("did you mean"), "{err}");
    // A worker can be there before its queue.
    let (exit, out, err) = run(&cluster, &["receive", "nail"]);
    assert_eq!((exit, out.as_str()), (0, ""));
    assert_eq!(err, "there is no queue nail yet; did you mean mail?\n");
    Running::work(&cluster, &["nail"], "cat").complains("there is no queue nail yet");
    assert_eq!(json(&cluster, &["queues"]).len(), 1, "none was made");
}

#[tokio::test]
async fn lines_are_sent_in_batches_and_a_named_send_counts_once() {
    let cluster = Cluster::start(1).await;
    let lines: String = (1..=250).map(|line| format!("line {line}\n")).collect();
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), lines).unwrap();
    let ids: Vec<_> = (1..=250).map(|id| id.to_string()).collect();
    for is_repeated in [false, true] {
        let words = ["send", "mail", "--lines", "--client", "import", "--number", "1"];
        let input = fs::File::open(file.path()).unwrap();
        let output = command(&cluster, &words).stdin(input).output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(said.contains("duplicate: 250 jobs sent before"), is_repeated, "{said}");
        assert_eq!(String::from_utf8(output.stdout).unwrap().lines().collect::<Vec<_>>(), ids);
    }
    let listed = json(&cluster, &["peek", "mail", "--limit", "1000"]);
    assert_eq!((listed.len(), &listed[249]["body"]), (250, &"line 250".into()));
}
