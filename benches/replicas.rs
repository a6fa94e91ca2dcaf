//! Changes of the list of replicas, as processes of this machine.
//!
//! - `cargo bench --bench replicas -- replace [ROUNDS]`: a replica is replaced every 10 s under load, 12 times by default. In
//!   every second round its machine dies first. It checks the history, and prints the longest time without an answer.
//! - `cargo bench --bench replicas -- grow [MB]`: the time from three replicas to five, with 1,000 MB held by default. It needs
//!   six times as much disk.

#[allow(dead_code, reason = "shared with the tests")]
#[path = "../tests/support/calls.rs"]
mod calls;
#[allow(dead_code, reason = "shared with the tests")]
#[path = "../tests/support/cluster/mod.rs"]
mod cluster;
#[allow(dead_code, reason = "shared with the tests")]
#[path = "../tests/support/load.rs"]
mod load;
#[allow(dead_code, reason = "shared with the tests")]
#[path = "../tests/support/pool.rs"]
mod pool;
#[path = "../tests/support/scenarios.rs"]
mod scenarios;
#[allow(dead_code, reason = "shared with the tests")]
#[path = "../tests/support/tool.rs"]
mod tool;

use std::time::Duration;

async fn replace(rounds: usize) {
    let gaps = scenarios::replace_in_turn(rounds, Duration::from_secs(10)).await;
    let gaps: Vec<u128> = gaps.iter().map(Duration::as_millis).collect();
    let longest = gaps.iter().max().unwrap_or(&0);
    println!("replace: longest gap {longest} ms (target 500 ms); by round: {gaps:?}");
}

async fn grow(megabytes: usize) {
    let took = scenarios::grow_with_backlog(megabytes * 1_000_000, &[]).await;
    println!("grow: from 3 to 5 replicas with {megabytes} MB held in {took:.1?}");
}

fn main() {
    let mut arguments = std::env::args().skip(1).filter(|argument| argument != "--bench");
    let scenario = arguments.next();
    let size: Option<usize> = arguments.next().map(|size| size.parse().expect("a number"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        match scenario.as_deref() {
            Some("replace") => replace(size.unwrap_or(12)).await,
            Some("grow") => grow(size.unwrap_or(1_000)).await,
            Some(other) => panic!("no scenario: {other}"),
            None => {
                replace(12).await;
                grow(1_000).await;
            }
        }
    });
}
