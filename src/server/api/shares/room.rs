//! Connections by their holders. It finds the holder with the most, and the idlest connection of a holder.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// The second in which a connection was last known to be in use, and its id.
pub(super) type Stamp = (u64, u64);

#[derive(Default)]
pub(super) struct Room {
    holders: HashMap<Arc<str>, BTreeSet<Stamp>>,
    by_count: BTreeSet<(usize, Arc<str>)>,
    len: usize,
}

impl Room {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn held(&self, holder: &str) -> usize {
        self.holders.get(holder).map_or(0, BTreeSet::len)
    }

    pub(super) fn all(&self) -> HashMap<Arc<str>, usize> {
        self.by_count.iter().map(|(count, holder)| (Arc::clone(holder), *count)).collect()
    }

    /// The holder with the most connections, and how many it has.
    pub(super) fn largest(&self) -> Option<(usize, Arc<str>)> {
        self.by_count.last().cloned()
    }

    /// A holder's lowest stamp.
    pub(super) fn first(&self, holder: &str) -> Option<Stamp> {
        self.holders.get(holder)?.first().copied()
    }

    pub(super) fn insert(&mut self, holder: &Arc<str>, stamp: Stamp) {
        self.change(holder, |stamps| stamps.insert(stamp));
    }

    pub(super) fn remove(&mut self, holder: &Arc<str>, stamp: Stamp) {
        self.change(holder, |stamps| stamps.remove(&stamp));
    }

    fn change(&mut self, holder: &Arc<str>, change: impl FnOnce(&mut BTreeSet<Stamp>) -> bool) {
        let stamps = self.holders.entry(Arc::clone(holder)).or_default();
        let before = stamps.len();
        change(stamps);
        let after = stamps.len();
        self.len = self.len + after - before;
        self.by_count.remove(&(before, Arc::clone(holder)));
        if after == 0 {
            self.holders.remove(holder);
        } else {
            self.by_count.insert((after, Arc::clone(holder)));
        }
    }
}
