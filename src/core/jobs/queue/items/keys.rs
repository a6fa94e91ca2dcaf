//! The keys of a queue: which items have them, and in which role. The entries of one key stand together, as its row.

use std::sync::Arc;

use super::item_record::{ItemRecord, ItemState};
use super::kept_keys::KeptKeys;
use super::scopes::{Key, Scope};
use crate::core::jobs::packed::{Buffer, Pack, Table};

/// A [`Hold`] and a [`KeyRole`] as a byte, and a scope. Without a scope it takes only that byte.
#[derive(Clone, Debug)]
pub(super) struct Class(pub(super) u8, pub(super) Scope);

pub(in crate::core::jobs::queue) const HOLDS: [Hold; 3] = [Hold::Waits, Hold::Runs, Hold::Dead];
pub(in crate::core::jobs::queue) const ROLES: [KeyRole; 5] =
    [KeyRole::Idle, KeyRole::Blocked, KeyRole::Turn, KeyRole::Outdated, KeyRole::Aside];
/// How many classes there are.
pub(super) const CLASSES: u8 = 15;
const HAS_SCOPE: u8 = 16;

fn class_of(hold: Hold, role: KeyRole) -> u8 {
    5 * hold as u8 + role as u8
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

/// What an item has to do with its key's turn.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum KeyRole {
    /// It has not asked for the turn, or is settled.
    Idle,
    Blocked,
    Turn,
    /// It is dead or a letter, and a later job has ended since.
    Outdated,
    /// It is a child, or a firing that has ended. No other job outdates it.
    Aside,
}

impl Hold {
    pub(super) fn of(record: &ItemRecord) -> Self {
        let life = record.life();
        match record.state {
            // A send must not count on a retry, which can still fail to happen.
            ItemState::Dead { .. } if life.retry.is_some() => Self::Runs,
            ItemState::Dead { .. } => Self::Dead,
            ItemState::Leased { .. } | ItemState::Ready { claimed: true } => Self::Runs,
            ItemState::Waiting if !life.is_blocked || record.must_wait() => Self::Runs,
            _ if record.resumes() => Self::Runs,
            _ => Self::Waits,
        }
    }
}

impl KeyRole {
    pub(in crate::core::jobs::queue) fn of(record: &ItemRecord) -> Self {
        let (life, has_ended) = (record.life(), record.is_dead() || record.source().is_some());
        match () {
            () if record.parent().is_some() => Self::Aside,
            () if life.is_blocked => Self::Blocked,
            () if life.has_turn || !has_ended && record.lease > 0 => Self::Turn,
            () if record.is_superseded() => Self::Outdated,
            () if life.is_firing && has_ended => Self::Aside,
            () => Self::Idle,
        }
    }
}

/// A function that takes a [`Key`] sees the items whose scopes meet that of the key.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Keys {
    /// By key, class and id.
    pub(super) items: Table<((Arc<str>, Class), u64)>,
    /// How many items each class has, and how many items have no scope, or one. No search goes where nothing is.
    counts: [u32; CLASSES as usize],
    by_scope: [u32; 2],
    pub(in crate::core::jobs::queue) kept: KeptKeys,
}

impl Keys {
    /// The id of the newest live item with this key. One that waits comes before one that runs.
    pub(in crate::core::jobs::queue) fn holder(&self, key: &Key) -> Option<u64> {
        self.last(key, Hold::Waits).or_else(|| self.last(key, Hold::Runs))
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
        self.newest_in(key, hold, &ROLES)
    }

    /// Those of them with these roles.
    pub(in crate::core::jobs::queue) fn newest_in(
        &self,
        key: &Key,
        hold: Hold,
        roles: &'static [KeyRole],
    ) -> impl Iterator<Item = u64> + use<'_> {
        let (key, mut end) = (key.clone(), u64::MAX);
        std::iter::from_fn(move || {
            self.last_below(&key, (hold, roles), end).inspect(|id| end = *id)
        })
    }

    /// The first of [`Self::newest_first`].
    pub(in crate::core::jobs::queue) fn last(&self, key: &Key, hold: Hold) -> Option<u64> {
        self.last_in(key, hold, &ROLES)
    }

    pub(in crate::core::jobs::queue) fn last_in(
        &self,
        key: &Key,
        hold: Hold,
        roles: &[KeyRole],
    ) -> Option<u64> {
        self.last_below(key, (hold, roles), u64::MAX)
    }

    fn last_below(&self, key: &Key, (hold, roles): (Hold, &[KeyRole]), end: u64) -> Option<u64> {
        let lasts =
            self.prefixes(key, hold, roles).filter_map(|it| self.items.last_under(&it, &end));
        lasts.map(|(id, ())| id).max()
    }

    /// The first two ids for each of these roles. One of them can be a version that is about to end.
    pub(super) fn oldest_in<'a>(
        &'a self,
        key: &'a Key,
        hold: Hold,
        roles: &'a [KeyRole],
    ) -> impl Iterator<Item = u64> {
        self.prefixes(key, hold, roles)
            .flat_map(|it| self.items.under(&it).take(2))
            .map(|(id, ())| id)
    }

    /// The ids of all items with this key: by how they hold it, those without a scope first, and then rising.
    pub(in crate::core::jobs::queue) fn ids(&self, key: &Key) -> impl Iterator<Item = u64> {
        let places =
            HOLDS.into_iter().flat_map(move |hold| self.scopes(key).map(move |it| (hold, it)));
        places.flat_map(move |(hold, scope)| {
            let of_role = |role| {
                self.items
                    .under(&(Arc::clone(&key.name), Class(class_of(hold, role), scope)))
                    .peekable()
            };
            let mut all = ROLES.map(of_role);
            std::iter::from_fn(move || {
                let firsts = all.iter_mut().filter_map(|ids| Some((ids.peek()?.0, ids)));
                Some(firsts.min_by_key(|(id, _)| *id)?.1.next()?.0)
            })
        })
    }

    /// Whether any item has this role, with any key.
    pub(in crate::core::jobs::queue) fn has_any(&self, role: KeyRole) -> bool {
        HOLDS.into_iter().any(|hold| self.has(class_of(hold, role)))
    }

    /// The id of a job that has the turn of this key.
    pub(in crate::core::jobs::queue) fn turn_of(&self, key: &Key) -> Option<u64> {
        HOLDS.into_iter().find_map(|hold| self.last_in(key, hold, &[KeyRole::Turn]))
    }

    /// The oldest blocked job with this key for each hold and each scope. A job without a scope holds up those of all scopes.
    pub(super) fn first_blocked(&self, name: &Arc<str>) -> impl Iterator<Item = u64> {
        let classes = HOLDS.into_iter().map(|hold| class_of(hold, KeyRole::Blocked));
        classes.filter(|class| self.has(*class)).flat_map(move |class| {
            let from = move |scope: Scope| {
                let start = ((Arc::clone(name), Class(class, scope)), 0);
                let (((its, Class(byte, scope)), id), ()) = self.items.iter_from(&start).next()?;
                (its == *name && byte == class).then_some((scope, id))
            };
            let unscoped = from(Scope::NONE).filter(|(scope, _)| *scope == Scope::NONE);
            let scoped = std::iter::successors(from(Scope::FIRST), move |(it, _)| from(it.next()?));
            unscoped.into_iter().chain(scoped).map(|(_, id)| id)
        })
    }

    fn has(&self, class: u8) -> bool {
        self.counts.get(usize::from(class)).is_some_and(|count| *count > 0)
    }

    /// Under which scopes those items stand that share this key.
    fn scopes(&self, key: &Key) -> impl Iterator<Item = Scope> + use<> {
        let scoped = if key.scope == Scope::NONE { Scope::ANY } else { key.scope };
        [Scope::NONE, scoped]
            .into_iter()
            .zip(self.by_scope)
            .filter(|(_, count)| *count > 0)
            .map(|(it, _)| it)
    }

    /// Where those items stand that hold this key in this way.
    fn prefixes<'a>(
        &'a self,
        key: &'a Key,
        hold: Hold,
        roles: &'a [KeyRole],
    ) -> impl Iterator<Item = (Arc<str>, Class)> {
        let classes =
            roles.iter().map(move |role| class_of(hold, *role)).filter(|it| self.has(*it));
        classes.flat_map(move |class| {
            self.scopes(key).map(move |it| (Arc::clone(&key.name), Class(class, it)))
        })
    }

    /// An item moves; None is outside the queue.
    pub(super) fn shift(&mut self, key: &Key, id: u64, places: [Option<(Hold, KeyRole)>; 2]) {
        let classes @ [before, after] =
            places.map(|it| it.map(|(hold, role)| class_of(hold, role)));
        if before == after {
            return;
        }
        let mut shift = |scope| {
            let entry = |class| ((Arc::clone(&key.name), Class(class, scope)), id);
            self.items.shift(&classes.map(|it| it.map(entry)), &());
        };
        shift(key.scope);
        if key.scope != Scope::NONE {
            shift(Scope::ANY);
        }
        let [unscoped, scoped] = &mut self.by_scope;
        let count = if key.scope == Scope::NONE { unscoped } else { scoped };
        *count = *count + u32::from(after.is_some()) - u32::from(before.is_some());
        before
            .and_then(|it| self.counts.get_mut(usize::from(it)))
            .into_iter()
            .for_each(|it| *it -= 1);
        after
            .and_then(|it| self.counts.get_mut(usize::from(it)))
            .into_iter()
            .for_each(|it| *it += 1);
    }

    /// The invariants: `fresh` was built from the records alone, so it keeps no key.
    pub(super) fn check_against(&self, fresh: &Self) {
        assert!(
            self.items == fresh.items,
            "each item is listed by its key, and by how it holds it"
        );
        let counts = |it: &Self| (it.counts, it.by_scope);
        assert_eq!(counts(self), counts(fresh), "the items with keys are counted");
        self.kept.check();
    }
}
