//! The keys of a queue: which items have them, and which are kept after their acks or pushes.

use std::sync::Arc;

use super::item_record::{ItemRecord, ItemState};
use super::scopes::{Key, Scope};
use crate::core::jobs::packed::{Buffer, Pack, Table};
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::limits::MAX_TOUCHED;

/// Of how many scopes a push without one sees the kept key.
const MOST_SCOPES: usize = 16;

/// A key that is kept.
#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) struct Kept {
    pub(in crate::core::jobs::queue) key: Key,
    /// From which tick on.
    pub(in crate::core::jobs::queue) tick: u64,
    /// That of the item whose push it was, or 0 after an ack.
    pub(in crate::core::jobs::queue) id: u64,
    /// Whether that item had `replace`. False before level 5.
    pub(in crate::core::jobs::queue) replaces: bool,
}

/// A [`Hold`] as a byte, and a scope. Without a scope it takes only that byte.
#[derive(Clone, Debug)]
struct Class(u8, Scope);

pub(in crate::core::jobs::queue) const HOLDS: [Hold; 3] = [Hold::Waits, Hold::Runs, Hold::Dead];
/// In place of a hold, for the further entry of a debounced dead letter.
const LETTER: u8 = 3;
const HAS_SCOPE: u8 = 4;

/// The entry fits into what a letter pays for its move, because it leaves out the key's text.
fn letter_prefix(source: &str, key: &str) -> (Arc<str>, Class) {
    (Arc::default(), Class(LETTER, Scope::of_letters(source, key)))
}

impl Pack for Class {
    fn pack(&self, buffer: &mut Buffer) {
        match self.1 {
            Scope::NONE => self.0.pack(buffer),
            scope => (self.0 | HAS_SCOPE, scope).pack(buffer),
        }
    }

    fn unpack(bytes: &mut &[u8]) -> Self {
        let byte = u8::unpack(bytes);
        Self(
            byte & !HAS_SCOPE,
            if byte & HAS_SCOPE == 0 { Scope::NONE } else { Scope::unpack(bytes) },
        )
    }
}

/// How an item holds its key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::core::jobs::queue) enum Hold {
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

/// A function that takes a [`Key`] sees the items and the kept keys whose scopes meet that of the key.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Keys {
    /// By key, class and id.
    items: Table<((Arc<str>, Class), u64)>,
    /// How many items have a scope.
    scoped: u64,
    /// The tick from which each key is kept, and the inverse with the rest of [`Kept`].
    kept: Table<(Arc<str>, Scope), u64>,
    kept_by_tick: Table<(u64, Key), (u64, bool)>,
    kept_size: Size,
}

impl Keys {
    /// Whether a new item with this key is skipped, in a queue that `keeps` keys or not.
    pub(in crate::core::jobs::queue) fn is_taken(&self, key: &Key, keeps: bool) -> bool {
        self.holder(key, keeps).is_some() || keeps && !self.kept_for(key).is_empty()
    }

    /// The id of the newest item that makes [`Self::is_taken`] true. One that waits comes before one that runs.
    pub(in crate::core::jobs::queue) fn holder(&self, key: &Key, keeps: bool) -> Option<u64> {
        self.last(key, Hold::Waits).or_else(|| keeps.then(|| self.last(key, Hold::Runs))?)
    }

    /// The id of the newest item with this key for each way to hold it.
    pub(super) fn newest(&self, key: &Key) -> impl Iterator<Item = u64> {
        HOLDS.into_iter().filter_map(|hold| self.last(key, hold))
    }

    /// The ids of the items that hold this key in this way. The newest comes first.
    pub(in crate::core::jobs::queue) fn newest_first(
        &self,
        key: &Key,
        hold: Hold,
    ) -> impl Iterator<Item = u64> + use<'_> {
        let key = key.clone();
        std::iter::successors(self.last(&key, hold), move |end| self.last_below(&key, hold, *end))
    }

    /// The first of those.
    pub(super) fn last(&self, key: &Key, hold: Hold) -> Option<u64> {
        self.last_below(key, hold, u64::MAX)
    }

    fn last_below(&self, key: &Key, hold: Hold, end: u64) -> Option<u64> {
        let lasts = self.prefixes(key, hold).filter_map(|it| self.items.last_under(&it, &end));
        lasts.map(|(id, ())| id).max()
    }

    /// The ids of all items with this key.
    pub(in crate::core::jobs::queue) fn ids(&self, key: &Key) -> impl Iterator<Item = u64> {
        let prefixes = HOLDS.into_iter().flat_map(move |hold| self.prefixes(key, hold));
        prefixes.flat_map(|it| self.items.under(&it)).map(|(id, ())| id)
    }

    /// Where those items stand that hold this key in this way.
    fn prefixes(&self, key: &Key, hold: Hold) -> impl Iterator<Item = (Arc<str>, Class)> {
        let scoped = if key.scope == Scope::NONE { Scope::ANY } else { key.scope };
        let scopes = [Scope::NONE, scoped].into_iter().take(1 + usize::from(self.scoped > 0));
        scopes.map(move |scope| (Arc::clone(&key.name), Class(hold as u8, scope)))
    }

    /// An item moves; None is outside the queue.
    pub(super) fn shift(&mut self, key: &Key, id: u64, holds @ [before, after]: [Option<Hold>; 2]) {
        if before == after {
            return;
        }
        let mut shift = |scope| {
            let entry = |hold| ((Arc::clone(&key.name), Class(hold as u8, scope)), id);
            self.items.shift(&holds.map(|it| it.map(entry)), &());
        };
        shift(key.scope);
        if key.scope != Scope::NONE {
            shift(Scope::ANY);
            self.scoped = self.scoped + u64::from(after.is_some()) - u64::from(before.is_some());
        }
    }

    /// A debounced dead letter comes or goes. It also stands under its source, or the letters of other queues would hide it.
    pub(super) fn shift_letter(&mut self, source: &str, key: &str, id: u64, is_here: [bool; 2]) {
        self.items.shift(&is_here.map(|it| it.then(|| (letter_prefix(source, key), id))), &());
    }

    /// The ids of those, the newest first. Some can have another source or key.
    pub(in crate::core::jobs::queue) fn letters(
        &self,
        source: &str,
        key: &str,
    ) -> impl Iterator<Item = u64> + use<'_> {
        let prefix = letter_prefix(source, key);
        let below = move |end: &u64| self.items.last_under(&prefix, end).map(|(id, ())| id);
        std::iter::successors(below(&u64::MAX), below)
    }

    /// It takes the place of a kept key with the very same scope.
    pub(in crate::core::jobs::queue) fn keep(&mut self, Kept { key, tick, id, replaces }: Kept) {
        self.forget(&key);
        self.kept_size += key.kept_size(id > 0);
        self.kept.insert(&(Arc::clone(&key.name), key.scope), &tick);
        self.kept_by_tick.insert(&(tick, key), &(id, replaces));
    }

    /// All kept keys, the oldest first.
    pub(in crate::core::jobs::queue) fn kept(&self) -> impl Iterator<Item = Kept> {
        self.kept_by_tick.iter().map(|((tick, key), (id, replaces))| Kept {
            key,
            tick,
            id,
            replaces,
        })
    }

    /// Those that a push with this key meets.
    pub(in crate::core::jobs::queue) fn kept_for(&self, key: &Key) -> Vec<Kept> {
        let with = |scope| self.kept_as(Key { name: Arc::clone(&key.name), scope });
        match key.scope {
            Scope::NONE => self
                .kept
                .under(&key.name)
                .take(MOST_SCOPES)
                .filter_map(|(it, _)| with(it))
                .collect(),
            own => [Scope::NONE, own].into_iter().filter_map(with).collect(),
        }
    }

    /// The one with this very scope.
    fn kept_as(&self, key: Key) -> Option<Kept> {
        let tick = self.kept.get(&(Arc::clone(&key.name), key.scope))?;
        let (id, replaces) = self.kept_by_tick.get(&(tick, key.clone()))?;
        Some(Kept { key, tick, id, replaces })
    }

    /// The first of their ticks.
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

    /// Forgets a kept key in up to [`MAX_TOUCHED`] scopes that meet its own. Gives in how many.
    pub(in crate::core::jobs::queue) fn free(&mut self, Key { name, scope }: &Key) -> usize {
        let scopes = match *scope {
            Scope::NONE => self.kept.under(name).take(MAX_TOUCHED).map(|(it, _)| it).collect(),
            own => vec![Scope::NONE, own],
        };
        let keys = scopes.into_iter().map(|scope| Key { name: Arc::clone(name), scope });
        keys.filter(|key| self.forget(key)).count()
    }

    fn forget(&mut self, key: &Key) -> bool {
        let Some(Kept { key, tick, id, .. }) = self.kept_as(key.clone()) else { return false };
        self.kept_size -= key.kept_size(id > 0);
        self.kept.remove(&(Arc::clone(&key.name), key.scope))
            && self.kept_by_tick.remove(&(tick, key))
    }

    /// The invariants: `fresh` was built from the records alone, so it keeps no key.
    pub(super) fn check_against(&self, fresh: &Self) {
        assert!(
            self.items == fresh.items,
            "each item is listed by its key, and by how it holds it"
        );
        assert_eq!(self.scoped, fresh.scoped, "the items with a scope are counted");
        let is_by_name =
            |Kept { key, tick, .. }| self.kept.get(&(key.name, key.scope)) == Some(tick);
        assert!(
            self.kept.len() == self.kept_by_tick.len() && self.kept().all(is_by_name),
            "each kept key is listed once by its name, and once by its tick"
        );
        let size: Size = self.kept().map(|it| it.key.kept_size(it.id > 0)).sum();
        assert_eq!(self.kept_size, size, "the size of the kept keys is counted");
    }

    /// Adds what the records do not have.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        for Kept { key, tick, id, replaces } in self.kept() {
            digest.add(tick);
            digest.add_bytes(key.name.as_bytes());
            if id > 0 {
                digest.add(id);
            }
            if replaces || key.scope != Scope::NONE {
                [replaces.into(), key.scope.number()].into_iter().for_each(|word| digest.add(word));
            }
        }
    }
}
