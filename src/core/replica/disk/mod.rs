//! Whether this replica's disk has all that it promised and acked. If not, the replica must not vote.
//!
//! ```text
//! own_disk      the disk's state: new, sound or lost
//! first_start   all disks are new                                 NEWDISKS, FORMATTED
//! old_copy      the others reveal that the disk is an old copy    KNOWN
//! start_wait    those that may know that are waited for           VOUCH
//! other_cluster the disk belongs to another cluster               FORMATTED
//! lost          it recovers from the others                       RECOVER, RECOVERY
//! ```

mod first_start;
mod lost;
mod old_copy;
mod other_cluster;
mod own_disk;
mod start_wait;

use self::first_start::NewDisks;
use self::lost::Recovering;
use self::old_copy::Heard;
use self::other_cluster::Strangers;
use self::own_disk::Began;
use self::start_wait::StartWait;
use crate::core::messages::entry::DiskState;
use crate::core::messages::wire::{Chunk, Header};
use crate::model::types::{DiskId, Incarnation, Instant, ReplicaId, ReplicaSet, ViewNumber};

/// This replica's disk, and what it knows about those of the others.
#[derive(Debug, Default)]
pub(crate) struct OwnDisk {
    state: DiskState,
    /// The write that makes the state durable; 0 if this incarnation began in that state.
    since: u64,
    /// The id of a new disk, once it has one.
    id: Option<DiskId>,
    /// The disks of all replicas when the cluster was first started; none if that is not known.
    first_disks: Vec<DiskId>,
    strangers: Strangers,
    /// The new disks that the others last reported.
    others_new: NewDisks,
    /// What others say while it is lost.
    recovering: Recovering,
    /// What it held when this incarnation began.
    began: Option<Began>,
    /// Whether to ignore what others know of earlier incarnations, because the disk has recovered or an operator accepted
    /// the loss.
    settled: bool,
    /// The replicas that have told this incarnation what the disk must hold.
    checked_by: ReplicaSet,
    /// A later incarnation of this replica that others know of.
    outlived_by: Option<Incarnation>,
    /// Random bits for its id, should it be new.
    seed: u64,
    /// Whether storage is waiting for free space.
    full: bool,
    /// What the others said that they hold, in any view.
    heard: Heard,
    start_wait: StartWait,
}

impl OwnDisk {
    pub(crate) fn new(seed: u64) -> Self {
        Self { seed, ..Self::default() }
    }

    /// The disk's state, which may not be durable yet.
    pub(crate) fn state(&self) -> DiskState {
        self.state
    }

    /// The disks with which the cluster was first started; none if that is not known.
    pub(crate) fn first_disks(&self) -> &[DiskId] {
        &self.first_disks
    }

    pub(crate) fn is_full(&self) -> bool {
        self.full
    }

    pub(crate) fn set_full(&mut self, full: bool) {
        self.full = full;
    }

    /// The voters may have changed: the others are asked again what a lost disk held.
    pub(crate) fn forget_answers(&mut self) {
        self.recovering = Recovering::default();
    }

    /// When the others must be asked again what a lost disk held.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.recovering.due()
    }

    /// Notes what another replica says that it holds.
    pub(crate) fn listen(&mut self, header: &Header, chunks: &[Chunk]) {
        self.heard.listen(header, chunks);
    }

    /// The highest view that another replica was heard to promise durably.
    pub(crate) fn promised_by(&self, id: ReplicaId) -> ViewNumber {
        self.heard.promised_by(id)
    }

    /// This replica promises a view. If an operator accepted a loss, the disk is an ordinary one from now on.
    pub(crate) fn note_promise(&mut self) {
        if self.state == DiskState::Accepted {
            (self.state, self.settled) = (DiskState::Sound, true);
        }
    }
}
