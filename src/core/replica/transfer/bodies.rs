//! The transfers of missing bodies. They have windows of their own, and the healer chooses their holders.

use crate::core::messages::wire::{Chunk, Subject, Transfer, block_of};
use crate::core::replica::Replica;
use crate::model::types::{Instant, ReplicaId, ReplicaSet, Stub};

impl Replica {
    pub(in crate::core::replica) fn begin_body_transfers(
        &mut self,
        now: Instant,
        holder: ReplicaId,
        stub: Stub,
    ) {
        let fragment_size = self.fragment_size();
        for (subject, length) in blocks(stub) {
            self.incoming_bodies.begin(now, holder, Transfer { subject, length, fragment_size }, 0);
        }
    }

    pub(in crate::core::replica) fn end_body_transfers(&mut self, stub: Stub) {
        blocks(stub).for_each(|(subject, _)| drop(self.incoming_bodies.end(subject)));
    }

    /// Asks for what those transfers lack.
    pub(in crate::core::replica) fn ask_for_bodies(&mut self, now: Instant) {
        self.counters.fragments_lost += self.incoming_bodies.find_losses(now);
        for (to, nack) in self.incoming_bodies.ask(now, &mut self.jitter, |_| ReplicaSet::EMPTY) {
            self.counters.fragment_nacks_sent += 1;
            self.outbox.for_one(to, Chunk::FragmentNack(Box::new(nack)));
        }
    }
}

/// The blocks of a body, with their lengths in bytes.
fn blocks(stub: Stub) -> impl Iterator<Item = (Subject, usize)> {
    let all = (0..).map(move |block| (Subject::Body { stub, block }, block_of(stub, block).len()));
    all.take_while(|(_, length)| *length > 0)
}
