//! One file of events without a gap, and the index that it gets when it ends.
//!
//! ```text
//! events-N  a frame for each write:  span | events
//! index-N   three frames:            span | length of events-N | holders;  the Bloom filter;  queues
//! span      first position | the one after the last | earliest time | latest time
//! ```

use std::collections::{BTreeSet, HashMap};
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::ops::Range;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use super::bloom::Bloom;
use super::frame::{frame, frames};
use super::holders::{BLOCK, Holders, QueueShares};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::{JobEvent, Position, Stamp, Subject, events_in};

const EVENTS: &str = "events-";
const INDEX: &str = "index-";
/// No more than this is read of a file, in bytes. Only a damaged one is longer.
const LONGEST: u64 = 32 << 20;
/// The first frame of an index is shorter, in bytes.
const SUMMARY: u64 = 512;
/// What becomes a file of events once it is whole.
const DRAFT: &str = "draft";
/// The position of a cluster's first event is no lower.
pub(super) const FIRST: Position = Position { round: 0, entry: 1, index: 0 };

/// Which events something has.
#[derive(Clone, Debug)]
pub(super) struct Span {
    pub(super) covered: Range<Position>,
    /// The earliest and the latest time, in milliseconds since 1970.
    pub(super) times: [u64; 2],
}

impl Span {
    pub(super) fn extend(&mut self, next: &Self) {
        let ([first, last], [from, to]) = (self.times, next.times);
        (self.covered.end, self.times) = (next.covered.end, [first.min(from), last.max(to)]);
    }

    fn encode(&self, writer: &mut Writer<'_>) {
        [self.covered.start, self.covered.end].into_iter().for_each(|it| it.encode(writer));
        self.times.into_iter().for_each(|time| writer.varint(time));
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let covered = Position::decode(reader)?..Position::decode(reader)?;
        Ok(Self { covered, times: [reader.varint()?, reader.varint()?] })
    }
}

/// The events of one write.
pub(super) struct Block<'a> {
    pub(super) span: Span,
    pub(super) bytes: &'a [u8],
}

impl<'a> Block<'a> {
    /// After a restart, the bytes can begin with events that an earlier block has. Those are left out.
    pub(super) fn events(&self) -> impl Iterator<Item = (Stamp, Subject, JobEvent<'a>)> + use<'a> {
        let start = self.span.covered.start;
        events_in(self.bytes).filter(move |(_, subject, _)| subject.position >= start)
    }
}

/// The whole blocks at the beginning of a file of events, as far as each follows the one before.
pub(super) fn blocks(file: &[u8]) -> impl Iterator<Item = Block<'_>> {
    let mut end = None;
    frames(file).map_while(move |content| {
        let mut reader = Reader::new(content);
        let span = Span::decode(&mut reader).ok()?;
        let follows = end.replace(span.covered.end).is_none_or(|end| end == span.covered.start);
        follows.then_some(Block { span, bytes: reader.take(reader.remaining()).ok()? })
    })
}

/// What is known of a segment without reading it.
#[derive(Clone, Debug)]
pub(super) struct Segment {
    pub(super) number: u64,
    pub(super) span: Span,
    /// The lengths of its two files, in bytes.
    pub(super) length: u64,
    index_length: u64,
    pub(super) holders: Holders,
}

impl Segment {
    fn new(number: u64, span: Span, length: u64) -> Self {
        Self { number, span, length, index_length: 0, holders: Holders::default() }
    }

    /// The number in the name of either file of a segment.
    pub(super) fn number_of(name: &str) -> Option<u64> {
        name.strip_prefix(EVENTS).or_else(|| name.strip_prefix(INDEX))?.parse().ok()
    }

    /// Reads a segment's index, or else makes that again. None if the segment has no whole block, or only that index knew its losses.
    pub(super) fn load(folder: &Path, number: u64) -> Option<Self> {
        let [events, index] = paths(folder, number);
        let length = fs::metadata(&events).ok()?.len();
        let indexed = || {
            let (bytes, index_length) = (read(&index, SUMMARY), fs::metadata(&index).ok()?.len());
            let mut reader = Reader::new(frames(&bytes).next()?);
            let span = Span::decode(&mut reader).ok()?;
            reader.varint().ok().filter(|it| *it == length)?;
            let holders = Holders::decode(&mut reader).unwrap_or_default();
            Some(Self { number, span, length, index_length, holders })
        };
        indexed().or_else(|| {
            let (file, mut bloom) = (read(&events, LONGEST), Bloom::new());
            let mut span = blocks(&file).next().filter(|it| !it.span.covered.is_empty())?.span;
            for block in blocks(&file) {
                span.extend(&block.span);
                block.events().for_each(|(_, subject, event)| bloom.add(subject.queue.id, &event));
            }
            let mut segment = Self::new(number, span, length);
            segment.write_index(folder, bloom, &QueueShares::default());
            Some(segment)
        })
    }

    /// What it takes of the disk, in bytes.
    pub(super) fn size(&self) -> u64 {
        [self.length, self.index_length].iter().map(|length| length.next_multiple_of(BLOCK)).sum()
    }

    /// Its file of events, as far as that can be read.
    pub(super) fn read_events(&self, folder: &Path) -> Vec<u8> {
        let [events, _] = paths(folder, self.number);
        read(&events, self.length.min(LONGEST))
    }

    /// None if it has no whole index.
    pub(super) fn read_bloom(&self, folder: &Path) -> Option<Bloom> {
        let [_, index] = paths(folder, self.number);
        Bloom::of_bytes(frames(&read(&index, self.index_length.min(LONGEST))).nth(1)?)
    }

    /// The prefix of each of its queues. None if it has no whole index.
    pub(super) fn read_queues(&self, folder: &Path) -> Option<HashMap<QueueId, u64>> {
        let [_, index] = paths(folder, self.number);
        frames(&read(&index, self.index_length.min(LONGEST))).nth(2).map(QueueShares::decode)
    }

    /// Gives its files one block in place of all that they have. The events of the prefixes `lost` were left out of that.
    ///
    /// An empty block comes first. So even without its index, the file does not pass for whole.
    pub(super) fn replace(
        &self,
        folder: &Path,
        block: &Block<'_>,
        queues: HashMap<QueueId, u64>,
        lost: BTreeSet<u64>,
    ) -> io::Result<Self> {
        let ([events, _], draft) = (paths(folder, self.number), folder.join(DRAFT));
        let mut open = OpenSegment::create_at(&draft, self.number, &block.span)?;
        open.segment.holders.lost = lost;
        let mark = Block { span: open.segment.span.clone(), bytes: &[] };
        (open.append(&mark, []))
            .and_then(|()| open.append(block, queues))
            .and_then(|()| fs::rename(&draft, events))
            .inspect_err(|_| delete_draft(folder))?;
        Ok(open.close(folder))
    }

    /// A failure only makes searches slower, and lets the segment go only as a whole.
    fn write_index(&mut self, folder: &Path, bloom: Bloom, queues: &QueueShares) {
        self.holders.large = queues.large(self.length);
        let ([_, index], bloom) = (paths(folder, self.number), bloom.into_bytes());
        let mut bytes = frame(0, |writer| {
            self.span.encode(writer);
            writer.varint(self.length);
            self.holders.encode(writer);
        });
        bytes.extend(frame(bloom.len(), |writer| writer.bytes(&bloom)));
        bytes.extend(frame(0, |writer| queues.encode(writer)));
        self.index_length = bytes.len() as u64;
        create(&index).and_then(|mut file| file.write_all(&bytes)).unwrap_or_default();
    }
}

/// Deletes the files of a segment, as far as it can.
pub(super) fn delete(folder: &Path, number: u64) {
    paths(folder, number).into_iter().for_each(|path| fs::remove_file(path).unwrap_or_default());
}

/// Deletes what [`Segment::replace`] has left unfinished.
pub(super) fn delete_draft(folder: &Path) {
    fs::remove_file(folder.join(DRAFT)).unwrap_or_default();
}

/// The segment that is being written.
pub(super) struct OpenSegment {
    pub(super) segment: Segment,
    file: File,
    bloom: Bloom,
    queues: QueueShares,
}

impl OpenSegment {
    /// An empty one, for events from the beginning of this span on.
    pub(super) fn create(folder: &Path, number: u64, span: &Span) -> io::Result<Self> {
        let [events, _] = paths(folder, number);
        Self::create_at(&events, number, span)
    }

    fn create_at(path: &Path, number: u64, Span { covered, times }: &Span) -> io::Result<Self> {
        let span = Span { covered: covered.start..covered.start, times: *times };
        let (segment, queues) = (Segment::new(number, span, 0), QueueShares::default());
        Ok(Self { segment, file: create(path)?, bloom: Bloom::new(), queues })
    }

    /// After an error, nothing more can be appended.
    pub(super) fn append(
        &mut self,
        block: &Block<'_>,
        prefixes: impl IntoIterator<Item = (QueueId, u64)>,
    ) -> io::Result<()> {
        let bytes = frame(block.bytes.len(), |writer| {
            block.span.encode(writer);
            writer.bytes(block.bytes);
        });
        self.segment.length += bytes.len() as u64;
        self.file.write_all(&bytes)?;
        self.segment.span.extend(&block.span);
        self.queues.name(prefixes);
        for (_, subject, event) in block.events() {
            self.bloom.add(subject.queue.id, &event);
            self.queues.count(subject.queue.id, &event);
        }
        Ok(())
    }

    /// Whether somebody else has deleted its file, or given it another length.
    pub(super) fn was_changed(&self, folder: &Path) -> bool {
        let [events, _] = paths(folder, self.segment.number);
        !fs::metadata(events).is_ok_and(|file| file.len() == self.segment.length)
    }

    pub(super) fn close(mut self, folder: &Path) -> Segment {
        self.segment.write_index(folder, self.bloom, &self.queues);
        self.segment
    }
}

fn paths(folder: &Path, number: u64) -> [PathBuf; 2] {
    [EVENTS, INDEX].map(|kind| folder.join(format!("{kind}{number:010}")))
}

/// Errors and keys are for callers with the right `read`, so other users of the machine cannot open it.
pub(super) fn create(path: &Path) -> io::Result<File> {
    File::options().write(true).create(true).truncate(true).mode(0o600).open(path)
}

/// Up to `most` bytes of a file. What cannot be read is missing, as if the file ended there.
pub(super) fn read(path: &Path, most: u64) -> Vec<u8> {
    let mut bytes =
        Vec::with_capacity(fs::metadata(path).map_or(0, |it| it.len().min(most)) as usize);
    File::open(path).and_then(|file| file.take(most).read_to_end(&mut bytes)).unwrap_or_default();
    bytes
}
