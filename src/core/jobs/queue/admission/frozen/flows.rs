//! Whether a flow can begin, or start more children.
//!
//! Children and saved state pay ahead for all that they need to finish. So only what begins is refused, and a backlog of flows
//! cannot fill the memory that it needs to drain.

use super::Frozen;
use super::overdraft::Credit;
use crate::core::jobs::queue::admission::questions::Spawner;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::{QueueId, Rejection};
use crate::model::types::Level;

/// The most live children of a parent that takes its turn. That keeps workers busy between two of its runs.
const TURN: u64 = 2_000;
/// It also has at most one for so many bytes that are left. So its children find room for theirs.
const FOR_EACH_CHILD: u64 = 1 << 10;

/// How many eighths of the reserve a lone prefix can use. Each stage gets more than the one before, which it frees.
#[derive(Clone, Copy)]
pub(super) enum Stage {
    /// A job's first save, an early signal, or a failure handler.
    New = 2,
    /// The children of a job that has no parent.
    Spawning = 3,
    /// All else.
    Begun = 4,
}

impl Frozen<'_> {
    /// Whether the rules of this file hold. Release 0.5.0 admitted children like pushes, and had only the last stage.
    pub(super) fn paces_flows(&self) -> bool {
        self.level >= Level::V0_6 && self.has_overdraft()
    }

    /// Whether flows hold so much memory that parents take turns, or soon will.
    pub(super) fn has_many_flows(&self) -> bool {
        self.paces_flows() && self.used() + 2 * self.contents.size.flows > self.limit()
    }

    /// Refuses more saved state in a queue if it does not fit. A job with steps must save before it can finish, so even a large queue
    /// has a part of the last tenth for that. Otherwise a full one could never drain.
    pub(super) fn admit_saved(
        &self,
        more: Size,
        queue: QueueId,
        stage: Stage,
    ) -> Result<(), Rejection> {
        let stage = if self.paces_flows() { stage } else { Stage::Begun };
        let drains = self.has_overdraft()
            && more.lean <= self.room_with(Credit::Lasting)
            && (self.left_for_flows(more.lean, queue, stage).is_some() || !self.is_large(queue));
        if drains { Ok(()) } else { self.admit(more, &[queue]) }
    }

    /// Flows take what they ask for until they hold as much as is still free. From then on parents take turns: each must wait
    /// while a queue has many children of others. So one flow finishes before the next begins, and only its results must fit.
    ///
    /// They also take turns while the prefix of their children is over its quota.
    ///
    /// Both limits are wider for a parent that has begun. Otherwise each parent of a backlog would get a few children at a time.
    pub(super) fn admit_children(
        &self,
        spawner: Spawner,
        (targets, children): (&[QueueId], u64),
        more: Size,
    ) -> Result<(), Rejection> {
        let after = self.used() + more.lean;
        let margin = if spawner.is_parent || spawner.is_child { 1 } else { 2 };
        let is_roomy = after + margin * (self.contents.size.flows + more.flows) <= self.limit();
        let stay_small =
            self.has_room(more.lean) && targets.iter().all(|it| self.stays_small(more.lean, *it));
        let fits_quota =
            |queue: &QueueId| self.admit_size_to_quota(self.prefix_of(*queue), more, 0).is_ok();
        let fits_quotas = targets.iter().all(fits_quota);
        if more.lean == 0 || fits_quotas && (is_roomy || stay_small) {
            return Ok(());
        }
        let stage = if spawner.is_child { Stage::Begun } else { Stage::Spawning };
        let left = self.left_for_flows(more.lean, spawner.job.queue, stage);
        let left =
            left.map(|left| if fits_quotas { left } else { left.min(TURN * FOR_EACH_CHILD) });
        let most = left.map_or(0, |left| (left / FOR_EACH_CHILD).clamp(1, TURN));
        let spare = left.filter(|_| spawner.is_parent).map_or(0, |left| left / FOR_EACH_CHILD);
        let crowd = spare.saturating_sub(TURN).max(most / 4);
        let is_crowded = |queue: &QueueId| self.children_of_others(spawner, *queue) > crowd;
        let crowded = targets.iter().position(is_crowded);
        if crowded.is_none() && spawner.live + children <= most {
            return Ok(());
        }
        Err(Rejection::FlowsFull { batch: crowded.and_then(|it| it.try_into().ok()).unwrap_or(0) })
    }

    /// A child counts only those that were never delivered. The others can be its siblings, which wait for their turns too.
    /// A job that holds up its group counts none in groups there: each of those can be behind such a job.
    fn children_of_others(&self, spawner: Spawner, queue: QueueId) -> u64 {
        let Some(flows) = self.contents.queues.get(&queue).and_then(|it| it.flows()) else {
            return 0;
        };
        let (own, _) = flows.by_parent.get(&spawner.job).unwrap_or_default();
        let is_blocking = spawner.holds_up_group && spawner.job.queue == queue;
        let busy =
            flows.busy(|it| (it.is_fresh || !spawner.is_child) && !(it.has_group && is_blocking));
        busy.saturating_sub(own.into())
    }
}
