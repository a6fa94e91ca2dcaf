//! Two clusters can have the same name and key, for example after all replicas have once started without their mounts. If a
//! replica of one joined the other, a log would be overwritten. Their first disks tell them apart.

use std::borrow::Cow;

use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Chunk, Header};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{DiskId, Incarnation, Instant, MAX_SLOTS, ReplicaId, ViewNumber};

/// Stands for the first disks of a restored cluster, which has none. The id of a real disk is odd.
const RESTORED: DiskId = DiskId(2);

/// For each replica that has named other first disks: that incarnation, and its last view.
#[derive(Debug, Default)]
pub(crate) struct Strangers([Option<(Incarnation, ViewNumber)>; MAX_SLOTS]);

impl Replica {
    /// The first disks, or what stands for them; none if this disk does not tell which cluster it belongs to.
    fn origin(&self) -> Cow<'_, [DiskId]> {
        let (disks, named) = (&self.own_disk.first_disks, self.configuration().first_disk);
        if self.log.delivered_view().is_of_restored_cluster() {
            // A stored directory of such a cluster can have the list of another start.
            vec![RESTORED].into()
        } else if disks.is_empty() && named != DiskId(0) {
            vec![named].into()
        } else {
            disks.into()
        }
    }

    /// A lost disk takes over the first disks of a replica that it has recovered from. A copy brings them, but entries do not.
    pub(super) fn adopt_first_disks(&mut self, disks: Vec<DiskId>, effects: &mut Vec<Effect>) {
        let is_list = !disks.is_empty() && disks != [RESTORED];
        // On a short disk, the recovery could wait for ever for a snapshot that does not fit.
        if is_list && self.origin().is_empty() && !self.disk_is_short() {
            self.own_disk.first_disks = disks;
            // Only a snapshot can give them to a disk that is in use.
            self.write_log_again(effects);
        }
    }

    /// Goes ahead of KNOWN, without which the other replica promises nothing. After a change of the list, the configuration
    /// names the first disk instead.
    pub(super) fn tell_first_disks(&mut self, to: ReplicaId) {
        // A new disk takes this for an answer. That is right only in the place of a former member, whose disk is then lost.
        let was_member = self.log.incarnations().of(to).view != ViewNumber::NONE;
        let disks = self.origin().into_owned();
        if was_member && !disks.is_empty() && self.configuration().is_first() {
            self.outbox.for_one_once(to, Chunk::Formatted { disks });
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
        let stranger = self.own_disk.strangers.0[header.sender.index()].take();
        if stranger.is_none_or(|(incarnation, _)| incarnation != header.incarnation) {
            let differs = |chunk: &Chunk| {
                let Chunk::Formatted { disks } = chunk else { return false };
                let own = self.origin();
                !(own.is_empty() || disks.is_empty() || disks.iter().any(|it| own.contains(it)))
            };
            if !chunks.iter().any(differs) || planted!(self, TrustEmptyDisk) {
                return false;
            }
            tracing::warn!(
                replica = %self.me.id, peer = %header.sender,
                "ignoring a replica whose disk belongs to another cluster of the same name: check the data directories of all replicas"
            );
        }
        self.own_disk.strangers.0[header.sender.index()] = Some((header.incarnation, header.view));
        let is_in_view = |id: ReplicaId| {
            self.own_disk.strangers.0[id.index()].is_some_and(|(_, view)| view != ViewNumber::NONE)
        };
        if self.quorum().is_met_by(self.known().filter(is_in_view)) {
            self.note_other_cluster(now);
        }
        true
    }
}
