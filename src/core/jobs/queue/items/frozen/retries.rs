//! No failure handler runs beside the retry of its job, or after it. It could undo the new attempt's work, as a refund after the
//! shipment. So the job waits until its handlers and those of its ancestors have ended, and its dead ones are then outdated.
//!
//! The job is delayed, and looks again with each tick. So the ways in which a handler can end need not know of it. It does not
//! hold its group, because the handler's children may need that.

use super::succession::LOOKS_PER_TICK;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::error::Error;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState, end_of};
use crate::core::jobs::queue::items::ready_list::NO_PLACE;
use crate::model::operation::work::State;

impl ItemRecord {
    /// It waits for a handler, and looks again at this tick.
    pub(in crate::core::jobs::queue) fn hold_behind_handler(&mut self, died_as: u64, until: u64) {
        (self.state, self.place) = (ItemState::Delayed { until }, NO_PLACE);
        self.error = Error::BehindHandler(died_as);
    }

    /// The id with which it died, if it waits for a handler.
    pub(in crate::core::jobs::queue) fn behind_handler(&self) -> Option<u64> {
        if let Error::BehindHandler(died_as) = self.error { Some(died_as) } else { None }
    }

    /// Whether it waits for its stop, its handler or that of its key. A move would end that wait, and the order of its group.
    pub(in crate::core::jobs::queue) fn must_stay(&self) -> bool {
        matches!(self.error, Error::BehindStop | Error::BehindHandler(_) | Error::BehindKey)
    }

    pub(in crate::core::jobs::queue) fn is_outdated_handler(&self) -> bool {
        matches!(self.error, Error::Outdated(_))
    }
}

impl StoredQueue {
    /// The handlers that wait or run for the job that died here with this id. A dead one counts while its children go on.
    pub(in crate::core::jobs::queue) fn live_handlers(&self, id: u64) -> impl Iterator<Item = u64> {
        let all = self.handlers_of(&self.name, id);
        all.filter(|(_, it)| it.state() != State::Dead || it.has_live_children()).map(|(id, _)| id)
    }

    /// How many of its jobs wait for a handler.
    pub(in crate::core::jobs::queue) fn behind_handlers(&self) -> u64 {
        self.flows().map_or(0, |flows| flows.frozen.behind_handlers)
    }

    /// At which tick such a job looks again.
    pub(in crate::core::jobs::queue) fn next_look(&self, clock: u64) -> u64 {
        end_of(clock, 0) + self.behind_handlers() / LOOKS_PER_TICK
    }

    pub(in crate::core::jobs::queue) fn hold_behind_handler(
        &mut self,
        [id, died_as]: [u64; 2],
        clock: u64,
    ) {
        let until = self.next_look(clock);
        self.with_work(|work, ready| {
            work.change(ready, id, |record| record.hold_behind_handler(died_as, until))
        });
    }

    /// A dead handler stays for the operator, but no retry brings it back.
    pub(in crate::core::jobs::queue) fn outdate_handler(&mut self, id: u64) {
        let outdate = |record: &mut ItemRecord| {
            record.error = Error::Outdated(record.error.told_text().unwrap_or_default().into());
        };
        self.with_work(|work, ready| work.change(ready, id, outdate));
    }
}
