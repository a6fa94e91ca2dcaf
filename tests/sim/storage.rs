//! Storage alone on a disk that loses what was not synced: whatever a crash leaves, what was synced is read back, and
//! nothing that was not written.

use ftqueue::testing::{
    Append, Body, Disk, DiskState, Entry, Fold, Incarnation, IntegerOp, InternalOp, Level,
    LocalSeq, LogMarks, Made, Member, MessageName, Operation, Record, Replay as _, ReplicaId,
    Salvage as _, Seq, Snapshot, Storage, StorageError, ViewNumber, make_snapshot,
};

use crate::disk::SimDisk;
use crate::random::Random;

const OWNER: u64 = 7;
const SEGMENT: u64 = 4_000;

/// Records as a replica writes them.
struct Writer {
    last: u64,
    delivered: u64,
    round: u64,
}

impl Writer {
    fn next(&mut self, random: &mut Random) -> Record {
        let view = ViewNumber { round: self.round, proposer: ReplicaId(1) };
        match random.below(20) {
            _ if self.round == 0 => {
                self.round = 1;
                Record::Promise(ViewNumber { round: 1, proposer: ReplicaId(1) })
            }
            0 => {
                self.round += 1;
                Record::Promise(ViewNumber { round: self.round, proposer: ReplicaId(1) })
            }
            1 => {
                self.last = random.between(self.delivered, self.last);
                Record::Drop { after: Seq(self.last) }
            }
            2..5 => {
                self.delivered = random.between(self.delivered, self.last);
                Record::Delivered(Seq(self.delivered))
            }
            _ => {
                self.last += 1;
                let length = 1 + random.below(300) as usize;
                // Operations that can be read, and are about so long.
                let queue = random.below(255) as i64;
                let operation = Operation::new(IntegerOp::Size { queue }, None);
                let mut payload = Vec::new();
                while payload.is_empty() || payload.len() < length {
                    operation.encode(&mut payload);
                }
                let payload = payload.into();
                let origin = ReplicaId(random.below(3) as u8);
                let (incarnation, local) = (Incarnation(5), LocalSeq(self.last));
                let name = MessageName { origin, incarnation, local };
                let body = if random.per_mille(50) {
                    Body::View(vec![Member { id: origin, incarnation }], None)
                } else {
                    Body::Message { name, payload }
                };
                Record::Append(Entry { seq: Seq(self.last), view, body })
            }
        }
    }

    /// Goes on from what was read.
    fn at(records: &[Record]) -> Self {
        let mut writer = Self { last: 0, delivered: 0, round: 0 };
        for record in records {
            match record {
                Record::Append(entry) => writer.last = entry.seq.0,
                Record::Drop { after } => writer.last = after.0,
                Record::Promise(view) => writer.round = view.round,
                Record::Delivered(through) => writer.delivered = through.0,
                _ => {}
            }
        }
        writer
    }
}

fn open(disk: &SimDisk) -> Result<(Storage<SimDisk>, Snapshot), StorageError> {
    let mut state = Snapshot::default();
    let (storage, _) = Storage::open(disk.clone(), OWNER, SEGMENT, &mut state)?;
    Ok((storage, state))
}

/// Makes a snapshot of all complete segments. None if there is nothing new.
fn snapshot(storage: &mut Storage<SimDisk>, disk: &SimDisk) -> Result<Option<Made>, StorageError> {
    let name = format!("snapshot-{:020}", storage.segment());
    if storage.segment() == 1 || disk.list().unwrap().contains(&name) {
        return Ok(None);
    }
    let mut state = Snapshot::default();
    let made = make_snapshot(&mut disk.clone(), OWNER, storage.segment(), &mut state)?;
    if let Made::Snapshot { segment, bytes } = made {
        storage.snapshot_made(segment, bytes);
    }
    Ok(Some(made))
}

/// All that there is to a state.
fn parts(state: &Snapshot) -> Vec<Vec<u8>> {
    let mut parts = Vec::new();
    let mut each = |part: &[u8]| {
        parts.push(part.to_vec());
        Ok(())
    };
    state.encode(&mut each).unwrap();
    parts
}

/// How many of these records result in this state, given a lower bound.
fn coming_to(state: &Snapshot, records: &[Record], least: usize) -> Option<usize> {
    let wanted = parts(state);
    let mut present = Snapshot::default();
    records.iter().take(least).for_each(|record| present.record(record.clone()));
    let mut rest = records.iter().skip(least);
    let mut count = least;
    while parts(&present) != wanted {
        present.record(rest.next()?.clone());
        count += 1;
    }
    Some(count)
}

/// Incarnations write, sync and crash: at any operation of the disk, during recovery too, and while the disk is full.
#[test]
fn what_was_synced_is_read_back_after_any_crash() {
    let mut seen = Seen::default();
    for seed in 1..=4_000 {
        let mut random = Random::new(seed);
        let disk = SimDisk::default();
        disk.find_out_at_sync(random.per_mille(500));
        let (mut written, mut synced) = (Vec::new(), 0);
        for _ in 0..random.between(2, 6) {
            for _ in 0..random.below(3) {
                // A recovery that is cut short.
                disk.fail_after(random.below(8));
                match open(&disk) {
                    Ok(_) => {}
                    Err(StorageError::Failed { .. }) => seen.recoveries_cut_short += 1,
                    Err(error) => panic!("seed {seed}: in recovery: {error}"),
                }
                end(&disk, &mut random);
            }
            let (storage, state) =
                open(&disk).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            let count = coming_to(&state, &written, synced);
            let count = count.unwrap_or_else(|| panic!("seed {seed}: {state:?}"));
            seen.lost += written.len() - count;
            written.truncate(count);
            synced = written.len();
            synced = live(storage, &disk, &mut written, synced, &mut random, &mut seen);
            disk.limit(None);
            end(&disk, &mut random);
        }
    }
    println!("{seen:?}");
    let Seen { lost, full, full_at_sync, .. } = seen;
    assert!(lost > 100 && full > 100 && full_at_sync > 100, "{seen:?}");
    let Seen { recoveries_cut_short, snapshots, snapshots_cut_short, no_space, .. } = seen;
    assert!(recoveries_cut_short > 100, "{seen:?}");
    assert!(snapshots > 100 && snapshots_cut_short > 100 && no_space > 20, "{seen:?}");
}

/// What happened to the incarnations.
#[derive(Default, Debug)]
struct Seen {
    lost: usize,
    full: usize,
    full_at_sync: usize,
    recoveries_cut_short: usize,
    snapshots: usize,
    snapshots_cut_short: usize,
    /// For a snapshot.
    no_space: usize,
}

/// A process ends, mostly with the power.
fn end(disk: &SimDisk, random: &mut Random) {
    disk.work();
    if random.per_mille(800) {
        disk.crash(random);
    }
}

/// One incarnation: writes and syncs until it ends or the disk fails. What a failed write left may be read too. Returns how many
/// records are certainly durable.
fn live(
    mut storage: Storage<SimDisk>,
    disk: &SimDisk,
    written: &mut Vec<Record>,
    mut synced: usize,
    random: &mut Random,
    seen: &mut Seen,
) -> usize {
    let mut writer = Writer::at(written);
    if random.per_mille(500) {
        disk.fail_after(random.below(40));
    }
    let mut waiting = Vec::new();
    for _ in 0..random.below(14) {
        if random.per_mille(150) {
            disk.limit(Some(random.below(500)));
        } else if random.per_mille(500) {
            disk.limit(None);
        }
        waiting.extend((0..random.between(1, 6)).map(|_| writer.next(random)));
        match storage.append(&waiting) {
            Ok(Append::Written) => written.append(&mut waiting),
            Ok(Append::Full) => seen.full += 1,
            Err(_) => break,
        }
        if random.per_mille(800) {
            match storage.sync() {
                Ok(Append::Written) => synced = written.len(),
                Ok(Append::Full) => {
                    seen.full_at_sync += 1;
                    continue;
                }
                Err(_) => break,
            }
            if random.per_mille(300) {
                match snapshot(&mut storage, disk) {
                    Ok(None) => {}
                    Ok(Some(Made::Snapshot { .. })) => seen.snapshots += 1,
                    Ok(Some(Made::Full)) => seen.no_space += 1,
                    Err(StorageError::Failed { .. }) => {
                        seen.snapshots_cut_short += 1;
                        break;
                    }
                    Err(error) => panic!("a snapshot finds {error}"),
                }
            }
        }
    }
    written.append(&mut waiting);
    synced
}

/// Some file systems accept a write, and report a full disk only at the sync. By then the data is gone. It is written again once
/// there is space, before all that follows. Nothing is reported as durable meanwhile.
#[test]
fn what_finds_no_room_at_the_sync_is_written_again() {
    for seed in 1..=300 {
        let mut random = Random::new(seed);
        let disk = SimDisk::default();
        disk.find_out_at_sync(true);
        let (mut storage, _) = open(&disk).unwrap();
        let mut writer = Writer::at(&[]);
        let mut batch = || (0..6).map(|_| writer.next(&mut random)).collect::<Vec<_>>();
        let (first, second, third) = (batch(), batch(), batch());
        assert_eq!(storage.append(&first).unwrap(), Append::Written);
        assert_eq!(storage.sync().unwrap(), Append::Written);
        disk.limit(Some(0));
        assert_eq!(storage.append(&second).unwrap(), Append::Written);
        assert_eq!(storage.sync().unwrap(), Append::Full);
        assert_eq!(storage.sync().unwrap(), Append::Full, "there still is no room");
        assert_eq!(storage.append(&third).unwrap(), Append::Full);
        disk.limit(None);
        assert_eq!(storage.append(&third).unwrap(), Append::Written);
        assert_eq!(storage.sync().unwrap(), Append::Written);
        drop(storage);
        disk.crash(&mut random);
        let (_, state) = open(&disk).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        let written = [first, second, third].concat();
        assert_eq!(coming_to(&state, &written, written.len()), Some(written.len()), "seed {seed}");
    }
}

/// The disk is full while the next segment begins, and the power fails later. What was undone must not come back and turn a torn
/// tail into damage.
#[test]
fn a_segment_that_found_no_room_stays_away() {
    for seed in 1..=300 {
        let mut random = Random::new(seed);
        let disk = SimDisk::default();
        let (mut storage, _) = open(&disk).unwrap();
        let mut writer = Writer::at(&[]);
        let mut write = |storage: &mut Storage<SimDisk>, random: &mut Random| {
            let batch: Vec<_> = (0..4).map(|_| writer.next(random)).collect();
            assert_eq!(storage.append(&batch).unwrap(), Append::Written);
        };
        let first = disk.list().unwrap().remove(0);
        loop {
            write(&mut storage, &mut random);
            if disk.read(&first).unwrap().len() as u64 >= SEGMENT {
                break;
            }
            assert_eq!(storage.sync().unwrap(), Append::Written);
        }
        disk.limit(Some(30));
        assert_eq!(storage.sync().unwrap(), Append::Written);
        assert_eq!(disk.list().unwrap().len(), 1, "there was no room for a second segment");
        disk.limit(None);
        write(&mut storage, &mut random);
        disk.crash(&mut random);
        open(&disk).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
    }
}

/// Writes records, and ends the segment. Gives them, their result, and how far they have come.
fn fill(storage: &mut Storage<SimDisk>, random: &mut Random) -> (Vec<Record>, Snapshot, LogMarks) {
    let (mut writer, mut state) = (Writer::at(&[]), Snapshot::default());
    let records: Vec<_> = (0..60).map(|_| writer.next(random)).collect();
    records.iter().for_each(|record| state.record(record.clone()));
    assert_eq!(storage.append(&records).unwrap(), Append::Written);
    assert_eq!(storage.end_segment().unwrap(), Append::Written);
    let end = LogMarks {
        promised: ViewNumber { round: writer.round, proposer: ReplicaId(1) },
        delivered: Seq(writer.delivered),
        last: state.end(),
        // No record has formatted it.
        disk: DiskState::Lost,
    };
    (records, state, end)
}

/// An image of another moment could lack a promise or an entry that was acked.
#[test]
fn the_log_is_cut_only_for_an_image_of_its_end() {
    let (mut storage, _) = open(&SimDisk::default()).unwrap();
    let (.., end) = fill(&mut storage, &mut Random::new(1));
    assert!(storage.cut_at(end).is_some());
    for other in [
        LogMarks { promised: ViewNumber::NONE, ..end },
        LogMarks { delivered: Seq(end.delivered.0 + 1), ..end },
        LogMarks { last: (end.last.0, Seq(end.last.1.0 - 1)), ..end },
        LogMarks { last: (ViewNumber::NONE, end.last.1), ..end },
        LogMarks { disk: DiskState::Sound, ..end },
    ] {
        assert!(storage.cut_at(other).is_none(), "{other:?}");
    }
    assert_eq!(storage.append(&[Record::Delivered(end.delivered)]).unwrap(), Append::Written);
    assert!(storage.cut_at(end).is_none(), "the next segment has begun");
    assert_eq!(storage.append(&[Record::Promise(end.promised)]).unwrap(), Append::Written);
    assert_eq!(storage.end_segment().unwrap(), Append::Written);
    assert!(storage.cut_at(end).is_none(), "a record breaks a rule");
}

/// Damage before a cut is found by a check, and gone with the snapshot. Behind it, a torn tail still differs from damage.
#[test]
fn a_snapshot_at_a_cut_needs_no_earlier_file() {
    let mut torn = 0;
    for seed in 1..=100 {
        let (disk, mut random) = (SimDisk::default(), Random::new(seed));
        let (mut storage, _) = open(&disk).unwrap();
        let (mut records, state, end) = fill(&mut storage, &mut random);
        let cut = storage.cut_at(end).unwrap();
        assert!(disk.zero(&disk.list().unwrap()[0], 1));
        let checked = cut.read_before(&disk, &mut |_: Record| {});
        assert!(matches!(checked, Err(StorageError::Damaged { .. })), "seed {seed}");
        assert_ne!(cut.write_snapshot(&mut disk.clone(), &state).unwrap(), Made::Full);

        let (mut writer, synced) = (Writer::at(&records), records.len());
        records.extend((0..8).map(|_| writer.next(&mut random)));
        assert_eq!(storage.append(&records[synced..]).unwrap(), Append::Written);
        disk.crash(&mut random);
        let (_, read) = open(&disk).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        torn += usize::from(coming_to(&read, &records, synced).unwrap() < records.len());
        disk.flip(&mut random).unwrap();
        assert!(matches!(open(&disk), Err(StorageError::Damaged { .. })), "seed {seed}");
    }
    assert!(torn > 10, "{torn} tails were torn");
}

/// A sector that became zero among those that were synced is found, wherever it is.
#[test]
fn a_lost_sector_is_found() {
    let mut found = 0;
    for seed in 1..=300 {
        let mut random = Random::new(seed);
        let disk = SimDisk::default();
        let (mut storage, _) = open(&disk).unwrap();
        let mut writer = Writer::at(&[]);
        for _ in 0..random.between(20, 60) {
            let batch: Vec<_> =
                (0..random.between(1, 6)).map(|_| writer.next(&mut random)).collect();
            assert_eq!(storage.append(&batch).unwrap(), Append::Written);
            assert_eq!(storage.sync().unwrap(), Append::Written);
        }
        if random.per_mille(500) {
            snapshot(&mut storage, &disk).unwrap();
        }
        drop(storage);
        let names = disk.list().unwrap();
        let name = &names[random.below(names.len() as u64) as usize];
        let sectors = disk.read(name).unwrap().len() / 512;
        // The last batch may lack a sector: nothing after it says that it was durable.
        let sector = random.below((sectors as u64).saturating_sub(4).max(1)) as usize;
        if sectors < 5 || !disk.zero(name, sector) {
            continue;
        }
        match open(&disk) {
            Err(StorageError::Damaged { .. }) => found += 1,
            Err(error) => panic!("seed {seed}: {error}"),
            Ok(_) => panic!("seed {seed}: sector {sector} of {name} is not missed"),
        }
    }
    assert!(found > 100, "{found} were found");
}

/// A flipped bit in synced data is found, wherever it is. Only what was written is ever read.
#[test]
fn a_changed_bit_is_found() {
    let mut found = 0;
    for seed in 1..=3_000 {
        let mut random = Random::new(seed);
        let disk = SimDisk::default();
        let (mut storage, _) = open(&disk).unwrap();
        let mut writer = Writer::at(&[]);
        let mut written = Vec::new();
        for _ in 0..random.between(1, 12) {
            let batch: Vec<_> =
                (0..random.between(1, 6)).map(|_| writer.next(&mut random)).collect();
            assert_eq!(storage.append(&batch).unwrap(), Append::Written);
            assert_eq!(storage.sync().unwrap(), Append::Written);
            written.extend(batch);
        }
        if random.per_mille(500) {
            snapshot(&mut storage, &disk).unwrap();
        }
        drop(storage);
        let Some((name, place)) = disk.flip(&mut random) else {
            continue;
        };
        match open(&disk) {
            Err(StorageError::Damaged { .. }) => found += 1,
            Err(error) => panic!("seed {seed}: {error}"),
            Ok((_, state)) => {
                let read = coming_to(&state, &written, 0);
                panic!("seed {seed}: {name} at {place}: {read:?} of {}", written.len());
            }
        }
    }
    assert!(found > 2_000, "{found} were found");
}

/// Whichever step the power fails at, the log opens. It has the operation that raises the level only in a segment of the new
/// format, which the release before refuses.
#[test]
fn a_crash_while_the_format_rises_leaves_the_old_one_or_the_new() {
    let before = Operation::new(IntegerOp::Create { label: 1 }, None);
    assert_eq!(formats_after_crashes(before, Level::V0_3), [(3, 2), (4, 2), (4, 3)]);
    let before = Operation::new(InternalOp::Raise { level: Level::V0_3 }, None);
    assert_eq!(formats_after_crashes(before, Level::V0_4), [(4, 2), (5, 2), (5, 3)]);
    let before = Operation::new(InternalOp::Raise { level: Level::V0_4 }, None);
    assert_eq!(formats_after_crashes(before, Level::V0_5), [(5, 2), (6, 2), (6, 3)]);
    let before = Operation::new(InternalOp::Raise { level: Level::V0_6 }, None);
    assert_eq!(formats_after_crashes(before, Level::V0_7), [(7, 2), (8, 2), (8, 3)]);
}

/// The newest format and the number of records, for each outcome.
fn formats_after_crashes(before: Operation, level: Level) -> Vec<(u8, usize)> {
    let view = ViewNumber { round: 1, proposer: ReplicaId(1) };
    let entry = |seq, operation: Operation| {
        let mut payload = Vec::new();
        operation.encode(&mut payload);
        let name =
            MessageName { origin: ReplicaId(1), incarnation: Incarnation(5), local: LocalSeq(seq) };
        Record::Append(Entry {
            seq: Seq(seq),
            view,
            body: Body::Message { name, payload: payload.into() },
        })
    };
    let records = [
        Record::Promise(view),
        entry(1, before),
        entry(2, Operation::new(InternalOp::Raise { level }, None)),
    ];
    let mut outcomes = std::collections::BTreeSet::new();
    for seed in 0..200 {
        let disk = SimDisk::with(None);
        let (mut storage, _) = open(&disk).unwrap();
        let mut write = |records| storage.append(records).and_then(|_| storage.sync()).is_ok();
        assert!(write(&records[..2]));
        disk.fail_after(seed % 10);
        let is_durable = write(&records[2..]);
        disk.work();
        disk.crash(&mut Random::new(seed));

        let mut read = Vec::new();
        Storage::open(disk.clone(), OWNER, SEGMENT, &mut |record| read.push(record)).unwrap();
        assert!(read == records || !is_durable && read == records[..2], "seed {seed}");
        let formats = disk.list().unwrap().into_iter().map(|name| disk.read(&name).unwrap()[7]);
        outcomes.insert((formats.max().unwrap(), read.len()));
    }
    Vec::from_iter(outcomes)
}

/// A long segment is read a part at a time, and batches lie across the parts.
#[test]
fn a_long_segment_is_read_whole_and_a_tear_is_told_from_damage() {
    let (disk, mut random) = (SimDisk::with(None), Random::new(1));
    let read = |disk: &SimDisk| {
        let mut records = Vec::new();
        let opened =
            Storage::open(disk.clone(), OWNER, u64::MAX, &mut |record| records.push(record));
        opened.map(|(storage, _)| (storage, records))
    };
    let (mut storage, mut written) = read(&disk).unwrap();
    let mut writer = Writer::at(&[]);
    for count in [3_000, 1, 12_000, 4_000, 5_000, 100] {
        let batch: Vec<_> = (0..count).map(|_| writer.next(&mut random)).collect();
        assert_eq!(storage.append(&batch).and_then(|_| storage.sync()).unwrap(), Append::Written);
        written.extend(batch);
    }
    assert!(read(&disk).unwrap().1 == written);

    let name = disk.list().unwrap().remove(0);
    let sectors = disk.length(&name).unwrap() as usize / 512;
    assert!(sectors > 2 * 2_048);
    assert!(disk.zero(&name, sectors - 2));
    assert!(read(&disk).unwrap().1 == written[..written.len() - 100]);
    assert!(disk.zero(&name, 2_048));
    std::assert_matches!(read(&disk), Err(StorageError::Damaged { .. }));
}
