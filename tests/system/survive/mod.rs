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
mod rounds;
mod starts;
mod stops;
mod workers;
