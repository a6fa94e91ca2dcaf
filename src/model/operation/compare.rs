//! The operations by which replicas compare their states.

use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::types::ReplicaSet;

/// What a comparison covers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Scope {
    /// What the operations did since the last comparison of the whole state.
    Effects,
    /// That, and the whole state.
    Whole,
}

/// One step of a comparison.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Compare {
    /// What is compared.
    pub scope: Scope,
    /// Which comparison of that scope this is, from 1.
    pub number: u64,
    /// The step.
    pub step: CompareStep,
}

/// The steps of a comparison.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum CompareStep {
    /// These voters hash what they have at this place in the order.
    Begin(ReplicaSet),
    /// The result of the replica that sent this.
    Vote(Ballot),
}

/// What one replica has found.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Ballot {
    /// None if it abstains.
    pub hash: Option<u64>,
    /// Whether it copied its state, and no majority has agreed on the whole state since. It then only repeats its source.
    pub is_echo: bool,
}

impl Compare {
    pub(super) fn encode(self, writer: &mut Writer<'_>) {
        writer.bool(self.scope == Scope::Whole);
        writer.varint(self.number);
        writer.bool(matches!(self.step, CompareStep::Vote(_)));
        match self.step {
            CompareStep::Begin(voters) => voters.encode(writer),
            CompareStep::Vote(ballot) => ballot.encode(writer),
        }
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let scope = if reader.bool()? { Scope::Whole } else { Scope::Effects };
        let number = reader.varint()?;
        let step = match reader.bool()? {
            false => CompareStep::Begin(ReplicaSet::decode(reader)?),
            true => CompareStep::Vote(Ballot::decode(reader)?),
        };
        Ok(Self { scope, number, step })
    }
}

impl Ballot {
    pub(crate) fn encode(self, writer: &mut Writer<'_>) {
        writer.bool(self.hash.is_some());
        self.hash.into_iter().for_each(|hash| writer.u64(hash));
        writer.bool(self.is_echo);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let hash = reader.bool()?.then(|| reader.u64()).transpose()?;
        Ok(Self { hash, is_echo: reader.bool()? })
    }
}
