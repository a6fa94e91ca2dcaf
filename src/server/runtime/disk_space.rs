//! How large a replica's disk is, and how much of it is free.

use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use super::shared::{FOLDERS, Shared};
use crate::core::storage::{Disk as _, Folder, differed};

impl Shared {
    /// The size of the disk and its free space for this replica, in bytes. Both are `u64::MAX` if they are unknown.
    pub(super) fn disk_space(&self) -> (u64, u64) {
        let (size, free) = of_file_system(&self.directory);
        let within_quota = self.quota.map(|quota| (quota, quota.saturating_sub(self.used())));
        within_quota.filter(|(_, left)| *left < free).unwrap_or((size, free))
    }

    pub(super) fn note_snapshot_size(&self, bytes: u64) {
        self.snapshot_size.store(bytes, Relaxed);
    }

    /// The length of all files in the data directory. There can be too many body files to ask the system for each.
    fn used(&self) -> u64 {
        let length = |folder: Folder| -> u64 {
            let names = folder.list().unwrap_or_default();
            let files = names.iter().filter(|name| !FOLDERS.contains(&name.as_str()));
            files.filter_map(|name| folder.length(name).ok()).sum()
        };
        length(self.log())
            + length(self.copy())
            + differed::bytes(&self.directory)
            + self.files.bytes_on_disk()
            + self.journal_size.load(Relaxed)
    }
}

fn of_file_system(path: &Path) -> (u64, u64) {
    let found = rustix::fs::statvfs(path).ok();
    // Some network and FUSE file systems answer with zeros.
    found.filter(|found| found.f_blocks > 0).map_or((u64::MAX, u64::MAX), |found| {
        let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
        // What only root can use is neither taken nor free.
        let taken = found.f_blocks.saturating_sub(found.f_bfree);
        (bytes(taken.saturating_add(found.f_bavail)), bytes(found.f_bavail))
    })
}
