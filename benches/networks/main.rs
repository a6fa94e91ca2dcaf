//! Jobs of all sizes on fast, distant, lossy and slow networks: `cargo bench --bench networks -- --help`.
//!
//! `benches/README.md` describes the scenarios and the method.

mod calls;
mod cluster;
mod figures;
mod grpc;
mod isolation;
mod ledger;
mod load;
mod network;
mod options;
mod process;
mod rabbitmq;
mod scenarios;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Parser;
use tokio::task::LocalSet;
use tokio::time::{sleep, timeout};

use crate::options::Options;

/// An error ends its scenario, and the next scenario begins.
type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

/// Waits up to so many seconds for a condition. `what` completes "waited 10 s for".
async fn wait_for(
    what: &str,
    seconds: u64,
    mut holds: impl AsyncFnMut() -> Result<bool>,
) -> Result {
    let waiting = async {
        while !holds().await? {
            sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    };
    let ended = timeout(Duration::from_secs(seconds), waiting).await;
    ended.map_err(|_| format!("waited {seconds} s for {what}"))?
}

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
        let running = tasks.run_until(scenario.run(options, &zones));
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
