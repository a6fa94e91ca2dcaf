//! Entries in the order of their keys, one after the other in one buffer.
//!
//! ```text
//! page   entries | where each of them begins 2
//! entry  key | value
//! ```
//!
//! No key begins with another. So entries compare as their keys do, and nothing has to say where a key ends.

use std::hint::{black_box, select_unpredictable};
use std::ops::Range;

use super::pack::{Buffer, Head};

/// A longer page is split, in bytes. Each change moves a part of one page, and each page costs about 130 bytes of its own.
pub(super) const PAGE: usize = 1_536;
/// Only a page of one entry can be longer, in bytes.
pub(super) const LONGEST: usize = u16::MAX as usize;
/// A page's memory grows and shrinks by this much, in bytes.
const STEP: usize = 64;
/// What an entry takes besides its key and value, in bytes.
pub(super) const OFFSET: usize = size_of::<u16>();
const CACHE_LINE: usize = 64;

#[derive(Clone, Debug)]
pub(super) struct Page {
    bytes: Vec<u8>,
    /// Where the entries end, and their offsets begin.
    end: usize,
}

impl Page {
    /// A page of one key and its value, with memory for at least so many bytes.
    pub(super) fn new(entry: [&[u8]; 2], capacity: usize) -> Self {
        let mut page = Self { bytes: Vec::with_capacity(capacity), end: 0 };
        page.splice(0..0, Some(entry));
        page
    }

    /// A page with these entries of other pages.
    pub(super) fn of(parts: &[(&Self, Range<usize>)]) -> Self {
        let sizes = parts.iter().map(|(page, its)| page.span(its).len() + OFFSET * its.len());
        let mut bytes = Vec::with_capacity(sizes.sum());
        for (page, entries) in parts {
            bytes.extend_from_slice(&page.bytes[page.span(entries)]);
        }
        let mut end = 0;
        for (page, entries) in parts {
            let (from, span) = (bytes.len(), page.span(entries));
            bytes.extend_from_slice(page.offsets()[entries.clone()].as_flattened());
            shift(&mut bytes[from..], span.start, end);
            end += span.len();
        }
        Self { bytes, end }
    }

    /// In bytes.
    pub(super) fn size(&self) -> usize {
        self.bytes.len()
    }

    /// How many entries it has.
    #[inline]
    pub(super) fn count(&self) -> usize {
        self.offsets().len()
    }

    #[inline]
    pub(super) fn entry(&self, at: usize) -> &[u8] {
        &self.bytes[self.span(&(at..at + 1))]
    }

    /// That of a short entry ends with whatever follows it. A comparison is decided before those bytes.
    #[inline]
    pub(super) fn head(&self, at: usize) -> Head {
        let rest = &self.bytes[self.offset(at)..];
        rest.first_chunk().copied().unwrap_or_else(|| {
            let mut head = Head::default();
            head[..rest.len()].copy_from_slice(rest);
            head
        })
    }

    /// Brings the whole page into the processor's cache at once. A search alone would wait for one line after the other.
    pub(super) fn prefetch(&self) {
        let (lines, _) = self.bytes[..self.size().min(PAGE)].as_chunks::<CACHE_LINE>();
        black_box(lines.iter().fold(0, |all, line| all ^ line[0]));
    }

    /// How many entries are below a key. The last one must not be.
    #[inline]
    pub(super) fn count_below(&self, key: &Buffer) -> usize {
        first_not(self.count(), |at| is_below(self.head(at), || self.entry(at), key))
    }

    /// The first entry of its second half. It must have two.
    pub(super) fn middle(&self) -> usize {
        first_not(self.count(), |at| self.offset(at) < self.end / 2).max(1)
    }

    /// Replaces one entry, or the gap between two, by a key and its value, or by nothing.
    #[inline]
    pub(super) fn splice(&mut self, old: Range<usize>, new: Option<[&[u8]; 2]>) {
        let (span, [key, value]) = (self.span(&old), new.unwrap_or_default());
        let new_end = span.start + key.len() + value.len();
        if new_end != span.end {
            self.resize(&old, &span, new_end);
        }
        if new.is_some() {
            let (its_key, its_value) = self.bytes[span.start..new_end].split_at_mut(key.len());
            its_key.copy_from_slice(key);
            its_value.copy_from_slice(value);
        }
    }

    /// Moves what follows the entries `old`, which have the bytes `span`. One entry up to `new_end` takes their place, or none.
    fn resize(&mut self, old: &Range<usize>, span: &Range<usize>, new_end: usize) {
        let (size, has_new) = (self.size(), new_end > span.start);
        // Between the entry and its offset, and after that offset.
        let between = span.end..self.end + OFFSET * old.start;
        let later = self.end + OFFSET * old.end..size;
        let new_offset = new_end + between.len();
        let new_later = new_offset + OFFSET * usize::from(has_new);
        let new_size = new_later + later.len();
        shift(&mut self.bytes[later.clone()], span.end, new_end);
        if new_size > size {
            if new_size > self.bytes.capacity() {
                self.bytes.reserve_exact(new_size.next_multiple_of(STEP) - size);
            }
            self.bytes.resize(new_size, 0);
            self.bytes.copy_within(later, new_later);
            self.bytes.copy_within(between, new_end);
        } else {
            self.bytes.copy_within(between, new_end);
            self.bytes.copy_within(later, new_later);
            self.bytes.truncate(new_size);
            if self.bytes.capacity() >= new_size + 2 * STEP {
                self.bytes.shrink_to(new_size.next_multiple_of(STEP));
            }
        }
        if has_new {
            let offset = u16::try_from(span.start).expect("a long entry has its own page");
            self.bytes[new_offset..][..OFFSET].copy_from_slice(&offset.to_ne_bytes());
        }
        self.end = self.end + new_end - span.end;
    }

    pub(super) fn shrink_to_fit(&mut self) {
        self.bytes.shrink_to_fit();
    }

    #[inline]
    fn offsets(&self) -> &[[u8; OFFSET]] {
        self.bytes[self.end..].as_chunks().0
    }

    #[inline]
    fn offset(&self, at: usize) -> usize {
        self.offsets().get(at).map_or(self.end, |offset| u16::from_ne_bytes(*offset).into())
    }

    /// Where the bytes of these entries are.
    #[inline]
    fn span(&self, entries: &Range<usize>) -> Range<usize> {
        self.offset(entries.start)..self.offset(entries.end)
    }
}

/// Corrects the offsets of entries that move from one byte to another.
#[inline]
fn shift(offsets: &mut [u8], from: usize, to: usize) {
    let step = to.wrapping_sub(from) as u16;
    for offset in offsets.as_chunks_mut().0 {
        *offset = u16::from_ne_bytes(*offset).wrapping_add(step).to_ne_bytes();
    }
}

/// Whether an entry with this head comes before all that begin with `key`.
#[inline]
pub(super) fn is_below<'a>(head: Head, entry: impl FnOnce() -> &'a [u8], key: &Buffer) -> bool {
    let (its, other) = (u128::from_be_bytes(head), u128::from_be_bytes(key.head()));
    if its == other { entry() < &**key } else { its < other }
}

/// The first of `count` places that is not below, or else the last. Queues mostly want the very first.
#[inline]
pub(super) fn first_not(mut count: usize, is_below: impl Fn(usize) -> bool) -> usize {
    let mut first = 0;
    if count > 1 && is_below(0) {
        while count > 1 {
            let half = count / 2;
            first = select_unpredictable(is_below(first + half - 1), first + half, first);
            count -= half;
        }
    }
    first
}
