//! The command line.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::builder::RangedU64ValueParser;
use clap::{Parser, ValueEnum};

use crate::error::Result;
use crate::network::Network;

/// Measure three replicas on emulated networks. Needs root; see benches/README.md
#[derive(Parser)]
pub(crate) struct Options {
    /// What to measure. By default, all but `latency`, `ordinary` and `cell` for which the programs are given
    scenarios: Vec<Scenario>,
    /// The server to measure
    #[arg(long, env = "FTQ_NEW", default_value = env!("CARGO_BIN_EXE_ftqueue"))]
    pub(crate) new: PathBuf,
    /// An earlier server to compare with
    #[arg(long, env = "FTQ_OLD")]
    pub(crate) old: Option<PathBuf>,
    /// The directory with rabbitmq-server, rabbitmq-queues and erl
    #[arg(long, env = "FTQ_RABBITMQ")]
    pub(crate) rabbitmq: Option<PathBuf>,
    /// Connect all clients of RabbitMQ to the queue's leader, instead of to all nodes
    #[arg(long)]
    pub(crate) at_leader: bool,
    /// The receive buffer that replicas ask for, in bytes. The default is Linux's usual limit
    #[arg(long, env = "FTQUEUE_RECEIVE_BUFFER", default_value_t = 212_992)]
    pub(crate) receive_buffer: usize,
    /// How many rounds give a median
    #[arg(long, default_value_t = 3, value_parser = between(1, 1_000))]
    pub(crate) rounds: usize,
    /// How long the load of a round lasts. Each scenario has its own default
    #[arg(long, value_parser = seconds)]
    seconds: Option<Duration>,
    /// The lengths of bodies, in bytes (table, cell). `latency` and `ordinary` take the first
    #[arg(long, value_delimiter = ',', default_value = "100,2000,20000,200000")]
    #[arg(value_parser = between(8, 1 << 20))]
    pub(crate) sizes: Vec<usize>,
    /// Whether a push has one job or a batch (table, cell)
    #[arg(long, value_delimiter = ',')]
    pushes: Vec<Pushes>,
    /// The networks (table, latency, cell, beside, copy, rejoin, links, overload)
    #[arg(long, value_delimiter = ',')]
    networks: Vec<Network>,
    /// The loads (ordinary). By default, all
    #[arg(long, value_delimiter = ',')]
    loads: Vec<Day>,
    /// Jobs a second (ordinary). With 0, each sender sends as soon as its last job is confirmed
    #[arg(long, value_delimiter = ',', default_value = "0,100", value_parser = between(0, 100_000))]
    pub(crate) rates: Vec<usize>,
    /// For how many seconds a node is slow before the measurement begins (ordinary)
    #[arg(long, default_value = "10", value_parser = seconds)]
    pub(crate) settle: Duration,
    /// How many pushes are in flight
    #[arg(long, default_value_t = 64, value_parser = between(1, 4_096))]
    pub(crate) producers: usize,
    /// How many workers finish jobs
    #[arg(long, default_value_t = 6, value_parser = between(1, 1_024))]
    pub(crate) workers: usize,
    /// How much is held (copy: 60, rejoin: 1000) or pushed at once (overload: 400)
    #[arg(long, value_parser = between(1, 3_000))]
    pub(crate) megabytes: Option<usize>,
    /// After how many seconds a scenario is abandoned
    #[arg(long, default_value_t = 420)]
    pub(crate) time_limit: u64,
    /// Append the replicas' logs to this file
    #[arg(long)]
    pub(crate) log: Option<PathBuf>,
    /// Cargo passes this.
    #[arg(long = "bench", hide = true)]
    _bench: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Scenario {
    /// Finished jobs a second, beside RabbitMQ
    Table,
    /// The time from push to worker at 1,000 jobs a second, beside RabbitMQ, also with a killed node
    Latency,
    /// The times of a send and to the worker, with few senders, idle workers or a slow node
    Ordinary,
    /// Jobs of 20 kB with 1 % loss, against loopback
    Loss,
    /// Small calls, old against new
    Small,
    /// The pause when a replica is killed or hangs, old against new
    Pauses,
    /// Small calls while one client pushes 1 MiB without a pause
    Beside,
    /// The copy to an emptied replica, old against new
    Copy,
    /// An emptied replica's return under full load
    Rejoin,
    /// Slow links, alone and shared with a TCP transfer
    Links,
    /// Thousands of large pushes at once
    Overload,
    /// A rolling upgrade from old to new under load
    Upgrade,
    /// FTQueue's part of the table, with the processor time of each process
    Cell,
}

#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum Pushes {
    Single,
    Batch,
}

/// The loads of an ordinary day.
#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(crate) enum Day {
    /// One sender and one worker
    One,
    /// One sender and 12 workers
    Idle12,
    /// One sender and 60 workers
    Idle60,
    /// A sender at each node, and 12 workers
    Each,
    /// A node that nobody calls stands still for 40 of each 100 ms
    Paused,
    /// A node that nobody calls is 20 ms away
    Far,
}

impl Options {
    pub(crate) fn scenarios(&self) -> Vec<Scenario> {
        let mut possible = Scenario::value_variants().to_vec();
        possible.retain(|scenario| match scenario {
            Scenario::Latency | Scenario::Ordinary | Scenario::Cell => false,
            Scenario::Table => self.rabbitmq.is_some(),
            Scenario::Small | Scenario::Pauses | Scenario::Copy | Scenario::Upgrade => {
                self.old.is_some()
            }
            _ => true,
        });
        given_or(&self.scenarios, &possible)
    }

    pub(crate) fn old_and_new(&self) -> Result<[&Path; 2]> {
        Ok([self.old.as_ref().ok_or("set FTQ_OLD to the server of an earlier release")?, &self.new])
    }

    pub(crate) fn time_or(&self, seconds: f64) -> Duration {
        self.seconds.unwrap_or_else(|| Duration::from_secs_f64(seconds))
    }

    pub(crate) fn networks_or(&self, usual: &[Network]) -> Vec<Network> {
        given_or(&self.networks, usual)
    }

    pub(crate) fn days(&self) -> Vec<Day> {
        given_or(&self.loads, Day::value_variants())
    }

    pub(crate) fn pushes_or(&self, usual: &[Pushes]) -> Vec<Pushes> {
        given_or(&self.pushes, usual)
    }
}

fn given_or<T: Clone>(given: &[T], usual: &[T]) -> Vec<T> {
    if given.is_empty() { usual } else { given }.to_vec()
}

fn between(least: u64, most: u64) -> RangedU64ValueParser<usize> {
    (least..=most).into()
}

fn seconds(text: &str) -> std::result::Result<Duration, &'static str> {
    let seconds = text.parse().ok().filter(|seconds| (0.1..=3_600.0).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or("expected a number from 0.1 to 3600")
}
