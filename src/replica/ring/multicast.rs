//! Multicast: operations that wait become messages. While earlier ones are unnumbered they go on waiting, so that
//! messages grow with load; with no load a message leaves at once.

use bytes::Bytes;

use super::messages::Arrival;
use crate::planted::planted;
use crate::replica::Replica;
use crate::types::{Instant, LocalSeq, MessageName};
use crate::wire::max_payload;

impl Replica {
    /// Packs waiting operations into this replica's next message, if one is due.
    pub(super) fn pack_message(&mut self, now: Instant) -> Option<(MessageName, Bytes)> {
        let largest = max_payload(self.config.max_datagram);
        let with_piece = self.message_is_due(now, largest)?;
        let room = if with_piece { largest } else { largest.min(self.calls.waiting_bytes()) };
        let mut payload = Vec::with_capacity(room);
        self.last_local = self.last_local.next();
        self.calls.pack(now, self.last_local, (largest, with_piece), &mut payload);
        self.counters.messages_sent += 1;
        Some((self.status.ring().view().name(self.me.id, self.last_local), payload.into()))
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

    /// None if no message leaves now; otherwise whether it takes a piece of an upload.
    fn message_is_due(&mut self, now: Instant, largest: usize) -> Option<bool> {
        let ring = self.status.ring();
        let unnumbered = self.unnumbered();
        let uploads = &mut self.calls.uploads;
        uploads.watch_others(now, self.queues.sequence());
        let numbered = ring.order.own_numbered_through();
        let held_up = uploads.hold_up_small(unnumbered, numbered);
        let enough = !held_up || self.calls.waiting_bytes() >= largest;
        let short = self.calls.has_short() && enough;
        let with_piece = self.calls.uploads.may_send(now, numbered, short);
        if !with_piece && !short {
            return None;
        }
        // Counted from what is delivered too: what is numbered past it may turn out not to be.
        let past_delivered = self.last_local.0.saturating_sub(self.own_delivered().0);
        let full =
            unnumbered >= self.config.unnumbered_window && !planted!(self, NoUnnumberedWindow);
        if full || past_delivered + 1 >= self.message_window() {
            self.counters.messages_held_by_window += 1;
            return None;
        }
        Some(with_piece)
    }

    /// This replica's last message that was delivered.
    pub(in crate::replica) fn own_delivered(&self) -> LocalSeq {
        self.log.delivered_names().of(self.me.id, self.me.incarnation)
    }

    /// Whether a message waits for its number, as far as this replica knows.
    pub(crate) fn message_waits(&self) -> bool {
        let Some(ring) = self.status.membership() else {
            return false;
        };
        self.unnumbered() > 0
            || ring.view().members.iter().any(|member| {
                let next = ring.order.next_local(member.id);
                self.messages.get(member.id, next).is_some()
            })
    }

    /// How many of this replica's messages are not known to be numbered.
    pub(in crate::replica) fn unnumbered(&self) -> u64 {
        let numbered = self.latest_ring().map_or(0, |ring| ring.order.own_numbered_through().0);
        self.last_local.0.saturating_sub(numbered)
    }

    /// This replica's oldest message that is not known to be numbered.
    pub(in crate::replica) fn oldest_unnumbered(&self) -> Option<LocalSeq> {
        (self.unnumbered() > 0).then(|| self.status.ring().order.own_numbered_through().next())
    }
}
