//! What holds a key of a queue, and what a push with that key does.

use std::time::Duration;

use super::StoredQueue;
use super::details::Details;
use super::item_record::{ItemState, end_of};
use super::keys::{Hold, Kept, Keys};
use super::scopes::Key;
use crate::model::operation::work::{Content, KeyStatus};

/// Among how many running jobs with one key a push looks for one that waits for a signal. A move can bring millions together.
const MOST_WAITERS: usize = 16;

impl StoredQueue {
    pub(in crate::core::jobs::queue) fn keys(&self) -> Option<&Keys> {
        self.work()?.indexes.keys()
    }

    /// Whether a new item with this key is skipped, unless it takes the place of another. One that `replaces` has newer data, so a
    /// wait for a signal does not skip it.
    pub(in crate::core::jobs::queue) fn is_taken(&self, key: &Key, replaces: bool) -> bool {
        self.keys().is_some_and(|keys| match self.settings().key_window {
            0 => {
                keys.is_taken(key, self.settings().keep_keys > 0)
                    || !replaces && self.waiter(keys, key).is_some()
            }
            _ => !keys.kept_for(key).is_empty(),
        })
    }

    /// Whether a key that is taken is only kept for items with `replace`. Newer data must not be skipped for those.
    pub(in crate::core::jobs::queue) fn is_kept_for_versions(&self, key: &Key) -> bool {
        self.keys().is_some_and(|keys| {
            let is_held = self.settings().key_window == 0
                && (keys.last(key, Hold::Waits).is_some()
                    || keys.last(key, Hold::Runs).is_some_and(|id| !self.replaces(id)));
            !is_held && keys.kept_for(key).iter().all(|kept| kept.replaces)
        })
    }

    /// Whether a job with this key is ready or delayed, sleeps, or waits for a signal.
    pub(in crate::core::jobs::queue) fn has_waiting_holder(&self, key: &Key) -> bool {
        self.keys().is_some_and(|keys| {
            keys.last(key, Hold::Waits).is_some() || self.waiter(keys, key).is_some()
        })
    }

    /// The newest job with this key that sleeps or waits for a signal. Signals find it by the key, so no second one may begin.
    fn waiter(&self, keys: &Keys, key: &Key) -> Option<u64> {
        self.flows()?;
        keys.newest_first(key, Hold::Runs).take(MOST_WAITERS).find(|id| {
            let record = self.record(*id).filter(|it| it.state == ItemState::Waiting);
            record.is_some_and(|it| it.mailbox().is_some_and(|it| it.open_wait().is_some()))
        })
    }

    /// The id of the newest item that waits with this key, if that one can be replaced.
    pub(in crate::core::jobs::queue) fn replaceable(&self, key: &Key) -> Option<u64> {
        self.keys()?.holder(key, false).filter(|id| self.replaces(*id))
    }

    fn replaces(&self, id: u64) -> bool {
        self.record(id).is_some_and(|it| it.replaces())
    }

    /// The ids of the items with this key that are not dead: those that run first, and the newest first among each.
    pub(in crate::core::jobs::queue) fn live_with(&self, key: &Key) -> impl Iterator<Item = u64> {
        let both = move |keys| {
            let holds = [Hold::Runs, Hold::Waits].into_iter();
            holds.flat_map(move |hold| Keys::newest_first(keys, key, hold))
        };
        self.keys().into_iter().flat_map(both)
    }

    pub(in crate::core::jobs::queue) fn key_status(&self, key: &Key, clock: u64) -> KeyStatus {
        let (Some(keys), seconds) = (self.keys(), self.settings().key_time()) else {
            return KeyStatus::default();
        };
        let latest = keys.kept_for(key).into_iter().map(|it| (it.tick, it.id)).max();
        let kept = latest.filter(|_| seconds > 0);
        let holder = match self.settings().key_window {
            0 => keys.holder(key, seconds > 0).or_else(|| self.waiter(keys, key)),
            _ => kept.map(|(_, id)| id).filter(|id| *id > 0),
        };
        let left = |(tick, _)| Duration::from_secs(end_of(tick, seconds).saturating_sub(clock + 1));
        KeyStatus { holder, kept_for: kept.map(left) }
    }

    /// The id of the item that has made a push be skipped.
    pub(in crate::core::jobs::queue) fn holder_against(&self, pushed: &Content) -> Option<u64> {
        self.key_status(&Details::of(pushed)?.0.scoped_key()?, 0).holder
    }

    /// An item is pushed with a key, which the queue's window keeps.
    pub(in crate::core::jobs::queue) fn open_window(&mut self, kept: Kept) {
        self.with_work(|work, _| work.indexes.of_options.get_or_insert_default().keys.keep(kept));
    }
}
