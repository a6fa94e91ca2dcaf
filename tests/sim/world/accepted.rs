//! A majority of the disks is lost at once, and an operator accepts the loss as docs/operations/lost-disks.md says: first on the disks that
//! can be read furthest, until there is a majority.

use std::collections::BTreeMap;
use std::sync::Arc;

use ftqueue::testing::{
    BodyFiles, DISTRUSTED, Disk as _, DiskState, Found, Incarnation, Loss, Salvage as _, Seq,
    Snapshot, Storage, ViewNumber, find_loss, remove_set_aside,
};

use super::node::Node;
use super::snapshots::Held;
use super::store::Store;
use super::{EarlyEnd, Happening, World};
use crate::disk::SimDisk;
use crate::options::{MILLISECOND, SECOND};

/// The least that the clock says when an operator accepts a loss, in milliseconds.
const CLOCK: u64 = 1 << 40;
/// How long an operator waits for `status` before each action.
const OPERATOR_WAITS: u64 = 5 * SECOND;
/// The most rounds that it may take. Each accepts one more disk, except those in which disks first learn that they are not new.
const MOST_TRIES: u32 = 10;

impl Node {
    /// What can be read of a disk that its replica knows to be lost.
    fn find_loss(&self, index: usize) -> Option<Loss<SimDisk, Snapshot>> {
        // On a copy, since opening changes the folder, and this disk may be about to fail.
        let files = BodyFiles::open(&mut self.disk.copy().bodies()).expect("a copy works");
        let stored = Store::of(files).stored();
        let empty = || Snapshot::default().beside(stored.clone());
        match find_loss(self.disk.clone(), index as u64, false, empty) {
            Ok(Found::Lost(loss)) => Some(loss),
            Ok(Found::NotLost(state)) => {
                assert_ne!(state, DiskState::Sound, "r{index} has a disk that is lost");
                None
            }
            Err(error) => panic!("what is left of r{index} cannot be read: {error}"),
        }
    }

    /// Records that the disk holds only what could be read.
    fn accepted(&mut self, index: usize, segment: u64, end: (ViewNumber, Seq)) {
        let mut held = Held::default();
        let opened = Storage::open(self.disk.clone(), index as u64, segment, &mut held);
        let (_, recovered) = opened.expect("what was accepted is sound");
        let mut state = Snapshot::default();
        held.replay_into(&mut state);
        assert_eq!(state.end(), end, "r{index} holds what was read of it before");
        self.log.accept(end, Arc::new(state.to_replacement(DiskState::Accepted)));
        let snapshot = recovered.snapshot.expect("it is a snapshot");
        self.snapshots = BTreeMap::from([(snapshot, self.log.len())]);
        self.promised = self.log.promised().1;
        self.readable = (ViewNumber::NONE, 0);
        (self.rotten, self.may_lack_its_end, self.begun_lost) = (false, false, false);
    }
}

impl World {
    /// Loses a majority of the disks, or all. At least one still exists, however damaged. The other faults end.
    pub(super) fn lose_majority(&mut self) {
        let started = self.nodes.iter().all(|node| node.log.is_sound() && !node.log.is_lost());
        if self.healed_at.is_some() || !started {
            return;
        }
        self.lose_disks();
        self.heal();
        self.schedule(self.now + OPERATOR_WAITS, Happening::Operator { tries: 1, again: true });
    }

    fn lose_disks(&mut self) {
        self.probes.hit("majority_of_disks_lost");
        let count = self.options.replicas;
        let first = self.random.below(count as u64) as usize;
        let lost = self.random.between(count as u64 / 2 + 1, count as u64) as usize;
        let all_stop = self.random.per_mille(500);
        for place in 0..count {
            let index = (first + place) % count;
            if place >= lost {
                if all_stop {
                    self.crash(index, true);
                }
                continue;
            }
            self.crash(index, true);
            let node = &mut self.nodes[index];
            node.readable = (ViewNumber::NONE, 0);
            if place > 0 && self.random.per_mille(300) {
                node.wipe(self.planted);
                continue;
            }
            node.rotten = true;
            if self.random.per_mille(300) {
                // Like a disk whose replica crashed before setting it aside: all of it can be read.
                node.disk.limit(None);
                node.disk.work();
                let marked = node.disk.create(DISTRUSTED).and_then(|()| node.disk.sync_names());
                marked.expect("there is room");
                node.readable = node.log.first(node.log.durable()).end();
                continue;
            }
            for _ in 0..self.random.between(1, 20) {
                node.disk.flip(&mut self.random);
            }
        }
    }

    /// After the recovery a majority may be lost again, and less of it may be readable than the first time.
    fn lose_majority_again(&mut self, tries: u32) {
        if !self.is_level() {
            return self
                .schedule(self.now + SECOND / 4, Happening::Operator { tries, again: true });
        }
        if self.random.per_mille(500) {
            return;
        }
        self.probes.hit("majority_of_disks_lost_again");
        for node in &mut self.nodes {
            // As the runtime does once a replica has recovered.
            remove_set_aside(&mut node.disk).expect("nothing fails any more");
        }
        self.lose_disks();
        for index in 0..self.nodes.len() {
            self.start(index);
        }
        (self.healed_at, self.level_at) = (Some(self.now), None);
        self.call_at_each();
        self.schedule(self.now + OPERATOR_WAITS, Happening::Operator { tries: 1, again: false });
    }

    /// An operator checks for a majority of sound disks. Without one, it accepts the loss of one more disk.
    pub(super) fn operate(&mut self, tries: u32, again: bool) {
        let (sound, lost): (Vec<_>, Vec<_>) =
            (0..self.nodes.len()).partition(|index| !self.nodes[*index].log.is_lost());
        let majority = self.nodes.len() / 2 + 1;
        if sound.len() >= majority {
            if again {
                self.lose_majority_again(tries);
            }
            return;
        }
        assert!(tries <= MOST_TRIES, "{lost:?} are lost still; {}", self.describe());
        for index in &lost {
            self.crash(*index, false);
        }
        let found = lost.iter().filter_map(|index| {
            let end = self.nodes[*index].find_loss(*index)?.into_held().end();
            let readable = self.nodes[*index].readable;
            assert!((end.0, end.1.0) >= readable, "r{index} is read to {end:?} of {readable:?}");
            Some((end, *index))
        });
        let found: Vec<_> = found.collect();
        let furthest = found.iter().copied().max();
        let nothing = furthest.is_some_and(|((_, last), _)| last == Seq(0));
        if nothing && sound.is_empty() && found.len() < lost.len() {
            // All others are new, and there is nothing to go on with.
            self.early_end = Some(EarlyEnd::NothingLeftToAccept);
            return;
        }
        if let Some((end, index)) = furthest {
            self.accept_loss(index, end);
            if sound.len() + 1 == majority {
                self.lose_what_nobody_has();
            }
        }
        for index in lost {
            self.start(index);
        }
        // From now on there is time to recover.
        self.healed_at = Some(self.now);
        let wait = if sound.len() + 1 >= majority { SECOND / 4 } else { OPERATOR_WAITS };
        self.schedule(self.now + wait, Happening::Operator { tries: tries + 1, again });
    }

    /// Accepts the loss on a replica's disk. A first attempt may be interrupted.
    fn accept_loss(&mut self, index: usize, end: (ViewNumber, Seq)) {
        self.probes.hit("loss_accepted");
        let cut_short = self.random.per_mille(500).then(|| self.random.below(30));
        let incarnation = Incarnation(CLOCK + self.now / MILLISECOND);
        let node = &mut self.nodes[index];
        // As the command does. That makes the names of the files durable.
        BodyFiles::open(&mut node.disk.bodies()).expect("nothing fails any more");
        if let Some(operations) = cut_short {
            node.disk.fail_after(operations);
            let accepted = node.find_loss(index).expect("it was just found").accept(incarnation);
            node.disk.work();
            if accepted.is_err() {
                self.probes.hit("loss_accepted_in_part");
                node.disk.crash(&mut self.random);
            }
        }
        if let Some(loss) = node.find_loss(index) {
            loss.accept(incarnation).expect("nothing fails any more");
        }
        node.accepted(index, self.options.segment, end);
    }

    /// Entries that are in none of the majority's logs are lost. They no longer count, and neither do their answers.
    fn lose_what_nobody_has(&mut self) {
        let there = self.nodes.iter().filter(|node| !node.log.is_lost()).map(|node| &node.log);
        let greatest = there.max_by_key(|log| log.end()).expect("there is a majority");
        let operations = self.ledger.lose_what_is_not_in(greatest);
        for (index, node) in self.nodes.iter().enumerate().filter(|(_, node)| !node.log.is_lost()) {
            let (delivered, last) = (node.delivered, self.ledger.last());
            assert!(
                node.replica.is_none() || delivered <= last,
                "r{index} is sound and has delivered #{delivered}, of which #{last} is left"
            );
        }
        if self.options.pushes > 0 {
            self.bodies.accept_loss(self.nodes.len(), self.ledger.entries());
            self.has_lost_work = true;
        }
        self.workload.lose_answers_after(operations);
        self.tail_lost.fill(None);
    }
}
