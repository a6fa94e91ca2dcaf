//! Each operation has a level. Once all replicas know a higher one, the members raise the level of the state. From then on
//! no replica of the previous release takes part. Until then, calls that need the higher level are refused.

use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::Unavailable;
use crate::core::planted::planted;
use crate::model::operation::{InternalOp, Operation};
use crate::model::types::Level;

impl Service {
    /// Asks to raise the level of the state, if all replicas know a higher one. That leaves before all operations that wait, so
    /// it is in every log before those that need it.
    pub(super) fn raise_level(&mut self, cluster: &impl Cluster) {
        // The first call of `Queues` raises it to `WORK` by itself.
        let reached = self.asked_level.unwrap_or(Level::WORK).max(self.state.level());
        if reached >= self.config.level || !self.config.raises_level {
            return;
        }
        let of_all = cluster.levels().map(|(_, level)| level).fold(self.config.level, Level::min);
        let level = if planted!(self, WidenEarly) { self.config.level } else { of_all };
        if level > reached {
            self.asked_level = Some(level);
            self.calls.unsent.add_internal(InternalOp::Raise { level });
        }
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
