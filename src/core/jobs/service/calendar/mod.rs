//! The calendar: what happens by the time of day on which the replicas agree (docs/internals/calendar.md).
//!
//! ```text
//! stamps   calls that count from now get their times
//! turns    which member acts when something is due
//! timers   due times and expiries; receives that wait for an expiry
//! firings  schedules
//! ```

mod firings;
mod stamps;
#[cfg(test)]
mod tests;
mod timers;
mod turns;

use self::firings::Firings;
use self::timers::Timers;
use crate::core::jobs::service::{Cluster, Service};
use crate::model::operation::InternalOp;
use crate::model::types::Instant;

/// What a replica knows of the calendar.
#[derive(Debug, Default)]
pub(crate) struct Calendar {
    timers: Timers,
    firings: Firings,
    /// When there is something to do next.
    due: Option<Instant>,
}

impl Calendar {
    pub(super) fn due(&self) -> Option<Instant> {
        self.due
    }
}

impl Service {
    /// Sends what is due by the calendar, and notes when to look again.
    pub(super) fn keep_calendar(&mut self, cluster: &impl Cluster, now: Instant) {
        let has_work = self.state.queues.next_timer().is_some()
            || self.state.queues.firings().next().is_some()
            || self.calls.unsent.holds_any();
        let time = has_work.then(|| self.calendar_time(cluster, now)).flatten();
        self.release_receives(now, time);
        let due = [self.send_due(cluster, now, time), self.send_firings(cluster, now, time)];
        self.calendar.due = due.into_iter().flatten().min();
    }

    /// This replica, or another one, has sent an operation that was executed just now.
    pub(super) fn note_internal(&mut self, internal: &InternalOp, is_own: bool) {
        match internal {
            InternalOp::Due { now } => {
                let left_some = self.state.queues.next_timer().is_some_and(|first| first <= *now);
                self.calendar.timers.note_executed(*now, left_some, is_own);
            }
            InternalOp::Fire { version, .. } => {
                self.calendar.firings.note_executed(*version, is_own)
            }
            _ => {}
        }
    }
}
