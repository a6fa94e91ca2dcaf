//! The service judges whether this replica has enough memory and disk space. This file has the consequences for the
//! protocol.

use super::Replica;
use crate::core::jobs::service::Service;
use crate::core::messages::event::{Effect, Reason};
use crate::core::messages::wire::SpaceReport;
use crate::model::types::{Instant, ReplicaId};

impl Replica {
    /// Why this replica wants a view without it, if it lacks space.
    pub(super) fn lacks_space(&self) -> Option<Reason> {
        if self.own_disk.is_full() {
            Some(Reason::StorageFull)
        } else {
            self.service.headroom().lack
        }
    }

    /// Whether it has no space for the entries that it lacks, or no state to execute them on.
    pub(super) fn cannot_learn(&self) -> bool {
        let is_stuck =
            self.status.new_view().is_none() && self.cannot_spill() && self.has_too_much_loose();
        self.own_disk.is_full() || !self.service.headroom().can_learn || is_stuck || self.differs()
    }

    /// Whether its disk is nearly full.
    pub(super) fn disk_is_short(&self) -> bool {
        self.service.headroom().is_short || self.cannot_spill()
    }

    /// How full a replica is. None if it has sent no report.
    pub(super) fn space_report_of(&self, id: ReplicaId) -> Option<SpaceReport> {
        self.service.space_report_of(self, id)
    }

    /// Another replica has reported how full it is. None if its slot now has another machine, or none.
    pub(super) fn note_space_report(
        &mut self,
        now: Instant,
        from: ReplicaId,
        report: Option<SpaceReport>,
    ) {
        self.judge_space(|service, cluster| service.note_space_report(cluster, now, from, report));
    }

    /// With each heartbeat.
    pub(super) fn watch_space(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        self.judge_space(|service, cluster| service.watch_space(cluster, now));
        self.note_peak();
        self.ask_for_snapshot(now, effects);
        self.ask_for_garbage(now, self.service.headroom().stored.unwrap_or(0));
    }

    /// Lets the service judge its space. If the verdict changes, another view may be needed.
    fn judge_space(&mut self, judge: impl FnOnce(&mut Service, &Self)) {
        let before = self.service.headroom().lack;
        self.with_service(judge);
        self.view_attention |= self.service.headroom().lack != before;
    }
}
