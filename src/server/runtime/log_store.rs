//! The log as the disk's thread uses it.

use std::cmp::max_by_key;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use tracing::error;

use super::disk_thread::{NotWritten, Store};
use super::log_room::LogRoom;
use super::shared::{LENGTHS_INTERVAL, Shared};
use super::snapshots::{SnapshotThread, Wanted};
use super::stagger::Stagger;
use crate::core::messages::entry::{DiskState, Record, Replacement};
use crate::core::replica::{Image, Space};
use crate::core::storage::{Append, Error, Folder, Made, Storage, remove_set_aside};

/// How soon a snapshot is retried after it ran out of space.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// How soon one is retried that could not even begin.
const BEGIN_INTERVAL: Duration = Duration::from_secs(1);

/// With less than 1/`SHORT` of the disk free, body files are merged eagerly.
const SHORT: u64 = 6;

/// Snapshots and removals take their time only while the disk is not short, and has space for so many more segments.
const AMPLE_SEGMENTS: u64 = 8;

/// A replica's log in its folder.
pub(super) struct Log {
    storage: Storage<Folder>,
    snapshots: SnapshotThread,
    shared: Shared,
    /// Whether the replica has asked for a snapshot that is not begun yet.
    is_asked: bool,
    /// The first segment that the last requested snapshot does not cover.
    wanted: u64,
    /// When to retry a snapshot that ran out of space.
    again_at: Option<Instant>,
    /// The length of the segments when the last snapshot ran out of space, if it did.
    failed_at: Option<u64>,
    /// The most bytes that the snapshot in progress has.
    image_size: u64,
    room: LogRoom,
    /// Whether the disk had ample space at the last look.
    is_ample: bool,
    stagger: Stagger,
    /// No image is requested before then.
    not_before: Instant,
    /// When the lengths of the files were compared last.
    checked_at: Instant,
    /// Whether a file is damaged: no snapshot is made until the log is rewritten.
    damaged: bool,
    /// Whether that damage has yet to be reported.
    unreadable: bool,
    /// Whether the disk is recovered once what was written is durable.
    recovers: bool,
}

impl Log {
    pub(super) fn new(
        mut storage: Storage<Folder>,
        snapshots: SnapshotThread,
        shared: Shared,
    ) -> Self {
        // The log was opened without the quota: a start rewrites its end, which takes no new space.
        *storage.disk_mut() = shared.log();
        Self {
            is_ample: false,
            stagger: Stagger::new(storage.segment_length()),
            storage,
            snapshots,
            shared,
            is_asked: false,
            wanted: 0,
            again_at: None,
            failed_at: None,
            image_size: 0,
            room: LogRoom::PLENTY,
            not_before: Instant::now(),
            checked_at: Instant::now(),
            damaged: false,
            unreadable: false,
            recovers: false,
        }
    }

    /// Collects the result of the last snapshot.
    fn watch_snapshots(&mut self) -> Result<(), String> {
        match self.snapshots.made()? {
            Some(Ok(Made::Snapshot { segment, bytes })) => {
                self.storage.snapshot_made(segment, bytes);
                self.failed_at = None;
                self.stagger.ended(Instant::now());
            }
            Some(Ok(Made::Full)) => {
                self.again_at = Some(Instant::now() + RETRY_INTERVAL);
                self.failed_at = Some(self.storage.uncovered());
            }
            None => {}
            Some(Err(error)) => self.note_damage(error)?,
        }
        Ok(())
    }

    fn look_at_files(&self) -> Space {
        // In this order, files that a snapshot removes meanwhile do not make the disk look smaller.
        let (log, unfinished) = self.storage.lengths();
        let (log, (size, free)) = (log + self.shared.removal.pending(), self.shared.disk_space());
        // Without those files the limit falls, and errors are dropped until a snapshot fits.
        let log = if self.failed_at.is_some() { unfinished } else { log };
        Space { size, free, stored: self.shared.files.sweepable_bytes(), log, unfinished }
    }

    fn measure(&mut self) -> Space {
        let mut space = self.look_at_files();
        if self.snapshots.is_busy() && !self.is_ample {
            // What the snapshot writes or renames during a look counts as taken for good. That could refuse a small queue's push.
            let room = |it: &Space| it.free.saturating_add(it.unfinished);
            space = max_by_key(space, self.look_at_files(), room);
        }
        let Space { size, free, .. } = space;
        let snapshot = match self.snapshots.is_busy() {
            true => self.image_size,
            false => self.shared.snapshot_size.load(Relaxed),
        };
        self.room =
            LogRoom::new(space, self.storage.uncovered(), snapshot, self.storage.segment_length());
        self.is_ample = free >= size / SHORT
            && free / AMPLE_SEGMENTS >= self.storage.segment_length()
            && !self.lacks_room();
        // Old files must go faster than new ones come.
        if !self.is_ample || self.storage.segment() > self.wanted {
            self.shared.removal.hurry(true);
        }
        space
    }

    fn lacks_room(&self) -> bool {
        self.room.wants_snapshot(self.storage.uncovered(), self.failed_at.unwrap_or(0))
    }

    /// Waits for the snapshot in progress, if these records would take its room. To the ring this is a slow disk.
    fn give_way(&mut self, records: &[Record]) -> Result<(), String> {
        let more: usize = records.iter().map(Record::bytes).sum();
        if !self.room.is_used_up(self.storage.uncovered() + more as u64) {
            return Ok(());
        }
        self.watch_snapshots()?;
        if self.lacks_room() {
            self.shared.backup_turn.end();
        }
        // A backup can take its turn at any time before the snapshot does.
        while self.snapshots.is_busy() {
            self.shared.backup_turn.end();
            self.shared.removal.hurry(true);
            std::thread::sleep(Duration::from_millis(2));
            self.watch_snapshots()?;
        }
        self.measure();
        Ok(())
    }

    /// The segment before which a snapshot is due, without a request of the replica.
    fn snapshot_due(&self) -> Option<u64> {
        // A failed snapshot is retried when there is more to gain, or when there may be space.
        let again = self.again_at.is_some_and(|at| at <= Instant::now());
        let is_new = again || self.storage.segment() > self.wanted;
        is_new.then(|| self.storage.snapshot_due_with(self.shared.disk_space().1)).flatten()
    }

    /// Ends the segment. Returns whether there was space for that.
    fn end_segment(&mut self) -> Result<bool, String> {
        Ok(self.storage.end_segment().map_err(|error| error.to_string())? == Append::Written)
    }

    /// Asks for a rewrite of the log if the error is damage, and fails otherwise.
    fn note_damage(&mut self, error: Error) -> Result<(), String> {
        let Error::Damaged { .. } = error else { return Err(error.to_string()) };
        if !std::mem::replace(&mut self.damaged, true) {
            error!(damage = %error, "the log on disk is damaged: check the disk");
            self.unreadable = true;
            // The bodies are on the same disk.
            self.shared.files.begin_check();
        }
        Ok(())
    }
}

impl Store for Log {
    fn append(&mut self, records: &[Record]) -> Result<(), NotWritten> {
        self.give_way(records).map_err(NotWritten::Failed)?;
        let checked = self.storage.check_last_length();
        checked.or_else(|error| self.note_damage(error)).map_err(NotWritten::Failed)?;
        let appended = self.storage.append(records);
        written(appended)?;
        self.recovers |= records.contains(&Record::Recovered);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), NotWritten> {
        let synced = self.storage.sync();
        written(synced)?;
        if std::mem::take(&mut self.recovers) {
            // The log that was set aside is useless now, and the next loss would keep it instead of the newer one.
            let removed = remove_set_aside(self.storage.disk_mut());
            removed.map_err(|error| NotWritten::Failed(error.to_string()))?;
        }
        Ok(())
    }

    fn cannot_be_read_back(&mut self) -> bool {
        std::mem::take(&mut self.unreadable)
    }

    fn replace(&mut self, replacement: &Replacement) -> Result<(), NotWritten> {
        // Wait for a snapshot in progress: it reads files that the replacement removes.
        self.shared.removal.hurry(true);
        match self.snapshots.wait() {
            Some(Ok(Made::Snapshot { segment, bytes })) => {
                self.storage.snapshot_made(segment, bytes);
            }
            Some(Ok(Made::Full) | Err(Error::Damaged { .. })) | None => {}
            Some(Err(failure)) => return Err(NotWritten::Failed(failure.to_string())),
        }
        written(self.storage.replace(replacement))?;
        (self.damaged, self.failed_at) = (false, None);
        if replacement.disk == DiskState::Sound {
            // The `Recovered` record may still have been waiting, and been dropped with the others that the replacement
            // covers.
            let removed = remove_set_aside(self.storage.disk_mut());
            removed.map_err(|error| NotWritten::Failed(error.to_string()))?;
        }
        Ok(())
    }

    fn look_after(&mut self, snapshot: bool) -> Result<Space, String> {
        if !self.snapshots.is_busy() && self.checked_at.elapsed() >= LENGTHS_INTERVAL {
            self.checked_at = Instant::now();
            self.storage.check_lengths().or_else(|error| self.note_damage(error))?;
        }
        self.is_asked |= snapshot;
        self.watch_snapshots()?;
        Ok(self.measure())
    }

    fn wants_image(&mut self) -> bool {
        // An image that waits for a backup would keep ever more old pages.
        let can_begin = !self.snapshots.is_busy() && !self.damaged && !self.shared.is_folding();
        let (now, place) = (Instant::now(), self.shared.place.load(Relaxed));
        can_begin
            && self.not_before <= now
            && (self.is_asked || self.lacks_room() || self.snapshot_due().is_some())
            && (!self.is_ample || self.stagger.has_turn(place, now, self.storage.uncovered()))
    }

    fn begin_snapshot(&mut self, image: Image, is_written: bool) -> Result<(), String> {
        if self.snapshots.is_busy() || self.damaged {
            return Ok(());
        }
        // Retries on a full disk must not each take a file.
        let has_ended = self.storage.has_just_ended() || self.end_segment()?;
        let Some(below) = has_ended.then(|| self.storage.segment()).or_else(|| self.snapshot_due())
        else {
            self.not_before = Instant::now() + BEGIN_INTERVAL;
            return Ok(());
        };
        (self.wanted, self.again_at, self.is_asked) = (below, None, false);
        let ((size, free), image) =
            (self.shared.disk_space(), image.if_useful(has_ended && is_written));
        self.image_size = self.shared.snapshot_size.load(Relaxed);
        let cut =
            image.as_ref().filter(|_| is_written).and_then(|it| self.storage.cut_at(it.end()));
        self.stagger.begun(Instant::now());
        // The thread can still be removing body files, and an image that waits keeps old pages.
        self.shared.removal.hurry(true);
        let is_short = free < size / SHORT || self.shared.is_short.load(Relaxed);
        self.snapshots.want(Wanted { below, is_short, image, cut });
        Ok(())
    }

    fn mark_async(&mut self, runs_ahead: bool) -> Result<(), NotWritten> {
        written(self.storage.mark_ahead(runs_ahead))
    }
}

/// Converts storage's result for the disk's thread.
fn written(done: Result<Append, Error>) -> Result<(), NotWritten> {
    match done {
        Ok(Append::Written) => Ok(()),
        Ok(Append::Full) => Err(NotWritten::Full),
        Err(error) => Err(NotWritten::Failed(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;
    use crate::core::storage::{Disk as _, SEGMENT_LENGTH, SpillLimits};

    const QUOTA: u64 = 1_000;

    fn log_in(path: &Path) -> (Log, Shared) {
        let shared = Shared::open(path, Some(QUOTA), SpillLimits::default()).unwrap();
        let opened = Storage::open(Folder::new(path), 1, SEGMENT_LENGTH, &mut |_: Record| {});
        let snapshots = SnapshotThread::start(shared.clone(), 1, 1).unwrap();
        (Log::new(opened.unwrap().0, snapshots, shared.clone()), shared)
    }

    #[test]
    fn a_snapshot_takes_no_room_for_good_before_it_has_removed_the_old_files() {
        let path = tempfile::tempdir().unwrap();
        let (mut log, _) = log_in(path.path());
        assert!(log.append(&[Record::Lost]).is_ok());
        assert!(log.sync().is_ok());
        let before = log.measure();
        let snapshot = path.path().join(format!("snapshot-{:020}", 2));
        let mut room = || Some(log.measure()).map(|it| it.free + it.unfinished).unwrap();

        fs::write(snapshot.with_extension("new"), [7; 100]).unwrap();
        assert_eq!(room(), before.free);
        fs::rename(snapshot.with_extension("new"), snapshot).unwrap();
        let afterwards = before.free + before.log - 100;
        assert_eq!(room(), afterwards);
        fs::remove_file(path.path().join(format!("log-{:020}", 1))).unwrap();
        assert_eq!(room(), afterwards);
    }

    #[test]
    fn every_writer_stops_at_the_quota() {
        let path = tempfile::tempdir().unwrap();
        let (mut log, shared) = log_in(path.path());

        let refusal = (0..QUOTA).find_map(|_| log.append(&[Record::Lost]).err());
        std::assert_matches!(refusal, Some(NotWritten::Full));
        for mut folder in [shared.log(), shared.bodies(), shared.copy()] {
            folder.create("file").unwrap();
            let refusal = folder.write("file", 0, &[7; 100]).unwrap_err();
            assert_eq!(refusal.kind(), std::io::ErrorKind::QuotaExceeded);
        }
    }
}
