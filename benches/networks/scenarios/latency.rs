//! The time from push to worker at a fixed rate, beside RabbitMQ's quorum queues, with and without a killed node.

use std::rc::Rc;
use std::time::Duration;

use rustix::process::Signal;
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::error::Result;
use crate::grpc::FtQueue;
use crate::load::{Load, Mix, Queue};
use crate::metronome::Metronome;
use crate::network::{NODES, Network, Zones};
use crate::options::{Options, Pushes};
use crate::process::Process;
use crate::rabbitmq::RabbitMq;
use crate::support::figures::{Figures, heading, row, size};

/// Jobs a second.
const RATE: usize = 1_000;
const WARM_UP: Duration = Duration::from_secs(2);
/// The node that is killed. It then has no clients, so that the figures show the service, and not how a client reconnects.
const VICTIM: usize = NODES - 1;
const PERCENTILES: [f64; 4] = [50.0, 99.0, 99.9, 100.0];

#[derive(Clone, Copy)]
enum Service {
    FtQueue,
    RabbitMq { leader: usize },
}

/// The first cells of each row, its service, and whether a node is killed.
const CASES: [(&str, Service, bool); 5] = [
    ("FTQueue | none", Service::FtQueue, false),
    ("RabbitMQ | none", Service::RabbitMq { leader: 0 }, false),
    ("FTQueue | a replica", Service::FtQueue, true),
    ("RabbitMQ | a follower", Service::RabbitMq { leader: 0 }, true),
    ("RabbitMQ | the leader", Service::RabbitMq { leader: VICTIM }, true),
];

pub(super) async fn measure(options: &Options, zones: &Zones) -> Result {
    heading("network | service | killed | median, ms | 99 %, ms | 99.9 %, ms | longest, ms");
    for network in options.networks_or(&[Network::Loopback]) {
        zones.emulate(network);
        let mut rows: [[Figures; PERCENTILES.len()]; CASES.len()] = Default::default();
        // The cases take turns, so that a slow minute of the machine hits all.
        for _ in 0..options.rounds {
            for ((name, service, kills), cells) in CASES.into_iter().zip(&mut rows) {
                let times = round(options, network, service, kills).await;
                let times = times.map_err(|error| format!("{network} | {name}: {error}"))?;
                for (cell, percent) in cells.iter_mut().zip(PERCENTILES) {
                    cell.add(times.percentile(percent));
                }
            }
        }
        for ((name, ..), [median, p99, p999, longest]) in CASES.iter().zip(&rows) {
            row(&[&network, name, median, p99, p999, longest]);
        }
    }
    let body = size(options.sizes[0]);
    println!("\n{RATE} jobs of {body} a second. Each was finished once, with the right body.");
    Ok(())
}

/// One round on new servers.
async fn round(
    options: &Options,
    network: Network,
    service: Service,
    kills: bool,
) -> Result<Figures> {
    let (mix, time) = (Mix::new(options, options.sizes[0], Pushes::Single), options.time_or(20.0));
    let nodes = if kills { VICTIM } else { NODES };
    let mix = Mix { producer_nodes: nodes, worker_nodes: nodes, ..mix };
    match service {
        Service::FtQueue => {
            let mut cluster = Cluster::start(options, &options.new, network).await?;
            let load = FtQueue::load(&cluster, mix).await?;
            let victim = kills.then(|| cluster.take(VICTIM));
            times(load, time, victim.as_ref()).await
        }
        Service::RabbitMq { leader } => {
            let broker = RabbitMq::start(options, network).await?;
            let load = broker.load_led_by(leader, mix).await?;
            times(load, time, kills.then_some(&broker.nodes[VICTIM])).await
        }
    }
}

/// For each job, the ms from when its push was due until a worker had it. The victim is killed halfway.
async fn times(
    mut load: Load<impl Queue>,
    time: Duration,
    victim: Option<&Process>,
) -> Result<Figures> {
    let metronome = Rc::new(Metronome::start(RATE as f64)?);
    load.start_paced(&metronome);
    sleep(WARM_UP + time / 2).await;
    if let Some(victim) = victim {
        victim.signal(Signal::KILL)?;
    }
    sleep(time / 2).await;
    metronome.stop();
    load.drain().await?;
    Ok(load.ledger.times(metronome.due(0) + WARM_UP..)?.1)
}
