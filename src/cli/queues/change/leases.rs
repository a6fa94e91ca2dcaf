//! `ftqueue receive`, `ack` and `release`: a worker in a script.

use std::fs::File;
use std::io::{self, IsTerminal as _, Write as _};
use std::os::fd::AsFd as _;
use std::time::Duration;

use clap::Args;
use serde_json::json;

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{
    ConnectionArguments, OutputArguments, duration, positive_duration,
};
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::json::ItemRecord;
use crate::cli::queues::common::output::tell;
use crate::cli::queues::flags::options::short_text;
use crate::cli::queues::flags::queue::queue_name;
use crate::cli::queues::lookup::names;
use crate::client::{Answered, CallError, Job, ReceiveOptions, Release};
use crate::model::operation::work::limits::MAX_IDS;
use crate::model::text::{shown, shown_json};

/// How many bytes a pipe takes whole or not at all, on any system.
const PIPE_BUF: usize = 512;

/// What `--timeout` is besides `--wait`.
const TIMEOUT: &str =
    "How long the command may take in addition to --wait, such as 500ms, 5s or 2m";

/// The arguments of `receive`.
#[derive(Args, Debug)]
#[command(mut_arg("timeout", |timeout| timeout.help(TIMEOUT)), after_help = "\
Prints the lease's number on the first line and the job's body after it. On a terminal, the body is escaped. Prints nothing \
if no job comes in time. --json also has the job's headers, options and topic.

When the job is done, run `ftqueue ack LEASE`. If it failed, run `ftqueue release LEASE`. If you run neither, another worker \
gets the job when the lease ends. `ftqueue work` does all of this for you.

Examples:
  ftqueue receive mail --wait 20s
  ftqueue receive mail --json | jq -r .body
  ftqueue receive mail | { read -r lease && wc -c && ftqueue ack \"$lease\"; }")]
pub(crate) struct ReceiveArguments {
    /// The queue's name
    #[arg(value_name = "NAME", value_parser = queue_name)]
    queue: String,

    /// How long to wait for a job if the queue has none, such as 20s; 0s does not wait
    #[arg(
        long,
        env = "FTQUEUE_WAIT",
        value_name = "TIME",
        default_value = "0s",
        value_parser = duration
    )]
    wait: Duration,

    /// How long the job is yours, from 1s to 12h, instead of the queue's setting
    #[arg(long, env = "FTQUEUE_LEASE", value_name = "TIME", value_parser = positive_duration)]
    lease: Option<Duration>,

    /// Your name as a worker, which `ftqueue peek` shows
    #[arg(long, env = "FTQUEUE_WORKER", value_name = "NAME", value_parser = short_text)]
    worker: Option<String>,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// Runs `receive`.
pub(crate) async fn receive(arguments: ReceiveArguments) -> io::Result<Exit> {
    let ReceiveArguments { queue, wait, lease, worker, connection, output } = arguments;
    let caller = Caller::new(&connection, output);
    let options =
        lease.into_iter().fold(ReceiveOptions::default().wait(wait), ReceiveOptions::lease);
    let options = options.worker(worker.unwrap_or_default());
    let items = match caller.client.receive_jobs(&[&queue], options).await {
        Ok(received) => received.answer.jobs,
        Err(error) => return caller.failed("receive", &error),
    };
    if items.is_empty() && !output.json {
        names::tell_if_missing(&caller.client, &queue, tell).await;
    }
    for item in items {
        if let Err(error) = write(&item, output.json) {
            // No reader got this job, so release it at once. If that fails, other workers get it when its lease ends.
            drop(caller.client.release(&[item.lease], Release::untried()).await);
            tell(&format!("job {} could not be written, and is given back", item.id));
            return Err(error);
        }
    }
    Ok(Exit::Ok)
}

/// Fails if the reader cannot have the job. A reader that leaves after the beginning, as `head -1` does, has the lease.
fn write(item: &Job, json: bool) -> io::Result<()> {
    // Without a buffer, it is known which bytes were written.
    let mut out = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let bytes = if json {
        (shown_json(serde_json::to_string(&ItemRecord::from(item))?) + "\n").into_bytes()
    } else if out.is_terminal() {
        format!("{}\n{}\n", item.lease, shown(&item.body)).into_bytes()
    } else {
        [format!("{}\n", item.lease).as_bytes(), &item.body].concat()
    };
    let (beginning, rest) = bytes.split_at(bytes.len().min(PIPE_BUF));
    out.write_all(beginning)?;
    match out.write_all(rest) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// The arguments of `ack`.
#[derive(Args, Debug)]
#[command(after_help = "\
Exits with 1 if a lease is no longer valid: the job was delivered again, released or removed, or is dead. A lease that has \
merely ended is still valid. The jobs of the other leases are removed in any case.

Example:
  ftqueue ack 17")]
pub(crate) struct AckArguments {
    /// The leases, as `receive` printed them
    #[arg(value_name = "LEASE", required = true)]
    leases: Vec<u64>,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// Runs `ack`.
pub(crate) async fn ack(arguments: AckArguments) -> io::Result<Exit> {
    let caller = Caller::new(&arguments.connection, arguments.output);
    end(&caller, "ack", &arguments.leases, async |leases| caller.client.ack(leases).await).await
}

/// The arguments of `release`.
#[derive(Args, Debug)]
#[command(after_help = "\
Without --delay, the next attempt can begin after the queue's retry delay: see `ftqueue set --help`. \
A job whose last attempt failed is dead: see `ftqueue peek` and `ftqueue retry`. Exits with 1 if a lease is no \
longer valid.

Example:
  lease=$(ftqueue receive mail --json | jq .lease)
  ftqueue release \"$lease\" --error 'no such address'")]
pub(crate) struct ReleaseArguments {
    /// The leases, as `receive` printed them
    #[arg(value_name = "LEASE", required = true)]
    leases: Vec<u64>,

    /// What went wrong: `ftqueue peek` shows it
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    error: String,

    /// How long to wait before the next attempt, up to 365d
    #[arg(long, value_name = "TIME", value_parser = duration)]
    delay: Option<Duration>,

    /// Make the jobs dead at once, whatever attempts are left
    #[arg(long, conflicts_with = "delay")]
    dead: bool,

    /// Do not count this as an attempt: the work was not begun
    #[arg(long, conflicts_with_all = ["dead", "error"])]
    untried: bool,

    /// Run the jobs again after this time, up to 365d, at no cost of an attempt. --error can say why
    #[arg(long, value_name = "TIME", value_parser = duration, conflicts_with_all = ["dead", "delay", "untried"])]
    snooze: Option<Duration>,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// Runs `release`.
pub(crate) async fn release(arguments: ReleaseArguments) -> io::Result<Exit> {
    let ReleaseArguments { leases, error, delay, dead, untried, snooze, connection, output } =
        arguments;
    let caller = Caller::new(&connection, output);
    let mut release = match snooze {
        Some(delay) => Release::snooze(delay).because(error),
        None if untried => Release::untried(),
        None => Release::failed(error),
    };
    if let Some(delay) = delay {
        release = release.delay(delay);
    }
    if dead {
        release = release.dead();
    }
    let call = async |leases: &[u64]| caller.client.release(leases, release.clone()).await;
    end(&caller, "release", &leases, call).await
}

/// Ends any number of leases, with as many calls as that takes.
async fn end(
    caller: &Caller,
    what: &str,
    leases: &[u64],
    call: impl AsyncFn(&[u64]) -> Result<Answered<Vec<u64>>, CallError>,
) -> io::Result<Exit> {
    let (mut lost, mut sequence) = (Vec::new(), 0);
    for (index, some) in leases.chunks(MAX_IDS).enumerate() {
        match call(some).await {
            Ok(answered) => {
                lost.extend(answered.answer);
                sequence = answered.sequence;
            }
            Err(error) => {
                let exit = caller.failed(what, &error)?;
                if index > 0 {
                    let (done, lost) = (index * MAX_IDS, lost.len());
                    tell(&format!(
                        "  before   done for the first {done} leases, of which {lost} no longer counted"
                    ));
                }
                return Ok(exit);
            }
        }
    }
    ended(caller, &lost, sequence)
}

/// Tells which leases did not count.
fn ended(caller: &Caller, lost: &[u64], sequence: u64) -> io::Result<Exit> {
    if lost.is_empty() || caller.json {
        caller.done("ok", &json!({ "lost": lost, "sequence": sequence }))?;
    }
    for lease in lost.iter().filter(|_| !caller.json) {
        tell(&format!(
            "lease {lease} no longer counts: the job was delivered again, released or removed, or is dead"
        ));
    }
    Ok(if lost.is_empty() { Exit::Ok } else { Exit::Refused })
}
