//! What must be sent after this batch of events. Chunks that leave together share datagrams.

use std::iter::once;
use std::mem::{discriminant, take};

use crate::core::messages::event::Effect;
use crate::core::messages::wire::{self, Chunk, Fragment, Header};
use crate::core::replica::Replica;
use crate::core::replica::view::{View, new_view_chunk};
use crate::model::types::{MAX_SLOTS, ReplicaId, ReplicaSet};

/// How many fragments and pieces one replica is sent in a turn: its largest window.
const MAX_BULK: usize = 1_024;

/// Chunks by receiver.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    all: Vec<Chunk>,
    one: [Vec<Chunk>; MAX_SLOTS],
    /// Chunks that fill whole datagrams. They leave last, so that numbers and acks do not wait behind them.
    bulk_for_members: Vec<Chunk>,
    bulk_for_one: [Vec<Chunk>; MAX_SLOTS],
    /// The replicas that get NEWVIEW. Each gets it once, however often that was requested.
    new_view: ReplicaSet,
}

impl Outbox {
    /// For every other replica.
    pub(crate) fn for_all(&mut self, chunk: Chunk) {
        self.all.push(chunk);
    }

    /// For one replica.
    pub(crate) fn for_one(&mut self, to: ReplicaId, chunk: Chunk) {
        self.one[to.index()].push(chunk);
    }

    /// For one replica, replacing any other chunk of its kind. So a request that arrives several times at once gets one
    /// answer.
    pub(crate) fn for_one_once(&mut self, to: ReplicaId, chunk: Chunk) {
        let chunks = &mut self.one[to.index()];
        chunks.retain(|other| discriminant(other) != discriminant(&chunk));
        chunks.push(chunk);
    }

    /// For every other member.
    pub(crate) fn fragments_for_members(&mut self, fragments: impl Iterator<Item = Fragment>) {
        self.bulk_for_members.extend(fragments.map(Chunk::from));
    }

    /// Fragments or pieces that one replica has asked for.
    pub(crate) fn bulk_for_one(&mut self, to: ReplicaId, chunks: impl Iterator<Item = Chunk>) {
        let bulk = &mut self.bulk_for_one[to.index()];
        bulk.extend(chunks.take(MAX_BULK - bulk.len()));
    }

    /// Tells one replica of the present view.
    pub(super) fn new_view_for(&mut self, to: ReplicaId) {
        self.new_view.insert(to);
    }

    /// Drops all unsent chunks, because their view has ended.
    pub(crate) fn clear(&mut self) {
        self.all.clear();
        self.bulk_for_members.clear();
        self.one.iter_mut().chain(&mut self.bulk_for_one).for_each(Vec::clear);
        self.new_view = ReplicaSet::EMPTY;
    }
}

impl Replica {
    /// Packs, seals and sends what is in the outbox. The next sequencer comes first, because the ring waits for it.
    pub(in crate::core::replica) fn empty_outbox(&mut self, effects: &mut Vec<Effect>) {
        let others = self.known() - ReplicaSet::of(self.me.id);
        if others.is_empty() || self.datagrams.rivals.has_holder() || self.is_mute() {
            return self.outbox.clear();
        }
        self.tell_of_view();
        for unknown in (ReplicaSet::ANY - others).iter() {
            self.outbox.one[unknown.index()].clear();
            self.outbox.bulk_for_one[unknown.index()].clear();
        }
        let others = in_turn(others, self.next_sequencer());
        let chunks = take(&mut self.outbox.all);
        self.send_chunks(chunks, others.clone(), effects);
        for to in others.clone() {
            let chunks = take(&mut self.outbox.one[to.index()]);
            self.send_chunks(chunks, once(to), effects);
        }
        for to in others.clone() {
            let chunks = take(&mut self.outbox.bulk_for_one[to.index()]);
            self.send_chunks(chunks, once(to), effects);
        }
        let members = self.status.view().map_or(ReplicaSet::EMPTY, View::set);
        let chunks = take(&mut self.outbox.bulk_for_members);
        self.send_chunks(chunks, others.filter(|id| members.contains(*id)), effects);
    }

    fn send_chunks(
        &mut self,
        chunks: Vec<Chunk>,
        receivers: impl Iterator<Item = ReplicaId> + Clone,
        effects: &mut Vec<Effect>,
    ) {
        if chunks.is_empty() {
            return;
        }
        let (header, size) = (self.header(), self.datagram_size(receivers.clone()));
        for datagram in wire::pack(&mut self.datagrams.sealer, &header, &chunks, size) {
            for to in receivers.clone() {
                self.transmit(to, &datagram, effects);
            }
        }
    }

    /// Puts NEWVIEW in front of the chunks for each replica that needs it.
    fn tell_of_view(&mut self) {
        let Some(new_view) = self.status.new_view() else {
            return;
        };
        for to in take(&mut self.outbox.new_view).iter() {
            self.outbox.one[to.index()].insert(0, new_view_chunk(new_view));
        }
    }

    fn header(&self) -> Header {
        Header {
            sender: self.me.id,
            incarnation: self.me.incarnation,
            view: self.status.view_number(),
            promised: self.promised,
            highest_seq: self.highest_seq(),
            highest_local: self.last_local,
        }
    }

    fn next_sequencer(&self) -> ReplicaId {
        let next = self.highest_seq().next();
        self.status.view().map_or(ReplicaId(0), |view| view.sequencer_of(next))
    }
}

/// These replicas, from `first` on.
fn in_turn(replicas: ReplicaSet, first: ReplicaId) -> impl Iterator<Item = ReplicaId> + Clone {
    let earlier = ReplicaSet::below(first.index());
    (replicas - earlier).iter().chain((replicas & earlier).iter())
}
