//! How often a replica sends heartbeats. Each one wakes all other replicas, and an idle cluster does nothing else. So after
//! a quiet period, every second heartbeat is skipped.
//!
//! The silence timeout must cover many heartbeats, since some may be lost. So a replica returns to the full rate if it
//! misses a heartbeat, or hears that its own are missed.

use std::time::Duration;

use crate::core::replica::Replica;
use crate::model::types::{Instant, Seq};

/// Whether all is quiet: every replica takes turns, none is missed, and nobody calls.
#[derive(Debug, Default)]
pub(super) struct Quiet {
    since: Instant,
    /// The last number that was given out, as far as was known then.
    highest: Seq,
}

impl Replica {
    /// A heartbeat is about to be sent: sets when the next one is due.
    pub(in crate::core::replica) fn pace_heartbeats(&mut self, now: Instant) {
        let unheard = self.replicas().filter_map(|id| self.peers.unheard_for(id, now)).max();
        if self.status.view().is_none_or(|view| view.active() != self.known()) {
            self.detector.quiet.since = now;
        }
        self.note_unheard(now, unheard.unwrap_or_default());
        let quiet = now.since(self.detector.quiet.since) > self.config.view_timeout * 5;
        let interval = self.config.heartbeat_interval;
        self.detector.heartbeat_due = now + if quiet { interval * 2 } else { interval };
    }

    /// Sees whether somebody calls, here or elsewhere.
    pub(in crate::core::replica) fn watch_quiet(&mut self, now: Instant) {
        let highest = self.highest_seq();
        if self.service.pending().is_called || highest != self.detector.quiet.highest {
            self.detector.quiet.highest = highest;
            self.end_quiet(now);
        }
    }

    /// Some replica, perhaps this one, has not been heard by another for this long. Up to two intervals is normal.
    pub(super) fn note_unheard(&mut self, now: Instant, unheard_for: Duration) {
        if unheard_for > self.config.heartbeat_interval * 5 / 2 {
            self.end_quiet(now);
        }
    }

    fn end_quiet(&mut self, now: Instant) {
        self.detector.quiet.since = now;
        self.detector.heartbeat_due =
            self.detector.heartbeat_due.min(now + self.config.heartbeat_interval);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::config::Config;
    use crate::core::messages::wire::{ClusterId, ClusterKey};
    use crate::core::replica::{Event, Replica};
    use crate::model::types::{Incarnation, ReplicaId};

    /// Two refusals are evidence. The datagram that can bring the second one does not wait until the next heartbeat is due.
    #[test]
    fn a_refused_datagram_is_followed_by_another_at_once() {
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        let config = Config::new(ReplicaId(0), 3).unwrap();
        let mut replica = Replica::new(config, Incarnation(7), &key, 1, Instant(1));
        let mut handle = |now: Instant, event| {
            replica.handle(now, event, &mut Vec::new());
            replica.next_timeout()
        };
        let (sent, refused) = (Instant(1), Instant(1_000));
        assert!(handle(sent, Event::Timeout) > refused);
        assert_eq!(handle(refused, Event::Refused(ReplicaId(1))), refused);
        assert!(handle(refused, Event::Timeout) > refused);
        assert!(handle(refused, Event::Refused(ReplicaId(1))) > refused, "that is evidence");
    }
}
