//! Serves a body that another replica is missing. Any replica answers, even outside a view: the receiver checks the body
//! against its stub.

use bytes::Bytes;

use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Chunk, FragmentNack, Subject, block_of};
use crate::core::replica::Replica;
use crate::model::types::{ReplicaId, Stub};

impl Replica {
    /// Answers from memory, or asks storage to read the files.
    pub(in crate::core::replica) fn serve_body(
        &mut self,
        to: ReplicaId,
        stub: Stub,
        nack: FragmentNack,
        effects: &mut Vec<Effect>,
    ) {
        if self.service.state().bodies().loose(stub).is_none() && self.body_store.stored.has(stub) {
            effects.push(Effect::ServeBody { to, stub, nack });
        } else {
            self.on_body_read(to, nack, None);
        }
    }

    /// Sends the fragments that were asked for, or says that there are none.
    pub(in crate::core::replica) fn on_body_read(
        &mut self,
        to: ReplicaId,
        nack: FragmentNack,
        read: Option<Bytes>,
    ) {
        let Subject::Body { stub, block } = nack.transfer.subject else { return };
        let bodies = self.service.state().bodies();
        match read.or_else(|| bodies.loose(stub).map(|content| content.shared())) {
            Some(body) => {
                let span = body.slice(block_of(stub, block)).slice(nack.span());
                self.outbox.bulk_for_one(to, nack.answer(span).map(Chunk::from));
            }
            // It was healed since the read. The other replica will ask again.
            None if self.body_store.stored.has(stub) => {}
            None => {
                let is_sure = self.takes_part() && stub.number <= bodies.last();
                self.outbox.for_one(to, Chunk::NoBody { stub, is_sure });
            }
        }
    }
}
