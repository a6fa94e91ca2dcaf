//! Items with one key and `replace` are versions of one job. From level 4 on, no version begins an attempt once a later one is
//! stored. Only an operator could bring a dead one back, so from level 5 on those are removed too, also from the dead queue.
//! A parent counts as running until it ends, so it can finish like any running job.

use std::sync::Arc;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemState;
use crate::core::jobs::queue::items::keys::Hold;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::state::totals::Shared;
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::EventKind;
use crate::model::types::Level;

/// How many waiting items with its key a push looks at, how many running ones, and how many dead ones. A move can bring millions together.
const MOST_VERSIONS: usize = 16;

/// A new item that has `replace`.
pub(super) struct Version {
    pub(super) key: Key,
    pub(super) topic: Option<Arc<str>>,
}

impl StoredQueue {
    /// The earlier versions that hold the key in this way, the newest first. A parent is none, nor is a job that owes its
    /// failure handler. With a `source`, they are the dead
    /// letters of that queue.
    ///
    /// A publisher has no right on the queue. So it reaches only the items of the topic to which it publishes.
    pub(super) fn versions_before(
        &self,
        new: &Version,
        hold: Hold,
        source: Option<&str>,
    ) -> impl Iterator<Item = u64> {
        let ids = self.keys().into_iter().flat_map(move |keys| keys.newest_first(&new.key, hold));
        ids.take(MOST_VERSIONS).filter(move |id| {
            let record = self
                .record(*id)
                .filter(|record| record.children().is_none() && !record.owes_handler());
            let record =
                record.filter(|it| source.is_none() || source == it.source().map(|it| &*it.queue));
            record.map(|record| record.value.content().options()).is_some_and(|old| {
                old.replace.is_some() && (new.topic.is_none() || new.topic == old.topic)
            })
        })
    }

    /// An attempt ends without an ack, if `end` returns true. The item is then removed if it was outdated.
    pub(super) fn end_attempt(
        &mut self,
        (id, event): (u64, EventKind),
        shared: &mut Shared<'_>,
        end: impl FnOnce(&mut Self) -> bool,
    ) -> bool {
        let is_outdated = self.is_outdated(id);
        if !end(self) {
            return false;
        }
        if is_outdated {
            shared.recorder.of_item(event, self, id);
            self.remove_version(id, shared);
        } else {
            shared.recorder.end_of_attempt(event, self, id);
        }
        true
    }

    /// Whether a later version was pushed during its present attempt.
    pub(super) fn is_outdated(&self, id: u64) -> bool {
        matches!(self.leased_state(id), Some(ItemState::Leased { is_outdated: true, .. }))
    }

    fn leased_state(&self, id: u64) -> Option<ItemState> {
        Some(self.work()?.records.leased(id)?.state)
    }

    fn remove_version(&mut self, id: u64, shared: &mut Shared<'_>) {
        shared.recorder.leaving(EventKind::Replaced, self, id);
        if let Some(value) = self.remove(id, shared.leases) {
            shared.bodies.leave(value.stub());
        }
    }
}

impl Queues {
    /// A version is about to be stored. Earlier ones are removed, or marked if they are leased. A look for later versions at the
    /// end of the attempt would not do: those can be done and gone by then.
    pub(super) fn outdate(&mut self, id: QueueId, new: &Version) {
        if self.level < Level::SIGNALS {
            return self.outdate_in(id, new, &[Hold::Waits, Hold::Runs], None);
        }
        let all = [Hold::Waits, Hold::Runs, Hold::Dead];
        self.outdate_in(id, new, &all, None);
        let letters = self.queues.get(&id).and_then(|queue| {
            Some((self.find(queue.texts()?.dead_queue.as_deref()?)?, queue.name.to_string()))
        });
        if let Some((dead_queue, source)) = letters {
            self.outdate_in(dead_queue, new, &all, Some(&source));
        }
    }

    fn outdate_in(&mut self, id: QueueId, new: &Version, holds: &[Hold], source: Option<&str>) {
        let Some(queue) = self.queues.get(&id) else { return };
        let earlier: Vec<_> =
            holds.iter().flat_map(|hold| queue.versions_before(new, *hold, source)).collect();
        for item in earlier {
            self.change(id, |queue, shared| match queue.leased_state(item) {
                Some(ItemState::Leased { until, since, .. }) => {
                    let state = ItemState::Leased { until, since, is_outdated: true };
                    queue.with_work(|work, ready| work.put(ready, item, state));
                }
                _ => queue.remove_version(item, shared),
            });
        }
    }
}
