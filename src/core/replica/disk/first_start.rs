//! The first start of a cluster (docs/internals/protocol.md, D2). A new disk draws an id. Once all replicas have announced
//! new disks, one that an operator has told to make a cluster records their ids and takes part. Any other replica with a new
//! disk is told those ids. If its own is not among them, its earlier disk was lost.
//!
//! Each replica says which disks it has heard of, and proceeds only when all say the same. A replica that has proceeded with
//! other disks never said that.

use crate::core::messages::entry::{DiskState, Record};
use crate::core::messages::event::Effect;
use crate::core::messages::wire::Chunk;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{
    DiskId, Instant, MAX_SLOTS, Member, ReplicaId, Seq, ViewNumber, in_words,
};

/// For each other replica with a new disk, the disks that it last said it has heard of, its own included.
#[derive(Debug, Default)]
pub(crate) struct NewDisks([Vec<DiskId>; MAX_SLOTS]);

impl NewDisks {
    /// The disk of another replica, if that is new; 0 if it is not known.
    fn of(&self, id: ReplicaId) -> DiskId {
        self.0[id.index()].get(id.index()).copied().unwrap_or(DiskId(0))
    }
}

impl Replica {
    /// An operator has told this replica to make a new cluster. It does so only if the disks of all replicas are new.
    pub(crate) fn allow_first_start(&mut self) {
        self.config.inits = true;
    }

    /// Gives a new disk its id. Proceeds once all replicas report the same disks.
    pub(super) fn watch_new_disk(&mut self, effects: &mut Vec<Effect>) {
        if self.own_disk.id.is_none() {
            let id = DiskId(self.own_disk.seed | 1);
            self.set_disk(Record::New(id), effects);
            if planted!(self, TrustEmptyDisk) {
                self.set_disk(Record::Formatted(vec![id]), effects);
            }
            return;
        }
        if !self.own_disk_is_durable() || !self.config.inits {
            return;
        }
        let disks = self.new_disks();
        let same =
            |id: ReplicaId| id == self.me.id || self.own_disk.others_new.0[id.index()] == disks;
        if disks.iter().all(|disk| *disk != DiskId(0)) && self.replicas().all(same) {
            tracing::info!(replica = %self.me.id, "first start of the cluster: the disks of all replicas are new");
            self.set_disk(Record::Formatted(disks), effects);
        }
    }

    /// The new disks that are known, by replica; 0 if none is.
    fn new_disks(&self) -> Vec<DiskId> {
        let own = self.own_disk.id.unwrap_or(DiskId(0));
        let of = |id| if id == self.me.id { own } else { self.own_disk.others_new.of(id) };
        self.replicas().map(of).collect()
    }

    /// Announces the known new disks, as long as this replica's disk is new.
    pub(in crate::core::replica) fn tell_new_disks(&mut self) {
        if self.own_disk.state == DiskState::New
            && self.own_disk.id.is_some()
            && self.own_disk_is_durable()
        {
            let disks = self.new_disks();
            self.outbox.for_all(Chunk::NewDisks { disks });
        }
    }

    /// Another replica's disk is new.
    pub(in crate::core::replica) fn on_new_disks(
        &mut self,
        now: Instant,
        from: ReplicaId,
        disks: Vec<DiskId>,
    ) {
        if !self.configuration().is_first() {
            return;
        }
        if self.knows_of_start() {
            let disks = self.own_disk.first_disks.clone();
            self.outbox.for_one_once(from, Chunk::Formatted { disks });
        } else if disks.len() == self.known().len() {
            let before = self.new_disks();
            self.own_disk.others_new.0[from.index()] = disks;
            if self.own_disk.state == DiskState::New && self.new_disks() != before {
                // The others are waiting for this replica's list.
                self.detector.hurry_heartbeat(now);
            }
        }
    }

    /// Whether all others last said that their disks are new, and are in no view.
    pub(super) fn all_others_are_new(&self) -> bool {
        self.replicas().filter(|id| *id != self.me.id).all(|id| {
            self.own_disk.others_new.of(id) != DiskId(0)
                && self.peers.view_of(id) == ViewNumber::NONE
        })
    }

    /// Whether the cluster was certainly started before. A lost disk does not prove that.
    fn knows_of_start(&self) -> bool {
        // Nor does an accepted disk, if its log is empty.
        let sound = self.own_disk.state == DiskState::Sound
            || self.own_disk.state == DiskState::Accepted && self.log.ordered_through() > Seq(0);
        (sound || !self.own_disk.first_disks.is_empty()) && self.own_disk_is_durable()
    }

    /// The cluster was started before, with these disks.
    pub(in crate::core::replica) fn on_formatted(
        &mut self,
        now: Instant,
        from: Member,
        disks: Vec<DiskId>,
        effects: &mut Vec<Effect>,
    ) {
        self.own_disk.recovering.note_first_disks(from, &disks);
        let (DiskState::New, Some(own)) = (self.own_disk.state, self.own_disk.id) else {
            return;
        };
        if !self.own_disk_is_durable() {
            return;
        }
        if disks.get(self.me.id.index()) == Some(&own) {
            self.set_disk(Record::Formatted(disks), effects);
        } else {
            self.lose_disk(now, "it is new, and the cluster was started with another", effects);
        }
    }

    /// For people.
    pub(super) fn describe_new_disk(&self) -> String {
        let unknown = self.replicas().zip(self.new_disks()).filter(|(_, disk)| *disk == DiskId(0));
        let missing: Vec<_> = unknown.map(|(id, _)| id).collect();
        match missing.is_empty() {
            true if !self.config.inits => {
                "first start: all replicas are here, and one of them needs 'ftqueue init'"
                    .to_owned()
            }
            true => "first start: all replicas are here, and begin".to_owned(),
            false => {
                format!("first start: waiting for {}, since all are needed", in_words(&missing))
            }
        }
    }
}
