//! Bounds the bytes of the pushes that the event loop has not taken yet.
//!
//! The API counts a request only while its caller waits. If the replication thread stands still, callers give up and try
//! again, and their earlier pushes stay in the channel.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::core::replica::Refusal;
use crate::model::operation::work::Content;
use crate::model::operation::{Command, Operation};

/// Pushes up to this length, in bytes, are bounded by the length of the channel alone.
const SHORT: usize = 512;

/// The budget. Its clones share it.
#[derive(Clone)]
pub(super) struct PushBudget {
    free: Arc<Semaphore>,
    limit: usize,
}

impl PushBudget {
    /// `limit` is in bytes, and must be above the longest push.
    pub(super) fn new(limit: usize) -> Self {
        Self { free: Arc::new(Semaphore::new(limit)), limit }
    }

    /// Reserves the bytes of a call that brings bodies, until the result is dropped.
    ///
    /// # Errors
    /// If they do not fit.
    pub(super) fn reserve(
        &self,
        operation: &Operation,
    ) -> Result<Option<OwnedSemaphorePermit>, Refusal> {
        let take = |bytes| {
            Arc::clone(&self.free).try_acquire_many_owned(u32::try_from(bytes).unwrap_or(u32::MAX))
        };
        let Command::Job(work) = &operation.command else { return Ok(None) };
        let bytes =
            operation.known_len().unwrap_or_else(|| work.contents().map(Content::len).sum());
        let taken = (bytes > SHORT).then(|| take(bytes));
        taken.transpose().map_err(|_| Refusal::Backlogged { limit: self.limit })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::sync::{mpsc, watch};

    use super::*;
    use crate::core::replica::Readiness;
    use crate::model::operation::work::{JobOp, Save};
    use crate::server::runtime::Handle;

    #[tokio::test(start_paused = true)]
    async fn pushes_whose_callers_gave_up_count_until_the_event_loop_takes_them() {
        let (submit, mut submissions) = mpsc::channel(100);
        let mut handle =
            Handle::new(submit, mpsc::channel(1).0, watch::channel(Readiness::Ready).1);
        handle.push_budget = PushBudget::new(25_000);
        let is_refused = async |length| {
            let items = vec![Content::new(0, Vec::new(), &vec![0; length])];
            let push = Operation::new(JobOp::Push { queue: "q".into(), items }, None);
            let time = Duration::from_secs(1);
            let answer = tokio::time::timeout(time, handle.submit(push, time)).await;
            matches!(answer, Ok(Err(Refusal::Backlogged { limit: 25_000 })))
        };
        assert!(!is_refused(10_000).await && !is_refused(10_000).await);
        assert!(is_refused(10_000).await);
        assert!(!is_refused(100).await);
        drop(submissions.recv().await);
        assert!(!is_refused(10_000).await);
    }

    #[test]
    fn a_checkpoint_counts_too() {
        let save = Save { checkpoint: Some(Content::of_body(&[0; 2_000])), ..Save::default() };
        assert!(PushBudget::new(1_000).reserve(&Operation::new(JobOp::Save(save), None)).is_err());
    }
}
