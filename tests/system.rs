//! The tests that run the real program. They are one binary, so that the gRPC clients and the helpers are compiled once.
//!
//! `cargo test --all-features --test system secure::` runs one folder.

mod backlog;
mod cluster;
mod commands;
mod docs;
mod http;
mod image;
mod network;
mod operator;
mod power;
mod programs;
mod replicas;
mod secure;
mod survive;

#[path = "lossy/behind.rs"]
mod behind;
#[allow(dead_code, reason = "shared with the benchmarks, which use more of it")]
#[path = "../benches/support/long_log.rs"]
mod long_log;
#[allow(dead_code, reason = "shared with the simulator and with examples/relay.rs")]
#[path = "sim/random.rs"]
mod random;
#[allow(dead_code, reason = "shared with the tests of bad networks and examples/relay.rs")]
#[path = "lossy/relay.rs"]
mod relay;

// Helpers that several folders use.
use operator::tool;
use survive::{calls, load};
