//! A worker reports on items by their ids. That acts on the latest hand-out of each, even if its lease no longer counts.

use crate::core::jobs::queue::items::item_record::ItemState;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{JobReply, Report};
use crate::model::operation::{QueueId, Rejection, Timing};

impl Queues {
    pub(super) fn report_by_id(
        &mut self,
        name: &str,
        items: &[u64],
        report: &Report,
        timing: Option<Timing>,
    ) -> Result<JobReply, Rejection> {
        let (id, mut lost) = (self.find(name).ok_or(Rejection::NameNotFound)?, 0);
        for (place, item) in items.iter().enumerate() {
            lost |= u128::from(!self.report_on(id, *item, report, timing)) << place;
        }
        Ok(JobReply::Lost(lost))
    }

    /// False if the item is lost. Nothing has changed then.
    fn report_on(
        &mut self,
        id: QueueId,
        item: u64,
        report: &Report,
        timing: Option<Timing>,
    ) -> bool {
        let Some(queue) = self.queues.get(&id) else { return false };
        let Some(record) = queue.record(item).filter(|it| it.attempts > 0) else { return false };
        let (lease, state) = (record.lease, record.state);
        let is_released =
            matches!(state, ItemState::Ready { claimed: false } | ItemState::Delayed { .. });
        // A push can have been skipped since, in the trust that this item will run once more.
        let must_run = is_released && record.key().is_some() && queue.keeping_of(&record).is_none();
        match (report, state) {
            (_, ItemState::Dead { .. } | ItemState::NotDue { .. } | ItemState::Waiting)
            | (Report::Renew(_), ItemState::Delayed { .. }) => false,
            (Report::Release(as_what, error), _) => {
                is_released || self.release(&[lease], (*as_what, timing), error) == 0
            }
            _ if must_run => false,
            (Report::Ack, _) if queue.has_live_children(item) => false,
            (Report::Ack, _) => {
                if is_released {
                    self.set_claimed(id, item, true);
                }
                self.ack(&[lease]) == 0
            }
            (Report::Renew(seconds), _) => {
                if is_released {
                    self.set_claimed(id, item, true);
                }
                let counts = self.renew(&[lease], *seconds) == 0;
                if is_released && !counts {
                    self.set_claimed(id, item, false);
                }
                counts
            }
        }
    }

    /// Makes a ready or delayed item ready, with a last lease that counts or not.
    fn set_claimed(&mut self, id: QueueId, item: u64, claimed: bool) {
        self.change(id, |queue, _| {
            queue.end_delay(item);
            queue.with_work(|work, ready| work.put(ready, item, ItemState::Ready { claimed }))
        });
    }
}
