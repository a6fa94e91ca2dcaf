//! What the runtime's threads do with a replica's body files: store, serve, sweep, merge and verify them, and report the space.

use std::ops::RangeInclusive;

use bytes::Bytes;
use ftqueue::testing::{
    Append, BodyFiles, Event, FragmentNack, PlantedBug, ReplicaId, Snapshot, Space, Stored, Stub,
    Tidying,
};

use super::answers::Incomplete;
use super::incarnation::RETRY;
use super::{Happening, World};
use crate::options::{Keeping, MILLISECOND, SECOND};

/// How often storage measures free space while there are writes, and without any.
const LOOK_INTERVAL: u64 = 10 * MILLISECOND;
const IDLE_LOOK_INTERVAL: u64 = SECOND;
/// With less than this part of the disk free, body files are merged eagerly.
const SHORT: u64 = 6;
/// How many of the files that are written a crash cuts short, in thousandths.
const CUT_SHORT: u64 = 15;

/// What one incarnation knows of its body files and its free space.
#[derive(Default)]
pub(super) struct Store {
    pub(super) files: BodyFiles,
    /// The bodies that are on their way to a file.
    pub(super) writing: Vec<Stub>,
    /// What the replica was told last, and when storage looked last.
    space: Option<Space>,
    looked_at: u64,
    /// The last file that was verified.
    verified: u32,
}

impl Store {
    pub(super) fn of(files: BodyFiles) -> Self {
        Self { files, ..Self::default() }
    }

    /// Which bodies the files have.
    pub(super) fn stored(&self) -> Stored {
        let files = self.files.clone();
        Stored::by(move |stub| files.has(stub))
    }
}

/// A task of a thread.
pub(super) enum Chore {
    Store(Vec<(Stub, Bytes)>),
    ServeCopy {
        to: ReplicaId,
        stub: Stub,
        nack: FragmentNack,
    },
    /// Forget the bodies that are garbage in the state of a snapshot.
    Sweep {
        state: Box<Snapshot>,
        is_written: bool,
    },
    Tidy(Tidying),
    /// Read the next file of a check of all.
    Check,
    /// Storage is idle, and does its maintenance.
    Look,
    /// Look for the bodies of an answer.
    Complete(Box<Incomplete>),
}

impl World {
    /// Schedules a task for a replica's thread.
    pub(super) fn begin_chore(&mut self, node: usize, after: u64, chore: Chore) {
        let incarnation = self.nodes[node].incarnation.0;
        self.schedule(self.now + after, Happening::Chore { node, incarnation, chore });
    }

    pub(super) fn do_chore(&mut self, index: usize, incarnation: u64, chore: Chore) {
        let node = &self.nodes[index];
        if node.replica.is_none() || node.incarnation.0 != incarnation {
            return;
        }
        match chore {
            Chore::Complete(answer) => self.complete(index, *answer),
            Chore::ServeCopy { .. } if node.hangs => {}
            _ if node.hangs => self.begin_chore(index, RETRY, chore),
            Chore::Store(bodies) => self.store(index, &bodies),
            Chore::ServeCopy { to, stub, nack } => {
                let read = node.store.files.read(&node.disk.bodies(), &[stub]);
                let body = read.expect("only damage fails a read").pop().flatten();
                self.probes.hit("body_lent_from_file");
                self.tell_replica(index, Event::BodyRead { to, nack, body });
            }
            Chore::Sweep { state, is_written } => self.sweep(index, &state, is_written),
            Chore::Tidy(how) => self.tidy(index, how),
            Chore::Check => self.check_next(index),
            Chore::Look => {
                self.begin_chore(index, IDLE_LOOK_INTERVAL, Chore::Look);
                self.verify(index);
                self.check_missing_are_known(index);
                self.look_after(index);
            }
        }
    }

    fn tell_replica(&mut self, index: usize, event: Event) {
        self.nodes[index].inbox.push(event);
        self.wake_soon(index);
    }

    /// How long a replica takes to write a file of bodies.
    fn file_time(&mut self, index: usize) -> u64 {
        let times = [self.options.sync[index], self.options.keeping.file_time];
        times.into_iter().map(|(least, most)| self.body_random.between(least, most)).sum()
    }

    pub(super) fn begin_storing(&mut self, index: usize, bodies: Vec<(Stub, Bytes)>) {
        let writing = &mut self.nodes[index].store.writing;
        assert_eq!(*writing, [], "r{index} writes one file of bodies at a time");
        writing.extend(bodies.iter().map(|(stub, _)| *stub));
        let after = self.file_time(index);
        self.begin_chore(index, after, Chore::Store(bodies));
    }

    fn store(&mut self, index: usize, bodies: &[(Stub, Bytes)]) {
        let is_cut = self.cut_file_short(index, CUT_SHORT);
        let node = &mut self.nodes[index];
        node.store.writing.clear();
        let Ok(stored) = node.store.files.store(&mut node.disk.bodies(), bodies) else {
            self.probes.hit("body_file_cut_short");
            return self.end_in_midst_of_file(index, is_cut);
        };
        if is_cut {
            node.disk.work();
        }
        if stored == Append::Full {
            self.probes.hit("body_file_without_room");
        }
        self.tell_replica(index, Event::BodiesStored(stored == Append::Written));
    }

    /// Now and then, has a replica's disk fail within the steps of one file. Says whether it does.
    fn cut_file_short(&mut self, index: usize, per_mille: u64) -> bool {
        let is_cut = self.may_cut_short() && self.body_random.per_mille(per_mille);
        if is_cut {
            self.nodes[index].disk.fail_after(self.body_random.below(8));
        }
        is_cut
    }

    /// A file was not finished. If it was cut short, the process may have ended while the power stays.
    fn end_in_midst_of_file(&mut self, index: usize, is_cut: bool) {
        if !is_cut || self.body_random.per_mille(500) {
            return self.disk_failed(index);
        }
        self.nodes[index].disk.work();
        self.crash(index, false);
        self.schedule(self.now + MILLISECOND, Happening::Restart { node: index });
    }

    /// A snapshot of this state was made, or found no space. The files are swept a little later.
    pub(super) fn begin_sweeping(&mut self, index: usize, state: Snapshot, is_written: bool) {
        if self.nodes[index].disk.bodies().used() > 0 {
            let after = self.body_random.below(10 * MILLISECOND);
            self.begin_chore(index, after, Chore::Sweep { state: Box::new(state), is_written });
        }
    }

    fn sweep(&mut self, index: usize, state: &Snapshot, is_written: bool) {
        let (store, bodies) = (&self.nodes[index].store, state.state().queues().bodies());
        let is_hasty = self.planted == Some(PlantedBug::SweepUnknownNumbers);
        store.files.sweep(|number| {
            state.can_sweep(number, is_written) || is_hasty && number > bodies.last()
        });
        let (size, free) = self.room(index);
        let how = Tidying {
            file_length: self.options.keeping.loose_bytes,
            is_eager: free < size / SHORT,
            keeps_damaged: state.state().queues().without_bodies(&store.stored()).next().is_some(),
        };
        self.check_missing_are_known(index);
        let after = self.file_time(index);
        self.begin_chore(index, after, Chore::Tidy(how));
    }

    fn tidy(&mut self, index: usize, how: Tidying) {
        let is_cut = self.cut_file_short(index, 4 * CUT_SHORT);
        let node = &self.nodes[index];
        let mut folder = node.disk.bodies_to_merge();
        let before = folder.used();
        let Ok(may_go_on) = node.store.files.tidy(&mut folder, how) else {
            self.probes.hit("tidying_cut_short");
            return self.end_in_midst_of_file(index, is_cut);
        };
        if is_cut {
            node.disk.work();
        }
        if folder.used() != before {
            self.probes.hit("body_files_tidied");
            self.check_bodies_after(index, "a sweep");
        }
        if may_go_on {
            self.probes.hit("body_files_merged");
            let after = self.file_time(index);
            self.begin_chore(index, after, Chore::Tidy(how));
        }
    }

    /// Another replica has told which bodies are garbage.
    pub(super) fn discard(&mut self, index: usize, runs: &[RangeInclusive<u64>]) {
        let live = self.live_bodies();
        let doomed = live.iter().find(|stub| runs.iter().any(|run| run.contains(&stub.number)));
        assert!(
            doomed.is_none_or(|it| self.bodies.was_harmed(*it)),
            "r{index} discards {doomed:?}"
        );
        self.nodes[index].store.files.discard(runs);
        self.probes.hit("garbage_discarded");
        let file_length = self.options.keeping.loose_bytes;
        let (how, after) =
            (Tidying { file_length, is_eager: false, keeps_damaged: true }, self.file_time(index));
        self.begin_chore(index, after, Chore::Tidy(how));
    }

    /// A replica wants all its files read. Without any, that takes no time.
    pub(super) fn begin_check(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        node.store.files.begin_check();
        if node.store.files.check_progress().is_some() {
            self.probes.hit("bodies_checked");
            return self.begin_chore(index, MILLISECOND, Chore::Check);
        }
        let local = node.local(self.now);
        if let Some(replica) = &mut node.replica {
            replica.handle(local, Event::BodiesChecked, &mut Vec::new());
        }
    }

    fn check_next(&mut self, index: usize) {
        let node = &self.nodes[index];
        if node.store.files.check_next(&node.disk.bodies()).expect("only damage fails a read") {
            let after = self.body_random.below(5 * MILLISECOND);
            return self.begin_chore(index, after, Chore::Check);
        }
        self.tell_of_damage(index);
        self.tell_replica(index, Event::BodiesChecked);
    }

    /// Reads a file to find damage. Once the faults are gone it reads all, as the runtime does within a day.
    fn verify(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        if !node.has_damaged_bodies {
            return;
        }
        let folder = node.disk.bodies();
        node.store.files.check_lengths(&folder).expect("the disk tells lengths");
        let mut verify_next = || {
            let next = node.store.files.verify_next(&folder, node.store.verified);
            let files;
            (node.store.verified, files) = next.expect("only damage fails a read");
            files
        };
        let files = verify_next();
        if self.healed_at.is_some() {
            for _ in 1..files {
                verify_next();
            }
            node.has_damaged_bodies = false;
            self.tell_of_damage(index);
        }
    }

    /// The replica hears of the bodies that were found damaged.
    pub(super) fn tell_of_damage(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let local = node.local(self.now);
        let damaged = node.store.files.take_damaged();
        if let Some(replica) = node.replica.as_mut().filter(|_| !damaged.is_empty()) {
            let mut effects = Vec::new();
            replica.handle(local, Event::BodiesDamaged(damaged), &mut effects);
            self.carry_out_all(index, &mut effects);
        }
    }

    /// The size of a replica's disk, and what is free of it, as far as it can tell.
    pub(super) fn room(&self, index: usize) -> (u64, u64) {
        let Keeping { tells_space, knows_size, .. } = self.options.keeping;
        let room = self.nodes[index].disk.room().filter(|_| tells_space && knows_size);
        room.unwrap_or((u64::MAX, u64::MAX))
    }

    /// Storage goes on with snapshots if it is idle, and reports the free space.
    pub(super) fn look_after(&mut self, index: usize) {
        let node = &self.nodes[index];
        if !node.hangs && (!node.syncing || node.full) && node.replacement.is_none() {
            self.watch_snapshots(index);
        }
        self.nodes[index].store.looked_at = 0;
        if self.tell_space(index) {
            self.wake_soon(index);
        }
    }

    /// Tells a replica its free space if that has changed, unless storage has just measured it. Returns whether it did.
    pub(super) fn tell_space(&mut self, index: usize) -> bool {
        let is_due = self.now >= self.nodes[index].store.looked_at + LOOK_INTERVAL;
        if !is_due || !self.options.keeping.tells_space || self.nodes[index].replica.is_none() {
            return false;
        }
        let (size, free) = self.room(index);
        let node = &mut self.nodes[index];
        let log = if size == u64::MAX { 0 } else { node.disk.used() };
        let space =
            Space { size, free, stored: node.store.files.sweepable_bytes(), log, unfinished: 0 };
        node.store.looked_at = self.now;
        let has_changed = node.store.space.replace(space) != Some(space);
        if has_changed {
            node.inbox.push(Event::Space(space));
        }
        has_changed
    }
}
