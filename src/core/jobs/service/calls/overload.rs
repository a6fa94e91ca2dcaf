//! Overload: a push that cannot leave in time is refused early. Its caller then knows that nothing was executed, and the ring
//! carries only what somebody still waits for (docs/internals/protocol.md, R7).

use std::time::Duration;

use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::{Effect, Refusal};
use crate::model::types::Instant;

/// Over how long the ring's speed is measured. The better of two periods counts: one stall does not make the ring slow.
const PERIOD: Duration = Duration::from_millis(400);

/// How fast operations leave while others wait.
#[derive(Debug, Default)]
pub(super) struct Drain {
    /// How many bytes have left since then.
    bytes: usize,
    since: Instant,
    /// The rates of the last two periods in which anything left, in bytes a second; 0 while unknown.
    rates: (u128, u128),
}

impl Drain {
    pub(super) fn note_sent(&mut self, bytes: usize) {
        self.bytes += bytes;
    }

    /// Nothing waits, so what leaves tells nothing about the ring.
    pub(super) fn begin_again(&mut self, now: Instant) {
        *self = Self { since: now, ..Self::default() };
    }

    fn measure(&mut self, now: Instant) -> u128 {
        let period = now.since(self.since);
        if period >= PERIOD {
            if self.bytes > 0 {
                self.rates = (self.rates.1, self.bytes as u128 * 1_000 / period.as_millis());
            }
            (self.bytes, self.since) = (0, now);
        }
        let (earlier, later) = self.rates;
        if earlier == 0 { 0 } else { earlier.max(later) }
    }
}

impl Service {
    /// Refuses the pushes that would still wait when half of their time is over: the longest first, then the newest.
    pub(in crate::core::jobs::service) fn shed_load(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if cluster.rank().is_none() || self.calls.unsent.bytes() <= cluster.message_limit() {
            return self.calls.drain.begin_again(now);
        }
        let rate = self.calls.drain.measure(now);
        if rate == 0 {
            return;
        }
        let mut refused = Vec::new();
        let mut ahead = self.calls.unsent.rest_of_upload();
        for (call, bytes) in self.calls.unsent.shortest_first() {
            let in_time =
                |deadline: Instant| (rate * deadline.since(now).as_millis() / 2_000) as usize;
            match self.calls.deadline_of_unsent_push(call).map(in_time) {
                Some(limit) if ahead > 0 && ahead + bytes > limit => refused.push((call, limit)),
                _ => ahead += bytes,
            }
        }
        for (call, limit) in refused {
            self.calls.end(call);
            self.refused.overloaded += 1;
            effects.push(Effect::Answer {
                call,
                result: Err(Refusal::Backlogged { limit }),
                sent: None,
            });
        }
    }
}
