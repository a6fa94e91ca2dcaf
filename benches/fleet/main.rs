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
use ftqueue::testing::proto::{StatusRequest, StatusResponse, Usage};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::line::{reason, tls};
use crate::site::Site;
use crate::support::backlog::site::until;
use crate::support::cluster::{Cluster, Replica};
use crate::support::connection::{Connection, Dialer, allow_many_connections, framed, push_of};
use crate::support::figures::{Figures, heading, number, row};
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
    /// For how many seconds each fleet is measured, one at a time
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// How long a receive waits for a job
    #[arg(long, value_name = "SECONDS", default_value_t = 50, value_parser = value_parser!(i64).range(1..=50))]
    wait: i64,
    /// For how long the fleets are then measured without jobs
    #[arg(long, value_name = "SECONDS", default_value_t = 100)]
    idle: u64,
    /// How many connections the flood has. By default, one for each 512 KiB of --memory
    #[arg(long, value_name = "N")]
    flood: Option<u64>,
    /// Cargo passes this.
    #[arg(long = "bench", hide = true)]
    _bench: bool,
}

async fn status(connection: &Connection) -> StatusResponse {
    let mut admin = FtQueueAdminClient::new(connection.clone());
    admin.status(StatusRequest {}).await.unwrap().into_inner()
}

async fn usage(connection: &Connection) -> Usage {
    status(connection).await.usage.unwrap()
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

/// Waits until the replica takes less than a third of a core, so that no snapshot is measured.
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

fn dialer(site: &Site, replica: &Replica, caller: &str) -> Dialer {
    Dialer { tls: tls(site), token: Some(site.token(caller)), ..Dialer::to(replica.grpc) }
}

/// A replica of its own with its workers, and what was measured there.
struct Fleet {
    cluster: Cluster,
    sender: Connection,
    workers: Workers,
    /// The processor time for a job in each second, in µs.
    costs: Figures,
    /// The time of each job from send to worker, in ms.
    times: Figures,
    operations: u64,
}

impl Fleet {
    async fn start(site: &Site, options: &Options) -> Self {
        let cluster = site.start(1, &[("FTQUEUE_MEMORY", &options.memory.0.to_string())]).await;
        let dialer = dialer(site, &cluster.replicas[0], "fleet");
        let sender = dialer.open().await.unwrap();
        fill(&sender, options).await;
        until_calm(&cluster.replicas[0]).await;
        let (workers, (costs, times)) = (Workers::new(dialer, options.wait), Default::default());
        Self { cluster, sender, workers, costs, times, operations: 0 }
    }

    fn replica(&self) -> &Replica {
        &self.cluster.replicas[0]
    }

    /// A connection's first job makes its buffers grow. So each worker gets one before the clock runs.
    async fn warm_up(&mut self, count: usize, rate: u32) {
        self.workers.grow_to(count).await;
        self.workers.serve(&self.sender, rate, count as u32 / rate + 1).await;
    }

    async fn measure_a_second(&mut self, rate: u32) {
        let sequence = status(&self.sender).await.sequence;
        let before = self.replica().processor_time();
        let times = self.workers.serve(&self.sender, rate, 1).await;
        let spent = self.replica().processor_time().saturating_sub(before);
        self.operations += status(&self.sender).await.sequence - sequence;
        self.costs.add(spent.as_secs_f64() * 1e6 / times.0.len() as f64);
        self.times.0.extend(times.0);
    }

    /// The percent of a core that the replica takes without jobs.
    async fn measure_idle(&self, time: Duration) -> f64 {
        let before = self.replica().processor_time();
        sleep(time).await;
        100.0 * self.replica().processor_time().saturating_sub(before).div_duration_f64(time)
    }
}

/// Returns whether no call of the fleets was refused, and the replica has stayed within its memory.
async fn run(options: Options) -> bool {
    allow_many_connections();
    let site = Site::new();
    site.add_caller("fleet", "push = ['*']\nwork = ['*']");
    site.add_caller("flood", "push = ['flood']");
    let mut few = Fleet::start(&site, &options).await;
    let mut many = Fleet::start(&site, &options).await;
    many.warm_up(options.workers, options.rate).await;
    few.warm_up(FEW, options.rate).await;

    // The fleets take turns, because the machine's speed varies by more than they differ.
    let ids = [&few, &many].map(|fleet| fleet.replica().process_id());
    println!("measuring the processes {ids:?}");
    for _ in 0..options.seconds {
        few.measure_a_second(options.rate).await;
        many.measure_a_second(options.rate).await;
    }
    let idle = Duration::from_secs(options.idle);
    let idle = tokio::join!(few.measure_idle(idle), many.measure_idle(idle));

    heading(
        "waiting workers | processor time for a job, µs | operations for a job | p50, ms | p99, ms \
         | without jobs, % of a core | refusals | RSS",
    );
    for (fleet, count, idle) in [(&few, FEW, idle.0), (&many, options.workers, idle.1)] {
        let operations = number(fleet.operations as f64 / fleet.times.0.len() as f64);
        let [p50, p99] = [50.0, 99.0].map(|percent| number(fleet.times.percentile(percent)));
        let (refused, memory) = (fleet.workers.refusals(), fleet.replica().memory("VmRSS"));
        let idle = number(idle);
        row(&[&count, &fleet.costs, &operations, &p50, &p99, &idle, &refused, &ByteSize(memory)]);
    }
    let ratios = many.costs.0.iter().zip(&few.costs.0).map(|(many, few)| many / few);
    println!("with the large fleet, a job costs {} times as much", Figures(ratios.collect()));
    let refusals = few.workers.refusals() + many.workers.refusals();

    // With the fleet, the default is beyond the limits of connections and of calls.
    let count = options.flood.unwrap_or(options.memory.0 / (512 << 10));
    flood(many.replica(), &dialer(&site, many.replica(), "flood"), count).await;
    let peak = ByteSize(many.replica().memory("VmHWM"));
    println!("peak RSS: {peak} of {}", options.memory);
    refusals == 0 && peak <= options.memory
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    support::run_and_clean_up(run(Options::parse())).await
}
