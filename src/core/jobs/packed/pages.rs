//! A sorted map from packed keys to bytes, in pages that clones share.

use std::collections::VecDeque;
use std::ops::{Deref, Range};
use std::sync::Arc;

use super::pack::{Buffer, Head};
use super::page::{LONGEST, OFFSET, PAGE, Page, first_not, is_below};

/// The memory for so many bytes of entries, with their share of the pages' own.
pub(crate) const fn memory_for(bytes: usize) -> u64 {
    (bytes + bytes / 8) as u64
}

/// All keys must have the same type. An entry is a key, and then its value.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pages {
    /// None is empty. Queues add at the back and remove at the front.
    pages: VecDeque<Slot>,
    len: u64,
    /// Where the last change was. The jobs of a batch are mostly neighbours, so a search tries that page first.
    hint: usize,
}

/// A page, and how its last entry begins. So a search among the pages seldom has to read one.
#[derive(Clone, Debug)]
struct Slot {
    last: Head,
    page: Arc<Page>,
}

impl Slot {
    fn of(page: Page) -> Self {
        Self { last: page.head(page.count() - 1), page: Arc::new(page) }
    }

    /// As [`Page::splice`]. An entry must be left.
    #[inline]
    fn splice(&mut self, old: Range<usize>, new: Option<[&[u8]; 2]>) {
        let changes_last = old.end == self.count();
        Arc::make_mut(&mut self.page).splice(old, new);
        if changes_last {
            self.last = self.head(self.count() - 1);
        }
    }

    #[inline]
    fn is_below(&self, key: &Buffer) -> bool {
        is_below(self.last, || self.entry(self.count() - 1), key)
    }
}

impl Deref for Slot {
    type Target = Page;

    fn deref(&self) -> &Page {
        &self.page
    }
}

/// Where the entry of a key is, or else where it belongs. It holds until the next change.
#[derive(Clone, Copy, Default)]
struct Spot {
    index: usize,
    /// Only in the last page can this be behind the last entry.
    at: usize,
    is_found: bool,
}

impl Pages {
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// Finds the first entry that begins with `key`, and gives the rest of it.
    fn find(&self, key: &Buffer) -> (Spot, Option<&[u8]>) {
        let Some(last) = self.pages.back() else { return (Spot::default(), None) };
        if last.is_below(key) {
            return (Spot { index: self.pages.len() - 1, at: last.count(), is_found: false }, None);
        }
        let index = self.page_for(key);
        let page = &self.pages[index];
        let at = page.count_below(key);
        let rest = page.entry(at).strip_prefix(&**key);
        (Spot { index, at, is_found: rest.is_some() }, rest)
    }

    /// The first page that is not below a key. There must be one.
    #[inline]
    fn page_for(&self, key: &Buffer) -> usize {
        let (hint, is_below) = (self.hint, |index: usize| self.pages[index].is_below(key));
        if (1..self.pages.len()).contains(&hint) && !is_below(hint) && is_below(hint - 1) {
            return hint;
        }
        let index = first_not(self.pages.len(), is_below);
        if index > 0 {
            self.pages[index].prefetch();
        }
        index
    }

    pub(crate) fn get(&self, key: &Buffer) -> Option<&[u8]> {
        self.find(key).1
    }

    pub(crate) fn first(&self) -> Option<&[u8]> {
        self.pages.front().map(|page| page.entry(0))
    }

    /// The last entry with a lower key.
    pub(crate) fn last_below(&self, key: &Buffer) -> Option<&[u8]> {
        let (Spot { index, at, .. }, _) = self.find(key);
        let page = &self.pages[if at > 0 { index } else { index.checked_sub(1)? }];
        Some(page.entry(if at > 0 { at } else { page.count() } - 1))
    }

    /// The entries from this key on, or from this first part of a key.
    pub(crate) fn iter_from(&self, key: &Buffer) -> impl Iterator<Item = &[u8]> + use<'_> {
        let (Spot { mut index, mut at, .. }, _) = self.find(key);
        std::iter::from_fn(move || {
            if at == self.pages.get(index)?.count() {
                (index, at) = (index + 1, 0);
            }
            at += 1;
            Some(self.pages.get(index)?.entry(at - 1))
        })
    }

    /// Adds or replaces an entry. Returns whether the key is new.
    pub(crate) fn insert(&mut self, key: &Buffer, value: &[u8]) -> bool {
        let (spot, _) = self.find(key);
        self.put(spot, key, value);
        !spot.is_found
    }

    /// Returns whether there was such an entry.
    pub(crate) fn remove(&mut self, key: &Buffer) -> bool {
        self.take(key, |_| ()).is_some()
    }

    /// Removes the first entry that begins with `key`, once `read` has seen the rest of it.
    pub(crate) fn take<T>(&mut self, key: &Buffer, read: impl FnOnce(&[u8]) -> T) -> Option<T> {
        let (spot, rest) = self.find(key);
        let taken = read(rest?);
        self.clear(spot);
        Some(taken)
    }

    /// Gives `change` the value of a key, and stores what it returns. None stands for no entry.
    pub(crate) fn update<V: Deref<Target = [u8]>>(
        &mut self,
        key: &Buffer,
        change: impl FnOnce(Option<&[u8]>) -> Option<V>,
    ) {
        let (spot, value) = self.find(key);
        match &change(value) {
            Some(value) => self.put(spot, key, value),
            None => self.clear(spot),
        }
    }

    /// Removes one entry, and inserts another. That is one step if the new one belongs in the same place.
    pub(super) fn replace(&mut self, old: &Buffer, key: &Buffer, value: &[u8]) {
        let (spot @ Spot { index, at, is_found }, _) = self.find(old);
        let stays = is_found && **old <= **key && {
            let page = &self.pages[index];
            let next = (at + 1 < page.count()).then(|| page.entry(at + 1));
            next.is_some_and(|next| **key < next[..key.len().min(next.len())])
        };
        if stays {
            self.put(spot, key, value);
        } else {
            self.clear(spot);
            self.insert(key, value);
        }
    }

    fn put(&mut self, spot @ Spot { index, at, is_found }: Spot, key: &Buffer, value: &[u8]) {
        self.hint = index;
        let (entry, length) = ([&**key, value], OFFSET + key.len() + value.len());
        let has_space = |page: &&mut Slot| at < page.count() || page.size() + length <= PAGE;
        match self.pages.get_mut(index).filter(has_space) {
            None => self.append_page(entry),
            Some(page) if page.size() + length <= LONGEST => {
                let size = page.size();
                page.splice(at..at + usize::from(is_found), Some(entry));
                if page.size() < size {
                    self.merge(index);
                } else if page.size() > PAGE && page.count() > 1 {
                    let middle = page.middle();
                    self.split(index, middle);
                }
            }
            Some(_) if is_found => {
                self.clear(spot);
                self.insert(key, value);
            }
            Some(_) => self.insert_page(spot, entry),
        }
        self.len += u64::from(!is_found);
    }

    /// An append begins a new page instead of splitting one. So pages of rising keys are full.
    fn append_page(&mut self, entry: [&[u8]; 2]) {
        if let Some(full) = self.pages.back_mut().and_then(|slot| Arc::get_mut(&mut slot.page)) {
            full.shrink_to_fit();
        }
        if self.pages.is_empty() {
            // Most tables never have a second page.
            self.pages.reserve_exact(1);
        }
        let capacity = if self.pages.is_empty() { 0 } else { PAGE };
        self.pages.push_back(Slot::of(Page::new(entry, capacity)));
    }

    /// Gives a new entry its own page, because it or its neighbour is too long for offsets.
    fn insert_page(&mut self, Spot { mut index, at, .. }: Spot, entry: [&[u8]; 2]) {
        if at > 0 {
            self.split(index, at);
            index += 1;
        }
        self.pages.insert(index, Slot::of(Page::new(entry, 0)));
        self.merge(index);
    }

    /// Removes the entry, if one was found.
    fn clear(&mut self, Spot { index, at, is_found }: Spot) {
        if !is_found {
            return;
        }
        self.len -= 1;
        self.hint = index;
        if self.pages[index].count() == 1 {
            self.remove_page(index);
        } else {
            self.pages[index].splice(at..at + 1, None);
            self.merge(index);
        }
    }

    fn remove_page(&mut self, index: usize) {
        self.pages.remove(index);
        if self.pages.capacity() > 4 * self.pages.len().max(1) {
            self.pages.shrink_to(2 * self.pages.len());
        }
    }

    /// Cuts a page before one of its entries.
    fn split(&mut self, index: usize, at: usize) {
        let page = &*self.pages[index];
        let [front, back] = [0..at, at..page.count()].map(|it| Slot::of(Page::of(&[(page, it)])));
        self.pages[index] = front;
        self.pages.insert(index + 1, back);
    }

    /// Joins a page that has become short to a neighbour with space for it.
    fn merge(&mut self, index: usize) {
        let size = |index: usize| self.pages[index].size();
        if size(index) >= PAGE / 2 {
            return;
        }
        let fit =
            |front: &usize| front + 1 < self.pages.len() && size(*front) + size(front + 1) <= PAGE;
        if let Some(front) = index.checked_sub(1).filter(fit).or_else(|| Some(index).filter(fit)) {
            let both = [front, front + 1].map(|it| (&*self.pages[it], 0..self.pages[it].count()));
            self.pages[front] = Slot::of(Page::of(&both));
            self.remove_page(front + 1);
        }
    }
}
