//! The commands for work queues.

mod bulk;
mod consent;
mod events;
mod export;
mod filter;
mod flows;
mod import;
mod json;
mod key;
mod leases;
mod letters;
mod manage;
mod motion;
mod moves;
mod names;
mod options;
mod overrides;
mod owners;
mod peek;
mod policy;
mod prefix;
mod quota;
mod rate;
mod retry;
mod retry_failed;
mod retry_flows;
pub(super) mod schedule;
mod schedule_body;
mod search;
mod send;
mod settings;
mod signal;
mod subscriptions;
mod tables;
mod tasks;
mod timeline;
mod usage;
mod variables;
mod visits;
mod work;
mod workers;

use std::future::Future;
use std::io::{self, Write as _};
use std::pin::Pin;
use std::time::Duration;

use clap::Subcommand;
use serde::Serialize;

use self::json::FailedRecord;
pub(super) use self::motion::keeps_failing;
use super::call::{explain, still_trying};
use super::exit::Exit;
use super::flags::arguments::{ConnectionArguments, OutputArguments};
use super::stop::signals::Signals;
use crate::client::{CallError, Client};
use crate::model::operation::work::limits::MAX_NAME;
use crate::model::text::{shown_apart, shown_json};

/// How long the calls for a hint can delay a command.
const HINT_TIMEOUT: Duration = Duration::from_secs(2);

/// The commands for work queues.
#[derive(Subcommand, Debug)]
pub(crate) enum QueuesCommand {
    /// Send jobs to a queue, and print their ids
    Send(send::queue::SendArguments),

    /// Send jobs to every queue that subscribes to a topic
    Publish(send::topic::PublishArguments),

    /// Subscribe a queue to a topic, or to all topics that match a pattern
    Subscribe(subscriptions::SubscribeArguments),

    /// Delete a subscription; the queue keeps its jobs
    Unsubscribe(subscriptions::UnsubscribeArguments),

    /// List which queues subscribe to which topics, and which of them are full
    Subscriptions(subscriptions::ListArguments),

    /// Run a command for each job of a queue
    Work(work::WorkArguments),

    /// List the queues, how many jobs they hold, and how fast they move
    Queues(tables::QueuesArguments),

    /// List the tasks, and which of them have become slow or fail
    Tasks(tasks::TasksArguments),

    /// List the workers, and what each holds
    Workers(workers::WorkersArguments),

    /// List a queue's jobs and why their last attempts failed
    Peek(peek::PeekArguments),

    /// Show a queue's job history, including finished jobs
    Events(events::EventsArguments),

    /// Show who purged, deleted or changed queues
    Timeline(timeline::TimelineArguments),

    /// Find a deduplication key, a group or an SQS message id in all queues
    Search(search::SearchArguments),

    /// Show what holds a deduplication key, or free one that is kept
    Key(key::KeyArguments),

    /// Change a queue's lease, retries, limits and annotations
    Set(settings::SetArguments),

    /// Stop delivering a queue's jobs until it is resumed
    Pause(settings::PauseArguments),

    /// Deliver the jobs of a paused queue again
    Resume(settings::ResumeArguments),

    /// Make dead jobs ready again, or run delayed ones now
    Retry(retry::RetryArguments),

    /// Stop running jobs, and keep them as dead
    Cancel(retry::CancelArguments),

    /// Move waiting jobs to another queue, or back from a dead-letter queue
    Move(moves::MoveArguments),

    /// Save a queue's jobs as JSON lines, also from a backup; can then remove them
    Export(export::ExportArguments),

    /// Send jobs from JSON lines; continues after an interruption
    Import(import::ImportArguments),

    /// Remove jobs of a queue: one, some or all
    Purge(manage::PurgeArguments),

    /// Delete a queue with all its jobs
    Delete(manage::DeleteArguments),

    /// Show which prefixes and callers hold the memory, connections and other limits
    Usage(usage::UsageArguments),

    /// Set or show the quotas of a prefix or a caller
    Quota(quota::QuotaArguments),

    /// Send a job at fixed times, as cron does
    Schedule(schedule::ScheduleArguments),

    /// Send a signal to a job that waits for it, such as an approval
    Signal(signal::SignalArguments),

    /// Receive a job, for scripts: print its lease and its body
    Receive(leases::ReceiveArguments),

    /// Remove jobs that are done, by their leases
    Ack(leases::AckArguments),

    /// Give leased jobs back: for another attempt, or as dead
    Release(leases::ReleaseArguments),

    /// Run the jobs of a worker, and stop them if it dies: `work` starts this
    #[command(hide = true)]
    Guard,
}

/// Runs a command.
///
/// # Errors
/// When signals cannot be waited for, or the output cannot be written.
pub(crate) async fn run(command: QueuesCommand) -> io::Result<Exit> {
    match command {
        QueuesCommand::Send(arguments) => send::queue::run(arguments).await,
        QueuesCommand::Publish(arguments) => send::topic::run(arguments).await,
        QueuesCommand::Subscribe(arguments) => {
            interruptible(subscriptions::subscribe(arguments)).await
        }
        QueuesCommand::Unsubscribe(arguments) => {
            interruptible(subscriptions::unsubscribe(arguments)).await
        }
        QueuesCommand::Subscriptions(arguments) => {
            interruptible(subscriptions::list(arguments)).await
        }
        QueuesCommand::Work(arguments) => work::run(arguments).await,
        QueuesCommand::Queues(arguments) => tables::queues(arguments).await,
        QueuesCommand::Tasks(arguments) => interruptible(tasks::run(arguments)).await,
        QueuesCommand::Workers(arguments) => interruptible(workers::run(arguments)).await,
        QueuesCommand::Peek(arguments) => interruptible(peek::run(arguments)).await,
        QueuesCommand::Set(arguments) => interruptible(settings::set(arguments)).await,
        QueuesCommand::Pause(arguments) => interruptible(settings::pause(arguments)).await,
        QueuesCommand::Resume(arguments) => interruptible(settings::resume(arguments)).await,
        QueuesCommand::Retry(arguments) => retry::retry(arguments).await,
        QueuesCommand::Cancel(arguments) => retry::cancel(arguments).await,
        QueuesCommand::Move(arguments) => interruptible(moves::run(arguments)).await,
        QueuesCommand::Events(arguments) => events::run(arguments).await,
        QueuesCommand::Timeline(arguments) => interruptible(timeline::run(arguments)).await,
        QueuesCommand::Search(arguments) => search::run(arguments).await,
        QueuesCommand::Key(arguments) => key::run(arguments).await,
        QueuesCommand::Export(arguments) => export::run(arguments).await,
        QueuesCommand::Import(arguments) => import::run(arguments).await,
        QueuesCommand::Purge(arguments) => manage::purge(arguments).await,
        QueuesCommand::Delete(arguments) => manage::delete(arguments).await,
        QueuesCommand::Usage(arguments) => usage::run(arguments).await,
        QueuesCommand::Quota(arguments) => interruptible(quota::run(arguments)).await,
        QueuesCommand::Schedule(arguments) => interruptible(schedule::run(arguments)).await,
        QueuesCommand::Signal(arguments) => interruptible(signal::run(arguments)).await,
        QueuesCommand::Receive(arguments) => interruptible(leases::receive(arguments)).await,
        QueuesCommand::Ack(arguments) => interruptible(leases::ack(arguments)).await,
        QueuesCommand::Release(arguments) => interruptible(leases::release(arguments)).await,
        QueuesCommand::Guard => work::guard::run().await,
    }
}

/// Runs calls until a signal comes.
async fn interruptible(calls: impl Future<Output = io::Result<Exit>>) -> io::Result<Exit> {
    until_signal(Box::pin(calls)).await
}

async fn until_signal(
    calls: Pin<Box<dyn Future<Output = io::Result<Exit>> + '_>>,
) -> io::Result<Exit> {
    let mut signals = Signals::new()?;
    tokio::select! {
        result = calls => result,
        _ = signals.next() => {
            tell("interrupted: the last call may have been executed");
            Ok(Exit::Unknown)
        }
    }
}

/// The client that makes a command's calls, and the output format.
#[derive(Clone)]
struct Caller {
    client: Client,
    json: bool,
}

impl Caller {
    fn new(connection: &ConnectionArguments, output: OutputArguments) -> Self {
        Self { client: client(connection, output.json), json: output.json }
    }

    /// Tells why a call failed; gives the exit code.
    fn failed(&self, what: &str, error: &CallError) -> io::Result<Exit> {
        if self.json {
            print(&FailedRecord::new(error.failure()))?;
        } else {
            tell(&failed(what, error, &self.client));
        }
        Ok(Exit::of_failure(error.failure()))
    }

    /// Tells a person what the command leaves out.
    fn hint(&self, text: &str) {
        if !self.json {
            tell(text);
        }
    }

    /// Prints `text`, or the record for machines.
    fn done(&self, text: &str, record: &impl Serialize) -> io::Result<Exit> {
        if self.json {
            print(record)?;
        } else {
            writeln!(io::stdout(), "{text}")?;
        }
        Ok(Exit::Ok)
    }
}

/// A client that tells a person at once if no replica can be reached.
fn client(connection: &ConnectionArguments, json: bool) -> Client {
    let client = connection.client();
    if json {
        return client;
    }
    let same = client.clone();
    client.on_unreached(move |why| tell(&still_trying(why, &same)))
}

/// What went wrong with a call, in words.
fn failed(what: &str, error: &CallError, client: &Client) -> String {
    let unknown = "unknown: it may have been executed; running it again does no harm";
    explain(what, error.message(), unknown, error.failure(), error.location(), client)
}

/// Prints a record as a line of JSON.
fn print(record: &impl Serialize) -> io::Result<()> {
    let line = shown_json(serde_json::to_string(record)?);
    writeln!(io::stdout(), "{line}")
}

/// Prints a message for people. A failed write does not affect the calls.
fn tell(text: &str) {
    writeln!(io::stderr(), "{text}").unwrap_or_default();
}

/// Reads a queue's name.
fn queue_name(text: &str) -> Result<String, String> {
    if (1..=MAX_NAME).contains(&text.len()) {
        return Ok(text.to_owned());
    }
    Err(format!("a queue's name has 1 to {MAX_NAME} bytes"))
}

/// A number of jobs, in words.
fn jobs(count: u64) -> String {
    if count == 1 { "1 job".to_owned() } else { format!("{count} jobs") }
}

/// A queue's name in a sentence.
fn named(queue: &str) -> String {
    shown_apart(queue)
}
