//! What happened to each item, in files of this replica. The journal is no part of the replicated state. It is never synced,
//! the replication thread never waits for it, and nothing that is wrong with it stops a replica.
//!
//! ```text
//! inbox    events on their way from the event loop to the journal's thread
//! store    the folder: which segments there are, and which of them must go
//! thinning whose events go first
//! holders  which prefixes a segment has
//! segment  one file of events, and its index
//! frame    the checksummed unit of both files
//! bloom    which items a segment can have
//! search   a page of events
//! sweep    a key, a group or a message in the events of all queues
//! timeline what operators did, in a file of its own
//! tracebacks  where attempts failed, in a folder of their own
//! timings  how long jobs wait and run, for the metrics
//! tasks    what the jobs of each task did in the last day
//! census   which prefix gives way in the tables of both
//! summary  the file that keeps the figures of tasks
//! hand_outs, durations   how long attempts took: as events arrive, and on a page of events
//! ```

mod bloom;
mod census;
mod durations;
mod frame;
mod hand_outs;
mod holders;
mod inbox;
mod search;
mod segment;
mod store;
mod summary;
mod sweep;
mod tasks;
#[cfg(test)]
mod tests;
mod thinning;
mod timeline;
mod timings;
mod tracebacks;

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use self::inbox::Inbox;
pub(crate) use self::search::Search;
use self::segment::{Block, Span};
use self::store::Store;
pub(crate) use self::store::{DiskSpace, Retention};
pub(crate) use self::sweep::{Sought, Swept};
use self::tasks::Tasks;
pub(crate) use self::tasks::{TaskKey, TaskQuery, TaskReport, TaskTotals};
use self::timeline::Timeline;
pub(crate) use self::timeline::{Line, Rank};
use self::timings::Timings;
pub(crate) use self::timings::{QueueTimes, Spread};
use self::tracebacks::Tracebacks;
use crate::core::jobs::queue::AddedTracebacks;
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::{Position, Stamp};
use crate::net::proto::ListEventsResponse;

/// The journal's folder in a data directory.
pub(crate) const FOLDER: &str = "journal";
/// How often a search is made at most.
const TRIES: u32 = 3;

/// What a replica's flags say of its journal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    pub retention: Retention,
    /// Whether a push has its headers and the beginning of its body.
    pub has_bodies: bool,
    /// Whether the data directory is new. A journal in it is then that of another cluster.
    pub is_new: bool,
}

/// How many bytes of events can wait at each step, for a replica with this memory.
pub(crate) fn buffer_for(memory: u64) -> usize {
    (memory / 128).clamp(2 << 20, 8 << 20) as usize
}

/// A journal. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Journal(Arc<Parts>);

struct Parts {
    folder: PathBuf,
    has_bodies: bool,
    inbox: Inbox,
    timeline: Timeline,
    tracebacks: Tracebacks,
    /// Whoever holds it can wait for the disk.
    store: Mutex<Store>,
    tasks: Mutex<Tasks>,
    timings: Mutex<Timings>,
    /// How much of the disk the replica needs free, in bytes.
    reserve: AtomicU64,
}

impl Journal {
    /// A journal in this folder. It touches no file before the first [`Self::flush`].
    pub(crate) fn new(folder: PathBuf, settings: Settings, memory: u64, disk: DiskSpace) -> Self {
        let tracebacks = Tracebacks::new(&folder, settings, buffer_for(memory) / 2);
        Self(Arc::new(Parts {
            has_bodies: settings.has_bodies,
            inbox: Inbox::new(buffer_for(memory)),
            timeline: Timeline::new(folder.clone(), &settings),
            store: Mutex::new(Store::new(
                folder.clone(),
                settings.retention,
                settings.is_new,
                disk,
                tracebacks.budget.clone(),
            )),
            tracebacks,
            tasks: Mutex::new(Tasks::new(settings.retention.time)),
            timings: Mutex::default(),
            reserve: AtomicU64::new(0),
            folder,
        }))
    }

    /// Starts the threads that write. They run until the process ends. `clock` gives milliseconds since 1970.
    ///
    /// # Errors
    /// If the system has no thread left.
    pub(crate) fn start(&self, clock: fn() -> u64) -> io::Result<()> {
        self.repeat("journal", move |journal| {
            journal.flush(clock());
            journal.0.timeline.tend(clock());
            journal.0.inbox.wait(Duration::from_secs(1));
        })?;
        self.repeat("tracebacks", move |journal| {
            journal.flush_tracebacks(clock());
            journal.0.tracebacks.wait(Duration::from_secs(1));
        })
    }

    fn repeat(&self, thread: &str, step: impl Fn(&Self) + Send + 'static) -> io::Result<()> {
        let journal = self.clone();
        let run = move || {
            loop {
                step(&journal);
            }
        };
        std::thread::Builder::new()
            .stack_size(crate::model::types::BACKGROUND_STACK)
            .name(thread.to_owned())
            .spawn(run)
            .map(drop)
    }

    /// Takes all events with these positions, or drops them if too many wait. It never waits for the disk.
    pub(crate) fn add(
        &self,
        covered: Range<Position>,
        stamp: Stamp,
        events: &[u8],
        prefixes: &[(QueueId, u64)],
    ) {
        self.0.inbox.add(covered, stamp, events, prefixes);
    }

    /// Takes the tracebacks of a call, or drops them if too many wait. It never waits for the disk.
    pub(crate) fn add_tracebacks(&self, call: AddedTracebacks) {
        self.0.tracebacks.add(call);
    }

    /// What operators did.
    pub(crate) fn timeline(&self) -> &Timeline {
        &self.0.timeline
    }

    /// The replica needs so many bytes of its disk free.
    pub(crate) fn set_reserve(&self, bytes: u64) {
        self.0.reserve.store(bytes, Relaxed);
    }

    /// Writes what waits, and deletes what is too old or has no space. Blocks.
    pub(crate) fn flush(&self, now: u64) {
        drop(self.flushed(now));
    }

    /// The same for tracebacks.
    pub(crate) fn flush_tracebacks(&self, now: u64) {
        self.0.tracebacks.flush(now);
    }

    fn flushed(&self, now: u64) -> MutexGuard<'_, Store> {
        let mut store = locked(&self.0.store);
        if let Some(tasks) = store.begin(now) {
            *locked(&self.0.tasks) = tasks;
        }
        let reserve = self.0.reserve.load(Relaxed);
        let batches = self.0.inbox.take();
        store.make_space(now, reserve, batches.iter().map(|it| it.bytes.len() as u64).sum());
        for batch in batches {
            store.append(&batch);
            let (mut tasks, mut timings) = (locked(&self.0.tasks), locked(&self.0.timings));
            timings.make_room(batch.times[0]);
            let span = Span { covered: batch.covered, times: batch.times };
            tasks.add(&Block { span, bytes: &batch.bytes }, &batch.prefixes, Some(&mut timings));
        }
        locked(&self.0.tasks).tidy_if_due(now, |end| self.0.timeline.deleted(now, end));
        store.summarize(now, || frame::frame(0, |writer| locked(&self.0.tasks).encode(writer)));
        store
    }

    /// A page of events, up to the last that was added. Blocks.
    pub(crate) fn search(&self, search: &Search, now: u64) -> ListEventsResponse {
        let mut page = self.read(search, now);
        if page.gaps.last().is_some_and(|gap| gap.end_position == page.end_position) {
            // The open segment can be damaged, and nothing behind a damage is read.
            locked(&self.0.store).close();
        }
        if search.with_tracebacks {
            self.0.tracebacks.fill(&mut page, search, now);
        }
        ListEventsResponse { enabled: true, has_bodies: self.0.has_bodies, ..page }
    }

    /// A segment that is written again during a search can show a false gap, or hide a true one. So the search is then repeated, a few times.
    fn read(&self, search: &Search, now: u64) -> ListEventsResponse {
        let mut tries = 0;
        loop {
            let store = self.flushed(now);
            let (catalog, rewrites) = (store.catalog(), store.rewrites);
            drop(store);
            let page = search.run(&self.0.folder, catalog, now);
            tries += 1;
            if tries == TRIES || locked(&self.0.store).rewrites == rewrites {
                return page;
            }
        }
    }

    /// How long the jobs of some queues have waited and run since the start, and those of all others.
    pub(crate) fn timings(&self) -> Vec<(Option<QueueId>, QueueTimes)> {
        locked(&self.0.timings).by_queue()
    }

    /// What the jobs of each task did since the start. It never waits for the disk.
    pub(crate) fn task_totals(&self) -> Vec<(TaskKey, TaskTotals)> {
        locked(&self.0.tasks).totals()
    }

    /// What they did in a window of time, up to the last [`Self::flush`]. It can compute for some milliseconds.
    pub(crate) fn tasks(&self, query: &TaskQuery, now: u64) -> TaskReport {
        let excerpt = locked(&self.0.tasks).excerpt(query, now);
        excerpt.report()
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
