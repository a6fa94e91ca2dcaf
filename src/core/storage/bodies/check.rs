//! Finds damage before a body is needed (docs/internals/backlog.md, B6). Comparing lengths is cheap, and is done often.
//! Reading is expensive: one file is read now and then, and all of them once there is a reason.

use std::collections::BTreeMap;
use std::io;

use super::file::name_of;
use super::{BodyFiles, Shared, is_followed};
use crate::core::storage::disk::Disk;
use crate::model::types::Stub;

/// A check of all files. Those that are written later need none.
#[derive(Debug, Default)]
pub(super) struct Check {
    /// The files that it has yet to read, with their bytes.
    left: BTreeMap<u32, u64>,
    /// The bytes that it has read, and those with which it began.
    read: u64,
    total: u64,
}

impl Shared {
    pub(super) fn begin_check(&mut self) {
        let files = self.catalog.files.iter();
        let left: BTreeMap<_, _> = files.map(|(number, file)| (*number, file.needed)).collect();
        self.check = Check { read: 0, total: left.values().sum(), left };
    }

    /// Also begins a check of all files: whatever damaged one file has probably damaged others.
    pub(super) fn note_damage(&mut self, stubs: impl IntoIterator<Item = Stub>) {
        self.damaged.extend(stubs);
        if self.check.left.is_empty() {
            self.begin_check();
        }
    }
}

impl BodyFiles {
    /// Begins a check of all files, or begins it again. [`Self::check_next`] carries it out. Returns the bytes to read.
    pub fn begin_check(&self) -> u64 {
        let mut shared = self.lock();
        shared.begin_check();
        shared.check.total
    }

    /// How many bytes the check has read, and how many it has in all. None if there is no check.
    pub fn check_progress(&self) -> Option<(u64, u64)> {
        let Check { left, read, total } = &self.lock().check;
        (!left.is_empty()).then_some((*read, *total))
    }

    /// Reads the next file of the check. False if there was none.
    ///
    /// # Errors
    /// As [`Self::read`]. The next call tries that file again.
    pub fn check_next(&self, disk: &impl Disk) -> io::Result<bool> {
        let Some(number) = self.lock().check.left.keys().next().copied() else { return Ok(false) };
        self.verify(disk, number)?;
        let check = &mut self.lock().check;
        check.read += check.left.remove(&number).unwrap_or(0);
        Ok(true)
    }

    /// Finds the files that have shrunk or vanished.
    ///
    /// # Errors
    /// If a file's length cannot be read.
    pub fn check_lengths(&self, disk: &impl Disk) -> io::Result<()> {
        let files: Vec<u32> = self.lock().catalog.files.keys().copied().collect();
        for number in files {
            let length = match disk.length(&name_of(number)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
                length => length?,
            };
            // A file leaves the catalog before we delete it ourselves.
            let mut shared = self.lock();
            if shared.catalog.files.get(&number).is_some_and(|file| length < file.length) {
                let lost = shared.catalog.cut(number, length);
                shared.note_damage(lost);
            }
        }
        Ok(())
    }

    /// Reads the file after `last`, or else the first. Returns its number, and how many files there are.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn verify_next(&self, disk: &impl Disk, last: u32) -> io::Result<(u32, usize)> {
        let (number, count) = {
            let files = &self.lock().catalog.files;
            let mut later = files.keys().skip_while(|number| **number <= last);
            (later.next().or_else(|| files.keys().next()).map_or(0, |it| *it), files.len())
        };
        self.verify(disk, number).map(|()| (number, count))
    }

    /// The number of some file, chosen by `random`; 0 if there is none.
    pub fn any_file(&self, random: usize) -> u32 {
        let files = &self.lock().catalog.files;
        files.keys().nth(random % files.len().max(1)).map_or(0, |number| *number)
    }

    /// The bodies that were found damaged since the last call.
    pub fn take_damaged(&self) -> Vec<Stub> {
        std::mem::take(&mut self.lock().damaged)
    }

    fn verify(&self, disk: &impl Disk, file: u32) -> io::Result<()> {
        let locations = self.lock().catalog.locations_in(file);
        for run in locations.chunk_by(|one, next| is_followed((*one, *next))) {
            self.read(disk, &run.iter().map(|location| location.stub).collect::<Vec<_>>())?;
        }
        Ok(())
    }
}
