//! Jobs with one key and one ordered group run one after the other, also if they are flows.
//!
//! A waiting parent cannot hold its group, because its children may need that. So its successor is delayed, and looks again at
//! the parent's ack and with each tick. So the other ways in which a parent can end need not know of it.
//!
//! In the same way, a new job waits for the failure handler of an earlier one with its task and key, which could undo its work.
//! It waits only for the first attempt: a handler that is broken, or that no worker knows, must not stop a schedule.

use crate::core::jobs::queue::digest::listed_as;
use crate::core::jobs::queue::items::Now;
use crate::core::jobs::queue::items::error::Error;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState, end_of};
use crate::core::jobs::queue::items::keys::Hold;
use crate::core::jobs::queue::items::ready_list::{NO_PLACE, ReadyList};
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::items::work_state::WorkState;
use crate::model::operation::work::{Mailbox, State};
use crate::model::types::Level;

/// How many waiting, running and dead jobs with one key are looked at. A move can bring millions together.
const MOST_HOLDERS: usize = 16;
/// About how many successors of one queue look again with one tick. More of them would hold up the clock.
pub(in crate::core::jobs::queue) const LOOKS_PER_TICK: u64 = 250;

impl ItemRecord {
    /// The key of its dead job, if it is a failure handler whose first attempt has not failed, snoozed or begun to wait.
    pub(in crate::core::jobs::queue) fn held_key(&self) -> Option<&str> {
        let key = &*self.failure()?.key;
        let has_waited = self.saved().is_some_and(|it| it.has_waited);
        let is_first = match self.state() {
            State::Ready => self.attempts == 0 && !has_waited,
            State::Leased => self.attempts <= 1 && !has_waited,
            // It waits for the stop of its job. A move would bring the delay of a retry along.
            State::Delayed => self.lease == 0 && self.past().is_none(),
            State::Dead => false,
        };
        (is_first && self.error == Error::None && !key.is_empty()).then_some(key)
    }
}

impl WorkState {
    /// A job has just got ready. It is delayed again if it is behind a flow, or behind a failure handler.
    pub(in crate::core::jobs::queue) fn hold_behind_flow(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        now: Now,
    ) {
        let Some(flows) = self.flows.as_ref().filter(|_| now.level >= Level::V0_6) else {
            return;
        };
        let (begun, handlers) = (flows.saved.len(), flows.frozen.key_handlers.len());
        let (error, ahead) = if begun > 0 && self.flow_before(id).is_some() {
            (Error::BehindFlow, begun)
        } else if handlers > 0 && self.handler_before(ready, id).is_some() {
            (Error::BehindKey, handlers)
        } else {
            return;
        };
        let seconds = ahead.min(self.indexes.delayed.len()) / LOOKS_PER_TICK;
        self.change(ready, id, |record| {
            record.state = ItemState::Delayed { until: end_of(now.clock, 0) + seconds };
            // A handler's first attempt needs no group, so the order can stay.
            record.place = if error == Error::BehindKey { record.place } else { NO_PLACE };
            record.error = error;
        });
    }

    /// The failure handler for which a ready job must wait. A handler has no priority, so a job with a higher one would wait
    /// for a whole backlog, and does not wait at all.
    fn handler_before(&self, ready: &ReadyList, id: u64) -> Option<u64> {
        let new = self
            .records
            .get(id)
            .filter(|it| it.state() == State::Ready && it.lease == 0 && it.parent().is_none())
            .filter(|it| it.rank() >= 0)?;
        let (key, Value::Content(content)) = (new.key()?, &new.value) else { return None };
        let is_its = |handler: &ItemRecord| {
            handler.failure().is_some_and(|dead| {
                *dead.key == **key && ready.tasks.is_of((id, content), &dead.task)
            })
        };
        let handlers = self.flows.as_ref()?.frozen.key_handlers.under(&listed_as(key, 0));
        let mut handlers = handlers.take(MOST_HOLDERS).map(|(inverted, ())| !inverted);
        handlers.find(|handler| self.records.get(*handler).is_some_and(|it| is_its(&it)))
    }

    /// A parent with this key begins to wait, or a handler for it is stored, or either is done. A successor can have come before.
    pub(in crate::core::jobs::queue) fn review_successors(
        &mut self,
        ready: &mut ReadyList,
        key: &Key,
        now: Now,
    ) {
        let waiting =
            self.indexes.keys().into_iter().flat_map(|it| it.newest_first(key, Hold::Waits));
        for id in Vec::from_iter(waiting.take(MOST_HOLDERS)).into_iter().rev() {
            if self
                .records
                .get(id)
                .is_some_and(|it| matches!(it.error, Error::BehindFlow | Error::BehindKey))
            {
                self.end_delay(ready, id);
            }
            self.hold_behind_flow(ready, id, now);
        }
    }

    /// The parent for which a ready job must wait. A child waits for none, because that could be its ancestor. No job waits for a
    /// parent that sleeps or waits for a signal, because that can take for ever. In a `key_window`, only `replace` keeps the
    /// successors of one flow from piling up, so no other job waits there.
    fn flow_before(&self, id: u64) -> Option<u64> {
        let keys = self.indexes.keys().filter(|_| self.settings.max_leased_per_group == 1)?;
        let new = self
            .records
            .get(id)
            .filter(|it| it.state() == State::Ready && it.lease == 0 && it.parent().is_none())
            .filter(|it| self.settings.key_window == 0 || it.replaces())?;
        let (group, key) = (new.group()?, new.scoped_key()?);
        let is_flow = |old: &ItemRecord| {
            old.children().is_some()
                && (old.state() != State::Dead || old.stop_end().is_some())
                && old.group() == Some(group)
                && old.mailbox().and_then(Mailbox::open_wait).is_none()
        };
        let mut holders = [Hold::Runs, Hold::Dead]
            .into_iter()
            .flat_map(|hold| keys.newest_first(&key, hold).take(MOST_HOLDERS));
        holders.find(|old| self.records.get(*old).is_some_and(|it| is_flow(&it)))
    }
}

impl WorkState {
    /// A job has begun to wait.
    pub(in crate::core::jobs::queue) fn note_wait(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        now: Now,
    ) {
        if now.level < Level::V0_6 {
            self.change(ready, id, |it| {
                it.flow_mut().saved.get_or_insert_default().has_waited = false
            });
        }
        if let Some(key) =
            self.records.get(id).and_then(|it| it.children().and_then(|_| it.scoped_key()))
        {
            self.review_successors(ready, &key, now);
        }
    }
}
