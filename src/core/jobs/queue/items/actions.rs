//! What an operator does to one item: retries it, runs it now, or cancels it. Each says whether it changed the item.

use super::StoredQueue;
use super::item_record::ItemState;
use super::value::Value;
use crate::model::operation::work::State;

impl StoredQueue {
    /// An item's state and its last lease, which is 0 before the first.
    pub(in crate::core::jobs::queue) fn state_of(&self, id: u64) -> Option<(State, u64)> {
        let of_record = self.record(id).map(|record| (record.state(), record.lease));
        of_record.or_else(|| self.ready.plain_runs().get(id).map(|_| (State::Ready, 0)))
    }

    /// A dead item gets ready. Its attempts count from 0 again, and it no longer expires.
    pub(in crate::core::jobs::queue) fn retry(&mut self, id: u64) -> bool {
        let is_dead = matches!(self.state_of(id), Some((State::Dead, _)));
        if let Some(work) = self.work.as_mut().filter(|_| is_dead) {
            work.change(&mut self.ready, id, |record| {
                record.attempts = 0;
                if let Some(details) = &mut record.details {
                    (details.expires, details.has_expired) = (None, false);
                }
            });
            work.join(&mut self.ready, id, false);
        }
        is_dead
    }

    /// A delayed item gets ready, as if its time had come. A parent that waits for its children has no such time.
    pub(in crate::core::jobs::queue) fn end_delay(&mut self, id: u64) -> bool {
        self.record(id)
            .is_some_and(|it| it.state() == State::Delayed && it.state != ItemState::Waiting)
            && self.with_work(|work, ready| work.end_delay(ready, id)).is_some()
    }

    /// An item becomes dead. An integer in a run does not, because its push has not paid for a row.
    pub(in crate::core::jobs::queue) fn cancel(&mut self, id: u64, clock: u64) -> bool {
        if let Some(Value::Content(_)) = self.ready.plain_runs().get(id) {
            self.leave_run(id);
            self.dissolve_runs_beside(id);
        }
        self.record(id).is_some_and(|record| record.state() != State::Dead)
            && self.with_work(|work, ready| work.cancel(ready, id, clock)).is_some()
    }
}
