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
use crate::core::messages::entry::{Record, Replacement};
use crate::core::messages::wire::{Chunk, CopyPosition, FragmentNack};
use crate::model::operation::work::Content;
use crate::model::operation::{Executed, Operation};
use crate::model::types::{Instant, List, ReplicaId, Stub};

/// Identifies a call that waits for its answer. The runtime never uses an id twice in one incarnation of a replica.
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
        /// Until when a receive can wait for items; none if it must not wait.
        wait_until: Option<Instant>,
    },
    /// The callers of these receives are gone.
    Gone(Vec<CallId>),
    /// These items were handed out, but their caller was already gone.
    Unheard {
        /// Their leases.
        leases: Vec<u64>,
    },
    /// This replica is about to stop, so no receive can wait for items here.
    EndWaits,
    /// A datagram arrived; nothing of it is trusted yet.
    Datagram {
        /// The address that it came from; IPv4 addresses are not mapped to IPv6. It is only compared with others.
        from: IpAddr,
        /// What came.
        bytes: Bytes,
    },
    /// The first `writes` of this incarnation's [`Effect::Write`]s are durable.
    Synced {
        /// How many; never fewer than before.
        writes: u64,
    },
    /// Storage is out of space and keeps retrying (true), or has space again (false). No pending write is lost.
    StorageFull(bool),
    /// Storage cannot read back what it wrote, so its log cannot be trusted.
    LogUnreadable,
    /// What [`Effect::ServeCopy`] asked for was read.
    CopyRead {
        /// The replica that asked.
        to: ReplicaId,
        /// What [`ReadRequest::answer`] gave.
        pieces: Vec<Chunk>,
    },
    /// This many bytes from [`Effect::KeepCopied`] no longer take memory.
    CopyKept(usize),
    /// A copy could not be stored, or the files of [`Effect::ReadCopy`] are not valid storage of a replica.
    CopyUnreadable,
    /// The file of [`Effect::StoreBodies`] is durable (true), or did not fit on the disk (false).
    BodiesStored(bool),
    /// What [`Effect::ServeBody`] asked for was read.
    BodyRead {
        /// The replica that asked.
        to: ReplicaId,
        /// What was asked for.
        nack: FragmentNack,
        /// The whole body, checked against its stub; none if no file has it.
        body: Option<Bytes>,
    },
    /// These bodies in the files were found damaged.
    BodiesDamaged(Vec<Stub>),
    /// The check of [`Effect::CheckBodies`] has ended, and all damage that it found was reported.
    BodiesChecked,
    /// How much space the disk has. It is reported before the first timeout, and within a second of a change.
    Space(Space),
    /// A datagram to this replica was refused: nothing listens at its address. This is a hint, never proof.
    Refused(ReplicaId),
    /// This replica must stop. It leaves the view gracefully, so that the others need not wait for a timeout.
    Leave,
    /// The time that `next_timeout` named has come (or passed; being early does no harm).
    Timeout,
}

/// What the runtime must do, in the order given.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Send a datagram to a replica.
    Send {
        /// The receiver.
        to: ReplicaId,
        /// The sealed bytes.
        datagram: Bytes,
        /// Whether it can share a system call with its neighbours that can too (UDP segmentation offload).
        offload: bool,
    },
    /// These are the other replicas from now on. Until the list first changes, the command line names them.
    Addresses(List),
    /// Send a datagram to a machine that does not hold the slot of its id.
    Tell {
        /// That id.
        id: ReplicaId,
        /// The address that it sent from.
        address: IpAddr,
        /// Where it listens; none for the port that the list of replicas has for its id.
        port: Option<u16>,
        /// The sealed bytes.
        datagram: Bytes,
    },
    /// Write a record to storage, after all earlier ones; answer with [`Event::Synced`] once it is durable.
    Write(Record),
    /// Replace the log in storage with this, after all earlier writes. It counts as one write.
    Replace(Arc<Replacement>),
    /// The same, but this contains all that was written so far. What was durable must stay durable until this is.
    Rewrite(Arc<Replacement>),
    /// Read from storage for another replica; answer with [`Event::CopyRead`], or not at all.
    ServeCopy {
        /// The replica that asked.
        to: ReplicaId,
        /// What to read.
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
        /// The replica that asked.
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
    /// For information only: a receive was executed, found no items, and now waits for some.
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
        /// When the operation was sent, if the answer says how long leases or delays last. They last at least that long from
        /// this time.
        sent: Option<Instant>,
    },
}

/// A complete copy, ready to be read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Copied {
    /// The snapshot: the first segment that it does not cover; 1 if there is none.
    pub snapshot: u64,
    /// The files that were kept, by segment; 0 is the snapshot's own.
    pub segments: Vec<u64>,
}

/// How much space a replica's disk has, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Space {
    /// The size of the file system. `u64::MAX` if it does not tell, as some network and FUSE file systems.
    pub size: u64,
    /// What the replica can still use of it. `u64::MAX` if the size is.
    pub free: u64,
    /// The bodies in files that a sweep would look at.
    pub stored: u64,
    /// The segments and snapshots, which later snapshots replace. 0 while no snapshot fits.
    pub log: u64,
    /// The part of that which a snapshot in progress has written, or has replaced and not yet removed.
    pub unfinished: u64,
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
