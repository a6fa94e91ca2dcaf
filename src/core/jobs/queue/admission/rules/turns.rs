//! When memory is short, parents take turns (docs/internals/flows.md, Memory).
//!
//! A flow needs memory until its last child has ended. If all flows of a backlog advanced side by side, none would end.

use std::collections::BTreeSet;

use super::Rules;
use super::lines::{Change, Demand};
use crate::core::jobs::queue::admission::questions::{Arrival, Spawner, Work};
use crate::core::jobs::queue::size::Size;
use crate::model::operation::{QueueId, Rejection, prefix_of};

/// The most live children of a parent that takes its turn. That keeps workers busy between two of its runs.
const TURN: u64 = 2_000;
/// It also has at most one for so many bytes that are left. So its children find room for theirs.
const FOR_EACH_CHILD: u64 = 1 << 10;

impl Rules<'_> {
    /// Whether changes fit below the lines, and then leave so many times what the flows of their prefixes hold.
    pub(super) fn is_roomy(&self, changes: &[Change<'_>], times: u64) -> bool {
        let prefixes = BTreeSet::from_iter(changes.iter().map(|it| it.prefix));
        let held = prefixes.into_iter().map(|it| self.contents.holdings.of(it).flows);
        let spare = times * held.chain(changes.iter().map(|it| it.comes.flows)).sum::<u64>();
        let fits =
            |it: &Demand| it.more + if it.is_of_disk() { 0 } else { spare } <= it.line.below();
        self.is_far_from_lines(spare + changes.iter().map(|it| it.comes.lean).sum::<u64>())
            || self.demands(changes).iter().all(fits)
    }

    /// A parent that is not roomy must wait while a queue has many children of others.
    ///
    /// Both limits are wider for one that has begun. Otherwise each parent of a backlog would get a few children at a time.
    pub(super) fn admit_children(
        &self,
        spawner: Spawner,
        arrivals: &[Arrival<'_>],
        changes: &[Change<'_>],
    ) -> Result<(), Rejection> {
        self.admit_results(spawner, arrivals, changes)?;
        if self.is_roomy(changes, if spawner.is_parent || spawner.is_child { 1 } else { 2 }) {
            return Ok(());
        }
        let demands = self.demands(changes);
        self.grant(spawner.work, &demands)?;
        if demands.iter().all(|it| it.more == 0) {
            return Ok(());
        }
        let left = |it: &Demand| it.room(spawner.work) - it.more;
        let fit = demands.iter().map(left).min().unwrap_or(0) / FOR_EACH_CHILD;
        let most = fit.clamp(1, TURN);
        let crowd = if spawner.is_parent { fit.saturating_sub(TURN) } else { 0 }.max(most / 4);
        let is_crowded = |it: &&Arrival<'_>| {
            it.queue.is_some_and(|queue| self.children_of_others(spawner, queue) > crowd)
        };
        let children: u64 = arrivals.iter().map(|it| it.load.items).sum();
        match arrivals.iter().find(is_crowded) {
            None if spawner.live + children <= most => Ok(()),
            crowded => Err(Rejection::FlowsFull { batch: crowded.map_or(0, |it| it.batch) }),
        }
    }

    /// A child pays for its result in its own prefix. If the parent has another one, that must have room for the results too.
    fn admit_results(
        &self,
        spawner: Spawner,
        arrivals: &[Arrival<'_>],
        changes: &[Change<'_>],
    ) -> Result<(), Rejection> {
        let mut results = self.change(spawner.job.queue);
        let others = arrivals.iter().filter(|it| prefix_of(it.name) != results.prefix);
        let count: u64 = others.map(|it| it.load.items).sum();
        results.comes.lean = (spawner.live + count) * Size::PREPAID.lean;
        if count == 0 || self.is_far_from_lines(results.comes.lean) {
            return Ok(());
        }
        let own = changes.iter().copied().filter(|it| it.prefix == results.prefix);
        self.grant(Work::Begun, &self.demands_of_prefixes(&Vec::from_iter(own.chain([results]))))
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
