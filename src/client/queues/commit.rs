//! Acks and pushes in one step.

use super::NewJob;
use crate::client::{Answered, CallError, Called, Client, Named};
use crate::net::proto::{Batch, CommitRequest, CommitResponse, NewItem, NewResult};

/// Leases to ack and jobs to send, all or nothing. So a pipeline neither loses nor doubles a stage.
///
/// ```no_run
/// # async fn run(client: ftqueue::Client, order: ftqueue::Job) -> Result<(), ftqueue::CallError> {
/// let commit = ftqueue::Commit::default().ack(order.lease);
/// client.commit(commit.send("invoices", ["no. 7"]).send("mail", ["thank you"])).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Commit(pub(in crate::client) CommitRequest);

impl Commit {
    /// Acks the item of this lease. A commit has up to 100 different leases.
    #[must_use]
    pub fn ack(mut self, lease: u64) -> Self {
        if !self.0.acks.contains(&lease) {
            self.0.acks.push(lease);
        }
        self
    }

    /// Sends jobs to a queue, which is created if needed. A commit has up to 100 jobs with 1 MiB in all, and up to 8 calls
    /// of this method and [`Self::publish`]. Calls without jobs do not count, and neither do further calls in a row for the same
    /// queue or topic.
    #[must_use]
    pub fn send<I: Into<NewJob>>(self, queue: &str, jobs: impl IntoIterator<Item = I>) -> Self {
        self.add(Batch { queue: queue.into(), ..Batch::default() }, jobs)
    }

    /// Publishes jobs as [`Client::publish`] does. They are stored after those of [`Self::send`].
    #[must_use]
    pub fn publish<I: Into<NewJob>>(self, topic: &str, jobs: impl IntoIterator<Item = I>) -> Self {
        self.add(Batch { topic: topic.into(), ..Batch::default() }, jobs)
    }

    /// As [`Self::send`], but the job is an event of `topic`, unless that is empty. No other queue gets it.
    #[cfg(feature = "server")]
    pub(crate) fn restore(self, queue: &str, topic: &str, job: NewJob) -> Self {
        self.add(Batch { queue: queue.into(), topic: topic.into(), ..Batch::default() }, [job])
    }

    /// As [`Self::send`], in a commit that acks one child: the jobs become children of the same parent. The parent must
    /// [allow](crate::Save::allow_siblings) that.
    #[must_use]
    pub fn siblings<I: Into<NewJob>>(self, queue: &str, jobs: impl IntoIterator<Item = I>) -> Self {
        self.add(Batch { queue: queue.into(), siblings: true, ..Batch::default() }, jobs)
    }

    /// Acks a child, and returns up to 64 KiB to its parent. The result of a job without a parent is discarded.
    #[must_use]
    pub fn result(mut self, lease: u64, body: impl Into<Vec<u8>>) -> Self {
        self.0.results.push(NewResult { lease, body: body.into(), ..NewResult::default() });
        self.ack(lease)
    }

    fn add<I: Into<NewJob>>(mut self, to: Batch, jobs: impl IntoIterator<Item = I>) -> Self {
        let items: Vec<_> = jobs.into_iter().map(|job| job.into().0).collect();
        match self.0.pushes.last_mut() {
            Some(last)
                if (&last.queue, &last.topic, last.siblings)
                    == (&to.queue, &to.topic, to.siblings) =>
            {
                last.items.extend(items)
            }
            _ if items.is_empty() => {}
            _ => self.0.pushes.push(Batch { items, ..to }),
        }
        self
    }

    pub(in crate::client) fn is_empty(&self) -> bool {
        self.0.acks.is_empty() && self.0.pushes.is_empty()
    }

    fn items(&self) -> impl Iterator<Item = &NewItem> {
        self.0.pushes.iter().flat_map(|batch| &batch.items)
    }

    /// How many jobs get an id in the answer.
    fn jobs(&self) -> usize {
        self.0
            .pushes
            .iter()
            .filter(|batch| !batch.queue.is_empty())
            .map(|batch| batch.items.len())
            .sum()
    }
}

impl Client {
    /// Acks leases and sends jobs, all or nothing. Counts once, however often it is tried. Gives the ids of the jobs in
    /// their order; 0 for one that was skipped because of its key. Published jobs have no id here: each queue gives its own.
    ///
    /// # Errors
    /// A [`CallError`]. Its reason is `LEASE_LOST` if a lease no longer counts, `CHILDREN_LIVE` if a job has live
    /// children, `SIBLINGS_NOT_ALLOWED`, or one of [`Self::send_jobs`] and
    /// [`Self::publish`]. After a refusal the other leases still count.
    pub async fn commit(&self, commit: Commit) -> Result<Answered<Vec<u64>>, CallError> {
        self.check_ages(commit.items())?;
        let jobs = commit.jobs();
        ids(self.call(commit.0).await, jobs)
    }
}

impl Named<'_> {
    /// As [`Client::commit`].
    ///
    /// # Errors
    /// As [`Client::commit`], and `REQUEST_REUSED` or `REQUEST_FORGOTTEN`.
    pub async fn commit(self, commit: Commit) -> Result<Answered<Vec<u64>>, CallError> {
        self.client.check_ages(commit.items())?;
        self.commit_stored(commit).await
    }

    /// The same for stored jobs, which another program can have sent under this name. Only the cluster may refuse those.
    pub(crate) async fn commit_stored(
        self,
        commit: Commit,
    ) -> Result<Answered<Vec<u64>>, CallError> {
        let jobs = commit.jobs();
        ids(self.call(commit.0).await, jobs)
    }
}

fn ids(called: Called<CommitResponse>, jobs: usize) -> Result<Answered<Vec<u64>>, CallError> {
    called.typed(|answer| (answer.ids.len() == jobs).then_some(answer.ids))
}
