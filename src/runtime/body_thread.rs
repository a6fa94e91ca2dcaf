//! The thread that writes files of bodies. When it has nothing to write, it checks the old files, each at least once a day.

use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::mpsc::{self as std_mpsc, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::mpsc;
use tracing::warn;

use super::shared::Shared;
use crate::storage::{Append, Error};
use crate::types::Stub;

const DAY: Duration = Duration::from_secs(24 * 3_600);
/// The longest and the shortest time between the checks of two files.
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);

type Bodies = Vec<(Stub, Bytes)>;

/// The event loop's side of the thread, which ends when this is dropped.
pub(super) struct BodyThread {
    jobs: Sender<Bodies>,
    done: mpsc::Receiver<Result<Append, Error>>,
}

impl BodyThread {
    /// Starts the thread.
    ///
    /// # Errors
    /// When the system has no thread left.
    pub(super) fn start(shared: Shared) -> io::Result<Self> {
        let (jobs, given) = std_mpsc::channel();
        let (tell, done) = mpsc::channel(1);
        thread::Builder::new()
            .name("bodies".to_owned())
            .spawn(move || run(&shared, &given, &tell))?;
        Ok(Self { jobs, done })
    }

    /// Has a file written. The replica asks for one at a time.
    pub(super) fn store(&self, bodies: Bodies) {
        // If the thread has ended, `stored` tells.
        self.jobs.send(bodies).ok();
    }

    /// What came of that. May be dropped while it waits.
    pub(super) async fn stored(&mut self) -> Result<Append, Error> {
        // A broken invariant ends the process, wherever it was found.
        self.done.recv().await.expect("the thread for bodies has ended")
    }
}

fn run(shared: &Shared, given: &Receiver<Bodies>, tell: &mpsc::Sender<Result<Append, Error>>) {
    let mut disk = shared.bodies();
    // Otherwise a replica that restarts every day would never reach its last files.
    let first = shared.files.any_file(RandomState::new().hash_one(0) as usize);
    let (mut checked, mut check_at) = (first, Instant::now() + LONGEST_PAUSE);
    loop {
        match given.recv_timeout(check_at.saturating_duration_since(Instant::now())) {
            Ok(bodies) => {
                let stored = shared.files.store(&mut disk, &bodies);
                drop(bodies);
                if tell.blocking_send(stored).is_err() {
                    return;
                }
            }
            Err(RecvTimeoutError::Timeout) => {
                let files;
                (checked, files) =
                    shared.files.verify_next(&disk, checked).unwrap_or_else(|error| {
                        warn!(%error, "cannot check a file of bodies");
                        (checked + 1, 0)
                    });
                let pause = DAY / u32::try_from(files.max(1)).unwrap_or(u32::MAX);
                check_at = Instant::now() + pause.clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
            }
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}
