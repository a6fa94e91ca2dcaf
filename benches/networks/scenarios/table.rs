//! Finished jobs a second, beside RabbitMQ's quorum queues.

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
    rabbitmq: Figures,
    overloaded: usize,
    view_changes: u64,
    jobs: usize,
}

pub(super) async fn measure(options: &Options, zones: &Zones) -> Result {
    heading(
        "network | body | jobs in a push | FTQueue, jobs/s | RabbitMQ, jobs/s | ratio | `OVERLOADED`",
    );
    let (mut jobs, mut view_changes, mut version, mut errors) = (0, 0, String::new(), Vec::new());
    for network in options.networks_or(&[Network::Loopback, Network::Zones]) {
        zones.emulate(network);
        let broker = RabbitMq::start(options, network).await?;
        let mut cluster = Cluster::start(options, &options.new, network).await?;
        version.clone_from(&broker.version);
        compare(&cluster, &broker, Mix::new(options, 2_000, Pushes::Single), 1, WARM_UP).await?;
        for pushes in options.pushes_or(&[Pushes::Single, Pushes::Batch]) {
            for mix in options.sizes.iter().map(|size| Mix::new(options, *size, pushes)) {
                let body = size(mix.size);
                match compare(&cluster, &broker, mix, options.rounds, options.time_or(1.0)).await {
                    Ok(it) => {
                        let ratio = it.ftqueue.over(&it.rabbitmq);
                        row(&[
                            &network,
                            &body,
                            &mix.batch,
                            &it.ftqueue,
                            &it.rabbitmq,
                            &ratio,
                            &it.overloaded,
                        ]);
                        jobs += it.jobs;
                        view_changes += it.view_changes;
                    }
                    Err(error) => {
                        errors.push(format!("{network}, {body}, {} in a push: {error}", mix.batch));
                        cluster = Cluster::start(options, &options.new, network).await?;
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

/// The services take turns, so that a slow minute of the machine hits both.
async fn compare(
    cluster: &Cluster<'_>,
    broker: &RabbitMq<'_>,
    mix: Mix,
    rounds: usize,
    time: Duration,
) -> Result<Row> {
    let (mut row, view) = (Row::default(), cluster.view().await?);
    for _ in 0..rounds {
        let mut ours = FtQueue::load(cluster, mix).await?;
        settle(cluster, broker).await?;
        row.ftqueue.add(ours.round(time).await.map_err(|error| format!("FTQueue: {error}"))?);
        let mut theirs = broker.load(mix).await?;
        settle(cluster, broker).await?;
        row.rabbitmq.add(theirs.round(time).await.map_err(|error| format!("RabbitMQ: {error}"))?);
        row.overloaded += ours.queue.overloaded.get();
        row.jobs += ours.finished()? + theirs.finished()?;
    }
    row.view_changes = cluster.view().await? - view;
    Ok(row)
}

/// Waits up to 2 s for the servers to be idle, so that one service's snapshot does not slow the other's round.
async fn settle(cluster: &Cluster<'_>, broker: &RabbitMq<'_>) -> Result {
    let used = || -> Result<f64> {
        let servers = (0..NODES).map(|id| cluster.process(id)).chain(&broker.nodes);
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
