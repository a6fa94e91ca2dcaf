//! Flows through the commands and the Rust library. `tests/scripted/workers` has the cases that all libraries share.

mod commands;
mod deploys;
mod library;
mod life;
mod permissions;
mod released;
mod replay;
mod shell;
mod signals;
mod waits;

use std::future::pending;
use std::time::Duration;

use ftqueue::{
    Client, ClientOptions, Flow, ItemState, Job, NewJob, ReceiveOptions, Release, Save, Spawn,
    Worker,
};
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::cluster::work::{Running, json, ok, run};
use crate::cluster::{Cluster, LIMIT};
use crate::secure::site::client;
use crate::support::backlog::site::until;
use crate::tool::words;

const QUICK: (&str, &str) = ("FTQUEUE_DURABILITY", "async");

async fn start() -> (Cluster, Client) {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client(&cluster, ClientOptions::default());
    (cluster, client)
}

/// Leases the next job for an hour.
async fn take(client: &Client, queue: &str) -> Job {
    let options = ReceiveOptions::default().lease(Duration::from_secs(3_600)).wait(LIMIT);
    client.receive_jobs(&[queue], options).await.unwrap().answer.jobs.pop().expect(queue)
}

/// The next job of `queue` starts so many children in `to`, and waits for them.
async fn branch(client: &Client, queue: &str, to: &str, count: usize) {
    let save = Save::new(take(client, queue).await.lease, 1).children(to, vec!["{}"; count]);
    client.save(save.allow_siblings().wait(0)).await.unwrap();
}

/// A worker that runs until the test ends.
fn work<F>(client: &Client, queues: &[&str], job: impl Fn(Flow) -> F + Send + Sync + 'static)
where
    F: Future<Output = Result<Value, Release>> + Send + 'static,
{
    let worker = Worker::new(client.clone(), queues.iter().copied())
        .parallel(50)
        .batch_queues(["top", "parts"]);
    tokio::spawn(async move { worker.run_flows(job, pending()).await.unwrap() });
}

/// As [`work`], and gives the worker's log.
fn run_logged<F>(
    worker: Worker,
    job: impl Fn(Flow) -> F + Send + Sync + 'static,
) -> watch::Receiver<String>
where
    F: Future<Output = Result<Value, Release>> + Send + 'static,
{
    let (log, lines) = watch::channel(String::new());
    let worker = worker.on_trouble(move |it| log.send_modify(|log| *log += &format!("{it}\n")));
    tokio::spawn(async move { worker.run_flows(job, pending()).await.unwrap() });
    lines
}

fn part(n: u64) -> NewJob {
    NewJob::task("part", json!({ "n": n }))
}

/// Waits until a job is dead, and gives its error.
async fn death(client: &Client, queue: &str, id: u64) -> String {
    until("it is dead", async || {
        let job = client.get_job(queue, id).await.unwrap().answer;
        if job.state == ItemState::Dead { Ok(job.last_error.clone()) } else { Err(job.children()) }
    })
    .await
}

/// Waits until this is in the last error of a job of `top`.
async fn with_error(client: &Client, id: u64, text: &str) -> Job {
    until(text, async || {
        let job = client.get_job("top", id).await.unwrap().answer;
        if job.last_error.contains(text) { Ok(job) } else { Err(job.last_error.clone()) }
    })
    .await
}

/// The JSON in the next job of the queue `out`.
async fn output(client: &Client) -> Value {
    serde_json::from_slice(&take(client, "out").await.body).unwrap()
}

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}
