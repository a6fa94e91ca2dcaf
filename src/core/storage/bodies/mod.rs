//! The files that hold long bodies, so that a backlog can be as large as the disk (docs/internals/backlog.md).
//!
//! ```text
//! file     the bytes of one file
//! catalog  which body is where
//! check    finding damage before a body is needed
//! spilling reading a log with bounded memory, whichever files are missing
//! tidy     giving space back: forgetting garbage, deleting and merging files
//! ```

mod catalog;
mod check;
mod file;
mod spilling;
mod tidy;

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use self::catalog::{Catalog, Location};
use self::check::Check;
use self::file::{MAX_BODIES, length_of, name_of, number_of};
pub use self::spilling::{SpillLimits, Spilling};
pub use self::tidy::{Hold, Tidying};
use super::disk::{Disk, is_unreadable};
use super::error::{Error, is_full};
use super::log::Append;
use super::names::UNFINISHED;
use crate::model::types::Stub;

/// The folder of these files in a data directory.
pub(crate) const BODIES: &str = "bodies";
/// Adjacent bodies in a file are read together, up to this many bytes.
const READ_AT_ONCE: u32 = 1 << 20;

/// A replica's body files. Clones share them, so several threads can read and write, each with its own [`Disk`].
#[derive(Clone, Debug, Default)]
pub struct BodyFiles {
    shared: Arc<Mutex<Shared>>,
    /// Held while files are deleted and merged.
    tidying: Arc<Mutex<()>>,
}

/// No thread waits for the disk while it holds the lock on this.
#[derive(Debug, Default)]
struct Shared {
    catalog: Catalog,
    last_file: u32,
    /// A backup needs the bodies through this number; none without one.
    held: Option<u64>,
    /// The bodies that were found damaged since [`BodyFiles::take_damaged`].
    damaged: Vec<Stub>,
    check: Check,
    /// The bodies that another replica knew to be garbage, until a snapshot knows it too. The log may still have their pushes.
    discarded: BTreeSet<Stub>,
}

impl BodyFiles {
    /// Reads the lengths and indexes of the files, and removes unfinished ones. All that it then knows is durable. If a file
    /// is damaged, a check of all begins.
    ///
    /// # Errors
    /// [`Error::Failed`]. Damage is no error: it only makes bodies missing.
    pub fn open(disk: &mut impl Disk) -> Result<Self, Error> {
        let (files, path) = (Self::open_to_read(disk)?, disk.path(""));
        let has_files = files.lock().last_file > 0;
        let mut settle = || {
            for name in disk.list()? {
                if let Some((_, false)) = number_of(&name) {
                    disk.remove(&name)?;
                }
            }
            // The process may have ended between a rename and its sync.
            if has_files { disk.sync_names() } else { Ok(()) }
        };
        settle().map_err(|source| Error::Failed {
            doing: "opening the bodies in",
            path,
            source,
        })?;
        Ok(files)
    }

    /// As [`Self::open`], but it changes and syncs nothing.
    pub(crate) fn open_to_read(disk: &impl Disk) -> Result<Self, Error> {
        let path = disk.path("");
        let open = || {
            let mut shared = Shared::default();
            for name in disk.list()? {
                let Some((number, is_finished)) = number_of(&name) else { continue };
                shared.last_file = shared.last_file.max(number);
                if is_finished {
                    let length = disk.length(&name)?;
                    let (stubs, is_damaged) = file::read_index(disk, number, length)?;
                    shared.catalog.add(number, &stubs, length, is_damaged);
                }
            }
            if shared.catalog.files.values().any(|file| file.is_damaged) {
                shared.begin_check();
            }
            Ok(Self { shared: Arc::new(Mutex::new(shared)), ..Self::default() })
        };
        open().map_err(|source| Error::Failed { doing: "opening the bodies in", path, source })
    }

    /// Whether a body is in a file, as far as is known without reading it.
    pub fn has(&self, stub: Stub) -> bool {
        self.lock().catalog.find(stub).is_some()
    }

    /// The bytes of the bodies that were not found to be garbage yet; 0 while a backup keeps them anyway.
    pub fn sweepable_bytes(&self) -> u64 {
        let shared = self.lock();
        if shared.held.is_some() { 0 } else { shared.catalog.bytes }
    }

    /// The length of all files, in bytes.
    pub fn bytes_on_disk(&self) -> u64 {
        self.lock().catalog.files.values().map(|file| file.length).sum()
    }

    /// Writes bodies to a new file, durably. Together they must have less than 2 GiB.
    ///
    /// # Errors
    /// [`Error::Failed`]. [`Append::Full`] if there is no space.
    pub fn store(&self, disk: &mut impl Disk, bodies: &[(Stub, Bytes)]) -> Result<Append, Error> {
        for bodies in bodies.chunks(MAX_BODIES) {
            let number = self.next_file();
            let path = disk.path(&name_of(number));
            let failed = |source| Error::Failed { doing: "writing", path, source };
            match file::write(disk, number, bodies) {
                Ok(()) => {}
                Err(error) if is_full(&error) => {
                    let removed = disk.remove(&format!("{}{UNFINISHED}", name_of(number)));
                    return unless_absent(removed).map(|()| Append::Full).map_err(failed);
                }
                Err(source) => return Err(failed(source)),
            }
            let stubs: Vec<Stub> = bodies.iter().map(|(stub, _)| *stub).collect();
            self.lock().catalog.add(number, &stubs, length_of(&stubs), false);
        }
        Ok(Append::Written)
    }

    /// Reads bodies, and checks each against its stub. None for one that no file has, or that is damaged: the catalog then
    /// forgets it.
    ///
    /// # Errors
    /// If the system fails for another reason than damage, such as too many open files.
    pub fn read(&self, disk: &impl Disk, stubs: &[Stub]) -> io::Result<Vec<Option<Bytes>>> {
        let locations: Vec<Option<Location>> = {
            let shared = self.lock();
            stubs.iter().map(|stub| shared.catalog.find(*stub)).collect()
        };
        let mut bodies = Vec::with_capacity(stubs.len());
        for run in locations.chunk_by(|one, next| one.zip(*next).is_some_and(is_followed)) {
            let run: Vec<Location> = run.iter().flatten().copied().collect();
            if run.is_empty() {
                bodies.push(None);
            }
            for (location, body) in run.iter().zip(read_run(disk, &run)?) {
                bodies.push(if body.is_some() {
                    body
                } else {
                    self.read_again(disk, location.stub)?
                });
            }
        }
        Ok(bodies)
    }

    /// Retries a body that could not be read. A merge may have moved it, or only its neighbour may be unreadable.
    fn read_again(&self, disk: &impl Disk, stub: Stub) -> io::Result<Option<Bytes>> {
        loop {
            let Some(location) = self.lock().catalog.find(stub) else { return Ok(None) };
            if let Some(Some(body)) = read_run(disk, &[location])?.pop() {
                return Ok(Some(body));
            }
            let mut shared = self.lock();
            if shared.catalog.forget_damaged(location) {
                shared.note_damage([stub]);
            }
        }
    }

    fn next_file(&self) -> u32 {
        let mut shared = self.lock();
        shared.last_file += 1;
        shared.last_file
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        // A panic ends the process anyway.
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether two bodies are read together.
fn is_followed((one, next): (Location, Location)) -> bool {
    one.file == next.file
        && one.offset.checked_add(one.stub.length) == Some(next.offset)
        && one.offset / READ_AT_ONCE == next.offset / READ_AT_ONCE
}

/// Reads the bodies at adjacent locations. None for each that is missing or does not match its stub.
fn read_run(disk: &impl Disk, run: &[Location]) -> io::Result<Vec<Option<Bytes>>> {
    let Some(first) = run.first() else { return Ok(Vec::new()) };
    let length = run.iter().map(|location| location.stub.length as usize).sum();
    let mut bytes = match disk.read_at(&name_of(first.file), first.offset.into(), length) {
        Ok(bytes) => Bytes::from(bytes),
        Err(error) if is_unreadable(&error) || error.kind() == io::ErrorKind::NotFound => {
            Bytes::new()
        }
        Err(error) => return Err(error),
    };
    let body = |Location { stub, .. }: &Location| {
        let body = bytes.split_to(bytes.len().min(stub.length as usize));
        stub.matches(&body).then_some(body)
    };
    Ok(run.iter().map(body).collect())
}

/// A file that is not there counts as removed.
fn unless_absent(removed: io::Result<()>) -> io::Result<()> {
    removed
        .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

#[cfg(test)]
mod tests;
