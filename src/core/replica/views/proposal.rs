//! A view that this replica proposes, and the promises for it so far.

use std::time::Duration;

use crate::core::messages::wire::LogEnd;
use crate::core::replica::backoff::Backoff;
use crate::model::types::{Incarnation, Instant, MAX_SLOTS, Member, ReplicaSet};

/// Stands for a time that is not set.
pub(super) const NEVER: Instant = Instant(u64::MAX);

/// A view that this replica proposes.
#[derive(Debug)]
pub(crate) struct Proposal {
    /// The promises so far, by replica.
    pub(crate) promises: Vec<Option<Promised>>,
    /// The replicas that should not be members, whatever they promise.
    pub(crate) excluded: ReplicaSet,
    /// The replicas that can promise, but cannot do a member's work. A view with them may fail.
    pub(crate) unable: ReplicaSet,
    /// When PREPARE was sent first; `NEVER` before.
    pub(super) prepared: Instant,
    /// When the wait for promises beyond a majority's ends. `NEVER` before a majority has promised, and after that time.
    pub(super) grace: Instant,
    /// Whether it has passed.
    pub(crate) waited: bool,
    /// When PREPARE is sent again.
    pub(super) repeat: Backoff,
}

/// The incarnation and log with which a replica promised.
#[derive(Clone, Debug)]
pub(crate) struct Promised {
    pub(crate) incarnation: Incarnation,
    pub(crate) log: LogEnd,
}

impl Proposal {
    /// A proposal without promises.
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

    /// Whether the proposer is waiting for promises beyond a majority's.
    pub(super) fn is_in_grace(&self) -> bool {
        self.grace != NEVER
    }
}
