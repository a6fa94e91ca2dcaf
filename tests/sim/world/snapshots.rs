//! Snapshots of a replica's log: made while it goes on, cut short by crashes, and read when it starts.

use std::io;

use ftqueue::testing::{
    Append, Config, Cut, Event, Fold, Image, LooseBodies, Made, Malformed, PlantedBug, Record,
    Recovery, Replay, Replica, ReplicaId, Snapshot, SpillLimits, Spilling, Storage, StorageError,
    Stored, make_snapshot,
};

use super::node::Node;
use super::{Happening, World};
use crate::disk::SimDisk;
use crate::flows::cascades;
use crate::options::MILLISECOND;

/// What a disk held when it was read.
#[derive(Default)]
pub(super) struct Held {
    parts: Vec<Vec<u8>>,
    pub(super) records: Vec<Record>,
}

impl Replay for Held {
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        self.parts.push(part.to_vec());
        Ok(())
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        Ok(())
    }

    fn record(&mut self, record: Record) {
        self.records.push(record);
    }
}

impl Held {
    /// Replays it into a replica. That fails if the disk does.
    pub(super) fn replay(
        self,
        replica: &mut Replica,
        node: &Node,
        limits: SpillLimits,
    ) -> Result<(), StorageError> {
        let mut reader = node.spilling(Recovery::new(replica, node.store.stored()), limits);
        self.replay_into(&mut reader);
        let (recovery, has_bodies) = reader.finish();
        recovery.finish();
        has_bodies
    }

    pub(super) fn replay_into(self, state: &mut impl Replay) {
        if !self.parts.is_empty() {
            self.parts.iter().for_each(|part| state.part(part).expect("what was written"));
            state.parts_end().expect("all parts");
        }
        self.records.into_iter().for_each(|record| state.record(record));
    }
}

/// A state that counts what it is made of.
struct Counted {
    state: Spilling<Snapshot, SimDisk>,
    records: usize,
    /// A planted bug: every entry in the log counts as delivered.
    hasty: bool,
}

impl Replay for Counted {
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        self.state.part(part)
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        self.state.parts_end()
    }

    fn record(&mut self, record: Record) {
        self.records += 1;
        let last = match &record {
            Record::Append(entry) if self.hasty => Some(entry.seq),
            _ => None,
        };
        self.state.record(record);
        last.into_iter().for_each(|last| self.state.record(Record::Delivered(last)));
    }
}

impl Fold for Counted {
    fn encode(&self, each: &mut dyn FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        self.state.encode(each)
    }
}

impl Node {
    fn spilling<S: LooseBodies>(&self, state: S, limits: SpillLimits) -> Spilling<S, SimDisk> {
        Spilling::new(state, self.store.files.clone(), self.disk.bodies(), limits)
    }

    /// Records the snapshot with which this incarnation began, and checks that the records before it result in it.
    pub(super) fn began_with(
        &mut self,
        snapshot: Option<u64>,
        held: &Held,
        empty: impl Fn() -> Snapshot,
    ) {
        self.snapshot = snapshot.unwrap_or(0);
        self.snapshot_wanted = self.snapshot;
        (self.snapshot_busy, self.snapshot_asked) = (false, None);
        (self.images, self.appended, self.cut) = ([None, None], None, None);
        let past = self.snapshots[&self.snapshot];
        if snapshot.is_some() {
            // The bodies that were in no file come last. The checks of bodies judge those.
            let state = self.log.fold(past, || empty().beside(Stored::by(|_| true)));
            let expected = parts(&state);
            let has_bodies = state.state().queues().bodies().last() > 0;
            let found =
                held.parts.iter().take(if has_bodies { expected.len() } else { usize::MAX });
            assert!(found.eq(&expected), "a snapshot is what it stands for");
        }
        self.log.recovered(past, &held.records);
    }
}

impl Node {
    /// The parts that executing the `past` records before a cut gives.
    fn parts_before(&self, cut: &Cut, past: usize, empty: impl Fn() -> Snapshot) -> Vec<Vec<u8>> {
        let empty = || empty().beside(Stored::by(|_| true));
        if self.is_distrusted() {
            return parts(&self.log.fold(past, empty));
        }
        // This is quicker, since it begins at the last snapshot.
        let mut state = empty();
        cut.read_before(&self.disk.copy(), &mut state).expect("a sound log");
        parts(&state)
    }

    /// The image for a snapshot before segment `below`, if it is of use. Also the parts that executing the log gives instead.
    fn image_for_snapshot(
        &mut self,
        index: usize,
        below: u64,
        empty: impl Fn() -> Snapshot,
    ) -> Option<(Image, Vec<Vec<u8>>)> {
        let image = self.images[1].take().filter(|_| !self.is_distrusted())?;
        let on_copy_of_disk = |mut state: Snapshot| {
            let made = make_snapshot(&mut self.disk.durable(), index as u64, below, &mut state);
            (made.is_ok() && state.is_whole()).then_some(state)
        };
        // The image can be from before the last snapshot, or from after that segment.
        on_copy_of_disk(empty().with_image(Some(image.clone())))?;
        let executed = on_copy_of_disk(empty().beside(Stored::by(|_| true)))?;
        Some((image.if_useful(true)?, parts(&executed)))
    }
}

/// Writes an image as the runtime does, with or without a check of the files that it replaces. Also gives the state for the sweep.
fn write_at_cut(
    disk: &mut SimDisk,
    (cut, image): (&Cut, &Image),
    (empty, stored): (Snapshot, Stored),
    checks: bool,
) -> (Result<Made, StorageError>, Snapshot) {
    let mut state = image.to_snapshot(stored.clone());
    let checked = if checks { cut.read_before(disk, &mut |_: Record| {}) } else { Ok(()) };
    let mut made = checked.and_then(|()| cut.write_snapshot(disk, &state));
    if matches!(made, Ok(Made::Full)) {
        state = empty.beside(stored).with_image(Some(image.clone()));
        made = cut.read_before(disk, &mut state).and(made);
    }
    (made, state)
}

fn parts(state: &Snapshot) -> Vec<Vec<u8>> {
    let mut parts = Vec::new();
    let mut each = |part: &[u8]| {
        parts.push(part.to_vec());
        Ok(())
    };
    state.encode(&mut each).expect("nothing fails here");
    parts
}

impl World {
    /// Makes states of no records.
    pub(super) fn empty_state(&self) -> impl Fn() -> Snapshot + use<> {
        let (limits, planted) = (self.options.limits, self.planted);
        move || Snapshot::new(limits, planted)
    }

    /// How many bodies a replica holds in memory while it reads its log.
    pub(super) fn spill_limits(&self, index: usize) -> SpillLimits {
        let mut config = Config::new(ReplicaId(0), 1).expect("one replica is a cluster");
        config.memory = self.options.keeping.memory[index];
        config.loose_bytes = self.options.keeping.loose_bytes;
        SpillLimits::of_start(&config)
    }

    /// The runtime asks for an image, and cuts the log behind it. Here the log is cut after a sync, so the image is made ahead.
    pub(super) fn keep_image_for_cut(&mut self, index: usize) {
        let (is_sound, node) = (!self.is_tainted(index), &mut self.nodes[index]);
        let is_long = |storage: &Storage<_>| storage.uncovered() >= 4 * self.options.segment;
        let may_follow =
            node.snapshot_asked.is_some() || node.storage.as_ref().is_some_and(is_long);
        let replica =
            node.replica.as_ref().filter(|_| is_sound && may_follow && !node.snapshot_busy);
        node.appended = replica.and_then(Replica::image).map(|image| (image, node.log.len()));
    }

    /// Begins a snapshot if one is due: a little later, as another thread would.
    pub(super) fn watch_snapshots(&mut self, index: usize) {
        let (_, free) = self.room(index);
        let node = &mut self.nodes[index];
        let Some(storage) = node.storage.as_mut().filter(|_| !node.snapshot_busy) else {
            return;
        };
        // The runtime's thread takes the request behind the records before it, unless they wait for space.
        let written = node.log.len() - node.unwritten.len();
        let is_asked = node.snapshot_asked.is_some_and(|after| after <= written || node.full)
            && node.replacement.is_none();
        let due = match is_asked.then(|| storage.end_segment()) {
            Some(Ok(Append::Written)) => Some(storage.segment()),
            Some(Ok(Append::Full)) | None => storage.snapshot_due_with(free),
            Some(Err(_)) => return self.disk_failed(index),
        };
        let Some(below) = due.filter(|below| *below > node.snapshot_wanted) else {
            return;
        };
        (node.snapshot_busy, node.snapshot_asked) =
            (true, node.snapshot_asked.filter(|_| !is_asked));
        node.snapshot_wanted = below;
        node.images[1] = node.images[0].take();
        let appended = node.appended.take().filter(|_| node.replacement.is_none());
        node.cut = appended.and_then(|(image, past)| {
            Some((storage.cut_at(image.end())?, image.if_useful(true)?, past))
        });
        let incarnation = node.incarnation.0;
        let at = self.now + self.random.below(200 * MILLISECOND);
        self.schedule(at, Happening::Snapshot { node: index, incarnation, below });
    }

    /// After how many disk operations a crash interrupts an atomic write, if one does.
    pub(super) fn cut_short(&mut self) -> Option<u64> {
        let crash = self.may_cut_short() && self.random.per_mille(200);
        crash.then(|| self.random.below(20))
    }

    /// Whether unplanned crashes can happen now.
    pub(super) fn may_cut_short(&self) -> bool {
        let faults = !self.calm && self.healed_at.is_none() && !self.options.others_must_remember();
        faults && !self.is_scripted && !self.only_planned_crashes
    }

    /// For a run that measures something else than a restart.
    pub(crate) fn with_only_planned_crashes(mut self) -> Self {
        self.only_planned_crashes = true;
        self
    }

    /// A snapshot is made, unless a crash cuts it short.
    pub(super) fn make_snapshot(&mut self, index: usize, incarnation: u64, below: u64) {
        let crash = self.cut_short();
        let (empty, limits) = (self.empty_state(), self.spill_limits(index).beside_replica());
        let node = &mut self.nodes[index];
        if node.storage.is_none() || node.incarnation.0 != incarnation {
            return;
        }
        if !node.snapshot_busy || node.snapshot_wanted != below {
            // The log was replaced meanwhile.
            return;
        }
        node.snapshot_busy = false;
        // The runtime reads the log only if its disk is full or bodies are lost. That path needs more runs than those give it.
        let cut = node.cut.take().filter(|_| !below.is_multiple_of(3));
        let (image, executed) = match &cut {
            Some((cut, _, past)) => (None, Some(node.parts_before(cut, *past, &empty))),
            None => node.image_for_snapshot(index, below, &empty).unzip(),
        };
        if let Some(operations) = crash {
            node.disk.fail_after(operations);
        }
        let hasty = self.planted == Some(PlantedBug::SnapshotPastDelivered);
        let mut stored = node.store.stored();
        if self.planted == Some(PlantedBug::SnapshotBeforeBodies) {
            let (files, writing) = (node.store.files.clone(), node.store.writing.clone());
            stored = Stored::by(move |stub| files.has(stub) || writing.contains(&stub));
        }
        let mut disk = node.disk.clone();
        let ((made, state), past) = if let Some((cut, image, past)) = &cut {
            let checks = below.is_multiple_of(2);
            (write_at_cut(&mut disk, (cut, image), (empty(), stored), checks), *past)
        } else {
            let state = node.spilling(empty().beside(stored).with_image(image), limits);
            let mut fold = Counted { state, records: 0, hasty };
            let made = make_snapshot(&mut disk, index as u64, below, &mut fold);
            ((made, fold.state.finish().0), node.snapshots[&node.snapshot] + fold.records)
        };
        node.snapshots.insert(below, past);
        let is_written = matches!(made, Ok(Made::Snapshot { .. }));
        match made {
            Ok(Made::Snapshot { segment, bytes }) => {
                node.storage.as_mut().expect("it runs").snapshot_made(segment, bytes);
                node.snapshot = segment;
                self.probes.hit("snapshot_made");
                if let Some((_, image, _)) = &cut {
                    let has_undelivered = image.end().delivered < image.end().last.1;
                    self.probes.add("snapshot_at_cut_with_undelivered", has_undelivered.into());
                    self.probes.add("snapshot_at_cut_over_damage", node.is_distrusted().into());
                }
                if let Some(executed) = executed {
                    self.probes.hit(if cut.is_some() {
                        "snapshot_at_cut"
                    } else {
                        "snapshot_of_image"
                    });
                    // Loose bodies come last. The checks of bodies judge those.
                    assert!(
                        parts(&state).starts_with(&executed),
                        "r{index}: an image is what the log gives"
                    );
                }
            }
            Ok(Made::Full) => self.probes.hit("snapshot_without_room"),
            Err(error @ StorageError::Failed { .. }) => {
                assert!(!self.calm, "r{index} makes a snapshot and finds that {error}");
                self.probes.hit("snapshot_cut_short");
                return self.disk_failed(index);
            }
            Err(StorageError::Damaged { .. }) if self.nodes[index].is_distrusted() => {
                self.probes.hit("snapshot_of_damage");
                self.nodes[index].inbox.push(Event::LogUnreadable);
                return self.wake_soon(index);
            }
            Err(error) => panic!("r{index} makes a snapshot and finds that {error}"),
        }
        if crash.is_some() {
            self.nodes[index].disk.work();
        }
        let (delivered, digest) = (state.delivered_through().0, state.state().queues().digest());
        self.ledger.check_state(index, delivered, digest);
        if (self.options.flows || self.options.handlers) && is_written {
            let probes = ["snapshot_during_cancel", "snapshot_during_retry"];
            cascades(state.state().queues(), probes).for_each(|it| self.probes.hit(it));
        }
        self.check_bodies_after(index, "a snapshot");
        self.begin_sweeping(index, state, is_written);
    }
}
