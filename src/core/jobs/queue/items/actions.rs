//! What an operator does to one item: retries or restarts it, runs it now, or cancels it. Each says whether it changed the item.

use super::error::Error;
use super::item_record::{ItemRecord, ItemState, Stop};
use super::value::Value;
use super::{Now, StoredQueue};
use crate::model::operation::work::{Mailbox, State};
use crate::model::types::Level;

impl StoredQueue {
    /// An item's state and its last lease, which is 0 before the first.
    pub(in crate::core::jobs::queue) fn state_of(&self, id: u64) -> Option<(State, u64)> {
        let of_record = self.record(id).map(|record| (record.state(), record.lease));
        of_record.or_else(|| self.ready.plain_runs().get(id).map(|_| (State::Ready, 0)))
    }

    /// A dead item gets ready, once it has stopped. Its attempts count from 0 again, and it no longer expires.
    pub(in crate::core::jobs::queue) fn retry(&mut self, id: u64) -> bool {
        let is_dead = matches!(self.state_of(id), Some((State::Dead, _)))
            && self.stop_of(id) != Some(Stop::Outdated);
        if let Some(work) = self.work.as_mut().filter(|_| is_dead) {
            work.change(&mut self.ready, id, |record| {
                record.attempts = 0;
                record.clear_debt();
                record.hold_behind_stop();
                if let Some(details) = &mut record.details {
                    (details.expires, details.has_expired) = (None, false);
                    details.is_superseded = false;
                }
            });
            if work.records.get(id).is_some_and(|it| it.state() == State::Dead) {
                work.join(&mut self.ready, id, false);
            }
        }
        is_dead
    }

    /// A dead job without children loses up to `most` results. With none left, it is retried without what it has saved.
    /// Its unread signals go too, because they answered the earlier run.
    pub(in crate::core::jobs::queue) fn restart(&mut self, id: u64, most: usize) -> bool {
        let Some(record) = self.record(id).filter(|it| it.state() == State::Dead) else {
            return false;
        };
        if record.children().is_some_and(|it| it.live + it.dead > 0)
            || self.stop_of(id) == Some(Stop::Outdated)
        {
            return false;
        }
        let is_clean = record.saved().is_none()
            || self.with_work(|work, ready| {
                let flows = work.flows.get_or_insert_default();
                flows.drop_results(id, most);
                let is_clean = !flows.results.has(id);
                work.change(ready, id, |record| {
                    let Some(saved) = record.flow_mut().saved.as_mut().filter(|_| is_clean) else {
                        return;
                    };
                    (saved.checkpoint, saved.progress, saved.wait) = (None, None, None);
                    (saved.children, saved.allows_siblings) = (None, false);
                    saved.has_waited = false;
                    saved
                        .mailbox
                        .iter_mut()
                        .for_each(|it| (it.wait, it.signals) = (None, Vec::new()));
                });
                is_clean
            }) == Some(true);
        is_clean && self.retry(id)
    }

    /// A delayed item gets ready, as if its time had come. A wait for children, a signal, an earlier flow, a handler or a stop has no such time, but a sleep has.
    pub(in crate::core::jobs::queue) fn end_delay(&mut self, id: u64) -> bool {
        let Some(record) = self.record(id).filter(|it| it.state() == State::Delayed) else {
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

    /// An item becomes dead, unless it is an integer in a run.
    pub(in crate::core::jobs::queue) fn cancel(&mut self, id: u64, now: Now) -> bool {
        self.give_record(id);
        self.record(id).is_some_and(|record| record.state() != State::Dead)
            && self.with_work(|work, ready| work.cancel(ready, id, now)).is_some()
    }

    /// A dead job that has failed counts as cancelled, so that no retry of the failed jobs revives it. It gets no second handler.
    pub(in crate::core::jobs::queue) fn cancel_failed(&mut self, id: u64, now: Now) -> bool {
        // After a retry, a flow reads in this text what it has died of.
        let cancel = |record: &mut ItemRecord| {
            record.error =
                Error::CancelledAfter(record.error.told_text().unwrap_or_default().into());
        };
        now.level >= Level::V0_6
            && self.record(id).is_some_and(|it| it.is_dead_of_failure())
            && self.with_work(|work, ready| work.change(ready, id, cancel)).is_some()
    }
}
