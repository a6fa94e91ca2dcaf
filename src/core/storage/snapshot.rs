//! The snapshot file: the state that results from all records before a segment, so that the earlier segments can be removed.
//!
//! ```text
//! snapshot  header, parts, end     named snapshot-N, N = the first segment that it does not cover
//! header    magic 8 | segment 8 | owner 8 | chain 16 | check 16
//! part      length 4 | check 16 | bytes
//! end       length 0 | check 16
//! ```
//!
//! `chain` is the same as in segment N's header. A part's checksum uses the same algorithm as that of records. It covers the
//! previous checksum, the length and the bytes, so no part can be missing or changed. The first part holds the rules for the
//! records that follow; the others are the state's.
//!
//! A snapshot is written under a temporary name, synced, and renamed. Once that is durable, the earlier segments and the
//! previous snapshot are removed. So after any crash, the newest snapshot is complete, and so are the segments after it.

use std::io;

use super::disk::Disk;
use super::error::{Error, damaged, is_full};
use super::names::{UNFINISHED, is_superseded, snapshot_name};
use super::rules::Rules;
use super::segment::{Check, SEGMENT_HEADER_LEN, SegmentHeader, check, check_of_contents};
use super::version::magic;
use crate::core::messages::entry::{MAX_PART, Replay};
use crate::model::codec::{Malformed, Reader, Writer};

pub(super) const SNAPSHOT_MAGIC: &[u8; 8] = &magic(*b"FTQSNAP");
const PART_HEADER_LEN: usize = 4 + 16;
/// How many bytes are written between two syncs. A sync of the log has to wait for other pending writes.
const SYNC_EVERY: u64 = 4 << 20;

/// A snapshot that was read or made.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SnapshotFile {
    /// The first segment that it does not cover.
    pub(crate) segment: u64,
    /// Its length, in bytes.
    pub(crate) bytes: u64,
}

/// The result of making a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[must_use]
pub enum Made {
    /// It was written, and the files that it covers were removed.
    Snapshot {
        /// The first segment that it does not cover.
        segment: u64,
        /// Its length, in bytes.
        bytes: u64,
    },
    /// There is no space for it.
    Full,
}

/// Passes each part of a state to a callback.
type Encode<'a> = &'a mut dyn FnMut(&mut dyn FnMut(&[u8]) -> io::Result<()>) -> io::Result<()>;

/// Writes a snapshot that replaces everything before its segment, which must exist.
pub(super) fn put(
    disk: &mut impl Disk,
    header: &SegmentHeader,
    rules: &Rules,
    encode: Encode<'_>,
) -> Result<Made, Error> {
    let below = header.segment;
    let unfinished = format!("{}{UNFINISHED}", snapshot_name(below));
    let failed = |disk: &dyn Disk, doing, source| {
        Err(Error::Failed { doing, path: disk.path(&unfinished), source })
    };
    let bytes = match write(disk, &unfinished, header, rules, encode) {
        Ok(bytes) => bytes,
        Err(error) if is_full(&error) => {
            let removed = disk.remove(&unfinished);
            return match removed {
                Err(source) if source.kind() != io::ErrorKind::NotFound => {
                    failed(disk, "removing", source)
                }
                _ => Ok(Made::Full),
            };
        }
        Err(source) => return failed(disk, "writing", source),
    };
    let named = disk.rename(&unfinished, &snapshot_name(below));
    // The name must be durable before the files that the snapshot covers are removed.
    if let Err(source) = named.and_then(|()| disk.sync_names()) {
        return failed(disk, "renaming", source);
    }
    remove_superseded(disk, below)?;
    Ok(Made::Snapshot { segment: below, bytes })
}

/// Removes the files that the snapshot before segment `first` covers, and unfinished snapshots. The snapshot's name must be
/// durable.
pub(super) fn remove_superseded(disk: &mut impl Disk, first: u64) -> Result<(), Error> {
    let failed = |disk: &dyn Disk, name: &str, source| {
        let path = disk.path(name);
        Err(Error::Failed { doing: "removing", path, source })
    };
    let names = match disk.list() {
        Ok(names) => names,
        Err(source) => return failed(disk, "", source),
    };
    for name in names.iter().filter(|name| is_superseded(name, first)) {
        if let Err(source) = disk.remove(name) {
            return failed(disk, name, source);
        }
    }
    Ok(())
}

/// Whether there is anything for [`remove_superseded`] to remove.
pub(super) fn leaves_superseded(names: &[String], first: u64) -> bool {
    names.iter().any(|name| is_superseded(name, first))
}

/// A file that is written part by part.
struct PartWriter<'a, D> {
    disk: &'a mut D,
    name: &'a str,
    format: u8,
    length: u64,
    synced: u64,
    check: Check,
}

impl<D: Disk> PartWriter<'_, D> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.disk.write(self.name, self.length, bytes)?;
        self.length += bytes.len() as u64;
        if self.length - self.synced >= SYNC_EVERY {
            self.sync()?;
        }
        Ok(())
    }

    fn part(&mut self, part: &[u8]) -> io::Result<()> {
        assert!((1..=MAX_PART).contains(&part.len()), "a part of {} bytes", part.len());
        self.raw_part(part)
    }

    /// A part, or the end, which is empty.
    fn raw_part(&mut self, part: &[u8]) -> io::Result<()> {
        let length = u32::try_from(part.len()).unwrap_or(u32::MAX).to_le_bytes();
        self.check = check_of_contents(self.format, &[&self.check, &length, part]);
        let bytes = [&length[..], &self.check, part].concat();
        self.write(&bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.synced = self.length;
        self.disk.sync(self.name)
    }
}

/// Writes a whole snapshot durably. Returns its length.
fn write(
    disk: &mut impl Disk,
    name: &str,
    header: &SegmentHeader,
    rules: &Rules,
    encode: Encode<'_>,
) -> io::Result<u64> {
    if disk.list()?.iter().any(|other| other == name) {
        // Left by an attempt that ran out of space.
        disk.remove(name)?;
    }
    disk.create(name)?;
    let bytes = header.encode_as(SNAPSHOT_MAGIC);
    let mut file = PartWriter {
        disk,
        name,
        format: header.format,
        length: 0,
        synced: 0,
        check: check(&[&bytes]),
    };
    file.write(&bytes)?;
    let mut first = Vec::new();
    rules.encode(&mut Writer::new(&mut first));
    file.part(&first)?;
    encode(&mut |part| file.part(part))?;
    file.raw_part(&[])?;
    file.sync()?;
    Ok(file.length)
}

/// Reads the snapshot before segment `segment`, and passes its parts to `state`. Also returns its header and its rules.
pub(super) fn read(
    disk: &impl Disk,
    owner: Option<u64>,
    segment: u64,
    state: &mut dyn Replay,
) -> Result<(SnapshotFile, SegmentHeader, Rules), Error> {
    let name = snapshot_name(segment);
    let path = disk.path(&name);
    let bad = |malformed: Malformed| damaged(&path, malformed.0.to_owned());
    let bytes_at = |offset, length| {
        let failed = |source| Error::of_reading(path.clone(), source);
        disk.read_at(&name, offset, length).map_err(failed)
    };
    let bytes = bytes_at(0, SEGMENT_HEADER_LEN)?;
    let header = SegmentHeader::decode_as(SNAPSHOT_MAGIC, &bytes).map_err(|bad| bad.of(&path))?;
    if header.segment != segment {
        return Err(damaged(&path, "it is of another segment than its name says".to_owned()));
    }
    if owner.is_some_and(|owner| owner != header.owner) {
        let detail = "it is of the log of another replica or cluster".to_owned();
        return Err(Error::Foreign { path, detail });
    }
    let (mut offset, mut last) = (bytes.len() as u64, check(&[&bytes]));
    let mut rules = None;
    loop {
        let head = bytes_at(offset, PART_HEADER_LEN)?;
        let mut reader = Reader::new(&head);
        let length = reader.u32().map_err(bad)?;
        let told = reader.take(16).map_err(bad)?;
        let length_of_part = usize::try_from(length).unwrap_or(usize::MAX);
        if length_of_part > MAX_PART {
            return Err(bad(Malformed("a part is too long")));
        }
        offset += PART_HEADER_LEN as u64;
        let part = bytes_at(offset, length_of_part)?;
        last = check_of_contents(header.format, &[&last, &length.to_le_bytes(), &part]);
        if part.len() != length_of_part || told != last {
            return Err(bad(Malformed("a part's checksum does not match")));
        }
        offset += part.len() as u64;
        match &rules {
            _ if part.is_empty() => break,
            None => rules = Some(Rules::decode(&mut Reader::new(&part)).map_err(bad)?),
            Some(_) => state.part(&part).map_err(bad)?,
        }
    }
    state.parts_end().map_err(bad)?;
    if !bytes_at(offset, 1)?.is_empty() {
        return Err(bad(Malformed("bytes follow its end")));
    }
    let rules = rules.ok_or_else(|| bad(Malformed("it has no rules")))?;
    Ok((SnapshotFile { segment, bytes: offset }, header, rules))
}
