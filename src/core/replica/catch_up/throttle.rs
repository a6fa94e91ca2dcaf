//! The throttle: while a replica is far behind, the log grows more slowly than that replica receives. Otherwise, producers
//! at full speed could keep it out for ever (docs/internals/protocol.md, T6). Only long operations are throttled.

use std::time::Duration;

use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Instant, MAX_SLOTS, ReplicaId, Seq};

/// Over how long a replica measures what it receives.
const PERIOD: Duration = Duration::from_millis(500);

/// The log can grow at that rate divided by this.
const PART: u64 = 4;

/// The lowest rate of a throttle, in bytes a second.
const LEAST: u64 = 128 << 10;

/// A replica that receives nothing for this long is stuck, and gains nothing from a throttle.
const STUCK: Duration = Duration::from_secs(2);

/// How long it can take to read and store a copy. What the members add meanwhile must stay in their memory.
const INSTALL: Duration = Duration::from_secs(30);

/// For how long unused time can be saved up: waiting operations are looked at again with each heartbeat.
const SAVED: Duration = Duration::from_millis(50);

/// After this long a message passes, even if short operations alone use up the rate.
const LONGEST_HOLD: Duration = Duration::from_secs(1);

/// Both sides of the throttle.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    /// What this replica has received since `period_began`, in bytes, and when it last received anything.
    received: u64,
    period_began: Instant,
    last_received: Instant,
    /// The rate that it asks for, and that each of the others asks for, in bytes a second; 0 for none.
    wanted: u64,
    told: [u32; MAX_SLOTS],
    /// The lowest rate that a member obeys at present.
    rate: Option<u64>,
    /// At that rate, the log through this entry takes until then.
    counted: (Seq, Instant),
    /// When a message of this replica could last take long operations.
    pub(crate) last_open: Instant,
}

impl Throttle {
    /// This replica has received this many bytes that it lacked.
    pub(crate) fn received(&mut self, now: Instant, bytes: usize) {
        if self.received == 0 {
            self.period_began = now;
        }
        self.received += bytes as u64;
        self.last_received = now;
    }
}

impl Replica {
    /// How fast the log can grow so that this replica catches up, in bytes a second; 0 for any speed.
    pub(in crate::core::replica) fn wanted_throttle(&mut self, now: Instant) -> u32 {
        let installs = self.copies.in_progress().is_some_and(|copying| copying.complete)
            || self.log.durable_through() < self.log.trimmed_through();
        let throttle = &mut self.throttle;
        let period = now.since(throttle.period_began);
        let is_stuck = now.since(throttle.last_received) > if installs { INSTALL } else { STUCK };
        if self.status.is_member() || is_stuck && !planted!(self, ThrottleForEver) {
            (throttle.received, throttle.wanted) = (0, 0);
        } else if installs {
            let most = (self.config.log_memory as u64 / INSTALL.as_secs()).max(LEAST);
            throttle.wanted = if throttle.wanted == 0 { most } else { throttle.wanted.min(most) };
        } else if throttle.received > 0 && period >= PERIOD {
            let rate = std::mem::take(&mut throttle.received) * 1_000 / period.as_millis() as u64;
            throttle.wanted = (rate / PART).max(throttle.wanted / 2).max(LEAST);
        }
        u32::try_from(throttle.wanted).unwrap_or(u32::MAX)
    }

    /// Another replica asks for this rate.
    pub(in crate::core::replica) fn note_throttle(&mut self, from: ReplicaId, rate: u32) {
        self.throttle.told[from.index()] = rate;
    }

    /// Chooses the rate to obey: the lowest of the replicas that could join if they were not behind.
    pub(in crate::core::replica) fn set_throttle(&mut self, now: Instant) {
        let told = |id: ReplicaId| u64::from(self.throttle.told[id.index()]);
        let asking =
            self.connected(now).filter(|id| told(id) > 0 && self.must_only_catch_up(id, now));
        let rate = asking.iter().map(|id| told(id).max(LEAST)).min();
        if self.throttle.rate.is_none() || !self.status.is_member() {
            self.throttle.counted = (self.log.ordered_through(), now);
        }
        self.throttle.rate = rate.filter(|_| !planted!(self, NoThrottle));
    }

    /// Whether long operations must wait. Each member counts the entries of all, so they share the rate.
    pub(in crate::core::replica) fn is_throttled(&mut self, now: Instant) -> bool {
        let Some(rate) = self.throttle.rate else { return false };
        let ((counted, until), last) = (self.throttle.counted, self.log.ordered_through());
        let bytes = self.log.weights().long_bytes_between(counted, last);
        let until = until.max(now - SAVED) + Duration::from_micros(bytes * 1_000_000 / rate);

        self.throttle.counted = (last, until.min(now + LONGEST_HOLD));
        now < until && now.since(self.throttle.last_open) < LONGEST_HOLD
    }
}
