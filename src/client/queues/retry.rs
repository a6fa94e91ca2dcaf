//! Retries: how a job goes on, why one stays dead, and the retry of all failed jobs.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::QueueInfo;
use crate::client::{CallError, Client};
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::net::proto::change_jobs_request::Change;
use crate::net::proto::left_dead::Reason;
use crate::net::proto::{self, ChangeJobsRequest};

const PAGE: u32 = MAX_TOUCHED as u32;

/// How a retried job goes on if it has saved work. Without one it resumes, unless its failure handler has begun. Then
/// [`QueueUpdate::undoes`](crate::QueueUpdate::undoes) decides.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum RetryMode {
    /// It resumes after its saved steps, and so do its descendants.
    Resume,
    /// It starts again, without its checkpoint, descendants, results and signals.
    Restart,
}

impl From<RetryMode> for proto::RetryMode {
    fn from(mode: RetryMode) -> Self {
        match mode {
            RetryMode::Resume => Self::Resume,
            RetryMode::Restart => Self::Restart,
        }
    }
}

/// Jobs that retries have left dead for one reason. It displays as its message.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct LeftDead {
    /// Why they stay dead.
    pub reason: LeftDeadReason,
    /// How many do.
    pub count: u64,
    /// The id of one of them.
    pub id: u64,
    /// For people: why that one stays dead, and the cure.
    pub message: String,
}

/// Why a retry leaves a job dead.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum LeftDeadReason {
    /// An ancestor was cancelled or has expired, and the call does not name it.
    FlowEnded,
    /// A later job with the flow's key has run since.
    Outdated,
    /// Its key is kept, or another job has it.
    KeyUsed,
    /// A failure handler has begun, and its task does not say whether that [undoes](crate::QueueUpdate::undoes) the saved work.
    UndoesNotSet,
    /// The saved work was not wholly undone: a handler has failed, or a child was cancelled or removed.
    NotUndone,
    /// It is being removed, or it is a failure handler whose job is gone.
    Gone,
    /// Its flow begins in a queue that the caller cannot manage, or over 100 jobs above it.
    OutOfReach,
    /// One that this version of the client does not know.
    Unknown,
}

impl From<proto::LeftDead> for LeftDead {
    fn from(left: proto::LeftDead) -> Self {
        let reason = match left.reason() {
            Reason::FlowEnded => LeftDeadReason::FlowEnded,
            Reason::Outdated => LeftDeadReason::Outdated,
            Reason::KeyUsed => LeftDeadReason::KeyUsed,
            Reason::UndoesNotSet => LeftDeadReason::UndoesNotSet,
            Reason::NotUndone => LeftDeadReason::NotUndone,
            Reason::Gone => LeftDeadReason::Gone,
            Reason::OutOfReach => LeftDeadReason::OutOfReach,
            Reason::Unspecified => LeftDeadReason::Unknown,
        };
        Self { reason, count: left.count.into(), id: left.id, message: left.message }
    }
}

impl fmt::Display for LeftDead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// What a client's retries have left dead. A cluster whose upgrade is held gives only the count.
#[derive(Default)]
pub(in crate::client) struct Skipped(Mutex<(u64, Vec<LeftDead>)>);

impl Skipped {
    fn lock(&self) -> MutexGuard<'_, (u64, Vec<LeftDead>)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Client {
    /// Retries all failed jobs of a queue, each with its flow, and gives their number. Cancelled and expired jobs stay dead,
    /// and so does one that dies again meanwhile. After each step, `progress` gets the number so far.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue. What earlier steps did stays.
    pub async fn retry_all(
        &self,
        queue: &str,
        mut progress: impl FnMut(u64),
    ) -> Result<u64, CallError> {
        let (queue, change) = (queue.to_owned(), Change::Retry.into());
        let request =
            ChangeJobsRequest { queue, change, without_letters: true, ..Default::default() };
        let done = self.change_in_bulk(request, |page| progress(page.changed)).await?;
        self.note_skipped(done.skipped, done.left_dead);
        Ok(done.changed)
    }

    /// How many jobs the retries and moves of this client and its clones have left dead so far. [`Self::left_dead`] says why.
    pub fn skipped_retries(&self) -> u64 {
        self.inner.skipped.lock().0
    }

    /// The same jobs, with one entry for each reason. The latest reason comes last, and each has its latest message.
    pub fn left_dead(&self) -> Vec<LeftDead> {
        self.inner.skipped.lock().1.clone()
    }

    pub(crate) fn note_skipped(&self, count: impl Into<u64>, left_dead: Vec<proto::LeftDead>) {
        let (total, reasons) = &mut *self.inner.skipped.lock();
        *total += count.into();
        for mut left in left_dead.into_iter().map(LeftDead::from) {
            let earlier = reasons.extract_if(.., |it| it.reason == left.reason);
            left.count += earlier.map(|it| it.count).sum::<u64>();
            reasons.push(left);
        }
    }

    /// None if there is no such queue. Any right on it is enough.
    pub(crate) async fn describe_queue(&self, queue: &str) -> Result<Option<QueueInfo>, CallError> {
        let mut next = None;
        loop {
            let page = self.describe_queues(queue, PAGE, next.as_deref()).await?.answer;
            let found = page.entries.into_iter().find(|it| it.name == queue);
            if found.is_some() || page.next.is_none() {
                return Ok(found);
            }
            next = page.next;
        }
    }
}
