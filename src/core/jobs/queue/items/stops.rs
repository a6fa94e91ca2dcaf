//! A cancelled job is dead at once, but its worker needs time to stop it. Its ordered group, its failure handler and its retry
//! wait for that. Otherwise the job's last effect could follow theirs, as a charge after its refund. Meanwhile it also counts
//! for `max_leased`.

use super::error::Error;
use super::item_record::{ItemRecord, ItemState, Stop, end_of};
use super::ready_list::{NO_PLACE, ReadyList};
use super::work_state::WorkState;
use super::{Now, StoredQueue};
use crate::model::operation::work::State;
use crate::model::types::Level;

/// The longest stop, in seconds. A worker notices a cancel within about 2 s, and gives its job 5 s.
pub(super) const STOP_TIME: u32 = 10;

impl ItemRecord {
    /// The last tick of its stop, if it is stopping. It can have been retried meanwhile.
    pub(in crate::core::jobs::queue) fn stop_end(&self) -> Option<u64> {
        match self.state {
            ItemState::Dead { since, stop: Some(_), .. } => Some(end_of(since, STOP_TIME)),
            ItemState::Delayed { until } if self.error == Error::BehindStop => Some(until),
            _ => None,
        }
    }

    /// Whether a worker may still run it, although it was cancelled. A parent usually only waits for its children.
    pub(super) fn still_runs(&self) -> bool {
        self.stop_end().is_some() && self.children().is_none()
    }

    /// It is retried, and waits for its stop if it still runs. Until then it keeps its place in a group, and so holds that.
    pub(super) fn hold_behind_stop(&mut self) {
        let Some(until) = self.stop_end().filter(|_| self.still_runs()) else { return };
        (self.state, self.error) = (ItemState::Delayed { until }, Error::BehindStop);
        self.place = if self.group().is_some() { self.place } else { NO_PLACE };
    }

    fn set_stop(&mut self, new: Option<Stop>) {
        if let ItemState::Dead { stop, .. } = &mut self.state {
            *stop = new;
        }
    }
}

impl StoredQueue {
    pub(in crate::core::jobs::queue) fn stop_of(&self, id: u64) -> Option<Stop> {
        self.work()?.indexes.dead.first_stopping()?;
        let ItemState::Dead { stop, .. } = self.record(id)?.state else { return None };
        stop
    }

    pub(in crate::core::jobs::queue) fn set_stop(&mut self, id: u64, stop: Option<Stop>) {
        self.with_work(|work, ready| work.change(ready, id, |record| record.set_stop(stop)));
    }

    /// A worker acks or releases a job, so it no longer runs that. That wakes its handler or its retry. Gives whether it is dead,
    /// and its stop can end now. That cannot if the job has children, for which that worker does not speak.
    pub(in crate::core::jobs::queue) fn accept_late_report(&mut self, id: u64) -> bool {
        let running = self.work().filter(|work| work.indexes.dead.running() > 0);
        let running = running.and_then(|_| self.record(id)).filter(|it| it.still_runs());
        let Some(until) = running.and_then(|it| it.stop_end()) else { return false };
        if self.stop_of(id).is_none() {
            self.with_work(|work, ready| work.end_delay(ready, id));
            return false;
        }
        let waits = |handler: &u64| {
            self.record(*handler).is_some_and(|it| it.state == ItemState::Delayed { until })
        };
        let handler = self.live_handlers(id).find(waits);
        if let Some(handler) = handler {
            self.with_work(|work, ready| work.end_delay(ready, handler));
        }
        true
    }

    /// A later version replaces a job. Gives whether that must stay until it has stopped, so that it holds its group.
    /// A child must go at once, or its parent would take it for failed.
    pub(in crate::core::jobs::queue) fn defer_replacement(&mut self, id: u64) -> bool {
        let stays = self.stop_of(id).is_some()
            && self.record(id).is_some_and(|it| it.group().is_some() && it.parent().is_none());
        if stays {
            self.set_stop(id, Some(Stop::Outdated));
        }
        stays
    }
}

impl WorkState {
    pub(super) fn cancel(&mut self, ready: &mut ReadyList, id: u64, now: Now) {
        let waits = self.handled_task(ready, id).is_some();
        // The cancel of a flow reaches the children after their parent.
        let is_stopping = now.level >= Level::SIGNALS
            && self.records.get(id).is_some_and(|it| {
                it.state() == State::Leased
                    || it.still_runs()
                    || it.has_live_children() && (waits || it.group().is_some())
            });
        self.change(ready, id, |record| record.error = Error::Cancelled);
        self.bury_as(ready, id, now.clock, is_stopping.then_some(Stop::Plain));
    }
}
