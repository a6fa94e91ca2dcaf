//! Far more pushes at once than the cluster can take. They have the default deadline, and are not retried.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ftqueue::testing::proto::queues_client::QueuesClient;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::cluster::Cluster;
use crate::error::Result;
use crate::grpc::{FtQueue, is_overloaded};
use crate::ledger::Outcome;
use crate::load::Mix;
use crate::network::{NODES, Network, Zones};
use crate::options::{Options, Pushes};
use crate::support::figures::{Figures, heading, row};

const CONNECTIONS: usize = 16 * NODES;
/// Twice the deadline that a replica gives a call without one.
const TIMEOUT: Duration = Duration::from_secs(20);

pub(super) async fn measure(options: &Options, zones: &Zones) -> Result {
    heading("network | answer | pushes of 200 kB | after, ms");
    let mix = Mix::new(options, 200_000, Pushes::Single);
    let count = options.megabytes.unwrap_or(400) * 1_000_000 / mix.size;
    let mut notes = String::new();
    for network in options.networks_or(&[Network::Zones, Network::Mbit10]) {
        zones.emulate(network);
        let cluster = Cluster::start(options, &options.new, network).await?;
        let (mut load, view) = (FtQueue::load(&cluster, mix).await?, cluster.view().await?);
        let services: Vec<_> =
            (0..CONNECTIONS).map(|it| QueuesClient::new(cluster.connect(it % NODES))).collect();
        let mut pushes = JoinSet::new();
        for mut service in services.into_iter().cycle().take(count) {
            let jobs = load.ledger.issue(1, Instant::now());
            let request = load.queue.push_request(jobs.clone(), &load.ledger);
            pushes.spawn_local(async move {
                let begun = Instant::now();
                (jobs, timeout(TIMEOUT, service.push(request)).await, begun.elapsed())
            });
        }
        let always_shown = ["confirmed", "`OVERLOADED`", "deadline expired"];
        let mut answers =
            BTreeMap::from(always_shown.map(|it| (it.to_owned(), Figures::default())));
        let [confirmed, overloaded, expired] = always_shown;
        for (jobs, answer, took) in pushes.join_all().await {
            let (name, outcome) = match &answer {
                Ok(Ok(_)) => (confirmed, Outcome::Confirmed),
                Ok(Err(status)) if is_overloaded(status) => (overloaded, Outcome::Refused),
                Ok(Err(status)) if status.code() == tonic::Code::DeadlineExceeded => {
                    (expired, Outcome::Unknown)
                }
                Ok(Err(status)) => (status.message(), Outcome::Unknown),
                Err(_) => ("none", Outcome::Unknown),
            };
            load.ledger.pushed(jobs, outcome);
            answers.entry(name.to_owned()).or_default().add(took.as_secs_f64() * 1e3);
        }
        for (answer, times) in answers {
            row(&[&network, &answer, &times.0.len(), &times]);
        }
        let (views, memory) = (cluster.view().await? - view, cluster.peak_memory()?);
        notes += &format!("\n{network}: view changes: {views}, peak memory: {memory} MB.");
        zones.emulate(Network::Loopback);
        load.drain().await?;
    }
    println!("{notes}");
    Ok(())
}
