//! A cancelled job is dead at once, but its worker needs time to stop it. Its ordered group and its failure handler wait for that.
//! Otherwise the job's last effect could follow theirs, as a charge after its refund.

use super::error::Error;
use super::item_record::{ItemRecord, ItemState, Stop, end_of};
use super::ready_list::{NO_PLACE, ReadyList};
use super::work_state::WorkState;
use super::{Now, StoredQueue};
use crate::model::operation::work::State;
use crate::model::types::Level;

/// The longest stop, in seconds. A worker notices a cancel within about 2 s, and gives its job 5 s.
pub(super) const STOP_TIME: u32 = 10;
/// By how many seconds a handler is ahead of a retry that came during the stop.
const HEAD_START: u64 = 2;
/// Among how many delayed jobs a report looks for its handler.
const MOST_HANDLERS: usize = 16;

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
    /// It cannot if the job has children, for which that worker does not speak, or if its handler is not found.
    pub(in crate::core::jobs::queue) fn accept_late_report(&mut self, id: u64) -> bool {
        let accept = |work: &mut WorkState, ready: &mut ReadyList| {
            let until = work.records.get(id).filter(|it| it.children().is_none())?.stop_end()?;
            let handles = |it: &ItemRecord| it.failure().is_some_and(|it| it.id == id);
            let delayed = work.indexes.delayed.under(&until).map(|(other, ())| other);
            let delayed = Vec::from_iter(delayed.take(MOST_HANDLERS));
            let handler =
                delayed.iter().find(|it| work.records.get(**it).is_some_and(|it| handles(&it)));
            handler.into_iter().for_each(|handler| work.end_delay(ready, *handler));
            Some(handler.is_some() || delayed.len() < MOST_HANDLERS)
        };
        self.stop_of(id).is_some() && self.with_work(accept).flatten() == Some(true)
    }

    /// The last tick of a job's stop, if a handler waits for that.
    pub(in crate::core::jobs::queue) fn handler_wait(&self, id: u64) -> Option<u64> {
        self.stop_of(id)?;
        self.work()?.handled_task(self.ready(), id)?;
        self.record(id)?.stop_end()
    }

    /// A job was just retried. It comes after the handler that waits until this tick, or else after an earlier flow.
    pub(in crate::core::jobs::queue) fn hold_retried(
        &mut self,
        id: u64,
        handler_wait: Option<u64>,
        now: Now,
    ) {
        self.with_work(|work, ready| {
            let Some(end) = handler_wait else { return work.hold_behind_flow(ready, id, now) };
            let state = ItemState::Delayed { until: end + HEAD_START };
            work.change(ready, id, |record| (record.state, record.place) = (state, NO_PLACE));
        });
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
                (it.state() == State::Leased || it.has_live_children())
                    && (waits || it.group().is_some())
            });
        self.change(ready, id, |record| record.error = Error::Cancelled);
        self.bury_as(ready, id, now.clock, is_stopping.then_some(Stop::Plain));
    }
}
