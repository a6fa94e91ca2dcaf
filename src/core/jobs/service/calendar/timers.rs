//! Due times and expiries. The state knows no time of day: `Due` tells it one, and it acts on the first timers up to then.

use std::time::Duration;

use super::turns::Turn;
use crate::core::jobs::queue::Queues;
use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::CallId;
use crate::core::planted::planted;
use crate::model::operation::work::JobOp;
use crate::model::operation::{Command, InternalOp, Name, Operation};
use crate::model::types::{Instant, LocalSeq};

/// The least time between two `Due`s, in milliseconds, unless the first one left work or a receive waits.
/// A retry must come within 100 ms of its time, so this leaves half of that for the order.
const PACE: u64 = 50;
/// How many `Due`s leave together while one cannot do all the work. Other calls wait for them, a millisecond each.
const BURST: usize = 4;
/// How often held receives are looked at without a `Due`: their expired items can also be removed.
const LOOK_EVERY: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(super) struct Timers {
    turn: Turn,
    /// The time in the last `Due` that was executed, and whether that left work.
    last: u64,
    left_some: bool,
    /// When the held receives are looked at next.
    next_look: Instant,
    /// This replica's message with the last `Due`.
    sent_in: LocalSeq,
}

impl Timers {
    pub(super) fn note_executed(&mut self, time: u64, left_some: bool, is_own: bool) {
        (self.last, self.left_some, self.next_look) = (time, left_some, Instant::default());
        if is_own { self.turn.note_answered() } else { self.turn.note_progress() }
    }
}

impl Service {
    /// Sends `Due` if it is time. Gives when to look again.
    pub(super) fn send_due(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        time: Option<u64>,
    ) -> Option<Instant> {
        let is_urgent = self.calls.unsent.holds_any();
        let timeout = if is_urgent { Some(Duration::ZERO) } else { self.timeout(cluster) };
        let is_queued = cluster.waits_for_slice(self.calendar.timers.sent_in);
        let timers = &mut self.calendar.timers;
        let (Some(time), Some(first), Some(timeout)) =
            (time, self.state.queues.next_timer(), timeout)
        else {
            timers.turn.note_progress();
            return None;
        };
        // A `Due` from the future is from before the clocks were set back.
        let is_paced = !is_urgent && !timers.left_some && timers.last <= time + PACE;
        let due = if is_paced { first.max(timers.last + PACE) } else { first };
        let at = timers.turn.comes_at(now, time, due, timeout);
        if now < at {
            return Some(at);
        }
        // While nothing can be multicast or executed, no more pile up.
        if !self.calls.unsent.has_timed(&InternalOp::Due { now: time }) && !is_queued {
            timers.sent_in = cluster.next_message();
            for _ in 0..if timers.left_some { BURST } else { 1 } {
                self.calls.unsent.add_timed(InternalOp::Due { now: time });
            }
        }
        timers.turn.note_sent(now);
        Some(timers.turn.comes_at(now, time, due, timeout))
    }

    /// Lets a call's operation wait to be multicast. A receive is held back while its queues have items that have expired: after
    /// an outage it would get them before `Due` does.
    pub(in crate::core::jobs::service) fn send_or_hold(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        call: CallId,
        operation: Operation,
    ) {
        if let Some(expiry) = first_expiry(&self.state.queues, &operation)
            && !planted!(self, HandOutExpired)
        {
            let time = self.calendar_time(cluster, now);
            if time.is_none_or(|time| expiry <= time) {
                return self.calls.unsent.hold(call, operation, time);
            }
        }
        self.calls.unsent.add(call, operation);
    }

    /// Releases a receive once all items that had expired when it arrived are dead. So a stream of expiries starves none.
    pub(super) fn release_receives(&mut self, now: Instant, time: Option<u64>) {
        let Some(time) = time.filter(|_| now >= self.calendar.timers.next_look) else { return };
        self.calendar.timers.next_look = now + LOOK_EVERY;
        let queues = &self.state.queues;
        self.calls.unsent.release(|operation, since| {
            let since = time.min(*since.get_or_insert(time));
            first_expiry(queues, operation).is_none_or(|expiry| expiry > since)
        });
    }
}

/// When the first item expires in the queues of a receive.
fn first_expiry(state: &Queues, operation: &Operation) -> Option<u64> {
    let Command::Job(work) = &operation.command else { return None };
    let JobOp::Receive { queues, .. } = &**work else { return None };
    // Most clusters have no timer, and making a name allocates.
    state.next_timer()?;
    queues.iter().filter_map(|name| state.next_expiry(&Name::from(&**name))).min()
}
