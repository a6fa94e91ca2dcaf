//! The file with the figures of tasks. With it, a start reads only the events that came later, however large the journal is.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use super::frame::frames;
use super::segment::{Segment, blocks, create, read};
use super::tasks::Tasks;
use crate::model::codec::Reader;

/// It is written after so many bytes of events.
const EVERY: u64 = 32 << 20;
/// A start reads no more events than this, in bytes, because new ones wait meanwhile. Earlier ones count as a gap.
const MOST_EVENTS: u64 = 2 * EVERY;
/// Only a damaged file is longer, in bytes.
const LONGEST: u64 = 16 << 20;

pub(super) struct Summary {
    path: PathBuf,
    /// What it takes of the disk, in bytes.
    pub(super) size: u64,
    /// The bytes of the events that it lacks.
    pub(super) behind: u64,
    /// When this process last wrote it, in milliseconds since 1970.
    written: u64,
}

impl Summary {
    pub(super) fn new(folder: &Path) -> Self {
        Self { path: folder.join("tasks"), size: 0, behind: 0, written: 0 }
    }

    /// Gives new `tasks` all that the file and the segments know.
    pub(super) fn restore(
        &mut self,
        folder: &Path,
        segments: &[Segment],
        tasks: &mut Tasks,
        now: u64,
    ) {
        let file = read(&self.path, LONGEST);
        self.size = file.len() as u64;
        if frames(&file).next().is_none_or(|it| tasks.decode(&mut Reader::new(it)).is_err()) {
            self.delete();
        }
        let later = segments.iter().rev().take_while(|it| it.span.covered.end > tasks.end());
        let fitting = later.take_while(|segment| {
            self.behind += segment.length;
            self.behind <= MOST_EVENTS
        });
        for segment in &segments[segments.len() - fitting.count()..] {
            blocks(&segment.read_events(folder)).for_each(|block| tasks.add(&block, &[], None));
            tasks.tidy(now);
        }
    }

    /// Writes the file before a journal of `limit` bytes deletes events that it lacks. It is also renewed every `period`
    /// milliseconds, so that old errors leave the disk.
    pub(super) fn keep_up(
        &mut self,
        frame: impl FnOnce() -> Vec<u8>,
        now: u64,
        limit: u64,
        period: u64,
    ) {
        let is_old = self.size > 0 && now.abs_diff(self.written) > period;
        if self.behind < EVERY.min(limit / 2) && !is_old {
            return;
        }
        let (bytes, new) = (frame(), self.path.with_extension("new"));
        (self.behind, self.written, self.size) = (0, now, bytes.len() as u64);
        let write = || create(&new)?.write_all(&bytes).and_then(|()| fs::rename(&new, &self.path));
        if self.size > limit / 4 || write().is_err() {
            self.delete();
        }
    }

    pub(super) fn delete(&mut self) {
        self.size = 0;
        for path in [&self.path, &self.path.with_extension("new")] {
            fs::remove_file(path).unwrap_or_default();
        }
    }
}
