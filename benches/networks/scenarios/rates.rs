//! FTQueue's rate of jobs on one network or another.

use std::time::Duration;

use tokio::time::sleep;

use crate::bulk;
use crate::cluster::Cluster;
use crate::error::Result;
use crate::grpc::FtQueue;
use crate::load::Mix;
use crate::network::{NODES, Network, Zones};
use crate::options::{Options, Pushes};
use crate::process::Usage;
use crate::support::figures::{Figures, heading, number, row, size};

pub(super) async fn loss(options: &Options, zones: &Zones) -> Result {
    zones.emulate(Network::Lossy);
    let near = Cluster::start(options, &options.new, Network::Loopback).await?;
    let far = Cluster::start(options, &options.new, Network::Lossy).await?;
    let (mix, view) = (Mix::new(options, 20_000, Pushes::Single), far.view().await?);
    let [mut loopback, mut lossy]: [Figures; 2] = Default::default();
    zones.line.traffic();
    for _ in 0..options.rounds {
        for (cluster, rates) in [(&near, &mut loopback), (&far, &mut lossy)] {
            rates.add(FtQueue::load(cluster, mix).await?.round(options.time_or(1.5)).await?);
        }
    }
    let (dropped, views) = (zones.line.traffic().dropped_share(), far.view().await? - view);
    heading("body | loopback, jobs/s | 1 ms and 1 % loss, jobs/s | ratio | dropped | view changes");
    row(&[&size(mix.size), &loopback, &lossy, &lossy.over(&loopback), &dropped, &views]);
    Ok(())
}

pub(super) async fn links(options: &Options, zones: &Zones) -> Result {
    heading(
        "link | carries | jobs of 20 kB, MB/s | TCP, MB/s | dropped | `OVERLOADED` | view changes",
    );
    let mix = Mix::new(options, 20_000, Pushes::Single);
    for network in options.networks_or(&[Network::Mbit100, Network::Mbit10]) {
        zones.emulate(network);
        zones.line.traffic();
        let tcp = number(bulk::transfer(options.time_or(1.5)).await?);
        row(&[&network, &"TCP", &"-", &tcp, &zones.line.traffic().dropped_share(), &"-", &"-"]);

        let cluster = Cluster::start(options, &options.new, network).await?;
        let (mut load, mut view) = (FtQueue::load(&cluster, mix).await?, cluster.view().await?);
        load.start();
        sleep(Duration::from_secs(1)).await;
        // The ring remembers its quickest round trip for 10 s, so the transfer lasts longer than that.
        for (shared, time) in [(false, options.time_or(4.0)), (true, options.time_or(12.0))] {
            zones.line.traffic();
            let (before, begun) = (load.finished()?, std::time::Instant::now());
            let (carries, tcp) = if shared {
                ("both", bulk::transfer(time).await?)
            } else {
                sleep(time).await;
                ("jobs", f64::NAN)
            };
            let rate =
                mix.megabytes((load.finished()? - before) as f64) / begun.elapsed().as_secs_f64();
            let (dropped, overloaded) =
                (zones.line.traffic().dropped_share(), load.queue.overloaded.take());
            let views = cluster.view().await? - view;
            view += views;
            row(&[&network, &carries, &number(rate), &number(tcp), &dropped, &overloaded, &views]);
        }
        load.drain().await?;
    }
    Ok(())
}

pub(super) async fn cells(options: &Options, zones: &Zones) -> Result {
    for network in options.networks_or(&[Network::Loopback]) {
        zones.emulate(network);
        for pushes in options.pushes_or(&[Pushes::Single]) {
            for size in &options.sizes {
                cell(options, zones, network, Mix::new(options, *size, pushes)).await?;
            }
        }
    }
    Ok(())
}

async fn cell(options: &Options, zones: &Zones, network: Network, mix: Mix) -> Result {
    let cluster = Cluster::start(options, &options.new, network).await?;
    let (mut load, view) = (FtQueue::load(&cluster, mix).await?, cluster.view().await?);
    let mut tasks = Vec::new();
    for replica in 0..NODES {
        let id = cluster.process(replica).id();
        tasks.push((format!("replica {replica}"), id.to_string()));
        tasks.push(("its main thread".to_owned(), format!("{id}/task/{id}")));
    }
    tasks.push(("load generator".to_owned(), "thread-self".to_owned()));
    tasks.push(("line".to_owned(), format!("self/task/{}", zones.line.thread_id)));
    let usage = || tasks.iter().map(|task| Usage::of(&task.1)).collect::<Result<Vec<_>>>();

    zones.line.traffic();
    let before = usage()?;
    let rate = load.round(options.time_or(5.0)).await?;
    let (after, traffic, jobs) = (usage()?, zones.line.traffic(), load.finished()? as f64);
    println!(
        "{network}, {}, {} in a push: **{} jobs/s**, {} MB/s, {jobs} jobs in {:.2} s",
        size(mix.size),
        mix.batch,
        number(rate),
        number(mix.megabytes(rate)),
        jobs / rate
    );
    println!(
        "view changes: {}, OVERLOADED: {}, other retries: {}, receive buffer overflows: {}, peak memory: {} MB",
        cluster.view().await? - view,
        load.queue.overloaded.get(),
        load.queue.other_retries.get(),
        cluster.overflows()?,
        cluster.peak_memory()?
    );
    if network != Network::Loopback {
        println!("datagrams: {}, dropped by the line: {}", traffic.sent, traffic.dropped_share());
    }
    println!();
    heading("processor time | user, s | system, s | ms for a MB | page faults");
    for ((task, before), after) in tasks.iter().zip(before).zip(after) {
        let user = after.user_seconds - before.user_seconds;
        let system = after.system_seconds - before.system_seconds;
        let cost = number((user + system) * 1e3 / mix.megabytes(jobs));
        row(&[
            &task.0,
            &number(user),
            &number(system),
            &cost,
            &(after.page_faults - before.page_faults),
        ]);
    }
    println!();
    Ok(())
}
