//! Snapshots are made in the background: a thread reads the finished segments and an image of the state, and writes the
//! snapshot. Operations wait only while the image is made. Afterwards it frees the space of finished bodies.

use std::io;
use std::sync::mpsc::{self, Receiver, SyncSender, TryRecvError};
use std::thread;
use std::time::Instant;

use tracing::{debug, warn};

use super::progress::Counted;
use super::shared::Shared;
use crate::core::replica::Image;
use crate::core::storage::{Disk as _, Error, Made, Tidying, make_snapshot};

/// A snapshot that is wanted.
pub(super) struct Wanted {
    /// The first segment that it does not cover.
    pub(super) below: u64,
    /// Whether the disk is short of space.
    pub(super) is_short: bool,
    /// Without one, all entries since the last snapshot are executed again.
    pub(super) image: Option<Image>,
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
        let (wanted, given) = mpsc::sync_channel(1);
        let (tell, made) = mpsc::sync_channel(1);
        thread::Builder::new()
            .stack_size(crate::model::types::BACKGROUND_STACK)
            .name("snapshots".to_owned())
            .spawn(move || {
                yield_to_others();
                let mut next = given.recv().ok();
                while let Some(Wanted { below, is_short, image }) = next {
                    let result = make(&shared, owner, below, image);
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
    let mut disk = shared.bodies();
    while shared.tidy(&mut disk, how) {
        if let Ok(wanted) = given.try_recv() {
            return Some(wanted);
        }
    }
    None
}

/// Makes a snapshot and sweeps the body files. Also says whether bodies are missing.
fn make(
    shared: &Shared,
    owner: u64,
    below: u64,
    image: Option<Image>,
) -> Result<(Made, bool), Error> {
    let _folding = shared.begin_fold();
    let (began, mut disk) = (Instant::now(), shared.log());
    let lengths =
        disk.list().unwrap_or_default().into_iter().filter_map(|name| disk.length(&name).ok());
    let mut fold =
        Counted { state: shared.spilling_state(image), task: shared.snapshot.begin(lengths.sum()) };
    let made = make_snapshot(&mut disk, owner, below, &mut fold)?;
    // If bodies found no space, `made` says so too.
    let (state, _) = fold.state.finish();
    // Sweep even if the snapshot did not fit: the acks are in the log, and the sweep may free space.
    // But an outvoted state can lack jobs whose bodies the repaired one needs.
    if shared.sound_period().is_some() {
        shared.files.sweep(|number| state.can_sweep(number, made != Made::Full));
    }
    match made {
        Made::Snapshot { segment, bytes } => debug!(
            segment,
            bytes,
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
