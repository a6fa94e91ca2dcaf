//! A file that appears complete or not at all.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, OFlags, flock};
use rustix::io::Errno;

/// The suffix of a file's name until the file is complete. No other program uses it, so a file with that name was left by a
/// killed run and can be overwritten.
const UNFINISHED: &str = ".ftqueue-unfinished";
/// Do not follow a symbolic link that somebody planted to redirect the write.
const NO_LINK: i32 = OFlags::NOFOLLOW.bits().cast_signed();

/// A file that has a temporary name until it is complete. It is removed if it is dropped before that.
pub(crate) struct WholeFile {
    path: PathBuf,
    unfinished: PathBuf,
    file: File,
    kept: bool,
}

impl WholeFile {
    /// Begins the file that will be at `path`.
    ///
    /// # Errors
    /// An I/O error, or another process is writing a file of that name. A file left by a killed run is truncated and reused.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let mut unfinished = path.as_os_str().to_owned();
        unfinished.push(UNFINISHED);
        let unfinished = PathBuf::from(unfinished);
        let file = loop {
            // Only the owner may read its contents.
            let mut options = File::options();
            options.write(true).create(true).truncate(false).mode(0o600).custom_flags(NO_LINK);
            let file = options.open(&unfinished)?;
            file.set_permissions(Permissions::from_mode(0o600))?;
            if flock(&file, FlockOperation::NonBlockingLockExclusive) == Err(Errno::WOULDBLOCK) {
                let why = format!("{} is being written", unfinished.display());
                return Err(io::Error::other(why));
            }
            // The previous lock holder may have renamed or removed it in the meantime.
            if is_at(&file, &unfinished)? {
                break file;
            }
        };
        file.set_len(0)?;
        Ok(Self { path: path.to_owned(), unfinished, file, kept: false })
    }

    /// Its path until it is complete.
    pub(crate) fn unfinished(&self) -> &Path {
        &self.unfinished
    }

    /// Another handle of it, for a thread that writes it.
    ///
    /// # Errors
    /// An I/O error.
    pub(crate) fn writer(&self) -> io::Result<File> {
        self.file.try_clone()
    }

    /// Makes durable what was written.
    ///
    /// # Errors
    /// An I/O error.
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_all()
    }

    /// Gives it another final name, in the same directory.
    pub(crate) fn rename(&mut self, path: &Path) {
        path.clone_into(&mut self.path);
    }

    /// Renames the file to its final name, durably. Replaces an existing file only if `replace` is set.
    ///
    /// # Errors
    /// An I/O error. The file is then removed.
    pub(crate) fn keep(mut self, replace: bool) -> io::Result<()> {
        if replace {
            fs::rename(&self.unfinished, &self.path)?;
        } else {
            rename_new(&self.unfinished, &self.path)?;
        }
        self.kept = true;
        let directory = self.path.parent().filter(|parent| !parent.as_os_str().is_empty());
        File::open(directory.unwrap_or_else(|| Path::new(".")))?.sync_all()
    }
}

/// Whether the path refers to this open file.
fn is_at(file: &File, path: &Path) -> io::Result<bool> {
    let (file, there) = match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        there => (file.metadata()?, there?),
    };
    Ok((file.dev(), file.ino()) == (there.dev(), there.ino()))
}

/// Renames a file to a name that no file has.
fn rename_new(from: &Path, to: &Path) -> io::Result<()> {
    #[cfg(linux_calls)]
    {
        use rustix::fs::{CWD, RenameFlags, renameat_with};
        match renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE) {
            // A file system that cannot check and rename atomically.
            Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP) => {}
            renamed => return Ok(renamed?),
        }
    }
    if to.try_exists()? { Err(Errno::EXIST.into()) } else { fs::rename(from, to) }
}

impl Write for WholeFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for WholeFile {
    fn drop(&mut self) {
        if !self.kept {
            // If this fails, the name still shows that the file is incomplete.
            fs::remove_file(&self.unfinished).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(directory: &Path) -> Vec<String> {
        let entries = fs::read_dir(directory).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    }

    fn begun(path: &Path, text: &str) -> WholeFile {
        let mut file = WholeFile::create(path).unwrap();
        file.write_all(text.as_bytes()).unwrap();
        file
    }

    #[test]
    fn it_is_there_whole_or_not_at_all() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        let file = begun(&path, "one");
        assert_eq!(names(directory.path()), ["file.ftqueue-unfinished"]);
        let second = WholeFile::create(&path).err().unwrap().to_string();
        assert!(second.contains("file.ftqueue-unfinished is being written"), "{second}");
        drop(file);
        assert!(names(directory.path()).is_empty());
        // Left by a killed run.
        fs::write(directory.path().join("file.ftqueue-unfinished"), "half of another").unwrap();
        begun(&path, "one").keep(false).unwrap();
        assert_eq!(names(directory.path()), ["file"]);
    }

    #[test]
    fn another_file_is_replaced_only_on_demand() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        fs::write(&path, "mine").unwrap();
        let error = begun(&path, "one").keep(false).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(names(directory.path()), ["file"]);
        assert_eq!(fs::read(&path).unwrap(), b"mine");
        begun(&path, "two").keep(true).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"two");
    }
}
