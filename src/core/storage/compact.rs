//! Compaction: a snapshot replaces the segments before it.

use std::io;

use super::disk::Disk;
use super::error::Error;
use super::rules::Rules;
use super::scan::{check_continues, scan_before};
use super::segment::SegmentHeader;
use super::snapshot::{Made, put};
use crate::core::messages::entry::{Fold, Replay};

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

/// The beginning of a segment, with what the log's writer knew there. A snapshot at a cut needs none of the earlier files.
#[derive(Clone, Debug)]
pub struct Cut {
    pub(super) header: SegmentHeader,
    pub(super) rules: Rules,
}

impl Cut {
    /// Replaces all files before the cut with `state`, which must be the result of their records.
    ///
    /// # Errors
    /// [`Error::Failed`]. [`Error::Damaged`] if the segment that must continue the snapshot does not.
    pub fn write_snapshot(&self, disk: &mut impl Disk, state: &impl Fold) -> Result<Made, Error> {
        check_continues(disk, self.header.segment, self.header.chain)?;
        put(disk, &self.header, &self.rules, &mut |each| state.encode(each))
    }

    /// Reads and checks the files before the cut.
    ///
    /// # Errors
    /// As [`make_snapshot`].
    pub fn read_before(&self, disk: &impl Disk, each: &mut dyn Replay) -> Result<(), Error> {
        scan_before(disk, self.header.owner, self.header.segment, each).map(drop)
    }
}
