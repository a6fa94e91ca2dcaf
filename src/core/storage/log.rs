//! The write-ahead log: all that a replica knows after a restart.

use std::collections::VecDeque;
use std::io;

use super::compact::Cut;
use super::disk::Disk;
use super::error::{Error, damaged, is_full};
use super::foreign::refuse_foreign;
use super::names::{AHEAD, DISTRUSTED, is_of_log, is_superseded, name_of, newest, snapshot_name};
use super::rules::Rules;
use super::scan::{Scan, scan};
use super::segment::{
    BATCH_HEADER_LEN, Check, Position, SEGMENT_HEADER_LEN, SegmentHeader, finish_batch,
};
use super::snapshot::{self, Made, SnapshotFile, leaves_superseded, remove_superseded};
use super::version::{FORMAT_BEFORE, format_for};
use crate::core::messages::entry::{
    DiskState, LogMarks, Record, Replacement, Replay, encode_record,
};

/// A new segment begins once the current one has reached this length, in bytes.
pub const SEGMENT_LENGTH: u64 = 64 << 20;
/// A snapshot is due once the finished segments add up to this many segment lengths, or to the length of the last snapshot
/// if that is more.
pub(crate) const SEGMENTS_PER_SNAPSHOT: u64 = 4;
/// A disk is short of space if fewer than this many segments still fit.
const SEGMENTS_FREE: u64 = 2;
/// The most bytes of one batch's records.
const MAX_BATCH: usize = 16 << 20;

/// How much memory is kept for the next batches, in bytes. Fresh memory costs a page fault for each 4 KiB.
const KEPT_BUFFER: usize = 8 << 20;
/// The log leaves the page cache in steps of so many bytes. The kernel then reuses those pages, which costs less than new ones.
/// A step has whole pages, also huge ones.
const EVICTED: u64 = 2 << 20;

/// A replica's log on a disk. It must not be used after an error; [`Append::Full`] is not an error.
#[derive(Debug)]
pub struct Storage<D> {
    disk: D,
    owner: u64,
    segment_length: u64,
    /// The format of the segment that is appended to.
    format: u8,
    /// Where the next batch goes.
    end: Position,
    /// Everything before is durable.
    synced: Position,
    /// The bytes from there to the end.
    unsynced: Vec<u8>,
    /// Whether the file can differ from `unsynced` because the disk was full. Those bytes are then rewritten before anything
    /// else.
    incomplete: bool,
    chain: Check,
    /// The summary of all records. None if they break a rule: the next snapshot then reads them, and reports that as damage.
    rules: Option<Rules>,
    broken: bool,
    /// The newest snapshot.
    snapshot: Option<SnapshotFile>,
    /// The finished segments that follow it: number and length in bytes.
    whole: VecDeque<(u64, u64)>,
}

/// What recovery found.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Recovered {
    /// The snapshot, if there was one, named by the first segment that it does not cover.
    pub snapshot: Option<u64>,
    /// How many records there were after it.
    pub records: u64,
    /// How many bytes of a torn tail were cut.
    pub cut: u64,
    /// The disk's state.
    pub disk: DiskState,
}

/// The result of an append or a sync.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[must_use]
pub enum Append {
    /// After an append: the records are written, and will be durable with the next sync. After a sync: they are.
    Written,
    /// There is no space. After an append: nothing was written; the same records may be tried again. After a sync: what was
    /// appended is not durable yet, and storage writes it again with the next sync.
    Full,
}

impl<D: Disk> Storage<D> {
    /// Opens the log of `owner` (a hash of cluster and replica), making it if there is none, and hands the newest
    /// snapshot and every record after it to `each`, in order. A torn tail is cut. All that was handed out is durable when
    /// this returns.
    ///
    /// # Errors
    /// [`Error::Damaged`], [`Error::Foreign`], [`Error::Failed`].
    pub fn open(
        mut disk: D,
        owner: u64,
        segment_length: u64,
        each: &mut dyn Replay,
    ) -> Result<(Self, Recovered), Error> {
        refuse_foreign(&disk, owner)?;
        refuse_what_is_not_trusted(&disk)?;
        let scan = scan(&disk, Some(owner), each)?;
        let snapshot = scan.snapshot.map(|snapshot| snapshot.segment);
        let recovered =
            Recovered { snapshot, records: scan.records, cut: scan.torn, disk: scan.rules.disk };
        let (end, chain) = tidy(&mut disk, &scan)?;
        let mut whole = VecDeque::from(scan.segments);
        whole.pop_back();
        let mut storage = Self {
            disk,
            owner,
            segment_length,
            format: scan.format,
            end,
            synced: end,
            unsynced: Vec::new(),
            incomplete: false,
            chain,
            rules: Some(scan.rules),
            broken: false,
            snapshot: scan.snapshot,
            whole,
        };
        if storage.end.segment == 0 {
            storage.begin_segment(FORMAT_BEFORE)?;
        }
        Ok((storage, recovered))
    }

    /// Begins a log in a folder that has none.
    pub(super) fn begin(disk: D, owner: u64, segment_length: u64) -> Result<Self, Error> {
        let nowhere = Position { segment: 0, offset: 0 };
        let mut storage = Self {
            disk,
            owner,
            segment_length,
            format: FORMAT_BEFORE,
            end: nowhere,
            synced: nowhere,
            unsynced: Vec::new(),
            incomplete: false,
            chain: Check::default(),
            rules: Some(Rules::default()),
            broken: false,
            snapshot: None,
            whole: VecDeque::new(),
        };
        storage.begin_segment(FORMAT_BEFORE)?;
        Ok(storage)
    }

    /// Writes records, all or none, as a batch of their own.
    ///
    /// # Errors
    /// [`Error::Failed`]: the disk does not write.
    ///
    /// # Panics
    /// After an error.
    pub fn append(&mut self, records: &[Record]) -> Result<Append, Error> {
        assert!(!self.broken, "a disk that failed is not used again");
        if self.incomplete && self.sync()? == Append::Full {
            return Ok(Append::Full);
        }
        let levels = records.iter().filter_map(|record| match record {
            Record::Append(entry) => Some(entry.level_of_files()),
            _ => None,
        });
        if self.raise_format(format_for(levels.max().unwrap_or_default()))? == Append::Full {
            return Ok(Append::Full);
        }
        let before = self.unsynced.len();
        let chain = self.encode(records);
        let (name, bytes) = (name_of(self.end.segment), self.unsynced.split_at(before).1);
        match self.disk.write(&name, self.end.offset, bytes) {
            Ok(()) => {
                self.end.offset += bytes.len() as u64;
                self.chain = chain;
                self.rules = self.rules.take().and_then(|rules| rules.after(records));
                Ok(Append::Written)
            }
            Err(error) if is_full(&error) => {
                // Part of it may have been written, even to the disk, and no crash must leave a mixture of it and of later
                // writes. Try to truncate it now, since a snapshot may need the space.
                self.unsynced.truncate(before);
                self.incomplete = true;
                let (Append::Written | Append::Full) = self.sync()?;
                Ok(Append::Full)
            }
            Err(source) => Err(self.fail("writing", &name, source)),
        }
    }

    /// Encodes these records as batches at the end of `unsynced`. Returns the last batch's checksum.
    fn encode(&mut self, records: &[Record]) -> Check {
        let (mut records, mut chain) = (records.iter().peekable(), self.chain);
        while records.peek().is_some() {
            let begin = self.unsynced.len();
            self.unsynced.resize(begin + BATCH_HEADER_LEN, 0);
            while let Some(record) = records.next_if(|_| self.unsynced.len() - begin < MAX_BATCH) {
                encode_record(record, &mut self.unsynced);
            }
            let at = Position { offset: self.synced.offset + begin as u64, ..self.synced };
            chain = finish_batch(
                self.format,
                at,
                self.synced,
                chain,
                self.unsynced.split_at_mut(begin).1,
            );
        }
        chain
    }

    /// Begins a segment of this format, unless the current one has that or a newer one. The previous release can open the
    /// directory until that segment's header is durable, and refuses it from then on.
    fn raise_format(&mut self, format: u8) -> Result<Append, Error> {
        if self.format < format && self.sync()? == Append::Written {
            self.begin_segment(format)?;
        }
        Ok(if self.format >= format { Append::Written } else { Append::Full })
    }

    /// Makes all that was written durable. Some file systems, NFS among them, find out only here that there is no space.
    ///
    /// # Errors
    /// [`Error::Failed`]. A failed sync is never simply retried: the kernel may have dropped the pages that it could not
    /// write, and the next sync would not report that.
    ///
    /// # Panics
    /// After an error.
    pub fn sync(&mut self) -> Result<Append, Error> {
        assert!(!self.broken, "a disk that failed is not used again");
        if self.synced == self.end && !self.incomplete {
            return Ok(Append::Written);
        }
        let name = name_of(self.end.segment);
        let synced = if self.incomplete { self.write_again(&name) } else { self.disk.sync(&name) };
        match synced {
            Ok(()) => {}
            Err(error) if is_full(&error) => {
                self.incomplete = true;
                return Ok(Append::Full);
            }
            Err(source) => return Err(self.fail("syncing", &name, source)),
        }
        if self.end.offset / EVICTED > self.synced.offset / EVICTED {
            self.disk.evict(&name, self.end.offset / EVICTED * EVICTED);
        }
        self.synced = self.end;
        self.incomplete = false;
        self.unsynced.clear();
        self.unsynced.shrink_to(KEPT_BUFFER);
        if self.end.offset >= self.segment_length {
            self.begin_segment(self.format)?;
        }
        Ok(Append::Written)
    }

    /// Rewrites all unsynced bytes at their offset, and syncs them. Whatever the file seems to hold there cannot be trusted.
    fn write_again(&mut self, name: &str) -> io::Result<()> {
        self.disk.truncate(name, self.synced.offset)?;
        self.disk.write(name, self.synced.offset, &self.unsynced)?;
        self.disk.sync(name)
    }

    /// Creates the next segment, durably. All earlier writes must be durable. If the disk is full, the current segment
    /// continues.
    fn begin_segment(&mut self, format: u8) -> Result<(), Error> {
        assert_eq!(self.synced, self.end, "a segment begins when all before it is durable");
        let segment = self.end.segment + 1;
        let name = name_of(segment);
        let header =
            SegmentHeader { format, segment, owner: self.owner, chain: self.chain }.encode();
        let mut make = || {
            self.disk.create(&name)?;
            self.disk.write(&name, 0, &header)?;
            self.disk.sync(&name)?;
            self.disk.sync_names()
        };
        match make() {
            Ok(()) => {}
            Err(error) if is_full(&error) && self.end.segment > 0 => {
                let removed = self.disk.remove(&name);
                let gone = |error: io::Error| match error.kind() {
                    io::ErrorKind::NotFound => Ok(()),
                    _ => Err(error),
                };
                // The removal must be durable: if the segment came back, a torn tail before it would count as damage.
                return removed
                    .or_else(gone)
                    .and_then(|()| self.disk.sync_names())
                    .map_err(|source| self.fail("removing", &name, source));
            }
            Err(source) => return Err(self.fail("making", &name, source)),
        }
        if self.end.segment > 0 {
            self.whole.push_back((self.end.segment, self.end.offset));
        }
        self.format = format;
        self.end = Position { segment, offset: SEGMENT_HEADER_LEN as u64 };
        self.synced = self.end;
        Ok(())
    }

    /// Ends the segment early, so that a snapshot can cover all that was written. [`Append::Full`] if there is no space.
    ///
    /// # Errors
    /// [`Error::Failed`].
    pub fn end_segment(&mut self) -> Result<Append, Error> {
        let before = self.end.segment;
        if self.sync()? == Append::Written && self.end.segment == before {
            self.begin_segment(self.format)?;
        }
        Ok(if self.end.segment > before { Append::Written } else { Append::Full })
    }

    /// Whether there are finished segments, and they have all that was written.
    pub fn has_just_ended(&self) -> bool {
        !self.whole.is_empty() && self.end.offset == SEGMENT_HEADER_LEN as u64
    }

    /// The cut behind the finished segments, if they have all that was written and their records lead exactly to `end`.
    pub fn cut_at(&self, end: LogMarks) -> Option<Cut> {
        let rules = self.rules.clone().filter(|rules| rules.end() == end)?;
        self.has_just_ended().then(|| Cut { header: self.header(), rules })
    }

    /// The header of the segment that is appended to, while that has no batch.
    fn header(&self) -> SegmentHeader {
        let Self { format, owner, chain, .. } = *self;
        SegmentHeader { format, segment: self.end.segment, owner, chain }
    }

    /// The segment that is appended to. Those before it are finished.
    pub fn segment(&self) -> u64 {
        self.end.segment
    }

    /// The length of the segments that no snapshot covers, in bytes.
    pub fn uncovered(&self) -> u64 {
        self.whole.iter().map(|(_, length)| length).sum::<u64>() + self.end.offset
    }

    /// The length of all segments and snapshots, and the part of it that a snapshot in progress takes for the moment, in bytes.
    /// That is its unfinished file, and later the files that it has yet to remove.
    pub(crate) fn lengths(&self) -> (u64, u64) {
        let Ok(names) = self.disk.list() else {
            return (self.uncovered() + self.snapshot.map_or(0, |it| it.bytes), 0);
        };
        let sum = |counts: &dyn Fn(&str) -> bool| -> u64 {
            names.iter().filter(|it| counts(it)).filter_map(|it| self.disk.length(it).ok()).sum()
        };
        let first = newest(&names).unwrap_or(0);
        (sum(&is_of_log), sum(&|name| is_superseded(name, first)))
    }

    /// The length at which a new segment begins, in bytes.
    pub(crate) fn segment_length(&self) -> u64 {
        self.segment_length
    }

    /// If a snapshot is due, the segment to pass to [`super::make_snapshot`]. None if there is little to gain.
    pub fn snapshot_due(&self) -> Option<u64> {
        let whole: u64 = self.whole.iter().map(|(_, length)| length).sum();
        let least = SEGMENTS_PER_SNAPSHOT * self.segment_length;
        let least = least.max(self.snapshot.map_or(0, |snapshot| snapshot.bytes));
        (whole >= least).then_some(self.end.segment)
    }

    /// As [`Self::snapshot_due`], with `free` bytes left on the disk. If that is little, any finished segment is worth a
    /// snapshot. Otherwise a small disk would fill with garbage, and have no space for a snapshot either.
    pub fn snapshot_due_with(&self, free: u64) -> Option<u64> {
        let short = free < SEGMENTS_FREE * self.segment_length && !self.whole.is_empty();
        short.then_some(self.end.segment).or_else(|| self.snapshot_due())
    }

    /// Replaces the whole log, durably and atomically.
    ///
    /// # Errors
    /// [`Error::Failed`]. [`Append::Full`] if there is no space: the log is as it was.
    ///
    /// # Panics
    /// After an error.
    pub fn replace(&mut self, replacement: &Replacement) -> Result<Append, Error> {
        assert!(!self.broken, "a disk that failed is not used again");
        if self.sync()? == Append::Full
            || self.raise_format(format_for(replacement.level))? == Append::Full
        {
            return Ok(Append::Full);
        }
        let before = self.end.segment;
        if self.end.offset > SEGMENT_HEADER_LEN as u64
            || self.snapshot.is_some_and(|snapshot| snapshot.segment == before)
        {
            // The log continues in this segment, after the snapshot.
            self.begin_segment(self.format)?;
            if self.end.segment == before {
                return Ok(Append::Full);
            }
        }
        let (header, rules) = (self.header(), Rules::of(replacement));
        let mut encode =
            |each: &mut dyn FnMut(&[u8]) -> io::Result<()>| replacement.parts.encode(each);
        let made = snapshot::put(&mut self.disk, &header, &rules, &mut encode);
        match made {
            Ok(Made::Snapshot { segment, bytes }) => {
                self.snapshot_made(segment, bytes);
                self.rules = Some(rules);
                Ok(Append::Written)
            }
            Ok(Made::Full) => Ok(Append::Full),
            Err(error) => {
                self.broken = true;
                Err(error)
            }
        }
    }

    /// Notes that a snapshot of `bytes` now covers everything before `segment`.
    pub fn snapshot_made(&mut self, segment: u64, bytes: u64) {
        self.snapshot = Some(SnapshotFile { segment, bytes });
        self.whole.retain(|(number, _)| *number >= segment);
    }

    /// Records durably whether acks run ahead of the disk from now on. After [`Append::Full`] it can be retried.
    ///
    /// # Errors
    /// [`Error::Failed`].
    pub fn mark_ahead(&mut self, ahead: bool) -> Result<Append, Error> {
        let mut mark = || {
            match (runs_ahead(&self.disk)?, ahead) {
                (false, true) => self.disk.create(AHEAD)?,
                (true, false) => self.disk.remove(AHEAD)?,
                // Already done, perhaps by an earlier attempt.
                _ => {}
            }
            self.disk.sync_names()
        };
        match mark() {
            Ok(()) => Ok(Append::Written),
            Err(error) if is_full(&error) => Ok(Append::Full),
            Err(source) => Err(self.fail("marking by", AHEAD, source)),
        }
    }

    /// Checks that the segment which is appended to has not shrunk or vanished. The next append would hide that behind a hole.
    ///
    /// # Errors
    /// [`Error::Damaged`], [`Error::Failed`].
    pub fn check_last_length(&self) -> Result<(), Error> {
        let written = if self.incomplete { self.synced } else { self.end };
        self.check_length(&name_of(written.segment), written.offset)
    }

    /// The same for all files of the log. Do not call it while a snapshot is being made, since that removes files.
    ///
    /// # Errors
    /// [`Error::Damaged`], [`Error::Failed`].
    pub fn check_lengths(&self) -> Result<(), Error> {
        let snapshot = self.snapshot.map(|it| (snapshot_name(it.segment), it.bytes));
        let segments = self.whole.iter().map(|(number, length)| (name_of(*number), *length));
        segments.chain(snapshot).try_for_each(|(name, length)| self.check_length(&name, length))?;
        self.check_last_length()
    }

    fn check_length(&self, name: &str, written: u64) -> Result<(), Error> {
        let detail = match self.disk.length(name) {
            Ok(length) if length >= written => return Ok(()),
            Ok(length) => format!("it has shrunk from {written} to {length} bytes"),
            Err(error) if error.kind() == io::ErrorKind::NotFound => "it is gone".to_owned(),
            Err(error) => return Err(Error::of_reading(self.disk.path(name), error)),
        };
        Err(damaged(&self.disk.path(name), detail))
    }

    /// The disk.
    pub fn disk(&self) -> &D {
        &self.disk
    }

    pub(crate) fn disk_mut(&mut self) -> &mut D {
        &mut self.disk
    }

    fn fail(&mut self, doing: &'static str, name: &str, source: io::Error) -> Error {
        self.broken = true;
        Error::Failed { doing, path: self.disk.path(name), source }
    }
}

/// Whether acks run ahead of the disk, or did when the last incarnation ended.
///
/// # Errors
/// When the folder cannot be listed.
pub(crate) fn runs_ahead(disk: &impl Disk) -> io::Result<bool> {
    Ok(disk.list()?.iter().any(|name| name == AHEAD))
}

/// The disk's state according to its log. Unlike [`Storage::open`], which truncates a torn tail, it changes nothing.
///
/// # Errors
/// As [`Storage::open`].
pub(super) fn state_of(disk: &impl Disk, owner: u64) -> Result<DiskState, Error> {
    refuse_foreign(disk, owner)?;
    refuse_what_is_not_trusted(disk)?;
    Ok(scan(disk, Some(owner), &mut |_: Record| {})?.rules.disk)
}

/// Fails if a marker file says that the log may be incomplete.
fn refuse_what_is_not_trusted(disk: &impl Disk) -> Result<(), Error> {
    let path = disk.path("");
    let names = disk.list().map_err(|source| Error::Failed { doing: "listing", path, source })?;
    let has = |marker: &str| names.iter().any(|name| name == marker);
    let refuse = |marker: &str, detail: &str| {
        Err(Error::Damaged { path: disk.path(marker), detail: detail.to_owned() })
    };
    if has(AHEAD) {
        return refuse(
            AHEAD,
            "the replica ran with --durability async and did not end in order, so the disk may lack what it acked",
        );
    }
    if has(DISTRUSTED) {
        return refuse(DISTRUSTED, "what is there was found not to be trusted");
    }
    Ok(())
}

/// Truncates a torn tail, and makes durable what was read. Data in the page cache may never have reached the disk, and a
/// sync that failed in an earlier incarnation may have left pages that look clean. So the part of the tail that is not known
/// to be durable is written again. Returns the log's end and the last checksum.
fn tidy(disk: &mut impl Disk, scan: &Scan) -> Result<(Position, Check), Error> {
    if let Some(unborn) = scan.unborn {
        let name = name_of(unborn);
        let path = disk.path(&name);
        let removed = disk.remove(&name).and_then(|()| disk.sync_names());
        removed.map_err(|source| Error::Failed { doing: "removing", path, source })?;
    }
    let path = disk.path("");
    let failed = |source| Error::Failed { doing: "tidying", path: path.clone(), source };
    if leaves_superseded(&disk.list().map_err(failed)?, scan.first()) {
        // The snapshot's name must be durable before the files that it covers are removed.
        disk.sync_names().map_err(failed)?;
        remove_superseded(disk, scan.first())?;
    }
    let Some((segment, length)) = scan.segments.last().copied() else {
        return Ok((Position { segment: 0, offset: 0 }, scan.chain));
    };
    let name = name_of(segment);
    let path = disk.path(&name);
    let mut tail = || -> io::Result<()> {
        if scan.unborn.is_none() && scan.torn > 0 {
            disk.truncate(&name, length)?;
        }
        let from = if scan.synced.segment == segment { scan.synced.offset } else { 0 };
        let tail =
            disk.read_at(&name, from, usize::try_from(length - from).unwrap_or(usize::MAX))?;
        disk.write(&name, from, &tail)?;
        disk.sync(&name)?;
        disk.sync_names()
    };
    tail().map_err(|source| Error::Failed { doing: "writing the end of", path, source })?;
    Ok((Position { segment, offset: length }, scan.chain))
}

const _: () = assert!(BATCH_HEADER_LEN + MAX_BATCH < u32::MAX as usize);
