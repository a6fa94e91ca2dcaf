//! Flows: a job saves its place, starts children and waits for them (docs/internals/flows.md).
//!
//! ```text
//! flow   parent? | saved?                       `x?` is a bool, and then x if that is true
//! saved  version | lease | checkpoint? | progress? | wait? | children? | allows siblings | last result
//! save   lease | version | checkpoint? | progress? | batches | drops through | wait? | allows siblings
//! ```

use super::encoding::{batches, write_batches, write_content};
use super::limits::MAX_SAVED;
use super::{Batch, Content};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::QueueId;

/// Names a parent for good: neither id is ever used again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Link {
    /// Its queue.
    pub queue: QueueId,
    /// Its id there.
    pub id: u64,
}

/// A job's part in a flow. No operation carries one, so no caller can forge it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Flow {
    /// The job that started it. That one can be gone.
    pub parent: Option<Link>,
    /// None until its first [`Save`].
    pub saved: Option<Box<Saved>>,
}

/// What a job has saved.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Saved {
    /// That of its last [`Save`], from 1.
    pub version: u64,
    /// The lease of that call.
    pub lease: u64,
    /// A content that has only a body, or its stub.
    pub checkpoint: Option<Content>,
    /// What it has reported last.
    pub progress: Option<Progress>,
    /// It is never ready while more children than this are live.
    pub wait: Option<u64>,
    /// None until it starts any. From then on it is a parent.
    pub children: Option<Children>,
    /// Whether its children can add children to it.
    pub allows_siblings: bool,
    /// The number of the last result that it got; 0 before the first.
    pub last_result: u64,
}

/// How far a job is, in a unit of its choice.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Progress {
    /// How much is done.
    pub done: u64,
    /// How much there is; 0 if that is unknown.
    pub total: u64,
}

/// All children that a job has ever started. Each counts in exactly one field.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Children {
    /// They are ready, leased or delayed.
    pub live: u64,
    /// They were acked.
    pub done: u64,
    /// They are dead.
    pub dead: u64,
    /// They left without an ack.
    pub removed: u64,
    /// Their keys were taken.
    pub skipped: u64,
}

/// Stores a running job's place and starts its children, all or nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Save {
    /// The job's lease.
    pub lease: u64,
    /// One more than [`Saved::version`].
    pub version: u64,
    /// Made by [`Content::of_body`], of up to [`MAX_SAVED`] bytes. None keeps the last one.
    pub checkpoint: Option<Content>,
    /// None keeps the last one.
    pub progress: Option<Progress>,
    /// Within the limits of a commit.
    pub children: Vec<Batch>,
    /// The first 1,000 results with numbers up to this one are removed.
    pub drop_results_through: u64,
    /// Ends the lease. See [`Saved::wait`].
    pub wait: Option<u64>,
    /// Turns [`Saved::allows_siblings`] on for good.
    pub allow_siblings: bool,
}

/// What the children that a commit acks give to their parents. It has a result or a sibling.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ForParents {
    /// Each has the index of its ack, and these rise. The contents are like checkpoints.
    pub results: Vec<(u8, Content)>,
    /// A bit for each batch of siblings; the lowest is the first batch's. 0 unless the commit has exactly one ack.
    pub siblings: u8,
}

/// Whose results are listed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Whose {
    /// The job with this lease, which must still count.
    Lease(u64),
    /// The job with this id in the queue with this name.
    Job(Box<str>, u64),
}

/// A page of a job's results.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ResultPage {
    /// Each has its number, and these rise.
    pub results: Vec<(u64, Content)>,
    /// Whether more follow.
    pub more: bool,
    /// The job's children.
    pub children: Children,
}

impl Link {
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        writer.zigzag(self.queue);
        writer.varint(self.id);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { queue: reader.zigzag()?, id: reader.varint()? })
    }
}

impl Flow {
    /// Its checkpoint, if it has saved one.
    pub fn checkpoint(&self) -> Option<&Content> {
        self.saved.as_ref()?.checkpoint.as_ref()
    }

    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        write_maybe(self.parent.as_ref(), writer, Link::encode);
        write_maybe(self.saved.as_deref(), writer, Saved::encode);
    }

    /// Reads what [`Self::encode`] wrote of a flow that is not the default.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        match (maybe(reader, Link::decode)?, maybe(reader, Saved::decode)?) {
            (None, None) => Err(Malformed("a job's flow is empty")),
            (parent, saved) => Ok(Self { parent, saved: saved.map(Box::new) }),
        }
    }
}

impl Saved {
    /// Whether more of its children are live than its last save allows.
    pub fn must_wait(&self) -> bool {
        self.wait.zip(self.children).is_some_and(|(most, children)| children.live > most)
    }

    fn encode(&self, writer: &mut Writer<'_>) {
        write_numbers([self.version, self.lease], writer);
        write_maybe(self.checkpoint.as_ref(), writer, write_content);
        write_maybe(self.progress, writer, Progress::encode);
        write_maybe(self.wait.map(|wait| [wait]), writer, write_numbers);
        write_maybe(self.children.map(Children::numbers), writer, write_numbers);
        writer.bool(self.allows_siblings);
        writer.varint(self.last_result);
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            version: reader.varint()?,
            lease: reader.varint()?,
            checkpoint: maybe(reader, |it| Content::read_kept(saved_bytes(it)?))?,
            progress: maybe(reader, Progress::decode)?,
            wait: maybe(reader, Reader::varint)?,
            children: maybe(reader, numbers)?.map(Children::of_numbers),
            allows_siblings: reader.bool()?,
            last_result: reader.varint()?,
        })
    }
}

impl Progress {
    fn encode(self, writer: &mut Writer<'_>) {
        write_numbers([self.done, self.total], writer);
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        numbers(reader).map(|[done, total]| Self { done, total })
    }
}

impl Children {
    /// In the order of the fields.
    pub(crate) fn numbers(self) -> [u64; 5] {
        [self.live, self.done, self.dead, self.removed, self.skipped]
    }

    pub(crate) fn of_numbers([live, done, dead, removed, skipped]: [u64; 5]) -> Self {
        Self { live, done, dead, removed, skipped }
    }
}

impl Save {
    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        write_numbers([self.lease, self.version], writer);
        write_maybe(self.checkpoint.as_ref(), writer, write_content);
        write_maybe(self.progress, writer, Progress::encode);
        write_batches(&self.children, writer);
        writer.varint(self.drop_results_through);
        write_maybe(self.wait.map(|wait| [wait]), writer, write_numbers);
        writer.bool(self.allow_siblings);
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            lease: reader.varint()?,
            version: reader.varint()?,
            checkpoint: maybe(reader, bare_content)?,
            progress: maybe(reader, Progress::decode)?,
            children: batches(reader, &[], None)?,
            drop_results_through: reader.varint()?,
            wait: maybe(reader, Reader::varint)?,
            allow_siblings: reader.bool()?,
        })
    }
}

impl ForParents {
    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.u8(self.siblings);
        writer.count(self.results.len());
        for (place, result) in &self.results {
            writer.u8(*place);
            write_content(result, writer);
        }
    }

    /// Reads those of a commit with so many acks and batches.
    pub(super) fn decode(
        reader: &mut Reader<'_>,
        acks: usize,
        batches: usize,
    ) -> Result<Self, Malformed> {
        let (siblings, count) = (reader.u8()?, reader.count(acks)?);
        let results = (0..count).map(|_| Ok((reader.u8()?, bare_content(reader)?)));
        let results: Vec<_> = results.collect::<Result<_, Malformed>>()?;
        let places = results.iter().map(|(place, _)| usize::from(*place));
        let fits = places.chain([acks]).is_sorted_by(|place, next| place < next)
            && usize::from(siblings) >> batches == 0
            && if siblings == 0 { count > 0 } else { acks == 1 };
        fits.then_some(Self { results, siblings })
            .ok_or(Malformed("results or siblings do not suit their commit"))
    }
}

/// The bytes of a checkpoint's or a result's content. Two of them say that it has no time and no headers.
fn saved_bytes<'a>(reader: &mut Reader<'a>) -> Result<&'a [u8], Malformed> {
    reader.count(2 + MAX_SAVED).and_then(|length| reader.take(length))
}

fn bare_content(reader: &mut Reader<'_>) -> Result<Content, Malformed> {
    match saved_bytes(reader)? {
        bytes @ [0, 0, ..] => Content::read(bytes),
        _ => Err(Malformed("a checkpoint or a result has more than a body")),
    }
}

fn write_numbers<const N: usize>(numbers: [u64; N], writer: &mut Writer<'_>) {
    numbers.into_iter().for_each(|number| writer.varint(number));
}

fn numbers<const N: usize>(reader: &mut Reader<'_>) -> Result<[u64; N], Malformed> {
    let mut numbers = [0; N];
    for number in &mut numbers {
        *number = reader.varint()?;
    }
    Ok(numbers)
}

fn write_maybe<T>(value: Option<T>, writer: &mut Writer<'_>, write: fn(T, &mut Writer<'_>)) {
    writer.bool(value.is_some());
    value.into_iter().for_each(|value| write(value, writer));
}

fn maybe<'a, T>(
    reader: &mut Reader<'a>,
    read: impl FnOnce(&mut Reader<'a>) -> Result<T, Malformed>,
) -> Result<Option<T>, Malformed> {
    reader.bool()?.then(|| read(reader)).transpose()
}
