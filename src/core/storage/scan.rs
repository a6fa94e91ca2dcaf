//! Reads a log: every segment, batch and record, in order. It also classifies what cannot be read.
//!
//! A crash can lose any subset of the unsynced sectors. A lost sector is missing at the file's end or reads as zero, since
//! segments only grow. So an unreadable batch is a **torn tail**, and is truncated, if nothing says that it was ever synced
//! and it lacks at least one sector. Everything else is **damage**: either a later batch says that this position was
//! durable, or all sectors are present but do not hold what was written.

use std::io;
use std::path::PathBuf;

use super::buffered::Buffered;
use super::disk::Disk;
use super::error::{Error, damaged, of_another};
use super::names::{name_of, newest, segment_of};
use super::rules::Rules;
use super::segment::{
    BATCH_HEADER_LEN, BATCH_MAGIC, BatchHeader, Check, Position, SEGMENT_HEADER_LEN, SegmentHeader,
    check_of_contents,
};
use super::snapshot::{self, SnapshotFile};
use super::version::FORMAT_BEFORE;
use crate::core::messages::entry::{Replay, decode_record};
use crate::model::codec::Reader;

/// The unit in which a disk keeps or loses what was written.
const SECTOR: u64 = 512;

/// What was read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Scan {
    /// The snapshot that the segments follow.
    pub(crate) snapshot: Option<SnapshotFile>,
    /// The segments, in order: number and length in bytes, as far as it can be read.
    pub(crate) segments: Vec<(u64, u64)>,
    /// How many batches and records there are.
    pub(crate) batches: u64,
    /// See `batches`.
    pub(crate) records: u64,
    /// How many bytes there are past the end of what can be read: a torn tail.
    pub(crate) torn: u64,
    /// The format of the last segment.
    pub(super) format: u8,
    /// The checksum of the last batch.
    pub(super) chain: Check,
    /// How far the log is known to be durable.
    pub(super) synced: Position,
    /// The last segment, if it has no readable header because it was still being created.
    pub(super) unborn: Option<u64>,
    /// The summary of the records.
    pub(crate) rules: Rules,
}

impl Scan {
    /// Whether there is no log at all.
    pub(crate) fn is_empty(&self) -> bool {
        self.segments.is_empty() && self.unborn.is_none()
    }

    /// The first segment that there is, or would be.
    pub(super) fn first(&self) -> u64 {
        self.snapshot.map_or(1, |snapshot| snapshot.segment)
    }
}

/// Reads the newest snapshot and all of the log after it; hands parts and records to `each`, in order.
///
/// # Errors
/// [`Error::Damaged`], [`Error::Foreign`], [`Error::Failed`].
pub(crate) fn scan(
    disk: &impl Disk,
    owner: Option<u64>,
    each: &mut dyn Replay,
) -> Result<Scan, Error> {
    let names = disk.list().map_err(failed(disk.path("")))?;
    let mut scan = begin(disk, owner, &names, each)?;
    let mut numbers: Vec<u64> = names.iter().filter_map(|name| segment_of(name)).collect();
    numbers.retain(|number| *number >= scan.first());
    numbers.sort_unstable();
    if numbers.is_empty() && scan.snapshot.is_some() {
        let path = disk.path(&name_of(scan.first()));
        return Err(damaged(&path, "it is missing, though there is a snapshot".to_owned()));
    }
    for (number, expected) in numbers.iter().zip(scan.first()..) {
        let path = disk.path(&name_of(*number));
        if *number != expected {
            return Err(damaged(&path, format!("the segment before it is missing: {expected}")));
        }

        let last = numbers.last() == Some(number);
        scan_segment(&mut scan, *number, last, owner, disk, each)?;
    }
    Ok(scan)
}

/// Reads the newest snapshot and the segments between it and segment `below`, which must continue them.
///
/// # Errors
/// As [`scan`].
pub(super) fn scan_before(
    disk: &impl Disk,
    owner: u64,
    below: u64,
    each: &mut dyn Replay,
) -> Result<Scan, Error> {
    let names = disk.list().map_err(failed(disk.path("")))?;
    let mut scan = begin(disk, Some(owner), &names, each)?;
    for number in scan.first()..below {
        scan_segment(&mut scan, number, false, Some(owner), disk, each)?;
    }
    check_continues(disk, below, scan.chain)?;
    Ok(scan)
}

/// Checks that a segment's header follows the batch with the checksum `chain`.
pub(super) fn check_continues(disk: &impl Disk, segment: u64, chain: Check) -> Result<(), Error> {
    let name = name_of(segment);
    let header = disk.read_at(&name, 0, SEGMENT_HEADER_LEN).map_err(failed(disk.path(&name)))?;
    let header = SegmentHeader::decode(&header).map_err(|bad| bad.of(&disk.path(&name)))?;
    if header.segment != segment || header.chain != chain {
        let detail = "it does not continue the segment before it".to_owned();
        return Err(damaged(&disk.path(&name), detail));
    }
    Ok(())
}

/// Reads the newest snapshot, if there is one.
fn begin(
    disk: &impl Disk,
    owner: Option<u64>,
    names: &[String],
    each: &mut dyn Replay,
) -> Result<Scan, Error> {
    let mut scan = Scan {
        snapshot: None,
        segments: Vec::new(),
        batches: 0,
        records: 0,
        torn: 0,
        format: FORMAT_BEFORE,
        chain: [0; 16],
        synced: Position { segment: 0, offset: 0 },
        unborn: None,
        rules: Rules::default(),
    };
    if let Some(segment) = newest(names) {
        let (file, header, rules) = snapshot::read(disk, owner, segment, each)?;
        (scan.snapshot, scan.chain, scan.rules) = (Some(file), header.chain, rules);
    }
    Ok(scan)
}

fn failed(path: PathBuf) -> impl FnOnce(io::Error) -> Error {
    move |source| Error::of_reading(path, source)
}

fn scan_segment(
    scan: &mut Scan,
    number: u64,
    last: bool,
    owner: Option<u64>,
    disk: &impl Disk,
    each: &mut dyn Replay,
) -> Result<(), Error> {
    let path = &disk.path(&name_of(number));
    let mut file = Buffered::open(disk, name_of(number))?;
    let bytes = file.bytes_at(0, SECTOR)?;
    // The first segment after a snapshot was created before that snapshot, so its header must be intact.
    let may_be_unborn = last && scan.snapshot.is_none_or(|snapshot| snapshot.segment < number);
    let header = match SegmentHeader::decode(bytes) {
        Ok(header) => header,
        // The segment was being created, and has no batches: they are written only once the header is durable.
        Err(_)
            if may_be_unborn
                && bytes.len() <= SEGMENT_HEADER_LEN
                && lacks_a_sector(bytes, 0, SEGMENT_HEADER_LEN as u64) =>
        {
            scan.unborn = Some(number);
            scan.torn = bytes.len() as u64;
            return Ok(());
        }
        Err(bad) => return Err(bad.of(path)),
    };
    if header.segment != number || header.chain != scan.chain {
        return Err(damaged(path, "it does not continue the segment before it".to_owned()));
    }
    if owner.is_some_and(|owner| owner != header.owner) {
        return Err(of_another(path.to_owned()));
    }
    scan.format = header.format.max(FORMAT_BEFORE);
    // A segment is begun when all before it is durable.
    scan.synced = Position { segment: number, offset: 0 };
    let mut offset = SEGMENT_HEADER_LEN as u64;
    scan.segments.push((number, offset));
    while offset < file.length() {
        let at = Position { segment: number, offset };
        match read_batch(scan.format, at, scan.chain, &mut file)? {
            Ok((header, records)) => {
                if header.synced > at {
                    return Err(damaged(path, format!("at byte {offset}: synced past itself")));
                }
                decode_batch(scan, records, each)
                    .map_err(|detail| damaged(path, format!("at byte {offset}: {detail}")))?;
                scan.chain = header.check;
                scan.synced = scan.synced.max(header.synced);
                scan.batches += 1;
                offset += (BATCH_HEADER_LEN + records.len()) as u64;
                if let Some(segment) = scan.segments.last_mut() {
                    segment.1 = offset;
                }
            }
            Err(bad) => {
                let torn = last && bad.lacks_a_sector && !durable_later(at, &mut file)?;
                if !torn {
                    return Err(damaged(path, format!("at byte {offset}: {}", bad.detail)));
                }
                scan.torn = file.length() - offset;
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Why a batch cannot be read.
struct Bad {
    detail: &'static str,
    /// Whether at least one of its sectors is missing or zero.
    lacks_a_sector: bool,
}

/// A batch's header and records.
type Batch<'a> = Result<(BatchHeader, &'a [u8]), Bad>;

/// The batch at `at`. It reads one extra sector, to tell whether the batch is torn.
fn read_batch<'a>(
    format: u8,
    at: Position,
    chain: Check,
    file: &'a mut Buffered<'_, impl Disk>,
) -> Result<Batch<'a>, Error> {
    let rest = file.bytes_at(at.offset, BATCH_HEADER_LEN as u64 + SECTOR)?;
    let header = match BatchHeader::decode(at, rest) {
        Ok(header) => header,
        Err(malformed) => {
            // The records' length is unknown, so only the header's sectors can be examined.
            let lacks_a_sector = lacks_a_sector(rest, at.offset, BATCH_HEADER_LEN as u64);
            return Ok(Err(Bad { detail: malformed.0, lacks_a_sector }));
        }
    };
    if header.chain != chain {
        let detail = "it does not continue the batch before it";
        return Ok(Err(Bad { detail, lacks_a_sector: false }));
    }
    let length = BATCH_HEADER_LEN as u64 + u64::from(header.length);
    let rest = file.bytes_at(at.offset, length + SECTOR)?;
    let records = slice(rest, BATCH_HEADER_LEN as u64, length);
    if records.len() as u64 != u64::from(header.length)
        || check_of_contents(format, &[records]) != header.records
    {
        let detail = "a batch's checksum does not match";
        return Ok(Err(Bad { detail, lacks_a_sector: lacks_a_sector(rest, at.offset, length) }));
    }
    Ok(Ok((header, records)))
}

fn decode_batch(
    scan: &mut Scan,
    records: &[u8],
    each: &mut dyn Replay,
) -> Result<(), &'static str> {
    let mut reader = Reader::new(records);
    while !reader.is_empty() {
        let record = decode_record(&mut reader).map_err(|malformed| malformed.0)?;
        scan.rules.take(&record)?;
        scan.records += 1;
        each.record(record);
    }
    Ok(())
}

/// Whether one of the sectors of `length` bytes that begin at `offset` of a file is missing or zero in `rest`, which has
/// the file's bytes from there on.
fn lacks_a_sector(rest: &[u8], offset: u64, length: u64) -> bool {
    let end = offset + length;
    if (rest.len() as u64) < length {
        return true;
    }
    let mut from = offset;
    while from < end {
        let to = (from / SECTOR + 1) * SECTOR;
        let sector = slice(rest, from - offset, (to - offset).min(rest.len() as u64));
        if sector.iter().all(|byte| *byte == 0) {
            return true;
        }
        from = to;
    }
    false
}

/// Whether a batch further on says that the log was durable past `at`.
fn durable_later(at: Position, file: &mut Buffered<'_, impl Disk>) -> Result<bool, Error> {
    for offset in at.offset + 1..file.length() {
        let rest = file.bytes_at(offset, BATCH_HEADER_LEN as u64)?;
        if rest.starts_with(&BATCH_MAGIC)
            && BatchHeader::decode(Position { offset, ..at }, rest)
                .is_ok_and(|header| header.synced > at)
        {
            return Ok(true);
        }
    }
    Ok(false)
}

fn slice(bytes: &[u8], from: u64, to: u64) -> &[u8] {
    let length = bytes.len();
    let index = |offset: u64| usize::try_from(offset).unwrap_or(length).min(length);
    bytes.get(index(from)..index(to).max(index(from))).unwrap_or_default()
}
