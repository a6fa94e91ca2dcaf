//! The interface to a disk: a flat folder of files. The simulator has its own implementation, which loses unsynced writes.

use std::collections::HashMap;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use super::quota::Quota;
use super::removal::Removal;

/// A flat folder of files. Writes are durable after [`Disk::sync`] of the file. Creations, renames and removals are durable
/// after [`Disk::sync_names`].
pub trait Disk {
    /// The names of all files, in order.
    ///
    /// # Errors
    /// Any I/O error; likewise below.
    fn list(&self) -> io::Result<Vec<String>>;

    /// A whole file.
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;

    /// At most `length` bytes of a file from `offset` on: fewer if it ends.
    fn read_at(&self, name: &str, offset: u64, length: usize) -> io::Result<Vec<u8>>;

    /// A file's length, in bytes.
    fn length(&self, name: &str) -> io::Result<u64>;

    /// Makes a new, empty file.
    fn create(&mut self, name: &str) -> io::Result<()>;

    /// Writes bytes at an offset, which is at most the file's length.
    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Truncates a file.
    fn truncate(&mut self, name: &str, length: u64) -> io::Result<()>;

    /// Makes a file's contents durable.
    fn sync(&mut self, name: &str) -> io::Result<()>;

    /// Hints that the first `length` bytes of a file are durable, and need not stay in the page cache.
    fn evict(&mut self, _name: &str, _length: u64) {}

    /// Removes a file.
    fn remove(&mut self, name: &str) -> io::Result<()>;

    /// Renames a file. No file has the new name yet.
    fn rename(&mut self, from: &str, to: &str) -> io::Result<()>;

    /// Syncs the directory, which makes the file names durable.
    fn sync_names(&mut self) -> io::Result<()>;

    /// A file's path, for messages.
    fn path(&self, name: &str) -> PathBuf;
}

/// How often a read is retried after EIO, and after how long: the connection to a disk can drop for a moment.
const READ_AGAIN: usize = 3;
const READ_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// A folder in the real file system.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    /// Whether it is made with its first file. Until then it counts as empty.
    is_lazy: bool,
    /// The files that were written to.
    open: HashMap<String, File>,
    quota: Option<Arc<Quota>>,
    removal: Option<Removal>,
}

impl Folder {
    /// The folder at `path`, which must exist.
    pub fn new(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            is_lazy: false,
            open: HashMap::new(),
            quota: None,
            removal: None,
        }
    }

    /// The folder `name` in `parent`. It is made with its first file.
    pub fn inside(parent: &Path, name: &str) -> Self {
        Self { is_lazy: true, ..Self::new(&parent.join(name)) }
    }

    /// The same folder, whose writes fail at the quota if there is one.
    pub(crate) fn within(self, quota: Option<Arc<Quota>>) -> Self {
        Self { quota, ..self }
    }

    /// The same folder, whose large files are removed in steps.
    pub(crate) fn with_removal(self, removal: &Removal) -> Self {
        Self { removal: Some(removal.clone()), ..self }
    }

    /// Removes it with all its files, if it is there.
    ///
    /// # Errors
    /// Any I/O error.
    pub(crate) fn remove_all(&mut self) -> io::Result<()> {
        self.open.clear();
        if self.is_absent()? { Ok(()) } else { fs::remove_dir_all(&self.path) }
    }

    fn is_absent(&self) -> io::Result<bool> {
        Ok(self.is_lazy && !self.path.try_exists()?)
    }

    fn read_once(&self, name: &str) -> io::Result<Vec<u8>> {
        let path = self.path.join(name);
        if !fs::metadata(&path)?.is_file() {
            return Err(io::Error::other("it is no regular file"));
        }
        let mut file = File::open(path)?;
        let length = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
        let mut bytes = Vec::new();
        // The file can have any length, so the allocation can fail.
        bytes.try_reserve_exact(length).map_err(|_| io::ErrorKind::OutOfMemory)?;
        file.read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn file(&mut self, name: &str) -> io::Result<&File> {
        let path = self.path.join(name);
        // A file is written for a long time and then never again, so one open file is enough.
        if !self.open.contains_key(name) {
            self.open.clear();
            let file = OpenOptions::new().write(true).open(path)?;
            self.open.insert(name.to_owned(), file);
        }
        self.open.get(name).ok_or_else(|| io::Error::other("just inserted"))
    }
}

impl Clone for Folder {
    /// The same folder, with no file of it open.
    fn clone(&self) -> Self {
        Self {
            is_lazy: self.is_lazy,
            quota: self.quota.clone(),
            removal: self.removal.clone(),
            ..Self::new(&self.path)
        }
    }
}

impl Disk for Folder {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        if self.is_absent()? {
            return Ok(names);
        }
        for entry in fs::read_dir(&self.path)? {
            names.extend(entry?.file_name().into_string().ok());
        }
        names.sort_unstable();
        Ok(names)
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        retry_unreadable(|| self.read_once(name))
    }

    fn read_at(&self, name: &str, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let file = File::open(self.path.join(name))?;
        retry_unreadable(|| read_once_at(&file, offset, length))
    }

    fn length(&self, name: &str) -> io::Result<u64> {
        fs::metadata(self.path.join(name)).map(|metadata| metadata.len())
    }

    fn create(&mut self, name: &str) -> io::Result<()> {
        if self.is_absent()? {
            // Another thread may be doing the same.
            let made = DirBuilder::new().mode(0o700).create(&self.path);
            made.or_else(|error| if self.is_absent()? { Err(error) } else { Ok(()) })?;
        }
        OpenOptions::new().write(true).create_new(true).open(self.path.join(name)).map(drop)
    }

    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let quota = self.quota.clone();
        let _taken = quota.as_ref().map(|quota| quota.take(bytes.len() as u64)).transpose()?;
        self.file(name)?.write_all_at(bytes, offset)
    }

    fn truncate(&mut self, name: &str, length: u64) -> io::Result<()> {
        self.file(name)?.set_len(length)
    }

    fn sync(&mut self, name: &str) -> io::Result<()> {
        let file = self.file(name)?;
        file.sync_data()?;
        if file.metadata()?.nlink() == 0 {
            // The file was unlinked while it was open, so its data would not survive.
            return Err(io::Error::new(
                io::ErrorKind::NotFound,
                "the file was removed while the replica ran",
            ));
        }
        Ok(())
    }

    #[cfg(linux_calls)]
    fn evict(&mut self, name: &str, length: u64) {
        if let (Some(file), length @ Some(_)) = (self.open.get(name), length.try_into().ok()) {
            rustix::fs::fadvise(file, 0, length, rustix::fs::Advice::DontNeed).ok();
        }
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.open.remove(name);
        match &self.removal {
            Some(removal) => removal.remove(&self.path, name),
            None => fs::remove_file(self.path.join(name)),
        }
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        self.open.remove(from);
        let rename = || fs::rename(self.path.join(from), self.path.join(to));
        self.quota.as_ref().map_or_else(rename, |quota| quota.between_counts(rename))
    }

    fn sync_names(&mut self) -> io::Result<()> {
        if let Some(parent) = self.path.parent().filter(|_| self.is_lazy) {
            File::open(parent)?.sync_all()?;
        }
        File::open(&self.path)?.sync_all()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }
}

/// Whether the error is EIO: the stored data cannot be read.
pub(super) fn is_unreadable(error: &io::Error) -> bool {
    error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error())
}

/// Reads, and retries a few times after EIO.
pub(super) fn retry_unreadable<T>(mut read: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    for _ in 0..READ_AGAIN {
        match read() {
            Err(error) if is_unreadable(&error) => thread::sleep(READ_AGAIN_AFTER),
            done => return done,
        }
    }
    read()
}

/// At most `length` bytes from `offset` on: fewer if the file ends.
fn read_once_at(mut file: &File, offset: u64, length: usize) -> io::Result<Vec<u8>> {
    // Unlike `read_at`, this does not fill the memory with zeros first.
    let mut bytes = Vec::with_capacity(length);
    file.seek(SeekFrom::Start(offset))?;
    file.take(length as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unreadable() -> io::Error {
        io::Error::from_raw_os_error(rustix::io::Errno::IO.raw_os_error())
    }

    #[test]
    fn what_can_be_read_again_is_read() {
        let mut left = 2;
        let read = retry_unreadable(|| {
            left -= 1;
            if left > 0 { Err(unreadable()) } else { Ok(7) }
        });
        assert_eq!(read.unwrap(), 7);
        let mut tries = 0;
        let absent: io::Result<()> = retry_unreadable(|| {
            tries += 1;
            Err(io::ErrorKind::NotFound.into())
        });
        assert_eq!((absent.unwrap_err().kind(), tries), (io::ErrorKind::NotFound, 1));
    }
}
