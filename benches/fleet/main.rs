//! What a fleet of waiting workers costs a full replica: `cargo bench --bench fleet`.
//!
//! `benches/README.md` describes the method.

#[allow(dead_code, reason = "the system tests use the rest")]
#[path = "../../tests/system/secure/line.rs"]
mod line;
#[allow(dead_code, reason = "the system tests use the rest")]
#[path = "../../tests/system/secure/site.rs"]
mod site;
#[path = "../support/mod.rs"]
mod support;
mod workers;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use bytesize::ByteSize;
use clap::{Parser, value_parser};
use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;
use ftqueue::testing::proto::{StatusRequest, Usage};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::line::{reason, tls};
use crate::site::Site;
use crate::support::backlog::site::until;
use crate::support::cluster::Replica;
use crate::support::connection::{Connection, Dialer, allow_many_connections, framed, push_of};
use crate::support::figures::{heading, number, row};
use crate::support::{cluster, tool};
use crate::workers::Workers;

/// The large fleet is compared with so many workers.
const FEW: usize = 10;

/// Compare the cost of a job with few and with many waiting workers, and then flood the replica; see benches/README.md
#[derive(Parser)]
struct Options {
    /// The replica's --memory
    #[arg(long, value_name = "SIZE", default_value = "4GiB")]
    memory: ByteSize,
    /// How full the queues are, in percent of their limit
    #[arg(long, value_name = "PERCENT", default_value_t = 100, value_parser = value_parser!(u64).range(..=100))]
    fill: u64,
    /// How many workers the large fleet has
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    workers: usize,
    /// Jobs a second
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = value_parser!(u32).range(1..))]
    rate: u32,
    /// How long each fleet is measured
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Cargo passes this.
    #[arg(long = "bench", hide = true)]
    _bench: bool,
}

async fn usage(connection: &Connection) -> Usage {
    let mut admin = FtQueueAdminClient::new(connection.clone());
    admin.status(StatusRequest {}).await.unwrap().into_inner().usage.unwrap()
}

/// Bodies of 256 bytes are the longest that stay in memory, so they fill it with the fewest jobs.
async fn fill(connection: &Connection, Options { memory, fill, .. }: &Options) {
    let agreed = async || match usage(connection).await.items_memory_limit_bytes {
        // That is the limit until the replica has told its memory.
        limit if limit == 4 << 30 => Err(()),
        limit => Ok(limit),
    };
    let (limit, begun) = (until("the limit follows from the memory", agreed).await, Instant::now());
    let mut is_full = false;
    while !is_full && usage(connection).await.items_memory_bytes < limit * fill / 100 {
        let pushes: JoinSet<_> = (0..32).map(|_| connection.push("backlog", 100, 256)).collect();
        for refusal in pushes.join_all().await.into_iter().filter_map(Result::err) {
            is_full |= reason(&refusal) == "ITEMS_FULL";
            assert!(is_full || reason(&refusal) == "OVERLOADED", "{refusal}");
        }
    }
    let (held, took) = (ByteSize(usage(connection).await.items_memory_bytes), begun.elapsed());
    println!("--memory {memory}: the queues hold {held} of {}, after {took:.0?}", ByteSize(limit));
}

/// Waits until the replica takes less than a third of a core, so that no snapshot is measured. A fleet that asks again takes less.
async fn until_calm(replica: &Replica) {
    for _ in 0..120 {
        let before = replica.processor_time();
        sleep(Duration::from_secs(1)).await;
        if replica.processor_time().saturating_sub(before) < Duration::from_millis(330) {
            return;
        }
    }
    println!("the replica is still busy after two minutes");
}

/// Opens so many connections, each with two pushes that never finish. Some of those are long.
async fn flood(replica: &Replica, dialer: &Dialer, count: u64) {
    let [short, medium, long] = [100, 60_000, 1_000_000].map(|it| framed(&push_of("flood", 1, it)));
    let (mut calls, mut ended, mut unopened) = (JoinSet::new(), 0, 0);
    for index in 0..count {
        let Ok(connection) = dialer.open().await else {
            unopened += 1;
            continue;
        };
        calls.spawn(connection.stall(&short));
        calls.spawn(connection.stall(match index % 64 {
            0 => &long,
            1..=8 => &medium,
            _ => &short,
        }));
    }
    // The replica reads what is still on its way.
    sleep(Duration::from_secs(2)).await;
    while calls.try_join_next().is_some() {
        ended += 1;
    }
    let (stalled, resident) = (calls.len(), ByteSize(replica.memory("VmRSS")));
    println!(
        "flood: {unopened} of {count} connections failed; {stalled} calls stall, {ended} were refused or cut off; RSS {resident}"
    );
}

/// Returns whether no call of the fleets was refused, and the replica has stayed within its memory.
async fn run(options: Options) -> bool {
    allow_many_connections();
    let site = Site::new();
    site.add_caller("fleet", "push = ['*']\nwork = ['*']");
    site.add_caller("flood", "push = ['flood']");
    let cluster = site.start(1, &[("FTQUEUE_MEMORY", &options.memory.0.to_string())]).await;
    let replica = &cluster.replicas[0];
    let dialer = |caller: &str| Dialer {
        tls: tls(&site),
        token: Some(site.token(caller)),
        ..Dialer::to(replica.grpc)
    };
    let sender = dialer("fleet").open().await.unwrap();
    fill(&sender, &options).await;

    heading("waiting workers | processor time for a job, µs | p50, ms | p99, ms | refusals | RSS");
    let (mut workers, mut costs, mut refusals) = (Workers::new(dialer("fleet")), Vec::new(), 0);
    for count in [FEW, options.workers] {
        workers.grow_to(count).await;
        until_calm(replica).await;
        // The first second only warms up.
        workers.serve(&sender, options.rate, 1).await;
        let before = replica.processor_time();
        let times = workers.serve(&sender, options.rate, options.seconds).await;
        let spent = replica.processor_time().saturating_sub(before);
        let cost = spent.as_secs_f64() * 1e6 / times.0.len() as f64;
        let [p50, p99] = [50.0, 99.0].map(|percent| number(times.percentile(percent)));
        let (refused, resident) = (workers.take_refusals(), ByteSize(replica.memory("VmRSS")));
        row(&[&count, &number(cost), &p50, &p99, &refused, &resident]);
        costs.push(cost);
        refusals += refused;
    }
    println!("with the large fleet, a job costs {} times as much", number(costs[1] / costs[0]));

    // With the fleet, that is beyond the limits of connections and of calls.
    flood(replica, &dialer("flood"), options.memory.0 / (512 << 10)).await;
    let peak = ByteSize(replica.memory("VmHWM"));
    println!("peak RSS: {peak} of {}", options.memory);
    refusals == 0 && peak <= options.memory
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    support::run_and_clean_up(run(Options::parse())).await
}
