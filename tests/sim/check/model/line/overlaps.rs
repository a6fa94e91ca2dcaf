//! What waits for a cancelled job to stop, and for a flow to end.

use ftqueue::testing::Level;
use ftqueue::testing::work::State;

use super::keys::key_of;
use super::{Known, Line};

pub(super) const BEHIND_FLOW: &str = "waits for the earlier flow with its key and group";

impl Line {
    /// A job is about to be cancelled.
    pub(super) fn begin_stop(&mut self, id: u64, clock: u64) {
        let item = &self.items[&id];
        let runs = item.state == State::Leased || item.live_children() > 0;
        if self.level >= Level::SIGNALS && runs && (item.group.is_some() || self.is_handled(id)) {
            self.item(id).stops_at = Some(clock + 11);
        }
    }

    fn is_handled(&self, id: u64) -> bool {
        let item = &self.items[&id];
        item.flow.failure.is_none() && self.texts.on_failure.iter().any(|task| item.has_task(task))
    }

    pub(crate) fn handler_wait(&self, id: u64) -> Option<u64> {
        self.items[&id].stops_at.filter(|_| self.is_handled(id))
    }

    pub(crate) fn hold_retried(&mut self, id: u64, handler_wait: Option<u64>, clock: u64) {
        let Some(end) = handler_wait else { return self.hold_behind_flow(id, clock) };
        let item = self.item(id);
        (item.state, item.tick, item.ends, item.place) = (State::Delayed, end + 2, None, 0);
        item.awaits_children = false;
        self.drop_if_empty(&self.items[&id].group.clone());
    }

    /// Whether it stays until it has stopped, if a later version comes.
    pub(super) fn outlasts_replacement(&self, id: u64) -> bool {
        let item = &self.items[&id];
        item.stops_at.is_some() && item.group.is_some() && item.flow.parent.is_none()
    }

    /// An ack or a release names a lease that does not count.
    pub(crate) fn report_late(&mut self, lease: u64) {
        let found = self.items.iter().find(|(_, it)| it.lease == lease && it.children().is_none());
        let Some((id, tick)) = found.and_then(|(id, it)| Some((*id, it.stops_at?))) else { return };
        let delayed = self.items.iter().filter(|(_, it)| it.awaits_retry() && it.tick == tick);
        let handles = |it: &Known| it.flow.failure.as_ref().is_some_and(|it| it.id == id);
        if let Some((&handler, _)) = delayed.clone().take(16).find(|(_, it)| handles(it)) {
            self.seen.push("handler_after_stop");
            self.make_ready(handler);
        } else if delayed.count() >= 16 {
            return;
        }
        self.end_stop(id);
    }

    pub(super) fn end_stop(&mut self, id: u64) {
        self.item(id).stops_at = None;
        self.drop_if_empty(&self.items[&id].group.clone());
        self.remove_outdated(id);
    }

    /// A run has so few flows that each job looks again with each tick.
    pub(crate) fn hold_behind_flow(&mut self, id: u64, clock: u64) {
        let new = &self.items[&id];
        let (options, group) = (new.options(), new.group.clone());
        let is_fresh = new.state == State::Ready && new.lease == 0 && new.flow.parent.is_none();
        let is_ordered = self.level >= Level::SIGNALS && self.is_ordered(new);
        let is_alone = self.settings.key_window == 0 || options.replace.is_some();
        let Some(key) = key_of(&options).filter(|_| is_fresh && is_ordered && is_alone) else {
            return;
        };
        let same = self.with_key(key).into_iter().rev().map(|id| &self.items[&id]);
        let is_flow =
            |it: &Known| it.children().is_some() && it.group == group && !it.has_open_wait();
        let dead = same.clone().filter(|it| it.state == State::Dead).take(16);
        let stopping = dead.filter(|it| it.stops_at.is_some());
        if same.filter(|it| it.holds_key(true)).take(16).chain(stopping).any(is_flow) {
            let new = self.item(id);
            (new.state, new.tick, new.ends, new.place) = (State::Delayed, clock + 1, None, 0);
            new.error = Some(BEHIND_FLOW.into());
            self.seen.push("behind_flow");
            self.drop_if_empty(&group);
        }
    }

    /// A job has begun to wait, or is done.
    pub(super) fn review_successors(&mut self, parent: &Known, clock: u64) {
        let options = parent.options();
        let Some(key) = parent.children().and_then(|_| key_of(&options)) else { return };
        let waiting =
            self.with_key(key).into_iter().rev().filter(|id| self.items[id].holds_key(false));
        for id in Vec::from_iter(waiting.take(16)).into_iter().rev() {
            if self.items[&id].error.as_deref() == Some(BEHIND_FLOW) {
                self.make_ready(id);
            }
            self.hold_behind_flow(id, clock);
        }
    }
}
