//! Mistakes that users make: each is harmless, or the command names its cure. All run through the real program.

mod exports;
mod keys;
mod letters;
mod life;
mod retries;
mod schedules;
mod sends;
mod settings;

use ftqueue::{Client, Save};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::work::{json, ok, run, until};
use crate::incidents::{QUICK, bodies, bury, client_of, leases, said, take};
use crate::tool::words;

async fn start() -> (Cluster, Client) {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    (cluster, client)
}

/// Runs commands that succeed without a word on standard error.
fn quietly(cluster: &Cluster, lines: &[&str]) {
    for line in lines {
        ok(cluster, &words(line));
    }
}

/// The first record that a command prints.
fn record(cluster: &Cluster, line: &str) -> Value {
    json(cluster, &words(line)).remove(0)
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
}

/// Runs a command that ends with this exit code, and has these parts on standard error. Gives its output.
#[track_caller]
fn tells(cluster: &Cluster, line: &str, exit: i32, parts: &[&str]) -> String {
    let (seen, out, err) = run(cluster, &words(line));
    assert_eq!(seen, exit, "{line}: {out}{err}");
    has(&err, parts);
    out
}

/// The next job of `queue` starts children with these bodies in `to`. Unless it `waits` for them, it keeps its lease.
async fn branch(client: &Client, queue: &str, to: &str, children: &[&str], waits: bool) -> u64 {
    let lease = take(client, queue, "w", 1).await[0].lease;
    let save = Save::new(lease, 1).children(to, children.to_vec());
    client.save(if waits { save.wait(0) } else { save }).await.unwrap();
    lease
}
