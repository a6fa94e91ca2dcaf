//! Transfers, the receiver's half: which are wanted, and where they go once they are whole.

use bytes::Bytes;

use super::incoming::Taken;
use crate::core::messages::entry::{Body, Entry};
use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Cause, Chunk, Fragment, Subject, Transfer};
use crate::core::replica::Replica;
use crate::core::replica::view::View;
use crate::model::types::{Instant, MessageName, ReplicaId, ReplicaSet, Seq};

/// How many messages of an origin are assembled past the log's end: more than a whole ring can be ahead.
const MESSAGES_AHEAD: u64 = 16;
/// The same for a passive member. The ring does not wait for it, so after a loss it must fetch more at a time than arrives.
const MESSAGES_AHEAD_OF_PASSIVE: u64 = 128;

impl Replica {
    /// Another replica holds this, and sends its first `unasked` fragments.
    pub(in crate::core::replica) fn on_announce(
        &mut self,
        now: Instant,
        from: ReplicaId,
        transfer: Transfer,
        unasked: usize,
    ) {
        // This replica chooses the blocks of copies and bodies itself.
        let is_chosen = matches!(transfer.subject, Subject::File(_) | Subject::Body { .. });
        if !is_chosen && self.wants(transfer.subject, from) {
            self.incoming.begin(now, from, transfer, unasked);
        }
    }

    pub(in crate::core::replica) fn on_fragment(
        &mut self,
        now: Instant,
        from: ReplicaId,
        fragment: &Fragment,
        effects: &mut Vec<Effect>,
    ) {
        let subject = fragment.transfer.subject;
        if let Cause::Unasked(count) = fragment.cause {
            self.on_announce(now, from, fragment.transfer, count);
        }
        let taken = match subject {
            _ if !self.wants(subject, from) => Taken::Useless,
            Subject::Body { .. } => self.incoming_bodies.take(now, from, fragment),
            _ => self.incoming.take(now, from, fragment),
        };
        if matches!(taken, Taken::Useless) {
            self.counters.fragments_dropped += 1;
            return;
        }
        self.counters.fragments_taken += 1;
        match subject {
            Subject::Message(_) => {}
            Subject::Entry { .. } => self.note_fetch_progress(now, from, fragment.bytes.len()),
            Subject::File(_) => self.note_copy_progress(now, fragment.bytes.len()),
            Subject::Body { .. } => self.note_body_progress(now, from, fragment.bytes.len()),
        }
        if let Taken::Whole(bytes) = taken {
            self.on_whole(now, from, subject, bytes, effects);
        }
    }

    fn on_whole(
        &mut self,
        now: Instant,
        from: ReplicaId,
        subject: Subject,
        payload: Bytes,
        effects: &mut Vec<Effect>,
    ) {
        match subject {
            Subject::Message(name) => self.on_data(name, payload),
            Subject::Entry { seq, view, name } => {
                self.on_entry(
                    now,
                    from,
                    Entry { seq, view, body: Body::Message { name, payload } },
                    effects,
                );
            }
            Subject::File(at) => self.on_block(now, at, payload, effects),
            Subject::Body { stub, block } => self.on_body_block(now, stub, block, payload),
        }
    }

    /// Ends the transfers that are no longer wanted, and asks for what the others lack.
    pub(in crate::core::replica) fn ask_for_fragments(&mut self, now: Instant) {
        if self.incoming.each().next().is_none() {
            return;
        }
        self.end_transfers(|this, subject, holder| !this.wants(subject, holder));
        self.counters.fragments_lost += self.incoming.find_losses(now);

        let others = self.connected(now) - ReplicaSet::of(self.me.id);
        let members = self.status.view().map_or(ReplicaSet::EMPTY, View::set);
        let holders = |subject| match subject {
            Subject::Message(_) => others & members,
            Subject::Entry { .. } => others,
            // The files of two replicas differ.
            Subject::File(_) | Subject::Body { .. } => ReplicaSet::EMPTY,
        };
        for (to, nack) in self.incoming.ask(now, &mut self.jitter, holders) {
            self.counters.fragment_nacks_sent += 1;
            self.outbox.for_one(to, Chunk::FragmentNack(Box::new(nack)));
        }
    }

    /// A replica no longer holds the entries below `held_from`. Their transfers would fill the window that a copy needs.
    pub(in crate::core::replica) fn end_trimmed_entries(
        &mut self,
        from: ReplicaId,
        held_from: Seq,
    ) {
        self.end_transfers(|_, subject, holder| {
            holder == from && matches!(subject, Subject::Entry { seq, .. } if seq < held_from)
        });
    }

    fn end_transfers(&mut self, ends: impl Fn(&Self, Subject, ReplicaId) -> bool) {
        let ended = self.incoming.each().filter(|(subject, holder)| ends(self, *subject, *holder));
        for (subject, _) in ended.collect::<Vec<_>>() {
            self.incoming.end(subject);
        }
    }

    fn wants(&self, subject: Subject, from: ReplicaId) -> bool {
        match subject {
            Subject::Message(name) => self.wants_message(name),
            Subject::Entry { seq, view, .. } => self.wants_entry(seq, view),
            Subject::File(at) => self.wants_block(from, at),
            Subject::Body { stub, .. } => self.wants_body(from, stub),
        }
    }

    /// A name means the same bytes in every view, so it does not matter which view the sender is in.
    fn wants_message(&self, MessageName { origin, incarnation, local }: MessageName) -> bool {
        self.status.as_member().is_some_and(|ring| {
            let next = ring.order.next_local(origin).0;
            let is_passive = ring.view().passive.contains(self.me.id);
            let ahead = if is_passive { MESSAGES_AHEAD_OF_PASSIVE } else { MESSAGES_AHEAD };
            origin != self.me.id
                && ring.view().contains(origin, incarnation)
                && (next..next + ahead).contains(&local.0)
                && self.messages.get(origin, local).is_none()
        })
    }
}
