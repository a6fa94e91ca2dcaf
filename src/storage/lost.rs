//! A disk that cannot be trusted: what is on it is set aside, and a new log says that it was lost. Its replica asks the
//! others then what it held.
//!
//! What is set aside is the last resort should the others have lost theirs, too; once the replica has recovered it goes.

use std::io;

use super::disk::Disk;
use super::error::Error;
use super::log::{Append, Storage};
use super::names::{DISTRUSTED, is_of_log};
use crate::entry::Record;

/// What the names of files begin with that were set aside.
const SET_ASIDE: &str = "lost-";
/// The files that say how far that has come: it was begun, and all of a log is aside.
const BEGUN: &str = "setting-aside";
const ENDED: &str = "set-aside";

impl<D: Disk> Storage<D> {
    /// Begins a log that says that what the disk held was lost. What is on it is set aside, unless something was before:
    /// that is more than what was learnt of others since.
    ///
    /// # Errors
    /// [`Error::Failed`]. Whatever a crash leaves, the disk is not trusted the next time.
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

/// Notes durably that what is there is not to be trusted.
///
/// # Errors
/// As the disk says.
pub(crate) fn distrust(disk: &mut impl Disk) -> io::Result<()> {
    if !disk.list()?.iter().any(|name| name == DISTRUSTED) {
        disk.create(DISTRUSTED)?;
    }
    disk.sync_names()
}

/// What those files are whose names say that they were set aside.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SetAside {
    /// There are none, or a removal of them was cut short.
    Nothing,
    /// A part of the log of which the other part is still there.
    Partly,
    /// All of a log. One that is there besides was begun since.
    Wholly,
}

impl SetAside {
    /// By the names of all files.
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
    // Before any of the log's files goes: what is left might look like a log.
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
        // What was lost before is more than what was learnt since. And a crash may have left a file with both names.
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
/// As the disk says.
pub(crate) fn count_set_aside(disk: &impl Disk) -> io::Result<usize> {
    Ok(disk.list()?.iter().filter(|name| name.starts_with(SET_ASIDE)).count())
}

/// Removes what was set aside. Its replica has recovered.
///
/// # Errors
/// As the disk says.
pub fn remove_set_aside(disk: &mut impl Disk) -> io::Result<()> {
    let names = disk.list()?;
    // Durably one after the other: what is left at any moment does not pass for more than it is.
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
