//! Flows: a job saves its place, starts children and waits for them (docs/internals/flows.md).
//!
//! ```text
//! flow   flags | parent | failure | life | saved?      `x?` is a bool, and then x if that is true. Flags tell which others follow
//! saved  version | lease | checkpoint? | progress? | wait? | children? | flags | last result | home | mailbox | archive
//! save   lease | version | checkpoint? | progress? | batches | drops through | wait? | flags | signal read | wait for | pieces
//! ```

use super::encoding::{
    batches, flags, maybe, write_batches, write_content, write_flags, write_maybe,
};
use super::limits::{MAX_BODY, MAX_SAVED};
use super::{Archive, Batch, Content, Failure, Life, Mailbox, WaitFor};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::QueueId;
use crate::model::types::Stub;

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
    /// Whether it is a child or a failure handler that has paid for what it can save or return.
    pub is_prepaid: bool,
    /// None until its first [`Save`] or signal.
    pub saved: Option<Box<Saved>>,
    /// The death that it handles.
    pub failure: Option<Box<Failure>>,
    /// Whether it is dead, and its handler is still to be stored.
    pub owes_handler: bool,
    /// Never [`Life::NONE`]. None under the rules of 0.6.0.
    pub life: Option<Box<Life>>,
}

/// Where a job's checkpoint and signals were written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Home {
    /// That queue.
    pub queue: QueueId,
    /// False once a caller has moved the job that could not have saved in its new queue. Both are hidden until it returns.
    pub is_trusted: bool,
}

/// What a job has saved.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Saved {
    /// That of its last [`Save`], from 1; 0 if it has only got signals.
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
    /// Whether it has waited, which ends the order of its group. Always false below level 5.
    pub has_waited: bool,
    /// The number of the last result that it got; 0 before the first.
    pub last_result: u64,
    /// None if release 0.5.0 has saved it. Otherwise it has paid for the longest checkpoint that stays in memory.
    pub home: Option<Home>,
    /// Its signals.
    pub mailbox: Option<Box<Mailbox>>,
    /// What has outgrown its checkpoint. It counts wherever that does.
    pub archive: Archive,
    /// Whether it has gone on after a step's final error. Its own code may have undone earlier steps since.
    pub has_recovered: bool,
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
    /// They are ready, leased or delayed, or dead and not settled yet.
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
    /// The present attempt becomes the first, and the job's error is forgotten.
    pub finished_step: bool,
    /// The signal with this number is removed; 0 for none.
    pub read_signal: u64,
    /// Ends the lease. See [`Mailbox::wait`].
    pub wait_for: Option<WaitFor>,
    /// Up to two pieces for [`Saved::archive`], each made by [`Content::of_body`].
    pub archive: Vec<Content>,
    /// Whether the jobs of `children` get no parent.
    pub is_detached: bool,
    /// Turns [`Saved::has_recovered`] on, until the job starts again.
    pub recovers: bool,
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
    /// Comes before every job.
    pub(crate) const FIRST: Self = Self { queue: 0, id: 0 };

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

    /// The stubs of its checkpoint and its archive.
    pub(crate) fn stubs(&self) -> impl Iterator<Item = Stub> {
        let pieces = self.saved.iter().flat_map(|it| it.archive.pieces());
        self.checkpoint().and_then(Content::stub).into_iter().chain(pieces.copied())
    }

    /// The bytes that it adds to a delivery.
    pub(crate) fn delivered_len(&self) -> usize {
        let mailbox = self.saved.as_ref().and_then(|it| it.mailbox.as_deref());
        self.checkpoint().map_or(0, Content::full_len)
            + mailbox.map_or(0, Mailbox::bytes)
            + self.failure.as_deref().map_or(0, Failure::bytes)
    }

    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        let Self { parent, is_prepaid, saved, failure, owes_handler, life } = self;
        let (has_parent, has_failure) = (parent.is_some(), failure.is_some());
        write_flags([has_parent, *is_prepaid, has_failure, *owes_handler, life.is_some()], writer);
        parent.iter().for_each(|it| it.encode(writer));
        failure.iter().for_each(|it| it.encode(writer));
        life.iter().for_each(|it| it.encode(writer));
        write_maybe(saved.as_deref(), writer, Saved::encode);
    }

    /// Reads what [`Self::encode`] wrote of a flow that is not the default.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let [has_parent, is_prepaid, has_failure, owes_handler, has_life] = flags(reader)?;
        let flow = Self {
            parent: has_parent.then(|| Link::decode(reader)).transpose()?,
            is_prepaid,
            failure: has_failure.then(|| Failure::decode(reader)).transpose()?.map(Box::new),
            owes_handler,
            life: has_life.then(|| Life::decode(reader)).transpose()?.map(Box::new),
            saved: maybe(reader, Saved::decode)?.map(Box::new),
        };
        if flow == Self::default() { Err(Malformed("a job's flow is empty")) } else { Ok(flow) }
    }
}

impl Saved {
    /// Whether more of its children are live than its last save allows, or it waits for a signal.
    pub fn must_wait(&self) -> bool {
        self.wait.zip(self.children).is_some_and(|(most, children)| children.live > most)
            || self
                .mailbox
                .as_ref()
                .is_some_and(|it| it.open_wait().is_some_and(|it| !it.is_roused))
    }

    /// Forgets what its queue must not trust.
    pub(crate) fn drop_untrusted(&mut self) {
        if self.home.is_some_and(|home| !home.is_trusted) {
            (self.checkpoint, self.archive, self.mailbox) = Default::default();
        }
    }

    /// A caller writes to it in this queue.
    pub(crate) fn settle_in(&mut self, queue: QueueId) {
        self.drop_untrusted();
        self.home = Some(Home { queue, is_trusted: true });
    }

    fn encode(&self, writer: &mut Writer<'_>) {
        write_numbers([self.version, self.lease], writer);
        write_maybe(self.checkpoint.as_ref(), writer, write_content);
        write_maybe(self.progress, writer, Progress::encode);
        write_maybe(self.wait.map(|wait| [wait]), writer, write_numbers);
        write_maybe(self.children.map(Children::numbers), writer, write_numbers);
        let (has_home, has_mailbox) = (self.home.is_some(), self.mailbox.is_some());
        let (has_archive, recovered) = (!self.archive.pieces().is_empty(), self.has_recovered);
        let marks =
            [self.allows_siblings, has_home, has_mailbox, self.has_waited, has_archive, recovered];
        write_flags(marks, writer);
        writer.varint(self.last_result);
        if let Some(Home { queue, is_trusted }) = self.home {
            writer.zigzag(queue);
            writer.bool(is_trusted);
        }
        self.mailbox.iter().for_each(|it| it.encode(writer));
        if has_archive {
            self.archive.encode(writer);
        }
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut saved = Self {
            version: reader.varint()?,
            lease: reader.varint()?,
            checkpoint: maybe(reader, |it| Content::read_kept(saved_bytes(it, MAX_SAVED)?))?,
            progress: maybe(reader, Progress::decode)?,
            wait: maybe(reader, Reader::varint)?,
            children: maybe(reader, numbers)?.map(Children::of_numbers),
            ..Self::default()
        };
        let [allows_siblings, has_home, has_mailbox, has_waited, has_archive, recovered] =
            flags(reader)?;
        (saved.allows_siblings, saved.has_waited) = (allows_siblings, has_waited);
        saved.has_recovered = recovered;
        saved.last_result = reader.varint()?;
        if has_home {
            saved.home = Some(Home { queue: reader.zigzag()?, is_trusted: reader.bool()? });
        }
        saved.mailbox = has_mailbox.then(|| Mailbox::decode(reader)).transpose()?.map(Box::new);
        if has_archive {
            saved.archive = Archive::decode(reader)?;
        }
        Ok(saved)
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
    /// Whether it ends the lease.
    pub(crate) fn waits(&self) -> bool {
        self.wait.is_some() || self.wait_for.is_some()
    }

    /// Whether it starts children, and not plain jobs.
    pub(crate) fn spawns(&self) -> bool {
        !self.children.is_empty() && !self.is_detached
    }

    /// Whether a replica of release 0.6.0 cannot read it.
    pub(super) fn has_those_of_0_7(&self) -> bool {
        let has_names = self.wait_for.as_ref().is_some_and(|it| !it.other_names.is_empty());
        has_names || !self.archive.is_empty() || self.is_detached || self.recovers
    }

    /// Whether it reads a signal, or waits for one.
    pub(crate) fn uses_signals(&self) -> bool {
        self.read_signal > 0 || self.wait_for.is_some()
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        write_numbers([self.lease, self.version], writer);
        write_maybe(self.checkpoint.as_ref(), writer, write_content);
        write_maybe(self.progress, writer, Progress::encode);
        write_batches(&self.children, writer);
        writer.varint(self.drop_results_through);
        write_maybe(self.wait.map(|wait| [wait]), writer, write_numbers);
        let (reads, waits) = (self.read_signal > 0, self.wait_for.is_some());
        let Self { allow_siblings, finished_step, is_detached, recovers, .. } = *self;
        let appends = !self.archive.is_empty();
        write_flags(
            [allow_siblings, finished_step, reads, waits, appends, is_detached, recovers],
            writer,
        );
        if reads {
            writer.varint(self.read_signal - 1);
        }
        self.wait_for.iter().for_each(|it| it.encode(writer));
        if appends {
            writer.count(self.archive.len() - 1);
            self.archive.iter().for_each(|piece| write_content(piece, writer));
        }
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut save = Self {
            lease: reader.varint()?,
            version: reader.varint()?,
            checkpoint: maybe(reader, |it| bare_content(it, MAX_SAVED))?,
            progress: maybe(reader, Progress::decode)?,
            children: batches(reader, &[], None)?,
            drop_results_through: reader.varint()?,
            wait: maybe(reader, Reader::varint)?,
            ..Self::default()
        };
        let [allow_siblings, finished_step, reads, waits, appends, is_detached, recovers] =
            flags(reader)?;
        (save.is_detached, save.recovers) = (is_detached, recovers);
        (save.allow_siblings, save.finished_step) = (allow_siblings, finished_step);
        if reads {
            let number = reader.varint()?.checked_add(1);
            save.read_signal = number.ok_or(Malformed("a signal's number is too great"))?;
        }
        save.wait_for = waits.then(|| WaitFor::decode(reader)).transpose()?;
        if appends {
            let pieces = (0..=reader.count(1)?).map(|_| bare_content(reader, MAX_BODY));
            save.archive = pieces.collect::<Result<_, _>>()?;
        }
        Ok(save)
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
        let results = (0..count).map(|_| Ok((reader.u8()?, bare_content(reader, MAX_SAVED)?)));
        let results: Vec<_> = results.collect::<Result<_, Malformed>>()?;
        let places = results.iter().map(|(place, _)| usize::from(*place));
        let fits = places.chain([acks]).is_sorted_by(|place, next| place < next)
            && usize::from(siblings) >> batches == 0
            && if siblings == 0 { count > 0 } else { acks == 1 };
        fits.then_some(Self { results, siblings })
            .ok_or(Malformed("results or siblings do not suit their commit"))
    }
}

/// The bytes of a content whose body has up to `most`. Two of them say that it has no time and no headers.
fn saved_bytes<'a>(reader: &mut Reader<'a>, most: usize) -> Result<&'a [u8], Malformed> {
    reader.count(2 + most).and_then(|length| reader.take(length))
}

fn bare_content(reader: &mut Reader<'_>, most: usize) -> Result<Content, Malformed> {
    match saved_bytes(reader, most)? {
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
