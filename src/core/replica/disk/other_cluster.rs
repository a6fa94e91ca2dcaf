//! Two clusters can have the same name and key, for example after all replicas have once started without their mounts. If a
//! replica of one joined the other, a log would be overwritten. Their first disks tell them apart.

use crate::core::messages::wire::{Chunk, Header};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Incarnation, Instant, MAX_SLOTS, ReplicaId, ViewNumber};

/// For each replica that has named other first disks: that incarnation, and its last view.
#[derive(Debug, Default)]
pub(crate) struct Strangers([Option<(Incarnation, ViewNumber)>; MAX_SLOTS]);

impl Replica {
    /// Goes ahead of KNOWN, without which the other replica promises nothing. After a change of the list, the configuration
    /// names the first disk instead.
    pub(super) fn tell_first_disks(&mut self, to: ReplicaId) {
        // A new disk takes this for an answer. That is right only in the place of a former member, whose disk is then lost.
        let was_member = self.log.incarnations().of(to).view != ViewNumber::NONE;
        let disks = &self.own_disk.first_disks;
        if was_member && !disks.is_empty() && self.configuration().is_first() {
            self.outbox.for_one_once(to, Chunk::Formatted { disks: disks.clone() });
        }
    }

    /// Whether a datagram's sender has the disk of another cluster. This replica exits if a majority has, and is in a view.
    /// One is not enough: it can be the last member of a cluster that should never have begun.
    pub(in crate::core::replica) fn is_of_other_cluster(
        &mut self,
        now: Instant,
        header: &Header,
        chunks: &[Chunk],
    ) -> bool {
        let (own, strangers) = (&self.own_disk.first_disks, &mut self.own_disk.strangers);
        let differs = |chunk: &Chunk| {
            matches!(chunk, Chunk::Formatted { disks }
                if !disks.is_empty() && !disks.iter().any(|disk| own.contains(disk)))
        };
        let stranger = &mut strangers.0[header.sender.index()];
        if stranger.take().is_none_or(|(incarnation, _)| incarnation != header.incarnation) {
            if own.is_empty() || !chunks.iter().any(differs) || planted!(self, TrustEmptyDisk) {
                return false;
            }
            tracing::warn!(
                replica = %self.me.id, peer = %header.sender,
                "ignoring a replica whose disk belongs to another cluster of the same name: check the data directories of all replicas"
            );
        }
        *stranger = Some((header.incarnation, header.view));
        let is_in_view = |id: ReplicaId| {
            self.own_disk.strangers.0[id.index()].is_some_and(|(_, view)| view != ViewNumber::NONE)
        };
        if self.quorum().is_met_by(self.known().filter(is_in_view)) {
            self.note_other_cluster(now);
        }
        true
    }
}
