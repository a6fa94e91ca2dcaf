//! Which replicas the cluster has, as of some entry, and the bytes of that (docs/internals/members.md).

use super::encoding::{decode_view_number, encode_view_number};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::types::{
    DiskId, Incarnation, List, MAX_ADDRESSES, MAX_SLOTS, ReplicaId, ReplicaSet, ViewNumber,
};

/// What the delivered entries say about the list of replicas. They say nothing about the first one: configuration 1 is empty.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Configuration {
    /// From 1.
    pub number: u64,
    /// Whether the machines that it removes or replaces can be destroyed.
    pub in_force: bool,
    /// The view in which it last changed.
    pub view: ViewNumber,
    /// The replicas that should vote.
    pub wanted: ReplicaSet,
    /// The voters of the last delivered view.
    pub voters: ReplicaSet,
    /// The previous voters, until this is in force: they may have bodies that the new ones lack.
    pub former: ReplicaSet,
    /// The voters whose slots have new machines that are still awaited.
    pub moved: ReplicaSet,
    /// The voters of the first start, and of every view that names none.
    pub first: ReplicaSet,
    /// The disk with which replica 0 was first started; 0 if that is not known. It tells two clusters of one name apart.
    pub first_disk: DiskId,
    /// The wanted replicas, the voters and the former ones: at most [`MAX_ADDRESSES`] bytes of addresses.
    pub slots: List,
    /// How often each slot was given an address since the first start.
    pub generations: [u16; MAX_SLOTS],
}

impl Default for Configuration {
    fn default() -> Self {
        let none = ReplicaSet::EMPTY;
        Self {
            number: 1,
            in_force: true,
            view: ViewNumber::NONE,
            wanted: none,
            voters: none,
            former: none,
            moved: none,
            first: none,
            first_disk: DiskId(0),
            slots: List::new(),
            generations: [0; MAX_SLOTS],
        }
    }
}

impl Configuration {
    /// No number is higher. At one change a second, it lasts 30,000 years.
    const MAX_NUMBER: u64 = 1 << 40;

    /// Whether the list is still that of the first start.
    pub fn is_first(&self) -> bool {
        self.number == 1
    }

    /// It rises with each step: a list is wanted, its replicas vote, it is in force.
    pub fn version(&self) -> u64 {
        self.number * 3 + u64::from(self.voters == self.wanted) + u64::from(self.in_force)
    }

    /// The generation of a slot.
    pub fn generation_of(&self, id: ReplicaId) -> u16 {
        self.generations.get(id.index()).copied().unwrap_or_default()
    }

    /// Whether its addresses are too long for one datagram.
    pub(crate) fn is_too_long(&self) -> bool {
        self.slots.iter().map(|(_, address)| address.len()).sum::<usize>() > MAX_ADDRESSES
    }

    /// Appends its bytes. The first configuration has none.
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        assert!(!self.is_first(), "the first configuration is never written");
        writer.varint(self.number);
        writer.bool(self.in_force);
        encode_view_number(self.view, writer);
        for set in [self.wanted, self.voters, self.former, self.moved, self.first] {
            set.encode(writer);
        }
        writer.u64(self.first_disk.0);
        writer.replicas(&self.slots);
        self.generations.iter().for_each(|generation| writer.varint((*generation).into()));
    }

    /// Reads its bytes.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut read = Self {
            number: reader.varint()?,
            in_force: reader.bool()?,
            view: decode_view_number(reader)?,
            wanted: ReplicaSet::decode(reader)?,
            voters: ReplicaSet::decode(reader)?,
            former: ReplicaSet::decode(reader)?,
            moved: ReplicaSet::decode(reader)?,
            first: ReplicaSet::decode(reader)?,
            first_disk: DiskId(reader.u64()?),
            slots: reader.replicas()?,
            generations: [0; MAX_SLOTS],
        };
        for generation in &mut read.generations {
            let number = u16::try_from(reader.varint()?).ok();
            *generation = number
                .filter(|number| *number <= Incarnation::MAX_GENERATION)
                .ok_or(Malformed("a slot generation is too great"))?;
        }
        let has_empty = [read.wanted, read.voters, read.first].contains(&ReplicaSet::EMPTY);
        if !(2..=Self::MAX_NUMBER).contains(&read.number) || has_empty || read.is_too_long() {
            return Err(Malformed("a configuration is impossible"));
        }
        Ok(read)
    }
}
