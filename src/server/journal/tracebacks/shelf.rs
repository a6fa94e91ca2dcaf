//! The tracebacks of one queue: its files, and where each text is.
//!
//! ```text
//! file    a frame for each record
//! record  time | digest 8 | 0 | text, to the end
//!         time | digest 8 | 1 | round | sequence | leases, to the end
//! ```

use std::cell::Cell;
use std::collections::{HashMap, VecDeque};
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::ops::RangeInclusive;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use crate::model::codec::{Reader, Writer};
use crate::server::journal::frame::{AROUND, frame, frames};
use crate::server::journal::segment::read;

/// How much memory is counted for a file, and for the place of a text, in bytes. The first also bounds the number of files.
const MEMORY: (u64, u64) = (1 << 10, 96);
/// No more than this is read of a file, in bytes. Only a damaged one is longer.
const LONGEST: u64 = 1 << 20;

/// A call's round and sequence.
pub(super) type Order = (u64, u64);

/// When a file ends: at a length in bytes, and at an age in milliseconds.
#[derive(Clone, Copy)]
pub(super) struct Ends {
    pub(super) length: u64,
    pub(super) age: u64,
}

struct Record<'a> {
    /// In milliseconds since 1970.
    time: u64,
    digest: u64,
    content: Content<'a>,
}

enum Content<'a> {
    Text(&'a [u8]),
    /// The attempts that had the text.
    Leases(Order, Vec<u64>),
}

impl<'a> Record<'a> {
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.varint(self.time);
        writer.u64(self.digest);
        writer.bool(matches!(self.content, Content::Leases(..)));
        match &self.content {
            Content::Text(text) => writer.bytes(text),
            Content::Leases((round, sequence), leases) => {
                [round, sequence].into_iter().chain(leases).for_each(|it| writer.varint(*it));
            }
        }
    }

    fn decode(bytes: &'a [u8]) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let (time, digest) = (reader.varint().ok()?, reader.u64().ok()?);
        let content = if reader.bool().ok()? {
            let order = (reader.varint().ok()?, reader.varint().ok()?);
            Content::Leases(order, std::iter::from_fn(|| reader.varint().ok()).collect())
        } else {
            Content::Text(reader.take(reader.remaining()).ok()?)
        };
        Some(Self { time, digest, content })
    }
}

/// What is known of a file without reading it.
struct Part {
    number: u64,
    length: u64,
    texts: u64,
    /// From the lowest to the highest.
    leases: Option<RangeInclusive<u64>>,
    /// The first and the latest time.
    times: [u64; 2],
    /// Nothing is read behind a damage, so a file ends with its process, and if a write or a search fails.
    is_open: Cell<bool>,
}

/// Where the frame of a text is.
#[derive(Clone, Copy)]
struct Place {
    part: u64,
    offset: u64,
    length: usize,
    /// The last file that needs it.
    used_in: u64,
}

pub(super) struct Shelf {
    /// A file's path is this, with its number as the extension.
    stem: PathBuf,
    /// The hash of its queue's prefix.
    pub(super) prefix: u64,
    /// Oldest first.
    parts: VecDeque<Part>,
    texts: HashMap<u64, Place>,
    /// That of the last call that it has.
    pub(super) end: Order,
}

impl Shelf {
    pub(super) fn new(stem: PathBuf, prefix: u64) -> Self {
        Self { stem, prefix, parts: VecDeque::new(), texts: HashMap::new(), end: (0, 0) }
    }

    /// Takes in a file of an earlier run, as far as it is whole. Its number must be the highest so far.
    pub(super) fn load(&mut self, number: u64) {
        let file = read(&self.path(number), LONGEST);
        let mut records =
            frames(&file).map_while(|it| Some((Record::decode(it)?, AROUND + it.len()))).peekable();
        let Some((first, _)) = records.peek() else {
            return fs::remove_file(self.path(number)).unwrap_or_default();
        };
        self.begin(number, first.time);
        records.for_each(|(record, length)| self.note(&record, length));
        if let Some(last) = self.parts.back_mut() {
            (last.length, last.is_open) = (file.len() as u64, false.into());
        }
    }

    /// Notes that these attempts had the text with this digest. Writes the text too, unless it can be read already.
    pub(super) fn add(
        &mut self,
        (time, order): (u64, Order),
        (digest, text): (u64, Option<&[u8]>),
        leases: &[u64],
        ends: Ends,
    ) {
        if let Some(text) = text.filter(|_| self.text(digest).is_none()) {
            self.append(&Record { time, digest, content: Content::Text(text) }, ends);
        }
        let content = Content::Leases(order, leases.to_vec());
        self.append(&Record { time, digest, content }, ends);
    }

    /// If the write fails, the record is lost.
    fn append(&mut self, record: &Record<'_>, ends: Ends) {
        let takes_it = |last: &Part| {
            last.is_open.get()
                && last.length < ends.length
                && record.time.saturating_sub(last.times[0]) <= ends.age
                && fs::metadata(self.path(last.number)).is_ok_and(|it| it.len() == last.length)
        };
        let (number, is_new) = match self.parts.back() {
            Some(last) if takes_it(last) => (last.number, false),
            last => (last.map_or(1, |it| it.number.wrapping_add(1)), true),
        };
        let (bytes, path) = (frame(0, |writer| record.encode(writer)), self.path(number));
        if write(&path, &bytes, is_new).is_ok() {
            if is_new {
                self.begin(number, record.time);
            }
            self.note(record, bytes.len());
        } else if is_new {
            fs::remove_file(path).unwrap_or_default();
        } else if let Some(last) = self.parts.back() {
            last.is_open.set(false);
        }
    }

    fn begin(&mut self, number: u64, time: u64) {
        let times = [time; 2];
        self.parts.push_back(Part {
            number,
            length: 0,
            texts: 0,
            leases: None,
            times,
            is_open: true.into(),
        });
    }

    /// The last file has got a frame of this length.
    fn note(&mut self, record: &Record<'_>, length: usize) {
        let Some(last) = self.parts.back_mut() else { return };
        let (part, offset) = (last.number, last.length);
        (last.length, last.times[1]) = (offset + length as u64, last.times[1].max(record.time));
        match &record.content {
            Content::Text(_) => {
                last.texts += 1;
                self.texts.insert(record.digest, Place { part, offset, length, used_in: part });
            }
            Content::Leases(order, leases) => {
                let known = last.leases.iter().flat_map(|it| [it.start(), it.end()]);
                let all = leases.iter().chain(known).copied();
                last.leases = all.clone().min().zip(all.max()).map(|(low, high)| low..=high);
                self.texts.entry(record.digest).and_modify(|it| it.used_in = part);
                self.end = self.end.max(*order);
            }
        }
    }

    /// Deletes the oldest file. The texts that later files need move to the newest one.
    pub(super) fn delete_oldest(&mut self, ends: Ends) {
        let Some(Part { number, .. }) = self.parts.pop_front() else { return };
        let leaving = Vec::from_iter(self.texts.extract_if(|_, place| place.part == number));
        for (digest, place) in leaving.into_iter().filter(|(_, it)| it.used_in != number) {
            if let Some((text, last)) = self.text_at(digest, place).zip(self.parts.back()) {
                let record = Record { time: last.times[1], digest, content: Content::Text(&text) };
                self.append(&record, ends);
            }
        }
        self.texts.shrink_to(2 * self.texts.len());
        self.parts.shrink_to(2 * self.parts.len());
        fs::remove_file(self.path(number)).unwrap_or_default();
    }

    /// The latest time in the oldest file. None if there is no file.
    pub(super) fn oldest(&self) -> Option<u64> {
        self.parts.front().map(|first| first.times[1])
    }

    /// What its files take of the disk, in bytes. Each counts as at least its memory times `weight`.
    pub(super) fn size(&self, weight: u64) -> u64 {
        let memory = |part: &Part| MEMORY.0 + part.texts * MEMORY.1;
        self.parts
            .iter()
            .map(|it| it.length.next_multiple_of(4 << 10).max(weight * memory(it)))
            .sum()
    }

    /// The numbers of the files that can have a lease, oldest first.
    pub(super) fn files_for(&self, lease: u64) -> impl Iterator<Item = u64> {
        let has = move |part: &&Part| part.leases.as_ref().is_some_and(|it| it.contains(&lease));
        self.parts.iter().filter(has).map(|part| part.number)
    }

    /// Gives `take` each lease in a file, the round of its call, and the digest of its text.
    pub(super) fn read_leases(&self, number: u64, mut take: impl FnMut(u64, u64, u64)) {
        let (file, mut whole) = (read(&self.path(number), LONGEST), 0);
        for content in frames(&file) {
            whole += (AROUND + content.len()) as u64;
            if let Some(Record { digest, content: Content::Leases((round, _), leases), .. }) =
                Record::decode(content)
            {
                leases.into_iter().for_each(|lease| take(lease, round, digest));
            }
        }
        if let Some(last) = self.parts.back().filter(|it| it.number == number && it.length != whole)
        {
            last.is_open.set(false);
        }
    }

    /// None if it has not come, is gone, or is damaged.
    pub(super) fn text(&self, digest: u64) -> Option<Vec<u8>> {
        self.text_at(digest, *self.texts.get(&digest)?)
    }

    fn text_at(&self, digest: u64, place: Place) -> Option<Vec<u8>> {
        let mut bytes = vec![0; place.length];
        File::open(self.path(place.part)).ok()?.read_exact_at(&mut bytes, place.offset).ok()?;
        let record = Record::decode(frames(&bytes).next()?).filter(|it| it.digest == digest)?;
        let Content::Text(text) = record.content else { return None };
        Some(text.to_vec())
    }

    fn path(&self, number: u64) -> PathBuf {
        self.stem.with_extension(number.to_string())
    }
}

/// Like the events, the file is closed to other users of the machine.
fn write(path: &Path, bytes: &[u8], is_new: bool) -> io::Result<()> {
    if is_new && let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    let mut options = File::options();
    options.write(true).append(!is_new).create(is_new).truncate(is_new).mode(0o600);
    options.open(path)?.write_all(bytes)
}
