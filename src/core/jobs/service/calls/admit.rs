//! Which calls are refused on arrival, and what the others get before they are sent.

use std::time::Duration;

use crate::core::jobs::queue::Growth;
use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::{CallId, Reason, Refusal};
use crate::model::operation::work::{Content, JobOp, Traceback};
use crate::model::operation::{Command, IntegerOp, Operation};
use crate::model::types::Instant;

/// Annotations of up to so many bytes can be set like any other setting, also while pushes are refused.
const SHORT_TEXTS: usize = 1 << 10;

/// The fields of `Event::Call`.
pub(crate) struct Call {
    pub(crate) id: CallId,
    pub(crate) operation: Operation,
    pub(crate) deadline: Instant,
    pub(crate) wait_until: Option<Instant>,
}

impl Service {
    /// Makes a call fit to be sent, or says why it is refused at once.
    pub(in crate::core::jobs::service) fn admit(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        mut call: Call,
    ) -> Result<Call, Refusal> {
        self.time_release(cluster, now, &mut call.operation);
        if let Some(refusal) = self.refusal_of(cluster, now, &call) {
            return Err(refusal);
        }
        self.stamp(cluster, now, &mut call.operation)?;
        Ok(call)
    }

    fn refusal_of(&mut self, cluster: &impl Cluster, now: Instant, call: &Call) -> Option<Refusal> {
        let operation = &call.operation;
        let adds_items = may_be_long(operation)
            || matches!(operation.command, Command::Integer(IntegerOp::Push { .. }));
        Some(if cluster.disk_is_full() || self.headroom().lack == Some(Reason::StorageFull) {
            Refusal::StorageFull
        } else if let Some((reason, detail)) = cluster.cannot_answer(now) {
            Refusal::Unavailable { reason, sent: false, detail }
        } else if let Some((reason, detail)) = self.awaits_upgrade(cluster, operation) {
            Refusal::Unavailable { reason, sent: false, detail }
        } else if adds_items && let Some(refusal) = self.refusal_of_push(cluster, now, operation) {
            refusal
        } else if let Some(refusal) = self.refusal_of_answer(cluster, now, operation) {
            refusal
        } else if call.deadline <= now {
            let waiting_for = "nothing: the deadline had passed when the call arrived".to_owned();
            Refusal::DeadlineExceeded { sent: false, waited: Duration::ZERO, waiting_for }
        } else if may_be_long(operation) && self.calls.unsent.bytes() >= self.config.unsent_bytes {
            self.refused.overloaded += 1;
            Refusal::Backlogged { limit: self.config.unsent_bytes }
        } else if let Some(limit) = self.exceeded_space(cluster, operation) {
            self.refused.overloaded += 1;
            Refusal::Backlogged { limit }
        } else if self.calls.waiting() + self.calls.unsent.uploads() >= self.config.max_waiting {
            self.refused.overloaded += 1;
            Refusal::Overloaded { limit: self.config.max_waiting }
        } else {
            return None;
        })
    }

    /// The refusal of an operation that adds items, if the disks are too full for it.
    fn refusal_of_push(
        &self,
        cluster: &impl Cluster,
        now: Instant,
        operation: &Operation,
    ) -> Option<Refusal> {
        let refusal = self.refusal_for_disks(cluster, now, false)?;
        let can_use_reserve = match self.growth_by(operation) {
            Some(Growth::None) => return None,
            // If checkpoints have filled the disk, only the jobs that hold them can free it.
            Some(Growth::Same) if self.is_tight_but_fits_snapshot(cluster) => return None,
            // Such jobs can go on to wait. They must leave the reserve to those that have begun, and to small queues.
            Some(Growth::First(queue)) => {
                self.has_space_to_begin()
                    || self.is_small_on_disk(
                        (Some(queue), ""),
                        push_bytes(operation).unwrap_or(0) as u64,
                    )
            }
            // A refusal would cost the job its step, and the space comes within seconds. Clients repeat this one.
            Some(Growth::Same | Growth::Further) if self.awaits_snapshot(cluster) => {
                return Some(Refusal::Backlogged { limit: self.space_for_pushes(cluster) });
            }
            _ => self.can_use_reserve(operation),
        };
        match can_use_reserve {
            true => self.refusal_for_disks(cluster, now, true),
            false => Some(refusal),
        }
    }

    fn growth_by(&self, operation: &Operation) -> Option<Growth> {
        let Command::Job(work) = &operation.command else { return None };
        self.state.queues.growth_by(work)
    }

    /// A push that also acks can use some of the reserve: otherwise, the first stage of a pipeline could never drain its
    /// backlog. So can a push whose queues have a share of it: otherwise, one queue's backlog would stop all others.
    fn can_use_reserve(&self, operation: &Operation) -> bool {
        match &operation.command {
            Command::Integer(IntegerOp::Push { queue, item }) => {
                self.has_share_of_disk((Some(*queue), ""), size_of_val(item) as u64)
            }
            Command::Job(work) if drains(work) => true,
            Command::Job(work) if let JobOp::SetSchedule { queue, schedule } = &**work => {
                let queue = (self.state.queues.find(queue), &**queue);
                self.has_share_of_disk(queue, schedule.item.len() as u64)
            }
            Command::Job(work) if work.items().next().is_some() => {
                let more = work.contents().map(|item| item.payload_len() as u64).sum();
                let queues = &self.state.queues;
                let subscribers =
                    work.publications().iter().flat_map(|it| queues.subscribers(&it.topic));
                let pushed = work.batches().map(|(name, _)| (queues.find(name), name));
                let mut all = pushed.chain(subscribers.map(|id| (Some(id), "")));
                all.all(|queue| self.has_share_of_disk(queue, more))
            }
            _ => false,
        }
    }

    /// The disk's space for pushes in progress, if this one would exceed it. One push alone always fits.
    fn exceeded_space(&self, cluster: &impl Cluster, operation: &Operation) -> Option<usize> {
        let (more, open) = (push_bytes(operation)?, self.calls.push_bytes());
        // The free space is known a write later than the state. A burst of first checkpoints must leave some to the next steps.
        let is_first = matches!(self.growth_by(operation), Some(Growth::First(_)));
        let space = self.space_for_pushes(cluster) / if is_first { 2 } else { 1 };
        Some(space).filter(|space| open > 0 && open + more > *space)
    }
}

/// Whether a call brings a leased job to its end, or nearer to that. New children only add to the backlog.
fn drains(work: &JobOp) -> bool {
    match work {
        JobOp::Save(save) => save.children.is_empty(),
        _ => !work.leases().is_empty(),
    }
}

/// Whether an operation may take more than a message and much memory: others are not refused because of those that do.
fn may_be_long(operation: &Operation) -> bool {
    let Command::Job(work) = &operation.command else { return false };
    match &**work {
        JobOp::SetSchedule { .. } | JobOp::AddTracebacks { .. } => true,
        JobOp::Set { texts, .. } => texts.bytes() > SHORT_TEXTS,
        _ => work.contents().next().is_some(),
    }
}

/// The length of a push. None for other operations.
pub(super) fn push_bytes(operation: &Operation) -> Option<usize> {
    let Command::Job(work) = &operation.command else { return None };
    let contents = || match &**work {
        JobOp::AddTracebacks { tracebacks, .. } => tracebacks.iter().map(Traceback::text_len).sum(),
        _ => work.contents().map(Content::len).sum(),
    };
    may_be_long(operation).then(|| operation.known_len().unwrap_or_else(contents))
}
