//! The tracebacks of failed attempts. They have a buffer, a thread and disk space of their own, so no storm of them costs an event.
//!
//! ```text
//! budget   their part of the journal's space
//! shelves  their folder, and whose tracebacks must go
//! shelf    the files of one queue
//! page     finds those of some events
//! ```

mod budget;
mod page;
mod shelf;
mod shelves;

use std::mem;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

pub(super) use self::budget::Budget;
use self::shelves::{Bounds, Shelves};
use super::{Search, Settings, locked};
use crate::core::jobs::queue::{AddedTracebacks, WaitingTracebacks};
use crate::net::proto::ListEventsResponse;

const FOLDER: &str = "tracebacks";
/// How long calls wait for others, so that the folder is not tidied for each.
const GATHER: Duration = Duration::from_millis(100);

pub(super) struct Tracebacks {
    folder: PathBuf,
    settings: Settings,
    /// How many bytes can wait. About as many are for the knowledge of the files.
    memory: usize,
    pub(super) budget: Arc<Budget>,
    /// The only lock that the replication thread takes.
    waiting: Mutex<WaitingTracebacks>,
    arrived: Condvar,
    shelves: OnceLock<Mutex<Shelves>>,
}

impl Tracebacks {
    /// Takes the journal's folder. It touches no file yet.
    pub(super) fn new(journal: &Path, settings: Settings, memory: usize) -> Self {
        let (waiting, arrived, shelves) = Default::default();
        let (folder, budget) = (journal.join(FOLDER), Arc::new(Budget::new()));
        Self { folder, settings, memory, budget, waiting, arrived, shelves }
    }

    /// Takes a call, or drops it if too many wait. It never waits for the disk.
    pub(super) fn add(&self, call: AddedTracebacks) {
        locked(&self.waiting).add(call, self.memory);
        self.arrived.notify_one();
    }

    /// Waits until a write is due, or for `longest` if nothing comes.
    pub(super) fn wait(&self, longest: Duration) {
        drop(
            self.arrived
                .wait_timeout_while(locked(&self.waiting), longest, |it| it.calls.is_empty()),
        );
        std::thread::sleep(GATHER);
    }

    /// Writes what waits, and deletes what is too old or has no space. Blocks.
    pub(super) fn flush(&self, now: u64) {
        drop(self.flushed(now));
    }

    /// Gives the failures on a page of this search their tracebacks. Blocks.
    pub(super) fn fill(&self, page: &mut ListEventsResponse, search: &Search, now: u64) {
        if let Some(shelf) = self.flushed(now).all.get(&search.queue) {
            page::fill(page, shelf, search.oldest_first);
        }
    }

    fn flushed(&self, now: u64) -> MutexGuard<'_, Shelves> {
        let load = || Mutex::new(Shelves::load(self.folder.clone(), self.settings.is_new));
        let mut shelves = locked(self.shelves.get_or_init(load));
        let bounds = Bounds {
            bytes: self.budget.allowed(),
            memory: self.memory as u64,
            time: u64::try_from(self.settings.retention.time.as_millis()).unwrap_or(u64::MAX),
        };
        let waiting = mem::take(&mut *locked(&self.waiting));
        shelves.make_space(now, bounds);
        for call in waiting.calls.iter().filter(|_| bounds.bytes > 0) {
            shelves.add(call, now, bounds);
        }
        self.budget.set_used(shelves.size(0));
        shelves
    }
}
