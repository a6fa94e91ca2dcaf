//! The thread that owns storage. Writing and syncing block for milliseconds, and the event loop never does.
//!
//! All writes that arrive during a sync share the next one (group commit): the slower the disk, the larger the groups. Each
//! direction costs at most one wake-up, and none while the other side is busy.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tracing::{info, warn};

use super::durability::Durability;
use crate::core::messages::entry::{Record, Replacement};
use crate::core::replica::{Image, Space};

/// How soon writes are retried when the disk is full.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The longest such interval. The interval grows if an attempt takes long to fail.
const LONGEST_RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// How long a write can stay unsynced if nobody waits for a sync.
const SYNC_INTERVAL: Duration = Duration::from_millis(100);

/// How often the free space is checked while there are writes, and while there are none.
const LOOK_INTERVAL: Duration = Duration::from_millis(10);
const IDLE_LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// A write of this many bytes triggers a check at once. A fast disk takes megabytes between two regular checks.
const LARGE_WRITE: usize = 128 << 10;

/// At most about this many bytes share a sync. On a slow disk, more would delay the acks for too long.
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
    /// After [`NotWritten::Full`] it can be retried: storage still has all unsynced data. After any other error, the writes
    /// since the last sync may be lost, even if a later sync succeeds.
    fn sync(&mut self) -> Result<(), NotWritten>;

    /// Replaces all records, durably.
    ///
    /// # Errors
    /// As [`Self::append`].
    fn replace(&mut self, replacement: &Replacement) -> Result<(), NotWritten>;

    /// Whether the log was found to be damaged since the last call.
    fn cannot_be_read_back(&mut self) -> bool;

    /// Drives snapshots, and returns the disk's space report. `snapshot` asks for the next one now.
    ///
    /// # Errors
    /// Why storage failed, as a message for users.
    fn look_after(&mut self, snapshot: bool) -> Result<Space, String>;

    /// Whether a snapshot would begin if there were an image for it.
    fn wants_image(&mut self) -> bool;

    /// Begins that snapshot. `is_written`: whether all records from before the image were appended. No later one was.
    ///
    /// # Errors
    /// Why storage failed, as a message for users.
    fn begin_snapshot(&mut self, image: Image, is_written: bool) -> Result<(), String>;

    /// Records durably whether acks run ahead of the disk from now on. While they do, the log cannot be trusted after a
    /// crash.
    ///
    /// # Errors
    /// After [`NotWritten::Full`] it may be tried again.
    fn mark_async(&mut self, runs_ahead: bool) -> Result<(), NotWritten>;
}

/// Why something was not written, or is not durable.
#[derive(Debug)]
pub(super) enum NotWritten {
    /// There is no space.
    Full,
    /// Writing failed, and why, as a message for users.
    Failed(String),
}

/// How far the thread has come.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Progress {
    /// How many of this incarnation's writes are durable, counted from the first.
    pub writes: u64,
    /// Whether there is no space for those after them.
    pub full: bool,
    /// How often the log was found to be damaged.
    pub unreadable: u64,
    /// How many images it has requested for snapshots. It waits for each before it requests the next.
    pub images: u64,
    /// The disk's space report; none before the first check.
    pub space: Option<Space>,
    /// Why the thread has ended before it was told to, as a message for users.
    pub failure: Option<String>,
}

/// What is handed over at a time.
enum Batch {
    Records(Vec<Record>),
    Replacement(Arc<Replacement>),
    Snapshot,
    Image(Box<Image>),
    Look,
}

/// The event loop's side of the thread. Once it is dropped, the thread writes what it was given and ends.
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
    /// If the thread cannot be spawned.
    pub(super) fn start(mut store: impl Store, durability: Durability) -> io::Result<Self> {
        let (batches, given) = mpsc::channel();
        // Check the space now. Otherwise the first heartbeats would claim free space, and replicas with nearly full disks
        // would step aside for this one. If this check fails, so does the next, which ends the thread.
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
            image: None,
            awaits_image: false,
            wants_look: false,
            looked_at: Instant::now(),
        };
        let thread = thread::Builder::new()
            .stack_size(crate::model::types::BACKGROUND_STACK)
            .name("disk".to_owned())
            .spawn(|| writer.run())?;
        Ok(Self { batches: Some(batches), progress, thread })
    }

    /// Hands over records, to be written after all earlier ones. The caller bounds how many can wait.
    pub(super) fn write(&self, records: Vec<Record>) {
        if let Some(batches) = &self.batches {
            // If the thread has ended, its last progress says why.
            batches.send(Batch::Records(records)).ok();
        }
    }

    /// Hands over a replacement for all that was written before.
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

    /// Answers [`Progress::images`]. All records from before the image must have been handed over.
    pub(super) fn image(&self, image: Image) {
        if let Some(batches) = &self.batches {
            batches.send(Batch::Image(Box::new(image))).ok();
        }
    }

    /// Asks for a check of the free space, because another thread has used some.
    pub(super) fn look(&self) {
        if let Some(batches) = &self.batches {
            batches.send(Batch::Look).ok();
        }
    }

    /// Waits for further progress. Cancel safe.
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

    /// Waits until everything is written and the thread has ended.
    ///
    /// # Errors
    /// Why not everything could be written, as a message for users.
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
    /// The replacement for all earlier writes, until it is written.
    replacement: Option<Arc<Replacement>>,
    /// How many writes it stands for: itself, and those that waited before it.
    covered: u64,
    /// Taken, and not written yet; after the replacement.
    waiting: Vec<Record>,
    /// How many writes were made in this incarnation.
    written: u64,
    /// When the oldest write was made that no sync covers.
    unsynced_since: Option<Instant>,
    /// Whether one of those must be durable before it is reported, whatever the durability setting.
    must_be_durable: bool,
    /// When writing is tried again; none while there is space.
    retry_at: Option<Instant>,
    /// Whether storage says that acks run ahead of the disk.
    marked: bool,
    wants_snapshot: bool,
    /// Whether a snapshot was asked for while writes waited for space. It lacks them, so its sweep leaves their garbage, and
    /// it must be repeated.
    repeats_snapshot: bool,
    /// The image for the next snapshot, and whether a requested one has yet to come.
    image: Option<Box<Image>>,
    awaits_image: bool,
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
            let is_asked = self.wants_snapshot || self.wants_look || self.image.is_some();
            if more && (is_asked || self.looked_at.elapsed() >= LOOK_INTERVAL) {
                self.look_after()?;
            }
        }
        self.close()
    }

    fn look_after(&mut self) -> Result<(), String> {
        self.repeats_snapshot |= self.wants_snapshot && self.retry_at.is_some();
        if let Some(image) = self.image.take() {
            let is_written = self.waiting.is_empty() && self.replacement.is_none();
            self.store.begin_snapshot(*image, is_written)?;
        }
        let space = self.store.look_after(std::mem::take(&mut self.wants_snapshot))?;
        (self.looked_at, self.wants_look) = (Instant::now(), false);
        let unreadable = self.store.cannot_be_read_back();
        let asks = !self.awaits_image && self.store.wants_image();
        self.awaits_image |= asks;
        self.report.send_if_modified(|progress| {
            progress.unreadable += u64::from(unreadable);
            progress.images += u64::from(asks);
            progress.space.replace(space) != Some(space) || unreadable || asks
        });
        Ok(())
    }

    /// The deadline for syncing what was written.
    fn sync_due(&self) -> Option<Instant> {
        self.unsynced_since.map(|since| since + SYNC_INTERVAL)
    }

    /// Waits for something to do and takes all that waits. Returns whether more may come.
    fn take(&mut self) -> bool {
        // Without space nothing else is due before the next try.
        let due = self.retry_at.or_else(|| self.sync_due());
        let due = due.unwrap_or_else(|| self.looked_at + IDLE_LOOK_INTERVAL);
        match self.given.recv_timeout(due.saturating_duration_since(Instant::now())) {
            Ok(batch) => {
                let mut bytes = self.take_batch(batch);
                // The log is cut right behind an image, so later records must go to the next segment.
                while bytes < MAX_GROUP
                    && self.image.is_none()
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

    /// Returns the bytes of its records.
    fn take_batch(&mut self, batch: Batch) -> usize {
        match batch {
            Batch::Records(records) => {
                let bytes = records.iter().map(Record::bytes).sum();
                self.waiting.extend(records);
                bytes
            }
            Batch::Replacement(replacement) => {
                // The replacement covers the waiting records, so they count as written with it.
                self.covered += self.waiting.len() as u64 + 1;
                self.waiting.clear();
                // The image is of the old log.
                (self.replacement, self.image) = (Some(replacement), None);
                0
            }
            Batch::Snapshot => {
                self.wants_snapshot = true;
                0
            }
            Batch::Image(image) => {
                (self.image, self.awaits_image) = (Some(image), false);
                0
            }
            Batch::Look => {
                self.wants_look = true;
                0
            }
        }
    }

    /// Writes all that waits, and reports the progress.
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
                // An attempt can take long, and uses disk space that others need meanwhile.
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
        // A promise or a fence that is lost in a crash could be broken. Losing an entry is what the async setting allows.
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

    /// Leaves storage so that the next incarnation can trust all of it.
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
            // The missing writes were never reported as durable.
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
