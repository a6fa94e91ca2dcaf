//! Sorted tables whose entries are packed into pages of bytes.
//!
//! An entry of two ids takes about 11 bytes here, and about 30 in a `BTreeMap`. A clone shares the pages, and a page is
//! copied only when it changes. So a snapshot can be written while the table goes on changing.
//!
//! ```text
//! pages  a sorted map from bytes to bytes
//! page   one page of it
//! pack   how keys and values become bytes
//! ```

mod pack;
mod page;
mod pages;
#[cfg(test)]
mod tests;

use std::marker::PhantomData;

pub(crate) use self::pack::{Buffer, Pack, packed, unpacked};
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

    pub(crate) fn first(&self) -> Option<(K, V)> {
        self.pages.first().map(entry)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (K, V)> + use<'_, K, V> {
        self.pages.iter_from(&[]).map(entry)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = K> + use<'_, K, V> {
        self.iter().map(|(key, _)| key)
    }

    /// The entries from this key on.
    pub(crate) fn iter_from(&self, key: &K) -> impl Iterator<Item = (K, V)> + use<'_, K, V> {
        self.pages.iter_from(&packed(key)).map(entry)
    }
}

/// For keys of two parts. These do not unpack more than they return.
impl<P: Pack, R: Pack, V: Pack> Table<(P, R), V> {
    /// The first part of the first key.
    pub(crate) fn first_prefix(&self) -> Option<P> {
        self.pages.first().map(|(key, _)| unpacked(key))
    }

    /// The entries whose keys begin with `prefix`, by the rest of their keys.
    pub(crate) fn under(&self, prefix: &P) -> impl Iterator<Item = (R, V)> + use<'_, P, R, V> {
        let prefix = packed(prefix);
        let entries = self.pages.iter_from(&prefix);
        entries.map_while(move |(key, value)| Some(entry((key.strip_prefix(&*prefix)?, value))))
    }

    /// The last of those whose rest is below `end`.
    pub(crate) fn last_under(&self, prefix: &P, end: &R) -> Option<(R, V)> {
        let (prefix, mut limit) = (packed(prefix), packed(prefix));
        end.pack(&mut limit);
        let (key, value) = self.pages.last_below(&limit)?;
        Some(entry((key.strip_prefix(&*prefix)?, value)))
    }
}

fn entry<K: Pack, V: Pack>((key, value): (&[u8], &[u8])) -> (K, V) {
    (unpacked(key), unpacked(value))
}
