//! Accepting a loss: on an operator's command, whatever can be read of a lost disk becomes a sound log. This is for when too
//! few replicas are left to say what the disk held.

use std::io;

use super::directory::DataDirectory;
use super::disk::{Disk, Folder};
use super::error::Error;
use super::foreign::refuse_foreign;
use super::log::{Append, SEGMENT_LENGTH, Storage, state_of};
use super::lost::{SetAside, name_before, remove_set_aside};
use super::names::is_of_log;
use super::remains::Remains;
use super::scan::scan;
use crate::core::messages::entry::{DiskState, Record, Replay, Salvage};
use crate::model::codec::Malformed;
use crate::model::types::Incarnation;

/// Whether a disk is lost.
pub enum Found<D, S> {
    /// It is not; nothing was changed.
    NotLost(DiskState),
    /// It is; nothing was changed.
    Lost(Loss<D, S>),
}

/// A disk that is lost, and what can be read of it.
pub struct Loss<D, S> {
    disk: D,
    owner: u64,
    /// Whether there is a log that says that the disk was lost.
    noted: bool,
    held: S,
    /// Whether a whole log was set aside earlier, and reaches no further than the current one.
    less_is_set_aside: bool,
}

impl DataDirectory {
    /// Checks whether the directory's disk is lost: see [`find_loss`].
    ///
    /// # Errors
    /// [`Error::Foreign`], [`Error::Failed`].
    pub(crate) fn find_loss<S: Salvage>(
        &self,
        owner: u64,
        empty: impl Fn() -> S,
    ) -> Result<Found<Folder, S>, Error> {
        let headless = match self.refuse_without_beginning() {
            Ok(()) => false,
            Err(Error::Damaged { .. }) => true,
            Err(error) => return Err(error),
        };
        find_loss(self.folder(), owner, headless, empty)
    }
}

/// Reads what is left of a disk, if it is lost. Of the log that was set aside and the log learnt from other replicas since,
/// it takes the one that reaches further. A `headless` disk, whose log's beginning is gone, is always lost. `empty` makes
/// the states that logs are read into.
///
/// # Errors
/// [`Error::Foreign`], [`Error::Failed`].
pub fn find_loss<D: Disk, S: Salvage>(
    mut disk: D,
    owner: u64,
    headless: bool,
    empty: impl Fn() -> S,
) -> Result<Found<D, S>, Error> {
    refuse_foreign(&disk, owner)?;
    let noted = match state_of(&disk, owner) {
        _ if headless => false,
        Ok(DiskState::Lost) => true,
        Ok(state) => return Ok(Found::NotLost(state)),
        Err(Error::Damaged { .. }) => false,
        Err(error) => return Err(error),
    };
    let path = disk.path("");
    let names = disk.list().map_err(|source| Error::Failed { doing: "listing", path, source })?;
    for name in names.iter().filter(|name| is_of_log(name_before(name).unwrap_or(name))) {
        // A killed replica leaves writes in the page cache. A power loss must not take back what the operator is shown.
        // A disk that fails this can still be read. Opening a pipe would block, and that has no length.
        if disk.length(name).is_ok_and(|length| length > 0) {
            disk.sync(name).ok();
        }
    }
    let progress = SetAside::of(&names);
    let files = |name_in_log: fn(&str) -> Option<&str>| {
        let names =
            names.iter().filter_map(|name| Some((name_in_log(name)?.to_owned(), name.clone())));
        Remains { disk: &disk, names: names.collect() }
    };
    let mut present = files(|name| is_of_log(name).then_some(name));
    if progress == SetAside::Partly {
        present.names.extend(files(name_before).names);
    }
    let mut held = salvage(&present, owner, &empty)?;
    let mut less_is_set_aside = false;
    if progress == SetAside::Wholly {
        let mut set_aside = salvage(&files(name_before), owner, &empty)?;
        less_is_set_aside = held.end() >= set_aside.end();
        if !less_is_set_aside {
            std::mem::swap(&mut held, &mut set_aside);
        }
        held.add_from(set_aside);
    }
    Ok(Found::Lost(Loss { disk, owner, noted, held, less_is_set_aside }))
}

impl<D: Disk + Clone, S: Salvage> Loss<D, S> {
    /// What can be read of it.
    pub fn held(&self) -> &S {
        &self.held
    }

    /// The same, owned.
    pub fn into_held(self) -> S {
        self.held
    }

    /// Makes what could be read the disk's whole log, in this new incarnation. If this is interrupted, the next attempt
    /// reads the same entries.
    ///
    /// # Errors
    /// [`Error::Failed`].
    pub fn accept(mut self, incarnation: Incarnation) -> Result<S, Error> {
        let path = self.disk.path("");
        let failed = |source| {
            let path = path.clone();
            Error::Failed { doing: "replacing what is in", path, source }
        };
        if !self.noted {
            if self.less_is_set_aside {
                // Otherwise `begin_lost` would keep it instead of the current log.
                remove_set_aside(&mut self.disk).map_err(failed)?;
            }
            drop(Storage::begin_lost(self.disk.clone(), self.owner, SEGMENT_LENGTH)?);
        }
        let (mut storage, _) =
            Storage::open(self.disk.clone(), self.owner, SEGMENT_LENGTH, &mut |_: Record| {})?;
        self.held.promise_beyond_lost(incarnation);
        if storage.replace(&self.held.to_replacement(DiskState::Accepted))? == Append::Full {
            return Err(failed(io::ErrorKind::StorageFull.into()));
        }
        remove_set_aside(&mut self.disk).map_err(failed)?;
        Ok(self.held)
    }
}

/// Reads a log from its beginning up to the first damage. A snapshot that cannot be read to its end gives an empty state.
fn salvage<S: Salvage>(disk: &impl Disk, owner: u64, empty: impl Fn() -> S) -> Result<S, Error> {
    let mut whole = Whole { state: empty(), in_snapshot: false };
    match scan(disk, Some(owner), &mut whole) {
        Ok(_) | Err(Error::Damaged { .. }) if whole.in_snapshot => Ok(empty()),
        Ok(_) | Err(Error::Damaged { .. }) => Ok(whole.state),
        Err(error) => Err(error),
    }
}

/// Notes whether a snapshot was read to its end.
struct Whole<S> {
    state: S,
    in_snapshot: bool,
}

impl<S: Replay> Replay for Whole<S> {
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        self.in_snapshot = true;
        self.state.part(part)
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        self.state.parts_end()?;
        self.in_snapshot = false;
        Ok(())
    }

    fn record(&mut self, record: Record) {
        self.state.record(record);
    }
}
