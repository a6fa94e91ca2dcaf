//! What holds a key of a queue, and what a push with that key does.

use std::sync::Arc;
use std::time::Duration;

use super::keys::Keys;
use super::record::end_of;
use crate::operation::work::KeyStatus;
use crate::queue::StoredQueue;

impl StoredQueue {
    fn keys(&self) -> Option<&Keys> {
        self.records()?.lists.keys()
    }

    /// Whether a new item with this key is skipped, unless it replaces another.
    pub(in crate::queue) fn is_taken(&self, key: &Arc<str>) -> bool {
        self.keys().is_some_and(|keys| keys.is_taken(key, self.settings().keep_keys > 0))
    }

    /// The id of the newest item that waits with this key, if that one can be replaced.
    pub(in crate::queue) fn replaceable(&self, key: &Arc<str>) -> Option<u64> {
        let id = self.keys()?.holder(key, false)?;
        self.record(id)?.details.as_ref()?.replaces.then_some(id)
    }

    pub(in crate::queue) fn key_status(&self, key: &Arc<str>, clock: u64) -> KeyStatus {
        let (Some(keys), seconds) = (self.keys(), self.settings().keep_keys) else {
            return KeyStatus::default();
        };
        let left = |acked| Duration::from_secs(end_of(acked, seconds).saturating_sub(clock + 1));
        let kept_for = keys.kept_since(key).filter(|_| seconds > 0).map(left);
        KeyStatus { holder: keys.holder(key, seconds > 0), kept_for }
    }
}
