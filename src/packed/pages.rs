//! A sorted map from bytes to bytes, in pages that clones share.
//!
//! ```text
//! entry  length of the key 1 | length of the value: 1, or 255 and 4 | key | value
//! ```

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// A longer page is split, in bytes. Each search reads through one page, and each page costs about 100 bytes of its own.
const PAGE: usize = 1_536;
/// A page's memory grows and shrinks by this much, in bytes.
const STEP: usize = 64;
/// The length of a value that needs four more bytes to say it.
const LONG: u8 = u8::MAX;

/// The memory for so many bytes of entries, with their share of the pages' own.
pub(crate) const fn memory_for(bytes: usize) -> u64 {
    (bytes + bytes / 8) as u64
}

/// A key and its value.
type Entry<'a> = (&'a [u8], &'a [u8]);

/// Keys have at most 255 bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pages {
    /// None is empty. Queues add at the back and remove at the front.
    pages: VecDeque<Arc<Page>>,
    len: u64,
}

#[derive(Clone, Debug)]
struct Page {
    bytes: Vec<u8>,
    /// Where the last entry begins. Most inserts are appends, which then need no search.
    last: usize,
}

impl Page {
    fn of(bytes: Vec<u8>) -> Self {
        let mut page = Self { bytes, last: 0 };
        page.last = page.before(page.bytes.len());
        page
    }

    /// Where the key of the entry at `at` is, and where that entry ends.
    fn span(&self, at: usize) -> (Range<usize>, usize) {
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

    fn entry(&self, at: usize) -> (Entry<'_>, usize) {
        let (key, end) = self.span(at);
        ((&self.bytes[key.clone()], &self.bytes[key.end..end]), end)
    }

    fn key(&self, at: usize) -> &[u8] {
        &self.bytes[self.span(at).0]
    }

    /// Where the entry of a key is, or else where it belongs.
    fn find(&self, key: &[u8]) -> Result<usize, usize> {
        match compare(self.key(self.last), key) {
            Ordering::Less => return Err(self.bytes.len()),
            Ordering::Equal => return Ok(self.last),
            Ordering::Greater => {}
        }
        let mut at = 0;
        loop {
            let (its, end) = self.span(at);
            match compare(&self.bytes[its], key) {
                Ordering::Less => at = end,
                Ordering::Equal => return Ok(at),
                Ordering::Greater => return Err(at),
            }
        }
    }

    /// Where the last entry begins that begins before `end`; 0 if none does.
    fn before(&self, end: usize) -> usize {
        let (mut last, mut at) = (0, 0);
        while at < end {
            (last, at) = (at, self.span(at).1);
        }
        last
    }

    /// Replaces one entry, or the gap between two, by these bytes.
    fn splice(&mut self, old: Range<usize>, new: [&[u8]; 3]) {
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
    }
}

/// Keys are short and differ early. For those, a call of `memcmp` costs more than the loop.
fn compare(one: &[u8], other: &[u8]) -> Ordering {
    match one.iter().zip(other).find(|(one, other)| one != other) {
        Some((one, other)) => one.cmp(other),
        None => one.len().cmp(&other.len()),
    }
}

impl Pages {
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// The page in which a key is or belongs, with the result of [`Page::find`]. None if there is no page.
    fn find(&self, key: &[u8]) -> Option<(usize, Result<usize, usize>)> {
        let begins_by = |page: &Arc<Page>| compare(page.key(0), key).is_le();
        let index = match self.pages.len() {
            0 => return None,
            1 => 0,
            count if begins_by(&self.pages[count - 1]) => count - 1,
            _ if !begins_by(&self.pages[1]) => 0,
            _ => self.pages.partition_point(begins_by) - 1,
        };
        Some((index, self.pages[index].find(key)))
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&[u8]> {
        let (index, found) = self.find(key)?;
        let ((_, value), _) = self.pages[index].entry(found.ok()?);
        Some(value)
    }

    pub(crate) fn first(&self) -> Option<Entry<'_>> {
        self.pages.front().map(|page| page.entry(0).0)
    }

    /// The last entry with a lower key.
    pub(crate) fn last_below(&self, key: &[u8]) -> Option<Entry<'_>> {
        let (index, Ok(at) | Err(at)) = self.find(key)?;
        let page = &self.pages[if at > 0 { index } else { index.checked_sub(1)? }];
        Some(page.entry(if at > 0 { page.before(at) } else { page.last }).0)
    }

    /// The entries from this key on.
    pub(crate) fn iter_from(&self, key: &[u8]) -> impl Iterator<Item = Entry<'_>> + use<'_> {
        let (mut index, Ok(mut at) | Err(mut at)) = self.find(key).unwrap_or((0, Ok(0)));
        std::iter::from_fn(move || {
            if at == self.pages.get(index)?.bytes.len() {
                (index, at) = (index + 1, 0);
            }
            let entry;
            (entry, at) = self.pages.get(index)?.entry(at);
            Some(entry)
        })
    }

    /// Adds or replaces an entry. Returns whether the key is new.
    pub(crate) fn insert(&mut self, key: &[u8], value: &[u8]) -> bool {
        let short = u8::try_from(value.len()).unwrap_or(LONG);
        let [a, b, c, d] = u32::try_from(value.len()).expect("a value is short").to_le_bytes();
        let head = [u8::try_from(key.len()).expect("a key is short"), short, a, b, c, d];
        let entry = [&head[..if short == LONG { 6 } else { 2 }], key, value];
        let length = entry[0].len() + key.len() + value.len();
        let (index, old) = match self.find(key) {
            Some((index, Ok(at))) => (index, at..self.pages[index].span(at).1),
            Some((index, Err(at))) if !self.ends_full_page(index, at, length) => (index, at..at),
            _ => {
                self.begin_page(length);
                (self.pages.len() - 1, 0..0)
            }
        };
        let is_new = old.is_empty();
        self.len += u64::from(is_new);
        let has_shrunk = length < old.len();
        Arc::make_mut(&mut self.pages[index]).splice(old, entry);
        if has_shrunk {
            self.merge(index)
        } else {
            self.split(index)
        }
        is_new
    }

    /// Whether an entry of this length would be the last of all, and has no space in the last page.
    fn ends_full_page(&self, index: usize, at: usize, length: usize) -> bool {
        index + 1 == self.pages.len() && at == self.pages[index].bytes.len() && at + length > PAGE
    }

    /// An append begins a new page instead of splitting one. So pages of rising keys are full.
    fn begin_page(&mut self, length: usize) {
        let capacity =
            if self.pages.is_empty() { length.next_multiple_of(STEP) } else { length.max(PAGE) };
        if let Some(full) = self.pages.back_mut().and_then(Arc::get_mut) {
            full.bytes.shrink_to_fit();
        }
        self.pages.push_back(Arc::new(Page { bytes: Vec::with_capacity(capacity), last: 0 }));
    }

    /// Returns whether there was such an entry.
    pub(crate) fn remove(&mut self, key: &[u8]) -> bool {
        let Some((index, Ok(at))) = self.find(key) else { return false };
        self.len -= 1;
        let end = self.pages[index].span(at).1;
        if end - at == self.pages[index].bytes.len() {
            self.remove_page(index);
        } else {
            Arc::make_mut(&mut self.pages[index]).splice(at..end, [&[]; 3]);
            self.merge(index);
        }
        true
    }

    fn remove_page(&mut self, index: usize) {
        self.pages.remove(index);
        if self.pages.capacity() > 4 * self.pages.len().max(1) {
            self.pages.shrink_to(2 * self.pages.len());
        }
    }

    /// Halves a page that is too long.
    fn split(&mut self, index: usize) {
        let page = &self.pages[index];
        if page.bytes.len() > PAGE && page.last > 0 {
            let middle = page.span(page.before(page.bytes.len() / 2)).1.min(page.last);
            let (front, back) = page.bytes.split_at(middle);
            let [front, back] = [front, back].map(|half| Arc::new(Page::of(half.to_vec())));
            self.pages[index] = front;
            self.pages.insert(index + 1, back);
        }
    }

    /// Joins a page that has become short to a neighbour with space for it.
    fn merge(&mut self, index: usize) {
        if self.pages[index].bytes.len() >= PAGE / 2 {
            return;
        }
        let length = |index: usize| self.pages[index].bytes.len();
        let fit = |front: &usize| {
            front + 1 < self.pages.len() && length(*front) + length(front + 1) <= PAGE
        };
        if let Some(front) = index.checked_sub(1).filter(fit).or_else(|| Some(index).filter(fit)) {
            let (one, other) = (&self.pages[front], &self.pages[front + 1]);
            let bytes = [&one.bytes[..], &other.bytes].concat();
            self.pages[front] = Arc::new(Page { bytes, last: one.bytes.len() + other.last });
            self.remove_page(front + 1);
        }
    }
}
