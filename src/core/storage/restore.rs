//! Creates a data directory that begins with a restored state.

use std::path::{Path, PathBuf};
use std::{fs, io};

use bytes::Bytes;

use super::bodies::{BODIES, BodyFiles};
use super::directory::{DataDirectory, LOCK, UNFINISHED_RESTORE};
use super::disk::{Disk as _, Folder};
use super::error::Error;
use super::incarnation::{Owner, is_of_incarnation};
use super::log::{Append, SEGMENT_LENGTH, Storage};
use super::names::{NEW_CLUSTER, SERVED_WITH_CALLERS, SERVED_WITH_CLIENT_CA, is_of_log};
use crate::core::messages::entry::{Record, Replacement};
use crate::model::types::Stub;

/// Each ext4 file system has a folder of this name.
const LOST_AND_FOUND: &str = "lost+found";
/// Files that a folder can hold and still count as empty. They stay: a directory that needed `--callers` still needs it.
const HARMLESS: [&str; 6] = [
    UNFINISHED_RESTORE,
    NEW_CLUSTER,
    LOCK,
    LOST_AND_FOUND,
    SERVED_WITH_CALLERS,
    SERVED_WITH_CLIENT_CA,
];

/// Makes a data directory in an empty or missing folder.
///
/// A crash or an error leaves no usable data directory: [`DataDirectory::open`] refuses it, and the next restore starts
/// over.
pub(crate) struct Restore {
    path: PathBuf,
    directory: DataDirectory,
    bodies: BodyFiles,
}

impl Restore {
    /// Locks the folder, and marks the restore as unfinished.
    ///
    /// # Errors
    /// [`Error::Unusable`] if the folder holds anything, [`Error::Locked`], [`Error::Failed`].
    pub(crate) fn begin(path: &Path) -> Result<Self, Error> {
        look_for_foreign(path)?;
        let directory = DataDirectory::lock(path)?;
        // Another process may have written here before we took the lock.
        look_for_foreign(path)?;
        let restore = Self { path: path.to_owned(), directory, bodies: BodyFiles::default() };
        if restore.directory.is_half_restored()? {
            remove_unfinished(path).map_err(restore.failed("emptying"))?;
        } else {
            let mut folder = restore.directory.folder();
            let marked = folder.create(UNFINISHED_RESTORE).and_then(|()| folder.sync_names());
            marked.map_err(restore.failed("marking"))?;
        }
        Ok(restore)
    }

    /// Makes the file that [`super::guard_of`] has found in the backup's directory.
    ///
    /// # Errors
    /// [`Error::Failed`].
    pub(crate) fn guard(&self, name: &str) -> Result<(), Error> {
        let mut folder = self.directory.folder();
        if folder.list().map_err(self.failed("listing"))?.iter().any(|it| it == name) {
            return Ok(());
        }
        folder.create(name).and_then(|()| folder.sync_names()).map_err(self.failed("marking"))
    }

    /// Writes a file of bodies.
    ///
    /// # Errors
    /// [`Error::Failed`].
    pub(crate) fn store(&mut self, bodies: &[(Stub, Bytes)]) -> Result<(), Error> {
        self.written(self.bodies.store(&mut Folder::inside(&self.path, BODIES), bodies)?)
    }

    /// Makes it a directory of `owner` whose log is `replacement`.
    ///
    /// # Errors
    /// As [`Self::store`].
    pub(crate) fn finish(
        self,
        owner: &Owner,
        unix_milliseconds: u64,
        replacement: &Replacement,
    ) -> Result<(), Error> {
        let directory = &self.directory;
        directory.begin_incarnation(
            owner,
            directory.last_incarnation(owner)?,
            unix_milliseconds,
        )?;
        let ignored = &mut |_: Record| {};
        let (mut storage, _) =
            Storage::open(directory.folder(), owner.hash(), SEGMENT_LENGTH, ignored)?;
        self.written(storage.replace(replacement)?)?;
        let mut folder = directory.folder();
        let unmarked = folder.remove(UNFINISHED_RESTORE).and_then(|()| folder.sync_names());
        unmarked.map_err(self.failed("finishing"))
    }

    /// Gives the space of what was written back. The mark stays, so no replica takes the folder for a new disk.
    pub(crate) fn abandon(self) {
        // The next restore tries again.
        remove_unfinished(&self.path).ok();
    }

    fn written(&self, append: Append) -> Result<(), Error> {
        match append {
            Append::Written => Ok(()),
            Append::Full => Err(self.failed("writing to")(io::ErrorKind::StorageFull.into())),
        }
    }

    fn failed(&self, doing: &'static str) -> impl FnOnce(io::Error) -> Error {
        move |source| Error::Failed { doing, path: self.path.clone(), source }
    }
}

/// Removes what an earlier restore made of a data directory.
fn remove_unfinished(path: &Path) -> io::Result<()> {
    Folder::inside(path, BODIES).remove_all()?;
    let mut folder = Folder::new(path);
    for name in folder.list()?.iter().filter(|name| is_restored(name)) {
        folder.remove(name)?;
    }
    folder.sync_names()
}

/// Whether a restore makes a file of this name.
fn is_restored(name: &str) -> bool {
    is_of_log(name) || is_of_incarnation(name) || name == BODIES
}

/// Refuses a folder that holds anything but harmless files and the remains of an unfinished restore.
fn look_for_foreign(path: &Path) -> Result<(), Error> {
    let unusable = |source| Error::Unusable { path: path.to_owned(), source };
    let entries = match fs::read_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(unusable)?,
    };
    let names: Result<Vec<_>, _> = entries.map(|entry| Ok(entry?.file_name())).collect();
    let names = names.map_err(unusable)?;
    let half_restored = names.iter().any(|name| name == UNFINISHED_RESTORE);
    let foreign = names.iter().find(|name| {
        let harmless = HARMLESS.iter().any(|known| name == known);
        !(harmless || half_restored && name.to_str().is_some_and(is_restored))
    });
    let Some(name) = foreign else {
        return Ok(());
    };
    let why = format!("it is not empty: it holds {}", name.display());
    Err(unusable(io::Error::new(io::ErrorKind::DirectoryNotEmpty, why)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::messages::entry::{DiskState, Replay};
    use crate::model::codec::Malformed;
    use crate::model::types::{Boundary, ReplicaId, Seq, ViewNumber};

    fn owner() -> Owner {
        Owner { cluster: "new".to_owned(), replica: ReplicaId(1) }
    }

    fn restore(path: &Path, owner: &Owner, now: u64, log: &Replacement) -> Result<(), Error> {
        Restore::begin(path)?.finish(owner, now, log)
    }

    fn replacement() -> Replacement {
        let view = ViewNumber { round: 7, proposer: ReplicaId(0) };
        Replacement {
            promised: view,
            delivered: Seq(1),
            last: Seq(1),
            disk: DiskState::Sound,
            level: crate::model::types::Level::V0_3,
            boundaries: vec![Boundary { view, first: Seq(1) }],
            parts: vec![b"one".to_vec(), b"two".to_vec()].into(),
        }
    }

    /// What a start reads.
    #[derive(Default)]
    struct Read {
        parts: Vec<Vec<u8>>,
        records: usize,
    }

    impl Replay for Read {
        fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
            self.parts.push(part.to_vec());
            Ok(())
        }

        fn parts_end(&mut self) -> Result<(), Malformed> {
            Ok(())
        }

        fn record(&mut self, _: Record) {
            self.records += 1;
        }
    }

    #[test]
    fn the_next_incarnation_begins_with_what_was_restored() {
        let temporary = tempfile::tempdir().unwrap();
        let path = temporary.path().join("deep/r1");
        restore(&path, &owner(), 70, &replacement()).unwrap();
        let directory = DataDirectory::open(&path).unwrap();
        assert_eq!(directory.last_incarnation(&owner()).unwrap().0, 70);
        let mut read = Read::default();
        Storage::open(directory.folder(), owner().hash(), SEGMENT_LENGTH, &mut read).unwrap();
        assert_eq!((read.parts, read.records), (replacement().parts.to_vec(), 0));
    }

    #[test]
    fn a_folder_that_holds_anything_is_left_as_it_is() {
        let temporary = tempfile::tempdir().unwrap();
        fs::write(temporary.path().join("mine"), "").unwrap();
        let error = restore(temporary.path(), &owner(), 70, &replacement()).unwrap_err();
        assert!(matches!(error, Error::Unusable { .. }), "{error}");
        assert!(error.to_string().ends_with("it is not empty: it holds mine"), "{error}");
        assert_eq!(fs::read_dir(temporary.path()).unwrap().count(), 1);
        // Nor is it emptied where it looks as if a restore had not ended.
        fs::write(temporary.path().join(UNFINISHED_RESTORE), "").unwrap();
        let error = restore(temporary.path(), &owner(), 70, &replacement()).unwrap_err();
        assert!(error.to_string().ends_with("it holds mine"), "{error}");
        assert_eq!(fs::read_dir(temporary.path()).unwrap().count(), 2);
    }

    #[test]
    fn a_restore_that_did_not_end_is_no_data_directory() {
        let temporary = tempfile::tempdir().unwrap();
        restore(temporary.path(), &owner(), 70, &replacement()).unwrap();
        fs::write(temporary.path().join(UNFINISHED_RESTORE), "").unwrap();
        let error = DataDirectory::open(temporary.path()).err().unwrap();
        assert!(matches!(error, Error::Unusable { .. }), "{error}");
        assert!(error.to_string().contains("a restore into it did not end"), "{error}");
        // Its remains do not block the next restore.
        let half = temporary.path().join(format!("snapshot-{:020}.new", 1));
        fs::write(&half, "half of it").unwrap();
        restore(temporary.path(), &owner(), 90, &replacement()).unwrap();
        let directory = DataDirectory::open(temporary.path()).unwrap();
        assert_eq!(directory.last_incarnation(&owner()).unwrap().0, 90);
        assert!(!half.exists());
    }
}
