//! Small calls: alone, while a replica fails, and while large jobs are pushed.

use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::cluster::Cluster;
use crate::error::Result;
use crate::grpc::FtQueue;
use crate::load::{CONNECTIONS, Mix};
use crate::network::{NODES, Network, Zones};
use crate::options::{Options, Pushes};
use crate::support::figures::{Figures, heading, row};
use crate::support::probe::Probe;
use crate::wait::wait_for;

/// One client at each replica, and full load.
const CLIENTS: [usize; 2] = [NODES, 64];
/// For how long after a failure pauses are looked for, at least. A hang is noticed after 300 ms.
const WATCHED: Duration = Duration::from_millis(600);

async fn probe(cluster: &Cluster<'_>, clients: usize) -> Result<Probe> {
    Ok(Probe::start(|id| cluster.connect(id), CONNECTIONS, clients).await?)
}

async fn old_and_new(options: &Options) -> Result<[Cluster<'_>; 2]> {
    let [old, new] =
        options.old_and_new()?.map(|it| Cluster::start(options, it, Network::Loopback));
    Ok([old.await?, new.await?])
}

pub(super) async fn alone(options: &Options) -> Result {
    let (clusters, time) = (old_and_new(options).await?, options.time_or(0.4));
    heading("small calls | clients | old | new | new / old");
    for clients in CLIENTS {
        let [mut rates, mut medians, mut tails]: [[Figures; 2]; 3] = Default::default();
        // Each version goes first once in a round.
        for version in [0, 1, 1, 0].repeat(options.rounds) {
            let took = probe(&clusters[version], clients).await?.latencies(time).await;
            rates[version].add(took.0.len() as f64 / time.as_secs_f64());
            medians[version].add(took.median());
            tails[version].add(took.percentile(99.0));
        }
        for (what, [old, new]) in [("calls/s", rates), ("median, ms", medians), ("p99, ms", tails)]
        {
            row(&[&what, &clients, &old, &new, &new.over(&old)]);
        }
    }
    Ok(())
}

pub(super) async fn pauses(options: &Options) -> Result {
    heading("a replica | old: pause, ms | new: pause, ms | new / old");
    for (event, signal) in [("is killed", Signal::KILL), ("hangs", Signal::STOP)] {
        let [mut old, mut new]: [Figures; 2] = Default::default();
        for round in 0..options.rounds {
            for (cluster, pauses) in
                old_and_new(options).await?.into_iter().zip([&mut old, &mut new])
            {
                pauses.add(pause(cluster, round % NODES, signal).await?);
            }
        }
        row(&[&event, &old, &new, &new.over(&old)]);
    }
    Ok(())
}

/// The longest time in which a surviving replica gives no answer, in ms.
async fn pause(mut cluster: Cluster<'_>, victim: usize, signal: Signal) -> Result<f64> {
    let calls = probe(&cluster, 4 * NODES).await?;
    tokio::time::sleep(WATCHED).await;
    let (survivors, from) = ([1, 2].map(|step| (victim + step) % NODES), Instant::now());
    let victim = cluster.take(victim);
    victim.signal(signal)?;
    let answer = async || Ok(survivors.iter().all(|id| calls.answered_since(*id, from + WATCHED)));
    wait_for("the survivors to answer", 15, answer).await?;
    Ok(survivors.iter().map(|id| calls.longest_pause(*id, from)).fold(0.0, f64::max))
}

pub(super) async fn beside_large(options: &Options, zones: &Zones) -> Result {
    heading("network | clients | median alone, ms | with pushes of 1 MiB, ms | ratio | pushes/s");
    let mix = Mix { producers: 1, ..Mix::new(options, 1 << 20, Pushes::Single) };
    let time = options.time_or(0.6);
    for network in options.networks_or(&[Network::Loopback, Network::Zones]) {
        zones.emulate(network);
        let cluster = Cluster::start(options, &options.new, network).await?;
        for clients in CLIENTS {
            let [mut alone, mut beside, mut pushes]: [Figures; 3] = Default::default();
            for _ in 0..options.rounds {
                let mut large = FtQueue::load(&cluster, mix).await?;
                let calls = probe(&cluster, clients).await?;
                alone.add(calls.latencies(time).await.median());
                large.produce(usize::MAX);
                beside.add(calls.latencies(time).await.median());
                pushes.add(large.ledger.backlog.get() as f64 / time.as_secs_f64());
                drop(calls);
                large.drain().await?;
            }
            row(&[&network, &clients, &alone, &beside, &beside.over(&alone), &pushes]);
        }
    }
    Ok(())
}
