//! What an operator does to one item that is no part of its life cycle.

use super::StoredQueue;
use super::item_record::ItemState;
use super::value::Value;
use crate::model::operation::work::{Mailbox, State};

impl StoredQueue {
    /// An item's state and its last lease, which is 0 before the first.
    pub(in crate::core::jobs::queue) fn state_of(&self, id: u64) -> Option<(State, u64)> {
        let of_record = self.record(id).map(|record| (record.state(), record.lease));
        of_record.or_else(|| self.ready.plain_runs().get(id).map(|_| (State::Ready, 0)))
    }

    /// A delayed item gets ready, as if its time had come. A wait for a signal or for another job has no such time, but a sleep has.
    pub(in crate::core::jobs::queue) fn end_delay(&mut self, id: u64) -> bool {
        let Some(record) =
            self.record(id).filter(|it| it.state() == State::Delayed && !it.is_dead())
        else {
            return false;
        };
        if record.state != ItemState::Waiting {
            return !record.error.is_hold()
                && self.with_work(|work, ready| work.end_delay(ready, id)).is_some();
        }
        record.mailbox().and_then(Mailbox::open_wait).is_some_and(|wait| wait.name.is_empty())
            && self.with_work(|work, ready| work.time_out(ready, id)).is_some()
    }

    /// A job that stands in a run gets a record. An integer does not, because its push has not paid for a row.
    pub(in crate::core::jobs::queue) fn give_record(&mut self, id: u64) {
        if let Some(Value::Content(_)) = self.ready.plain_runs().get(id) {
            self.leave_run(id);
            self.dissolve_runs_beside(id);
        }
    }
}
