//! The command line of `work`.

use std::ffi::OsString;
use std::time::Duration;

use clap::{Args, ValueEnum};

use crate::cli::flags::arguments::{ConnectionArguments, duration, positive_duration};
use crate::cli::queues::flags::options::short_text;
use crate::cli::queues::flags::queue::queue_name;

/// The arguments of `work`.
#[derive(Args, Debug)]
#[command(after_help = "\
The command gets the job's body on standard input, exactly as it was sent. In a script, read it with body=$(cat): \
`while read` skips a body that has no line end. The job's id, queue and attempt (from 1) are in FTQUEUE_ITEM_ID, \
FTQUEUE_ITEM_QUEUE and FTQUEUE_ITEM_ATTEMPT, its lease in FTQUEUE_ITEM_LEASE, a header `trace-id` in FTQUEUE_HEADER_TRACE_ID. \
Its options are in FTQUEUE_ITEM_GROUP, FTQUEUE_ITEM_KEY, FTQUEUE_ITEM_PRIORITY and FTQUEUE_ITEM_DUE_TIME. \
A published job has its topic in FTQUEUE_ITEM_TOPIC. One in a dead-letter queue has FTQUEUE_ITEM_SOURCE_QUEUE and FTQUEUE_ITEM_SOURCE_ID.

If the command exits with 0, the job is done and removed. Otherwise the attempt has failed. By default, the next one begins after 1 s, \
then 2 s, 4 s and so on, up to 10 minutes. `ftqueue peek` shows how the command ended, and the last lines of its standard error. After 20 failed \
attempts a job is dead: no worker gets it until you run `ftqueue retry`.

To run again later at no cost of an attempt, the command writes the line `ftqueue-snooze TIME [WHY]` to standard error, and exits with 75. \
TIME is a number of seconds, or a time such as 5m, up to 366d.

To report progress, it writes the line `ftqueue-progress DONE [TOTAL]` to standard error, with whole numbers. `ftqueue peek` shows it.

The lease is renewed while the command runs. Delivery is at least once: a command can run twice for one job, so make it idempotent.

With --then, the command's standard output is sent in the same step as the ack, so it arrives exactly once. The new job has the \
headers, group and priority of the old one. Empty output sends nothing. While that queue is full, the worker keeps the lease and waits.

Ctrl-C, SIGTERM or SIGHUP starts a graceful shutdown: the worker receives no more jobs and waits for the commands that run. A second Ctrl-C or SIGTERM \
stops them and all that they started: by SIGTERM, and by SIGKILL after the grace period or a third signal. Their jobs \
then go to other workers, at no cost of an attempt. But in a queue with a single attempt, they are dead.

Examples:
  ftqueue work mail -- sh -c 'body=$(cat); echo \"job $FTQUEUE_ITEM_ID: $body\"'
  ftqueue work urgent mail --parallel 4 --time-limit 10m -- ./deliver.sh
  ftqueue work orders --then invoices -- ./price.sh
  ftqueue work files --body-arg -- gzip --")]
pub(crate) struct WorkArguments {
    /// The names of up to 8 queues. Jobs of earlier ones are taken first
    #[arg(value_name = "NAME", required = true, value_parser = queue_name)]
    pub(super) queues: Vec<String>,

    /// The command and its arguments, after `--`
    #[arg(value_name = "COMMAND", last = true, required = true)]
    pub(super) command: Vec<OsString>,

    /// Also pass the body as the command's last argument. No shell interprets it
    #[arg(long, env = "FTQUEUE_BODY_ARG")]
    pub(super) body_arg: bool,

    /// Send the command's standard output to this queue, as one job of up to 1 MiB
    #[arg(long, value_name = "QUEUE", value_parser = queue_name)]
    pub(super) then: Option<String>,

    /// If the job is a child in a flow, return the command's standard output to its parent: up to 64 KiB [default: return null]
    #[arg(long, value_name = "FORMAT")]
    pub(super) result: Option<Format>,

    /// Let a batch start jobs in this queue. The command then gets their results; can be repeated
    #[arg(long, value_name = "QUEUE", value_parser = queue_name)]
    pub(super) batch_queue: Vec<String>,

    /// This worker's name, which `ftqueue peek` shows [default: HOST:PID]
    #[arg(long, env = "FTQUEUE_WORKER", value_name = "NAME", value_parser = short_text)]
    pub(super) worker: Option<String>,

    /// Concurrency: how many commands can run at a time
    #[arg(
        long,
        env = "FTQUEUE_PARALLEL",
        value_name = "N",
        default_value_t = 1,
        value_parser = clap::value_parser!(u16).range(1..=1_000)
    )]
    pub(super) parallel: u16,

    /// The lease, from 1s to 12h, instead of the queue's setting. If this worker dies, others get its jobs after that time
    #[arg(long, env = "FTQUEUE_LEASE", value_name = "TIME", value_parser = positive_duration)]
    pub(super) lease: Option<Duration>,

    /// Stop a command that runs for longer than this; its attempt has failed [default: no limit]
    #[arg(long, env = "FTQUEUE_TIME_LIMIT", value_name = "TIME", value_parser = positive_duration)]
    pub(super) time_limit: Option<Duration>,

    /// The time from SIGTERM to SIGKILL when a command is stopped. If its lease is no longer renewed, at most a third of the lease
    #[arg(long, env = "FTQUEUE_GRACE_PERIOD", value_name = "TIME", default_value = "5s", value_parser = duration)]
    pub(super) grace_period: Duration,

    /// Stop a command whose lease cannot be renewed, before another worker can get its job
    #[arg(long, env = "FTQUEUE_STOP_UNRENEWED")]
    pub(super) stop_unrenewed: bool,

    /// Slow down on a queue once three of its jobs have failed in a row, with pauses of up to this time; 0s for no pauses
    #[arg(long, env = "FTQUEUE_MAX_BACKOFF", value_name = "TIME", default_value = "0s", value_parser = duration)]
    pub(super) max_backoff: Duration,

    #[command(flatten)]
    pub(super) connection: ConnectionArguments,
}

/// How a command's output becomes a result.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(super) enum Format {
    /// One JSON value
    Json,
    /// A string, without its last line ends
    Text,
}
