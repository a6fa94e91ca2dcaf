//! Which replicas are there, and fit to be members. A wrong verdict costs time, never data.
//!
//! ```text
//! health       `judge`: all that follows, as one value for `views`
//! peers        heartbeats, and what each replica last said
//! pace         how often heartbeats leave
//! links        which replicas hear which
//! suspicion    gathers the evidence against each member
//! verdict      whether that is enough to remove it from the view
//! slowness     members that should take no turns
//! withholding  replicas whose long datagrams get lost
//! readmission  when a replica can be added to the view
//! ```

pub(super) mod health;
mod links;
mod pace;
pub(super) mod peers;
mod readmission;
mod slowness;
mod suspicion;
pub(super) mod verdict;
mod withholding;

use self::pace::Quiet;
use self::readmission::Readmission;
use self::slowness::Slowness;
use self::suspicion::Stall;
use crate::model::types::{Instant, MAX_SLOTS, ReplicaId};

/// What the detector remembers besides what each replica last said.
#[derive(Debug)]
pub(crate) struct Detector {
    heartbeat_due: Instant,
    quiet: Quiet,
    stall: Stall,
    slowness: Slowness,
    /// By replica.
    readmission: Vec<Readmission>,
}

impl Detector {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            heartbeat_due: now,
            quiet: Quiet::default(),
            stall: Stall::default(),
            slowness: Slowness::default(),
            readmission: vec![Readmission::default(); MAX_SLOTS],
        }
    }

    /// The slot now has another machine, or none.
    pub(crate) fn forget(&mut self, id: ReplicaId) {
        self.readmission[id.index()] = Readmission::default();
        self.slowness.forget(id);
    }

    /// When the next heartbeat leaves.
    pub(crate) fn heartbeat_due(&self) -> Instant {
        self.heartbeat_due
    }

    /// Sends the next heartbeat at once: the others wait for what it says.
    pub(crate) fn hurry_heartbeat(&mut self, now: Instant) {
        self.heartbeat_due = now;
    }

    /// Forgets how long the ring has waited: that was in another view, or this replica itself was paused.
    pub(crate) fn forget_stall(&mut self) {
        self.stall.reset();
    }
}
