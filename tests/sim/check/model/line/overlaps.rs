//! What waits for a cancelled job to stop, for a flow to end, and for a failure handler.

use ftqueue::testing::work::State;

use super::keys::key_of;
use super::{Known, Line};

const BEHIND_FLOW: &str = "waits for the earlier flow with its key and group";
const BEHIND_HANDLER: &str = "waits for a failure handler to finish";
const BEHIND_STOP: &str = "waits for its cancelled attempt to stop";
const OUTDATED: &str = "outdated by the retry of its job";

pub(super) fn is_hold(error: &str) -> bool {
    [BEHIND_FLOW, BEHIND_HANDLER, BEHIND_STOP].contains(&error)
}

impl Known {
    pub(crate) fn hold_behind_handler(&mut self, died_as: u64, clock: u64) {
        (self.state, self.tick, self.ends, self.place) = (State::Delayed, clock + 1, None, 0);
        (self.error, self.ended, self.died_as) = (Some(BEHIND_HANDLER.into()), 0, died_as);
        (self.awaits_children, self.due) = (false, None);
    }

    pub(crate) fn is_outdated_handler(&self) -> bool {
        self.error.as_ref().is_some_and(|it| it.starts_with(OUTDATED))
    }

    pub(crate) fn outdate_handler(&mut self) {
        let told = self.error.as_deref().filter(|it| !["cancelled", "lease ended"].contains(it));
        let told = told.map(|it| it.trim_start_matches("cancelled; last error: "));
        let text =
            told.map_or_else(|| OUTDATED.into(), |it| format!("{OUTDATED}; last error: {it}"));
        (self.error, self.ended) = (Some(text.into()), 0);
    }

    /// The id with which it died, if it waits for a handler.
    pub(super) fn behind_handler(&self) -> Option<u64> {
        (self.awaits_handler() && self.died_as > 0).then_some(self.died_as)
    }

    pub(super) fn awaits_handler(&self) -> bool {
        self.error.as_deref() == Some(BEHIND_HANDLER)
    }

    pub(crate) fn awaits_stop(&self) -> bool {
        self.error.as_deref() == Some(BEHIND_STOP)
    }

    fn stop_end(&self) -> Option<u64> {
        self.stops_at.or_else(|| self.awaits_stop().then_some(self.tick))
    }

    /// The key whose new jobs wait for it.
    pub(super) fn held_key(&self) -> Option<&str> {
        let has_waited = self.flow.saved.as_ref().is_some_and(|it| it.has_waited);
        let is_first = match self.state {
            State::Delayed => self.lease == 0 && self.past == Default::default(),
            State::Dead => false,
            state => self.attempts <= u32::from(state == State::Leased) && !has_waited,
        };
        let key = &*self.flow.failure.as_ref()?.key;
        (is_first && self.error.is_none() && !key.is_empty()).then_some(key)
    }
}

impl Line {
    /// A job is about to be cancelled.
    pub(super) fn begin_stop(&mut self, id: u64, clock: u64) {
        let item = &self.items[&id];
        let runs = item.state == State::Leased || item.awaits_stop();
        let is_awaited = item.live_children() > 0 && (item.group.is_some() || self.is_handled(id));
        if runs || is_awaited {
            self.item(id).stops_at = Some(clock + 11);
        }
    }

    /// A dead job is retried. Gives whether it waits for its stop.
    pub(super) fn hold_behind_stop(&mut self, id: u64) -> bool {
        let item = self.item(id);
        let Some(tick) = item.stops_at.take().filter(|_| item.children().is_none()) else {
            return false;
        };
        (item.state, item.tick, item.ends) = (State::Delayed, tick, None);
        item.error = Some(BEHIND_STOP.into());
        item.place = if item.group.is_some() { item.place } else { 0 };
        self.seen.push("behind_stop");
        true
    }

    pub(super) fn is_handled(&self, id: u64) -> bool {
        let item = &self.items[&id];
        item.flow.failure.is_none() && self.texts.on_failure.iter().any(|task| item.has_task(task))
    }

    /// The handlers that wait or run for the job that died here with this id.
    pub(crate) fn live_handlers(&self, id: u64) -> impl Iterator<Item = u64> {
        let is_live = |it: &Known| it.state != State::Dead || it.live_children() > 0;
        self.handlers(id).filter(move |it| is_live(&self.items[it]))
    }

    fn handlers(&self, id: u64) -> impl Iterator<Item = u64> {
        let name = self.name.to_string();
        let handles = move |it: &Known| {
            !it.is_outdated_handler()
                && it.flow.failure.as_ref().is_some_and(|it| it.id == id && *it.queue == name)
        };
        self.items.iter().filter(move |(_, it)| handles(it)).map(|(id, _)| *id)
    }

    pub(crate) fn hold_behind_handler(&mut self, [id, died_as]: [u64; 2], clock: u64) {
        self.item(id).hold_behind_handler(died_as, clock);
        self.drop_if_empty(&self.items[&id].group.clone());
    }

    /// Whether it stays until it has stopped, if a later version comes.
    pub(crate) fn outlasts_replacement(&self, id: u64) -> bool {
        let item = &self.items[&id];
        item.stop_end().is_some() && item.group.is_some() && item.flow.parent.is_none()
    }

    /// An ack or a release names a lease that does not count.
    pub(crate) fn report_late(&mut self, lease: u64, clock: u64) {
        let found = self.items.iter().find(|(_, it)| it.lease == lease && it.children().is_none());
        let Some((id, tick)) = found.and_then(|(id, it)| Some((*id, it.stop_end()?))) else {
            return;
        };
        let waits = |it: &u64| self.items[it].awaits_retry() && self.items[it].tick == tick;
        for handler in Vec::from_iter(self.live_handlers(id).filter(waits)).into_iter().rev() {
            self.seen.push("handler_after_stop");
            self.make_ready(handler);
        }
        if !self.items[&id].awaits_stop() {
            self.end_stop(id);
        } else if self.items[&id].flow.parent.is_some()
            || self.is_handled(id)
            || self.handlers(id).next().is_some()
        {
            self.seen.push("stop_then_handler");
            self.hold_behind_handler([id, id], clock);
        } else {
            self.make_ready(id);
        }
    }

    /// A later version comes for a job that outlasts that.
    pub(super) fn undo_retry(&mut self, id: u64) {
        let item = self.item(id);
        if item.awaits_stop() {
            (item.state, item.error) = (State::Dead, Some("cancelled".into()));
            (item.stops_at, item.tick) = (Some(item.tick), item.tick - 11);
            self.seen.push("retry_undone");
        }
    }

    pub(super) fn end_stop(&mut self, id: u64) {
        self.item(id).stops_at = None;
        self.drop_if_empty(&self.items[&id].group.clone());
        self.remove_outdated(id);
    }

    /// A run has so few flows that each job looks again with each tick.
    pub(crate) fn hold_behind_flow(&mut self, id: u64, clock: u64) {
        self.hold_behind_parent(id, clock);
        let new = &self.items[&id];
        let is_before = |it: &Known| {
            it.held_key().is_some_and(|key| new.key.as_deref() == Some(key))
                && it.flow.failure.as_ref().is_some_and(|dead| new.has_task(&dead.task))
        };
        let is_fresh = new.state == State::Ready && new.lease == 0 && new.flow.parent.is_none();
        if is_fresh && new.key.is_some() && new.priority <= 0 && self.items.values().any(is_before)
        {
            let new = self.item(id);
            (new.state, new.tick, new.ends, new.died_as) = (State::Delayed, clock + 1, None, 0);
            new.error = Some(BEHIND_HANDLER.into());
            self.seen.push("behind_key");
            self.drop_if_empty(&self.items[&id].group.clone());
        }
    }

    fn hold_behind_parent(&mut self, id: u64, clock: u64) {
        let new = &self.items[&id];
        let (options, group) = (new.options(), new.group.clone());
        let is_fresh = new.state == State::Ready && new.lease == 0 && new.flow.parent.is_none();
        let is_ordered = self.is_ordered(new);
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

    /// A job has begun to wait, or a handler was stored, or either is done.
    pub(super) fn review_successors(&mut self, parent: &Known, clock: u64) {
        let options = parent.options();
        let handled = parent.held_key().map(|key| (key, None));
        let Some(key) = parent.children().and_then(|_| key_of(&options)).or(handled) else {
            return;
        };
        let waiting =
            self.with_key(key).into_iter().rev().filter(|id| self.items[id].holds_key(false));
        for id in Vec::from_iter(waiting.take(16)).into_iter().rev() {
            let job = &self.items[&id];
            let is_own_wait = job.behind_handler().is_some() || job.awaits_stop();
            if job.error.as_deref().is_some_and(is_hold) && !is_own_wait {
                self.make_ready(id);
            }
            self.hold_behind_flow(id, clock);
        }
    }
}
