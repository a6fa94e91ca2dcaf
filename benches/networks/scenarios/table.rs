//! Finished jobs a second, beside RabbitMQ's quorum queues and perhaps an earlier release.

use std::time::Duration;

use crate::cluster::Cluster;
use crate::error::Result;
use crate::grpc::FtQueue;
use crate::load::Mix;
use crate::network::{NODES, Network, Zones};
use crate::options::{Options, Pushes};
use crate::process::Usage;
use crate::rabbitmq::RabbitMq;
use crate::support::figures::{Figures, heading, row, size};

const WARM_UP: Duration = Duration::from_millis(500);

#[derive(Default)]
struct Row {
    ftqueue: Figures,
    old: Figures,
    rabbitmq: Figures,
    overloaded: usize,
    view_changes: u64,
    jobs: usize,
}

pub(super) async fn measure(options: &Options, zones: &Zones) -> Result {
    heading(
        "network | body | jobs in a push | FTQueue, jobs/s | RabbitMQ, jobs/s | ratio | new / old | `OVERLOADED`",
    );
    let (mut jobs, mut view_changes, mut version, mut errors) = (0, 0, String::new(), Vec::new());
    for network in options.networks_or(&[Network::Loopback, Network::Zones]) {
        zones.emulate(network);
        let broker = RabbitMq::start(options, network).await?;
        let mut clusters = start(options, network).await?;
        version.clone_from(&broker.version);
        compare(&clusters, &broker, Mix::new(options, 2_000, Pushes::Single), 1, WARM_UP).await?;
        for pushes in options.pushes_or(&[Pushes::Single, Pushes::Batch]) {
            for mix in options.sizes.iter().map(|size| Mix::new(options, *size, pushes)) {
                let body = size(mix.size);
                match compare(&clusters, &broker, mix, options.rounds, options.time_or(1.0)).await {
                    Ok(it) => {
                        let ratio = it.ftqueue.over(&it.rabbitmq);
                        row(&[
                            &network,
                            &body,
                            &mix.batch,
                            &it.ftqueue,
                            &it.rabbitmq,
                            &ratio,
                            &it.ftqueue.over(&it.old),
                            &it.overloaded,
                        ]);
                        jobs += it.jobs;
                        view_changes += it.view_changes;
                    }
                    Err(error) => {
                        errors.push(format!("{network}, {body}, {} in a push: {error}", mix.batch));
                        clusters = start(options, network).await?;
                    }
                }
            }
        }
    }
    println!(
        "\nRabbitMQ {version}. All {jobs} jobs of these rows were finished once, with the right body."
    );
    println!("FTQueue's view changes: {view_changes}.");
    if errors.is_empty() { Ok(()) } else { Err(errors.join("\n").into()) }
}

/// The new cluster, and the old one if its program is given.
async fn start(options: &Options, network: Network) -> Result<Vec<Cluster<'_>>> {
    let mut clusters = Vec::new();
    for program in std::iter::once(&options.new).chain(&options.old) {
        clusters.push(Cluster::start(options, program, network).await?);
    }
    Ok(clusters)
}

/// The services take turns, so that a slow minute of the machine hits all.
async fn compare(
    clusters: &[Cluster<'_>],
    broker: &RabbitMq<'_>,
    mix: Mix,
    rounds: usize,
    time: Duration,
) -> Result<Row> {
    let (mut row, view) = (Row::default(), clusters[0].view().await?);
    for _ in 0..rounds {
        for (cluster, rates) in clusters.iter().zip([&mut row.ftqueue, &mut row.old]) {
            let (mut ours, name) = (FtQueue::load(cluster, mix).await?, cluster.program.display());
            settle(clusters, broker).await?;
            rates.add(ours.round(time).await.map_err(|error| format!("{name}: {error}"))?);
            row.overloaded += ours.queue.overloaded.get();
            row.jobs += ours.finished()?;
        }
        let mut theirs = broker.load(mix).await?;
        settle(clusters, broker).await?;
        row.rabbitmq.add(theirs.round(time).await.map_err(|error| format!("RabbitMQ: {error}"))?);
        row.jobs += theirs.finished()?;
    }
    row.view_changes = clusters[0].view().await? - view;
    Ok(row)
}

/// Waits up to 2 s for the servers to be idle, so that one service's snapshot does not slow the other's round.
async fn settle(clusters: &[Cluster<'_>], broker: &RabbitMq<'_>) -> Result {
    let used = || -> Result<f64> {
        let replicas = clusters.iter().flat_map(|it| (0..NODES).map(|id| it.process(id)));
        let servers = replicas.chain(&broker.nodes);
        servers.map(|it| Usage::of(it.id()).map(|it| it.seconds())).sum()
    };
    for _ in 0..40 {
        let before = used()?;
        tokio::time::sleep(Duration::from_millis(50)).await;
        if used()? - before < 0.015 {
            break;
        }
    }
    Ok(())
}
