//! Snapshots and space. A snapshot frees the files of a drained backlog, and lets a copy skip a state that is too large.

use std::time::Duration;

use crate::core::jobs::service::ServiceState;
use crate::core::messages::event::Effect;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Instant, ReplicaId, Seq};

/// The least time between snapshots that are made only to free space.
const INTERVAL: Duration = Duration::from_secs(5);
/// The same while another replica copies: each snapshot makes its copy start again.
const INTERVAL_WHILE_SERVING: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(in crate::core::replica) struct Snapshots {
    /// When it last asked for one, and what was delivered and stored then.
    asked_at: Option<Instant>,
    asked_with: (Seq, u64),
    /// When another replica last asked for a part of the log's files.
    served_at: Option<Instant>,
    /// Whether a copy has failed since. Its files may need the space that this replica's log takes.
    copy_failed: bool,
    /// The log's files pass through no state that takes more than about this, in bytes.
    peak: u64,
    /// Whether one of those states was too large for the memory. A start would pass through it again.
    was_too_large: bool,
    /// The write that last shrank them for a copy.
    shrinking: u64,
}

impl Snapshots {
    pub(super) fn peak(&self) -> u64 {
        self.peak
    }
}

impl Replica {
    pub(in crate::core::replica) fn note_peak(&mut self) {
        self.snapshots.peak = self.snapshots.peak.max(self.service.state().memory());
    }

    /// A copy passes through every state since the last snapshot. If `taker` has memory for the present state but not for an
    /// earlier one, the log is written again. Returns whether its files can be served now.
    pub(in crate::core::replica) fn shrink_for_copy(
        &mut self,
        taker: ReplicaId,
        effects: &mut Vec<Effect>,
    ) -> bool {
        let state = self.service.state().memory();
        let most = self.space_report_of(taker).map(|it| ServiceState::largest_in(it.memory));
        if most.is_some_and(|most| state <= most && most < self.snapshots.peak) {
            if self.space_report_of(self.me.id).is_some_and(|report| report.is_tight) {
                // The new files would take the space that acks need.
                return false;
            }
            tracing::info!(replica = %self.me.id, peer = %taker, "writing the log again, so that a copy fits the memory of that replica");
            self.write_log_again(effects);
            (self.snapshots.peak, self.snapshots.shrinking) = (state, self.writes.last());
        }
        self.writes.durable() >= self.snapshots.shrinking
    }

    pub(in crate::core::replica) fn note_failed_copy(&mut self) {
        self.snapshots.copy_failed = true;
    }

    pub(in crate::core::replica) fn note_served(&mut self, now: Instant) {
        self.snapshots.served_at = Some(now);
    }

    /// Files are swept after a snapshot. Acks hardly make the log grow, so draining alone would bring none.
    pub(in crate::core::replica) fn ask_for_snapshot(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        let headroom = self.service.headroom();
        let Some(stored) = headroom.stored else { return };
        let (state, most) =
            (self.service.state().memory(), ServiceState::largest_in(self.config.memory));
        self.snapshots.was_too_large |= state > most;
        let fits_again = self.snapshots.was_too_large && state <= most / 3 * 2;
        let (bodies, last) = (self.service.state().bodies(), &self.snapshots);
        let elsewhere = bodies.loose_bytes() + bodies.missing_bytes();
        let garbage = stored.saturating_sub(bodies.bytes().saturating_sub(elsewhere));
        let is_worth = self.disk_is_short()
            || last.copy_failed
            || fits_again
            || garbage >= headroom.for_log.max(state);
        let serves = last.served_at.is_some_and(|at| now.since(at) < self.config.view_timeout);
        let interval = if serves { INTERVAL_WHILE_SERVING } else { INTERVAL };
        let with = (self.log.delivered_through(), stored);
        if is_worth
            && with != last.asked_with
            && last.asked_at.is_none_or(|at| now.since(at) >= interval)
            && !self.has_new_disk()
            && !planted!(self, NoSnapshotOnDrain)
        {
            (self.snapshots.asked_with, self.snapshots.asked_at) = (with, Some(now));
            self.snapshots.copy_failed = false;
            self.snapshots.was_too_large &= !fits_again;
            self.write_delivered(effects);
            effects.push(Effect::Snapshot);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::config::Config;
    use crate::core::messages::event::{Event, Space};
    use crate::core::messages::wire::{ClusterId, ClusterKey, SpaceReport};
    use crate::model::types::Incarnation;

    const TAKER: ReplicaId = ReplicaId(1);
    const MEMORY: u64 = 64 << 20;

    /// A drained replica whose state was once `excess` bytes too large for the taker.
    fn source(excess: u64) -> Replica {
        let (config, key) =
            (Config::new(ReplicaId(0), 3).unwrap(), ClusterKey::new(0, &[1; 32], ClusterId(1)));
        let mut source = Replica::new(config, Incarnation(7), &key, 1, Instant(1));
        let report =
            source.space_report_of(ReplicaId(0)).map(|own| SpaceReport { memory: MEMORY, ..own });
        source.note_space_report(Instant(1), TAKER, report);
        source.snapshots.peak = ServiceState::largest_in(MEMORY) + excess;
        source
    }

    /// Whether it serves its files, and whether it writes its log again.
    fn asked(source: &mut Replica) -> (bool, bool) {
        let mut effects = Vec::new();
        let serves = source.shrink_for_copy(TAKER, &mut effects);
        (serves, effects.iter().any(|effect| matches!(effect, Effect::Rewrite(_))))
    }

    #[test]
    fn only_a_state_that_did_not_fit_costs_a_rewrite() {
        assert_eq!(asked(&mut source(0)), (true, false));
        assert_eq!(asked(&mut source(1)), (false, true));
    }

    #[test]
    fn a_source_with_a_tight_disk_serves_nothing_until_it_has_space_for_one_rewrite() {
        let mut source = source(MEMORY);
        source.service.handle(
            Event::Space(Space { size: 1 << 40, free: 0, ..Space::default() }),
            &mut Vec::new(),
        );
        assert_eq!(asked(&mut source), (false, false));
        source.service.handle(
            Event::Space(Space { size: 1 << 40, free: 1 << 39, ..Space::default() }),
            &mut Vec::new(),
        );
        assert_eq!(asked(&mut source), (false, true));
        assert_eq!(asked(&mut source), (false, false));
    }
}
