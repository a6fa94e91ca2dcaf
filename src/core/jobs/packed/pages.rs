//! A sorted map from bytes to bytes, in pages that clones share.

use std::collections::VecDeque;
use std::ops::{Deref, Range};
use std::sync::Arc;

use super::page::{Entry, LONG, PAGE, Page, STEP, compare};

/// The memory for so many bytes of entries, with their share of the pages' own.
pub(crate) const fn memory_for(bytes: usize) -> u64 {
    (bytes + bytes / 8) as u64
}

/// Keys have at most 255 bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pages {
    /// None is empty. Queues add at the back and remove at the front.
    pages: VecDeque<Slot>,
    len: u64,
}

/// A page, and how its first key begins. So a search among the pages seldom has to read one.
#[derive(Clone, Debug)]
struct Slot {
    start: Start,
    page: Arc<Page>,
}

/// The first 16 bytes of a key, filled with zeros. If those of two keys differ, they compare as the keys do.
type Start = (u64, u64);

fn start_of(key: &[u8]) -> Start {
    let (mut bytes, length) = ([0; 16], key.len().min(16));
    bytes[..length].copy_from_slice(&key[..length]);
    let number = u128::from_be_bytes(bytes);
    ((number >> 64) as u64, number as u64)
}

impl Slot {
    fn of(page: Page) -> Self {
        Self { start: start_of(page.key(0)), page: Arc::new(page) }
    }

    /// As [`Page::splice`]. An entry must be left.
    fn splice(&mut self, old: Range<usize>, new: [&[u8]; 3]) {
        let changes_first = old.start == 0;
        Arc::make_mut(&mut self.page).splice(old, new);
        if changes_first {
            self.start = start_of(self.key(0));
        }
    }
}

impl Deref for Slot {
    type Target = Page;

    fn deref(&self) -> &Page {
        &self.page
    }
}

impl Pages {
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// The page in which a key is or belongs, with the result of [`Page::find`]. None if there is no page.
    fn find(&self, key: &[u8]) -> Option<(usize, Result<usize, usize>)> {
        let start = start_of(key);
        let begins_by =
            |slot: &Slot| slot.start.cmp(&start).then_with(|| compare(slot.key(0), key)).is_le();
        let index = match self.pages.len() {
            0 => return None,
            1 => 0,
            count if begins_by(&self.pages[count - 1]) => count - 1,
            _ if !begins_by(&self.pages[1]) => 0,
            _ => {
                let index = self.pages.partition_point(begins_by) - 1;
                self.pages[index].prefetch();
                index
            }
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
        self.pages[index].splice(old, entry);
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
        if let Some(full) = self.pages.back_mut().and_then(|slot| Arc::get_mut(&mut slot.page)) {
            full.bytes.shrink_to_fit();
        }
        if self.pages.is_empty() {
            // Most tables never have a second page.
            self.pages.reserve_exact(1);
        }
        self.pages.push_back(Slot {
            start: (0, 0),
            page: Arc::new(Page::of(Vec::with_capacity(capacity))),
        });
    }

    /// Returns whether there was such an entry.
    pub(crate) fn remove(&mut self, key: &[u8]) -> bool {
        let Some((index, Ok(at))) = self.find(key) else { return false };
        self.len -= 1;
        let end = self.pages[index].span(at).1;
        if end - at == self.pages[index].bytes.len() {
            self.remove_page(index);
        } else {
            self.pages[index].splice(at..end, [&[]; 3]);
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
            let [front, back] = [front, back].map(|half| Slot::of(Page::of(half.to_vec())));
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
            self.pages[front] = Slot::of(self.pages[front].joined(&self.pages[front + 1]));
            self.remove_page(front + 1);
        }
    }
}
