//! Gives the space of a large file back in steps. A file system that discards freed blocks keeps the disk busy for as long as
//! that takes, and the log's syncs wait behind it.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::thread;
use std::time::{Duration, Instant};

/// How many bytes are freed at a time.
const STEP: u64 = 4 << 20;
/// After a step, the disk is left alone for as long as the step took, but no longer than this.
const LONGEST_PAUSE: Duration = Duration::from_millis(20);

/// Removes files slowly, unless another thread has a reason to hurry. Clones share that.
#[derive(Clone, Debug, Default)]
pub(crate) struct Removal {
    hurries: Arc<AtomicBool>,
    pending: Arc<AtomicU64>,
}

impl Removal {
    /// Sets whether files go at once. That includes the rest of one that is being removed.
    pub(crate) fn hurry(&self, hurries: bool) {
        self.hurries.store(hurries, Relaxed);
    }

    /// How many bytes the file still takes that is being removed. No folder lists it.
    pub(crate) fn pending(&self) -> u64 {
        self.pending.load(Relaxed)
    }

    /// Removes a file of `folder`. Its name goes first, so nobody can open it while it shrinks.
    pub(super) fn remove(&self, folder: &Path, name: &str) -> io::Result<()> {
        let path = folder.join(name);
        let is_slow = self.takes_steps(fs::symlink_metadata(&path)?.len());
        let file = is_slow.then(|| OpenOptions::new().write(true).open(&path));
        fs::remove_file(&path)?;
        if let Some(Ok(file)) = file {
            // After an error, closing the file frees the rest.
            self.shrink(folder, &file).ok();
        }
        self.pending.store(0, Relaxed);
        Ok(())
    }

    fn takes_steps(&self, length: u64) -> bool {
        length > STEP && !self.hurries.load(Relaxed)
    }

    fn shrink(&self, folder: &Path, file: &File) -> io::Result<()> {
        let metadata = file.metadata()?;
        if metadata.nlink() > 0 {
            // It has another name, such as among the files of a state that differed.
            return Ok(());
        }
        let mut length = metadata.len();
        self.pending.store(length, Relaxed);
        // Otherwise a crash could bring it back shorter, which would count as damage.
        File::open(folder)?.sync_all()?;
        while self.takes_steps(length) {
            let began = Instant::now();
            length -= STEP;
            file.set_len(length)?;
            // A file system with a journal would otherwise discard all steps together.
            file.sync_data()?;
            self.pending.store(length, Relaxed);
            thread::sleep(began.elapsed().min(LONGEST_PAUSE));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Removes a file of three steps. Returns the length at which it was closed.
    fn last_length(hurries: bool, has_other_name: bool) -> u64 {
        let (folder, removal) = (tempfile::tempdir().unwrap(), Removal::default());
        let path = folder.path().join("file");
        let file = File::create(&path).unwrap();
        file.set_len(3 * STEP).unwrap();
        if has_other_name {
            fs::hard_link(&path, folder.path().join("other")).unwrap();
        }
        removal.clone().hurry(hurries);
        removal.remove(folder.path(), "file").unwrap();
        assert!(!path.exists());
        assert_eq!(removal.pending(), 0);
        file.metadata().unwrap().len()
    }

    #[test]
    fn a_file_shrinks_unless_there_is_a_hurry() {
        assert_eq!(last_length(false, false), STEP);
        assert_eq!(last_length(true, false), 3 * STEP);
    }

    #[test]
    fn the_rest_of_a_shrinking_file_is_counted() {
        let (folder, removal) = (tempfile::tempdir().unwrap(), Removal::default());
        let file = tempfile::tempfile_in(&folder).unwrap();
        file.set_len(2 * STEP + 7).unwrap();
        removal.shrink(folder.path(), &file).unwrap();
        assert_eq!(removal.pending(), 7);
    }

    #[test]
    fn a_file_with_another_name_stays_whole() {
        assert_eq!(last_length(false, true), 3 * STEP);
    }
}
