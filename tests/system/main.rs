//! The tests that run the real program. They are one binary, so that the gRPC clients and the helpers are compiled once.
//!
//! `cargo test --profile optimised --all-features --test system secure::` runs one module.

mod backlog;
mod cluster;
mod commands;
mod docs;
mod flows;
mod http;
mod image;
mod incidents;
mod lossy;
mod network;
mod operator;
mod pitfalls;
mod power;
mod programs;
mod replicas;
mod secure;
mod shares;
mod survive;

#[path = "../support/mod.rs"]
mod support;

use support::{behind, calls, load, long_log, pool, random, relay, scenarios, tmpfs, tool};
