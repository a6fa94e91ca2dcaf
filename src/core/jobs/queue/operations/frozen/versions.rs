//! Items with one key and `replace` are versions of one job. From level 4 on, no version begins an attempt once a later one is
//! stored. Only an operator could bring a dead one back, so from level 5 on those are removed too, also from the dead queue.
//! A parent that works or has live children can finish like any running job. It goes if it fails or rests while a later one lives.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::flows::Fate;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState, Stop};
use crate::core::jobs::queue::items::keys::Hold;
use crate::core::jobs::queue::operations::acks::Acked;
use crate::core::jobs::queue::operations::new_items::Version;
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::state::totals::Shared;
use crate::model::operation::QueueId;
use crate::model::operation::work::State;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::MAX_TASKS;
use crate::model::types::Level;

/// How many waiting items with its key a push looks at, how many running ones, and how many dead ones. A move can bring millions together.
const MOST_VERSIONS: usize = 16;

impl Version {
    /// Whether an item is an earlier version. A parent is one only if no child lives, and it is dead, sleeps or waits for a signal.
    /// A job that owes its failure handler is none.
    ///
    /// A publisher has no right on the queue. So it reaches only the items of the topic to which it publishes.
    fn follows(&self, old: &ItemRecord) -> bool {
        let rests = matches!(old.state, ItemState::Waiting | ItemState::Dead { .. });
        old.replaces()
            && old.scoped_key().is_some_and(|key| key.meets(&self.key))
            && old.children().is_none_or(|it| it.live == 0 && rests)
            && !old.owes_handler()
            && (self.topic.is_none() || self.topic == old.value.content().options().topic)
    }
}

impl Shared<'_> {
    /// As after a skip, another job with its key does a replaced child's work.
    fn remove_replaced(&mut self, queue: &mut StoredQueue, id: u64) -> bool {
        let ending = if self.level >= Level::V0_6 { Fate::Skipped } else { Fate::Removed };
        self.remove_as(queue, id, EventKind::Replaced, ending)
    }
}

impl StoredQueue {
    /// The earlier versions that hold the key in this way, the newest first.
    pub(in crate::core::jobs::queue) fn versions_before(
        &self,
        new: &Version,
        hold: Hold,
    ) -> impl Iterator<Item = u64> {
        let ids = self.keys().into_iter().flat_map(move |keys| keys.newest_first(&new.key, hold));
        ids.take(MOST_VERSIONS).filter(|id| self.record(*id).is_some_and(|it| new.follows(&it)))
    }

    /// The earlier versions that are dead letters of `source`. Each task can have left one, under its scope.
    fn letters_before(&self, new: &Version, source: &str) -> Vec<u64> {
        let is_its = |it: &ItemRecord| it.source().is_some_and(|it| *it.queue == *source);
        let ids = self.keys().into_iter().flat_map(|keys| keys.letters(source, &new.key.name));
        ids.take(MAX_TASKS)
            .filter(|id| self.record(*id).is_some_and(|it| is_its(&it) && new.follows(&it)))
            .collect()
    }

    /// An attempt ends without an ack, if `end` returns true. The item is then removed if it was outdated. So is a parent that was
    /// overtaken, if that `can_go`.
    pub(in crate::core::jobs::queue) fn end_attempt_frozen(
        &mut self,
        (id, event, can_go): (u64, EventKind, bool),
        shared: &mut Shared<'_>,
        end: impl FnOnce(&mut Self) -> bool,
    ) -> bool {
        let is_outdated = self.is_outdated(id);
        if !end(self) {
            return false;
        }
        if is_outdated || can_go && shared.level >= Level::V0_6 && self.is_overtaken(id, event) {
            shared.recorder.of_item(event, self, id);
            shared.remove_replaced(self, id);
        } else {
            shared.recorder.end_of_attempt(event, self, id);
        }
        true
    }

    /// A cancelled job has stopped. It is then removed if it was outdated.
    pub(in crate::core::jobs::queue) fn end_stop_frozen(
        &mut self,
        id: u64,
        shared: &mut Shared<'_>,
    ) {
        match self.stop_of(id) {
            Some(Stop::Outdated) => drop(shared.remove_replaced(self, id)),
            _ => self.set_stop(id, None),
        }
    }

    /// Whether a later version was pushed during its present attempt.
    pub(in crate::core::jobs::queue) fn is_outdated(&self, id: u64) -> bool {
        matches!(self.leased_state(id), Some(ItemState::Leased { is_outdated: true, .. }))
    }

    /// Whether a parent without live children gives way to a later version. No push could mark it while it waited for those.
    /// It stays if it goes on at once, or if its death needs a handler, which can undo what its children did.
    fn is_overtaken(&self, id: u64, event: EventKind) -> bool {
        self.flows().and_then(|_| self.record(id)).is_some_and(|it| {
            it.children().is_some_and(|it| it.live == 0)
                && !it.owes_handler()
                && (event != EventKind::Saved || it.state == ItemState::Waiting)
                && self.has_later_version(id, &it)
        })
    }

    /// Whether a live job was pushed later that could replace this one. A move gives an old job a new id.
    fn has_later_version(&self, id: u64, old: &ItemRecord) -> bool {
        let Some((key, keys)) = old.scoped_key().filter(|_| old.replaces()).zip(self.keys()) else {
            return false;
        };
        let topic = |it: &ItemRecord| it.value.content().options().topic;
        let live =
            [Hold::Waits, Hold::Runs].map(|it| keys.newest_first(&key, it).take(MOST_VERSIONS));
        let mut later =
            live.into_iter().flatten().filter(|it| *it > id).filter_map(|it| self.record(it));
        later.any(|new| {
            new.replaces()
                && new.past().is_none_or(|it| it.move_time == 0 && it.source.is_none())
                && [None, topic(old)].contains(&topic(&new))
        })
    }

    fn leased_state(&self, id: u64) -> Option<ItemState> {
        Some(self.work()?.records.leased(id)?.state)
    }
}

impl Queues {
    /// Removes the items that a call replaces, and outdates the others before its versions.
    pub(in crate::core::jobs::queue) fn end_versions_frozen<'a>(
        &mut self,
        replaced: &[(QueueId, u64)],
        versions: impl Iterator<Item = (QueueId, &'a Version)>,
    ) {
        replaced.iter().for_each(|(queue, item)| self.replace_items(*queue, &[*item]));
        versions.for_each(|(queue, version)| self.outdate(queue, version));
    }

    pub(super) fn replace_items(&mut self, id: QueueId, items: &[u64]) {
        let saves_runs = self.admission().saves_runs();
        self.change(id, |queue, shared| {
            for item in items {
                shared.remove_replaced(queue, *item);
            }
            items.iter().filter(|_| saves_runs).for_each(|item| queue.dissolve_runs_beside(*item));
        });
    }

    /// Whether a version is the follow-up of an earlier one, after which a later one was pushed. It would replace that newer data.
    pub(in crate::core::jobs::queue) fn is_stale(
        &self,
        id: QueueId,
        new: &Version,
        acks: &[Acked],
    ) -> bool {
        let is_own =
            |it: &&Acked| it.queue == id && it.replaces && it.key.as_ref() == Some(&new.key);
        let own = acks.iter().filter(is_own).map(|it| it.id).max();
        let Some((own, queue)) = own.zip(self.queues.get(&id)) else { return false };
        // A parent is never marked as outdated.
        let has_later = || queue.record(own).is_some_and(|it| queue.has_later_version(own, &it));
        self.level >= Level::V0_6 && new.topic.is_none() && (queue.is_outdated(own) || has_later())
    }

    /// A version is about to be stored. Earlier ones are removed, or marked if they are leased. A look for later versions at the
    /// end of the attempt would not do: those can be done and gone by then.
    pub(in crate::core::jobs::queue) fn outdate(&mut self, id: QueueId, new: &Version) {
        let Some(queue) = self.queues.get(&id) else { return };
        let reaches_dead = self.level >= Level::V0_6;
        let holds = [Hold::Waits, Hold::Runs].into_iter().chain(reaches_dead.then_some(Hold::Dead));
        self.outdate_in(id, holds.flat_map(|hold| queue.versions_before(new, hold)).collect());
        let letters = self.queues.get(&id).filter(|_| reaches_dead).and_then(|queue| {
            let (id, dead_queue) = self.named_queue(queue.texts()?.dead_queue.as_deref()?).ok()?;
            Some((id, dead_queue.letters_before(new, &queue.name.to_string())))
        });
        if let Some((dead_queue, earlier)) = letters {
            self.outdate_in(dead_queue, earlier);
        }
    }

    fn outdate_in(&mut self, id: QueueId, earlier: Vec<u64>) {
        for item in earlier {
            self.change(id, |queue, shared| match queue.leased_state(item) {
                Some(ItemState::Leased { until, since, .. }) => {
                    let state = ItemState::Leased { until, since, is_outdated: true };
                    queue.with_work(|work, ready| work.put(ready, item, state));
                }
                _ if queue.defer_replacement(item) => {}
                // A join can have judged a dead child already. It would take a new skip for that of a later child.
                _ if queue.record(item).is_some_and(|it| it.state() == State::Dead) => {
                    shared.remove_as(queue, item, EventKind::Replaced, Fate::Removed);
                }
                _ => drop(shared.remove_replaced(queue, item)),
            });
        }
    }
}
