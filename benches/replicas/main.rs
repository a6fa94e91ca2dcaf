//! Replicas that are replaced, added, lost, recovered and started. benches/README.md lists the scenarios.

mod disk_watch;
mod failover;
mod recovery;
mod start;
#[path = "../support/mod.rs"]
mod support;

use std::time::Duration;

use crate::support::scenarios;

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

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let mut arguments = std::env::args().skip(1).filter(|argument| argument != "--bench");
    let scenario = arguments.next();
    let mut number =
        |default: usize| arguments.next().map_or(default, |it| it.parse().expect("a number"));
    match scenario.as_deref() {
        Some("replace") => replace(number(12)).await,
        Some("grow") => grow(number(1_000)).await,
        Some(event @ ("kill" | "silence" | "cut" | "stop")) => {
            failover::measure(event, number(30)).await
        }
        Some("calm") => failover::calm(number(60) as u64).await,
        Some("recovery") => recovery::measure(number(10_000_000) as u64, number(1_000_000)).await,
        Some("start") => start::measure(number(1_024) as u64, number(10) as u64).await,
        Some(other) => panic!("no scenario: {other}"),
        None => {
            replace(12).await;
            grow(1_000).await;
        }
    }
}
