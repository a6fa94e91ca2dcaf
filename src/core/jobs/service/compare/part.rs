//! The tally as a part of a snapshot. There is none before the first comparison.
//!
//! ```text
//! tally     19 | running hash | outvoted | is echo | two rounds | replicas | a standing of each
//! round     number | sequence | running hash | voters | was split | is inherited | replicas | incarnation and ballot of each
//! standing  agreed in | differences | incarnation, or 0
//! ```

use std::collections::BTreeMap;

use super::tally::{Round, Standing, Tally};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::Ballot;
use crate::model::types::{Incarnation, ReplicaId, ReplicaSet};

/// Its tag among the parts of the queues.
pub(crate) const TALLY: u8 = 19;

impl Tally {
    pub(crate) fn to_part(&self) -> Option<Vec<u8>> {
        let (effects, mut part) = (self.effects?, vec![TALLY]);
        let writer = &mut Writer::new(&mut part);
        writer.u64(effects);
        self.outvoted.encode(writer);
        writer.bool(self.is_echo);
        self.rounds.iter().for_each(|round| round.encode(writer));
        ReplicaSet::from_iter(self.standings.keys().copied()).encode(writer);
        for standing in self.standings.values() {
            writer.varint(standing.agreed_in);
            writer.varint(standing.differences);
            writer.varint(standing.differed_as.map_or(0, |it| it.0));
        }
        Some(part)
    }

    /// Reads a part that begins with [`TALLY`].
    pub(crate) fn of_part(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        reader.u8()?;
        let tally = Self {
            effects: Some(reader.u64()?),
            outvoted: ReplicaSet::decode(reader)?,
            is_echo: reader.bool()?,
            rounds: [Round::decode(reader)?, Round::decode(reader)?],
            standings: by_replica(reader, |reader| {
                Ok(Standing {
                    agreed_in: reader.varint()?,
                    differences: reader.varint()?,
                    differed_as: Some(Incarnation(reader.varint()?)).filter(|it| it.0 > 0),
                })
            })?,
        };
        if reader.is_empty() { Ok(tally) } else { Err(Malformed("bytes follow the tally")) }
    }
}

impl Round {
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.varint(self.number);
        writer.varint(self.sequence);
        writer.u64(self.effects);
        self.voters.encode(writer);
        writer.bool(self.was_split);
        writer.bool(self.is_inherited);
        ReplicaSet::from_iter(self.votes.keys().copied()).encode(writer);
        for (incarnation, ballot) in self.votes.values() {
            writer.varint(incarnation.0);
            ballot.encode(writer);
        }
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            number: reader.varint()?,
            sequence: reader.varint()?,
            effects: reader.u64()?,
            voters: ReplicaSet::decode(reader)?,
            was_split: reader.bool()?,
            is_inherited: reader.bool()?,
            votes: by_replica(reader, |it| Ok((Incarnation(it.varint()?), Ballot::decode(it)?)))?,
        })
    }
}

fn by_replica<T>(
    reader: &mut Reader<'_>,
    read: impl Fn(&mut Reader<'_>) -> Result<T, Malformed>,
) -> Result<BTreeMap<ReplicaId, T>, Malformed> {
    ReplicaSet::decode(reader)?.iter().map(|id| Ok((id, read(reader)?))).collect()
}
