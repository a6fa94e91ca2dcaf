//! Copying another replica's storage, piece by piece: its newest snapshot and the segments after it. Also replays the copy.

use std::io;

use super::disk::Disk;
use super::error::Error;
use super::names::{name_of, newest, segment_of, snapshot_name, snapshot_of};
use super::scan::scan;
use crate::core::messages::entry::Replay;

/// The folder in a data directory that has the files of a copy until they are read. Nothing in it counts after a restart.
pub(crate) const COPY: &str = "copy";

/// A piece of what storage holds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Piece {
    /// Of which snapshot: the first segment that it does not cover; 1 if there is none.
    pub snapshot: u64,
    /// Of which segment; 0 for the snapshot's own file.
    pub segment: u64,
    /// Where in the file it begins, in bytes.
    pub offset: u64,
    /// How long the file is now, in bytes.
    pub length: u64,
    /// The last segment that there is now.
    pub last_segment: u64,
    /// The bytes.
    pub bytes: Vec<u8>,
}

/// Reads at most `most` bytes of a file at an offset. If the requested snapshot is not the newest one, reads the beginning
/// of the newest one instead.
///
/// # Errors
/// When there is no such file (any more), or it cannot be read.
pub fn read_piece(
    disk: &impl Disk,
    snapshot: u64,
    (segment, offset): (u64, u64),
    most: usize,
) -> io::Result<Piece> {
    let names = disk.list()?;
    let present = newest(&names).unwrap_or(1);
    let last_segment = names.iter().filter_map(|name| segment_of(name)).max().unwrap_or(0);
    let (segment, offset) = if snapshot == present { (segment, offset) } else { (0, 0) };
    let mut piece =
        Piece { snapshot: present, segment, offset, length: 0, last_segment, bytes: Vec::new() };
    let name = name_in_copy(present, segment);
    if segment > 0 || names.contains(&name) {
        piece.bytes = disk.read_at(&name, offset, most)?;
        // This comes last, so it fails if the file was removed, and shrank, during the read.
        piece.length = disk.length(&name)?;
    }
    Ok(piece)
}

/// Adds the next bytes to a file of a copy. Offset 0 begins the file again.
///
/// # Errors
/// Any I/O error.
pub fn keep_piece(
    disk: &mut impl Disk,
    snapshot: u64,
    (segment, offset): (u64, u64),
    bytes: &[u8],
) -> io::Result<()> {
    let name = name_in_copy(snapshot, segment);
    if offset == 0 {
        // Otherwise the files of the source's earlier snapshots would pile up.
        let is_past = |other: &str| {
            segment_of(other).or_else(|| snapshot_of(other)).is_some_and(|its| its < snapshot)
        };
        remove_where(disk, |other| other == name || is_past(other))?;
        disk.create(&name)?;
    }
    disk.write(&name, offset, bytes)
}

/// Reads these `segments` of a copy, where 0 is the snapshot's file, and replays them into `state`, as a start does. A torn
/// tail is normal: the source was writing it.
///
/// # Errors
/// [`Error::Damaged`] if it is not what a replica writes; [`Error::Failed`].
pub fn read_copy(
    disk: &mut impl Disk,
    snapshot: u64,
    segments: &[u64],
    state: &mut dyn Replay,
) -> Result<(), Error> {
    let names: Vec<_> = segments.iter().map(|segment| name_in_copy(snapshot, *segment)).collect();
    let removed = remove_where(disk, |name| !names.iter().any(|copied| copied == name));
    removed.map_err(|source| Error::Failed { doing: "tidying", path: disk.path(""), source })?;
    scan(disk, None, state).map(drop)
}

fn name_in_copy(snapshot: u64, segment: u64) -> String {
    if segment == 0 { snapshot_name(snapshot) } else { name_of(segment) }
}

fn remove_where(disk: &mut impl Disk, goes: impl Fn(&str) -> bool) -> io::Result<()> {
    disk.list()?.iter().filter(|name| goes(name)).try_for_each(|name| disk.remove(name))
}
