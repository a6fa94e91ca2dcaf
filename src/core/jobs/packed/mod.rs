//! Sorted tables whose entries are packed into pages of bytes.
//!
//! An entry of two ids takes about 11 bytes here, and about 30 in a `BTreeMap`. A clone shares the pages, and a page is
//! copied only when it changes. So a snapshot can be written while the table goes on changing.
//!
//! ```text
//! pages  a sorted map from packed keys to bytes
//! page   one page of it
//! pack   how keys and values become bytes
//! ```

mod pack;
mod page;
mod pages;
#[cfg(test)]
mod tests;

use std::marker::PhantomData;

pub(crate) use self::pack::{Buffer, Pack, packed, split_key, unpacked};
pub(crate) use self::pages::{Pages, memory_for};

/// A map in the order of its keys; a set if it has no values.
#[derive(Clone, Debug)]
pub(crate) struct Table<K, V = ()> {
    pages: Pages,
    types: PhantomData<(K, V)>,
}

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Self { pages: Pages::default(), types: PhantomData }
    }
}

impl<K, V> PartialEq for Table<K, V> {
    fn eq(&self, other: &Self) -> bool {
        let start = packed(&());
        self.pages.iter_from(&start).eq(other.pages.iter_from(&start))
    }
}

impl<K: Pack, V: Pack> Table<K, V> {
    pub(crate) fn len(&self) -> u64 {
        self.pages.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn get(&self, key: &K) -> Option<V> {
        self.pages.get(&packed(key)).map(unpacked)
    }

    /// Adds or replaces an entry. Returns whether the key is new.
    pub(crate) fn insert(&mut self, key: &K, value: &V) -> bool {
        self.pages.insert(&packed(key), &packed(value))
    }

    /// Returns whether there was such an entry.
    pub(crate) fn remove(&mut self, key: &K) -> bool {
        !self.is_empty() && self.pages.remove(&packed(key))
    }

    /// Reads and writes an entry with one search. None stands for no entry.
    pub(crate) fn update(&mut self, key: &K, change: impl FnOnce(Option<V>) -> Option<V>) {
        self.pages.update(&packed(key), |value| change(value.map(unpacked)).map(|it| packed(&it)));
    }

    /// Moves an entry to another key, and gives it this value. None is outside the table.
    pub(crate) fn shift(&mut self, keys: &[Option<K>; 2], value: &V) {
        match keys {
            [Some(old), Some(new)] => {
                self.pages.replace(&packed(old), &packed(new), &packed(value))
            }
            [Some(old), None] => drop(self.remove(old)),
            [None, Some(new)] => drop(self.insert(new, value)),
            [None, None] => {}
        }
    }

    pub(crate) fn first(&self) -> Option<(K, V)> {
        self.pages.first().map(unpacked)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (K, V)> + use<'_, K, V> {
        self.pages.iter_from(&packed(&())).map(unpacked)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = K> + use<'_, K, V> {
        self.iter().map(|(key, _)| key)
    }

    /// The entries from this key on.
    pub(crate) fn iter_from(&self, key: &K) -> impl Iterator<Item = (K, V)> + use<'_, K, V> {
        self.pages.iter_from(&packed(key)).map(unpacked)
    }
}

/// For keys of two parts. These do not unpack more than they return.
impl<P: Pack, R: Pack, V: Pack> Table<(P, R), V> {
    /// The first part of the first key.
    pub(crate) fn first_prefix(&self) -> Option<P> {
        self.pages.first().map(unpacked)
    }

    /// The first part of the last key, which must be a number.
    pub(crate) fn last_prefix(&self) -> Option<P> {
        self.pages.last_below(&packed(&u64::MAX)).map(unpacked)
    }

    /// The entries whose keys begin with `prefix`, by the rest of their keys.
    pub(crate) fn under(&self, prefix: &P) -> impl Iterator<Item = (R, V)> + use<'_, P, R, V> {
        let prefix = packed(prefix);
        let entries = self.pages.iter_from(&prefix);
        entries.map_while(move |it| it.strip_prefix(&*prefix).map(unpacked))
    }

    /// The last of those whose rest is below `end`.
    pub(crate) fn last_under(&self, prefix: &P, end: &R) -> Option<(R, V)> {
        let (prefix, mut limit) = (packed(prefix), packed(prefix));
        end.pack(&mut limit);
        self.pages.last_below(&limit)?.strip_prefix(&*prefix).map(unpacked)
    }

    /// Removes the first of those.
    pub(crate) fn pop_under(&mut self, prefix: &P) -> Option<(R, V)> {
        self.pages.take(&packed(prefix), unpacked)
    }
}
