//! The thread that maintains old body files. It finds damage before a caller needs the body, and deletes the garbage that
//! other replicas report. It has a low priority, and no call waits for it.

use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::ops::RangeInclusive;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread;
use std::time::{Duration, Instant};

use tracing::warn;

use super::shared::{LENGTHS_INTERVAL, Shared};
use super::snapshots::yield_to_others;
use crate::core::storage::{Folder, Tidying};

/// Each file is read at least this often.
const DAY: Duration = Duration::from_secs(24 * 3_600);
/// The longest and the shortest time between two files of that daily round.
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// How many jobs can wait. Further ones are dropped: the thread is awake then, and garbage is reported again.
const WAITING: usize = 16;

enum Job {
    Check,
    Discard(Vec<RangeInclusive<u64>>),
}

/// The event loop's side of the thread, which ends when this is dropped.
pub(super) struct Scrubber(SyncSender<Job>);

impl Scrubber {
    /// Starts the thread. It merges bodies into files of `file_length` bytes.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub(super) fn start(shared: Shared, file_length: u64) -> io::Result<Self> {
        let (jobs, given) = mpsc::sync_channel(WAITING);
        let worker = Worker {
            disk: shared.bodies(),
            file_length,
            // Otherwise a replica that restarts every day would never reach its last files.
            last_file: shared.files.any_file(RandomState::new().hash_one(0) as usize),
            shared,
        };
        thread::Builder::new()
            .stack_size(crate::model::types::BACKGROUND_STACK)
            .name("scrubber".to_owned())
            .spawn(move || worker.run(&given))?;
        Ok(Self(jobs))
    }

    /// A check of all files has begun.
    pub(super) fn wake(&self) {
        self.0.try_send(Job::Check).ok();
    }

    /// Gives back the space of the bodies with these numbers.
    pub(super) fn discard(&self, runs: Vec<RangeInclusive<u64>>) {
        self.0.try_send(Job::Discard(runs)).ok();
    }
}

struct Worker {
    shared: Shared,
    disk: Folder,
    file_length: u64,
    /// How far the daily round is.
    last_file: u32,
}

impl Worker {
    fn run(mut self, given: &Receiver<Job>) {
        yield_to_others();
        let mut lengths_at = Instant::now() + LENGTHS_INTERVAL;
        let mut round_at = Instant::now() + LONGEST_PAUSE;
        loop {
            let checked = self.shared.files.check_next(&self.disk);
            let goes_on = checked.inspect_err(cannot_check).unwrap_or(false);
            let until = if goes_on { Instant::now() } else { lengths_at.min(round_at) };
            match given.recv_timeout(until.saturating_duration_since(Instant::now())) {
                Ok(Job::Discard(runs)) => self.discard(&runs),
                Ok(Job::Check) | Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            if lengths_at <= Instant::now() {
                self.shared.files.check_lengths(&self.disk).inspect_err(cannot_check).ok();
                lengths_at = Instant::now() + LENGTHS_INTERVAL;
            }
            if round_at <= Instant::now() {
                round_at = Instant::now() + self.go_on_with_round();
            }
        }
    }

    /// Reads the next file of the daily round. Returns the pause after it.
    fn go_on_with_round(&mut self) -> Duration {
        let verified = self.shared.files.verify_next(&self.disk, self.last_file);
        let files;
        (self.last_file, files) =
            verified.inspect_err(cannot_check).unwrap_or((self.last_file + 1, 0));
        let pause = DAY / u32::try_from(files.max(1)).unwrap_or(u32::MAX);
        pause.clamp(SHORTEST_PAUSE, LONGEST_PAUSE)
    }

    fn discard(&mut self, runs: &[RangeInclusive<u64>]) {
        self.shared.files.discard(runs);
        let how = Tidying { file_length: self.file_length, is_eager: false, keeps_damaged: true };
        while self.shared.tidy(&mut self.disk, how) {}
    }
}

fn cannot_check(error: &io::Error) {
    warn!(%error, "cannot check a file of bodies");
}
