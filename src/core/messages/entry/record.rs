//! The records that a replica writes to storage.

use super::Entry;
use crate::model::types::{DiskId, Member, Seq, ViewNumber};

/// One write to a replica's storage.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Record {
    /// Appends this entry to the log.
    Append(Entry),
    /// Drops all entries after this number.
    Drop {
        /// The last number that stays; 0 for an empty log.
        after: Seq,
    },
    /// Nothing of an earlier view is numbered, appended, acked or delivered from here on.
    Promise(ViewNumber),
    /// Entries through this number were delivered: they never change.
    Delivered(Seq),
    /// Promises of another replica's incarnations before this one no longer count: it lost its disk, and asked to recover.
    Fence(Member),
    /// The disk is new: the first record of its log.
    New(DiskId),
    /// The replica takes part from here on: these were the disks of all replicas, by id, when the cluster was first
    /// started. 1 to `MAX_SLOTS`.
    Formatted(Vec<DiskId>),
    /// The disk may lack what it held: until [`Record::Recovered`] its replica takes no part.
    Lost,
    /// The disk again holds everything that counts of what it may have lost.
    Recovered,
    /// An operator has accepted the loss: whatever is still missing from the lost disk no longer counts.
    Accepted,
}

impl Record {
    /// Its approximate size, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Append(entry) => entry.memory(),
            _ => size_of::<Self>(),
        }
    }
}
