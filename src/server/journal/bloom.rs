//! Which queues, kinds, ids, groups and keys a segment can have. So a search for one job reads few segments.

use twox_hash::XxHash3_64;

use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::{EventKind, JobEvent};

/// The size of a new filter. With 100,000 terms it is wrong for about 2 % of the others.
const WORDS: usize = 16 << 10;
/// So many neighbouring ids are one term: they mostly come together.
const IDS: u64 = 64;

/// What a search can ask for, within one queue.
#[derive(Clone, Copy)]
pub(super) enum Term<'a> {
    Kind(EventKind),
    Id(u64),
    Group(&'a [u8]),
    Key(&'a [u8]),
}

impl Term<'_> {
    fn hash(self, queue: QueueId) -> u64 {
        let hash = |field: u64, bytes| {
            XxHash3_64::oneshot_with_seed(queue.cast_unsigned() << 2 | field, bytes)
        };
        match self {
            Self::Kind(kind) => hash(0, &[kind as u8][..]),
            Self::Id(id) => hash(1, &(id / IDS).to_le_bytes()),
            Self::Group(name) => hash(2, name),
            Self::Key(key) => hash(3, key),
        }
    }
}

/// A Bloom filter. A term has four bits in one word, and the number of words is a power of two.
#[derive(Clone)]
pub(super) struct Bloom {
    words: Vec<u64>,
    /// The queue, the kind and the ids of the last event: most events repeat them.
    last: Option<(QueueId, EventKind, u64)>,
}

impl Bloom {
    pub(super) fn new() -> Self {
        Self { words: vec![0; WORDS], last: None }
    }

    pub(super) fn add(&mut self, queue: QueueId, event: &JobEvent<'_>) {
        let this = Some((queue, event.kind, event.id / IDS));
        if std::mem::replace(&mut self.last, this) != this {
            self.set(queue, Term::Kind(event.kind));
            self.set(queue, Term::Id(event.id));
        }
        // A search for an error skips the blocks without a failure, which are most.
        if event.kind == EventKind::Done && !event.error.is_empty() {
            self.set(queue, Term::Kind(EventKind::Failed));
        }
        if !event.group.is_empty() {
            self.set(queue, Term::Group(event.group));
        }
        if !event.key.is_empty() {
            self.set(queue, Term::Key(event.key));
        }
    }

    fn set(&mut self, queue: QueueId, term: Term<'_>) {
        let (word, bits) = self.place(term.hash(queue));
        self.words[word] |= bits;
    }

    /// False only if no event of the queue has this term.
    pub(super) fn may_have(&self, queue: QueueId, term: Term<'_>) -> bool {
        let (word, bits) = self.place(term.hash(queue));
        self.words[word] & bits == bits
    }

    fn place(&self, hash: u64) -> (usize, u64) {
        let bits = [40, 46, 52, 58].into_iter().fold(0, |bits, at| bits | 1 << (hash >> at & 63));
        (hash as usize & (self.words.len() - 1), bits)
    }

    /// Its bytes. It is first folded in halves while it is nearly empty, so that a short segment has a short index.
    pub(super) fn into_bytes(self) -> Vec<u8> {
        let mut words = self.words;
        let ones: usize = words.iter().map(|word| word.count_ones() as usize).sum();
        while words.len() > 1 && ones < 4 * words.len() {
            let back = words.split_off(words.len() / 2);
            words.iter_mut().zip(back).for_each(|(word, other)| *word |= other);
        }
        words.into_iter().flat_map(u64::to_le_bytes).collect()
    }

    /// The inverse of [`Self::into_bytes`].
    pub(super) fn of_bytes(bytes: &[u8]) -> Option<Self> {
        let (words, []) = bytes.as_chunks() else { return None };
        let words: Vec<_> = words.iter().copied().map(u64::from_le_bytes).collect();
        words.len().is_power_of_two().then_some(Self { words, last: None })
    }
}
