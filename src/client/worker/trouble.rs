//! What a worker reports, and its lines in a log.

use std::fmt;
use std::time::Duration;

use crate::client::{CallError, Job};
// The client alone has no tables of Unicode.
#[cfg(not(feature = "server"))]
use crate::model::text::shown as shown_apart;
#[cfg(feature = "server")]
use crate::model::text::shown_apart;
use crate::model::text::{beginning, shown};

const LAST: &str = "; no attempt follows";

/// A problem that a worker reports and then continues after. It displays as one line for a log, with task, job and attempt.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Trouble<'a> {
    /// A call failed. It is made again.
    Failed(&'a CallError),
    /// The item's lease no longer counts: others do this work again, or it was removed.
    Lost(&'a Job),
    /// The item was cancelled, and its job was dropped.
    Cancelled(&'a Job),
    /// Two thirds of the item's lease have passed without a renewal, so another worker may get the item soon. The worker
    /// keeps trying.
    Unrenewed(&'a Job),
    /// The same with [`Worker::stop_unrenewed`](super::Worker::stop_unrenewed): the job was dropped.
    Abandoned(&'a Job),
    /// The jobs of a queue keep failing. Until one succeeds, the worker pauses this long before each item of that queue.
    Slowed(Duration),
    /// A queue has had no capacity for the item's follow-ups for over a second. The worker keeps the lease, and keeps
    /// trying.
    Blocked(&'a Job, &'a CallError),
    /// An attempt has failed.
    #[non_exhaustive]
    AttemptFailed {
        /// Its job.
        item: &'a Job,
        /// Why it failed.
        error: &'a str,
        /// Whether no attempt follows.
        is_last: bool,
    },
    /// A job that had begun goes back at no cost of an attempt: it snoozes, or the worker was stopped.
    #[non_exhaustive]
    Postponed {
        /// The job.
        item: &'a Job,
        /// Its last error.
        why: &'a str,
        /// When it can run again.
        delay: Duration,
    },
    /// A job goes back as a [misfit](crate::Release::misfit), or because the cluster has no room for it. The cluster chooses the delay.
    #[non_exhaustive]
    Misfit {
        /// The job.
        item: &'a Job,
        /// What does not fit.
        why: &'a str,
    },
    /// The job is a [suspect](crate::Job::is_suspect), so the worker runs it alone.
    Suspect(&'a Job),
    /// A [fold](crate::Flow::fold) of this job cannot free its results, because an earlier join needs its own in each run.
    ResultsKept(&'a Job),
    /// The job is dead. The follow-ups of its last attempt were not sent.
    Discarded(&'a Job),
    /// The job has noted follow-ups, and now [waits](crate::Flow::wait_for) for a signal. They are sent only when it is done.
    FollowUpsHeld(&'a Job),
    /// The value of a signal does not fit the job's [wait](crate::Flow::wait_for), and no worker with other code has read it in time.
    #[non_exhaustive]
    SignalDropped {
        /// The job.
        item: &'a Job,
        /// Which signal, and what is wrong with it.
        why: &'a str,
    },
    /// A queue has not taken the [failure handlers](super::Worker::on_failure). The worker works, and tries again later.
    #[non_exhaustive]
    Undeclared {
        /// Its name.
        queue: &'a str,
        /// Why it has not.
        why: &'a str,
    },
    /// The queue of this name has taken the failure handlers after all.
    Declared(&'a str),
    /// No replica has a place for a receive to wait, so the worker asks for jobs about once a second. It is reported once, until
    /// receives have had places for five minutes.
    Polling(&'a CallError),
}

impl fmt::Display for Trouble<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let refusal =
            |error: &CallError| format!("{} ({})", shown(error.message()), error.reason());
        let unrenewed = "cannot renew the lease of ";
        match *self {
            Self::Failed(error) => write!(f, "a call failed: {}", refusal(error)),
            Self::Slowed(pause) => write!(
                f,
                "jobs keep failing: pausing for {pause:?} before each job of their queue until one succeeds"
            ),
            Self::Lost(item) => {
                about(f, "the lease of ", item, "no longer counts")?;
                f.write_str("another worker got it, or it is dead or removed")
            }
            Self::Cancelled(item) => {
                about(f, "", item, "was cancelled")?;
                write!(f, "stopping it{LAST}")
            }
            Self::Unrenewed(item) => {
                about(f, unrenewed, item, "in time")?;
                f.write_str("another worker may run it too")
            }
            Self::Abandoned(item) => {
                about(f, unrenewed, item, "in time")?;
                f.write_str("stopping it")
            }
            Self::Blocked(item, error) => {
                about(f, "the output of ", item, "waits for room")?;
                f.write_str(&refusal(error))
            }
            Self::AttemptFailed { item, error, is_last } => {
                about(f, "", item, "failed")?;
                write!(f, "{}{}", shown(error), if is_last { LAST } else { "" })
            }
            Self::Postponed { item, why, delay } => {
                about(f, "", item, &format!("can run again in {delay:?}"))?;
                write!(f, "{}; this attempt does not count", shown(why))
            }
            Self::Misfit { item, why } => {
                about(f, "", item, "cannot run here now")?;
                write!(f, "{}; it is offered again later", shown(why))
            }
            Self::ResultsKept(item) => {
                about(f, "", item, "keeps all results of its fold in memory")?;
                f.write_str("a join comes before the fold; make that a fold too")
            }
            Self::Discarded(item) => {
                about(f, "", item, "is dead")?;
                f.write_str("its follow-ups were discarded; use Flow::send, or on_failure")
            }
            Self::FollowUpsHeld(item) => {
                about(f, "", item, "waits for a signal")?;
                f.write_str(
                    "it sends its follow-ups only when it is done; to send a job now, use Flow::send",
                )
            }
            Self::SignalDropped { item, why } => {
                about(f, "", item, "drops a signal")?;
                write!(f, "{}", shown(why))
            }
            Self::Undeclared { queue, why } => write!(
                f,
                "cannot turn on the failure handlers (on_failure) of {}: {}; trying again later",
                shown_apart(queue),
                shown(why)
            ),
            Self::Declared(queue) => {
                write!(f, "now in force: the failure handlers of {}", shown_apart(queue))
            }
            Self::Polling(error) => write!(
                f,
                "receives cannot wait, so they ask for jobs about once a second: {}",
                refusal(error)
            ),
            Self::Suspect(item) => {
                about(f, "", item, "runs alone")?;
                f.write_str(
                    "its last two attempts ended with their leases, so it may crash its worker",
                )
            }
        }
    }
}

/// Begins a line about a job.
fn about(f: &mut fmt::Formatter<'_>, before: &str, item: &Job, after: &str) -> fmt::Result {
    if let Some(task) = item.headers.get("task") {
        write!(f, "task {}: ", beginning(task.as_bytes(), 200))?;
    }
    let Job { id, queue, attempts, .. } = item;
    write!(f, "{before}job {id} of {} {after}, attempt {attempts}: ", shown_apart(queue))
}
