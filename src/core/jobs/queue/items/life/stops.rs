//! A cancelled job is dead at once, but its worker needs time to stop it. Until then it is not settled, holds its ordered group,
//! and counts for `max_leased`. Otherwise its last effect could follow that of its handler, as a charge after its refund.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState, Stop, end_of};

/// The longest stop, in seconds. A worker notices a cancel within about 2 s, and gives its job 5 s.
pub(in crate::core::jobs::queue) const STOP_TIME: u32 = 10;

impl ItemRecord {
    /// The last tick of its stop, if it is stopping.
    pub(in crate::core::jobs::queue) fn stop_end(&self) -> Option<u64> {
        match self.state {
            ItemState::Dead { since, stop: Some(_), .. } => Some(end_of(since, STOP_TIME)),
            ItemState::Delayed { until } if self.is_behind_stop() => Some(until),
            _ => None,
        }
    }

    /// Whether a worker may still run it, although it was cancelled. Release 0.6.0 also gave a stop to a parent that only waited.
    pub(in crate::core::jobs::queue) fn still_runs(&self) -> bool {
        self.stop_end().is_some() && (self.children().is_none() || self.life().is_unsettled)
    }

    pub(in crate::core::jobs::queue) fn set_stop(&mut self, new: Option<Stop>) {
        if let ItemState::Dead { stop, .. } = &mut self.state {
            *stop = new;
        }
    }
}

impl StoredQueue {
    /// How many of its jobs were cancelled, and may still run.
    pub(in crate::core::jobs::queue) fn still_running(&self) -> u64 {
        self.work().map_or(0, |work| work.indexes.dead.running())
    }

    pub(in crate::core::jobs::queue) fn stop_of(&self, id: u64) -> Option<Stop> {
        self.work()?.indexes.dead.first_stopping()?;
        let ItemState::Dead { stop, .. } = self.record(id)?.state else { return None };
        stop
    }

    pub(in crate::core::jobs::queue) fn set_stop(&mut self, id: u64, stop: Option<Stop>) {
        self.with_work(|work, ready| work.change(ready, id, |record| record.set_stop(stop)));
    }
}
