//! The operation that changes the list of replicas (docs/internals/members.md, A1).

use std::fmt;

use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::types::{DiskId, List, MAX_ADDRESSES, ReplicaId, check_list};

/// Says which replicas the cluster should have. It takes no sequence, and needs no request name: its number keeps it from
/// being applied twice.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Configure {
    /// The number that the configuration gets: one more than the present one.
    pub(crate) number: u64,
    pub(crate) list: List,
    /// The replicas of the first start, which no log has. The replica that is called fills them in, for the first change only.
    pub(crate) first: List,
    /// The disk with which replica 0 was first started, as that replica knows it; 0 if it does not.
    pub(crate) first_disk: DiskId,
}

impl Configure {
    /// It travels alone, so a message that has it begins with this byte.
    pub(crate) const TAG: u8 = 48;

    /// Asks for this list, in any order, as configuration `number`.
    ///
    /// # Errors
    /// Says, for users, what is wrong with the list.
    pub fn new(number: u64, mut list: List) -> Result<Self, String> {
        check_list(&mut list)?;
        Ok(Self { number, list, first: List::new(), first_disk: DiskId(0) })
    }

    /// The list, in id order.
    pub fn list(&self) -> &List {
        &self.list
    }

    /// Appends all but the tag.
    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.varint(self.number);
        writer.replicas(&self.list);
        writer.replicas(&self.first);
        writer.u64(self.first_disk.0);
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let asked = Self::new(reader.varint()?, reader.replicas()?)
            .map_err(|_| Malformed("a list of replicas is impossible"))?;
        Ok(Self { first: reader.replicas()?, first_disk: DiskId(reader.u64()?), ..asked })
    }
}

/// Why a list of replicas was not accepted. Nothing changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Objection {
    /// The operation's number was not the next one.
    Outdated {
        /// The present configuration.
        number: u64,
    },
    /// The voters have changed, and that is not in force yet.
    UnderWay {
        /// The configuration that changed them.
        number: u64,
    },
    /// A slot would get another address while its replica is connected.
    InUse {
        /// The slot.
        id: ReplicaId,
    },
    /// An address would go to one slot while another still has it.
    AddressTaken {
        /// The slot that has it.
        id: ReplicaId,
    },
    /// The replicas that keep their addresses would not be a working majority.
    TooFewStay,
    /// The old and the new addresses together do not fit a datagram.
    TooLong,
    /// A slot has reached its last generation.
    WornOut {
        /// The slot.
        id: ReplicaId,
    },
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Outdated { number } => {
                write!(f, "the list has changed meanwhile: configuration {number} is the latest")
            }
            Self::UnderWay { number } => {
                write!(f, "configuration {number} is not in force yet: wait until it is")
            }
            Self::InUse { id: ReplicaId(id) } => write!(
                f,
                "replica {id} is running at another address: give the new machine a free id, or stop replica {id} first"
            ),
            Self::AddressTaken { id: ReplicaId(id) } => {
                write!(
                    f,
                    "replica {id} still has one of the new addresses: keep the id {id} for that address"
                )
            }
            Self::TooFewStay => {
                write!(f, "a working majority of the replicas must keep its addresses")
            }
            Self::TooLong => {
                write!(
                    f,
                    "the old and new addresses together are longer than {MAX_ADDRESSES} bytes"
                )
            }
            Self::WornOut { id: ReplicaId(id) } => {
                write!(f, "id {id} has had too many addresses: use another id")
            }
        }
    }
}
