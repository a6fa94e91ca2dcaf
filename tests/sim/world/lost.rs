//! Lost disks: wiped, corrupted, put back to an old copy, or hit by a misdirected write. Never more than a minority at a time.

use std::collections::BTreeMap;

use bytes::Bytes;
use ftqueue::testing::{Member, PlantedBug, Record, Recovered, Storage, StorageError, ViewNumber};

use super::machines::logs_of;
use super::node::{DiskCopy, Node};
use super::snapshots::Held;
use super::{EarlyEnd, Happening, World};
use crate::check::{DiskLog, Said};
use crate::disk::SimDisk;
use crate::options::{Broken, Fault, Loss, MILLISECOND, SECOND};

/// For how long a replica that starts waits to be told what its disk must hold.
const WAIT_FOR_WITNESSES: u64 = 300 * MILLISECOND;

/// A start with an outdated disk, while all replicas that know better are cut off. To the others, it looks like a normal
/// start with a minority down (docs/internals/protocol.md, D5).
pub(super) struct Unwarned {
    witnesses: Vec<usize>,
    /// What the disk held: its promise, and the view and number of its last entry.
    promised: ViewNumber,
    end: (ViewNumber, u64),
}

impl Node {
    /// Makes a copy of the disk as it is.
    pub(super) fn copy_disk(&mut self) {
        if self.replacement.is_some() {
            // What the world knows of the log is ahead of what there is.
            return;
        }
        let (disk, log, snapshots) = (self.disk.copy(), self.log.clone(), self.snapshots.clone());
        self.copy = Some(Box::new(DiskCopy { disk, log, snapshots }));
    }

    /// Whether its disk may hold what its replica never wrote.
    pub(super) fn is_distrusted(&self) -> bool {
        self.rotten
    }

    /// Begins an incarnation with a disk that is known to be lost.
    pub(super) fn begin_lost(
        &mut self,
        index: usize,
        segment: u64,
        held: &mut Held,
    ) -> Result<(Storage<SimDisk>, Recovered), StorageError> {
        self.begun_lost = true;
        drop(Storage::begin_lost(self.disk.clone(), index as u64, segment)?);
        Storage::open(self.disk.clone(), index as u64, segment, held)
    }

    /// Records that a new log says that the disk was lost. It was begun now, or before a crash. A log with further records was
    /// begun in an earlier incarnation. The corrupted files are no longer read.
    pub(super) fn note_begun_lost(&mut self, held: &Held) {
        if std::mem::take(&mut self.begun_lost) && held.records == [Record::Lost] {
            let mut left = DiskLog::default();
            left.write(Record::Lost);
            left.synced(1);
            self.lose(left, BTreeMap::from([(0, 0)]));
        }
    }

    /// Records that the disk looks complete but has less than was made durable: the last write was misdirected.
    pub(super) fn note_lost_writes(&mut self, snapshot: Option<u64>, records: usize) -> bool {
        let Some(past) =
            self.snapshots.get(&snapshot.unwrap_or(0)).filter(|_| self.may_lack_its_end)
        else {
            return false;
        };
        let left = self.log.first(past + records);
        let lacks = left.len() < self.log.durable();
        if lacks {
            let snapshots = self.snapshots.clone();
            self.lose(left, snapshots);
        }
        lacks
    }

    /// Its disk is a new one from now on.
    pub(super) fn wipe(&mut self, planted: Option<PlantedBug>) {
        self.disk = SimDisk::with(planted);
        self.lose(DiskLog::default(), BTreeMap::from([(0, 0)]));
    }

    pub(super) fn lose(&mut self, left: DiskLog, snapshots: BTreeMap<u64, usize>) {
        self.log.lose(left);
        self.promised = self.log.promised().1;
        (self.snapshots, self.snapshot, self.snapshot_wanted) = (snapshots, 0, 0);
    }
}

impl World {
    /// A replica's process ends, and its disk is not what it was when it comes back.
    pub(super) fn lose_disk(&mut self, index: usize, how: Loss, down_for: u64) {
        let lost = self.nodes.iter().filter(|node| node.log.is_lost() || node.rotten).count();
        let others =
            lost - usize::from(self.nodes[index].log.is_lost() || self.nodes[index].rotten);
        let minority = (self.options.replicas - 1) / 2;
        // A replica that is only slow still says what it knows.
        let broken = self.options.broken.iter();
        let broken = broken.filter(|(_, how)| !matches!(how, Broken::Slow)).count();
        let is_too_much = match self.options.changes_from {
            Some(_) => !self.can_lose(Some(index)),
            None => others + 1 + broken > minority,
        };
        if is_too_much {
            return;
        }
        let impossible = match how {
            Loss::OldCopy => {
                let copy = self.nodes[index].copy.as_ref();
                copy.is_none_or(|copy| !self.others_know(index, &copy.log))
            }
            Loss::Rotten => !self.is_surely_started(index),
            Loss::Decayed | Loss::Misdirected => {
                !self.is_surely_started(index) || self.nodes[index].replica.is_none()
            }
            Loss::Wiped | Loss::WipedAndClock => false,
        };
        if impossible {
            return;
        }
        if matches!(how, Loss::Decayed | Loss::Misdirected) {
            return self.break_disk_beneath(index, how, down_for);
        }
        self.crash(index, true);
        let node = &mut self.nodes[index];
        match how {
            Loss::Wiped | Loss::WipedAndClock => {
                self.probes.hit("disk_wiped");
                node.wipe(self.planted);
                self.note_wiped(index);
            }
            Loss::Rotten => {
                self.probes.hit("disk_rotten");
                node.rotten = true;
                for _ in 0..self.random.between(1, 20) {
                    node.disk.flip(&mut self.random);
                }
            }
            Loss::OldCopy => {
                self.probes.hit("disk_put_back");
                let copy = *node.copy.take().expect("looked at above");
                node.disk = copy.disk;
                node.lose(copy.log, copy.snapshots);
            }
            Loss::Decayed | Loss::Misdirected => {}
        }
        // The disk may hold an earlier incarnation number, and the clock may be behind.
        let goes_back = how == Loss::WipedAndClock
            || how == Loss::OldCopy && self.story.is_none() && self.random.per_mille(300);
        if goes_back && self.nodes[index].incarnation.0 > 1 << 30 {
            // No incarnation had that number.
            self.nodes[index].incarnation.0 -= 1 << 20;
            self.spy.forget_incarnation(index, self.nodes[index].machine.id);
        }
        self.schedule(self.now + down_for, Happening::Restart { node: index });
    }

    /// Whether a replica's disk is known not to be new, and so are enough others that one of them always tells the rest. Damage
    /// before the first start needs an operator: no replica can tell whether the cluster ever started.
    fn is_surely_started(&self, index: usize) -> bool {
        let sound = self.nodes.iter().filter(|node| node.log.is_sound()).count();
        let minority = (self.options.first_replicas() - 1) / 2;
        self.nodes[index].log.is_sound() && sound > minority
    }

    /// Whether one of the others knows that a replica had more than this log.
    pub(super) fn others_know(&self, index: usize, log: &DiskLog) -> bool {
        !self.witnesses(index, log).is_empty()
    }

    /// The replicas that know it.
    fn witnesses(&self, index: usize, log: &DiskLog) -> Vec<usize> {
        let (promised, end) = (log.promised().0, log.end());
        let knows = |other: &usize| {
            let node = &self.nodes[*other];
            *other != index
                && node.replica.is_some()
                && (node.heard[index].is_more_than(promised, end)
                    || node.log.names_above(promised, index))
        };
        (0..self.nodes.len()).filter(knows).collect()
    }

    /// None unless a replica starts with an outdated disk, and no witness reaches anybody while it waits for them.
    pub(super) fn unwarned(&self, index: usize) -> Option<Unwarned> {
        let log = &self.nodes[index].log;
        if !(log.is_lost() && log.is_sound()) {
            return None;
        }
        let witnesses = self.witnesses(index, log);
        let is_silent = |from: &usize| {
            (0..self.nodes.len())
                .filter(|to| !witnesses.contains(to))
                .all(|to| self.network.is_cut(*from, to, self.now..self.now + WAIT_FOR_WITNESSES))
        };
        let (promised, end) = (log.promised().0, log.end());
        (!witnesses.is_empty() && witnesses.iter().all(is_silent)).then_some(Unwarned {
            witnesses,
            promised,
            end,
        })
    }

    /// Whether these bytes are the whole datagram that was read last, and that proves to an unwarned replica that its disk is outdated.
    pub(super) fn warns(&self, from: usize, to: usize, bytes: &Bytes) -> bool {
        let (node, (whole, read)) = (&self.nodes[to], &self.last_read[from]);
        node.unwarned.as_ref().zip(read.as_ref()).is_some_and(|(disk, read)| {
            let member = Member { id: node.machine.id, incarnation: node.incarnation };
            whole == bytes && Said::before(member, read).is_more_than(disk.promised, disk.end)
        })
    }

    /// Whether a replica is in a view with an outdated disk, and nobody could have warned it.
    fn has_joined_unwarned(&self, index: usize) -> bool {
        let Node { replica, unwarned, .. } = &self.nodes[index];
        let view = replica.as_ref().and_then(|replica| replica.view());
        unwarned.as_ref().zip(view).is_some_and(|(Unwarned { witnesses, .. }, view)| {
            view.members.iter().all(|member| !witnesses.contains(&member.id.index()))
        })
    }

    /// Damages a disk while its replica runs. The replica restarts a little later.
    fn break_disk_beneath(&mut self, index: usize, how: Loss, down_for: u64) {
        let node = &mut self.nodes[index];
        node.rotten = true;
        if how == Loss::Misdirected {
            self.probes.hit("write_misdirected");
            node.may_lack_its_end = true;
            node.disk.misdirect(self.random.fork());
        } else {
            self.probes.hit("disk_decayed");
            for _ in 0..self.random.between(1, 3) {
                if self.random.per_mille(500) {
                    node.disk.flip(&mut self.random);
                } else {
                    node.disk.lose_a_sector(&mut self.random);
                }
            }
        }
        let fault = Fault::Crash { power: self.random.per_mille(500), down_for, after: 0 };
        let within = self.random.pick(&[MILLISECOND, 20 * MILLISECOND, SECOND]);
        let at = self.now + self.random.below(within);
        self.schedule(at, Happening::Fault { node: index, fault });
    }

    /// A write was misdirected, and the sync after it succeeded. Usually the process ends before the next write, which would
    /// reveal the gap.
    pub(super) fn end_after_misdirected(&mut self, index: usize) {
        if self.random.per_mille(800) {
            let fault = Fault::Crash { power: true, down_for: MILLISECOND, after: 0 };
            let within = self.random.pick(&[1, MILLISECOND / 10, 2 * MILLISECOND]);
            let at = self.now + self.random.below(within);
            self.schedule(at, Happening::Fault { node: index, fault });
        }
    }

    /// A replica that hears of a later incarnation of itself ends, and restarts above that one.
    pub(super) fn end_if_outlived(&mut self, index: usize) {
        let outlived = self.nodes[index].replica.as_ref().and_then(|replica| replica.outlived_by());
        if let Some(incarnation) = outlived {
            self.probes.hit("outlived");
            self.crash(index, false);
            self.nodes[index].incarnation = incarnation;
            self.schedule(self.now + 1, Happening::Restart { node: index });
        }
    }

    /// Once a replica with a lost disk takes part again, that disk no longer counts. A majority must hold everything without it.
    pub(super) fn check_recovered(&mut self, index: usize) {
        if self.has_joined_unwarned(index) {
            self.early_end = Some(EarlyEnd::OutdatedDiskNotWarned);
            return;
        }
        let node = &self.nodes[index];
        let takes_part = node.replica.as_ref().is_some_and(|replica| replica.view().is_some());
        let has_moved = !node.machine.predecessors.is_empty();
        if (node.log.is_lost() || has_moved) && takes_part {
            assert!(node.log.is_sound(), "r{index} takes part with a lost disk");
            if has_moved {
                self.nodes[index].machine.predecessors.clear();
                self.count_disks();
            }
            self.nodes[index].log.forget_lost();
            let logs = logs_of(&self.nodes);
            self.ledger.check_all_held(&logs);
            self.check_bodies_recovered(index);
            self.probes.hit("disk_made_up_for");
        }
    }
}
