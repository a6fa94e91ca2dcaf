//! A cancelled job is dead at once, but its worker needs time to stop it. Its ordered group and its failure handler wait for that.
//! Otherwise the job's last effect could follow theirs, as a charge after its refund. Meanwhile it also counts for `max_leased`.

use super::error::Error;
use super::item_record::{ItemRecord, ItemState, Stop, end_of};
use super::ready_list::ReadyList;
use super::work_state::WorkState;
use super::{Now, StoredQueue};
use crate::model::operation::work::State;
use crate::model::types::Level;

/// The longest stop, in seconds. A worker notices a cancel within about 2 s, and gives its job 5 s.
pub(super) const STOP_TIME: u32 = 10;

impl ItemRecord {
    /// The last tick of its stop, if it is stopping.
    pub(in crate::core::jobs::queue) fn stop_end(&self) -> Option<u64> {
        let ItemState::Dead { since, stop: Some(_), .. } = self.state else { return None };
        Some(end_of(since, STOP_TIME))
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

    /// A worker acks or releases a job, so it no longer runs that. Gives whether a stop can end now, and then wakes its handler.
    /// It cannot if the job has children, for which that worker does not speak.
    pub(in crate::core::jobs::queue) fn accept_late_report(&mut self, id: u64) -> bool {
        let end = |_| self.record(id).filter(|it| it.children().is_none())?.stop_end();
        let Some(until) = self.stop_of(id).and_then(end) else { return false };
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
                let is_leased = it.state() == State::Leased;
                (is_leased || it.has_live_children()) && (waits || it.group().is_some())
                    || is_leased && self.settings.max_leased > 0
            });
        self.change(ready, id, |record| record.error = Error::Cancelled);
        self.bury_as(ready, id, now.clock, is_stopping.then_some(Stop::Plain));
    }
}
