//! The acks of a commit are checked before anything changes.

use std::collections::BTreeSet;

use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::Link;
use crate::model::operation::{QueueId, Rejection};

/// A job that a call is about to ack.
pub(in crate::core::jobs::queue) struct Acked {
    pub(super) queue: QueueId,
    pub(super) id: u64,
    pub(super) freed: Size,
    pub(super) parent: Option<Link>,
    pub(super) key: Option<Key>,
    /// Whether it has `replace`.
    pub(super) replaces: bool,
}

impl Queues {
    /// What leaves its queue with each ack.
    pub(super) fn plan_acks(&self, acks: &[u64]) -> Result<Vec<Acked>, Rejection> {
        let mut seen = BTreeSet::new();
        let plan = |(place, &lease): (u8, &u64)| {
            let found = self
                .last_leased(lease)
                .filter(|(.., it)| it.is_claimed_by(lease) && seen.insert(lease));
            let (job, queue, record) = found.ok_or(Rejection::LeaseLost { place })?;
            if record.has_live_children() {
                return Err(Rejection::ChildrenLive { place });
            }
            Ok(Acked {
                queue: job.queue,
                id: job.id,
                freed: queue.freed_by_ack(&record),
                parent: record.parent(),
                key: record.scoped_key(),
                replaces: record.replaces(),
            })
        };
        (0..).zip(acks).map(plan).collect()
    }
}
