//! A receiver cannot ask for what it has never heard of: the hand-over of a turn, and the last acks. So a replica that waits
//! for one of these repeats the chunk that triggers it. It does so after a round trip, plus a sync for acks
//! (docs/internals/protocol.md, R6).

use std::time::Duration;

use crate::core::messages::entry::Body;
use crate::core::messages::wire::Chunk;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::backoff::Backoff;
use crate::model::types::{Instant, LocalSeq, Seq};

/// The things that are waited for.
#[derive(Debug, Default)]
pub(crate) struct Handover {
    /// A message of this replica that stays unnumbered while no other is numbered either. It is resent to the member whose
    /// turn it is. As long as numbers are given out, the ring moves, and a replica that lacks the message asks for it.
    unnumbered: Backoff,
    unnumbered_at: Option<(LocalSeq, Seq)>,
    /// The last number that this replica gave out: repeated until a later one is seen or all have acked it.
    given: Backoff,
    given_seq: Option<Seq>,
    /// An entry that stays undelivered: those whose acks are missing are asked for them.
    undelivered: Backoff,
    undelivered_seq: Option<Seq>,
    /// An entry that some member has not acked, even if it is delivered. It is kept for repair, and holds up the window.
    unstable: Backoff,
    unstable_seq: Option<Seq>,
}

impl Handover {
    /// This replica gave out `seq`.
    pub(crate) fn gave(&mut self, seq: Seq, due: Instant) {
        self.given_seq = Some(seq);
        self.given.restart(due);
    }

    /// When something must be repeated next.
    pub(crate) fn due(&self) -> Option<Instant> {
        [&self.unnumbered, &self.given, &self.undelivered, &self.unstable]
            .into_iter()
            .filter_map(Backoff::due)
            .min()
    }
}

impl Replica {
    /// Starts and stops the timers according to the ring's progress.
    pub(in crate::core::replica) fn watch_handovers(&mut self, now: Instant) {
        self.sync_time.watch(now, self.log.ordered_through(), self.log.durable_through());
        let due = now + self.peers.round_trip();
        let acks_due = now + self.ack_time();
        let highest = self.highest_seq();
        let oldest = self.oldest_unnumbered().map(|local| (local, highest));
        let ring = self.status.ring_mut();
        watch(&mut ring.handover.unnumbered, &mut ring.handover.unnumbered_at, oldest, due);

        let given = ring
            .handover
            .given_seq
            .filter(|seq| highest <= *seq && !ring.lacking_ack_of(*seq, self.me.id).is_empty());
        if given.is_none() {
            ring.handover.given_seq = None;
            ring.handover.given.stop();
        }

        let ordered = self.log.ordered_through();
        let past = |through: Seq| (through < ordered).then(|| through.next());
        let undelivered = past(self.log.delivered_through());
        let waits = &mut ring.handover;
        watch(&mut waits.undelivered, &mut waits.undelivered_seq, undelivered, acks_due);
        let unstable = past(ring.acks.held_by_members());
        watch(&mut waits.unstable, &mut waits.unstable_seq, unstable, acks_due);
    }

    /// The time after which an ack is overdue: a round trip and a sync. With less, members with slow disks would be asked
    /// many times for each entry.
    pub(in crate::core::replica) fn ack_time(&self) -> Duration {
        self.peers.round_trip() + self.sync_time.bound()
    }

    /// Repeats what is due.
    pub(in crate::core::replica) fn repeat_handovers(&mut self, now: Instant) {
        let bounds = self.backoff_bounds(self.peers.round_trip());
        let acks = self.backoff_bounds(self.ack_time());
        let waits = &mut self.status.ring_mut().handover;
        let unnumbered = waits.unnumbered.take_due(now, bounds, &mut self.jitter);
        let given = waits.given.take_due(now, acks, &mut self.jitter);
        let undelivered = waits.undelivered.take_due(now, acks, &mut self.jitter);
        let unstable = waits.unstable.take_due(now, acks, &mut self.jitter);
        if planted!(self, NoHandoverTimer) {
            return;
        }
        if unnumbered {
            self.resend_oldest_unnumbered();
        }
        if given {
            self.repeat_last_sequence();
        }
        if undelivered || unstable {
            self.ask_for_acks();
        }
    }

    /// Resends this replica's oldest unnumbered message to the member whose turn it is.
    fn resend_oldest_unnumbered(&mut self) {
        let Some(local) = self.oldest_unnumbered() else {
            return;
        };
        let view = self.status.ring().view();
        let sequencer = view.sequencer_of(self.highest_seq().next());
        if sequencer == self.me.id {
            return;
        }
        let name = view.name(self.me.id, local);
        if let Some(payload) = self.messages.get(self.me.id, local).cloned() {
            self.counters.unnumbered_resent += 1;
            self.outbox.for_one(sequencer, self.message_chunk(name, payload));
        }
    }

    /// Repeats the last number that this replica gave out to the members that have not acked it. If the message is its own,
    /// that goes along: the two left in one datagram, and were lost together.
    fn repeat_last_sequence(&mut self) {
        let Some(seq) = self.status.ring().handover.given_seq else {
            return;
        };
        let (first, names) = self.numberings_up_to(seq);
        let own = self.log.get(seq).and_then(|entry| match &entry.body {
            Body::Message { name, payload } if name.origin == self.me.id => {
                Some((*name, payload.clone()))
            }
            _ => None,
        });
        for to in self.status.ring().lacking_ack_of(seq, self.me.id) {
            self.counters.handovers_resent += 1;
            if let Some((name, payload)) = own.clone() {
                self.outbox.for_one(to, self.message_chunk(name, payload));
            }
            self.outbox.for_one(to, Chunk::Sequence { first, names: names.clone() });
            self.ask_for_ack(to);
        }
    }

    /// Asks for the missing acks.
    fn ask_for_acks(&mut self) {
        for to in self.status.ring().lacking_ack_of(self.log.ordered_through(), self.me.id) {
            self.counters.acks_asked_for += 1;
            self.ask_for_ack(to);
        }
    }
}

/// Makes `backoff` wait for `thing`. It restarts if the thing has changed, and stops if there is none.
fn watch<T: PartialEq>(
    backoff: &mut Backoff,
    before: &mut Option<T>,
    thing: Option<T>,
    due: Instant,
) {
    if thing.is_none() {
        backoff.stop();
    } else if *before != thing {
        backoff.restart(due);
    }
    *before = thing;
}
