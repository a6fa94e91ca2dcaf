//! What goes into a replica and what comes out. The protocol and the service share these types.

mod read_request;
mod readiness;
mod refusal;

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;

pub use self::read_request::ReadRequest;
pub use self::readiness::{Readiness, Reason};
pub use self::refusal::{Refusal, Unavailable};
use crate::entry::{Record, Replacement};
use crate::operation::work::Content;
use crate::operation::{Executed, Operation};
use crate::types::{Instant, List, ReplicaId, Stub};
use crate::wire::{Chunk, CopyPosition, FragmentNack};

/// A call that waits for its answer, named by the runtime; never used twice in one incarnation of a replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct CallId(pub u64);

/// What happened.
#[derive(Clone, Debug)]
pub enum Event {
    /// A caller asks for an operation and waits for its answer until `deadline`.
    Call {
        /// The call.
        call: CallId,
        /// What is asked.
        operation: Operation,
        /// When the call is refused if it is not answered by then.
        deadline: Instant,
        /// Until when a receive may wait for items; none where it may not.
        wait_until: Option<Instant>,
    },
    /// The callers of these receives are gone.
    Gone(Vec<CallId>),
    /// These items were handed out, and their caller was gone by then.
    Unheard {
        /// Their leases.
        leases: Vec<u64>,
    },
    /// This replica is about to stop: nobody is to wait for items here.
    EndWaits,
    /// A datagram arrived; nothing of it is trusted yet.
    Datagram {
        /// The address that it came from; IPv4 addresses are not mapped to IPv6. It is only compared with others.
        from: IpAddr,
        /// What came.
        bytes: Bytes,
    },
    /// The first so many of this incarnation's [`Effect::Write`]s are durable here.
    Synced {
        /// How many; never fewer than before.
        writes: u64,
    },
    /// Storage has no room for what was to be written and tries again (true), or has room again (false). Nothing that
    /// was to be written is lost.
    StorageFull(bool),
    /// Storage cannot read back what it was given, and what is in its log is not to be relied on.
    LogUnreadable,
    /// What [`Effect::ServeCopy`] asked for was read.
    CopyRead {
        /// For whom.
        to: ReplicaId,
        /// What [`ReadRequest::answer`] gave.
        pieces: Vec<Chunk>,
    },
    /// So many bytes that [`Effect::KeepCopied`] gave take no memory any more.
    CopyKept(usize),
    /// A copy could not be kept, or what [`Effect::ReadCopy`] gave is not what a replica's storage holds.
    CopyUnreadable,
    /// What [`Effect::StoreBodies`] gave is durable (true), or found no room (false).
    BodiesStored(bool),
    /// What [`Effect::ServeBody`] asked for was read.
    BodyRead {
        /// For whom.
        to: ReplicaId,
        /// What was asked for.
        nack: FragmentNack,
        /// The whole body, checked against its stub; none if no file has it.
        body: Option<Bytes>,
    },
    /// These bodies in the files were found damaged.
    BodiesDamaged(Vec<Stub>),
    /// The check of [`Effect::CheckBodies`] has ended, and all damage that it found was told.
    BodiesChecked,
    /// How much room the disk has. It is told before the first timeout, and within a second of a change.
    Space(Space),
    /// A datagram to this replica came back refused: nobody listens there. Evidence, never more.
    Refused(ReplicaId),
    /// This replica is to stop: it leaves the view in order, so that nobody waits for a timeout.
    Leave,
    /// The time that `next_timeout` named has come (or passed; being early does no harm).
    Timeout,
}

/// What is to be done, in the order given.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Send a datagram to a replica.
    Send {
        /// To whom.
        to: ReplicaId,
        /// The sealed bytes.
        datagram: Bytes,
        /// Whether it can share a system call with its neighbours that can too (UDP segmentation offload).
        offload: bool,
    },
    /// These are the other replicas from now on. Until the list first changes, those of the command line are.
    Addresses(List),
    /// Send a datagram to a machine that does not have the place of its id.
    Tell {
        /// That id.
        id: ReplicaId,
        /// The address that it spoke from.
        address: IpAddr,
        /// Where it listens; none for the port that the list of replicas has for its id.
        port: Option<u16>,
        /// The sealed bytes.
        datagram: Bytes,
    },
    /// Write a record to storage, after all earlier ones; answer with [`Event::Synced`] once it is durable.
    Write(Record),
    /// Put this in the place of the log in storage, after all earlier writes; it counts as one.
    Replace(Arc<Replacement>),
    /// The same with all that was written so far: what was durable is that until this is.
    Rewrite(Arc<Replacement>),
    /// Read from storage for another replica; answer with [`Event::CopyRead`], or not at all.
    ServeCopy {
        /// For whom.
        to: ReplicaId,
        /// What.
        request: ReadRequest,
    },
    /// Add these bytes to a file of a copy, after all earlier ones; answer with [`Event::CopyKept`].
    KeepCopied {
        /// Where; offset 0 begins the file again.
        at: CopyPosition,
        /// At least one.
        bytes: Bytes,
    },
    /// Write a file of bodies; answer with [`Event::BodiesStored`].
    StoreBodies(Vec<(Stub, Bytes)>),
    /// Read a body for another replica; answer with [`Event::BodyRead`], or not at all.
    ServeBody {
        /// For whom.
        to: ReplicaId,
        /// Which body.
        stub: Stub,
        /// Which fragments of it.
        nack: FragmentNack,
    },
    /// Read all files of bodies; answer with [`Event::BodiesChecked`].
    CheckBodies,
    /// Give back the space of the bodies with these numbers, whose items have left. It can be ignored.
    DiscardBodies(Vec<RangeInclusive<u64>>),
    /// Make a snapshot of all writes so far, and sweep the body files, to give space back.
    Snapshot,
    /// Read what was copied of another replica's storage; answer by `Replica::take_over` or with
    /// [`Event::CopyUnreadable`].
    ReadCopy(Arc<Copied>),
    /// Nothing but to know: a receive was executed, got nothing, and waits for items.
    Waits {
        /// The call.
        call: CallId,
    },
    /// Answer a call.
    Answer {
        /// The call; it waits no longer.
        call: CallId,
        /// What to answer.
        result: Result<Executed, Refusal>,
        /// Of an answer that tells how long leases or delays last: when the operation was sent. They last as long from then
        /// on at least.
        sent: Option<Instant>,
    },
}

/// All of a copy, to be read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Copied {
    /// The snapshot: the first segment that it does not cover; 1 where there is none.
    pub snapshot: u64,
    /// The files that were kept, by segment; 0 is the snapshot's own.
    pub segments: Vec<u64>,
}

/// How much room a replica's disk has, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Space {
    /// The size of the file system.
    pub size: u64,
    /// What the replica can still use of it.
    pub free: u64,
    /// The bodies in files that a sweep would look at.
    pub stored: u64,
}

/// What became of a body that was not found in the files.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BodyStatus {
    /// This is it.
    Here(Content),
    /// It is being fetched, or is in a file by now: look again.
    Coming,
    /// No replica has it.
    Lost,
    /// Its item has left the queue.
    Gone,
}
