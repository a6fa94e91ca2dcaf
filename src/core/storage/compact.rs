//! Compaction: a snapshot replaces the segments before it.

use std::io;

use super::disk::Disk;
use super::error::Error;
use super::scan::scan_before;
use super::segment::SegmentHeader;
use super::snapshot::{Made, put};
use crate::core::messages::entry::Fold;

/// Makes a snapshot of all records before segment `below`, which must exist. It reads the previous snapshot and the segments
/// since, which are no longer written to. `state` must be empty. The log can be appended to meanwhile.
///
/// # Errors
/// [`Error::Damaged`], [`Error::Foreign`], [`Error::Failed`].
pub fn make_snapshot(
    disk: &mut impl Disk,
    owner: u64,
    below: u64,
    state: &mut impl Fold,
) -> Result<Made, Error> {
    let scan = scan_before(disk, owner, below, state)?;
    assert!(scan.first() < below, "a snapshot covers more than the one before it");
    let header = SegmentHeader { format: scan.format, segment: below, owner, chain: scan.chain };
    let mut encode = |each: &mut dyn FnMut(&[u8]) -> io::Result<()>| state.encode(each);
    put(disk, &header, &scan.rules, &mut encode)
}
