//! Giving space back. A sweep forgets the bodies whose items have left. Files that are no longer needed are then deleted, and
//! those that are mostly garbage are merged (docs/internals/backlog.md, B4).

use std::ops::RangeInclusive;
use std::sync::PoisonError;

use super::catalog::{File, Location};
use super::file::name_of;
use super::{BodyFiles, Shared, unless_absent};
use crate::core::storage::disk::Disk;
use crate::core::storage::error::Error;
use crate::core::storage::log::Append;

/// A file with less than 1/`SMALL` of the usual length is small.
const SMALL: u64 = 8;
/// This many small files are worth a merge.
const MANY_SMALL: usize = 8;

/// How files are merged.
#[derive(Clone, Copy, Debug)]
pub struct Tidying {
    /// How many bytes of bodies a merged file has, about. A merge takes that much memory.
    pub file_length: u64,
    /// Whether a file is merged once an eighth of it is garbage, instead of half. This is for a disk that is short of space.
    pub is_eager: bool,
    /// Whether damaged files stay. While a body is missing, they may have the last trace of it.
    pub keeps_damaged: bool,
}

/// Keeps bodies from being swept, until it is dropped. There is one at a time.
#[derive(Debug)]
pub struct Hold(BodyFiles);

impl Hold {
    /// From now on it keeps only the numbers through this one.
    pub fn narrow(&self, through: u64) {
        self.0.lock().held = Some(through);
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.0.lock().held = None;
    }
}

impl BodyFiles {
    /// Keeps all bodies for a backup, even if their items leave.
    pub fn hold(&self) -> Hold {
        self.lock().held = Some(u64::MAX);
        Hold(self.clone())
    }

    /// Forgets the bodies with numbers that are garbage.
    pub fn sweep(&self, is_garbage: impl Fn(u64) -> bool) {
        self.sweep_among(&(0..=u64::MAX), &is_garbage);
        self.lock().discarded.retain(|stub| !is_garbage(stub.number));
    }

    /// Forgets the bodies with these numbers, which another replica knows to be garbage.
    pub fn discard(&self, runs: &[RangeInclusive<u64>]) {
        for run in runs {
            {
                let Shared { catalog, discarded, .. } = &mut *self.lock();
                discarded.extend(catalog.stubs_among(run));
            }
            self.sweep_among(run, |number| run.contains(&number));
        }
    }

    fn sweep_among(&self, numbers: &RangeInclusive<u64>, is_garbage: impl Fn(u64) -> bool) {
        let mut next = Some(*numbers.start());
        while let Some(from) = next.filter(|from| from <= numbers.end()) {
            // A list at a time, so that readers do not wait.
            let mut shared = self.lock();
            let held = shared.held.unwrap_or(0);
            let goes = |Location { stub, .. }| stub.number > held && is_garbage(stub.number);
            next = shared.catalog.forget_near(from, goes);
        }
    }

    /// Deletes the files that are no longer needed, and merges a few of the emptiest into one. Returns whether more may
    /// follow.
    ///
    /// # Errors
    /// [`Error::Failed`].
    pub fn tidy(&self, disk: &mut impl Disk, how: Tidying) -> Result<bool, Error> {
        let _turn = self.tidying.lock().unwrap_or_else(PoisonError::into_inner);
        self.delete_unneeded(disk, how)?;
        let inputs = self.worth_merging(how);
        if inputs.is_empty() {
            return Ok(false);
        }
        let locations = inputs.iter().flat_map(|file| self.lock().catalog.locations_in(*file));
        let mut stubs: Vec<_> = locations.map(|location| location.stub).collect();
        stubs.sort_unstable();
        let read = self.read(disk, &stubs);
        let read = read.map_err(|source| Error::of_reading(disk.path(""), source))?;
        let is_whole = read.iter().all(Option::is_some);
        let bodies: Vec<_> =
            stubs.into_iter().zip(read).filter_map(|(stub, body)| Some((stub, body?))).collect();
        // The inputs are needed until the output is durable, and then no longer.
        let stored = self.store(disk, &bodies)?;
        self.delete_unneeded(
            disk,
            Tidying { keeps_damaged: how.keeps_damaged || !is_whole, ..how },
        )?;
        Ok(stored == Append::Written && is_whole)
    }

    /// A file that comes back after a crash holds only garbage and duplicates, so this needs no sync.
    fn delete_unneeded(&self, disk: &mut impl Disk, how: Tidying) -> Result<(), Error> {
        let goes =
            |_: &u32, file: &mut File| file.needed == 0 && !(file.is_damaged && how.keeps_damaged);
        let unneeded: Vec<_> = self.lock().catalog.files.extract_if(.., goes).collect();
        unneeded.into_iter().try_for_each(|(number, _)| {
            let name = name_of(number);
            let removed = unless_absent(disk.remove(&name));
            removed.map_err(|source| Error::Failed {
                doing: "removing",
                path: disk.path(&name),
                source,
            })
        })
    }

    /// The files for the next merge.
    fn worth_merging(&self, how: Tidying) -> Vec<u32> {
        let shared = self.lock();
        let files = || shared.catalog.files.iter().filter(|(_, file)| file.needed > 0);
        let is_small = |file: &File| file.bytes < how.file_length / SMALL;
        let many_small = files().filter(|(_, file)| is_small(file)).count() >= MANY_SMALL;
        let most_garbage = |file: &File| file.bytes / if how.is_eager { 8 } else { 2 };
        let mut chosen: Vec<_> = files()
            .filter(|(_, file)| {
                file.bytes - file.needed > most_garbage(file)
                    || file.is_damaged
                    || many_small && is_small(file)
            })
            .map(|(number, file)| (file.needed, *number))
            .collect();
        chosen.sort_unstable();
        let mut bytes = 0;
        let fitting = chosen.into_iter().take_while(|(needed, _)| {
            let is_first = bytes == 0;
            bytes += needed;
            is_first || bytes <= how.file_length
        });
        fitting.map(|(_, number)| number).collect()
    }
}
