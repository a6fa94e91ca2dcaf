//! What the threads of one replica share: its body files, and the right to fold a log.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, TryLockError};
use std::time::Duration;

use tokio::sync::mpsc;
use tracing::warn;

use super::log_room::BackupTurn;
use super::progress::Percent;
use crate::core::jobs::queue::{Change, Stored};
use crate::core::messages::entry::LooseBodies;
use crate::core::replica::{Image, Snapshot};
use crate::core::storage::{
    BODIES, BodyFiles, COPY, Error, Folder, Quota, Removal, SpillLimits, Spilling, Tidying,
};
use crate::server::journal;

/// The folders in a data directory.
pub(super) const FOLDERS: [&str; 3] = [BODIES, COPY, journal::FOLDER];

/// How often the lengths of files are checked, to find those that have shrunk or vanished.
pub(super) const LENGTHS_INTERVAL: Duration = Duration::from_secs(10);

/// Cheap to clone. The default has no files.
#[derive(Clone, Default)]
pub(super) struct Shared {
    pub(super) files: BodyFiles,
    pub(super) directory: PathBuf,
    /// How many bytes that directory may take, if the file system does not tell.
    pub(super) quota: Option<u64>,
    /// How many of them the journal takes.
    pub(super) journal_size: Arc<AtomicU64>,
    /// What makes writes fail at that quota.
    enforced: Option<Arc<Quota>>,
    spill_limits: SpillLimits,
    folding: Arc<Mutex<()>>,
    pub(super) backup_turn: Arc<BackupTurn>,
    /// The most bytes that a snapshot of the present state has.
    pub(super) snapshot_size: Arc<AtomicU64>,
    /// Whether less than the reserve of the disk is free. With a large state, that is more than a sixth.
    pub(super) is_short: Arc<AtomicBool>,
    /// The replica's place among the members of its view, from 0. Outside a view it is 0.
    pub(super) place: Arc<AtomicUsize>,
    /// See `Replica::follows_previous_release`.
    pub(super) follows_previous_release: Arc<AtomicBool>,
    /// How the thread for snapshots removes files.
    pub(super) removal: Removal,
    /// How many answers wait for space.
    pub(super) waiting_answers: Arc<AtomicUsize>,
    /// Rises when the state is found to differ from a majority's, and again when it is replaced.
    pub(super) verdicts: Arc<AtomicU64>,
    /// How far a snapshot and a backup are.
    pub(super) snapshot: Percent,
    pub(super) backup: Percent,
    /// What logs the changes of this replica's calls, if there is an audit log.
    pub(super) log_change: Arc<OnceLock<fn(&Change)>>,
    /// See [`Self::for_threads`].
    _held: Option<mpsc::Sender<!>>,
}

impl Shared {
    /// Opens the body files of a data directory.
    ///
    /// # Errors
    /// [`Error::Failed`].
    pub(super) fn open(
        directory: &Path,
        quota: Option<u64>,
        spill_limits: SpillLimits,
    ) -> Result<Self, Error> {
        let files = BodyFiles::open(&mut Folder::inside(directory, BODIES))?;
        let directory = directory.to_owned();
        let folders = FOLDERS.iter().map(|name| directory.join(name)).chain([directory.clone()]);
        let enforced = quota.and_then(|limit| Quota::new(folders.collect(), limit)).map(Arc::new);
        Ok(Self { files, directory, quota, enforced, spill_limits, ..Self::default() })
    }

    /// A clone for threads, and a channel that closes once it and all its clones are dropped.
    pub(super) fn for_threads(&self) -> (Self, mpsc::Receiver<!>) {
        let (held, dropped) = mpsc::channel(1);
        (Self { _held: Some(held), ..self.clone() }, dropped)
    }

    /// A number that stays the same until the state is found to differ. None while it does.
    pub(super) fn sound_period(&self) -> Option<u64> {
        Some(self.verdicts.load(Ordering::Relaxed)).filter(|count| count.is_multiple_of(2))
    }

    /// The folder of the log.
    pub(super) fn log(&self) -> Folder {
        Folder::new(&self.directory).within(self.enforced.clone())
    }

    /// The folder of the body files.
    pub(super) fn bodies(&self) -> Folder {
        Folder::inside(&self.directory, BODIES).within(self.enforced.clone())
    }

    /// The folder for a copy of another replica's log.
    pub(super) fn copy(&self) -> Folder {
        Folder::inside(&self.directory, COPY).within(self.enforced.clone())
    }

    /// A test for whether a body is in a file.
    pub(super) fn stored(&self) -> Stored {
        let files = self.files.clone();
        Stored::by(move |stub| files.has(stub))
    }

    /// A state to fold a log into.
    pub(super) fn empty_state(&self) -> Snapshot {
        Snapshot::default().beside(self.stored())
    }

    /// The same for a snapshot or a backup, which must keep all bodies.
    pub(super) fn spilling_state(&self, image: Option<Image>) -> Spilling<Snapshot, Folder> {
        let limits = self.spill_limits.beside_replica();
        Spilling::new(
            self.empty_state().with_image(image),
            self.files.clone(),
            self.bodies(),
            limits,
        )
    }

    /// Bounds the bodies that a starting replica holds in memory.
    pub(super) fn spilling_start<S: LooseBodies>(&self, start: S) -> Spilling<S, Folder> {
        Spilling::new(start, self.files.clone(), self.bodies(), self.spill_limits)
    }

    /// Deletes and merges some body files. Returns whether there is more to gain.
    pub(super) fn tidy(&self, disk: &mut Folder, how: Tidying) -> bool {
        let warn = |error: &Error| warn!(%error, "cannot give the space of finished bodies back: check the disk");
        self.files.tidy(disk, how).inspect_err(warn).unwrap_or(false)
    }

    /// Waits for the right to build a second state. Snapshots, copies and backups take turns: there is no memory for a third
    /// one.
    pub(super) fn begin_fold(&self) -> MutexGuard<'_, ()> {
        self.folding.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a thread has that right now.
    pub(super) fn is_folding(&self) -> bool {
        matches!(self.folding.try_lock(), Err(TryLockError::WouldBlock))
    }
}
