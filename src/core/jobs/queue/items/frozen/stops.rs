//! A cancelled job is dead at once, but its worker needs time to stop it. Its ordered group, its failure handler and its retry
//! wait for that. Otherwise the job's last effect could follow theirs, as a charge after its refund. Meanwhile it also counts
//! for `max_leased`.

use crate::core::jobs::queue::items::error::Error;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState, Stop, end_of};
use crate::core::jobs::queue::items::life::stops::STOP_TIME;
use crate::core::jobs::queue::items::ready_list::{NO_PLACE, ReadyList};
use crate::core::jobs::queue::items::work_state::WorkState;
use crate::core::jobs::queue::items::{Now, StoredQueue};
use crate::model::operation::work::State;
use crate::model::types::Level;

impl ItemRecord {
    pub(in crate::core::jobs::queue) fn is_behind_stop(&self) -> bool {
        self.error == Error::BehindStop
    }

    /// The last tick of its stop, if a later version must not remove it before that.
    pub(in crate::core::jobs::queue) fn holds_group_until(&self) -> Option<u64> {
        self.stop_end().filter(|_| self.group().is_some() && self.parent().is_none())
    }

    /// It is retried, and waits for its stop if it still runs. Until then it keeps its place in a group, and so holds that.
    pub(in crate::core::jobs::queue) fn hold_behind_stop(&mut self) {
        let Some(until) = self.stop_end().filter(|_| self.still_runs()) else { return };
        (self.state, self.error) = (ItemState::Delayed { until }, Error::BehindStop);
        self.place = if self.group().is_some() { self.place } else { NO_PLACE };
    }
}

impl StoredQueue {
    /// A worker acks or releases a job, so it no longer runs that. That wakes its handler or its retry. Gives whether it is dead,
    /// and its stop can end now. That cannot if the job has children, for which that worker does not speak.
    pub(in crate::core::jobs::queue) fn accept_late_report(&mut self, id: u64, clock: u64) -> bool {
        let running = (self.still_running() > 0).then(|| self.record(id)).flatten();
        let Some(until) = running.filter(|it| it.still_runs()).and_then(|it| it.stop_end()) else {
            return false;
        };
        let waits = |handler: &u64| {
            self.record(*handler).is_some_and(|it| it.state == ItemState::Delayed { until })
        };
        for handler in Vec::from_iter(self.live_handlers(id).filter(waits)) {
            self.with_work(|work, ready| work.end_delay(ready, handler));
        }
        if self.stop_of(id).is_some() {
            return true;
        }
        // Only a tick can look for handlers in other queues: those of its ancestors, and dead letters.
        let is_handled = self.work().is_some_and(|it| it.handled_task(self.ready(), id).is_some());
        let is_child = self.record(id).is_some_and(|it| it.parent().is_some());
        if is_child || is_handled || self.handlers_of(&self.name, id).next().is_some() {
            self.hold_behind_handler([id, id], clock);
        } else {
            self.with_work(|work, ready| work.end_delay(ready, id));
        }
        false
    }

    /// A later version replaces a job. Gives whether that must stay until it has stopped, so that it holds its group.
    /// A child must go at once, or its parent would take it for failed.
    pub(in crate::core::jobs::queue) fn defer_replacement(&mut self, id: u64) -> bool {
        let Some(until) = self.record(id).and_then(|it| it.holds_group_until()) else {
            return false;
        };
        let outdate = |record: &mut ItemRecord| {
            // This undoes a retry.
            if record.is_behind_stop() {
                let since = until - end_of(0, STOP_TIME);
                record.state = ItemState::Dead { since, waits: false, stop: None };
                record.error = Error::Cancelled;
            }
            record.set_stop(Some(Stop::Outdated));
        };
        self.with_work(|work, ready| work.change(ready, id, outdate));
        true
    }
}

impl WorkState {
    pub(in crate::core::jobs::queue) fn cancel_frozen(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        now: Now,
    ) {
        let waits = self.handled_task(ready, id).is_some();
        // The cancel of a flow reaches the children after their parent.
        let is_stopping = now.level >= Level::V0_6
            && self.records.get(id).is_some_and(|it| {
                it.state() == State::Leased
                    || it.still_runs()
                    || it.has_live_children() && (waits || it.group().is_some())
            });
        self.change(ready, id, |record| record.error = Error::Cancelled);
        self.bury_frozen(ready, id, now, is_stopping.then_some(Stop::Plain));
    }

    /// A job dies. It is over at once, and owes its handler.
    pub(in crate::core::jobs::queue) fn bury_frozen(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        Now { clock, level, .. }: Now,
        stop: Option<Stop>,
    ) {
        let since = if stop.is_some() || self.settings.keep_dead > 0 { clock } else { 0 };
        let waits = self.handled_task(ready, id).is_some();
        self.change(ready, id, |record| {
            record.state = ItemState::Dead { since, waits, stop };
            record.error.simplify_frozen(level);
            if waits {
                record.flow_mut().owes_handler = true;
            }
        });
    }
}
