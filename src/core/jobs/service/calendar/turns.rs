//! Which member acts when something is due: the first one of the view at once, and each further one a little later, unless it
//! has seen progress by then.

use std::time::Duration;

use crate::core::jobs::service::{Cluster, Service};
use crate::core::planted::planted;
use crate::model::types::Instant;

/// How much later each next member acts.
const RANK: Duration = Duration::from_millis(100);
/// When an operation is sent again that was not executed. It can get lost with a view.
const RESEND: Duration = Duration::from_millis(500);

/// This replica's turn at one kind of work.
#[derive(Debug, Default)]
pub(super) struct Turn {
    /// Since when there has been work without progress.
    waits_since: Option<Instant>,
    /// It sends nothing before then, since its last operation is in flight.
    not_before: Instant,
}

impl Turn {
    /// When to act on work that is due at `due` by the calendar, which shows `time`. A member waits for `timeout` first.
    pub(super) fn comes_at(
        &mut self,
        now: Instant,
        time: u64,
        due: u64,
        timeout: Duration,
    ) -> Instant {
        if time < due {
            self.waits_since = None;
            return now + Duration::from_millis(due - time);
        }
        (*self.waits_since.get_or_insert(now) + timeout).max(self.not_before)
    }

    pub(super) fn note_sent(&mut self, now: Instant) {
        self.rest_until(now + RESEND);
    }

    pub(super) fn rest_until(&mut self, then: Instant) {
        *self = Self { waits_since: None, not_before: then };
    }

    /// Some of the work was done, or none is left.
    pub(super) fn note_progress(&mut self) {
        self.waits_since = None;
    }

    /// All that this replica sent was executed.
    pub(super) fn note_answered(&mut self) {
        *self = Self::default();
    }
}

impl Service {
    /// How long this member leaves due work to those before it. None if it leaves it to them altogether.
    pub(super) fn timeout(&self, cluster: &impl Cluster) -> Option<Duration> {
        let rank = cluster.rank().filter(|_| !cluster.is_leaving())?;
        if rank > 0 && planted!(self, FirstMemberKeepsCalendarAlone) {
            return None;
        }
        Some(RANK * u32::try_from(rank).ok()?)
    }
}
