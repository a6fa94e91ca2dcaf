//! What a job has saved, as its readers get it.

use std::fmt;

use super::{Cause, Signal, SignalWait, given};
use crate::model::text::grouped;
use crate::net::proto::{self, item_filter};

/// Names one job.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub struct JobId {
    /// The name of its queue.
    pub queue: String,
    /// Its id there.
    pub id: u64,
}

/// A job in a queue, by its id or by its key. An id converts to one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Target<'a> {
    /// Its id.
    Id(u64),
    /// Its [deduplication key](crate::NewJob::key).
    Key(&'a str),
    /// The same, without the jobs of other [scopes](crate::NewJob::key_scope).
    ScopedKey {
        /// The key.
        key: &'a str,
        /// Its scope.
        scope: &'a str,
    },
    /// Its id, if it has this [task](crate::Job::task). All tasks of a queue share its ids, so this finds no other task's job.
    TaskId {
        /// The task's name.
        task: &'a str,
        /// The id.
        id: u64,
    },
}

impl Target<'_> {
    /// A request's fields `by`, `key_scope` and `task`.
    pub(super) fn fields<By>(
        self,
        id: fn(u64) -> By,
        key: fn(String) -> By,
    ) -> (Option<By>, String, String) {
        let (by, scope, task) = match self {
            Self::Id(number) => (id(number), "", ""),
            Self::TaskId { task, id: number } => (id(number), "", task),
            Self::Key(text) => (key(text.to_owned()), "", ""),
            Self::ScopedKey { key: text, scope } => (key(text.to_owned()), scope, ""),
        };
        (Some(by), scope.to_owned(), task.to_owned())
    }
}

impl From<u64> for Target<'_> {
    fn from(id: u64) -> Self {
        Self::Id(id)
    }
}

/// The death of a job.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct JobFailure {
    /// The queue in which it died.
    pub queue: String,
    /// Its id there.
    pub id: u64,
    /// Its task, if it has one.
    pub task: Option<String>,
    /// Its key, if it has one.
    pub key: Option<String>,
    /// Why it died. A cause that this version of the client does not know is [`Cause::Failed`].
    pub cause: Cause,
    /// Its last error.
    pub error: String,
    /// How many attempts it had.
    pub attempts: u32,
}

/// The state that [`Client::save`](crate::Client::save) has stored with a job.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
#[non_exhaustive]
pub struct Saved {
    /// The version of its last save, from 1. It is 0 if the job has only got signals.
    pub version: u64,
    /// Its checkpoint. It is empty in a list of jobs.
    pub checkpoint: Vec<u8>,
    /// How many bytes of its log have outgrown the checkpoint, and are in its archive.
    pub archive_bytes: u64,
    /// Its progress, if it has reported any.
    pub progress: Option<Progress>,
    /// Its children, if it has ever started any.
    pub children: Option<Children>,
    /// It is not delivered while more children than this are live.
    pub wait: Option<u64>,
    /// The signals that it has not read, by arrival.
    pub signals: Vec<Signal>,
    /// What [`Save::wait_for`](crate::Save::wait_for) or [`Save::sleep`](crate::Save::sleep) has begun. It stays until the job
    /// saves a checkpoint.
    pub wait_for: Option<SignalWait>,
}

/// How far a job is, in a unit of its choice.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[non_exhaustive]
pub struct Progress {
    /// How much is done.
    pub done: u64,
    /// How much there is; 0 if that is unknown.
    pub total: u64,
}

/// The counts of a job's children. Each child counts in exactly one field.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[non_exhaustive]
pub struct Children {
    /// They are ready, leased or delayed, or dead and not settled yet.
    pub live: u64,
    /// They were acked.
    pub done: u64,
    /// They are dead. A retry makes them live again.
    pub dead: u64,
    /// They were removed without an ack, for example by a purge.
    pub removed: u64,
    /// Their keys were kept.
    pub skipped: u64,
}

impl Children {
    /// How many there are in all.
    pub fn total(&self) -> u64 {
        self.failed().saturating_add(self.live).saturating_add(self.done)
    }

    /// How many are dead, removed or skipped.
    pub fn failed(&self) -> u64 {
        self.dead.saturating_add(self.removed).saturating_add(self.skipped)
    }

    /// Such as `2 are dead` and `1 was removed`.
    #[cfg(feature = "server")]
    pub(crate) fn failures(&self) -> Vec<String> {
        let kinds = [
            (self.dead, "is dead", "are dead"),
            (self.removed, "was removed", "were removed"),
            (self.skipped, "was skipped", "were skipped"),
        ];
        let say = |(count, one, many)| {
            format!("{} {}", grouped(count), if count == 1 { one } else { many })
        };
        kinds.into_iter().filter(|(count, ..)| *count > 0).map(say).collect()
    }
}

/// Such as `250 of 1,000 (25%)`.
impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&grouped(self.done))?;
        match (u128::from(self.done) * 100).checked_div(self.total.into()) {
            Some(percent) => write!(f, " of {} ({percent}%)", grouped(self.total)),
            None => Ok(()),
        }
    }
}

impl From<proto::Saved> for Saved {
    fn from(saved: proto::Saved) -> Self {
        Self {
            version: saved.version,
            checkpoint: saved.checkpoint,
            archive_bytes: saved.archive_bytes,
            progress: saved.progress.map(|it| Progress { done: it.done, total: it.total }),
            children: saved.children.map(Children::from),
            wait: saved.wait,
            signals: saved.signals.into_iter().map(Signal::from).collect(),
            wait_for: saved.wait_for.map(SignalWait::from),
        }
    }
}

impl From<proto::Failure> for JobFailure {
    fn from(failure: proto::Failure) -> Self {
        let cause = match failure.cause() {
            item_filter::Cause::Expired => Cause::Expired,
            item_filter::Cause::Cancelled => Cause::Cancelled,
            item_filter::Cause::Failed | item_filter::Cause::Unspecified => Cause::Failed,
        };
        let proto::Failure { queue, id, task, key, error, attempts, .. } = failure;
        Self { queue, id, task: given(task), key: given(key), cause, error, attempts }
    }
}

impl From<proto::Children> for Children {
    fn from(proto::Children { live, done, dead, removed, skipped }: proto::Children) -> Self {
        Self { live, done, dead, removed, skipped }
    }
}
