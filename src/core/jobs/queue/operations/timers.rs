//! What ends by itself, on two clocks.
//!
//! The replicated clock counts ticks. It ends leases, debts, slots, kept keys, dead items and idle queues. The calendar ends due
//! times, times to live, waits for signals and `max_age`. Either can end the delay of a release. One operation ends at most [`MAX_TOUCHED`] things.
//!
//! The removal of results, kept keys, dead items and idle queues is *cleaning*. One changed setting can make millions of those overdue.
//! So cleaning has a budget of its own, and the clock does not wait for it.

use crate::core::jobs::queue::frozen::has_one_budget;
use crate::core::jobs::queue::items::deadlines::End;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::ready_list::ReadyList;
use crate::core::jobs::queue::items::work_state::WorkState;
use crate::core::jobs::queue::items::{Now, StoredQueue};
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::tables::rankings::Ranking;
use crate::core::planted::{planted, planted_panic};
use crate::model::operation::work::Leaving;
use crate::model::operation::work::Released;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::{Name, QueueId};

/// How much more one operation can do.
struct Budget {
    ends: usize,
    cleanings: usize,
}

impl Queues {
    /// A worker asks for a queue's items, or reports on one. So that queue is not idle.
    pub(super) fn note_use(&mut self, id: QueueId) {
        let (work, clock) = (self.queues.get(&id).and_then(StoredQueue::work), self.clock);
        if work.is_some_and(|work| work.settings.max_idle > 0 && work.used_at != clock) {
            self.change(id, |queue, _| queue.with_work(|work, _| work.used_at = clock));
        }
    }

    /// A queue's id, if half of its `max_idle` has passed without a worker.
    pub(crate) fn half_idle(&self, name: &Name) -> Option<QueueId> {
        let id = self.id_of(name)?;
        let WorkState { settings, used_at, .. } = self.queues.get(&id)?.work()?;
        let half = u64::from(settings.max_idle.div_ceil(2));
        (half > 0 && self.clock.saturating_sub(*used_at) >= half).then_some(id)
    }

    /// A second is over: the clock goes on, unless it has done so already.
    pub(in crate::core::jobs::queue) fn tick(&mut self, from: u64) {
        if from == self.clock || planted!(in self.planted, LateTickCounts) {
            self.clock += 1;
            self.pass_on_waiting();
            self.end_due();
        }
    }

    /// Ends some more of what has ended by now.
    pub(super) fn sweep(&mut self, at: u64) {
        if at == self.clock {
            self.end_due();
        }
    }

    /// The first thing that is due and that the budget allows: by tick, queue and kind. Takes it from the budget.
    fn next_due(&self, clock: u64, budget: &mut Budget) -> Option<(QueueId, (u64, End))> {
        let first = |ticks: &Ranking, left: usize, next: fn(&WorkState) -> Option<(u64, End)>| {
            let id = first_until(ticks, clock).filter(|_| left > 0)?;
            next(self.queues.get(&id)?.work()?).map(|(tick, end)| (tick, id, end))
        };
        let other = first(&self.due, budget.ends, WorkState::next_end);
        let cleaning = first(&self.cleanings, budget.cleanings, WorkState::next_cleaning);
        let next @ (tick, id, end) = other.into_iter().chain(cleaning).min()?;
        let (is_cleaning, is_shared) = (cleaning == Some(next), has_one_budget(self.level));
        budget.ends -= usize::from(is_shared || !is_cleaning);
        budget.cleanings -= usize::from(is_shared || is_cleaning);
        Some((id, (tick, end)))
    }

    fn end_due(&mut self) {
        self.end_due_by(self.clock + u64::from(planted!(in self.planted, LeaseEndsEarly)));
    }

    pub(super) fn end_due_by(&mut self, clock: u64) {
        let now = Now { clock, ..self.now() };
        let mut budget = Budget { ends: MAX_TOUCHED, cleanings: MAX_TOUCHED };
        while let Some((id, next)) = self.next_due(clock, &mut budget) {
            if self.end_frozen(id, next, now) {
                continue;
            }
            let Some(work) = self.queues.get(&id).and_then(StoredQueue::work) else { return };
            if let (_, End::Dead(item)) = next {
                self.remove_jobs(id, &[item], Leaving::KeptLongEnough);
            } else if let (_, End::Lease(item)) = next
                && let Some(lease) = self.lease_of_backup(id, item)
            {
                self.release(&[lease], (Released::Untried(0), None), "");
            } else if let (_, End::Stop(item)) = next {
                self.change(id, |queue, _| queue.end_stop(item));
            } else if let (_, End::Result) = next {
                // The budget has paid for the first one.
                let sweep = |work: &mut WorkState, _: &mut ReadyList| {
                    Some(work.flows.as_mut()?.sweep(budget.cleanings + 1) - 1)
                };
                let further =
                    self.change(id, |queue, _| queue.with_work(sweep)?).flatten().unwrap_or(0);
                budget.cleanings -= further;
                self.steps += further as u64;
            } else if matches!(next, (_, End::Idle))
                && (work.indexes.leased.is_empty() || planted!(in self.planted, IdleWhileLeased))
            {
                let items = self.items;
                self.note_idle(id);
                self.delete(id);
                self.events.expired += items - self.items;
            } else {
                self.change(id, |queue, shared| {
                    planted_panic("tick", &queue.name);
                    queue.with_work(|work, ready| work.end(ready, next, now));
                    if let (_, End::Lease(item)) = next {
                        shared.recorder.end_of_attempt(EventKind::Failed, queue, item);
                    }
                });
            }
            if let (_, End::Lease(_)) = next {
                self.note(id, |events| events.leases_ended += 1);
            }
        }
    }

    /// The calendar shows this, in milliseconds since 1970.
    pub(super) fn reach(&mut self, calendar: u64) {
        for _ in 0..MAX_TOUCHED {
            let Some(id) = first_until(&self.timers, calendar) else {
                // Removals can be late, so a queue with millions of old items holds up no timer.
                let Some(id) = first_until(&self.removals, calendar) else { return };
                self.remove_oldest(id, calendar);
                continue;
            };
            if self.is_frozen() {
                self.end_timer_frozen(id);
            } else {
                self.end_timer(id);
            }
        }
    }

    /// Ends a queue's next time of the calendar. Gives the id of the item, if it has expired.
    pub(super) fn end_timer(&mut self, id: QueueId) -> Option<u64> {
        let now = self.now();
        let expired = self.change(id, |queue, shared| {
            let (item, event) = queue.with_work(|work, ready| work.end_timer(ready, now))??;
            shared.recorder.of_item(event, queue, item);
            (event == EventKind::Expired).then_some(item)
        });
        expired.flatten().inspect(|_| self.note(id, |events| events.expired += 1))
    }

    fn remove_oldest(&mut self, id: QueueId, calendar: u64) {
        let Some(queue) = self.queues.get(&id) else { return };
        let Some((_, item)) = queue.next_removal() else { return };
        // No death knows the calendar, so a handler's age counts from here.
        if queue.record(item).is_some_and(|it| it.life().ages_from == Some(0)) {
            let stamp = |record: &mut ItemRecord| {
                record.change_life(|it| it.ages_from = Some(calendar.max(1)))
            };
            self.change(id, |queue, _| queue.change_record(item, stamp));
            return;
        }
        let expired = self.remove_jobs(id, &[item], Leaving::Aged) as u64;
        self.note(id, |events| events.expired += expired);
        // Later jobs must not wait for one that is not settled.
        if self
            .queues
            .get(&id)
            .and_then(StoredQueue::removal_of_oldest)
            .is_some_and(|(_, it)| it == item)
        {
            self.change(id, |queue, _| {
                queue.with_work(|work, _| work.pending.set_aged_through(item))
            });
        }
    }

    /// What the replicated clock shows, in seconds.
    pub fn clock(&self) -> u64 {
        self.clock
    }

    /// Whether anything waits for a tick: only then does the clock go on.
    pub fn needs_clock(&self) -> bool {
        !self.due.is_empty()
            || !self.letters.is_empty()
            || !self.cleanings.is_empty()
            || self.untold.has_deleted()
            || !self.agenda.is_empty()
    }

    /// Whether the tick of something has come that no operation has ended yet.
    pub fn is_overdue(&self) -> bool {
        [&self.due, &self.cleanings].into_iter().any(|it| first_until(it, self.clock).is_some())
            || self.untold.has_deleted()
            || !self.agenda.is_empty()
    }

    /// Whether the next tick has to wait for some of that.
    pub(crate) fn holds_clock(&self) -> bool {
        first_until(&self.due, self.clock).is_some()
    }

    /// The first due time, expiry or removal of any item, in milliseconds since 1970.
    pub fn next_timer(&self) -> Option<u64> {
        self.timers.first().into_iter().chain(self.removals.first()).map(|(time, _)| *time).min()
    }

    /// Whether a queue removes its items by their push times, or can pass them on to one that does.
    pub(crate) fn has_max_age(&self, name: &str) -> bool {
        self.find(name).and_then(|id| self.queues.get(&id)).is_some_and(|it| {
            it.settings().max_age > 0 || it.texts().is_some_and(|it| it.dead_queue.is_some())
        })
    }

    /// The first expiry in a queue, in milliseconds since 1970.
    pub fn next_expiry(&self, name: &Name) -> Option<u64> {
        let of_options =
            self.queues.get(&self.id_of(name)?)?.work()?.indexes.of_options.as_ref()?;
        of_options.expiries.first_prefix()
    }
}

/// The queue with the first time, unless that is later.
pub(super) fn first_until(times: &Ranking, until: u64) -> Option<QueueId> {
    times.first().filter(|(time, _)| *time <= until).map(|(_, id)| *id)
}
