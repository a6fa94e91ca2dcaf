//! The thread that owns storage. Writing and syncing block for milliseconds, and the event loop never does.
//!
//! All writes that came while the last ones were synced share the next sync (group commit): the slower the disk, the
//! larger the groups. Each direction costs one waking at most, and none while the other side is busy anyway.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tracing::{info, warn};

use super::durability::Durability;
use crate::entry::{Record, Replacement};
use crate::replica::Space;

/// How soon writes are tried again for which there was no room.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// And at the latest, where it takes long to find out that there still is none.
const LONGEST_RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// How long what was written may stay without a sync where nobody waits for one.
const SYNC_INTERVAL: Duration = Duration::from_millis(100);

/// How often the room on the disk is looked at while there are writes, and without any.
const LOOK_INTERVAL: Duration = Duration::from_millis(10);
const IDLE_LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// A write of so many bytes is followed by a look at once. A fast disk takes megabytes between two regular ones.
const LARGE_WRITE: usize = 128 << 10;

/// About so many bytes share a sync at most. On a slow disk, more would hold up the acks for too long.
const MAX_GROUP: usize = 4 << 20;

/// What the thread does with storage.
pub(super) trait Store: Send + 'static {
    /// Writes records after all earlier ones.
    ///
    /// # Errors
    /// After [`NotWritten::Full`] the same records may be written again.
    fn append(&mut self, records: &[Record]) -> Result<(), NotWritten>;

    /// Makes all that was written durable.
    ///
    /// # Errors
    /// After [`NotWritten::Full`] it may be tried again: storage still has all that is not durable. After another error what
    /// was written since the last sync may be lost, whatever a further one says.
    fn sync(&mut self) -> Result<(), NotWritten>;

    /// Puts what others delivered in the place of all records, durably.
    ///
    /// # Errors
    /// As [`Self::append`].
    fn replace(&mut self, replacement: &Replacement) -> Result<(), NotWritten>;

    /// Whether it was found, since this was asked last, that what was written cannot be read back.
    fn cannot_be_read_back(&mut self) -> bool;

    /// Goes on with snapshots, and tells how much room there is. With `snapshot`, the next one is wanted now.
    ///
    /// # Errors
    /// Why storage failed, for people.
    fn look_after(&mut self, snapshot: bool) -> Result<Space, String>;

    /// Notes durably whether acks run ahead of the disk from now on: what a crash leaves then is not to be trusted.
    ///
    /// # Errors
    /// After [`NotWritten::Full`] it may be tried again.
    fn mark_async(&mut self, runs_ahead: bool) -> Result<(), NotWritten>;
}

/// Why something was not written, or is not durable.
#[derive(Debug)]
pub(super) enum NotWritten {
    /// There is no room.
    Full,
    /// Writing failed, and why, for people.
    Failed(String),
}

/// How far the thread has come.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Progress {
    /// How many of this life's writes are durable, the first so many.
    pub writes: u64,
    /// Whether there is no room for those after them.
    pub full: bool,
    /// How often it was found that what was written cannot be read back.
    pub unreadable: u64,
    /// How much room there is; none before the first look.
    pub space: Option<Space>,
    /// Why the thread has ended before it was told to, for people.
    pub failure: Option<String>,
}

/// What is handed over at a time.
enum Batch {
    Records(Vec<Record>),
    Replacement(Arc<Replacement>),
    Snapshot,
    Look,
}

/// The event loop's side of the thread. Once it is dropped, the thread writes down what it was given and ends.
pub(super) struct DiskThread {
    /// None once the thread was told to end.
    batches: Option<mpsc::Sender<Batch>>,
    progress: watch::Receiver<Progress>,
    thread: JoinHandle<()>,
}

impl DiskThread {
    /// Starts the thread.
    ///
    /// # Errors
    /// When the system has no thread left.
    pub(super) fn start(mut store: impl Store, durability: Durability) -> io::Result<Self> {
        let (batches, given) = mpsc::channel();
        // Otherwise its first heartbeats would claim room, and replicas with short disks would step aside for it. If this look
        // fails, so does the next, which ends the thread.
        let space = store.look_after(false).ok();
        let (report, progress) = watch::channel(Progress { space, ..Progress::default() });
        let writer = Writer {
            store,
            durability,
            given,
            report,
            replacement: None,
            covered: 0,
            waiting: Vec::new(),
            written: 0,
            unsynced_since: None,
            must_be_durable: false,
            retry_at: None,
            marked: false,
            wants_snapshot: false,
            repeats_snapshot: false,
            wants_look: false,
            looked_at: Instant::now(),
        };
        let thread = thread::Builder::new().name("disk".to_owned()).spawn(|| writer.run())?;
        Ok(Self { batches: Some(batches), progress, thread })
    }

    /// Hands over records, to be written after all earlier ones. How many may wait is bounded by who asks for them.
    pub(super) fn write(&self, records: Vec<Record>) {
        if let Some(batches) = &self.batches {
            // A thread that has ended says why by its last progress.
            batches.send(Batch::Records(records)).ok();
        }
    }

    /// Hands over what takes the place of all that was written before.
    pub(super) fn replace(&self, replacement: Arc<Replacement>) {
        if let Some(batches) = &self.batches {
            batches.send(Batch::Replacement(replacement)).ok();
        }
    }

    /// Asks for a snapshot of all that was handed over.
    pub(super) fn snapshot(&self) {
        if let Some(batches) = &self.batches {
            batches.send(Batch::Snapshot).ok();
        }
    }

    /// Asks for a look at the room, because another thread has taken some.
    pub(super) fn look(&self) {
        if let Some(batches) = &self.batches {
            batches.send(Batch::Look).ok();
        }
    }

    /// Waits for further progress. May be dropped while it waits.
    pub(super) async fn progressed(&mut self) {
        // An error means that the thread has ended, which its progress and `wait_for_end` tell.
        self.progress.changed().await.ok();
    }

    /// How far the thread has come.
    pub(super) fn progress(&mut self) -> Progress {
        self.progress.borrow_and_update().clone()
    }

    /// Whether the thread has ended.
    pub(super) fn has_ended(&self) -> bool {
        self.progress.has_changed().is_err()
    }

    /// Waits until all is written down and the thread has ended.
    ///
    /// # Errors
    /// Why not all could be written down, for people.
    pub(super) async fn end(mut self) -> Result<(), String> {
        self.batches = None;
        while self.progress.changed().await.is_ok() {}
        let failure = self.progress.borrow().failure.clone();
        match self.thread.join() {
            Ok(()) => failure.map_or(Ok(()), Err),
            // A broken invariant ends the process, wherever it was found.
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}

/// What the thread owns.
struct Writer<S> {
    store: S,
    durability: Durability,
    given: mpsc::Receiver<Batch>,
    report: watch::Sender<Progress>,
    /// What takes the place of all written so far, until it is written itself.
    replacement: Option<Arc<Replacement>>,
    /// How many writes it stands for: itself, and those that waited before it.
    covered: u64,
    /// Taken, and not written yet; after the replacement.
    waiting: Vec<Record>,
    /// How many were written in this life.
    written: u64,
    /// When the oldest write was made that no sync covers.
    unsynced_since: Option<Instant>,
    /// Whether one of those must be durable before anybody hears of it, whatever the setting.
    must_be_durable: bool,
    /// When writing is tried again; none while there is room.
    retry_at: Option<Instant>,
    /// Whether storage says that acks run ahead of the disk.
    marked: bool,
    wants_snapshot: bool,
    /// Whether a snapshot was asked for while writes waited for room. It lacks them, so its sweep leaves their garbage.
    repeats_snapshot: bool,
    wants_look: bool,
    looked_at: Instant,
}

impl<S: Store> Writer<S> {
    fn run(mut self) {
        if let Err(why) = self.work() {
            self.report.send_modify(|progress| progress.failure = Some(why));
        }
    }

    fn work(&mut self) -> Result<(), String> {
        let mut more = true;
        while more {
            more = self.take();
            let now = Instant::now();
            let waits = !self.waiting.is_empty() || self.replacement.is_some();
            if (waits || self.sync_due().is_some_and(|due| due <= now))
                && (!more || self.retry_at.is_none_or(|at| at <= now))
            {
                self.write_down(now)?;
            }
            let is_asked = self.wants_snapshot || self.wants_look;
            if more && (is_asked || self.looked_at.elapsed() >= LOOK_INTERVAL) {
                self.look_after()?;
            }
        }
        self.close()
    }

    fn look_after(&mut self) -> Result<(), String> {
        self.repeats_snapshot |= self.wants_snapshot && self.retry_at.is_some();
        let space = self.store.look_after(std::mem::take(&mut self.wants_snapshot))?;
        (self.looked_at, self.wants_look) = (Instant::now(), false);
        let unreadable = self.store.cannot_be_read_back();
        self.report.send_if_modified(|progress| {
            progress.unreadable += u64::from(unreadable);
            progress.space.replace(space) != Some(space) || unreadable
        });
        Ok(())
    }

    /// When what was written is synced at the latest.
    fn sync_due(&self) -> Option<Instant> {
        self.unsynced_since.map(|since| since + SYNC_INTERVAL)
    }

    /// Waits for something to do and takes all that waits; gives whether more may come.
    fn take(&mut self) -> bool {
        // Without room nothing else is due before the next try.
        let due = self.retry_at.or_else(|| self.sync_due());
        let due = due.unwrap_or_else(|| self.looked_at + IDLE_LOOK_INTERVAL);
        match self.given.recv_timeout(due.saturating_duration_since(Instant::now())) {
            Ok(batch) => {
                let mut bytes = self.take_batch(batch);
                while bytes < MAX_GROUP
                    && let Ok(batch) = self.given.try_recv()
                {
                    bytes += self.take_batch(batch);
                }
                self.wants_look |= bytes >= LARGE_WRITE;
                true
            }
            Err(RecvTimeoutError::Timeout) => true,
            Err(RecvTimeoutError::Disconnected) => false,
        }
    }

    /// Gives the bytes of its records.
    fn take_batch(&mut self, batch: Batch) -> usize {
        match batch {
            Batch::Records(records) => {
                let bytes = records.iter().map(Record::bytes).sum();
                self.waiting.extend(records);
                bytes
            }
            Batch::Replacement(replacement) => {
                // What waits is as good as written with it.
                self.covered += self.waiting.len() as u64 + 1;
                self.waiting.clear();
                self.replacement = Some(replacement);
                0
            }
            Batch::Snapshot => {
                self.wants_snapshot = true;
                0
            }
            Batch::Look => {
                self.wants_look = true;
                0
            }
        }
    }

    /// Writes all that waits, and tells how far that came.
    fn write_down(&mut self, now: Instant) -> Result<(), String> {
        match self.write_and_sync(now) {
            Ok(()) => {}
            Err(NotWritten::Full) => {
                if self.retry_at.is_none() {
                    warn!(
                        "the disk is full, calls are refused: free some space outside the data directory"
                    );
                    self.report.send_modify(|progress| progress.full = true);
                }
                // An attempt may take long, and takes the disk from others meanwhile.
                let pause = (now.elapsed() * 4).clamp(RETRY_INTERVAL, LONGEST_RETRY_INTERVAL);
                self.retry_at = Some(Instant::now() + pause);
                return Ok(());
            }
            Err(NotWritten::Failed(why)) => return Err(why),
        }
        if self.retry_at.take().is_some() {
            info!("the disk has room again");
            self.wants_snapshot |= std::mem::take(&mut self.repeats_snapshot);
        }
        let writes = self.written;
        let unreadable = self.store.cannot_be_read_back();
        self.report.send_if_modified(|progress| {
            let news = progress.writes != writes || progress.full || unreadable;
            progress.writes = writes;
            progress.unreadable += u64::from(unreadable);
            progress.full = false;
            news
        });
        Ok(())
    }

    /// Writes all that waits, and makes it durable as the setting asks. After [`NotWritten::Full`] the next call goes on where
    /// this one stopped.
    fn write_and_sync(&mut self, now: Instant) -> Result<(), NotWritten> {
        // A promise that a crash takes back could be broken, and so could a fence; an entry that it takes back is what the
        // setting allows.
        let may_be_lost = |record: &Record| {
            matches!(record, Record::Append(_) | Record::Drop { .. } | Record::Delivered(_))
        };
        let runs_ahead = self.waiting.iter().any(may_be_lost);
        if self.durability == Durability::Async && !self.marked && runs_ahead {
            self.store.mark_async(true)?;
            self.marked = true;
        }
        if let Some(replacement) = &self.replacement {
            self.store.replace(replacement)?;
            self.replacement = None;
            self.written += std::mem::take(&mut self.covered);
        }
        if !self.waiting.is_empty() {
            self.store.append(&self.waiting)?;
            self.unsynced_since.get_or_insert(now);
            self.must_be_durable |= !self.waiting.iter().all(may_be_lost);
            self.written += self.waiting.len() as u64;
            self.waiting.clear();
        }
        let due = self.sync_due().is_some_and(|due| due <= now);
        if self.durability == Durability::Fsync || self.must_be_durable || due {
            self.sync()?;
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), NotWritten> {
        self.store.sync()?;
        (self.unsynced_since, self.must_be_durable) = (None, false);
        Ok(())
    }

    /// Leaves storage so that the next life can trust all of it.
    fn close(&mut self) -> Result<(), String> {
        let synced = if self.unsynced_since.is_some() { self.sync() } else { Ok(()) };
        let closed = match synced {
            Ok(()) if self.marked => self.store.mark_async(false),
            synced => synced,
        };
        match closed {
            Ok(()) if self.waiting.is_empty() => {}
            Err(NotWritten::Failed(why)) => return Err(why),
            Err(NotWritten::Full) if self.marked => {
                return Err("the disk is full, and lacks what was acked last (--durability async); free some space outside \
                            the data directory, then start again: the other replicas have it"
                    .to_owned());
            }
            // Nobody was told that they are durable.
            Ok(()) | Err(NotWritten::Full) => {
                warn!(
                    "the disk is full, the last writes are missing: free some space outside the data directory before the next start"
                );
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
