//! What is kept about all queues together: their items and size, which is due next, and which can wake receivers.
//!
//! Operations do not update these. They reach a queue through [`Queues::change`], which compares it before and after.

use super::Queues;
use crate::core::jobs::queue::bodies::Bodies;
use crate::core::jobs::queue::events::recorder::Recorder;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::flows::Fate;
use crate::core::jobs::queue::items::leases::Leases;
use crate::core::jobs::queue::items::work_state::WorkState;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::tables::holdings::Held;
use crate::core::jobs::queue::tables::rankings::shift;
use crate::core::jobs::queue::tables::schedules::Schedules;
use crate::core::jobs::queue::tables::subscriptions::Subscriptions;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::{Name, QueueId};
use crate::model::text::shown;
use crate::model::types::Level;

/// What all queues share, for a change of one of them.
pub(in crate::core::jobs::queue) struct Shared<'a> {
    pub(in crate::core::jobs::queue) leases: &'a mut Leases,
    pub(in crate::core::jobs::queue) bodies: &'a mut Bodies,
    pub(in crate::core::jobs::queue) recorder: &'a mut Recorder,
    /// See `Now::is_frozen`.
    pub(in crate::core::jobs::queue) is_frozen: bool,
    pub(in crate::core::jobs::queue) level: Level,
}

impl Shared<'_> {
    /// Removes an item without an ack. False if the queue has none with this id.
    pub(in crate::core::jobs::queue) fn remove(
        &mut self,
        queue: &mut StoredQueue,
        id: u64,
        why: EventKind,
    ) -> bool {
        self.remove_as(queue, id, why, Fate::Removed)
    }

    /// The same. A child meets this `ending`.
    pub(in crate::core::jobs::queue) fn remove_as(
        &mut self,
        queue: &mut StoredQueue,
        id: u64,
        why: EventKind,
        ending: Fate,
    ) -> bool {
        self.recorder.leaving(why, queue, id);
        let Some(value) = queue.remove_as(id, ending, self.leases) else { return false };
        self.bodies.leave(value.stub());
        true
    }
}

/// What one queue adds to the totals. The default is that of a queue that does not exist.
#[derive(Clone, Copy, Default)]
pub(in crate::core::jobs::queue) struct Tally {
    queues: u64,
    items: u64,
    dead: u64,
    counts: [u64; 4],
    records: u64,
    size: Size,
    due: Option<u64>,
    cleaning: Option<u64>,
    timer: Option<u64>,
    removal: Option<u64>,
    has_letters: bool,
    /// None if counting would take a look at groups.
    available: Option<u64>,
}

impl Tally {
    pub(in crate::core::jobs::queue) fn of(queue: &StoredQueue) -> Self {
        let (counts @ [.., dead], work) = (queue.counts(), queue.work());
        Self {
            queues: 1,
            items: counts.iter().sum(),
            dead,
            counts,
            records: work.map_or(0, WorkState::handed_out_memory),
            size: queue.size(),
            due: work.and_then(WorkState::next_end).map(|(tick, _)| tick),
            cleaning: work.and_then(WorkState::next_cleaning).map(|(tick, _)| tick),
            timer: work.and_then(WorkState::next_timer).map(|(time, ..)| time),
            removal: queue.next_removal().map(|(time, _)| time),
            has_letters: queue.first_letter().is_some(),
            available: queue.available_at_a_glance(),
        }
    }
}

/// Logs the queue's name if a panic drops it. An operator can then leave that queue out of a backup.
struct Changing<'a>(&'a mut StoredQueue);

impl Drop for Changing<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let queue = shown(self.0.name.to_string());
            tracing::error!(%queue, "a bug stopped the change of a queue");
        }
    }
}

impl Queues {
    /// Changes a queue, and the totals with it. None if there is no such queue.
    pub(in crate::core::jobs::queue) fn change<T>(
        &mut self,
        id: QueueId,
        change: impl FnOnce(&mut StoredQueue, &mut Shared<'_>) -> T,
    ) -> Option<T> {
        let is_frozen = self.is_frozen();
        let changing = Changing(self.queues.get_mut(&id)?);
        let queue = &mut *changing.0;
        let before = Tally::of(queue);
        self.recorder.aim(self.sequence, id);
        let (leases, bodies, recorder) = (&mut self.leases, &mut self.bodies, &mut self.recorder);
        let changed =
            change(queue, &mut Shared { leases, bodies, recorder, is_frozen, level: self.level });
        self.news.extend(queue.take_news().into_iter().map(|it| (id, it)));
        queue.settle_flows(&mut self.bodies, &mut |parent, shift, has| {
            self.untold.add(parent, shift);
            self.untold.note_queue(parent, id, has);
        });
        let (after, name) = (Tally::of(queue), queue.name.clone());
        drop(changing);
        self.settle((id, &name), before, after);
        Some(changed)
    }

    /// Adds or removes schedules and subscriptions of the queue with this name.
    pub(in crate::core::jobs::queue) fn change_rules<T>(
        &mut self,
        queue: &Name,
        change: impl FnOnce(&mut Schedules, &mut Subscriptions) -> T,
    ) -> T {
        let all = |Self { schedules, subscriptions, .. }: &Self| {
            Held::of_rules(
                schedules.size() + subscriptions.size(),
                schedules.len(),
                subscriptions.len(),
            )
        };
        let before = all(self);
        let changed = change(&mut self.schedules, &mut self.subscriptions);
        self.holdings.shift(queue, [before, all(self)]);
        changed
    }

    /// The one place that updates the totals.
    pub(in crate::core::jobs::queue) fn settle(
        &mut self,
        (id, name): (QueueId, &Name),
        before: Tally,
        after: Tally,
    ) {
        self.items = self.items - before.items + after.items;
        let mut moved = 1;
        for (sum, (before, after)) in
            self.by_state.iter_mut().zip(before.counts.iter().zip(after.counts))
        {
            *sum = *sum - before + after;
            moved = after.abs_diff(*before).max(moved);
        }
        self.steps += moved;
        self.records = self.records - before.records + after.records;
        self.size = self.size - before.size + after.size;
        self.rankings.shift(id, [before.size, after.size]);
        let held = |it: &Tally| Held::of_queues(it.size, it.queues, it.items);
        self.holdings.shift(name, [held(&before), held(&after)]);
        self.overdrafts.note(name, [before.size, after.size]);
        if after.dead > before.dead {
            self.note(id, |events| events.died += after.dead - before.dead);
        }
        shift(&mut self.due, id, [before.due, after.due]);
        shift(&mut self.cleanings, id, [before.cleaning, after.cleaning]);
        shift(&mut self.timers, id, [before.timer, after.timer]);
        shift(&mut self.removals, id, [before.removal, after.removal]);
        shift(&mut self.letters, id, [before, after].map(|it| it.has_letters.then_some(0)));
        let may_have_more = match after.available {
            Some(available) => available > before.available.unwrap_or(0),
            None => after.items > 0,
        };
        if may_have_more
            && let Some(woken) = &mut self.woken
            && woken.last() != Some(&id)
        {
            woken.push(id);
        }
    }

    /// From now on [`Self::take_woken`] tells which queues may have more to hand out.
    pub fn watch(&mut self) {
        self.woken.get_or_insert_default();
    }

    /// The names of the queues that may have more to hand out than the last time.
    pub fn take_woken(&mut self) -> Vec<Name> {
        let mut woken = self.woken.as_mut().map(std::mem::take).unwrap_or_default();
        woken.sort_unstable();
        woken.dedup();
        woken.iter().filter_map(|id| self.queues.get(id)).map(|queue| queue.name.clone()).collect()
    }

    /// How many items of a queue can be handed out now. Those of groups are counted one group at a time, up to 1,000.
    pub fn available(&self, name: &Name) -> u64 {
        self.id_of(name).and_then(|id| self.queues.get(&id)).map_or(0, StoredQueue::available)
    }

    /// Whether a queue exists and has no ready job.
    pub(crate) fn has_none_ready(&self, name: &str) -> bool {
        let queue = self.find(name).and_then(|id| self.queues.get(&id));
        queue.is_some_and(|it| it.ready().len() + it.groups().map_or(0, |it| it.ready()) == 0)
    }

    /// Whether a queue's limits allow another lease after `pending` ones, and it would then have at most `most`.
    pub(crate) fn could_lease(&self, name: &Name, pending: u64, most: u64) -> bool {
        let queue = self.id_of(name).and_then(|id| self.queues.get(&id));
        queue.is_none_or(|queue| queue.allowance() > pending && queue.leased() + pending < most)
    }
}
