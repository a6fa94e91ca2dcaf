//! A retry, a restart and a cancel of one item. Each says whether it changed the item.

use crate::core::jobs::queue::items::item_record::{ItemRecord, Stop};
use crate::core::jobs::queue::items::{Now, StoredQueue};
use crate::model::operation::work::State;
use crate::model::types::Level;

impl StoredQueue {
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
                if is_clean {
                    work.change(ready, id, |record| {
                        record.forget_steps();
                        record.drop_signals();
                    });
                }
                is_clean
            }) == Some(true);
        is_clean && self.retry(id)
    }

    /// An item becomes dead, unless it is an integer in a run.
    pub(in crate::core::jobs::queue) fn cancel(&mut self, id: u64, now: Now) -> bool {
        self.give_record(id);
        self.record(id).is_some_and(|record| record.state() != State::Dead)
            && self.with_work(|work, ready| work.cancel_frozen(ready, id, now)).is_some()
    }

    /// A dead job that has failed counts as cancelled, so that no retry of the failed jobs revives it. It gets no second handler.
    pub(in crate::core::jobs::queue) fn cancel_failed(&mut self, id: u64, now: Now) -> bool {
        now.level >= Level::V0_6
            && self.record(id).is_some_and(|it| it.is_dead_of_failure())
            && self
                .with_work(|work, ready| work.change(ready, id, ItemRecord::cancel_failure))
                .is_some()
    }
}
