//! One parent sums the numbers that its children return: for speed, and while replicas and workers are killed.

use std::env::current_exe;
use std::process::Command;
use std::time::{Duration, Instant};

use ftqueue::{
    Client, ClientOptions, Flow, ItemState, NewJob, QueueUpdate, Release, Spawn, Worker,
};
use serde_json::{Value, json};

use crate::compare::take_turns;
use crate::options::Options;
use crate::rig::{BATCH, Rig};
use crate::support::backlog::site::{Site, until};
use crate::support::process::Owned;
use crate::support::tool::endpoints;

/// How often a replica and a worker are killed.
const KILLS: u64 = 9;

/// Children with results against plain jobs, from the first push to the last ack, through one worker.
pub(crate) async fn children(options: &Options) {
    let rig = Rig::start(None).await;
    let endpoints = endpoints(&rig.cluster);
    let (client, count) = (client(&endpoints), u64::from(options.items / 20));
    let speed = async |side| {
        let begun = Instant::now();
        if side == 0 {
            until_done(&client, start(&client, count).await, u64::MAX).await;
            check_sum(&client, count).await;
        } else {
            // One push at a time, as a parent makes its saves.
            for first in (0..count).step_by(BATCH) {
                client.send_jobs("parts", (first..count).take(BATCH).map(part)).await.unwrap();
            }
            until("the jobs are done", async || match stored(&client, "parts").await {
                0 => Ok(()),
                left => Err(left),
            })
            .await;
        }
        count as f64 / begun.elapsed().as_secs_f64()
    };
    let what = format!("{count} children with results, against plain jobs");
    work(&endpoints, options.parallel, take_turns(options, &what, "0.70 or more", speed)).await;
}

/// Fails unless the sum is right, the last job is stored once, and no replica exceeds its 512 MiB.
pub(crate) async fn through_kills(options: &Options) {
    let mut site = Site::new(&[512 << 20; 3]);
    site.start_all().await;
    let endpoints = endpoints(&site.cluster);
    let (client, count) = (client(&endpoints), u64::from(options.items));
    for queue in ["sums", "parts"] {
        client
            .update_queue(queue, QueueUpdate::default().lease(Duration::from_secs(3)))
            .await
            .unwrap();
    }
    let worker = || {
        let words = ["--work-for", &endpoints, "--parallel", &options.parallel.to_string()];
        Owned(Command::new(current_exe().unwrap()).args(words).spawn().unwrap())
    };
    let (mut workers, begun) = ([worker(), worker()], Instant::now());
    let (id, mut kills, mut parent_kills) = (start(&client, count).await, 0, 0);
    let share = count / (KILLS + 1);
    for round in 1..=KILLS {
        if !until_done(&client, id, round * share).await {
            break;
        }
        // The parent's worker is the one to kill, if the parent runs soon.
        let holder = until("the parent runs", async || match parent(&client, id).await {
            Some((_, Some(holder))) => {
                Ok(workers.iter().position(|it| holder.ends_with(&format!(":{}", it.id()))))
            }
            Some((done, None)) if done < round * share + share / 2 => Err(done),
            _ => Ok(None),
        })
        .await;
        let replica = kills % 3;
        workers[holder.unwrap_or(kills % 2)] = worker();
        site.kill(replica).await;
        site.start(replica);
        site.until_serves(replica).await;
        (kills, parent_kills) = (kills + 1, parent_kills + usize::from(holder.is_some()));
    }
    until_done(&client, id, u64::MAX).await;
    let took = begun.elapsed();
    check_sum(&client, count).await;
    assert!(kills > 0, "the flow ended before the first kill: raise --items");
    (0..3).for_each(|replica| site.note_peak(replica));
    let (speed, peak) = (count as f64 / took.as_secs_f64(), site.peaks.iter().max().unwrap() >> 20);
    println!(
        "a flow of {count} children: the sum is right and stored once; {took:.0?}, {speed:.0} jobs a second; peak {peak} of 512 MiB"
    );
    println!(
        "  {kills} replicas and {kills} workers were killed; {parent_kills} of those workers held the parent"
    );
}

pub(crate) async fn work(endpoints: &str, parallel: usize, stop: impl Future<Output = ()>) {
    Worker::new(client(endpoints), ["sums", "parts"])
        .parallel(parallel)
        .run_flows(run, stop)
        .await
        .unwrap();
}

async fn run(job: Flow) -> Result<u64, Release> {
    let n = job.arguments::<Value>()?["n"].as_u64().unwrap();
    if job.task() == Some("sum") {
        let sum = job
            .fold(Spawn::new("parts", "parts"), 1..=n, part, 0, |sum: u64, n: u64| sum + n)
            .await?;
        job.then("last", [sum.to_string()]);
    }
    Ok(n)
}

fn part(n: u64) -> NewJob {
    NewJob::task("part", json!({ "n": n }))
}

fn client(endpoints: &str) -> Client {
    Client::new(
        endpoints.split(',').map(|it| it.parse().unwrap()),
        ClientOptions::default().timeout(Duration::from_secs(30)),
    )
}

async fn start(client: &Client, count: u64) -> u64 {
    client.send_jobs("sums", [NewJob::task("sum", json!({ "n": count }))]).await.unwrap().answer[0]
}

/// How many of its children are done, and its worker if it runs. None once it is gone.
async fn parent(client: &Client, id: u64) -> Option<(u64, Option<String>)> {
    let job = match client.get_job("sums", id).await {
        Err(error) if error.reason() == "ITEM_NOT_FOUND" => return None,
        job => job.unwrap().answer,
    };
    assert_ne!(job.state, ItemState::Dead, "{}", job.last_error);
    let worker = job.worker().filter(|_| job.state == ItemState::Leased);
    Some((job.children().map_or(0, |it| it.done), worker.map(str::to_owned)))
}

/// Waits until so many children are done. False if the parent has ended before.
async fn until_done(client: &Client, id: u64, children: u64) -> bool {
    until("the children are done", async || match parent(client, id).await {
        Some((done, _)) if done < children => Err(done),
        parent => Ok(parent.is_some()),
    })
    .await
}

async fn check_sum(client: &Client, count: u64) {
    let last = client.list_jobs("last", None, 10, None).await.unwrap().answer.entries;
    let sums = Vec::from_iter(last.iter().map(|job| String::from_utf8_lossy(&job.body)));
    assert_eq!(sums, [(count * (count + 1) / 2).to_string()]);
    assert_eq!(stored(client, "parts").await, 0);
    client.delete_queue("last").await.unwrap();
}

async fn stored(client: &Client, queue: &str) -> u64 {
    let queue = client.get_queue(queue).await.unwrap().answer;
    queue.ready + queue.leased + queue.delayed + queue.dead
}
