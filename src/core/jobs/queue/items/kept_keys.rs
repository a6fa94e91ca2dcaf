//! The keys that stay taken after the acks or the pushes of their items.

use std::sync::Arc;

use super::details::Details;
use super::item_record::end_of;
use super::scopes::{Key, Scope};
use crate::core::jobs::packed::Table;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Content, Settings};

/// Of how many scopes a push without one sees the kept key.
const MOST_SCOPES: usize = 16;
/// A key that is kept for its item's own time has its last tick plus this, in place of its first tick. No clock gets this far,
/// so both kinds share one index.
const OWN: u64 = 1 << 40;

/// For how long a key stays taken.
#[derive(Clone, Copy, Debug)]
pub(in crate::core::jobs::queue) struct Keeping {
    /// Whether that counts from the push, and nothing else takes the key. Otherwise it counts from the ack.
    pub(in crate::core::jobs::queue) is_window: bool,
    /// The item's own seconds. None for those of its queue, which can change.
    own: Option<u32>,
}

impl Keeping {
    pub(in crate::core::jobs::queue) fn of_queue(settings: &Settings) -> Option<Self> {
        (settings.key_time() > 0).then_some(Self { is_window: settings.key_window > 0, own: None })
    }

    pub(in crate::core::jobs::queue) fn of_item(
        details: &Details,
        content: &Content,
    ) -> Option<Self> {
        let options = details.keeps_key.then(|| content.numeric_options())?;
        let own = options.key_window.or(options.keep_key);
        Some(Self { is_window: options.key_window.is_some(), own })
    }

    /// [`Kept::tick`] of a key that is kept from now on.
    pub(in crate::core::jobs::queue) fn tick(self, clock: u64) -> u64 {
        self.own.map_or(clock, |seconds| OWN + end_of(clock, seconds))
    }
}

/// A key that is kept.
#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) struct Kept {
    pub(in crate::core::jobs::queue) key: Key,
    /// From which tick on. See [`OWN`].
    pub(in crate::core::jobs::queue) tick: u64,
    /// That of the item whose push it was, or 0 after an ack.
    pub(in crate::core::jobs::queue) id: u64,
    /// Whether that item had `replace`. False before level 5.
    pub(in crate::core::jobs::queue) replaces: bool,
}

impl Kept {
    /// The tick at which it is freed, in a queue that keeps keys for so many seconds. None if that no longer keeps any.
    pub(super) fn end(&self, seconds: u32) -> Option<u64> {
        self.tick.checked_sub(OWN).or_else(|| (seconds > 0).then(|| end_of(self.tick, seconds)))
    }
}

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct KeptKeys {
    /// The tick of each key, and the inverse with the rest of [`Kept`].
    by_name: Table<(Arc<str>, Scope), u64>,
    by_tick: Table<(u64, Key), (u64, bool)>,
    size: Size,
}

impl KeptKeys {
    pub(in crate::core::jobs::queue) fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// It takes the place of a kept key with the very same scope.
    pub(in crate::core::jobs::queue) fn keep(&mut self, Kept { key, tick, id, replaces }: Kept) {
        self.forget(&key);
        self.size += key.kept_size(id > 0);
        self.by_name.insert(&(Arc::clone(&key.name), key.scope), &tick);
        self.by_tick.insert(&(tick, key), &(id, replaces));
    }

    /// All of them, the oldest first.
    pub(in crate::core::jobs::queue) fn iter(&self) -> impl Iterator<Item = Kept> {
        self.by_tick.iter().map(|((tick, key), (id, replaces))| Kept { key, tick, id, replaces })
    }

    /// Those that a push with this key meets.
    pub(in crate::core::jobs::queue) fn of(&self, key: &Key) -> Vec<Kept> {
        let with = |scope| self.get(Key { name: Arc::clone(&key.name), scope });
        match key.scope {
            _ if self.is_empty() => Vec::new(),
            Scope::NONE => self
                .by_name
                .under(&key.name)
                .take(MOST_SCOPES)
                .filter_map(|(it, _)| with(it))
                .collect(),
            own => [Scope::NONE, own].into_iter().filter_map(with).collect(),
        }
    }

    /// Whether one of those is kept for its item's own time.
    pub(super) fn has_own(&self, key: &Key) -> bool {
        self.of(key).iter().any(|it| it.tick >= OWN)
    }

    /// The one with this very scope.
    fn get(&self, key: Key) -> Option<Kept> {
        let tick = self.by_name.get(&(Arc::clone(&key.name), key.scope))?;
        let (id, replaces) = self.by_tick.get(&(tick, key.clone()))?;
        Some(Kept { key, tick, id, replaces })
    }

    /// The tick at which the next one is freed, and its own tick. The queue keeps keys for so many seconds.
    pub(super) fn next_end(&self, seconds: u32) -> Option<(u64, u64)> {
        let first = self.by_tick.first_prefix()?;
        let has_own = self.by_tick.last_prefix().is_some_and(|last| last >= OWN);
        let own =
            has_own.then(|| self.first_from(OWN)).flatten().map(|(tick, _)| (tick - OWN, tick));
        own.into_iter().chain((first < OWN).then(|| (end_of(first, seconds), first))).min()
    }

    fn first_from(&self, tick: u64) -> Option<(u64, Key)> {
        Some(self.by_tick.iter_from(&(tick, Key::new("", None))).next()?.0)
    }

    /// What they count for.
    pub(in crate::core::jobs::queue) fn size(&self) -> Size {
        self.size
    }

    /// Forgets the first one from this tick on. False if there is none.
    pub(super) fn forget_from(&mut self, tick: u64) -> bool {
        self.first_from(tick).is_some_and(|(_, key)| self.forget(&key))
    }

    /// Forgets a kept key in up to [`MAX_TOUCHED`] scopes that meet its own. Gives in how many.
    pub(super) fn free(&mut self, Key { name, scope }: &Key) -> usize {
        let scopes = match *scope {
            Scope::NONE => self.by_name.under(name).take(MAX_TOUCHED).map(|(it, _)| it).collect(),
            own => vec![Scope::NONE, own],
        };
        let keys = scopes.into_iter().map(|scope| Key { name: Arc::clone(name), scope });
        keys.filter(|key| self.forget(key)).count()
    }

    fn forget(&mut self, key: &Key) -> bool {
        let Some(Kept { key, tick, id, .. }) = self.get(key.clone()) else { return false };
        self.size -= key.kept_size(id > 0);
        self.by_name.remove(&(Arc::clone(&key.name), key.scope))
            && self.by_tick.remove(&(tick, key))
    }

    /// The invariants.
    pub(super) fn check(&self) {
        let is_by_name =
            |Kept { key, tick, .. }| self.by_name.get(&(key.name, key.scope)) == Some(tick);
        assert!(
            self.by_name.len() == self.by_tick.len() && self.iter().all(is_by_name),
            "each kept key is listed once by its name, and once by its tick"
        );
        let size: Size = self.iter().map(|it| it.key.kept_size(it.id > 0)).sum();
        assert_eq!(self.size, size, "the size of the kept keys is counted");
    }

    pub(super) fn add_to(&self, digest: &mut Digest) {
        for Kept { key, tick, id, replaces } in self.iter() {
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
