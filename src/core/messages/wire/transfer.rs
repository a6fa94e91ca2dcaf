//! Data that is longer than a datagram travels in fragments. These are the fields of the chunks for that.

use std::ops::Range;

use bytes::Bytes;

use crate::core::messages::entry::MAX_MESSAGE;
use crate::model::types::{Level, MessageName, Seq, Stub, ViewNumber};

/// A position in a replica's storage: its newest snapshot and the segments that follow it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CopyPosition {
    /// Which snapshot: the first segment that it does not cover; 1 if there is none, 0 for whichever is newest.
    pub snapshot: u64,
    /// Which segment; 0 for the snapshot's own file.
    pub segment: u64,
    /// Where in the file, in bytes.
    pub offset: u64,
}

/// What a transfer carries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Subject {
    /// The operations of a message.
    Message(MessageName),
    /// The operations of an entry.
    Entry {
        /// Its number, from 1.
        seq: Seq,
        /// Its view, not `NONE`.
        view: ViewNumber,
        /// Its message.
        name: MessageName,
    },
    /// The bytes of one of the holder's files, from this position on.
    File(CopyPosition),
    /// A block of a long body.
    Body {
        /// Which body.
        stub: Stub,
        /// Which `MAX_TRANSFER` bytes of it, from 0. The transfer has exactly the length of that block.
        block: u8,
    },
}

/// Bytes that travel in fragments, and how they are cut.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Transfer {
    /// What they are.
    pub subject: Subject,
    /// How many bytes there are: 1 to `MAX_TRANSFER`.
    pub length: usize,
    /// How many each fragment has but the last: `MIN_FRAGMENT` to `fragment_size(MAX_DATAGRAM)`.
    pub fragment_size: usize,
}

/// A part of a transfer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fragment {
    /// Of which transfer.
    pub transfer: Transfer,
    /// Which of its fragments, from 0.
    pub index: usize,
    /// Why it was sent.
    pub cause: Cause,
    /// Exactly the bytes of [`Transfer::range_of`] that index.
    pub bytes: Bytes,
}

/// Why a fragment was sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cause {
    /// It is one of the first fragments, which are sent unasked. This is their count: at most `MAX_ASKED`.
    Unasked(usize),
    /// The request with this number asked for it.
    Request(u32),
}

/// A request for fragments of one transfer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FragmentNack {
    /// Its number among the asker's requests to this holder (wrapping). The answers repeat it.
    pub request: u32,
    /// Of which transfer.
    pub transfer: Transfer,
    /// The first fragment that is asked for.
    pub first: usize,
    /// Bit `i` asks for fragment `first + i`. Bit 0 is set, and none past the transfer's end.
    pub wanted: u64,
}

/// A replica's capacity. It goes with each heartbeat.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Capacity {
    /// The highest level of operations that it knows.
    pub level: Level,
    /// Its window for each replica by id, in fragments; at most one for each replica.
    pub windows: Vec<u32>,
    /// How many unasked fragments its receive buffer holds for each peer.
    pub unasked: u32,
    /// While it catches up: the fastest growth of the log that still lets it, in bytes a second. Otherwise 0.
    pub throttle: u32,
    /// Its space report.
    pub space: SpaceReport,
    /// Its wall clock, in milliseconds since 1970; 0 if it has none.
    pub clock: u64,
}

/// How full a replica is. All amounts are in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SpaceReport {
    /// The memory that it can use.
    pub memory: u64,
    /// What its state takes of that.
    pub state: u64,
    /// What the long bodies of that state take.
    pub bodies: u64,
    /// Whether its disk is nearly full.
    pub is_short: bool,
    /// Whether its disk is too full even for a commit that acks.
    pub is_tight: bool,
    /// The memory whose full queues its disk has room for, from 1. None if it has enough, and below level 4.
    pub disk_limit: Option<u64>,
}

/// The byte range of one of a body's blocks; empty past the body's end.
pub fn block_of(stub: Stub, block: u8) -> Range<usize> {
    let offset = |block: usize| (block * MAX_MESSAGE).min(stub.length as usize);
    offset(block.into())..offset(usize::from(block) + 1)
}

impl Transfer {
    /// How many fragments it has.
    pub fn fragments(&self) -> usize {
        self.length.div_ceil(self.fragment_size)
    }

    /// The byte range of a fragment; empty past the end.
    pub fn range_of(&self, index: usize) -> Range<usize> {
        let offset = |index: usize| (index * self.fragment_size).min(self.length);
        offset(index)..offset(index + 1)
    }

    /// The first `count` fragments of `bytes`, to be sent unasked.
    pub fn beginning(self, bytes: &Bytes, count: usize) -> impl Iterator<Item = Fragment> {
        let count = count.min(self.fragments());
        (0..count).map(move |index| {
            let (cause, bytes) = (Cause::Unasked(count), bytes.slice(self.range_of(index)));
            Fragment { transfer: self, index, cause, bytes }
        })
    }
}

impl FragmentNack {
    /// The fragments that are asked for, in order.
    pub fn indexes(self) -> impl Iterator<Item = usize> {
        (self.first..=self.last()).filter(move |index| self.wanted >> (index - self.first) & 1 == 1)
    }

    /// The last fragment that is asked for.
    pub(super) fn last(&self) -> usize {
        self.first + (self.wanted | 1).ilog2() as usize
    }

    /// The bytes of the transfer from the first of those fragments to the last.
    pub fn span(&self) -> Range<usize> {
        self.transfer.range_of(self.first).start..self.transfer.range_of(self.last()).end
    }

    /// The fragments that answer it.
    ///
    /// # Panics
    /// If `span` has fewer bytes than [`Self::span`].
    pub fn answer(self, span: Bytes) -> impl Iterator<Item = Fragment> {
        let (transfer, cause, base) =
            (self.transfer, Cause::Request(self.request), self.span().start);
        self.indexes().map(move |index| {
            let Range { start, end } = transfer.range_of(index);
            let bytes = span.slice(start - base..end - base);
            Fragment { transfer, index, cause, bytes }
        })
    }
}
