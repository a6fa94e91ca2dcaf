//! Entries in the order of their keys, one after the other in one buffer.
//!
//! ```text
//! entry  length of the key 1 | length of the value: 1, or 255 and 4 | key | value
//! ```

use std::cmp::Ordering;
use std::hint::black_box;
use std::ops::Range;

/// A longer page is split, in bytes. Each search reads through one page, and each page costs about 130 bytes of its own.
pub(super) const PAGE: usize = 1_536;
/// A page's memory grows and shrinks by this much, in bytes.
pub(super) const STEP: usize = 64;
/// The length of a value that needs four more bytes to say it.
pub(super) const LONG: u8 = u8::MAX;
const CACHE_LINE: usize = 64;

/// A key and its value.
pub(super) type Entry<'a> = (&'a [u8], &'a [u8]);

#[derive(Clone, Debug)]
pub(super) struct Page {
    pub(super) bytes: Vec<u8>,
    /// Where the last entry begins. Most inserts are appends, which then need no search.
    pub(super) last: usize,
    /// Where the last change was, or 0. Each priority and each group appends at a place of its own.
    recent: usize,
}

impl Page {
    pub(super) fn of(bytes: Vec<u8>) -> Self {
        let mut page = Self { bytes, last: 0, recent: 0 };
        page.last = page.before(page.bytes.len());
        page
    }

    /// This page, and then another.
    pub(super) fn joined(&self, other: &Self) -> Self {
        Self {
            bytes: [&self.bytes[..], &other.bytes].concat(),
            last: self.bytes.len() + other.last,
            recent: 0,
        }
    }

    /// Brings the whole page into the processor's cache at once. A search alone would wait for one line after the other.
    pub(super) fn prefetch(&self) {
        black_box(self.bytes.iter().take(PAGE).step_by(CACHE_LINE).fold(0, |all, byte| all ^ byte));
    }

    /// Where the key of the entry at `at` is, and where that entry ends.
    #[inline(always)]
    pub(super) fn span(&self, at: usize) -> (Range<usize>, usize) {
        let (start, value) = match self.bytes[at + 1] {
            LONG => {
                let length = self.bytes[at + 2..].first_chunk().expect("it was written");
                (at + 6, u32::from_le_bytes(*length) as usize)
            }
            length => (at + 2, length.into()),
        };
        let end = start + usize::from(self.bytes[at]);
        (start..end, end + value)
    }

    pub(super) fn entry(&self, at: usize) -> (Entry<'_>, usize) {
        let (key, end) = self.span(at);
        ((&self.bytes[key.clone()], &self.bytes[key.end..end]), end)
    }

    pub(super) fn key(&self, at: usize) -> &[u8] {
        &self.bytes[self.span(at).0]
    }

    /// Where the entry of a key is, or else where it belongs.
    pub(super) fn find(&self, key: &[u8]) -> Result<usize, usize> {
        match compare(self.key(self.last), key) {
            Ordering::Less => return Err(self.bytes.len()),
            Ordering::Equal => return Ok(self.last),
            Ordering::Greater => {}
        }
        let mut at = if compare(self.key(self.recent), key).is_le() { self.recent } else { 0 };
        let first_word = word_of(key, 0..key.len());
        loop {
            let (its, end) = self.span(at);
            let order = word_of(&self.bytes, its.clone()).cmp(&first_word);
            match order.then_with(|| compare(&self.bytes[its], key)) {
                Ordering::Less => at = end,
                Ordering::Equal => return Ok(at),
                Ordering::Greater => return Err(at),
            }
        }
    }

    /// Where the last entry begins that begins before `end`; 0 if none does.
    pub(super) fn before(&self, end: usize) -> usize {
        let (mut last, mut at) = (0, 0);
        while at < end {
            (last, at) = (at, self.span(at).1);
        }
        last
    }

    /// Replaces one entry, or the gap between two, by these bytes.
    pub(super) fn splice(&mut self, old: Range<usize>, new: [&[u8]; 3]) {
        let (before, added) = (self.bytes.len(), new.iter().map(|it| it.len()).sum::<usize>());
        let after = before + added - old.len();
        if after > self.bytes.capacity() {
            self.bytes.reserve_exact(after.next_multiple_of(STEP) - before);
        }
        self.bytes.resize(after.max(before), 0);
        self.bytes.copy_within(old.end..before, old.start + added);
        self.bytes.truncate(after);
        let mut at = old.start;
        for bytes in new {
            self.bytes[at..at + bytes.len()].copy_from_slice(bytes);
            at += bytes.len();
        }
        if after < before && self.bytes.capacity() >= after + 2 * STEP {
            self.bytes.shrink_to(after.next_multiple_of(STEP));
        }
        self.last = match (old.end == before, added) {
            (false, _) => self.last + added - old.len(),
            (true, 0) => self.before(after),
            (true, _) => old.start,
        };
        self.recent = old.start.min(self.last);
    }
}

/// The first eight bytes of a key, filled with zeros. If those of two keys differ, they compare as the keys do.
#[inline(always)]
fn word_of(bytes: &[u8], key: Range<usize>) -> u64 {
    let length = key.len().min(8);
    let word = bytes[key.start..].first_chunk().copied().unwrap_or_else(|| {
        let mut word = [0; 8];
        word[..length].copy_from_slice(&bytes[key.start..][..length]);
        word
    });
    u64::from_be_bytes(word) & !u64::MAX.checked_shr(8 * length as u32).unwrap_or(0)
}

/// Keys are short and differ early. For those, a call of `memcmp` costs more than the loop.
#[inline]
pub(super) fn compare(one: &[u8], other: &[u8]) -> Ordering {
    match one.iter().zip(other).find(|(one, other)| one != other) {
        Some((one, other)) => one.cmp(other),
        None => one.len().cmp(&other.len()),
    }
}
