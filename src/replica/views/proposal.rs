//! A view that this replica proposes, and the promises for it so far.

use std::time::Duration;

use crate::replica::backoff::Backoff;
use crate::types::{Incarnation, Instant, MAX_SLOTS, Member, ReplicaSet};
use crate::wire::LogEnd;

/// No time.
pub(super) const NEVER: Instant = Instant(u64::MAX);

/// A view that this replica proposes.
#[derive(Debug)]
pub(crate) struct Proposal {
    /// The promises so far, by replica.
    pub(crate) promises: Vec<Option<Promised>>,
    /// Who is not to be a member, whatever it promises.
    pub(crate) excluded: ReplicaSet,
    /// Who may promise, and cannot do a member's part all the same: a view with it may fail.
    pub(crate) unable: ReplicaSet,
    /// When PREPARE was sent first; `NEVER` before.
    pub(super) prepared: Instant,
    /// When a majority's promises are enough, though others may follow; `NEVER` before a majority promised, and when it has
    /// passed.
    pub(super) grace: Instant,
    /// Whether it has passed.
    pub(crate) waited: bool,
    /// When PREPARE is sent again.
    pub(super) repeat: Backoff,
}

/// What a replica promised with.
#[derive(Clone, Debug)]
pub(crate) struct Promised {
    pub(crate) incarnation: Incarnation,
    pub(crate) log: LogEnd,
}

impl Proposal {
    /// Of a view that nobody has promised yet.
    pub(crate) fn new(excluded: ReplicaSet, unable: ReplicaSet) -> Self {
        Self {
            promises: vec![None; MAX_SLOTS],
            excluded,
            unable,
            waited: false,
            prepared: NEVER,
            grace: NEVER,
            repeat: Backoff::default(),
        }
    }

    /// PREPARE leaves now. It is repeated after a round trip.
    pub(super) fn start_timers(&mut self, now: Instant, round_trip: Duration) {
        self.repeat.restart(now + round_trip);
        self.prepared = now;
    }

    pub(super) fn add_promise(&mut self, from: Member, log: LogEnd) {
        self.promises[from.id.index()] = Some(Promised { incarnation: from.incarnation, log });
    }

    /// When something must be done for it next.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.repeat.due().into_iter().chain([self.grace]).min()
    }

    /// The replicas that have promised.
    pub(super) fn promised(&self) -> ReplicaSet {
        ReplicaSet::ANY.filter(|id| self.promises[id.index()].is_some())
    }

    /// Whether promises beyond a majority's are waited for, for a while.
    pub(super) fn is_in_grace(&self) -> bool {
        self.grace != NEVER
    }
}
