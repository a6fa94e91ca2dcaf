//! Entries of the log, and the records that a replica's storage keeps of it; and the bytes of both.
//!
//! An entry is a numbered message, or the beginning of a view. A record is one write to storage: an appended entry, a
//! truncation, a promise, or how far entries were delivered. A replica's records, in order, are all that it knows after a
//! restart.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]
#![deny(clippy::unwrap_used, clippy::indexing_slicing, clippy::cast_possible_truncation)]

mod configuration;
mod disk_state;
mod encoding;
mod record;
mod replay;

use bytes::Bytes;

pub use self::configuration::Configuration;
pub use self::disk_state::DiskState;
pub(crate) use self::encoding::{
    decode_disks, decode_entry, decode_member, decode_record, decode_view_number, encode_disks,
    encode_entry, encode_member, encode_record, encode_view_number,
};
pub use self::record::Record;
pub(crate) use self::replay::MAX_PART;
pub use self::replay::{Fold, LogMarks, LooseBodies, Parts, Replacement, Replay, Salvage};
use crate::model::types::{Level, Member, MessageName, Quorum, Seq, ViewNumber};
pub(crate) use replay::EachPart;

/// One position of the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// Its entry number, from 1.
    pub seq: Seq,
    /// The view in which it was numbered. Two entries with the same number and view are the same entry, and so is all
    /// before them (docs/internals/protocol.md, V5).
    pub view: ViewNumber,
    /// What it says.
    pub body: Body,
}

/// What an entry says.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Body {
    /// A message.
    Message {
        /// Its name.
        name: MessageName,
        /// Its operations: 1 byte to 256 KiB.
        payload: Bytes,
    },
    /// The entry's view begins here, with these members in id order; at least one. Without a quorum, the replicas of the first
    /// start vote.
    View(Vec<Member>, Option<Quorum>),
}

/// The most bytes of a message's operations.
pub(crate) const MAX_MESSAGE: usize = 256 << 10;

/// The same below [`Level::V0_3`].
const MAX_NARROW_MESSAGE: usize = 65_535;

impl Entry {
    /// The message's name, if it is one.
    pub fn name(&self) -> Option<MessageName> {
        match &self.body {
            Body::Message { name, .. } => Some(*name),
            Body::View(..) => None,
        }
    }

    /// The level whose format a file needs from this entry on. An operation that raises the level is the first of its
    /// message, and comes before all that need that level.
    pub(crate) fn level_of_files(&self) -> Level {
        let Body::Message { payload, .. } = &self.body else { return Level::V0_1 };
        match **payload {
            [Level::RAISE_TAG, level, ..] => Level(level).max(Level::V0_3),
            _ if payload.len() > MAX_NARROW_MESSAGE => Level::V0_3,
            _ => Level::V0_1,
        }
    }

    /// Roughly what the entry takes in memory, in bytes.
    pub(crate) fn memory(&self) -> usize {
        let body = match &self.body {
            Body::Message { payload, .. } => payload.len(),
            Body::View(members, _) => members.len() * size_of::<Member>(),
        };
        size_of::<Self>() + body
    }
}
