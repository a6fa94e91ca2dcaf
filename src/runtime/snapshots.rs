//! Snapshots are made beside all else: a thread reads what nobody writes to any more and writes the snapshot. It never
//! touches the replica, so no operation waits for it.

use std::io;
use std::sync::mpsc::{self, Receiver, SyncSender, TryRecvError};
use std::thread;
use std::time::Instant;

use tracing::{debug, warn};

use crate::replica::Snapshot;
use crate::storage::{Error, Folder, Made, make_snapshot};

/// The side of whoever wants snapshots. The thread ends when it is dropped, after the snapshot that it makes.
pub(super) struct SnapshotThread {
    wanted: SyncSender<u64>,
    made: Receiver<Result<Made, Error>>,
    busy: bool,
}

impl SnapshotThread {
    /// Starts the thread, for the log of `owner`.
    ///
    /// # Errors
    /// When the system has no thread left.
    pub(super) fn start(mut disk: Folder, owner: u64) -> io::Result<Self> {
        let (wanted, given) = mpsc::sync_channel::<u64>(1);
        let (tell, made) = mpsc::sync_channel(1);
        thread::Builder::new().name("snapshots".to_owned()).spawn(move || {
            yield_to_others();
            for below in given {
                let result = make(&mut disk, owner, below);
                if tell.send(result).is_err() {
                    return;
                }
            }
        })?;
        Ok(Self { wanted, made, busy: false })
    }

    /// Has a snapshot made before a segment, unless one is being made.
    pub(super) fn want(&mut self, below: u64) {
        self.busy = self.busy || self.wanted.try_send(below).is_ok();
    }

    /// What came of the last one that was wanted, once that is known.
    ///
    /// # Errors
    /// When the thread has ended, which it does by a broken invariant alone.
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

    /// Waits until none is being made; gives what came of it.
    pub(super) fn wait(&mut self) -> Option<Result<Made, Error>> {
        // The thread may have ended, as `made` tells.
        std::mem::take(&mut self.busy).then(|| self.made.recv().ok()).flatten()
    }

    /// Whether one is being made.
    pub(super) fn is_busy(&self) -> bool {
        self.busy
    }
}

fn make(disk: &mut Folder, owner: u64, below: u64) -> Result<Made, Error> {
    let began = Instant::now();
    let mut state = Snapshot::default();
    let made = make_snapshot(disk, owner, below, &mut state)?;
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
    Ok(made)
}

/// How far the priority is lowered, of 19: where nothing is idle the thread still gets a tenth of a core. With less the log
/// could grow faster than snapshots let go of it.
#[cfg(linux_calls)]
const NICE: i32 = 10;

/// Lets the other threads of this process go first. Only Linux has a priority for each thread: elsewhere the call would
/// slow the whole replica down, so the thread keeps its priority.
pub(super) fn yield_to_others() {
    #[cfg(linux_calls)]
    rustix::process::setpriority_process(Some(rustix::thread::gettid()), NICE).ok();
}
