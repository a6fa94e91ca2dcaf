//! Multicast: operations that wait become messages. While earlier ones are unnumbered they go on waiting, so that
//! messages grow with load; with no load a message leaves at once.

use bytes::Bytes;

use super::messages::Arrival;
use crate::planted::planted;
use crate::replica::Replica;
use crate::types::{Instant, LocalSeq};
use crate::wire::{Chunk, max_payload};

impl Replica {
    /// Packs waiting operations into a message and sends it to all members, if the window and the waiting
    /// operations call for one. Says whether it did.
    pub(in crate::replica) fn pack_message(&mut self, now: Instant) -> bool {
        let largest = max_payload(self.config.max_datagram);
        let Some(with_piece) = self.message_is_due(now, largest) else {
            return false;
        };
        let ring = self.status.ring();
        let local = self.last_local.next();
        let name = ring.view().name(self.me.id, local);
        let room = if with_piece { largest } else { largest.min(self.calls.waiting_bytes()) };
        let mut payload = Vec::with_capacity(room);
        self.calls.pack(now, local, (largest, with_piece), &mut payload);
        let payload = Bytes::from(payload);
        self.last_local = local;
        let next = ring.order.next_local(self.me.id);
        let arrival = self.messages.insert(self.me.id, local, next, payload.clone());
        assert_eq!(arrival, Arrival::New, "an own message is new and within the window");
        self.outbox.for_all(Chunk::Data { name, payload });
        self.counters.messages_sent += 1;
        true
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
