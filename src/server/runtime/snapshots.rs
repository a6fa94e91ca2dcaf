//! Snapshots are made in the background: a thread writes an image of the replica in place of the finished segments.
//! Operations wait only while the image is made. Afterwards the thread frees the space of finished bodies.

use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, Receiver, SyncSender, TryRecvError};
use std::thread;
use std::time::Instant;

use tracing::{debug, warn};

use super::progress::Counted;
use super::shared::Shared;
use crate::core::messages::entry::Record;
use crate::core::replica::{Image, Snapshot};
use crate::core::storage::{Cut, Disk as _, Error, Made, Tidying, make_snapshot};

/// How many bytes of the log are read back for each millisecond, at most on average. A snapshot does not need the files that it
/// replaces, but damage in them warns of a failing disk. Of a log that grows faster, only samples are read.
const CHECKED_PER_MILLISECOND: u128 = 4 << 10;

/// A snapshot that is wanted.
pub(super) struct Wanted {
    /// The first segment that it does not cover.
    pub(super) below: u64,
    /// Whether the disk is short of space.
    pub(super) is_short: bool,
    /// Without one, all entries since the last snapshot are executed again.
    pub(super) image: Option<Image>,
    /// Without one, the image is not of the moment at which that segment began, and the log must be read.
    pub(super) cut: Option<Cut>,
}

/// The requester's side of the thread. Once this is dropped, the thread finishes its snapshot and ends.
pub(super) struct SnapshotThread {
    wanted: SyncSender<Wanted>,
    made: Receiver<Result<Made, Error>>,
    busy: bool,
}

impl SnapshotThread {
    /// Starts the thread, for the log of `owner`. It merges bodies into files of `file_length` bytes.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub(super) fn start(shared: Shared, owner: u64, file_length: u64) -> io::Result<Self> {
        let (wanted, given) = mpsc::sync_channel::<Wanted>(1);
        let (tell, made) = mpsc::sync_channel(1);
        thread::Builder::new()
            .stack_size(crate::model::types::BACKGROUND_STACK)
            .name("snapshots".to_owned())
            .spawn(move || {
                yield_to_others();
                let mut maker = Maker { shared: &shared, owner, checked_at: Instant::now() };
                let mut next = given.recv().ok();
                while let Some(wanted) = next {
                    let is_short = wanted.is_short;
                    let result = maker.make(wanted);
                    let keeps_damaged = !matches!(result, Ok((_, false)));
                    if tell.send(result.map(|(made, _)| made)).is_err() {
                        return;
                    }
                    let how = Tidying { file_length, is_eager: is_short, keeps_damaged };
                    next = tidy(&shared, how, &given).or_else(|| given.recv().ok());
                }
            })?;
        Ok(Self { wanted, made, busy: false })
    }

    /// Requests a snapshot, unless one is being made.
    pub(super) fn want(&mut self, wanted: Wanted) {
        self.busy = self.busy || self.wanted.try_send(wanted).is_ok();
    }

    /// The result of the last requested snapshot, once it is known.
    ///
    /// # Errors
    /// If the thread has ended, which only a broken invariant causes.
    pub(super) fn made(&mut self) -> Result<Option<Result<Made, Error>>, String> {
        match self.made.try_recv() {
            Ok(made) => {
                self.busy = false;
                Ok(Some(made))
            }
            Err(TryRecvError::Empty) => Ok(None),
            Err(TryRecvError::Disconnected) => {
                Err("the thread that makes snapshots ended".to_owned())
            }
        }
    }

    /// Waits for the snapshot in progress, if there is one, and returns its result.
    pub(super) fn wait(&mut self) -> Option<Result<Made, Error>> {
        // If the thread has ended, `made` reports that.
        std::mem::take(&mut self.busy).then(|| self.made.recv().ok()).flatten()
    }

    /// Whether one is being made.
    pub(super) fn is_busy(&self) -> bool {
        self.busy
    }
}

/// Deletes and merges body files until there is nothing to gain, or the next snapshot is wanted.
fn tidy(shared: &Shared, how: Tidying, given: &Receiver<Wanted>) -> Option<Wanted> {
    let mut disk = shared.bodies().with_removal(&shared.removal);
    while shared.tidy(&mut disk, how) {
        if let Ok(wanted) = given.try_recv() {
            return Some(wanted);
        }
    }
    None
}

/// What the thread owns.
struct Maker<'a> {
    shared: &'a Shared,
    owner: u64,
    /// When the log was last checked. A start reads all of it.
    checked_at: Instant,
}

impl Maker<'_> {
    /// Makes a snapshot and sweeps the body files. Also says whether bodies are missing.
    fn make(&mut self, wanted: Wanted) -> Result<(Made, bool), Error> {
        let shared = self.shared;
        // Under a quota, body files count as free space once they are unneeded. So they must go at once.
        shared.removal.hurry(wanted.is_short || shared.quota.is_some());
        let _folding = shared.begin_fold();
        let (began, is_cut) = (Instant::now(), wanted.cut.is_some());
        let (made, state) = match (wanted.image, wanted.cut) {
            (Some(image), Some(cut)) => self.write(image, &cut)?,
            (image, _) => self.fold(image, wanted.below)?,
        };
        // Sweep even if the snapshot did not fit: the acks are in the log, and the sweep may free space.
        // But an outvoted state can lack jobs whose bodies the repaired one needs.
        if shared.sound_period().is_some() {
            shared.files.sweep(|number| state.can_sweep(number, made != Made::Full));
        }
        match made {
            Made::Snapshot { segment, bytes } => debug!(
                segment,
                bytes,
                is_cut,
                delivered = %state.delivered_through(),
                milliseconds = began.elapsed().as_millis(),
                "snapshot made"
            ),
            Made::Full => warn!(
                "no room for a snapshot, so the log keeps growing: free some space outside the data directory"
            ),
        }
        let is_missing = !state.is_whole()
            || state.state().queues().without_bodies(&shared.stored()).next().is_some();
        Ok((made, is_missing))
    }

    /// Writes the image as it is.
    fn write(&mut self, image: Image, cut: &Cut) -> Result<(Made, Snapshot), Error> {
        let (shared, mut disk) =
            (self.shared, self.shared.log().with_removal(&self.shared.removal));
        let task = shared.snapshot.begin(shared.snapshot_size.load(Relaxed));
        if self.checked_at.elapsed().as_millis() * CHECKED_PER_MILLISECOND
            >= self.log_length().into()
        {
            self.checked_at = Instant::now();
            cut.read_before(&disk, &mut |_: Record| {})?;
        }
        let mut fold = Counted { state: image.to_snapshot(shared.stored()), task };
        let made = cut.write_snapshot(&mut disk, &fold)?;
        if made == Made::Full {
            // The log stays, so the sweep must know which pushes are in it.
            fold.state = shared.empty_state().with_image(Some(image));
            cut.read_before(&disk, &mut fold)?;
        }
        Ok((made, fold.state))
    }

    /// Reads the log before segment `below`, and writes its result.
    fn fold(&self, image: Option<Image>, below: u64) -> Result<(Made, Snapshot), Error> {
        let shared = self.shared;
        let task = shared.snapshot.begin(self.log_length() + shared.snapshot_size.load(Relaxed));
        let mut fold = Counted { state: shared.spilling_state(image), task };
        let made = make_snapshot(&mut shared.log(), self.owner, below, &mut fold)?;
        // If bodies found no space, `made` says so too.
        Ok((made, fold.state.finish().0))
    }

    fn log_length(&self) -> u64 {
        let disk = self.shared.log();
        disk.list().unwrap_or_default().iter().filter_map(|name| disk.length(name).ok()).sum()
    }
}

/// The thread's niceness, out of 19. On a busy machine it still gets a tenth of a core. With less, the log could grow faster
/// than snapshots trim it.
#[cfg(linux_calls)]
const NICE: i32 = 10;

/// Lets the other threads of this process go first. Only Linux has a priority for each thread: elsewhere the call would
/// slow the whole replica down, so the thread keeps its priority.
pub(super) fn yield_to_others() {
    #[cfg(linux_calls)]
    rustix::process::setpriority_process(Some(rustix::thread::gettid()), NICE).ok();
}
