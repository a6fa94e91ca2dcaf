//! The commands for work queues. A folder imports only from the rows below its own:
//!
//! ```text
//! send work import export inspect change configure   the commands
//! select   the jobs or queues that a command means
//! lookup   what several commands ask the cluster
//! flags    the flags and values of jobs and queues
//! common   the caller, its output, and the question before a change
//! ```

mod change;
pub(super) mod common;
mod configure;
mod export;
pub(super) mod flags;
mod import;
mod inspect;
pub(super) mod lookup;
mod select;
mod send;
mod work;

use std::io;

use clap::Subcommand;

use self::change::{key, leases, manage, moves, retry, signal};
use self::common::caller::interruptible;
use self::configure::{quota, schedule, settings, subscriptions, usage};
use self::inspect::{events, list, peek, search, tasks, timeline, workers};
use super::exit::Exit;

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
    Queues(list::QueuesArguments),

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
        QueuesCommand::Queues(arguments) => list::queues(arguments).await,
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
