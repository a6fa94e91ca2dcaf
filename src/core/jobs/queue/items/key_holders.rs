//! What holds a key of a queue, and what a push with that key does.

use std::time::Duration;

use super::StoredQueue;
use super::details::Details;
use super::item_record::{ItemRecord, ItemState};
use super::kept_keys::{Keeping, Kept};
use super::keys::{Hold, KeyRole, Keys, ROLES};
use super::scopes::Key;
use crate::model::operation::work::{Content, KeyStatus, Mailbox};

/// A child or a letter skips no send, because it does not do that send's work.
const SENT: &[KeyRole] = &[KeyRole::Idle, KeyRole::Blocked, KeyRole::Turn];

impl StoredQueue {
    pub(in crate::core::jobs::queue) fn keys(&self) -> Option<&Keys> {
        self.work()?.indexes.keys()
    }

    /// For how long the key of this item is kept: as the queue says, or else as the item does.
    pub(in crate::core::jobs::queue) fn keeping(
        &self,
        details: &Details,
        content: &Content,
    ) -> Option<Keeping> {
        Keeping::of_queue(self.settings()).or_else(|| Keeping::of_item(details, content))
    }

    pub(in crate::core::jobs::queue) fn keeping_of(&self, record: &ItemRecord) -> Option<Keeping> {
        let own = || {
            Keeping::of_item(
                record.details.as_ref().filter(|it| it.keeps_key)?,
                &record.value.content(),
            )
        };
        Keeping::of_queue(self.settings()).or_else(own)
    }

    /// Whether a send with this key is skipped, unless it takes the place of another. One that `replaces` has newer data, so a
    /// sleep or a wait for a signal does not skip it.
    pub(in crate::core::jobs::queue) fn is_taken(
        &self,
        key: &Key,
        replaces: bool,
        keeping: Option<Keeping>,
    ) -> bool {
        self.keys().is_some_and(|keys| match keeping {
            Some(Keeping { is_window: true, .. }) => !keys.kept.of(key).is_empty(),
            Some(_) => self.live_with(key).next().is_some() || !keys.kept.of(key).is_empty(),
            None => {
                keys.last_in(key, Hold::Waits, SENT).is_some()
                    || !replaces && self.sleeper(key).is_some()
                    || keys.kept.has_own(key)
            }
        })
    }

    /// Whether a key that is taken is only kept for items with `replace`. Newer data must not be skipped for those.
    pub(in crate::core::jobs::queue) fn is_kept_for_versions(
        &self,
        key: &Key,
        has_window: bool,
    ) -> bool {
        self.keys().is_some_and(|keys| {
            let is_held = !has_window
                && (keys.last(key, Hold::Waits).is_some()
                    || keys.last(key, Hold::Runs).is_some_and(|id| !self.replaces(id)));
            !is_held && keys.kept.of(key).iter().all(|kept| kept.replaces)
        })
    }

    /// The newest job with this key that waits and has saved nothing, or else the one that sleeps or waits for a signal.
    pub(in crate::core::jobs::queue) fn waiting_holder(&self, key: &Key) -> Option<u64> {
        self.keys()?.last_in(key, Hold::Waits, SENT).or_else(|| self.sleeper(key))
    }

    /// Signals find such a job by its key, so no second one may wait behind it.
    fn sleeper(&self, key: &Key) -> Option<u64> {
        self.flows()?;
        self.keys()?.last_in(key, Hold::Runs, &[KeyRole::Turn]).filter(|id| {
            self.record(*id).filter(|it| !it.is_dead()).is_some_and(|it| {
                let wait = it.mailbox().and_then(Mailbox::open_wait);
                wait.is_some_and(|wait| wait.is_roused || it.state == ItemState::Waiting)
            })
        })
    }

    /// Whether the newest job that waits with this key can be replaced.
    pub(in crate::core::jobs::queue) fn has_replaceable(&self, key: &Key) -> bool {
        let newest = self.keys().and_then(|keys| keys.last_in(key, Hold::Waits, SENT));
        newest.is_some_and(|id| self.replaces(id))
    }

    /// The ids of the live jobs with this key, the oldest first for each way to hold it.
    pub(in crate::core::jobs::queue) fn oldest_with<'a>(
        &'a self,
        key: &'a Key,
    ) -> impl Iterator<Item = u64> {
        let both = move |keys| {
            [Hold::Runs, Hold::Waits]
                .into_iter()
                .flat_map(move |hold| Keys::oldest_in(keys, key, hold, &ROLES))
        };
        self.keys().into_iter().flat_map(both)
    }

    pub(in crate::core::jobs::queue) fn key_status(&self, key: &Key, clock: u64) -> KeyStatus {
        let holder = match self.settings().keep_keys {
            0 => self.waiting_holder(key),
            _ => self.keys().and_then(|keys| keys.holder(key)),
        };
        self.status_with(key, holder, clock)
    }

    /// What is told of a key that this job would hold, if the queue had no window.
    pub(in crate::core::jobs::queue) fn status_with(
        &self,
        key: &Key,
        holder: Option<u64>,
        clock: u64,
    ) -> KeyStatus {
        let seconds = self.settings().key_time();
        let all = self.keys().into_iter().flat_map(|keys| keys.kept.of(key));
        let kept = all.filter_map(|it| Some((it.end(seconds)?, it.id))).max();
        let pushed = kept.map(|(_, id)| id).filter(|id| *id > 0);
        let left = |(end, _): (u64, u64)| Duration::from_secs(end.saturating_sub(clock + 1));
        let holder = if self.settings().key_window > 0 {
            pushed
        } else {
            holder.or_else(|| pushed.filter(|_| seconds == 0))
        };
        KeyStatus { holder, kept_for: kept.map(left) }
    }

    /// An item is pushed or acked, and its key stays taken.
    pub(in crate::core::jobs::queue) fn keep(&mut self, kept: Kept) {
        let indexes = &mut self.work.get_or_insert_default().indexes;
        indexes.of_options.get_or_insert_default().keys.kept.keep(kept);
    }

    pub(in crate::core::jobs::queue) fn replaces(&self, id: u64) -> bool {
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

    /// The id of the item that has made a push be skipped.
    pub(in crate::core::jobs::queue) fn holder_against(&self, pushed: &Content) -> Option<u64> {
        self.key_status(&Details::of(pushed)?.0.scoped_key()?, 0).holder
    }
}
