//! What the state machine answered to a call of `Queues`.

use std::sync::Arc;

use crate::model::operation::Rejection;
use crate::model::operation::work::{Copies, JobOp, JobReply};

/// The result of a call.
pub(super) struct Answered {
    pub(super) work: Arc<JobOp>,
    pub(super) done: JobReply,
    pub(super) sequence: u64,
    pub(super) duplicate: bool,
}

impl Answered {
    /// The ids of the items of a push or a commit.
    pub(super) fn ids(&self) -> Vec<u64> {
        let lengths: Vec<_> = self.work.batches().map(|(_, items)| items.len()).collect();
        self.done.ids(&lengths).unwrap_or_else(|| unanswerable(&self.done))
    }

    /// What became of the items that the call has published.
    pub(super) fn copies(&self) -> Copies {
        self.done.copies(self.work.batches().count())
    }

    /// How many items the call has changed, and its sequence.
    pub(super) fn changed(self) -> (u32, u64) {
        let (count, _, sequence) = self.changed_and_skipped();
        (count, sequence)
    }

    /// The same for a retry or a move. In between is how many jobs it has skipped for their keys.
    pub(super) fn changed_and_skipped(self) -> (u32, u32, u64) {
        match self.done {
            JobReply::Changed(count) => (count, 0, self.sequence),
            JobReply::ChangedExcept(count, skipped) => (count, skipped, self.sequence),
            _ => unanswerable(&self.done),
        }
    }

    /// The leases or ids of the call that do not count any more.
    pub(super) fn lost(&self) -> Vec<u64> {
        let (JobReply::Lost(lost) | JobReply::Exchanged(lost, _)) = self.done else {
            return Vec::new();
        };
        let leases =
            if let JobOp::ById { ids, .. } = &*self.work { ids } else { self.work.leases() };
        let leases = leases.iter().enumerate();
        leases.filter(|(index, _)| lost & 1 << index != 0).map(|(_, lease)| *lease).collect()
    }
}

/// The queue, the topic or the lease that a rejection is about. The state machine gives only its index in the call.
pub(super) fn subject(work: &JobOp, rejection: Rejection) -> Option<(&'static str, String)> {
    match rejection {
        Rejection::QueueAtLimit { .. } | Rejection::OverQuota { .. }
            if let JobOp::Move { to: Some(to), .. } = work =>
        {
            Some(("queue", to.to_string()))
        }
        Rejection::OverQuota { .. }
            if let JobOp::Set { queue, .. }
            | JobOp::SetSchedule { queue, .. }
            | JobOp::Signal { queue, .. }
            | JobOp::Subscribe { queue, .. } = work =>
        {
            Some(("queue", queue.to_string()))
        }
        Rejection::OverQuota { .. } if work.items().next().is_none() => {
            Some(("lease", work.leases().first()?.to_string()))
        }
        Rejection::QueueAtLimit { batch, .. }
        | Rejection::OverQuota { batch, .. }
        | Rejection::FlowsFull { batch } => {
            let topics = work.publications().iter().map(|it| ("topic", &*it.topic));
            let mut all = work.batches().map(|(queue, _)| ("queue", queue)).chain(topics);
            all.nth(batch.into()).map(|(what, name)| (what, name.to_owned()))
        }
        Rejection::LeaseLost { place } | Rejection::ChildrenLive { place } => {
            Some(("lease", work.leases().get(usize::from(place))?.to_string()))
        }
        _ => None,
    }
}

/// The state machine answers each call with its own kind of answer.
pub(super) fn unanswerable(done: &JobReply) -> ! {
    panic!("a call was answered {done:?}")
}
