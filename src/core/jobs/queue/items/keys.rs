//! The keys of a queue: which items have them, and which are kept after their acks or pushes.

use std::sync::Arc;

use super::item_record::{ItemRecord, ItemState};
use crate::core::jobs::packed::Table;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;

/// How an item holds its key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Hold {
    /// No worker has begun it. So it will see whatever a skipped push was about.
    Waits,
    /// It has a lease that counts, or its next attempt resumes: it has a checkpoint or children.
    Runs,
    /// Not at all: the item can only be found by it.
    Dead,
}

impl Hold {
    pub(super) fn of(record: &ItemRecord) -> Self {
        match record.state {
            ItemState::Dead { .. } => Self::Dead,
            ItemState::Leased { .. } | ItemState::Ready { claimed: true } | ItemState::Waiting => {
                Self::Runs
            }
            _ if record.resumes() => Self::Runs,
            ItemState::Ready { claimed: false }
            | ItemState::Delayed { .. }
            | ItemState::NotDue { .. } => Self::Waits,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Keys {
    /// By key, [`Hold`] and id.
    items: Table<((Arc<str>, u8), u64)>,
    /// The tick from which each key is kept, and the inverse. That also has the id of the item whose push it was, or 0
    /// after an ack.
    kept: Table<Arc<str>, u64>,
    kept_by_tick: Table<(u64, Arc<str>), u64>,
    kept_size: Size,
}

impl Keys {
    /// Whether a new item with this key is skipped, in a queue that `keeps` keys or not.
    pub(in crate::core::jobs::queue) fn is_taken(&self, key: &Arc<str>, keeps: bool) -> bool {
        let has = |hold| self.holders(key, hold).next().is_some();
        has(Hold::Waits) || keeps && (has(Hold::Runs) || self.kept.get(key).is_some())
    }

    /// The id of the newest item that makes [`Self::is_taken`] true. One that waits comes before one that runs.
    pub(in crate::core::jobs::queue) fn holder(&self, key: &Arc<str>, keeps: bool) -> Option<u64> {
        self.last(key, Hold::Waits).or_else(|| self.last(key, Hold::Runs).filter(|_| keeps))
    }

    /// The id of the newest item with this key.
    pub(in crate::core::jobs::queue) fn newest(&self, key: &Arc<str>) -> Option<u64> {
        let holds = [Hold::Waits, Hold::Runs, Hold::Dead].into_iter();
        holds.filter_map(|hold| self.last(key, hold)).max()
    }

    /// The ids of the items that run with this key, or else of those that wait with it. The newest comes first.
    pub(in crate::core::jobs::queue) fn newest_first(
        &self,
        key: &Arc<str>,
        runs: bool,
    ) -> impl Iterator<Item = u64> {
        let prefix = (Arc::clone(key), if runs { Hold::Runs } else { Hold::Waits } as u8);
        let below = move |end: &u64| self.items.last_under(&prefix, end).map(|(id, ())| id);
        std::iter::successors(below(&u64::MAX), below)
    }

    fn last(&self, key: &Arc<str>, hold: Hold) -> Option<u64> {
        self.items.last_under(&(Arc::clone(key), hold as u8), &u64::MAX).map(|(id, ())| id)
    }

    /// The ids of all items with this key.
    pub(in crate::core::jobs::queue) fn ids(&self, key: &Arc<str>) -> impl Iterator<Item = u64> {
        [Hold::Waits, Hold::Runs, Hold::Dead].into_iter().flat_map(|hold| self.holders(key, hold))
    }

    fn holders(&self, key: &Arc<str>, hold: Hold) -> impl Iterator<Item = u64> {
        self.items.under(&(Arc::clone(key), hold as u8)).map(|(id, ())| id)
    }

    /// An item moves; None is outside the queue.
    pub(super) fn shift(&mut self, key: &Arc<str>, id: u64, holds: [Option<Hold>; 2]) {
        if holds[0] != holds[1] {
            self.items
                .shift(&holds.map(|it| it.map(|hold| ((Arc::clone(key), hold as u8), id))), &());
        }
    }

    /// At this tick, the item with this id was pushed with this key. With the id 0, an item with this key was acked.
    pub(in crate::core::jobs::queue) fn keep(&mut self, key: &Arc<str>, tick: u64, id: u64) {
        self.forget(key);
        self.kept_size += Size::of_kept_key(key, id > 0);
        self.kept.insert(key, &tick);
        self.kept_by_tick.insert(&(tick, Arc::clone(key)), &id);
    }

    /// What [`Self::keep`] was given, the oldest first.
    pub(in crate::core::jobs::queue) fn kept(
        &self,
    ) -> impl Iterator<Item = ((u64, Arc<str>), u64)> {
        self.kept_by_tick.iter()
    }

    /// The first of those ticks.
    pub(in crate::core::jobs::queue) fn oldest_tick(&self) -> Option<u64> {
        self.kept_by_tick.first_prefix()
    }

    /// What the kept keys count for.
    pub(in crate::core::jobs::queue) fn kept_size(&self) -> Size {
        self.kept_size
    }

    /// Forgets the oldest kept key. False if there is none.
    pub(in crate::core::jobs::queue) fn forget_oldest(&mut self) -> bool {
        self.kept_by_tick.first().is_some_and(|((_, key), _)| self.forget(&key))
    }

    /// Forgets a kept key. False if it is not kept.
    pub(in crate::core::jobs::queue) fn forget(&mut self, key: &Arc<str>) -> bool {
        let Some((tick, id)) = self.kept_since(key) else { return false };
        self.kept_size -= Size::of_kept_key(key, id > 0);
        self.kept_by_tick.remove(&(tick, Arc::clone(key))) && self.kept.remove(key)
    }

    /// The tick and the id with which a key was last kept.
    pub(in crate::core::jobs::queue) fn kept_since(&self, key: &Arc<str>) -> Option<(u64, u64)> {
        let tick = self.kept.get(key)?;
        Some((tick, self.kept_by_tick.get(&(tick, Arc::clone(key)))?))
    }

    /// Adds what the records do not have.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        for ((tick, key), id) in self.kept() {
            digest.add(tick);
            digest.add_bytes(key.as_bytes());
            if id > 0 {
                digest.add(id);
            }
        }
    }
}
