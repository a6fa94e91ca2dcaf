//! Each operation has a level. Once all replicas know a higher one, the members raise the level of the state. From then on
//! no replica of the previous release takes part. Until then, calls that need the higher level are refused.
//!
//! A new cluster has neither a level nor a memory limit. Its first calls wait until both are ahead of them in the order.

use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::Unavailable;
use crate::core::planted::planted;
use crate::model::operation::{InternalOp, Operation};
use crate::model::types::{Instant, Level};

impl Service {
    /// Asks to raise the level of the state, if all replicas know a higher one.
    pub(super) fn raise_level(&mut self, cluster: &impl Cluster) {
        if self.reached_level() >= self.config.level || !self.config.raises_level {
            return;
        }
        let of_all = cluster.levels().map(|(_, level)| level).fold(self.config.level, Level::min);
        self.raise_to(if planted!(self, WidenEarly) { self.config.level } else { of_all });
    }

    fn reached_level(&self) -> Level {
        // The first call of `Queues` raises it to `WORK` by itself.
        self.asked_level.unwrap_or(Level::WORK).max(self.state.level())
    }

    /// The operation leaves before all that wait, so it is in every log before those that need it.
    fn raise_to(&mut self, level: Level) {
        if level > self.reached_level() {
            self.asked_level = Some(level);
            self.calls.unsent.add_internal(InternalOp::Raise { level });
        }
    }

    /// Whether calls wait for [`Self::open_cluster`]. Without that, they would run under the memory rules of release 0.2.0.
    pub(super) fn awaits_opening(&self) -> bool {
        let queues = &self.state.queues;
        let is_new = queues.sequence() == 0 && queues.memory_limit().is_none();
        is_new && self.config.raises_level && !self.has_opened && self.calls.waiting() > 0
    }

    /// Puts the level and the limit ahead of this replica's first calls, once the members have told theirs. It does not wait for
    /// a replica that is away: a majority must serve, and a cluster that never had a call has no upgrade to undo.
    pub(super) fn open_cluster(&mut self, cluster: &impl Cluster, now: Instant) {
        // Until the earlier views are executed, an old cluster can look new.
        if !self.awaits_opening() || !cluster.is_caught_up() {
            return;
        }
        let has_told = |id| self.known_space_report(cluster, id).is_some();
        let memory = self.of_majority(cluster, now, |report| report.memory);
        let Some(memory) = memory.filter(|_| cluster.members().iter().all(has_told)) else {
            return;
        };
        let told = cluster.levels().filter(|(id, _)| has_told(*id));
        let level = told.map(|(_, level)| level).fold(self.config.level, Level::min);
        self.raise_to(level);
        if level >= Level::WIDE && memory > 0 {
            self.calls.unsent.add_internal(InternalOp::Limit { memory });
        }
        self.has_opened = true;
    }

    /// Why an operation has to wait for an upgrade, if it does.
    pub(super) fn awaits_upgrade(
        &self,
        cluster: &impl Cluster,
        operation: &Operation,
    ) -> Option<(Unavailable, String)> {
        let needed = operation.level();
        if needed <= self.state.level() {
            return None;
        }
        let waiting_for: Vec<_> =
            cluster.levels().filter(|(_, level)| *level < needed).map(|(id, _)| id).collect();
        let names: Vec<String> = waiting_for.iter().map(|id| id.0.to_string()).collect();
        let detail = format!(
            "this call needs all replicas to run a version that knows it, and {} did not say so yet",
            names.join(", ")
        );
        (!waiting_for.is_empty()).then_some((Unavailable::UpgradeUnderWay { waiting_for }, detail))
    }
}
