//! A disk that cannot be trusted: its files are set aside, and a new log records the loss. The replica then recovers from
//! the others.
//!
//! The files that were set aside are the last resort if the others have lost their disks too. They are removed once the
//! replica has recovered.

use std::io;

use super::disk::Disk;
use super::error::Error;
use super::log::{Append, Storage};
use super::names::{DISTRUSTED, is_of_log};
use crate::core::messages::entry::Record;

/// The prefix of the files that were set aside.
const SET_ASIDE: &str = "lost-";
/// Marker files: setting aside has begun, and a whole log has been set aside.
const BEGUN: &str = "setting-aside";
const ENDED: &str = "set-aside";

impl<D: Disk> Storage<D> {
    /// Begins a log that records the loss of the disk. The current log is set aside, unless an earlier one already was: that
    /// one holds more than what was learnt from other replicas since.
    ///
    /// # Errors
    /// [`Error::Failed`]. After a crash at any point, the next start does not trust the disk.
    pub fn begin_lost(mut disk: D, owner: u64, segment_length: u64) -> Result<Self, Error> {
        let path = disk.path("");
        let failed = |source| Error::Failed { doing: "setting aside what is in", path, source };
        set_aside(&mut disk).map_err(failed)?;
        let mut storage = Self::begin(disk, owner, segment_length)?;
        if storage.append(&[Record::Lost])? == Append::Full || storage.sync()? == Append::Full {
            let (path, source) = (storage.disk().path(""), io::ErrorKind::StorageFull.into());
            return Err(Error::Failed { doing: "writing to", path, source });
        }
        let disk = storage.disk_mut();
        let trusted = disk.remove(DISTRUSTED).and_then(|()| disk.sync_names());
        let path = disk.path(DISTRUSTED);
        trusted.map_err(|source| Error::Failed { doing: "removing", path, source })?;
        Ok(storage)
    }
}

/// Durably marks the folder as untrusted.
///
/// # Errors
/// Any I/O error.
pub(crate) fn distrust(disk: &mut impl Disk) -> io::Result<()> {
    if !disk.list()?.iter().any(|name| name == DISTRUSTED) {
        disk.create(DISTRUSTED)?;
    }
    disk.sync_names()
}

/// How much of a log has been set aside.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SetAside {
    /// Nothing, or the removal of those files was interrupted.
    Nothing,
    /// A part of the log. The rest still has its usual names.
    Partly,
    /// A whole log. Any other log in the folder was begun later.
    Wholly,
}

impl SetAside {
    /// Decides by the names of all files.
    pub(super) fn of(names: &[String]) -> Self {
        let has = |marker: &str| names.iter().any(|name| name == marker);
        match (has(ENDED), has(BEGUN)) {
            (true, _) => Self::Wholly,
            (false, true) => Self::Partly,
            (false, false) => Self::Nothing,
        }
    }
}

fn set_aside(disk: &mut impl Disk) -> io::Result<()> {
    // This comes before any file of the log is moved: the remaining ones might look like a valid log.
    distrust(disk)?;
    if SetAside::of(&disk.list()?) == SetAside::Nothing {
        remove_set_aside(disk)?;
        disk.create(BEGUN)?;
        disk.sync_names()?;
    }
    let names = disk.list()?;
    let before = SetAside::of(&names) == SetAside::Wholly;
    for name in names.iter().filter(|name| is_of_log(name)) {
        let kept = format!("{SET_ASIDE}{name}");
        // A log that was set aside earlier holds more than what was learnt since. And a crash may have left a file with both
        // names.
        if before || names.contains(&kept) {
            disk.remove(name)?;
        } else {
            disk.rename(name, &kept)?;
        }
    }
    disk.sync_names()?;
    if !before {
        disk.create(ENDED)?;
        disk.sync_names()?;
    }
    Ok(())
}

/// The name that a file had before it was set aside, if it was.
pub(super) fn name_before(name: &str) -> Option<&str> {
    name.strip_prefix(SET_ASIDE)
}

/// How many files there are that were set aside.
///
/// # Errors
/// Any I/O error.
pub(crate) fn count_set_aside(disk: &impl Disk) -> io::Result<usize> {
    Ok(disk.list()?.iter().filter(|name| name.starts_with(SET_ASIDE)).count())
}

/// Removes what was set aside. Its replica has recovered.
///
/// # Errors
/// Any I/O error.
pub fn remove_set_aside(disk: &mut impl Disk) -> io::Result<()> {
    let names = disk.list()?;
    // Remove the markers first, each durably, so that a partly removed log is never mistaken for a whole one.
    for marker in [BEGUN, ENDED] {
        if names.iter().any(|name| name == marker) {
            disk.remove(marker)?;
            disk.sync_names()?;
        }
    }
    for name in names.iter().filter(|name| name.starts_with(SET_ASIDE)) {
        disk.remove(name)?;
    }
    disk.sync_names()
}
