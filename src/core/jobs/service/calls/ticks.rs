//! The replicated clock advances while leases or delays run. The first member of the view sends a tick once a second, and
//! the others step in if it does not.

use std::time::Duration;

use super::refills::Refills;
use crate::core::jobs::service::{Cluster, Service};
use crate::core::planted::planted;
use crate::model::operation::InternalOp;
use crate::model::types::{Instant, LocalSeq};

/// The length of a tick.
const SECOND: Duration = Duration::from_secs(1);
/// How much later each next member sends it.
const RANK: Duration = Duration::from_millis(100);

/// What this replica knows of the clock.
#[derive(Debug, Default)]
pub(crate) struct Ticks {
    /// What the clock shows here, and since when.
    shows: u64,
    since: Instant,
    /// When the last tick or sweep was executed.
    progress: Instant,
    /// When the next tick is sent at the earliest.
    not_before: Instant,
    /// Whether a sweep has ended some overdue leases or delays since.
    swept: bool,
    /// This replica's message with the last tick or sweep.
    sent_in: LocalSeq,
}

impl Service {
    /// Notes whether the clock has advanced, or a sweep was executed.
    fn watch_clock(&mut self, now: Instant) {
        let shows = self.state.queues.clock();
        if shows != self.ticks.shows || self.ticks.swept {
            let since = if shows == self.ticks.shows { self.ticks.since } else { now };
            self.ticks =
                Ticks { shows, since, progress: now, not_before: now, swept: false, ..self.ticks };
        }
    }

    /// This replica was paused, or its clock jumped. So it does not know how much of a second has passed.
    pub(in crate::core::jobs::service) fn count_second_again(&mut self, now: Instant) {
        (self.ticks.since, self.ticks.progress) = (now, now);
        self.refills = Refills::default();
    }

    /// A sweep was executed, so the next one need not wait.
    pub(in crate::core::jobs::service) fn swept(&mut self) {
        self.ticks.swept = true;
    }

    /// When this replica sends the next tick, unless another one does so before.
    pub(in crate::core::jobs::service) fn tick_due(
        &self,
        cluster: &impl Cluster,
    ) -> Option<Instant> {
        if !self.state.queues.needs_clock() || cluster.is_leaving() || self.test_clock.is_some() {
            return None;
        }
        let rank = cluster.rank()?;
        if rank > 0 && planted!(self, FirstMemberTicksAlone) {
            return None;
        }
        let later = RANK * u32::try_from(rank).unwrap_or(u32::MAX);
        let Ticks { since, progress, not_before, .. } = self.ticks;
        let due = if self.state.queues.is_overdue() { progress } else { since + SECOND };
        Some((due + later).max(not_before))
    }

    /// Sends a tick if it is due. It may get lost with a view, so it is sent again until the clock goes on.
    pub(in crate::core::jobs::service) fn tick(&mut self, cluster: &impl Cluster, now: Instant) {
        // The clock's value may have been learnt just now, after a start or from a copy.
        self.watch_clock(now);
        if self.tick_due(cluster).is_none_or(|due| now < due) {
            return;
        }
        let shows = self.state.queues.clock();
        // Cleaning gets only the time between two ticks.
        let sweeps = self.state.queues.holds_clock() || now < self.ticks.since + SECOND;
        // While nothing can be multicast, only one tick waits, not one for each second.
        if !self.calls.unsent.has_internal() && !cluster.waits_for_slice(self.ticks.sent_in) {
            self.ticks.sent_in = cluster.next_message();
            self.calls.unsent.add_internal(match sweeps {
                true => InternalOp::Sweep { at: shows },
                false => InternalOp::Tick { from: shows },
            });
        }
        self.ticks.not_before = now + if sweeps { RANK } else { SECOND };
    }
}
