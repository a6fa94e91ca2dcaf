//! Workers that are killed at random while jobs come in, and a replica now and then: every job is done, and done again only if
//! its lease had ended.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use ftqueue::{Client, Job, Release, RequestName, Worker};
use rustix::process::{Pid, Signal, kill_process};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;
use tonic_health::pb::health_check_response::ServingStatus;

use super::pipeline::client;
use super::rounds::rounds;
use crate::cluster::{Cluster, LIMIT, ftqueue};
use crate::load::tell;
use crate::random::Random;
use crate::tool::endpoints;

const QUEUE: &str = "jobs";
/// How many workers there are: `ftqueue work`, and programs that use the client.
const COMMANDS: u64 = 12;
const PROGRAMS: u64 = 4;
/// How long items are leased. Some jobs take longer.
const LEASE: Duration = Duration::from_secs(2);
/// How many jobs wait for a worker: enough that none waits for jobs.
const READY: u64 = 30;
/// How long a round lasts. One replica is killed in it and started again.
const ROUND: Duration = Duration::from_secs(30);
/// What the time of the lines is exact to, in seconds.
const RESOLUTION: f64 = 0.02;

/// What a worker writes down of each job, before it and after it.
const SCRIPT: &str = r#"
    read -r job seconds
    say() {
        read -r now rest < /proc/uptime
        echo "$1 $WORKER $now $FTQUEUE_ITEM_ID $FTQUEUE_ITEM_ATTEMPT $FTQUEUE_ITEM_LEASE $job" >> "$0"
    }
    say begin
    sleep "$seconds"
    say end"#;

/// Seconds since the machine's start, as `/proc/uptime` has them: all processes share this clock.
fn now() -> f64 {
    let uptime = fs::read_to_string("/proc/uptime").unwrap();
    uptime.split(' ').next().unwrap().parse().unwrap()
}

/// The workers, and what they wrote down.
struct Workers {
    endpoints: String,
    lines: PathBuf,
    running: Vec<(u64, Child)>,
    /// When each was started, by its number.
    started: Vec<f64>,
}

impl Workers {
    fn start(&mut self) {
        let number = self.started.len() as u64;
        let mut command = if number % (COMMANDS + PROGRAMS) < COMMANDS {
            let mut command = ftqueue();
            let lease = format!("{}s", LEASE.as_secs());
            command.args(["work", QUEUE, "--lease", &lease, "--", "/bin/sh", "-c", SCRIPT]);
            command.arg(&self.lines);
            command
        } else {
            let mut command = Command::new(std::env::current_exe().unwrap());
            command.args([
                "--exact",
                "survive::workers::works_on_jobs",
                "--ignored",
                "--nocapture",
            ]);
            command.env("LINES_FILE", &self.lines);
            command
        };
        command.env("FTQUEUE_ENDPOINTS", &self.endpoints).env("WORKER", number.to_string());
        // What killed workers and calls to a replica that is away have to say is no news.
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        self.started.push(now());
        self.running.push((number, command.spawn().unwrap()));
    }

    /// Ends one as the kernel does that is out of memory, and starts another one.
    fn replace(&mut self, place: usize) {
        let (_, mut killed) = self.running.swap_remove(place);
        killed.kill().unwrap();
        killed.wait().unwrap();
        self.start();
    }

    /// Tells all to stop, and waits for that.
    fn stop(&mut self) {
        for (_, worker) in &self.running {
            kill_process(Pid::from_child(worker), Signal::TERM).unwrap();
        }
        for (number, worker) in &mut self.running {
            assert!(worker.wait().unwrap().success(), "worker {number} failed");
        }
        self.running.clear();
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        for (_, worker) in &mut self.running {
            // It may have ended.
            worker.kill().ok();
            worker.wait().ok();
        }
    }
}

/// A worker that uses the client: [`Workers::start`] runs it in processes of their own.
#[tokio::test]
#[ignore = "a process of the next test"]
async fn works_on_jobs() {
    let Ok(lines) = std::env::var("LINES_FILE") else { return };
    let endpoints = std::env::var("FTQUEUE_ENDPOINTS").unwrap();
    let worker = Worker::new(client(&endpoints), [QUEUE]).lease(LEASE);
    let mut told = signal(SignalKind::terminate()).unwrap();
    let job = |item: Job| work_on(PathBuf::from(&lines), item);
    worker.run_jobs(job, async { told.recv().await.unwrap() }).await.unwrap();
}

/// What [`SCRIPT`] does.
async fn work_on(lines: PathBuf, item: Job) -> Result<(), Release> {
    let Job { id, attempts, lease, body, .. } = item;
    let worker = std::env::var("WORKER")?;
    let text = String::from_utf8(body)?;
    let (job, seconds) = text.trim().split_once(' ').ok_or_else(|| Release::failed("no job"))?;
    let say = |what: &str| {
        let line = format!("{what} {worker} {} {id} {attempts} {lease} {job}\n", now());
        File::options().append(true).open(&lines)?.write_all(line.as_bytes())
    };
    say("begin")?;
    sleep(Duration::from_secs_f64(seconds.parse()?)).await;
    say("end")?;
    Ok(())
}

/// How many items are in the queue: ready ones, and others.
async fn counts(client: &Client) -> (u64, u64) {
    let queues = client.describe_queues(QUEUE, 1, None).await.unwrap().answer.entries;
    let counts =
        |queue: &ftqueue::QueueInfo| (queue.ready, queue.leased + queue.delayed + queue.dead);
    queues.first().map_or((0, 0), counts)
}

/// Pushes jobs, each in the name of the job, so that there are always some ready; gives the item of each.
async fn produce(
    client: Client,
    mut random: Random,
    first: u64,
    is_over: Arc<AtomicBool>,
) -> BTreeMap<u64, u64> {
    let mut items = BTreeMap::new();
    while !is_over.load(Ordering::Relaxed) {
        let (ready, _) = counts(&client).await;
        for _ in ready..READY {
            let job = first + items.len() as u64;
            let milliseconds = match random.below(20) {
                0 => LEASE.as_millis() as u64 * 3 / 2,
                _ => random.between(1, 300),
            };
            let body = format!("{job} {}.{:03}\n", milliseconds / 1_000, milliseconds % 1_000);
            let name = RequestName { client: format!("job-{job}").into(), number: 1 };
            let ids = client.named(name).send_jobs(QUEUE, [body]).await.unwrap().answer;
            items.insert(job, ids[0]);
        }
        sleep(Duration::from_millis(50)).await;
    }
    items
}

/// A job that a worker has begun.
#[derive(Debug)]
struct Run {
    attempt: u64,
    lease: u64,
    /// It was handed out after this.
    since: f64,
    begun: f64,
    ended: Option<f64>,
}

/// What the workers wrote down: the runs of each item, and which job it is.
fn read(lines: &Path, started: &[f64]) -> BTreeMap<u64, (u64, Vec<Run>)> {
    let mut items: BTreeMap<u64, (u64, Vec<Run>)> = BTreeMap::new();
    // A worker has one item at a time, so it got the next one after the end of the one before.
    let mut free_since = started.to_vec();
    for line in fs::read_to_string(lines).unwrap().lines() {
        let words: Vec<_> = line.split(' ').collect();
        let [what, worker, time, id, attempt, lease, job] = words[..] else { panic!("{line}") };
        let number = |text: &str| text.parse::<u64>().unwrap_or_else(|_| panic!("{line}"));
        let (time, worker) = (time.parse().unwrap(), number(worker) as usize);
        let (its_job, runs) = items.entry(number(id)).or_insert_with(|| (number(job), Vec::new()));
        assert_eq!(*its_job, number(job), "{line}");
        let (attempt, lease) = (number(attempt), number(lease));
        if what == "begin" {
            let since = free_since[worker];
            runs.push(Run { attempt, lease, since, begun: time, ended: None });
        } else {
            let mut begun = runs.iter_mut().filter(|run| run.lease == lease);
            begun.next().unwrap_or_else(|| panic!("it had not begun: {line}")).ended = Some(time);
            free_since[worker] = time;
        }
    }
    items
}

/// Every job was done, and begun again only after a lease. Gives how many were.
fn judge(items: &mut BTreeMap<u64, (u64, Vec<Run>)>, jobs: &BTreeMap<u64, u64>) -> usize {
    for (job, id) in jobs {
        let known = items.get(id).filter(|(its_job, _)| its_job == job);
        let (_, runs) = known.unwrap_or_else(|| panic!("job {job}, item {id}, was lost"));
        assert!(runs.iter().any(|run| run.ended.is_some()), "job {job} was not finished: {runs:?}");
    }
    assert_eq!(items.len(), jobs.len(), "a job was pushed twice");
    for (id, (_, runs)) in items.iter_mut() {
        runs.sort_by_key(|run| run.attempt);
        for pair in runs.windows(2) {
            let [first, second] = pair else { unreachable!("two") };
            assert!(
                first.attempt < second.attempt && first.lease < second.lease,
                "item {id} was handed out twice as one: {runs:?}"
            );
            let ended = first.since + LEASE.as_secs_f64() - RESOLUTION;
            assert!(second.begun >= ended, "the lease of item {id} ended too early: {runs:?}");
        }
    }
    items.values().filter(|(_, runs)| runs.len() > 1).count()
}

#[tokio::test]
async fn workers_are_killed_at_random() {
    let chosen = std::env::var("FTQ_SEED").ok().map(|seed| seed.parse().unwrap());
    let clock = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
    let seed = chosen.unwrap_or_else(clock);
    println!("FTQ_SEED={seed} makes the same choices");
    let mut random = Random::new(seed);

    let mut cluster = Cluster::start(3).await;
    let endpoints = endpoints(&cluster);
    let directory = tempfile::tempdir().unwrap();
    let lines = directory.path().join("lines");
    File::create(&lines).unwrap();
    let (running, started) = (Vec::new(), Vec::new());
    let mut workers = Workers { endpoints: endpoints.clone(), lines, running, started };
    (0..COMMANDS + PROGRAMS).for_each(|_| workers.start());

    let is_over = Arc::new(AtomicBool::new(false));
    let mut produce = |producer: u64| {
        let first = producer * 1_000_000;
        produce(client(&endpoints), random.fork(), first, Arc::clone(&is_over))
    };
    let producers = [0, 1].map(|producer| tokio::spawn(produce(producer)));
    let mut killed = 0;
    for _ in 0..rounds() {
        let (round, replica) = (Instant::now(), random.below(3) as usize);
        let mut is_away = false;
        while round.elapsed() < ROUND {
            sleep(Duration::from_millis(random.between(50, 500))).await;
            workers.replace(random.below(COMMANDS + PROGRAMS) as usize);
            killed += 1;
            if !is_away && round.elapsed() > ROUND / 4 {
                cluster.replicas[replica].kill().await;
                is_away = true;
            }
        }
        cluster.replicas[replica].start();
        cluster.replicas[replica].until(ServingStatus::Serving).await;
    }
    is_over.store(true, Ordering::Relaxed);
    let mut jobs = BTreeMap::new();
    for producer in producers {
        jobs.append(&mut producer.await.unwrap());
    }

    let client = client(&endpoints);
    let (mut fewest, mut progress) = (u64::MAX, Instant::now());
    while fewest > 0 {
        let (ready, others) = counts(&client).await;
        if ready + others < fewest {
            (fewest, progress) = (ready + others, Instant::now());
        }
        if progress.elapsed() > LIMIT {
            let some = client.list_jobs(QUEUE, None, 5, None).await.unwrap().answer;
            panic!("some jobs are left over: {:#?}", some.entries);
        }
        sleep(Duration::from_millis(100)).await;
    }
    workers.stop();
    let mut items = read(&workers.lines, &workers.started);
    let again = judge(&mut items, &jobs);
    tell(&format!("{} jobs, {killed} workers killed, {again} jobs begun again", jobs.len()));
    assert!(again > 0, "no worker was killed at work: this proves nothing");
}
