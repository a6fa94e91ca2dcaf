//! Dead jobs come back, in the right order with their failure handlers. `items::retries` has the rule.

use std::collections::BTreeSet;
use std::iter::once;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::operations::manage::changed;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::{JobReply, Link, State};

impl Queues {
    /// Counts the items for which `retry` is true. Failure handlers and their descendants come last, so that none is revived
    /// with its job.
    pub(in crate::core::jobs::queue) fn retry_each(
        &mut self,
        id: QueueId,
        items: &[u64],
        retry: impl Fn(&mut StoredQueue, u64) -> bool,
    ) -> JobReply {
        let is_handler = |it: &ItemRecord| it.failure().is_some();
        let (mut handlers, jobs): (Vec<u64>, Vec<u64>) =
            items.iter().partition(|item| self.is_or_descends_from(id, **item, is_handler));
        let mut count = self.retry_some(id, &jobs, &retry);
        // The child of a handler can have a handler too, which has a higher id.
        handlers.sort_unstable();
        for item in handlers {
            if !self.is_outdated(Link { queue: id, id: item }) {
                count += self.retry_some(id, &[item], &retry);
            }
        }
        changed(count)
    }

    /// Whether no retry revives a job, because it is an outdated handler or descends from one.
    pub(crate) fn is_outdated(&self, job: Link) -> bool {
        self.is_or_descends_from(job.queue, job.id, ItemRecord::is_outdated_handler)
    }

    fn is_or_descends_from(&self, id: QueueId, item: u64, is: fn(&ItemRecord) -> bool) -> bool {
        let queue = self.queues.get(&id).filter(|it| it.flows().is_some());
        let record = queue.and_then(|it| it.record(item));
        record.is_some_and(|own| is(&own) || self.ancestors(&own).any(|(_, it)| is(&it)))
    }

    /// A dead job waits for its failure handlers, or else for an earlier flow.
    fn retry_some(
        &mut self,
        id: QueueId,
        items: &[u64],
        retry: &dyn Fn(&mut StoredQueue, u64) -> bool,
    ) -> usize {
        let must_wait = |item: &u64| {
            let record = self.record_of(Link { queue: id, id: *item });
            record.is_some_and(|it| {
                it.state() == State::Dead && self.has_live_handler(id, *item, &it)
            })
        };
        let (held, now) =
            (BTreeSet::from_iter(items.iter().copied().filter(must_wait)), self.now());
        let retried = self.change_each(id, items, EventKind::Retried, |queue, item| {
            let is_retried = retry(queue, item);
            if queue.record(item).is_some_and(|it| it.is_behind_stop()) {
                // It looks for its handlers once it has stopped.
            } else if is_retried && held.contains(&item) {
                queue.hold_behind_handler([item, item], now.clock);
            } else if is_retried {
                queue.with_work(|work, ready| work.hold_behind_flow(ready, item, now));
            }
            is_retried
        });
        retried
            .iter()
            .filter(|it| !held.contains(it))
            .for_each(|it| self.outdate_handlers(id, *it));
        retried.len()
    }

    /// Whether a job that died in this queue with this id must wait for a handler before it runs again.
    pub(in crate::core::jobs::queue) fn has_live_handler(
        &self,
        id: QueueId,
        died_as: u64,
        record: &ItemRecord,
    ) -> bool {
        // A link outlasts the removal of its parent, and so does that parent's handler.
        let above = self.ancestors(record).filter_map(|(_, it)| it.parent());
        let mut flow = once(Link { queue: id, id: died_as }).chain(record.parent()).chain(above);
        self.ancestors(record).any(|(_, it)| it.owes_handler())
            || flow.any(|Link { queue, id }| {
                self.queues.get(&queue).is_some_and(|it| it.live_handlers(id).next().is_some())
            })
    }

    /// A delay is over. Gives whether it begins again, because its job must wait for a handler.
    pub(in crate::core::jobs::queue) fn stays_behind_handler(
        &mut self,
        id: QueueId,
        item: u64,
        clock: u64,
    ) -> bool {
        let queue = self.queues.get(&id).filter(|it| it.behind_handlers() + it.still_running() > 0);
        let Some(record) = queue.and_then(|it| it.record(item)) else { return false };
        let died_as = if record.is_behind_stop() { Some(item) } else { record.behind_handler() };
        let Some(died_as) = died_as else {
            return false;
        };
        let stays = self.has_live_handler(id, died_as, &record);
        if stays {
            self.change(id, |queue, _| queue.hold_behind_handler([item, died_as], clock));
        } else {
            self.outdate_handlers(id, died_as);
        }
        stays
    }

    /// The handlers of the job that died here with this id, unless they are outdated. Dead ones can be in the dead-letter queue.
    pub(in crate::core::jobs::queue) fn handlers_of(
        &self,
        id: QueueId,
        died_as: u64,
    ) -> Vec<(Link, State)> {
        let Some(source) = self.queues.get(&id) else { return Vec::new() };
        let letters = source.texts().and_then(|it| self.find(it.dead_queue.as_deref()?));
        let places = once(id).chain(letters.filter(|it| *it != id));
        let places = places.filter_map(|place| Some((place, self.queues.get(&place)?)));
        let found = places.flat_map(|(queue, its)| {
            its.handlers_of(&source.name, died_as)
                .map(move |(id, it)| (Link { queue, id }, it.state()))
        });
        found.collect()
    }

    /// A job that died here with this id can run again.
    pub(in crate::core::jobs::queue) fn outdate_handlers(&mut self, id: QueueId, died_as: u64) {
        for (handler, state) in self.handlers_of(id, died_as) {
            if state == State::Dead || handler.queue != id && state == State::Ready {
                self.change(handler.queue, |queue, _| queue.outdate_handler(handler.id));
            }
        }
    }
}
