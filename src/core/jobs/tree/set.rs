//! A tree without values.

use std::ops::Bound;

use super::Tree;

/// A sorted set whose clones share their memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct TreeSet<K>(Tree<K, ()>);

impl<K: Ord + Clone> PartialEq for TreeSet<K> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<K: Ord + Clone> TreeSet<K> {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn first(&self) -> Option<&K> {
        self.0.first_key_value().map(|(key, ())| key)
    }

    pub(crate) fn last(&self) -> Option<&K> {
        self.0.last_key_value().map(|(key, ())| key)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &K> {
        self.0.keys()
    }

    /// The keys from a bound on.
    pub(crate) fn iter_from(&self, from: Bound<&K>) -> impl Iterator<Item = &K> + use<'_, K> {
        self.0.iter_from(from).map(|(key, ())| key)
    }

    /// Returns whether the key is new.
    pub(crate) fn insert(&mut self, key: K) -> bool {
        self.0.insert(key, ()).is_none()
    }

    /// Returns whether the key was there.
    pub(crate) fn remove(&mut self, key: &K) -> bool {
        self.0.remove(key).is_some()
    }
}
