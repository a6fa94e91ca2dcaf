//! The log as the disk's thread uses it.

use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use tracing::error;

use super::disk_thread::{NotWritten, Store};
use super::shared::Shared;
use super::snapshots::{SnapshotThread, Wanted};
use crate::entry::{DiskState, Record, Replacement};
use crate::replica::Space;
use crate::storage::{Append, Disk as _, Error, Folder, Made, Storage, remove_set_aside};

/// How soon a snapshot is tried again that found no room.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// With less than this part of the disk free, body files are merged eagerly.
const SHORT: u64 = 6;

/// A replica's log in its folder.
pub(super) struct Log {
    storage: Storage<Folder>,
    snapshots: SnapshotThread,
    shared: Shared,
    /// Whether the replica has asked for a snapshot that is not begun yet.
    is_asked: bool,
    /// Before which segment the last snapshot was wanted.
    wanted: u64,
    /// When one that found no room is tried again.
    again_at: Option<Instant>,
    /// Whether a snapshot met what cannot be read: none is made until the log is rewritten.
    damaged: bool,
    /// Whether nobody was told of that yet.
    unreadable: bool,
    /// Whether the disk is recovered once what was written is durable.
    recovers: bool,
}

impl Log {
    pub(super) fn new(storage: Storage<Folder>, snapshots: SnapshotThread, shared: Shared) -> Self {
        Self {
            storage,
            snapshots,
            shared,
            is_asked: false,
            wanted: 0,
            again_at: None,
            damaged: false,
            unreadable: false,
            recovers: false,
        }
    }

    /// Lets a snapshot be made where it is time.
    fn watch_snapshots(&mut self) -> Result<(), String> {
        match self.snapshots.made()? {
            Some(Ok(Made::Snapshot { segment, bytes })) => {
                self.storage.snapshot_made(segment, bytes);
            }
            Some(Ok(Made::Full)) => self.again_at = Some(Instant::now() + RETRY_INTERVAL),
            None => {}
            Some(Err(damage @ Error::Damaged { .. })) => {
                error!(%damage, "the log on disk is damaged: check the disk");
                (self.damaged, self.unreadable) = (true, true);
            }
            Some(Err(failure)) => return Err(failure.to_string()),
        }
        if self.snapshots.is_busy() || self.damaged || self.shared.is_oversized.load(Relaxed) {
            return Ok(());
        }
        // One that failed is wanted again when there is more to gain, or may be room.
        let again = self.again_at.is_some_and(|at| at <= Instant::now());
        let below = if self.is_asked && self.end_segment()? {
            Some(self.storage.segment())
        } else if again || self.storage.segment() > self.wanted {
            self.storage.snapshot_due_with(self.room().1)
        } else {
            None
        };
        if let Some(below) = below {
            (self.wanted, self.again_at, self.is_asked) = (below, None, false);
            let (size, free) = self.room();
            self.snapshots.want(Wanted { below, is_short: free < size / SHORT });
        }
        Ok(())
    }

    /// Says whether there was room for that.
    fn end_segment(&mut self) -> Result<bool, String> {
        Ok(self.storage.end_segment().map_err(|error| error.to_string())? == Append::Written)
    }

    /// Passes on what became of a write. What a snapshot takes the place of may be all the room there is.
    fn make_room(&mut self, written: Result<(), NotWritten>) -> Result<(), NotWritten> {
        if matches!(written, Err(NotWritten::Full)) {
            self.watch_snapshots().map_err(NotWritten::Failed)?;
        }
        written
    }

    /// The size of the disk, and what is free on it for this process, in bytes; plenty if nobody says.
    fn room(&self) -> (u64, u64) {
        let found = rustix::fs::statvfs(self.storage.disk().path("")).ok();
        // Some network and FUSE file systems answer with zeros.
        found.filter(|found| found.f_blocks > 0).map_or((u64::MAX, u64::MAX), |found| {
            let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
            // What only root can use is neither taken nor free.
            let taken = found.f_blocks.saturating_sub(found.f_bfree);
            (bytes(taken.saturating_add(found.f_bavail)), bytes(found.f_bavail))
        })
    }
}

impl Store for Log {
    fn append(&mut self, records: &[Record]) -> Result<(), NotWritten> {
        let appended = self.storage.append(records);
        self.make_room(written(appended))?;
        self.recovers |= records.contains(&Record::Recovered);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), NotWritten> {
        let synced = self.storage.sync();
        self.make_room(written(synced))?;
        if std::mem::take(&mut self.recovers) {
            // It is of no use any more, and the next loss would keep it instead of what there is then.
            let removed = remove_set_aside(self.storage.disk_mut());
            removed.map_err(|error| NotWritten::Failed(error.to_string()))?;
        }
        self.watch_snapshots().map_err(NotWritten::Failed)
    }

    fn cannot_be_read_back(&mut self) -> bool {
        std::mem::take(&mut self.unreadable)
    }

    fn replace(&mut self, replacement: &Replacement) -> Result<(), NotWritten> {
        // It would miss what is removed here.
        match self.snapshots.wait() {
            Some(Ok(Made::Snapshot { segment, bytes })) => {
                self.storage.snapshot_made(segment, bytes);
            }
            Some(Ok(Made::Full) | Err(Error::Damaged { .. })) | None => {}
            Some(Err(failure)) => return Err(NotWritten::Failed(failure.to_string())),
        }
        written(self.storage.replace(replacement))?;
        self.damaged = false;
        self.shared.is_oversized.store(false, Relaxed);
        if replacement.disk == DiskState::Sound {
            // The record that says that the disk is recovered may have waited to be written, and gone with all the others.
            let removed = remove_set_aside(self.storage.disk_mut());
            removed.map_err(|error| NotWritten::Failed(error.to_string()))?;
        }
        Ok(())
    }

    fn look_after(&mut self, snapshot: bool) -> Result<Space, String> {
        self.is_asked |= snapshot;
        self.watch_snapshots()?;
        let (size, free) = self.room();
        Ok(Space { size, free, stored: self.shared.files.sweepable_bytes() })
    }

    fn mark_async(&mut self, runs_ahead: bool) -> Result<(), NotWritten> {
        written(self.storage.mark_ahead(runs_ahead))
    }
}

/// What storage said, as the disk's thread hears it.
fn written(done: Result<Append, Error>) -> Result<(), NotWritten> {
    match done {
        Ok(Append::Written) => Ok(()),
        Ok(Append::Full) => Err(NotWritten::Full),
        Err(error) => Err(NotWritten::Failed(error.to_string())),
    }
}
