//! What is to be sent after this batch of events: chunks that leave together share datagrams.

use std::mem::discriminant;

use crate::replica::Replica;
use crate::replica::event::Effect;
use crate::replica::ids::replica_ids;
use crate::replica::view::new_view_chunk;
use crate::types::ReplicaId;
use crate::wire::{self, Chunk, Header};

/// Chunks by receiver.
#[derive(Debug)]
pub(crate) struct Outbox {
    all: Vec<Chunk>,
    one: Vec<Vec<Chunk>>,
    /// Who is told of the view: once, however often that was called for.
    new_view: Vec<bool>,
}

impl Outbox {
    pub(crate) fn new(replicas: usize) -> Self {
        Self { all: Vec::new(), one: vec![Vec::new(); replicas], new_view: vec![false; replicas] }
    }

    /// For every other replica.
    pub(crate) fn for_all(&mut self, chunk: Chunk) {
        self.all.push(chunk);
    }

    /// For one replica.
    pub(crate) fn for_one(&mut self, to: ReplicaId, chunk: Chunk) {
        self.one[to.index()].push(chunk);
    }

    /// For one replica, instead of another chunk of its kind: the answer to what was asked several times at once.
    pub(crate) fn for_one_once(&mut self, to: ReplicaId, chunk: Chunk) {
        let chunks = &mut self.one[to.index()];
        chunks.retain(|other| discriminant(other) != discriminant(&chunk));
        chunks.push(chunk);
    }

    /// Tells one replica of the present view.
    pub(super) fn new_view_for(&mut self, to: ReplicaId) {
        self.new_view[to.index()] = true;
    }

    /// Drops what has not left: it belongs to a view that is no more.
    pub(crate) fn clear(&mut self) {
        self.all.clear();
        self.one.iter_mut().for_each(Vec::clear);
        self.new_view.fill(false);
    }
}

impl Replica {
    /// Packs, seals and sends what is in the outbox: to the next sequencer first, the ring waits for it.
    pub(in crate::replica) fn empty_outbox(&mut self, effects: &mut Vec<Effect>) {
        if self.config.replicas == 1 || self.datagrams.rivals.has_holder() {
            return self.outbox.clear();
        }
        let header = self.header();
        let first = self.next_sequencer();
        self.tell_of_view();
        if !self.outbox.all.is_empty() {
            let chunks = std::mem::take(&mut self.outbox.all);
            for datagram in
                wire::pack(&mut self.datagrams.sealer, &header, &chunks, self.config.max_datagram)
            {
                for to in others(self.me.id, self.config.replicas, first) {
                    effects.push(Effect::Send { to, datagram: datagram.clone() });
                    self.counters.datagrams_sent += 1;
                }
            }
        }
        for to in others(self.me.id, self.config.replicas, first) {
            if self.outbox.one[to.index()].is_empty() {
                continue;
            }
            let chunks = std::mem::take(&mut self.outbox.one[to.index()]);
            for datagram in
                wire::pack(&mut self.datagrams.sealer, &header, &chunks, self.config.max_datagram)
            {
                effects.push(Effect::Send { to, datagram });
                self.counters.datagrams_sent += 1;
            }
        }
        self.speak_usual_version();
    }

    /// Puts the present view in front of what is said to those that are to be told of it.
    fn tell_of_view(&mut self) {
        let Some(new_view) = self.status.new_view() else {
            return;
        };
        for (tell, chunks) in self.outbox.new_view.iter_mut().zip(&mut self.outbox.one) {
            if std::mem::take(tell) {
                chunks.insert(0, new_view_chunk(new_view));
            }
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

/// All replicas but `me`, from `first` on.
fn others(me: ReplicaId, replicas: usize, first: ReplicaId) -> impl Iterator<Item = ReplicaId> {
    let from_first = replica_ids(replicas).cycle().skip(first.index()).take(replicas);
    from_first.filter(move |id| *id != me)
}
