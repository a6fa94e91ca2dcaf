//! The commands as a user meets them: real processes on loopback, their output and their exit codes.

mod arguments;
mod bench;
mod cluster;
mod integers;
mod manual;
mod memory;
mod progress;
mod signals;
mod tables;

use crate::support::dev_cluster::DevCluster;
use crate::support::process::{PROGRAM, children, ftqueue, outcome, runs, signal, under};

fn run(arguments: &[&str]) -> (i32, String, String) {
    outcome(&ftqueue(arguments).output().unwrap())
}

/// Waits until `happened` returns a value.
fn wait_for<T>(what: &str, mut happened: impl FnMut() -> Option<T>) -> T {
    crate::tool::wait_for(what, || happened().ok_or(()))
}
