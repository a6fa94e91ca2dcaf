//! Memory and disk: the cluster refuses pushes before either runs out (docs/internals/backlog.md, B1 and B8).
//!
//! ```text
//! judge      how full the replicas are, the limit that follows, and which replica steps aside     CAPACITY
//! shares     which pushes can use the reserve of a disk
//! reserve    the room that snapshots need, and the lower limit that follows from a small disk
//! headroom   what follows from that for the protocol
//! usage      how full this replica is, for people
//! ```

pub(super) mod headroom;
pub(super) mod judge;
mod reserve;
mod shares;
pub(super) mod usage;

use crate::core::messages::event::{Reason, Space};
use crate::core::messages::wire::SpaceReport;
use crate::model::types::{Instant, MAX_SLOTS, ReplicaId};

/// What this replica knows about its space, and that of the others.
#[derive(Debug, Default)]
pub(crate) struct SpaceUsage {
    /// What each of the others told last.
    told: [Option<SpaceReport>; MAX_SLOTS],
    /// What storage told last.
    space: Option<Space>,
    is_short: bool,
    /// The most payload that all queues have had since the disk became short, in bytes.
    most_payload: u64,
    /// Why it leaves the view to the others, if it does: [`Reason::StorageFull`] or [`Reason::MemoryFull`].
    aside: Option<Reason>,
    /// Whether it catches up all the same, because that frees its disk.
    learns_to_free: bool,
    /// Whether it has stood aside for lack of memory since it was last a member, or took a copy.
    was_outgrown: bool,
    /// When it can send a limit next.
    next_limit: Instant,
    next_disk_limit: Instant,
}

impl SpaceUsage {
    /// A copy has replaced the state.
    pub(crate) fn note_copy(&mut self) {
        self.was_outgrown = false;
    }

    /// Another replica has told how full it is. None if its slot has another machine, or none.
    pub(crate) fn note(&mut self, id: ReplicaId, report: Option<SpaceReport>) {
        self.told[id.index()] = report;
    }
}
