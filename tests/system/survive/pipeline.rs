//! Jobs pass three stages while replicas and workers are killed. Each result is there exactly once, each group keeps its order,
//! and a schedule fires once each minute.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::future::pending;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use ftqueue::{Client, ClientOptions, Commit, Job, NewJob, NewSchedule, QueueUpdate, Worker};
use tokio::time::{interval, sleep};
use tonic_health::pb::health_check_response::ServingStatus;

use crate::cluster::{Cluster, LIMIT, ftqueue};
use crate::random::Random;
use crate::support::process::Owned;
use crate::tool::endpoints;

const JOBS: usize = 10_000;
const GROUPS: usize = 100;
/// Each stage sends to the next queue.
const QUEUES: [&str; 4] = ["a", "b", "c", "results"];
/// Each stage has one `ftqueue work`, and two programs that use the client.
const WORKERS: usize = 9;
const LEASE: Duration = Duration::from_secs(2);
const MINUTE: Duration = Duration::from_secs(60);
/// A replica is killed at multiples of this on the clock, so also when the schedule fires.
const KILL_EVERY: Duration = Duration::from_secs(6);
/// The header of a job that some stage began twice.
const RETRIED: &str = "retried";

pub(super) fn client(endpoints: &str) -> Client {
    let endpoints = endpoints.split(',').map(|endpoint| endpoint.parse().unwrap());
    Client::new(endpoints, ClientOptions::default().timeout(LIMIT))
}

/// Starts a worker. Its jobs append the name of their queue to the body.
fn start_worker(place: usize, endpoints: &str) -> Owned {
    let (from, to) = (QUEUES[place % 3], QUEUES[place % 3 + 1]);
    let mut command;
    if place < 3 {
        command = ftqueue();
        let script = r#"read -r body; printf '%s %s' "$body" "$FTQUEUE_ITEM_QUEUE""#;
        command.args(["work", from, "--then", to, "--", "/bin/sh", "-c", script]);
    } else {
        command = Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", "survive::pipeline::works_on_a_stage", "--ignored"]);
        command.env("STAGE", from).env("NEXT_STAGE", to);
    }
    command.env("FTQUEUE_ENDPOINTS", endpoints).stdout(Stdio::null()).stderr(Stdio::null());
    Owned(command.spawn().unwrap())
}

#[tokio::test]
#[ignore = "a process of the next test"]
async fn works_on_a_stage() {
    let variables = ["STAGE", "NEXT_STAGE", "FTQUEUE_ENDPOINTS"].map(std::env::var);
    let [Ok(from), Ok(to), Ok(endpoints)] = variables else { return };
    let job = |job: Job| {
        let body = [&job.body[..], b" ", from.as_bytes()].concat();
        let mut next = NewJob::new(body).group(job.group().unwrap());
        if job.attempts > 1 || job.headers.contains_key(RETRIED) {
            next = next.header(RETRIED, "");
        }
        let commit = Commit::default().send(&to, [next]);
        async move {
            // Jobs take different times, so only their groups keep them in order.
            sleep(Duration::from_millis(job.lease % 40)).await;
            Ok(commit)
        }
    };
    Worker::new(client(&endpoints), [&from]).parallel(16).run_stage(job, pending()).await.unwrap();
}

/// Sends all jobs within 100 s, five of a group at a time.
async fn produce(client: &Client) {
    let mut pace = interval(Duration::from_millis(100));
    for first in (0..JOBS).step_by(10) {
        pace.tick().await;
        let job = |number: usize| NewJob::new(number.to_string()).group(group_of(number));
        client.send_jobs(QUEUES[0], (first..first + 10).map(job)).await.unwrap();
    }
}

fn group_of(job: usize) -> String {
    (job / 5 % GROUPS).to_string()
}

/// Waits until the stages are empty, for as long as they make progress.
async fn drain(client: &Client) {
    let mut progress = (Instant::now(), 0);
    loop {
        let queues = client.describe_queues("", 10, None).await.unwrap().answer.entries;
        let held = |name: &str| {
            let queue = queues.iter().find(|queue| queue.name == name).unwrap();
            queue.ready + queue.leased + queue.delayed + queue.dead
        };
        match QUEUES.map(held) {
            [0, 0, 0, _] => return,
            [.., results] if results > progress.1 => progress = (Instant::now(), results),
            _ => assert!(progress.0.elapsed() < LIMIT, "no progress: {queues:?}"),
        }
        sleep(Duration::from_millis(200)).await;
    }
}

async fn all_jobs(client: &Client, queue: &str) -> Vec<Job> {
    let (mut jobs, mut next) = (Vec::new(), None);
    loop {
        let page = client.list_jobs(queue, None, 1_000, next.as_deref()).await.unwrap().answer;
        jobs.extend(page.entries);
        next = page.next;
        if next.is_none() {
            return jobs;
        }
    }
}

/// Gives how many were killed.
async fn kill_workers(endpoints: &str, mut random: Random, is_over: &Cell<bool>) -> usize {
    let mut workers: Vec<_> = (0..WORKERS).map(|place| start_worker(place, endpoints)).collect();
    let mut kills = 0;
    while !is_over.get() {
        sleep(Duration::from_millis(random.between(200, 1_500))).await;
        let place = random.below(WORKERS as u64) as usize;
        assert_eq!(workers[place].0.try_wait().unwrap(), None, "worker {place} ended by itself");
        workers[place] = start_worker(place, endpoints);
        kills += 1;
    }
    kills
}

/// Gives how many were killed.
async fn kill_replicas(cluster: &mut Cluster, mut random: Random, is_over: &Cell<bool>) -> usize {
    let mut kills = 0;
    while !is_over.get() {
        let since = UNIX_EPOCH.elapsed().unwrap().as_millis() % KILL_EVERY.as_millis();
        let offset = Duration::from_millis(random.below(20));
        sleep(KILL_EVERY - Duration::from_millis(since as u64) + offset).await;
        let replica = &mut cluster.replicas[random.below(3) as usize];
        replica.kill().await;
        sleep(Duration::from_millis(random.below(2_000))).await;
        replica.start();
        // It executes all jobs so far again, which takes long on a busy machine.
        let started = Instant::now();
        while replica.health("").await != Some(ServingStatus::Serving) {
            assert!(
                started.elapsed() < 4 * LIMIT && replica.ended().is_none(),
                "it does not serve"
            );
            sleep(Duration::from_millis(50)).await;
        }
        kills += 1;
    }
    kills
}

#[tokio::test]
async fn a_pipeline_its_groups_and_a_schedule_outlive_kills() {
    let mut cluster = Cluster::start(3).await;
    let endpoints = endpoints(&cluster);
    let client = client(&endpoints);
    for queue in QUEUES {
        let update = QueueUpdate::default().lease(LEASE).max_attempts(0);
        client.update_queue(queue, update).await.unwrap();
    }
    let schedule = client.set_schedule("ticks", "s", NewSchedule::new("* * * * *", "")).await;
    let first = schedule.unwrap().answer.next_time.unwrap();

    let (seed, is_over) = (UNIX_EPOCH.elapsed().unwrap().as_secs(), Cell::new(false));
    let run = async {
        produce(&client).await;
        drain(&client).await;
        sleep((first + MINUTE).duration_since(SystemTime::now()).unwrap_or_default()).await;
        is_over.set(true);
    };
    let ((), workers, replicas) = tokio::join!(
        run,
        kill_workers(&endpoints, Random::new(seed), &is_over),
        kill_replicas(&mut cluster, Random::new(seed + 1), &is_over),
    );

    let results = all_jobs(&client, QUEUES[3]).await;
    let (mut seen, mut expected) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
    for job in &results {
        let body = String::from_utf8(job.body.clone()).unwrap();
        seen.entry(job.group().unwrap().to_owned()).or_default().push(body);
    }
    for job in 0..JOBS {
        expected.entry(group_of(job)).or_default().push(format!("{job} a b c"));
    }
    assert_eq!((results.len(), seen.len()), (JOBS, GROUPS));
    for (group, bodies) in expected {
        assert_eq!(seen[&group], bodies, "group {group}");
    }

    let minutes = first.elapsed().unwrap().as_secs() / 60 + 1;
    let began = Instant::now();
    let ticks = loop {
        let ticks = all_jobs(&client, "ticks").await;
        if ticks.len() as u64 >= minutes || began.elapsed() > LIMIT {
            break ticks;
        }
        sleep(Duration::from_millis(100)).await;
    };
    let times: Vec<_> = ticks.iter().map(|tick| tick.due_time().unwrap()).collect();
    let each_minute = (0..).map(|minute| first + minute * MINUTE);
    assert_eq!(times, each_minute.take(times.len().max(minutes as usize)).collect::<Vec<_>>());
    assert!(times.iter().all(|time| *time <= SystemTime::now()), "one was early: {times:?}");

    let retried = results.iter().filter(|job| job.headers.contains_key(RETRIED)).count();
    println!(
        "killed {workers} workers and {replicas} replicas; {retried} jobs retried; {minutes} firings"
    );
    assert!(retried > 0 && replicas > 1 && minutes > 1, "the test has shown nothing");
}
