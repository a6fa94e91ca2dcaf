//! The log must not take the room of the snapshot that would free it (docs/internals/storage.md, "Short disks").

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::core::replica::Space;

/// What the disk had left for the log, at the last look. All amounts are in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct LogRoom {
    /// At this length of its segments, the next snapshot just fits.
    end: u64,
    /// Less of the log is not worth a snapshot. It is an eighth of the log's part of the reserve.
    step: u64,
}

impl LogRoom {
    pub(super) const PLENTY: Self = Self { end: u64::MAX, step: 0 };

    /// The segments have `length`, and the next snapshot has up to `snapshot`.
    pub(super) fn new(space: Space, length: u64, snapshot: u64, segment_length: u64) -> Self {
        let spare = space.free.saturating_sub(snapshot.saturating_sub(space.unfinished));
        Self { end: length.saturating_add(spare), step: (space.size / 64).min(segment_length / 2) }
    }

    /// Whether the log has taken half of its room. `tried` is its length when a snapshot last found no space.
    pub(super) fn wants_snapshot(self, length: u64, tried: u64) -> bool {
        length >= self.end / 2 && length >= tried + self.step
    }

    /// Whether a log of this length must wait for the snapshot.
    pub(super) fn is_used_up(self, length: u64) -> bool {
        length + 2 * self.step >= self.end
    }
}

/// Snapshots wait while a backup sends the state. This lets the log end that backup.
#[derive(Default)]
pub(super) struct BackupTurn {
    held: Mutex<()>,
    must_end: AtomicBool,
}

impl BackupTurn {
    /// A backup holds this for as long as snapshots wait for it.
    pub(super) fn hold(&self) -> MutexGuard<'_, ()> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn must_end(&self) -> bool {
        self.must_end.load(Relaxed)
    }

    /// Ends the backup that holds it, if there is one, and waits for that.
    pub(super) fn end(&self) {
        if self.held.try_lock().is_err() {
            self.must_end.store(true, Relaxed);
            let _held = self.hold();
            self.must_end.store(false, Relaxed);
        }
    }
}
