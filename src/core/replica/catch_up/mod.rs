//! How a replica that is behind catches up, like a learner in etcd. It fetches entries that others still have in
//! memory, and copies their storage if they do not.
//!
//! ```text
//! learner   what is still lacking
//! learn     ask a member how far it has delivered      INQUIRY, SUMMARY
//! fetch     ask for entries, and send them             FETCH, ENTRY
//! copy      ask for a snapshot and the log after it    COPYREQUEST
//! copying   the pieces that have arrived
//! sources   which replica to ask first
//! serve     send such pieces                           COPY
//! throttle  the members slow down, so that it gains on them
//! differs   a copy also replaces a state that differs from the others'
//! ```

mod copy;
pub(super) mod copying;
mod differs;
mod fetch;
mod learn;
pub(super) mod learner;
mod serve;
mod sources;
pub(super) mod throttle;

use self::copying::Copying;
use self::differs::Difference;
use self::sources::Sources;

use super::log::snapshot::Snapshot;
use crate::model::types::{Instant, ReplicaId};

/// Copies of storage, to this replica and from it.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    copying: Option<Copying>,
    /// A copy that was read, until it can replace the log.
    copied: Option<Snapshot>,
    /// The source of the last copy that was complete.
    read_from: Option<ReplicaId>,
    difference: Difference,
    sources: Sources,
    /// How many bytes of copies wait to be written to their files.
    unkept: usize,
}

impl Copies {
    /// The copy that this replica is receiving.
    pub(crate) fn in_progress(&self) -> Option<&Copying> {
        self.copying.as_ref()
    }

    /// This many bytes no longer take memory.
    pub(crate) fn note_kept(&mut self, bytes: usize) {
        self.unkept -= bytes;
    }

    /// Discards that copy: the log is complete without it.
    pub(crate) fn abandon(&mut self) {
        (self.copying, self.copied) = (None, None);
    }

    /// When pieces must be asked for next.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.in_progress().and_then(Copying::due)
    }
}
