//! Jobs with one key and one ordered group run one after the other, also if they are flows.
//!
//! A waiting parent cannot hold its group, because its children may need that. So its successor is delayed, and looks again at
//! the parent's ack and with each tick. So the other ways in which a parent can end need not know of it.

use super::Now;
use super::error::Error;
use super::item_record::{ItemRecord, ItemState, end_of};
use super::keys::Hold;
use super::ready_list::{NO_PLACE, ReadyList};
use super::scopes::Key;
use super::work_state::WorkState;
use crate::model::operation::work::{Mailbox, State};
use crate::model::types::Level;

/// How many waiting, running and dead jobs with one key are looked at. A move can bring millions together.
const MOST_HOLDERS: usize = 16;
/// About how many successors of one queue look again with one tick. More of them would hold up the clock.
pub(super) const LOOKS_PER_TICK: u64 = 250;

impl WorkState {
    /// A job has just got ready. It is delayed again if it is behind a flow.
    pub(in crate::core::jobs::queue) fn hold_behind_flow(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        now: Now,
    ) {
        let begun = self.flows.as_ref().map_or(0, |flows| flows.saved.len());
        if begun == 0 || now.level < Level::SIGNALS || self.flow_before(id).is_none() {
            return;
        }
        let seconds = begun.min(self.indexes.delayed.len()) / LOOKS_PER_TICK;
        let state = ItemState::Delayed { until: end_of(now.clock, 0) + seconds };
        self.change(ready, id, |record| {
            (record.state, record.place, record.error) = (state, NO_PLACE, Error::BehindFlow)
        });
    }

    /// A parent with this key begins to wait, or is done. A successor can have come before it was a parent.
    pub(super) fn review_successors(&mut self, ready: &mut ReadyList, key: &Key, now: Now) {
        let waiting =
            self.indexes.keys().into_iter().flat_map(|it| it.newest_first(key, Hold::Waits));
        for id in Vec::from_iter(waiting.take(MOST_HOLDERS)).into_iter().rev() {
            if self.records.get(id).is_some_and(|it| it.error == Error::BehindFlow) {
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
