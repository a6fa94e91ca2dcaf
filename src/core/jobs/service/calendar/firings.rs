//! Schedules. The state reads neither cron nor zones, so the member that sends `Fire` works out the times. Only the first `Fire`
//! for a version of a schedule counts.

use std::time::Duration;

use super::turns::Turn;
use crate::core::jobs::cron::Timetable;
use crate::core::jobs::service::{Cluster, Service};
use crate::model::operation::InternalOp;
use crate::model::types::Instant;

/// How many schedules fire together. Other calls wait for them, about a millisecond in all.
const BATCH: usize = 128;
/// How long a replica rests, in milliseconds, if it can fire none of the schedules that are due.
const REST: u64 = 1_000;
/// How often it warns of those.
const WARN_EVERY: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct Firings {
    turn: Turn,
    /// The version in the last `Fire` that this replica sent.
    last_sent: u64,
    next_warning: Instant,
}

impl Firings {
    pub(super) fn note_executed(&mut self, version: u64, is_own: bool) {
        match is_own && version == self.last_sent {
            true => self.turn.note_answered(),
            false => self.turn.note_progress(),
        }
    }
}

impl Service {
    /// Sends `Fire` for the first schedules that are due, if it is time. Gives when to look again.
    pub(super) fn send_firings(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        time: Option<u64>,
    ) -> Option<Instant> {
        let first = self.state.queues.firings().next().map(|(due, ..)| due);
        let (Some(time), Some(due), Some(timeout)) = (time, first, self.timeout(cluster)) else {
            self.calendar.firings.turn.note_progress();
            return None;
        };
        let at = self.calendar.firings.turn.comes_at(now, time, due, timeout);
        if now < at {
            return Some(at);
        }
        // Many schedules could use up the space that acks and purges need. They stay due, as they do during an outage.
        let has_capacity = self.refusal_for_disks(cluster, now, true).is_none();
        let fires = if has_capacity { self.due_firings(now, time) } else { Vec::new() };
        let firings = &mut self.calendar.firings;
        if let Some(last @ InternalOp::Fire { version, .. }) = fires.last() {
            // While nothing can be multicast, no more pile up.
            if !self.calls.unsent.has_timed(last) {
                firings.last_sent = *version;
                fires.into_iter().for_each(|fire| self.calls.unsent.add_timed(fire));
            }
            firings.turn.note_sent(now);
        } else {
            let later = self.state.queues.firings().map(|(due, ..)| due).find(|due| *due > time);
            let rest = later.map_or(REST, |later| REST.min(later - time));
            firings.turn.rest_until(now + Duration::from_millis(rest));
        }
        Some(firings.turn.comes_at(now, time, due, timeout))
    }

    /// Leaves out the schedules that only another version can read.
    fn due_firings(&mut self, now: Instant, time: u64) -> Vec<InternalOp> {
        let next_warning = &mut self.calendar.firings.next_warning;
        let due = self.state.queues.firings().take_while(|(due, ..)| *due <= time);
        let fires = due.filter_map(|(_, version, schedule)| {
            match Timetable::new(&schedule.cron, &schedule.zone) {
                Ok(table) => {
                    let (at, next) = table.firing(schedule.next, time);
                    return Some(InternalOp::Fire { version, now: time, at, next });
                }
                Err(invalid) if now >= *next_warning => {
                    *next_warning = now + WARN_EVERY;
                    tracing::warn!(
                        replica = %self.me.id, schedule = ?schedule.name, field = invalid.field, why = invalid.why,
                        "this replica cannot fire a schedule: correct the schedule, or upgrade the replica if others are newer"
                    );
                }
                Err(_) => {}
            }
            None
        });
        fires.take(BATCH).collect()
    }
}
