//! The journal's folder: which segments there are, where the next events go, and what must be deleted.

use std::collections::{BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use std::{fs, io};

use tracing::{info, warn};

use super::inbox::Batch;
use super::segment::{Block, OpenSegment, Segment, Span, delete, delete_draft};
use super::summary::Summary;
use super::tasks::Tasks;
use super::thinning::{choose, thin};
use super::tracebacks::Budget;
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::Position;

/// By default the journal takes this part of the disk, or so many bytes if the disk's size is unknown.
const PART_OF_DISK: u64 = 20;
const ON_ANY_DISK: u64 = 1 << 30;
/// A segment ends at this length, in bytes. A search has one in memory.
const SEGMENT: u64 = 4 << 20;
/// It also ends at this part of the journal's size or time, because segments give way as a whole.
const PARTS: u64 = 16;
/// About how many bytes a write takes besides its events.
const FRAME: u64 = 48;

/// How much is kept.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Retention {
    pub time: Duration,
    /// In bytes; none for a twentieth of the disk.
    pub size: Option<u64>,
}

/// How the journal and its replica learn about each other's use of the disk.
pub(crate) struct DiskSpace {
    /// Gives the size of the disk and what is free, in bytes; `u64::MAX` if unknown.
    pub look: Box<dyn Fn() -> (u64, u64) + Send>,
    /// The journal keeps its size here.
    pub taken: Arc<AtomicU64>,
}

/// The segments at one moment, oldest first, and where the journal ends.
pub(super) struct Catalog {
    pub(super) segments: Vec<Segment>,
    pub(super) end: Position,
}

pub(super) struct Store {
    folder: PathBuf,
    retention: Retention,
    disk: DiskSpace,
    tracebacks: Arc<Budget>,
    /// Until the folder was read: whether to delete what it holds.
    unread: Option<bool>,
    closed: VecDeque<Segment>,
    closed_size: u64,
    open: Option<OpenSegment>,
    summary: Summary,
    last_number: u64,
    /// No earlier event is taken any more.
    end: Position,
    /// What [`Self::make_space`] found: the limit of the events in bytes, and whether the disk has space for it.
    limit: u64,
    has_space: bool,
    /// Whether the log has said that writes fail.
    is_failing: bool,
    /// How often a segment was written again.
    pub(super) rewrites: u64,
}

impl Store {
    pub(super) fn new(
        folder: PathBuf,
        retention: Retention,
        clears: bool,
        disk: DiskSpace,
        tracebacks: Arc<Budget>,
    ) -> Self {
        Self {
            summary: Summary::new(&folder),
            folder,
            retention,
            disk,
            tracebacks,
            unread: Some(clears),
            closed: VecDeque::new(),
            closed_size: 0,
            open: None,
            last_number: 0,
            end: Position::default(),
            limit: 0,
            has_space: true,
            is_failing: false,
            rewrites: 0,
        }
    }

    /// The first call reads the folder, and gives the figures of tasks that it has.
    pub(super) fn begin(&mut self, now: u64) -> Option<Tasks> {
        let (clears, mut tasks) = (self.unread.take()?, Tasks::new(self.retention.time));
        self.load(clears);
        if clears {
            self.summary.delete();
        }
        self.summary.restore(&self.folder, self.closed.make_contiguous(), &mut tasks, now);
        self.disk.taken.store(self.taken(), Relaxed);
        Some(tasks)
    }

    /// Writes the figures of tasks, if that is due. They go with the last segment.
    pub(super) fn summarize(&mut self, now: u64, tasks: impl FnOnce() -> Vec<u8>) {
        if self.open.is_some() || !self.closed.is_empty() {
            self.summary.keep_up(tasks, now, self.limit, self.time() / PARTS);
        } else if self.summary.size > 0 {
            self.summary.delete();
        }
        self.disk.taken.store(self.taken(), Relaxed);
    }

    /// Finds the segments. One that cannot be read, or does not follow the others, is deleted.
    fn load(&mut self, clears: bool) {
        delete_draft(&self.folder);
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let numbers: BTreeSet<u64> =
            entries.filter_map(|entry| Segment::number_of(entry.file_name().to_str()?)).collect();
        for number in numbers {
            let segment = (!clears).then(|| Segment::load(&self.folder, number)).flatten();
            match segment.filter(|it| it.span.covered.start >= self.end) {
                Some(segment) => {
                    (self.end, self.last_number) = (segment.span.covered.end, number);
                    self.keep(segment);
                }
                None => delete(&self.folder, number),
            }
        }
    }

    /// Deletes what is too old, and what leaves no space for so many more bytes. The journal keeps twice the replica's
    /// `reserve` free, so it is gone before the disk counts as short.
    pub(super) fn make_space(&mut self, now: u64, reserve: u64, more: u64) {
        let (disk, free) = (self.disk.look)();
        let of_disk = if disk == u64::MAX { ON_ANY_DISK } else { disk / PART_OF_DISK };
        let limit = self.retention.size.unwrap_or(of_disk);
        let spare = free.saturating_add(self.taken()).saturating_sub(reserve.saturating_mul(2));
        self.tracebacks.set_space(limit.min(spare));
        let spare = Budget::rest_of(spare);
        self.limit = Budget::rest_of(limit);
        // What cannot fit is dropped, and must not push out all the rest.
        let more = if more > self.limit { 0 } else { more };
        let (most, oldest) = (self.limit.min(spare), now.saturating_sub(self.time()));
        // Rewriting takes time, and a disk that fills up needs its space at once.
        let last_rewrite = self.rewrites + PARTS;
        while let Some(first) = self.closed.front().or_else(|| Some(&self.open.as_ref()?.segment))
            && (self.size() + more > most || first.span.times[1] < oldest)
        {
            let (number, is_too_old) = (first.number, first.span.times[1] < oldest);
            if !is_too_old && self.rewrites < last_rewrite && self.thin().is_some() {
                continue;
            }
            delete(&self.folder, number);
            match self.closed.pop_front() {
                Some(deleted) => self.closed_size -= deleted.size(),
                None => self.open = None,
            }
        }
        let has_space = spare > more;
        match (std::mem::replace(&mut self.has_space, has_space), has_space) {
            (true, false) => {
                info!(free, "the job history has given up its space: the disk is filling up")
            }
            (false, true) => info!(free, "the job history has space again"),
            _ => {}
        }
        self.disk.taken.store(self.taken(), Relaxed);
    }

    /// Takes the events of a large prefix out of one segment. None if the oldest segment must go instead.
    fn thin(&mut self) -> Option<()> {
        let (longest, time) = (self.longest_segment(), self.time() / PARTS);
        let closed = &*self.closed.make_contiguous();
        let (place, prefix) = choose(closed)?;
        let segment = &closed[place];
        if place == 0 && segment.holders.large == [(prefix, segment.length)] {
            return None;
        }
        // What is left joins the rest of the segment before. Two files of its own would often take more than its events.
        let joins = closed[..place].last().is_some_and(|before| {
            let mut lost = segment.holders.lost.clone();
            lost.insert(prefix);
            before.holders.lost == lost
                && before.span.covered.end == segment.span.covered.start
                && before.length <= longest / 2
                && segment.span.times[1].saturating_sub(before.span.times[0]) <= time
        });
        let first = place - usize::from(joins);
        let thinned = thin(&self.folder, &closed[first..=place], prefix);
        for old in self.closed.drain(first..=place) {
            self.closed_size -= old.size();
            if !thinned.as_ref().is_ok_and(|it| it.number == old.number) {
                delete(&self.folder, old.number);
            }
        }
        // After a failure they leave a gap, like any damage.
        if let Ok(thinned) = thinned {
            self.closed_size += thinned.size();
            self.closed.insert(first, thinned);
        }
        self.rewrites += 1;
        Some(())
    }

    /// In bytes.
    fn longest_segment(&self) -> u64 {
        SEGMENT.min(self.limit / PARTS)
    }

    /// Writes the events of a batch that the journal does not have yet. If it cannot, they leave a gap.
    pub(super) fn append(&mut self, Batch { covered, times, bytes, prefixes }: &Batch) {
        if covered.end <= self.end {
            return;
        }
        let span = Span { covered: covered.start.max(self.end)..covered.end, times: *times };
        self.end = covered.end;
        if covered.is_empty() || !self.has_space || bytes.len() as u64 > self.limit {
            return;
        }
        self.summary.behind += bytes.len() as u64 + FRAME;
        let written = self.write(&Block { span, bytes }, prefixes);
        if let Err(error) = &written {
            self.close();
            if !self.is_failing {
                warn!(%error, folder = %self.folder.display(), "cannot write the job history: it will have a gap");
            }
        }
        self.is_failing = written.is_err();
        self.disk.taken.store(self.taken(), Relaxed);
    }

    fn write(&mut self, block: &Block<'_>, prefixes: &[(QueueId, u64)]) -> io::Result<()> {
        let ends = |Segment { span, length, .. }: &Segment| {
            span.covered.end != block.span.covered.start
                || length + block.bytes.len() as u64 > self.longest_segment()
                || block.span.times[1].saturating_sub(span.times[0]) > self.time() / PARTS
        };
        if self.open.as_ref().is_some_and(|it| ends(&it.segment) || it.was_changed(&self.folder)) {
            self.close();
        }
        let open = match self.open.take() {
            Some(open) => open,
            None => {
                fs::create_dir_all(&self.folder)?;
                self.last_number = self.last_number.wrapping_add(1);
                OpenSegment::create(&self.folder, self.last_number, &block.span)?
            }
        };
        self.open.insert(open).append(block, prefixes.iter().copied())
    }

    /// Ends the open segment. The next events begin a new one.
    pub(super) fn close(&mut self) {
        match self.open.take() {
            Some(open) if open.segment.span.covered.is_empty() => {
                delete(&self.folder, open.segment.number);
            }
            Some(open) => self.keep(open.close(&self.folder)),
            None => {}
        }
    }

    fn keep(&mut self, segment: Segment) {
        self.closed_size += segment.size();
        self.closed.push_back(segment);
    }

    /// What the whole journal takes of the disk, in bytes.
    fn taken(&self) -> u64 {
        self.size() + self.tracebacks.used()
    }

    /// The same without tracebacks.
    fn size(&self) -> u64 {
        self.summary.size
            + self.closed_size
            + self.open.as_ref().map_or(0, |open| open.segment.size())
    }

    /// How long events are kept, in milliseconds.
    fn time(&self) -> u64 {
        u64::try_from(self.retention.time.as_millis()).unwrap_or(u64::MAX)
    }

    pub(super) fn catalog(&self) -> Catalog {
        let open = self.open.as_ref().map(|open| &open.segment);
        Catalog { segments: self.closed.iter().chain(open).cloned().collect(), end: self.end }
    }
}
