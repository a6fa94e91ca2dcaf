//! Each origin's last message in a log. It decides which message is next, and keeps any from being appended twice.

use crate::core::messages::entry::{decode_member, encode_member};
use crate::core::messages::wire::MAX_NUMBER;
use crate::core::replica::ids::by_id;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::types::{Incarnation, LocalSeq, MAX_SLOTS, Member, MessageName, ReplicaId};

/// By origin: its incarnation and local number.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct LastNames([Option<(Incarnation, LocalSeq)>; MAX_SLOTS]);

impl LastNames {
    /// A message is the log's last one.
    pub(crate) fn note(&mut self, name: MessageName) {
        self.0[name.origin.index()] = Some((name.incarnation, name.local));
    }

    /// The last message of an origin's incarnation; 0 if there is none.
    pub(crate) fn of(&self, origin: ReplicaId, incarnation: Incarnation) -> LocalSeq {
        match self.0[origin.index()] {
            Some((last, local)) if last == incarnation => local,
            _ => LocalSeq(0),
        }
    }

    /// Appends its bytes: for each origin that has one, its id, incarnation and number.
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        writer.count(self.0.iter().flatten().count());
        for (id, last) in by_id(&self.0) {
            if let Some((incarnation, local)) = last {
                encode_member(Member { id, incarnation: *incarnation }, writer);
                writer.varint(local.0);
            }
        }
    }

    /// Reads its bytes.
    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut names = Self::default();
        for _ in 0..reader.count(MAX_SLOTS)? {
            let Member { id: origin, incarnation } = decode_member(reader)?;
            let local = LocalSeq(reader.varint()?);
            if local.0 > MAX_NUMBER || incarnation.0 > MAX_NUMBER {
                return Err(Malformed("a number is too great"));
            }
            names.note(MessageName { origin, incarnation, local });
        }
        Ok(names)
    }
}
