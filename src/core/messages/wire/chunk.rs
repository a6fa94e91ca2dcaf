//! The chunks that datagrams are made of.

use std::ops::RangeInclusive;

use bytes::Bytes;

use super::transfer::{Capacity, CopyPosition, Fragment, FragmentNack, Transfer};
use crate::core::messages::entry::Entry;
use crate::model::types::{
    Boundary, DiskId, Incarnation, LocalSeq, Member, MessageName, Quorum, ReplicaId, ReplicaSet,
    Seq, Stub, ViewNumber,
};

/// What a datagram says about its sender before its chunks. The view applies to every chunk: a receiver in another view
/// ignores the chunks that belong to a view.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Header {
    /// Who sent it.
    pub sender: ReplicaId,
    /// The sender's incarnation.
    pub incarnation: Incarnation,
    /// The sender's current view; `NONE` if it is in none.
    pub view: ViewNumber,
    /// The highest view number that the sender promised.
    pub promised: ViewNumber,
    /// The highest entry number that the sender knows to be assigned in `view`.
    pub highest_seq: Seq,
    /// The sender's own highest local number.
    pub highest_local: LocalSeq,
}

/// What a sender heard from one other replica. It gives that replica its round trip time, and shows who hears whom.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Heard {
    /// The other replica.
    pub replica: ReplicaId,
    /// Its incarnation.
    pub incarnation: Incarnation,
    /// `sent_at` of its last heartbeat that was heard, in its own clock's microseconds (wrapping).
    pub echo: u32,
    /// How long ago that was, in microseconds (saturating).
    pub held_for: u32,
}

/// A range of entry numbers, both ends included; `from <= to`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SeqRange {
    /// The first.
    pub from: Seq,
    /// The last.
    pub to: Seq,
}

/// A range of an origin's messages, both ends included; `from <= to`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MessageRange {
    /// Whose messages.
    pub origin: ReplicaId,
    /// Of which incarnation.
    pub incarnation: Incarnation,
    /// The first.
    pub from: LocalSeq,
    /// The last.
    pub to: LocalSeq,
}

/// What a promise says of its sender's log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogEnd {
    /// The last entry's view; `NONE` if the log is empty.
    pub last_view: ViewNumber,
    /// The last entry's number; 0 if the log is empty.
    pub last: Seq,
    /// The last number that was delivered; not above `last`.
    pub delivered: Seq,
    /// The first entry that the sender can still send; at most `delivered + 1`.
    pub held_from: Seq,
    /// Where the views of the last entries begin, numbers and views rising; at most `MAX_BOUNDARIES`, the last ones.
    pub boundaries: Vec<Boundary>,
    /// The incarnations below which promises do not count, in id order; at most `MAX_SLOTS`.
    pub fences: Vec<Member>,
    /// Who votes in the last entry's view; none for the replicas of the first start. `before` is empty once the view's first
    /// entry is delivered.
    pub quorum: Option<Quorum>,
    /// No configuration in the log has a higher number, delivered or not; from 1.
    pub configuration: u64,
}

impl LogEnd {
    /// Whether the log has nothing about a change of the list.
    pub(super) fn is_of_first_list(&self) -> bool {
        self.quorum.is_none() && self.configuration == 1
    }
}

/// How far a replica is with the latest configuration (docs/internals/members.md, A6 and A7).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Attained {
    /// The [version](crate::core::messages::entry::Configuration::version) of the latest configuration that it knows of.
    pub known: u64,
    /// The version of one whose delivery is on its disk; 0 until it can promise.
    pub durable: u64,
    /// Whether it has every body that another replica can supply.
    pub has_bodies: bool,
    /// Whether its disk counts as lost.
    pub recovers: bool,
    /// How far its copy is, or else the fetching of bodies: 0 to 100.
    pub percent: Option<u8>,
}

/// What a replica knows about what another one must have on its disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Known {
    /// The other replica, with its last known incarnation.
    pub member: Member,
    /// The last view that it is known to have been in, or to be named in; `NONE` for none.
    pub view: ViewNumber,
    /// Its incarnation in that view; 0 for none.
    pub in_incarnation: Incarnation,
    /// What it is known to have acked in that view; 0 for nothing.
    pub acked: Seq,
    /// The highest view that it is known to have promised, in its last incarnation that promised one; `NONE` for none.
    pub promised: ViewNumber,
    /// That incarnation; 0 for none.
    pub promised_in: Incarnation,
}

/// One chunk of a datagram.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Chunk {
    /// A message, from its origin or resent by another replica that holds it.
    Data {
        /// Its name.
        name: MessageName,
        /// Its operations, opaque to the ring: 1 to `MAX_PAYLOAD` bytes.
        payload: Bytes,
    },
    /// Numberings: message `names[i]` has entry number `first + i`.
    Sequence {
        /// The first number, from 1.
        first: Seq,
        /// The messages: 1 to `MAX_NAMES`.
        names: Vec<MessageName>,
    },
    /// "My log is durable through this number."
    Ack {
        /// The number; 0 for an empty log.
        through: Seq,
        /// Whether the sender wants the receiver's own ack at once.
        reply: bool,
    },
    /// "I lack these; send them." At most `MAX_RANGES` ranges in all, at least one.
    Nack {
        /// Numberings.
        sequences: Vec<SeqRange>,
        /// Messages.
        messages: Vec<MessageRange>,
    },
    /// "I am here, and hear these."
    Heartbeat {
        /// The sender's clock in microseconds (wrapping).
        sent_at: u32,
        /// The last number that it has delivered; 0 for none. From a replica in no view this is its JOIN: it wants to be
        /// added to the view.
        delivered: Seq,
        /// Whether it wants a view without it: it is about to stop, has no space to write, or its disk is new or lost.
        leaving: bool,
        /// Whom it hears, each at most once, in id order; at most `MAX_SLOTS`.
        heard: Vec<Heard>,
    },
    /// "My heartbeat is this late, and I find these replicas slow." It is left out if there is neither.
    Slowness {
        /// How long after it was due the heartbeat leaves, in milliseconds (saturating).
        late_ms: u8,
        /// The replicas whose turns would hold up the sender.
        slow: ReplicaSet,
    },
    /// "Promise me to take no part in views below this one."
    Prepare {
        /// The number of the view that is proposed, not `NONE`; its proposer is the sender.
        number: ViewNumber,
    },
    /// "I take no part in views below this one any more, and this is my log."
    Promise {
        /// The number of the view that was proposed, not `NONE`.
        number: ViewNumber,
        /// The log. It is boxed because it is the largest field of any chunk.
        log: Box<LogEnd>,
    },
    /// A view to install.
    NewView {
        /// Its number, not `NONE`.
        number: ViewNumber,
        /// Its members in id order, each once; 1 to `MAX_SLOTS`.
        members: Vec<Member>,
        /// The entry number at which it starts, from 1: all below it is the chosen log.
        start: Seq,
        /// Whose log was chosen.
        source: ReplicaId,
        /// The chosen log's boundaries, as in [`LogEnd`].
        boundaries: Vec<Boundary>,
        /// Who votes in it; none for the replicas of the first start.
        quorum: Option<Quorum>,
        /// The members that take no turns; not all of them.
        passive: ReplicaSet,
    },
    /// "I lack these entries; send them."
    Fetch {
        /// The first.
        from: Seq,
        /// The last; not below the first.
        to: Seq,
    },
    /// An entry of the sender's log. Only the entry's view identifies that log.
    Entry(Entry),
    /// "Which views' entries did you deliver, from this number on?"
    Inquiry {
        /// The number.
        from: Seq,
    },
    /// "I delivered entries through this number, and they are of these views."
    Summary {
        /// The last number that the summary covers. The sender has delivered it.
        through: Seq,
        /// The lowest number whose entry the sender can still send, from 1.
        held_from: Seq,
        /// The boundaries up to there; the first covers the number that was asked for.
        boundaries: Vec<Boundary>,
    },
    /// "Send me what your storage holds, from there on."
    CopyRequest {
        /// Of which file.
        at: CopyPosition,
    },
    /// A piece of what the sender's storage holds.
    Copy {
        /// Where in which file it begins.
        at: CopyPosition,
        /// How long the file is now, in bytes.
        length: u64,
        /// The last segment that there is now.
        last_segment: u64,
        /// The bytes: 0 to `MAX_PAYLOAD`.
        bytes: Bytes,
    },
    /// "This is what I know of what others must have on their disks."
    Known {
        /// Of each replica of which something is known, in id order; at most `MAX_SLOTS`.
        incarnations: Vec<Known>,
    },
    /// "No view was formed without my knowledge, so you need not wait for the others." Only from level 6 on.
    Vouch {
        /// The receiver's.
        incarnation: Incarnation,
    },
    /// "My disk is new, and these are the disks that I have heard of."
    NewDisks {
        /// By replica, the sender's own included; 1 to `MAX_SLOTS`, 0 for one that is not known.
        disks: Vec<DiskId>,
    },
    /// "The cluster was started with these disks."
    Formatted {
        /// By replica; at most `MAX_SLOTS`, none if that is not known any more.
        disks: Vec<DiskId>,
    },
    /// "I may lack what was on my disk; what do you know?"
    Recover,
    /// The answer to RECOVER: nothing from the asker's earlier incarnations counts any more. The sender's promise is in the
    /// header.
    Recovery {
        /// The view of the last entry of the sender's log; `NONE` if the log is empty.
        last_view: ViewNumber,
        /// The last entry's number; 0 if the log is empty.
        last: Seq,
        /// As in [`LogEnd`].
        fences: Vec<Member>,
        /// Who votes in the sender's view, at least one; none for the replicas of the first start.
        voters: Option<ReplicaSet>,
    },
    /// "I hold this message or entry, which is longer than a datagram; ask for its fragments."
    Announce(Box<Transfer>),
    /// A part of something that is longer than a datagram.
    Fragment(Box<Fragment>),
    /// "I lack these fragments; send them."
    FragmentNack(Box<FragmentNack>),
    /// "This is what I can take."
    Capacity(Box<Capacity>),
    /// "I cannot send this body."
    NoBody {
        /// The body whose fragments were asked for.
        stub: Stub,
        /// Whether the sender's disk is sound, and it has executed the body's push. Otherwise it may get the body yet.
        is_sure: bool,
    },
    /// "My disk is full; which bodies are garbage?"
    GarbageRequest {
        /// The lowest number of interest, from 1.
        from: u64,
    },
    /// "The items of these bodies have left."
    Garbage {
        /// Their numbers, in order: at most `MAX_RANGES` runs. With that many, more may follow.
        runs: Vec<RangeInclusive<u64>>,
    },
    /// "This is how far I am with the list of replicas."
    Attained(Attained),
    /// "Clients reach me here": at most `MAX_ADDRESS` bytes.
    Endpoint(String),
}

impl From<Fragment> for Chunk {
    fn from(fragment: Fragment) -> Self {
        Self::Fragment(Box::new(fragment))
    }
}
