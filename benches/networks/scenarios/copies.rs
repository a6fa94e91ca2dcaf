//! How long a replica with an empty disk takes to be a member again.

use std::time::Instant;

use crate::cluster::Cluster;
use crate::error::Result;
use crate::grpc::FtQueue;
use crate::load::{Load, Mix};
use crate::network::{Network, Zones};
use crate::options::{Options, Pushes};
use crate::support::figures::{heading, number, row};

/// The replica that loses its disk.
const EMPTIED: usize = 2;

/// Fills a queue on which nobody works.
async fn hold(options: &Options, cluster: &Cluster<'_>, megabytes: usize) -> Result<Load<FtQueue>> {
    let mut held = FtQueue::load(cluster, Mix::new(options, 50_000, Pushes::Single)).await?;
    held.fill(megabytes).await?;
    Ok(held)
}

/// Receives all held jobs from the replica that copied them.
async fn check_copy(cluster: &Cluster<'_>, mut held: Load<FtQueue>) -> Result {
    held.queue = held.queue.only_at(cluster, EMPTIED).into();
    held.drain().await.map(drop)
}

pub(super) async fn idle(options: &Options, zones: &Zones) -> Result {
    let megabytes = options.megabytes.unwrap_or(60);
    let networks = options.networks_or(&[Network::Loopback, Network::Zones]);
    let [mut old, mut new] = [Vec::new(), Vec::new()];
    for (program, times) in options.old_and_new()?.into_iter().zip([&mut old, &mut new]) {
        // Filling is quickest on loopback.
        let mut cluster = Cluster::start(options, program, Network::Loopback).await?;
        times.push(cluster.replace_disk(EMPTIED).await?);
        let held = hold(options, &cluster, megabytes).await?;
        for network in &networks {
            zones.emulate(*network);
            cluster.restart_on(*network).await?;
            times.push(cluster.replace_disk(EMPTIED).await?);
        }
        check_copy(&cluster, held).await?;
    }
    heading("network | held, MB | old: a member after, s | new: a member after, s | old / new");
    // The first row shows what joining takes without anything to copy.
    let cases =
        [(Network::Loopback, 0)].into_iter().chain(networks.iter().map(|it| (*it, megabytes)));
    for (((network, held), old), new) in cases.zip(old).zip(new) {
        row(&[&network, &held, &number(old), &number(new), &number(old / new)]);
    }
    Ok(())
}

pub(super) async fn under_load(options: &Options, zones: &Zones) -> Result {
    heading(
        "network | held, MB | a member after, s | jobs before, MB/s | meanwhile, MB/s | peak memory, MB",
    );
    let (megabytes, time) = (options.megabytes.unwrap_or(1_000), options.time_or(2.0));
    let mix = Mix::new(options, 20_000, Pushes::Single);
    for network in options.networks_or(&[Network::Zones]) {
        zones.emulate(Network::Loopback);
        let mut cluster = Cluster::start(options, &options.new, network).await?;
        let held = hold(options, &cluster, megabytes).await?;
        zones.emulate(network);
        let mut load = FtQueue::load(&cluster, mix).await?;
        load.start();
        tokio::time::sleep(time).await;
        let (jobs, begun) = (load.finished()?, Instant::now());
        let took = cluster.replace_disk(EMPTIED).await?;
        let [before, meanwhile] = [(jobs, time), (load.finished()? - jobs, begun.elapsed())]
            .map(|(jobs, time)| number(mix.megabytes(jobs as f64) / time.as_secs_f64()));
        row(&[&network, &megabytes, &number(took), &before, &meanwhile, &cluster.peak_memory()?]);
        load.drain().await?;
        check_copy(&cluster, held).await?;
    }
    Ok(())
}
