//! Real `ftqueue serve` processes that are killed, paused, stopped, restarted and cut off from each other under a load.
//! Nothing that was answered may be lost, doubled, reordered or stale, the majority goes on, and all come back by
//! themselves.
//!
//! `FTQ_ROUNDS` says how often each test repeats its faults: once by default, twice with `FTQ_FULL=1`. Use 20 before a release.

mod client;
mod copies;
mod disks;
mod kills;
mod partitions;
mod pauses;
mod pipeline;
mod starts;
mod stops;
mod workers;

/// How often a test does what it does.
fn rounds() -> usize {
    let set = std::env::var("FTQ_ROUNDS").ok();
    let is_full = std::env::var("FTQ_FULL").is_ok_and(|full| full == "1");
    set.map_or(if is_full { 2 } else { 1 }, |rounds| {
        rounds.parse().expect("FTQ_ROUNDS is a number")
    })
}

/// The replicas of a cluster but for one.
fn others(size: usize, but: usize) -> Vec<usize> {
    (0..size).filter(|id| *id != but).collect()
}
