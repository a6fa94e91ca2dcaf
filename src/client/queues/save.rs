//! The calls of flows. A [`Flow`](crate::Flow) makes them for a worker's job.

use std::time::Duration;

use super::{Children, JobFailure, NewJob, duration, page};
use crate::client::{Answered, CallError, Client};
use crate::net::proto::list_results_request::By;
use crate::net::proto::{self, Batch, ListResultsRequest, SaveRequest};

/// A running job's checkpoint, progress and new children, for [`Client::save`].
#[derive(Clone, PartialEq, Debug)]
pub struct Save(pub(in crate::client) SaveRequest);

impl Save {
    /// For the job with this lease. `version` is one more than [`Saved::version`](crate::Saved::version), or 1 the first time.
    pub fn new(lease: u64, version: u64) -> Self {
        Self(SaveRequest { lease, version, ..SaveRequest::default() })
    }

    /// What the next attempt gets: up to 64 KiB. By default the checkpoint stays.
    #[must_use]
    pub fn checkpoint(mut self, checkpoint: impl Into<Vec<u8>>) -> Self {
        self.0.checkpoint = Some(checkpoint.into());
        self
    }

    /// How far the job is. `total` is 0 if it is unknown. By default the progress stays.
    #[must_use]
    pub fn progress(mut self, done: u64, total: u64) -> Self {
        self.0.progress = Some(proto::Progress { done, total });
        self
    }

    /// Starts children in a queue, which is created if needed. A save has up to 8 calls of this method, with 100 jobs in all.
    /// With the checkpoint they can have 1 MiB.
    #[must_use]
    pub fn children<I: Into<NewJob>>(
        mut self,
        queue: &str,
        jobs: impl IntoIterator<Item = I>,
    ) -> Self {
        let items: Vec<_> = jobs.into_iter().map(|job| job.into().0).collect();
        if !items.is_empty() {
            self.0.children.push(Batch { queue: queue.to_owned(), items, ..Batch::default() });
        }
        self
    }

    /// Removes the results up to this [number](ChildResult::number), the first 1,000 of them.
    #[must_use]
    pub fn drop_results_through(mut self, number: u64) -> Self {
        self.0.drop_results_through = number;
        self
    }

    /// Ends the lease and resets the attempts. The job is delivered again once at most `live` children are live.
    #[must_use]
    pub fn wait(mut self, live: u64) -> Self {
        self.0.wait = Some(live);
        self
    }

    /// From now on, the job's children can add [siblings](crate::Commit::siblings).
    #[must_use]
    pub fn allow_siblings(mut self) -> Self {
        self.0.allow_siblings = true;
        self
    }

    /// The checkpoint has a newly finished step. The present attempt becomes the first, and the job is no suspect.
    #[must_use]
    pub fn finished_step(mut self) -> Self {
        self.0.finished_step = true;
        self
    }

    /// Ends the lease and resets the attempts. The job is delivered again once it has a signal with this name, or after the
    /// timeout: up to 366 days. If [`Saved::wait_for`](crate::Saved::wait_for) has the same name and this save has no
    /// checkpoint, that wait goes on with its own timeout.
    #[must_use]
    pub fn wait_for(mut self, name: impl Into<String>, timeout: Option<Duration>) -> Self {
        let (name, timeout) = (name.into(), timeout.map(duration));
        self.0.wait_for = Some(proto::SignalWait { name, timeout, ..Default::default() });
        self
    }

    /// The same without a signal.
    #[must_use]
    pub fn sleep(self, time: Duration) -> Self {
        self.wait_for("", Some(time))
    }

    /// Removes the signal with this [number](crate::Signal::number). Keep its value in this save's checkpoint.
    #[must_use]
    pub fn read_signal(mut self, number: u64) -> Self {
        self.0.read_signal = number;
        self
    }
}

/// Whose results [`Client::list_results`] gives.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ResultsOf<'a> {
    /// The job with this lease. That needs the permission `work`.
    Lease(u64),
    /// The job of this queue with this id. That needs the permission `read`.
    Job(&'a str, u64),
}

/// A page of the results of a job's children.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Results {
    /// The results, by arrival.
    pub entries: Vec<ChildResult>,
    /// Whether more follow.
    pub more: bool,
    /// The job's children, as they are now.
    pub children: Children,
    /// Only on the last page: its first dead child, unless the caller can neither read that one's queue nor work on it.
    pub first_failure: Option<JobFailure>,
}

/// What a child has returned.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ChildResult {
    /// It rises with each result of one parent, from 1.
    pub number: u64,
    /// What [`Commit::result`](crate::Commit::result) was given.
    pub body: Vec<u8>,
    /// Whether no replica has an intact copy. The body is then empty.
    pub body_lost: bool,
}

impl Client {
    /// Stores a running job's state and starts its children, all or nothing. Gives the counts of its children. Each version
    /// counts once, however often it is tried. After an unknown outcome, send no different save on this lease.
    ///
    /// # Errors
    /// A [`CallError`]. Its reason is `LEASE_LOST`, `WRONG_VERSION`, or one of [`Self::send_jobs`].
    pub async fn save(&self, save: Save) -> Result<Answered<Children>, CallError> {
        self.check_ages(save.0.children.iter().flat_map(|batch| &batch.items))?;
        let called = self.call(save.0).await;
        called.typed(|answer| Some(answer.children.unwrap_or_default().into()))
    }

    /// Up to `size` results with numbers above `after`. `size` is 1,000 at most, and long results make a page shorter.
    /// Changes nothing.
    ///
    /// # Errors
    /// A [`CallError`]. Its reason is `LEASE_LOST`, `ITEM_NOT_FOUND` or `QUEUE_NOT_FOUND` if there is no such job. Its code is
    /// `PERMISSION_DENIED` if the caller has neither `read` nor `work` on the queue of a child whose result is on the page.
    pub async fn list_results(
        &self,
        of: ResultsOf<'_>,
        size: u32,
        after: u64,
    ) -> Result<Answered<Results>, CallError> {
        let by = Some(match of {
            ResultsOf::Lease(lease) => By::Lease(lease),
            ResultsOf::Job(queue, id) => By::Job(proto::JobId { queue: queue.to_owned(), id }),
        });
        let result = |it: proto::ChildResult| ChildResult {
            number: it.number,
            body: it.body,
            body_lost: it.body_lost,
        };
        self.call(ListResultsRequest { by, after, page_size: page(size, None).0, join: None })
            .await
            .typed(|answer| {
                let entries = answer.results.into_iter().map(result).collect();
                Some(Results {
                    entries,
                    more: answer.more,
                    children: answer.children.unwrap_or_default().into(),
                    first_failure: answer.first_failure.map(JobFailure::from),
                })
            })
    }
}
