//! What holds a key of a queue, and what a push with that key does.

use std::sync::Arc;
use std::time::Duration;

use super::StoredQueue;
use super::item_record::{ItemState, end_of};
use super::keys::Keys;
use crate::model::operation::work::{Content, KeyStatus};

/// Among how many running jobs with one key a push looks for one that waits for a signal. A move can bring millions together.
const MOST_WAITERS: usize = 16;

impl StoredQueue {
    fn keys(&self) -> Option<&Keys> {
        self.work()?.indexes.keys()
    }

    /// Whether a new item with this key is skipped, unless it takes the place of another. One that `replaces` has newer data, so a
    /// wait for a signal does not skip it.
    pub(in crate::core::jobs::queue) fn is_taken(&self, key: &Arc<str>, replaces: bool) -> bool {
        self.keys().is_some_and(|keys| match self.settings().key_window {
            0 => {
                keys.is_taken(key, self.settings().keep_keys > 0)
                    || !replaces && self.waiter(keys, key).is_some()
            }
            _ => keys.kept_since(key).is_some(),
        })
    }

    /// The newest job with this key that sleeps or waits for a signal. Signals find it by the key, so no second one may begin.
    fn waiter(&self, keys: &Keys, key: &Arc<str>) -> Option<u64> {
        self.flows()?;
        keys.newest_first(key, true).take(MOST_WAITERS).find(|id| {
            let record = self.record(*id).filter(|it| it.state == ItemState::Waiting);
            record.is_some_and(|it| it.mailbox().is_some_and(|it| it.open_wait().is_some()))
        })
    }

    /// The id of the newest item that waits with this key, if that one can be replaced.
    pub(in crate::core::jobs::queue) fn replaceable(&self, key: &Arc<str>) -> Option<u64> {
        let id = self.keys()?.holder(key, false)?;
        self.record(id)?.details.as_ref()?.replaces.then_some(id)
    }

    /// The ids of the items with this key that are not dead: those that run first, and the newest first among each.
    pub(in crate::core::jobs::queue) fn live_with(
        &self,
        key: &Arc<str>,
    ) -> impl Iterator<Item = u64> {
        let both = move |keys| {
            [true, false].into_iter().flat_map(move |runs| Keys::newest_first(keys, key, runs))
        };
        self.keys().into_iter().flat_map(both)
    }

    pub(in crate::core::jobs::queue) fn key_status(&self, key: &Arc<str>, clock: u64) -> KeyStatus {
        let (Some(keys), seconds) = (self.keys(), self.settings().key_time()) else {
            return KeyStatus::default();
        };
        let kept = keys.kept_since(key).filter(|_| seconds > 0);
        let holder = match self.settings().key_window {
            0 => keys.holder(key, seconds > 0).or_else(|| self.waiter(keys, key)),
            _ => kept.map(|(_, id)| id).filter(|id| *id > 0),
        };
        let left = |(tick, _)| Duration::from_secs(end_of(tick, seconds).saturating_sub(clock + 1));
        KeyStatus { holder, kept_for: kept.map(left) }
    }

    /// The id of the item that has made a push be skipped.
    pub(in crate::core::jobs::queue) fn holder_against(&self, pushed: &Content) -> Option<u64> {
        self.key_status(&pushed.options().key?, 0).holder
    }

    /// An item is pushed with this key, which the queue's window keeps.
    pub(in crate::core::jobs::queue) fn open_window(
        &mut self,
        key: &Arc<str>,
        id: u64,
        clock: u64,
    ) {
        self.with_work(|work, _| {
            work.indexes.of_options.get_or_insert_default().keys.keep(key, clock, id)
        });
    }
}
