//! The source of a copy: it reads what is asked for, and remembers nothing.

use crate::core::messages::event::Effect;
use crate::core::messages::event::ReadRequest;
use crate::core::messages::wire::{Chunk, CopyPosition, max_payload};
use crate::core::replica::Replica;
use crate::model::types::{Instant, ReplicaId};

impl Replica {
    /// Another replica copies this one's storage. Any replica answers, since an entry that was delivered anywhere is
    /// committed. One piece tells the other replica the file's length, and it asks for the rest in fragments.
    pub(in crate::core::replica) fn on_copy_request(
        &mut self,
        to: ReplicaId,
        at: CopyPosition,
        effects: &mut Vec<Effect>,
    ) {
        if !self.shrink_for_copy(to, effects) {
            return;
        }
        let length = max_payload(self.config.max_datagram);
        effects.push(Effect::ServeCopy { to, request: ReadRequest::Piece { at, length } });
    }

    /// Sends what storage has read, unless that would spread a wrong state.
    pub(in crate::core::replica) fn on_copy_read(
        &mut self,
        now: Instant,
        to: ReplicaId,
        pieces: Vec<Chunk>,
    ) {
        if self.differs() {
            return;
        }
        self.note_served(now);
        self.counters.copy_pieces_sent += pieces.len() as u64;
        self.outbox.bulk_for_one(to, pieces.into_iter());
    }
}
