//! Memory and disk: the cluster refuses pushes before either runs out (docs/internals/backlog.md, B1 and B8).
//!
//! ```text
//! fill       how full the replicas are, the limit that follows, and which replica steps aside     CAPACITY
//! snapshots  when room calls for a snapshot, or forbids one
//! usage      how full this replica is, for people
//! ```

mod fill;
#[path = "../../replica/log/compaction.rs"]
mod snapshots;
pub(super) mod usage;

use self::snapshots::Snapshots;
use crate::event::{Reason, Space};
use crate::types::{Instant, MAX_PLACES, ReplicaId};
use crate::wire::Fill;

/// What this replica knows about its room, and that of the others.
#[derive(Debug, Default)]
pub(crate) struct Fills {
    /// What each of the others told last.
    told: [Option<Fill>; MAX_PLACES],
    /// What storage told last.
    space: Option<Space>,
    is_short: bool,
    /// Why it leaves the view to the others, if it does: [`Reason::StorageFull`] or [`Reason::MemoryFull`].
    aside: Option<Reason>,
    /// Whether it catches up all the same, because that frees its disk.
    learns_to_free: bool,
    /// Whether it has stood aside for lack of memory since it was last a member, or took a copy.
    was_outgrown: bool,
    /// When it can send a limit next.
    next_limit: Instant,
    snapshots: Snapshots,
}

impl Fills {
    /// A copy has replaced the state.
    pub(crate) fn note_copy(&mut self) {
        self.was_outgrown = false;
    }

    /// A place has another machine, or none.
    pub(crate) fn forget(&mut self, id: ReplicaId) {
        self.told[id.index()] = None;
    }
}
