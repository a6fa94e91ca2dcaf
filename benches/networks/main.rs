//! Jobs of all sizes on fast, distant, lossy and slow networks: `cargo bench --bench networks -- --help`.
//!
//! `benches/README.md` describes the scenarios and the method.

mod bulk;
mod cluster;
mod error;
mod grpc;
mod isolation;
mod ledger;
mod load;
#[allow(dead_code, reason = "shared with `ftqueue bench`")]
#[path = "../../src/cli/bench/jobs/metronome.rs"]
mod metronome;
mod network;
mod options;
mod process;
mod rabbitmq;
mod scenarios;
#[path = "../support/mod.rs"]
mod support;
mod wait;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Parser;
use tokio::task::LocalSet;
use tokio::time::timeout;

use crate::error::Result;
use crate::options::Options;

async fn run(options: &Options) -> Result<ExitCode> {
    if !isolation::is_inside() {
        return isolation::run_inside().await;
    }
    let zones = network::Zones::create()?;
    for (name, program) in [("New", Some(&options.new)), ("Old", options.old.as_ref())] {
        let Some(program) = program else { continue };
        let cluster = cluster::Cluster::start(options, program, network::Network::Loopback).await?;
        let buffer = cluster.receive_buffer()?;
        println!("{name}: {}, with a receive buffer of {buffer} bytes.\n", program.display());
    }
    let mut code = ExitCode::SUCCESS;
    for scenario in options.scenarios() {
        println!("## {scenario:?}\n");
        let (begun, tasks) = (Instant::now(), LocalSet::new());
        let running = tasks.run_until(scenarios::run(scenario, options, &zones));
        let ended = timeout(Duration::from_secs(options.time_limit), running).await;
        if let Err(error) = ended.unwrap_or_else(|_| Err("--time-limit was reached".into())) {
            println!("\nFAILED: {error}");
            code = ExitCode::FAILURE;
        }
        println!("\n({:.0?})\n", begun.elapsed());
    }
    Ok(code)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    run(&Options::parse()).await.unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::FAILURE
    })
}
