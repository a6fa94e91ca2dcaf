//! Replica ids: iteration over them, as places in per-replica tables, and as sets.
//!
//! All loops over replicas go through here. An id past the last one is a bug, and panics.

use std::ops::{BitAnd, BitOr, Sub};

use super::Replica;
use crate::types::{MAX_REPLICAS, ReplicaId};

impl Replica {
    /// All replicas of the cluster, this one included, in id order.
    pub(super) fn replicas(&self) -> impl Iterator<Item = ReplicaId> + use<> {
        replica_ids(self.config.replicas)
    }
}

/// The ids of a cluster of `count` replicas, in order.
pub(super) fn replica_ids(count: usize) -> impl Iterator<Item = ReplicaId> + Clone {
    (0..count).map(replica_id)
}

/// Each element of a table that has one for each replica, with that replica's id.
pub(super) fn by_id<T>(table: impl IntoIterator<Item = T>) -> impl Iterator<Item = (ReplicaId, T)> {
    table.into_iter().enumerate().map(|(index, element)| (replica_id(index), element))
}

/// A set of replicas.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct ReplicaSet(u16);

impl ReplicaSet {
    pub(super) const EMPTY: Self = Self(0);
    /// Every id that a cluster can have.
    pub(super) const ANY: Self = Self((1 << MAX_REPLICAS) - 1);

    pub(super) fn of(id: ReplicaId) -> Self {
        Self(1 << id.0)
    }

    pub(super) fn insert(&mut self, id: ReplicaId) {
        *self = *self | Self::of(id);
    }

    pub(super) fn contains(self, id: ReplicaId) -> bool {
        self.includes(Self::of(id))
    }

    pub(super) fn includes(self, other: Self) -> bool {
        (other - self).is_empty()
    }

    pub(super) fn is_empty(self) -> bool {
        self == Self::EMPTY
    }

    pub(super) fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Its replicas, in id order.
    pub(super) fn iter(mut self) -> impl Iterator<Item = ReplicaId> {
        std::iter::from_fn(move || {
            let lowest =
                (!self.is_empty()).then(|| replica_id(self.0.trailing_zeros() as usize))?;
            self = self - Self::of(lowest);
            Some(lowest)
        })
    }

    /// Those of its replicas that pass a test.
    pub(super) fn filter(self, test: impl Fn(ReplicaId) -> bool) -> Self {
        self.iter().filter(|id| test(*id)).collect()
    }

    /// The largest of its subsets that pass a test; of several, the one with the lowest ids.
    pub(super) fn largest_subset(self, test: impl Fn(Self) -> bool) -> Option<Self> {
        if test(self) {
            return Some(self);
        }
        let subsets = (1..self.0).map(Self).filter(|set| self.includes(*set) && test(*set));
        subsets.max_by_key(|set| (set.len(), set.0.reverse_bits()))
    }
}

impl FromIterator<ReplicaId> for ReplicaSet {
    fn from_iter<I: IntoIterator<Item = ReplicaId>>(ids: I) -> Self {
        ids.into_iter().map(Self::of).fold(Self::EMPTY, Self::bitor)
    }
}

impl BitOr for ReplicaSet {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitAnd for ReplicaSet {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl Sub for ReplicaSet {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

fn replica_id(index: usize) -> ReplicaId {
    assert!(index < MAX_REPLICAS, "there is no replica {index}");
    ReplicaId(u8::try_from(index).expect("ids are small"))
}
