//! The flags of `bench --jobs`.

use std::time::Duration;

use bytesize::ByteSize;
use clap::{Args, value_parser};
use serde::{Serialize, Serializer};

use super::ledger::NUMBER_BYTES;
use crate::cli::flags::arguments::duration;
use crate::model::operation::work::limits::{MAX_BODY, MAX_ITEMS};

/// The shape of a load of jobs. The report repeats it.
#[derive(Args, Serialize, Clone, Copy, Debug)]
#[command(next_help_heading = "Jobs")]
#[group(requires = "jobs", conflicts_with_all = ["clients", "queues", "mix", "echo", "drain", "history"])]
pub(in crate::cli::bench) struct JobArguments {
    /// Push, receive and ack jobs, instead of integers
    #[arg(long, env = "FTQUEUE_BENCH_JOBS")]
    #[serde(skip)]
    jobs: bool,

    /// The length of each body, from 8B to 1MiB
    #[arg(long, env = "FTQUEUE_BENCH_SIZE", value_name = "SIZE", default_value = "100B", value_parser = size)]
    #[serde(rename = "size_bytes")]
    pub(super) size: usize,

    /// How many jobs a push has, and a receive at most: up to 100, with 1MiB in all
    #[arg(long, env = "FTQUEUE_BENCH_BATCH", value_name = "N", default_value = "1")]
    #[arg(value_parser = value_parser!(u32).range(1..=MAX_ITEMS as i64))]
    pub(super) batch: u32,

    /// How many pushes can be in flight
    #[arg(long, env = "FTQUEUE_BENCH_PRODUCERS", value_name = "N", default_value = "64")]
    #[arg(value_parser = value_parser!(u32).range(1..=1_000))]
    pub(super) producers: u32,

    /// How many workers receive and ack jobs
    #[arg(long, env = "FTQUEUE_BENCH_WORKERS", value_name = "N", default_value = "64")]
    #[arg(value_parser = value_parser!(u32).range(1..=1_000))]
    pub(super) workers: u32,

    /// Push this many jobs/s in all [default: as many as the cluster takes]
    #[arg(long, env = "FTQUEUE_BENCH_RATE", value_name = "N")]
    #[arg(value_parser = value_parser!(u32).range(1..=10_000_000))]
    pub(super) rate: Option<u32>,

    /// Give each job one of this many priorities, from 0 upwards, at random: up to 10
    #[arg(long, env = "FTQUEUE_BENCH_PRIORITIES", value_name = "N", default_value = "1")]
    #[arg(value_parser = value_parser!(u32).range(1..=10))]
    pub(super) priorities: u32,

    /// Give each job one of this many groups, at random. A group runs one job at a time
    #[arg(long, env = "FTQUEUE_BENCH_GROUPS", value_name = "N", default_value = "0")]
    pub(super) groups: u32,

    /// Give each job its own key
    #[arg(long, env = "FTQUEUE_BENCH_KEYS")]
    pub(super) keys: bool,

    /// Delay each job by this time, which does not count in the time from push to worker
    #[arg(long, env = "FTQUEUE_BENCH_DELAY", value_name = "TIME", default_value = "0s", value_parser = duration)]
    #[serde(rename = "delay_seconds", serialize_with = "seconds")]
    pub(super) delay: Duration,
}

impl JobArguments {
    pub(in crate::cli::bench) fn are_wanted(&self) -> bool {
        self.jobs
    }

    /// # Errors
    /// Says why the flags do not fit together.
    pub(super) fn check(&self) -> Result<(), String> {
        let most = MAX_BODY / self.size;
        if self.batch as usize > most {
            return Err(format!(
                "a push has at most 1MiB: with this --size, --batch can be up to {most}"
            ));
        }
        Ok(())
    }
}

fn size(text: &str) -> Result<usize, &'static str> {
    let size = text.parse().ok().and_then(|ByteSize(size)| usize::try_from(size).ok());
    size.filter(|size| (NUMBER_BYTES..=MAX_BODY).contains(size))
        .ok_or("expected a size from 8B to 1MiB, such as 100B or 20kB")
}

fn seconds<S: Serializer>(time: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_f64(time.as_secs_f64())
}
