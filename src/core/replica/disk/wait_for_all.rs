//! `--wait-for-all` (docs/internals/protocol.md, D5). The replica takes no part until every other voter has said what its disk
//! must hold, and until it holds what they had delivered.
//!
//! A voter that has restarted no longer knows who acked what. But it knows how far it has delivered. Unless a disk is outdated or
//! lost, a majority holds that much and need not catch up. So all replicas can wait like this at once.

use crate::core::messages::entry::DiskState;
use crate::core::messages::wire::{Chunk, Header};
use crate::core::replica::Replica;
use crate::model::types::{Incarnation, MAX_SLOTS, ReplicaId, Seq, in_words};

#[derive(Debug, Default)]
pub(super) struct WaitForAll {
    /// How far each replica had delivered when its incarnation was first heard. Under load, a later figure would stay ahead.
    delivered: [Option<(Incarnation, Seq)>; MAX_SLOTS],
    /// Once it is over, no new voter and no restart of another replica begins it again.
    is_over: bool,
}

impl WaitForAll {
    pub(super) fn listen(&mut self, header: &Header, chunks: &[Chunk]) {
        let first = &mut self.delivered[header.sender.index()];
        if first.is_none_or(|(incarnation, _)| incarnation < header.incarnation) {
            *first = chunks.iter().find_map(|chunk| match chunk {
                Chunk::Heartbeat { delivered, .. } => Some((header.incarnation, *delivered)),
                _ => None,
            });
        }
    }
}

impl Replica {
    /// Whether the wait keeps this replica from taking part. New and lost disks have rules of their own.
    pub(super) fn waits_for_all(&self) -> bool {
        self.config.waits_for_all
            && !self.own_disk.wait_for_all.is_over
            && !self.own_disk.settled
            && self.own_disk.state == DiskState::Sound
    }

    pub(super) fn watch_wait_for_all(&mut self) {
        if self.waits_for_all() && self.awaited().iter().all(Vec::is_empty) {
            self.own_disk.wait_for_all.is_over = true;
            self.view_attention = true;
        }
    }

    /// The voters that have not checked this disk, and those that had delivered more than it holds.
    fn awaited(&self) -> [Vec<ReplicaId>; 2] {
        let (mut silent, mut ahead) = (Vec::new(), Vec::new());
        for id in self.quorum().all().iter().filter(|id| *id != self.me.id) {
            let first = self.own_disk.wait_for_all.delivered[id.index()];
            match first.filter(|_| self.disk_checked_by(id)) {
                None => silent.push(id),
                Some((_, delivered)) if self.log.durable_through() < delivered => ahead.push(id),
                Some(_) => {}
            }
        }
        [silent, ahead]
    }

    /// For people.
    pub(super) fn describe_wait_for_all(&self) -> String {
        let [silent, ahead] = self.awaited();
        if silent.is_empty() {
            let ahead = in_words(&ahead);
            format!(
                "--wait-for-all: it must catch up with {ahead}, which needs a majority without it; if another \
                 disk is lost, restart it without that setting"
            )
        } else {
            format!("--wait-for-all: it waits to hear from {}", in_words(&silent))
        }
    }
}
