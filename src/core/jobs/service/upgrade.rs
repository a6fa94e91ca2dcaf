//! The level of the state says which release's rules it follows. Members raise it by an operation.
//!
//! Levels below [`Level::PREVIOUS`] are only replayed. A new cluster begins at the lowest, and an old directory at its own. Their
//! calls wait until a level that is served, and a memory limit, are ahead of them in the order. A majority is enough for that.
//!
//! The rise to this release's level needs all replicas, because no replica of the previous release takes part afterwards. A
//! replica that holds the upgrade announces the previous level. So one such replica keeps the way back open.

use std::time::Duration;

use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::Unavailable;
use crate::core::planted::planted;
use crate::model::operation::{InternalOp, Operation};
use crate::model::types::{Instant, Level, ReplicaId};

/// How long the rise waits for all replicas while no call waits for it. At a start, the others usually join a moment later.
const WAIT_FOR_ABSENT: Duration = Duration::from_millis(500);

impl Service {
    /// Raises the level as far as it can now. If calls wait for that, the limit follows.
    pub(super) fn advance_upgrade(&mut self, cluster: &impl Cluster, now: Instant) {
        if !self.config.opens_cluster {
            return;
        }
        if cluster.all_take_part() {
            self.raise_for_all(cluster);
        } else if self.reached_level() < Level::PREVIOUS && cluster.is_caught_up() {
            let since = *self.unrisen_since.get_or_insert(now);
            if self.awaits_opening() || now.since(since) >= WAIT_FOR_ABSENT {
                self.raise_without_absent(cluster);
            }
        }
        self.offer_id(cluster);
        self.send_first_limit(cluster, now);
    }

    /// Follows the rise, and goes ahead of the first calls. Of all offers, the first in the order counts.
    fn offer_id(&mut self, cluster: &impl Cluster) {
        let is_due = self.reached_level() >= Level::V0_7 && self.state.queues.cluster_id() == 0;
        if let Some(id) = self.unsent_id.take_if(|_| is_due && cluster.is_caught_up()) {
            // A test server counts its leases from 1, so that each run of a test is the same.
            let now = self.me.incarnation.within_generation();
            let now = if self.test_clock.is_some() { 0 } else { now };
            self.calls.unsent.add_internal(InternalOp::Identify { id, now });
        }
    }

    /// Raises the level to what all replicas have told.
    pub(super) fn raise_for_all(&mut self, cluster: &impl Cluster) {
        let of_all = lowest(cluster.levels());
        self.raise_to(if planted!(self, WidenEarly) { self.config.level } else { of_all });
    }

    /// An absent replica of an old cluster may be in the middle of a rollback. A new cluster has no upgrade to undo.
    fn raise_without_absent(&mut self, cluster: &impl Cluster) {
        let members = cluster.members();
        let of_heard =
            lowest(cluster.levels().filter(|(id, told)| told.is_some() || members.contains(*id)));
        let queues = &self.state.queues;
        let is_new = queues.sequence() == 0 && queues.memory_limit().is_none();
        self.raise_to(if is_new { of_heard } else { of_heard.min(Level::PREVIOUS) });
    }

    /// The rise leaves before all operations that wait, so it is in every log before those that need it.
    fn raise_to(&mut self, level: Level) {
        if level > self.reached_level() && level >= Level::PREVIOUS {
            self.asked_level = level;
            self.calls.unsent.add_internal(InternalOp::Raise { level });
        }
    }

    /// The level at which this replica's next operation is executed, at least.
    fn reached_level(&self) -> Level {
        self.asked_level.max(self.state.level())
    }

    /// Whether the state has a level that is served.
    pub(super) fn has_risen(&self) -> bool {
        self.state.level() >= Level::PREVIOUS
    }

    /// Whether calls wait for the level and the limit.
    pub(super) fn awaits_opening(&self) -> bool {
        let is_open =
            self.has_opened || self.has_risen() && self.state.queues.memory_limit().is_some();
        !is_open && self.config.opens_cluster && self.calls.waiting() > 0
    }

    /// Puts the limit ahead of this replica's first calls, once the members have told their memory.
    fn send_first_limit(&mut self, cluster: &impl Cluster, now: Instant) {
        if self.awaits_opening()
            && self.reached_level() >= Level::PREVIOUS
            && cluster.is_caught_up()
            && cluster.members().iter().all(|id| self.known_space_report(cluster, id).is_some())
            && let Some(memory) = self.of_majority(cluster, now, |report| report.memory)
        {
            if memory > 0 {
                self.calls.unsent.add_internal(InternalOp::Limit { memory });
            }
            self.has_opened = true;
        }
    }

    /// The replicas that keep the state from reaching this level.
    pub(super) fn replicas_below(&self, cluster: &impl Cluster, needed: Level) -> Vec<ReplicaId> {
        if needed <= self.reached_level() {
            return Vec::new();
        }
        let is_below =
            |told: Option<Level>| told.map_or(needed > Level::PREVIOUS, |it| it < needed);
        cluster.levels().filter(|(_, told)| is_below(*told)).map(|(id, _)| id).collect()
    }

    /// Whether the upgrade is known to be unfinished. If only a silent replica speaks for that, one that is behind cannot know it.
    pub(super) fn keeps_previous_rules(&self, cluster: &impl Cluster) -> bool {
        let is_below = |told: Option<Level>| {
            told.map_or_else(|| cluster.is_caught_up(), |it| it < Level::HIGHEST)
        };
        self.reached_level() == Level::PREVIOUS && cluster.levels().any(|(_, told)| is_below(told))
    }

    /// Why an operation has to wait for an upgrade, if it does.
    pub(super) fn awaits_upgrade(
        &self,
        cluster: &impl Cluster,
        operation: &Operation,
    ) -> Option<(Unavailable, String)> {
        if self.state.level() == Level::HIGHEST {
            return None;
        }
        let needed = operation.level().max(Level::PREVIOUS);
        let waiting_for = self.replicas_below(cluster, needed);
        if waiting_for.is_empty() {
            return None;
        }
        // A replica that is behind may not have seen yet that the level has risen.
        let is_held =
            self.config.holds_upgrade && needed > Level::PREVIOUS && cluster.is_caught_up();
        let release = needed.release();
        let detail = if is_held {
            format!(
                "this call needs {release}, and the upgrade is held: `ftqueue status` says how to finish it"
            )
        } else {
            let names: Vec<String> = waiting_for.iter().map(|id| id.0.to_string()).collect();
            format!(
                "the upgrade to {release} must finish first: start these replicas with {release} or later, and without a hold of \
                 that upgrade: {}. If they are gone for good, restart this replica",
                names.join(", ")
            )
        };
        Some((Unavailable::UpgradeUnderWay { waiting_for, is_held }, detail))
    }
}

/// A replica that has not told its level counts with the lowest.
fn lowest(levels: impl Iterator<Item = (ReplicaId, Option<Level>)>) -> Level {
    levels.map(|(_, told)| told.unwrap_or_default()).min().unwrap_or_default()
}
