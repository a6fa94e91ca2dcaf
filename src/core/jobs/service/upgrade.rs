//! Each operation has a level. Once all replicas know a higher one, the members raise the level of the state. From then on
//! no replica of the previous release takes part. Until then, calls that need the higher level are refused.
//!
//! A replica that holds the upgrade announces the level of the previous release. So one such replica keeps the way back open.
//!
//! A new cluster has neither a level nor a memory limit. Its first calls wait until both are ahead of them in the order.

use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::Unavailable;
use crate::core::planted::planted;
use crate::model::operation::{InternalOp, Operation};
use crate::model::types::{Instant, Level, ReplicaId};

impl Service {
    /// Asks to raise the level of the state, if all replicas know a higher one. That leaves before all operations that wait, so
    /// it is in every log before those that need it.
    pub(super) fn raise_level(&mut self, cluster: &impl Cluster) {
        let reached = self.reached_level();
        if reached >= self.config.level || !self.config.raises_level {
            return;
        }
        let of_all = self.levels(cluster).map(|(_, it)| it).fold(self.config.level, Level::min);
        let level = if planted!(self, WidenEarly) { self.config.level } else { of_all };
        if level > reached {
            self.asked_level = Some(level);
            self.calls.unsent.add_internal(InternalOp::Raise { level });
        }
    }

    fn reached_level(&self) -> Level {
        // The first call of `Queues` raises it to `V0_2` by itself.
        self.asked_level.unwrap_or(Level::V0_2).max(self.state.level())
    }

    /// The replicas that the level waits for, with theirs. A new cluster does not wait for one that is away and has not told its
    /// level: a majority must serve, and there is no upgrade to undo.
    fn levels(&self, cluster: &impl Cluster) -> impl Iterator<Item = (ReplicaId, Level)> {
        // Until the earlier views are executed, an old cluster can look new.
        let (is_new, members) = (self.looks_new() && cluster.is_caught_up(), cluster.members());
        let counts = move |id, level| !is_new || members.contains(id) || level >= Level::PREVIOUS;
        cluster.levels().filter(move |(id, level)| counts(*id, *level))
    }

    pub(super) fn looks_new(&self) -> bool {
        let queues = &self.state.queues;
        queues.sequence() == 0 && queues.memory_limit().is_none() && self.config.opens_cluster
    }

    /// Whether calls wait for [`Self::open_cluster`]. Without that, they would run under the memory rules of release 0.2.0.
    pub(super) fn awaits_opening(&self) -> bool {
        self.looks_new() && !self.has_opened && self.calls.waiting() > 0
    }

    /// Puts the level and the limit ahead of this replica's first calls, once the members have told theirs.
    pub(super) fn open_cluster(&mut self, cluster: &impl Cluster, now: Instant) {
        // A report of space outlives a restart of its replica, and a level does not.
        let has_told =
            |id| cluster.has_told_level(id) && self.known_space_report(cluster, id).is_some();
        if self.awaits_opening()
            && cluster.is_caught_up()
            && cluster.members().iter().all(has_told)
            && let Some(memory) = self.of_majority(cluster, now, |report| report.memory)
        {
            self.raise_level(cluster);
            if self.reached_level() >= Level::V0_3 && memory > 0 {
                self.calls.unsent.add_internal(InternalOp::Limit { memory });
            }
            self.has_opened = true;
        }
    }

    /// The replicas that keep the state from reaching this level.
    pub(super) fn replicas_below(&self, cluster: &impl Cluster, needed: Level) -> Vec<ReplicaId> {
        if needed <= self.state.level() {
            return Vec::new();
        }
        self.levels(cluster).filter(|(_, level)| *level < needed).map(|(id, _)| id).collect()
    }

    /// Why an operation has to wait for an upgrade, if it does.
    pub(super) fn awaits_upgrade(
        &self,
        cluster: &impl Cluster,
        operation: &Operation,
    ) -> Option<(Unavailable, String)> {
        let needed = operation.level();
        let waiting_for = self.replicas_below(cluster, needed);
        if waiting_for.is_empty() {
            return None;
        }
        // A replica that is behind may not have seen yet that the level has risen.
        let is_held =
            self.config.holds_upgrade && needed > Level::PREVIOUS && cluster.is_caught_up();
        let detail = if is_held {
            format!(
                "this call needs {}, and the upgrade is held: `ftqueue status` says how to finish it",
                needed.release()
            )
        } else {
            let names: Vec<String> = waiting_for.iter().map(|id| id.0.to_string()).collect();
            format!(
                "this call needs all replicas to run a version that knows it, and {} did not say so yet",
                names.join(", ")
            )
        };
        Some((Unavailable::UpgradeUnderWay { waiting_for, is_held }, detail))
    }
}
