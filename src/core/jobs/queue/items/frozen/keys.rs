//! What holds a key. Any job that waits does, also a child.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemState;
use crate::core::jobs::queue::items::keys::{Hold, Keys};
use crate::core::jobs::queue::items::scopes::Key;
use crate::model::operation::work::KeyStatus;

/// Among how many running jobs with one key a push looks for one that waits for a signal. A move can bring millions together.
const MOST_WAITERS: usize = 16;

impl StoredQueue {
    /// Whether a new item with this key is skipped, unless it takes the place of another. One that `replaces` has newer data, so a
    /// wait for a signal does not skip it.
    pub(in crate::core::jobs::queue) fn is_taken_frozen(&self, key: &Key, replaces: bool) -> bool {
        let (settings, Some(keys)) = (self.settings(), self.keys()) else { return false };
        settings.key_time() > 0 && !keys.kept.of(key).is_empty()
            || settings.key_window == 0
                && (self.holder(keys, key).is_some()
                    || !replaces && self.waiter(keys, key).is_some())
    }

    fn holder(&self, keys: &Keys, key: &Key) -> Option<u64> {
        if self.settings().keep_keys > 0 { keys.holder(key) } else { keys.last(key, Hold::Waits) }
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
        self.keys()?.last(key, Hold::Waits).filter(|id| self.replaces(*id))
    }

    pub(in crate::core::jobs::queue) fn key_status_frozen(
        &self,
        key: &Key,
        clock: u64,
    ) -> KeyStatus {
        let holder =
            self.keys().and_then(|it| self.holder(it, key).or_else(|| self.waiter(it, key)));
        self.status_with(key, holder, clock)
    }
}
