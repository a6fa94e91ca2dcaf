//! A limit on the length of all files in a data directory. Writes fail at it, as on a disk of that size.
//!
//! The log, snapshots, body files and copies are written by different threads. Each knows only what was free a moment ago, so
//! together they could take more.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tracing::warn;

/// The limit that the folders of one data directory share.
#[derive(Debug)]
pub(crate) struct Quota {
    folders: Vec<PathBuf>,
    limit: u64,
    ledger: Mutex<Ledger>,
}

/// All amounts are in bytes.
#[derive(Debug, Default)]
struct Ledger {
    /// How much can be written before the files are counted again. Only a count notices what was removed.
    room: u64,
    /// The writes in progress. A count may not see them yet.
    writing: u64,
    has_warned: bool,
}

/// The space for one write, which is over when this is dropped.
#[derive(Debug)]
pub(super) struct Taken<'a> {
    quota: &'a Quota,
    bytes: u64,
}

impl Quota {
    /// The files directly in `folders` may have `limit` bytes in all. None if they have more already: the replica could then
    /// not even write the acks that free space.
    pub(crate) fn new(folders: Vec<PathBuf>, limit: u64) -> Option<Self> {
        let quota = Self { folders, limit, ledger: Mutex::default() };
        let bytes = quota.count().unwrap_or_default();
        if bytes > limit {
            warn!(
                bytes,
                limit,
                "the data directory is larger than --disk-quota, so only pushes are refused: finish or purge jobs, then \
                 start again"
            );
            return None;
        }
        Some(quota)
    }

    /// Takes the space for a write of so many bytes.
    ///
    /// # Errors
    /// [`io::ErrorKind::QuotaExceeded`] if they do not fit.
    pub(super) fn take(&self, bytes: u64) -> io::Result<Taken<'_>> {
        let mut ledger = self.lock();
        if ledger.room < bytes {
            // A count fails if too many files are open, for example. That must not stop the log, so the next write counts.
            let left = self.count().map_or(bytes, |used| {
                self.limit.saturating_sub(used).saturating_sub(ledger.writing)
            });
            if left < bytes {
                ledger.room = ledger.room.min(left);
                if !std::mem::replace(&mut ledger.has_warned, true) {
                    warn!(
                        limit = self.limit,
                        "a write does not fit into --disk-quota: finish or purge jobs, or raise it"
                    );
                }
                return Err(io::ErrorKind::QuotaExceeded.into());
            }
            // The other half is for files that grow without asking, such as the journal's.
            ledger.room = bytes.max(left / 2);
        }
        ledger.room -= bytes;
        ledger.writing += bytes;
        Ok(Taken { quota: self, bytes })
    }

    /// Runs `rename` while no count is in progress, which could miss the file under both names.
    pub(super) fn between_counts<T>(&self, rename: impl FnOnce() -> T) -> T {
        let _ledger = self.lock();
        rename()
    }

    /// The length of all files. A folder may not exist yet, and a file may be removed meanwhile.
    fn count(&self) -> io::Result<u64> {
        let mut bytes = 0;
        for folder in &self.folders {
            for entry in unless_absent(fs::read_dir(folder))?.into_iter().flatten() {
                let file = unless_absent(entry?.metadata())?.filter(fs::Metadata::is_file);
                bytes = file.map_or(0, |file| file.len()).saturating_add(bytes);
            }
        }
        Ok(bytes)
    }

    fn lock(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Taken<'_> {
    fn drop(&mut self) {
        self.quota.lock().writing -= self.bytes;
    }
}

fn unless_absent<T>(found: io::Result<T>) -> io::Result<Option<T>> {
    match found {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        found => found.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;
    use std::thread;

    use super::super::disk::{Disk as _, Folder};
    use super::super::error::is_full;
    use super::*;

    const LIMIT: u64 = 1_000;

    fn quota_of(path: &Path) -> Option<Quota> {
        Quota::new(vec![path.to_owned(), path.join("inner")], LIMIT)
    }

    /// A folder and one inside it, with one quota.
    fn folders(path: &Path) -> (Folder, Folder) {
        let quota = quota_of(path).map(Arc::new);
        (Folder::new(path).within(quota.clone()), Folder::inside(path, "inner").within(quota))
    }

    /// Appends `step` bytes at a time to a new file until that is refused. Returns its length.
    fn fill(folder: &mut Folder, name: &str, step: usize) -> u64 {
        folder.create(name).unwrap();
        for _ in 0..=LIMIT {
            let length = folder.length(name).unwrap();
            if let Err(error) = folder.write(name, length, &vec![7; step]) {
                assert!(is_full(&error), "{error}");
                return folder.length(name).unwrap();
            }
        }
        panic!("no write was refused");
    }

    #[test]
    fn folders_share_the_limit_and_can_use_all_of_it() {
        let path = tempfile::tempdir().unwrap();
        let (outer, mut inner) = folders(path.path());
        assert_eq!(fill(&mut inner, "long", 300), 900);
        assert_eq!(fill(&mut outer.clone(), "short", 1), 100);
    }

    #[test]
    fn the_space_of_removed_bytes_returns() {
        let path = tempfile::tempdir().unwrap();
        let (mut outer, mut inner) = folders(path.path());
        assert_eq!(fill(&mut outer, "first", 100), LIMIT);
        outer.truncate("first", 700).unwrap();
        assert_eq!(fill(&mut inner, "second", 100), 300);
        outer.remove("first").unwrap();
        assert_eq!(fill(&mut inner, "third", 100), 700);
    }

    #[test]
    fn a_write_in_progress_has_its_space() {
        let path = tempfile::tempdir().unwrap();
        let quota = quota_of(path.path()).unwrap();
        let first = quota.take(600).unwrap();
        assert!(is_full(&quota.take(401).unwrap_err()));
        drop(first);
        quota.take(LIMIT).unwrap();
    }

    #[test]
    fn a_file_that_grew_without_asking_is_noticed() {
        let path = tempfile::tempdir().unwrap();
        let (mut outer, _) = folders(path.path());
        outer.create("first").unwrap();
        outer.write("first", 0, &[7; 100]).unwrap();
        fs::write(path.path().join("other"), [7; 500]).unwrap();
        assert_eq!(fill(&mut outer, "second", 100), 400);
    }

    #[test]
    fn a_refusal_takes_back_the_room_that_is_gone() {
        let path = tempfile::tempdir().unwrap();
        let quota = quota_of(path.path()).unwrap();
        quota.take(1).unwrap();
        fs::write(path.path().join("other"), [7; 900]).unwrap();
        assert_eq!([600, 101, 100].map(|bytes| quota.take(bytes).is_ok()), [false, false, true]);
    }

    #[test]
    fn threads_together_stay_within_the_limit() {
        let path = tempfile::tempdir().unwrap();
        let (outer, _) = folders(path.path());
        let written: u64 = thread::scope(|scope| {
            let writers = ["a", "b", "c", "d"].map(|name| {
                let mut folder = outer.clone();
                scope.spawn(move || fill(&mut folder, name, 3))
            });
            writers.into_iter().map(|writer| writer.join().unwrap()).sum()
        });
        assert!((LIMIT - 4 * 3..=LIMIT).contains(&written), "{written}");
    }

    #[test]
    fn a_directory_that_is_too_large_already_has_no_limit() {
        let path = tempfile::tempdir().unwrap();
        fs::write(path.path().join("old"), [7; 1_000]).unwrap();
        assert!(quota_of(path.path()).is_some());
        fs::write(path.path().join("more"), [7]).unwrap();
        assert!(quota_of(path.path()).is_none());
    }

    #[test]
    fn a_count_that_fails_refuses_nothing_and_is_repeated() {
        let path = tempfile::tempdir().unwrap();
        let quota = quota_of(path.path()).unwrap();
        fs::write(path.path().join("inner"), [7; 1_000]).unwrap();
        quota.take(1).unwrap();
        fs::rename(path.path().join("inner"), path.path().join("file")).unwrap();
        assert!(is_full(&quota.take(1).unwrap_err()));
    }
}
