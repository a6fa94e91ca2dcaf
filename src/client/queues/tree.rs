//! Cancels, retries or restarts jobs with all their descendants.

use std::collections::BTreeSet;
use std::ops::Add;

use super::Target;
use crate::client::{CallError, Client};
use crate::net::proto::ChangeFlowRequest;
use crate::net::proto::change_flow_request::{Action, By};

/// What [`Client::change_flow`] does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum FlowAction {
    /// Cancels the job. Its descendants end with it, and their failure handlers run before its own.
    Cancel,
    /// Retries the job's whole flow, from its topmost dead ancestor. Of a live job, it retries the descendants that have failed.
    Retry,
    /// The same with [`RetryMode::Restart`](crate::RetryMode::Restart), and only for a dead job.
    Restart,
    /// The same with [`RetryMode::Resume`](crate::RetryMode::Resume).
    Resume,
}

/// The counts of [`Client::change_flow`], [`Client::cancel_with_children`] and [`Client::retry_with_children`].
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[non_exhaustive]
pub struct FlowChange {
    /// How many of the named jobs have changed.
    pub jobs: u64,
    /// How many of their descendants change with them, counted up to about 100,000.
    pub descendants: u64,
    /// Only for the retry of a live job: how many failed descendants stay, because the caller cannot manage their queues.
    pub unreached: u64,
    /// How many descendants cannot be retried, because they were removed.
    pub gone: u64,
}

impl Add for FlowChange {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            jobs: self.jobs.saturating_add(other.jobs),
            descendants: self.descendants.saturating_add(other.descendants),
            unreached: self.unreached.saturating_add(other.unreached),
            gone: self.gone.saturating_add(other.gone),
        }
    }
}

impl Client {
    /// Changes a job, also a dead letter. Its descendants follow in all queues. With a key, a cancel takes all live and failed
    /// jobs that have it, and the other actions the newest one. About twice a second, `progress` gets the counts so far. The
    /// caller needs `manage` on the queue that has the job. [`Self::left_dead`] says why a retry has left it dead.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` or `ITEM_NOT_FOUND` if there is no such job.
    /// What earlier steps did stays, and another call continues the work.
    pub async fn change_flow<'a>(
        &self,
        queue: &str,
        job: impl Into<Target<'a>>,
        action: FlowAction,
        mut progress: impl FnMut(FlowChange),
    ) -> Result<FlowChange, CallError> {
        let (by, key_scope, task) = job.into().fields(By::Id, By::Key);
        let mut request = ChangeFlowRequest {
            queue: queue.to_owned(),
            by,
            key_scope,
            task,
            ..Default::default()
        };
        request.set_action(match action {
            FlowAction::Cancel => Action::Cancel,
            FlowAction::Retry => Action::Retry,
            FlowAction::Restart => Action::Restart,
            FlowAction::Resume => Action::Resume,
        });
        let mut counts = FlowChange::default();
        loop {
            let page = self.call(request.clone()).await.typed(Some)?.answer;
            self.note_skipped(page.skipped, page.left_dead);
            let (jobs, descendants) = (page.jobs, page.descendants);
            let (unreached, gone) = (page.unreached, page.gone);
            counts = counts + FlowChange { jobs, descendants, unreached, gone };
            progress(counts);
            request.page_token = page.next_page_token;
            if request.page_token.is_empty() {
                return Ok(counts);
            }
        }
    }

    /// [Cancels](FlowAction::Cancel) the flows of these jobs, as [`Self::change_flow`] does. It skips ids that no job has.
    ///
    /// # Errors
    /// As [`Self::change_flow`].
    pub async fn cancel_with_children(
        &self,
        queue: &str,
        ids: &[u64],
        progress: impl FnMut(FlowChange),
    ) -> Result<FlowChange, CallError> {
        self.change_flows(queue, ids, FlowAction::Cancel, progress).await
    }

    /// The same for a [retry](FlowAction::Retry).
    ///
    /// # Errors
    /// As [`Self::change_flow`].
    pub async fn retry_with_children(
        &self,
        queue: &str,
        ids: &[u64],
        progress: impl FnMut(FlowChange),
    ) -> Result<FlowChange, CallError> {
        self.change_flows(queue, ids, FlowAction::Retry, progress).await
    }

    /// The same for any action.
    pub(crate) async fn change_flows(
        &self,
        queue: &str,
        ids: &[u64],
        action: FlowAction,
        mut progress: impl FnMut(FlowChange),
    ) -> Result<FlowChange, CallError> {
        // No job has the id 0, which stands for a skipped one.
        let ids = BTreeSet::from_iter(ids.iter().copied().filter(|id| *id > 0));
        let mut counts = FlowChange::default();
        for id in ids {
            match self.change_flow(queue, id, action, |more| progress(counts + more)).await {
                Err(error) if error.reason() == "ITEM_NOT_FOUND" => {}
                more => counts = counts + more?,
            }
        }
        Ok(counts)
    }
}
