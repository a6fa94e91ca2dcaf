//! Who has a key's turn, and what a job waits for.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState};
use crate::core::jobs::queue::items::keys::{Hold, KeyRole};
use crate::core::jobs::queue::items::ready_list::NO_PLACE;
use crate::core::jobs::queue::items::scopes::Key;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Item, Retry};

impl StoredQueue {
    /// The id of the job that has the turn which this one needs.
    pub(in crate::core::jobs::queue) fn blocker_of(&self, record: &ItemRecord) -> Option<u64> {
        let key = record.turn_key().filter(|_| KeyRole::of(record) != KeyRole::Turn)?;
        self.keys()?.turn_of(&key)
    }

    /// A ready job is about to be delivered. Gives whether it waits for its key's turn instead. Meanwhile it holds no group.
    pub(in crate::core::jobs::queue) fn block(&mut self, id: u64) -> bool {
        let is_blocked = self.keys().is_some_and(|keys| keys.has_any(KeyRole::Turn))
            && self.record(id).is_some_and(|it| self.blocker_of(&it).is_some());
        if is_blocked {
            self.change_record(id, |record| {
                (record.state, record.place) = (ItemState::Waiting, NO_PLACE);
                record.change_life(|life| life.is_blocked = true);
            });
        }
        is_blocked
    }

    /// A blocked job gets the turn, and the position of its push. With the turn, no later job can pass it.
    pub(in crate::core::jobs::queue) fn unblock(&mut self, id: u64) {
        self.change_record(id, |record| {
            (record.state, record.place) = (ItemState::Ready { claimed: false }, (id, 0));
            record.change_life(|life| (life.is_blocked, life.has_turn) = (false, true));
        });
    }

    /// The firing with this key that no worker has had.
    pub(in crate::core::jobs::queue) fn waiting_firing(&self, key: &Key) -> Option<u64> {
        self.with_roles(key, Hold::Waits, &[KeyRole::Idle, KeyRole::Blocked, KeyRole::Turn])
            .find(|id| self.record(*id).is_some_and(|it| it.life().is_firing && !it.has_begun()))
    }

    /// Whether a firing or a retry waits for the turn of this key.
    pub(in crate::core::jobs::queue) fn is_wanted(&self, key: &Key) -> bool {
        let blocked = |hold| self.with_roles(key, hold, &[KeyRole::Blocked]);
        let mut all =
            blocked(Hold::Waits).chain(blocked(Hold::Runs)).filter_map(|id| self.record(id));
        all.any(|it| it.life().is_firing || it.life().retry.is_some())
    }

    /// The newest jobs with this key and these roles, as many as one operation touches.
    pub(in crate::core::jobs::queue) fn with_roles(
        &self,
        key: &Key,
        hold: Hold,
        roles: &'static [KeyRole],
    ) -> impl Iterator<Item = u64> + use<'_> {
        self.keys()
            .map(|keys| keys.newest_in(key, hold, roles))
            .into_iter()
            .flatten()
            .take(MAX_TOUCHED)
    }

    /// The id of the dead letter here that was sent to this queue with this id, or died there with it.
    pub(in crate::core::jobs::queue) fn letter_of(
        &self,
        source: &Name,
        died_as: u64,
    ) -> Option<u64> {
        self.work()?.indexes.dead.formerly(died_as).take(MAX_TOUCHED).find(|id| {
            self.record(*id)
                .is_some_and(|it| it.source().is_some_and(|it| Name::from(&*it.queue) == *source))
        })
    }

    /// The id that a job of this queue has now. Its sender knows only the first, and a dead letter returns with another.
    pub(in crate::core::jobs::queue) fn present_id(&self, id: u64) -> u64 {
        let later = self.work().into_iter().flat_map(|work| work.indexes.dead.formerly(id));
        let has_returned = |it: &u64| self.record(*it).is_some_and(|it| it.source().is_none());
        later.take(MAX_TOUCHED).find(has_returned).unwrap_or(id)
    }

    /// Tells callers what a job waits for. Nothing of this is stored, so it cannot be out of date.
    pub(in crate::core::jobs::queue) fn with_blocker(
        &self,
        mut item: Item,
        record: &ItemRecord,
    ) -> Item {
        let life = record.life();
        let turn = life.is_blocked.then(|| self.blocker_of(record)).flatten();
        let handler = life.is_unsettled.then(|| self.live_handler(item.id)).flatten();
        item.waits_for = handler.or(turn).unwrap_or(0);
        let reason = match (life.retry, turn) {
            (None, _) if record.is_dead() || !life.is_blocked => return item,
            (Some(Retry::Resuming(_) | Retry::Restarting), _) => "its retry is in progress".into(),
            _ if record.stop_end().is_some() => "waits for its cancelled attempt to stop".into(),
            _ if record.has_live_children() => "waits for its children to end".into(),
            (_, Some(id)) if handler.is_none() => format!("waits for job {id}, which has its key"),
            _ if life.is_unsettled => "waits for a failure handler to finish".into(),
            _ if life.is_blocked => "waits for the turn of its key".into(),
            _ => "waits for the retry of its parent".to_owned(),
        };
        Item { last_error: Some(reason.into()), ..item }
    }
}
