//! A replica's data directory, for one process at a time.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};

use super::disk::{Folder, retry_unreadable};
use super::error::{Error, is_full};

/// The lock file.
pub(super) const LOCK: &str = "lock";
/// Marks a directory that is being restored. No replica can use it until the restore has finished.
pub(super) const UNFINISHED_RESTORE: &str = "restore-unfinished";

/// A data directory that this process has locked. The lock is released when the process ends, however it ends.
pub(crate) struct DataDirectory {
    path: PathBuf,
    _lock: File,
}

impl DataDirectory {
    /// Makes the directory if it is missing, and takes its lock.
    ///
    /// # Errors
    /// [`Error::Locked`], or [`Error::Unusable`], which includes an unfinished restore.
    pub(crate) fn open(path: &Path) -> Result<Self, Error> {
        Self::lock(path)?.unless_half_restored()
    }

    /// Opens a directory that can be read-only, and creates nothing. It shares the lock with other readers.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub(crate) fn open_to_read(path: &Path) -> Result<Self, Error> {
        let lock = match File::open(path.join(LOCK)) {
            // A copy can lack that file. Then no replica runs on it.
            Err(error) if error.kind() == io::ErrorKind::NotFound => File::open(path),
            opened => opened,
        };
        let lock = lock.map_err(|source| Error::Unusable { path: path.to_owned(), source })?;
        Self::hold(path, lock, FlockOperation::NonBlockingLockShared)?.unless_half_restored()
    }

    fn unless_half_restored(self) -> Result<Self, Error> {
        if self.is_half_restored()? {
            let why = "a restore into it did not end: restore again, or empty it";
            return Err(Error::Unusable { path: self.path, source: io::Error::other(why) });
        }
        Ok(self)
    }

    /// Whether a restore into it was begun, and did not end.
    ///
    /// # Errors
    /// [`Error::Unusable`].
    pub(super) fn is_half_restored(&self) -> Result<bool, Error> {
        let there = self.path.join(UNFINISHED_RESTORE).try_exists();
        there.map_err(|source| Error::Unusable { path: self.path.clone(), source })
    }

    /// As [`Self::open`], but also accepts an unfinished restore.
    ///
    /// # Errors
    /// [`Error::Locked`] or [`Error::Unusable`].
    pub(super) fn lock(path: &Path) -> Result<Self, Error> {
        let unusable = |source| Error::Unusable { path: path.to_owned(), source };
        if !path.exists() {
            create(path).map_err(unusable)?;
        }
        let lock = File::options()
            .create(true)
            .truncate(false)
            .write(true)
            .open(path.join(LOCK))
            .map_err(unusable)?;
        Self::hold(path, lock, FlockOperation::NonBlockingLockExclusive)
    }

    fn hold(path: &Path, lock: File, how: FlockOperation) -> Result<Self, Error> {
        match flock(&lock, how) {
            Ok(()) => {}
            Err(rustix::io::Errno::WOULDBLOCK) => {
                return Err(Error::Locked { path: path.to_owned() });
            }
            Err(errno) => {
                return Err(Error::Unusable { path: path.to_owned(), source: errno.into() });
            }
        }
        Ok(Self { path: path.to_owned(), _lock: lock })
    }

    /// Reads a file; none if there is no such file. A file larger than `limit` bytes is damaged.
    ///
    /// # Errors
    /// [`Error::Damaged`] or [`Error::Failed`].
    pub(super) fn read(&self, name: &str, limit: u64) -> Result<Option<Vec<u8>>, Error> {
        let path = self.path.join(name);
        let failed = |source| Error::of_reading(path.clone(), source);
        let length = match fs::metadata(&path) {
            Ok(metadata) => metadata.len(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(failed(error)),
        };
        if length > limit {
            let detail = format!("it has {length} bytes, more than the {limit} that it may have");
            return Err(Error::Damaged { path, detail });
        }
        retry_unreadable(|| fs::read(&path)).map(Some).map_err(failed)
    }

    /// Replaces a file atomically and durably: after a power cut it holds the old or the new contents, and the new ones once
    /// this has returned.
    ///
    /// # Errors
    /// [`Error::Failed`].
    pub(super) fn replace(&self, name: &str, contents: &[u8]) -> Result<(), Error> {
        let path = self.path.join(name);
        let temporary = self.path.join(format!("{name}.new"));
        let failed = |doing, path: &Path| {
            let path = path.to_owned();
            move |source| Error::Failed { doing, path, source }
        };
        let mut file = File::create(&temporary).map_err(failed("creating", &temporary))?;
        file.write_all(contents).map_err(failed("writing", &temporary))?;
        file.sync_all().map_err(failed("syncing", &temporary))?;
        fs::rename(&temporary, &path).map_err(failed("renaming to", &path))?;
        sync_names(&self.path).map_err(failed("syncing", &self.path))
    }

    /// As [`Self::replace`], for a file that has a checksum and fits into a sector. On a full disk the file is overwritten
    /// in place, which needs no space. Disks write a sector atomically, and the checksum detects a disk that did not.
    ///
    /// # Errors
    /// [`Error::Failed`].
    pub(super) fn replace_sector(&self, name: &str, contents: &[u8]) -> Result<(), Error> {
        let path = self.path.join(name);
        match self.replace(name, contents) {
            Err(Error::Failed { source, .. }) if is_full(&source) && path.exists() => {
                // It may not have been created.
                fs::remove_file(self.path.join(format!("{name}.new"))).ok();
                let overwrite = || {
                    let mut file = File::options().write(true).open(&path)?;
                    file.write_all(contents)?;
                    file.set_len(contents.len() as u64)?;
                    file.sync_all()?;
                    // An earlier start may have ended between its rename and the sync.
                    sync_names(&self.path)
                };
                overwrite().map_err(|source| Error::Failed { doing: "writing", path, source })
            }
            replaced => replaced,
        }
    }

    /// Where it is.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The directory as a [`super::Disk`], for the log.
    pub(crate) fn folder(&self) -> Folder {
        Folder::new(&self.path)
    }

    /// The path of a file in the directory, for messages.
    pub(super) fn path_of(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }
}

/// Creates a directory that only this user can access, and makes its name durable.
pub(super) fn create(path: &Path) -> io::Result<()> {
    let mut missing = path;
    while let Some(parent) = missing.parent()
        && !parent.as_os_str().is_empty()
        && !parent.exists()
    {
        missing = parent;
    }
    let made = path.ancestors().take_while(|made| *made != missing).count() + 1;
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    fs::canonicalize(path)?.ancestors().skip(1).take(made).try_for_each(sync_names)
}

/// Makes the names in a directory durable.
fn sync_names(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_made_and_held_by_one_at_a_time() {
        let temporary = tempfile::tempdir().unwrap();
        let path = temporary.path().join("deep/r0");
        let held = DataDirectory::open(&path).unwrap();
        assert!(matches!(DataDirectory::open(&path), Err(Error::Locked { .. })));
        drop(held);
        assert!(DataDirectory::open(&path).is_ok(), "the lock goes with its holder");
    }

    #[test]
    fn a_file_in_the_way_is_told() {
        let temporary = tempfile::tempdir().unwrap();
        let path = temporary.path().join("r0");
        fs::write(&path, "").unwrap();
        let error = DataDirectory::open(&path).err().unwrap();
        assert!(matches!(error, Error::Unusable { .. }), "{error}");
    }

    #[test]
    fn a_replaced_file_reads_back() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(temporary.path()).unwrap();
        assert_eq!(directory.read("x", 3).unwrap(), None);
        directory.replace("x", b"one").unwrap();
        directory.replace("x", b"two").unwrap();
        assert_eq!(directory.read("x", 3).unwrap().unwrap(), b"two");
        std::assert_matches!(directory.read("x", 2), Err(Error::Damaged { .. }));
    }
}
