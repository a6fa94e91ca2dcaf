//! The harness of the system tests, and what only benchmarks add to it.

#![allow(dead_code, reason = "each benchmark uses a part")]

pub(crate) mod figures;
#[path = "../../tests/support/mod.rs"]
mod harness;
pub(crate) mod probe;

use std::process::ExitCode;

use tokio::signal::unix::{SignalKind, signal};
use tokio::task::{LocalSet, spawn_local};

pub(crate) use self::harness::*;

/// Runs steps that return whether they succeeded. Their replicas and data are removed after a panic or a signal too.
pub(crate) async fn run_and_clean_up(steps: impl Future<Output = bool> + 'static) -> ExitCode {
    let [mut interrupt, mut terminate] =
        [SignalKind::interrupt(), SignalKind::terminate()].map(|kind| signal(kind).unwrap());
    let run = async {
        tokio::select! {
            ended = spawn_local(steps) => ended.unwrap_or(false),
            _ = interrupt.recv() => false,
            _ = terminate.recv() => false,
        }
    };
    if LocalSet::new().run_until(run).await { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
