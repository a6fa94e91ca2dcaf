//! Multicast: operations that wait become messages. While earlier ones are unnumbered they go on waiting, so that
//! messages grow with load; with no load a message leaves at once.

use std::time::Duration;

use bytes::Bytes;

use super::messages::Arrival;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Instant, LocalSeq, MessageName};

/// With a longer round trip, the next entry takes longer than a quick sync.
const NEAR: Duration = Duration::from_millis(1);

impl Replica {
    /// Packs waiting operations into this replica's next message, if one is due.
    pub(super) fn pack_message(&mut self, now: Instant) -> Option<(MessageName, Bytes)> {
        let (only_short, pending) = (self.is_throttled(now), self.service.pending());
        if pending.bytes == 0 {
            return None;
        }
        let limit = self.message_limit();
        let is_full = !only_short && pending.bytes >= limit;
        let has_short = pending.least_message.is_some_and(|least| least <= limit);
        if only_short && !has_short || !self.message_can_leave(is_full) {
            return None;
        }
        self.last_local = self.last_local.next();
        if !is_full {
            self.status.ring_mut().last_partial = self.last_local;
        }
        if !only_short {
            self.throttle.last_open = now;
        }
        let payload = self.service.pack(now, self.last_local, limit, only_short);
        self.counters.messages_sent += 1;
        Some((self.status.ring().view().name(self.me.id, self.last_local), payload))
    }

    /// Whether a message that arrived has another member as its origin. Counts those that do not.
    pub(super) fn is_of_other_member(&mut self, name: MessageName) -> bool {
        let is_member = self.status.ring().view().contains(name.origin, name.incarnation);
        let is_other = is_member && name.origin != self.me.id;
        self.counters.foreign_names += u64::from(!is_other);
        is_other
    }

    /// Keeps a message until all members have its entry.
    pub(super) fn keep_message(&mut self, name: MessageName, payload: Bytes) {
        let next = self.status.ring().order.next_local(name.origin);
        match self.messages.insert(name.origin, name.local, next, payload) {
            Arrival::New => {}
            _ if name.origin == self.me.id => panic!("an own message is new and within the window"),
            Arrival::Duplicate => self.counters.messages_duplicate += 1,
            Arrival::BeyondWindow => self.counters.beyond_window += 1,
        }
    }

    /// A message that is not full waits until the previous such message has its number.
    fn message_can_leave(&mut self, is_full: bool) -> bool {
        let (ring, unnumbered) = (self.status.ring(), self.unnumbered());
        if !is_full && ring.last_partial > ring.order.own_numbered_through() {
            return false;
        }
        // Also count from the last delivered message: later ones can lose their numbers again.
        let past_delivered = self.last_local.0.saturating_sub(self.own_delivered().0);
        let full =
            unnumbered >= self.config.unnumbered_window && !planted!(self, NoUnnumberedWindow);
        if full || past_delivered + 1 >= self.message_window() {
            self.counters.messages_held_by_window += 1;
            return false;
        }
        true
    }

    /// This replica's last message that was delivered.
    pub(in crate::core::replica) fn own_delivered(&self) -> LocalSeq {
        self.log.delivered_names().of(self.me.id, self.me.incarnation)
    }

    /// Whether another entry is about to follow, so that a sync can wait for it.
    pub(crate) fn entry_follows_soon(&self) -> bool {
        let is_near = |id| self.peers.round_trip_to(id).quickest().is_none_or(|it| it < NEAR);
        self.message_waits() && self.status.ring().view().active().iter().all(is_near)
    }

    /// Whether a message waits for its number, as far as this replica knows.
    pub(in crate::core::replica) fn message_waits(&self) -> bool {
        let Some(ring) = self.status.as_member() else {
            return false;
        };
        self.unnumbered() > 0
            || ring.view().members.iter().any(|member| {
                let next = ring.order.next_local(member.id);
                self.messages.get(member.id, next).is_some()
            })
    }

    /// How many of this replica's messages are not known to be numbered.
    pub(in crate::core::replica) fn unnumbered(&self) -> u64 {
        let numbered = self.latest_ring().map_or(0, |ring| ring.order.own_numbered_through().0);
        self.last_local.0.saturating_sub(numbered)
    }

    /// This replica's oldest message that is not known to be numbered.
    pub(in crate::core::replica) fn oldest_unnumbered(&self) -> Option<LocalSeq> {
        (self.unnumbered() > 0).then(|| self.status.ring().order.own_numbered_through().next())
    }
}
