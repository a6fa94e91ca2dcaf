//! Transfers, the holder's half (docs/internals/protocol.md, T1).

use bytes::Bytes;

use crate::core::messages::entry::{Body, Entry};
use crate::core::messages::event::Effect;
use crate::core::messages::event::ReadRequest;
use crate::core::messages::wire::{Chunk, FragmentNack, Subject, Transfer, max_payload};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{LocalSeq, MessageName, ReplicaId};

impl Replica {
    /// Sends a new message of this replica: whole if it fits a datagram, otherwise its beginning.
    pub(in crate::core::replica) fn send_message(&mut self, name: MessageName, payload: Bytes) {
        let Some(transfer) = self.transfer_of(Subject::Message(name), &payload) else {
            return self.outbox.for_all(Chunk::Data { name, payload });
        };
        // While an earlier long message is in flight, the receivers' windows are in use.
        let is_long = |local| {
            self.messages
                .get(name.origin, LocalSeq(local))
                .is_some_and(|other| !self.travels_whole(other))
        };
        if (name.local.0 + 1 - self.unnumbered()..name.local.0).any(is_long) {
            self.outbox.for_all(Chunk::Announce(Box::new(transfer)));
        } else {
            self.outbox
                .fragments_for_members(transfer.beginning(&payload, self.unasked_fragments()));
        }
    }

    /// The chunk that sends a message again, or announces it.
    pub(in crate::core::replica) fn message_chunk(
        &self,
        name: MessageName,
        payload: Bytes,
    ) -> Chunk {
        match self.transfer_of(Subject::Message(name), &payload) {
            Some(transfer) => Chunk::Announce(Box::new(transfer)),
            None => Chunk::Data { name, payload },
        }
    }

    /// The chunk that sends an entry, or announces it.
    pub(in crate::core::replica) fn entry_chunk(&self, entry: &Entry) -> Chunk {
        if let Entry { seq, view, body: Body::Message { name, ref payload } } = *entry
            && let Some(transfer) = self.transfer_of(Subject::Entry { seq, view, name }, payload)
        {
            return Chunk::Announce(Box::new(transfer));
        }
        Chunk::Entry(entry.clone())
    }

    fn transfer_of(&self, subject: Subject, payload: &Bytes) -> Option<Transfer> {
        let fragment_size = self.fragment_size();
        (!self.travels_whole(payload)).then_some(Transfer {
            subject,
            length: payload.len(),
            fragment_size,
        })
    }

    fn travels_whole(&self, payload: &Bytes) -> bool {
        payload.len() <= max_payload(self.config.max_datagram)
    }

    /// Another replica lacks these fragments. If they are not held here, it will ask elsewhere.
    pub(in crate::core::replica) fn on_fragment_nack(
        &mut self,
        from: ReplicaId,
        nack: FragmentNack,
        effects: &mut Vec<Effect>,
    ) {
        if let Subject::File(at) = nack.transfer.subject {
            return effects.push(Effect::ServeCopy {
                to: from,
                request: ReadRequest::Fragments { at, nack },
            });
        }
        if let Subject::Body { stub, .. } = nack.transfer.subject {
            return self.serve_body(from, stub, nack, effects);
        }
        match self.held(nack.transfer.subject).filter(|held| held.len() == nack.transfer.length) {
            Some(held) => {
                let fragments = nack.answer(held.slice(nack.span()));
                self.outbox.bulk_for_one(from, fragments.map(Chunk::from));
            }
            None => self.counters.fragment_nacks_dropped += 1,
        }
    }

    fn held(&self, subject: Subject) -> Option<&Bytes> {
        match subject {
            Subject::Message(MessageName { origin, incarnation, local }) => {
                self.status.view().filter(|view| view.contains(origin, incarnation))?;
                self.messages.get(origin, local)
            }
            Subject::Entry { seq, view, .. } => {
                let is_it =
                    |entry: &&Entry| entry.view == view || planted!(self, MixEntriesOfViews);
                match &self.log.get(seq).filter(is_it)?.body {
                    Body::Message { payload, .. } => Some(payload),
                    Body::View(..) => None,
                }
            }
            Subject::File(_) | Subject::Body { .. } => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::config::Config;
    use crate::core::messages::entry::Record;
    use crate::core::messages::wire::{ClusterId, ClusterKey};
    use crate::core::planted::PlantedBug;
    use crate::model::types::{Incarnation, Instant, Seq, ViewNumber};

    /// Whether a replica whose first entry is of round 2 and has 5,000 bytes answers a request for such an entry.
    fn answers(round: u64, length: usize, planted: Option<PlantedBug>) -> bool {
        let (me, seq) = (ReplicaId(0), Seq(1));
        let config = Config { planted, ..Config::new(me, 3).unwrap() };
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        let mut replica = Replica::new(config, Incarnation(7), &key, 1, Instant(1));
        let view = |round| ViewNumber { round, proposer: me };
        let name = MessageName { origin: me, incarnation: Incarnation(5), local: LocalSeq(1) };
        let body = Body::Message { name, payload: vec![7; 5_000].into() };
        replica.replay(Record::Append(Entry { seq, view: view(2), body }));

        let subject = Subject::Entry { seq, view: view(round), name };
        let transfer = Transfer { subject, length, fragment_size: 1_100 };
        let mut effects = Vec::new();
        replica.on_fragment_nack(
            ReplicaId(1),
            FragmentNack { request: 1, transfer, first: 4, wanted: 1 },
            &mut effects,
        );
        replica.empty_outbox(&mut effects);
        assert_eq!(replica.counters.fragment_nacks_dropped, u64::from(effects.is_empty()));
        !effects.is_empty()
    }

    /// The asker would mix the fragments of two entries.
    #[test]
    fn an_entry_of_another_view_or_length_is_not_sent() {
        assert!(answers(2, 5_000, None));
        assert!(!answers(2, 5_001, None));
        assert!(!answers(3, 5_000, None));
        #[cfg(feature = "planted-bugs")]
        assert!(answers(3, 5_000, Some(PlantedBug::MixEntriesOfViews)));
    }
}
