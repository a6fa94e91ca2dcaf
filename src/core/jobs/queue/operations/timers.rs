//! What ends by itself, on two clocks.
//!
//! The replicated clock counts ticks. It ends leases, retry delays, debts, slots, kept keys, dead items and idle queues. The
//! calendar ends due times, times to live and `max_age`. One operation ends at most [`MAX_TOUCHED`] things.
//!
//! The removal of results, kept keys, dead items and idle queues is *cleaning*. One changed setting can make millions of those overdue.
//! So from [`Level::SNOOZE`] on, cleaning has a budget of its own, and the clock does not wait for it.

use crate::core::jobs::queue::items::line::ReadyList;
use crate::core::jobs::queue::items::record::end_of;
use crate::core::jobs::queue::items::records::{Records, Wait};
use crate::core::jobs::queue::memory::rankings::Ranking;
use crate::core::jobs::queue::{Now, Queues, StoredQueue};
use crate::core::planted::{planted, planted_panic};
use crate::model::operation::work::job_event::{EventKind, KEEP_DEAD};
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::{Name, QueueId};
use crate::model::types::Level;

/// What a tick ends, with the item's id. At the same tick they end in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::core::jobs::queue) enum End {
    Lease(u64),
    Delay(u64),
    Debt,
    Slots,
    /// A result whose parent has left.
    Result,
    GroupSlots,
    /// The slots of a group under an earlier `rate_per_group`.
    EarlierEra,
    KeptKey,
    Dead(u64),
    Idle,
}

/// What the calendar ends.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::core::jobs::queue) enum Timer {
    Due,
    Expiry,
}

/// How much more one operation can do.
struct Budget {
    ends: usize,
    cleanings: usize,
}

impl Records {
    /// What the clock ends next, and at which tick. Cleaning is left out.
    pub(in crate::core::jobs::queue) fn next_end(&self) -> Option<(u64, End)> {
        let (lists, settings) = (&self.lists, &self.settings);
        let ends = [
            lists.leased.first().map(|&(until, id)| (until, End::Lease(id))),
            lists.delayed.first().map(|((until, id), ())| (until, End::Delay(id))),
            self.debt.next_payment(settings.max_per_period).map(|tick| (tick, End::Debt)),
            self.slots.next_end().map(|tick| (tick, End::Slots)),
            self.next_group_end().map(|(tick, _)| (tick, End::GroupSlots)),
            // This only starts the time again. If it came late, the lease could be gone, and the queue would be deleted.
            self.idle_end().filter(|_| !lists.leased.is_empty()),
        ];
        ends.into_iter().flatten().min()
    }

    /// What is cleaned next, and from which tick on.
    pub(in crate::core::jobs::queue) fn next_cleaning(&self) -> Option<(u64, End)> {
        let (lists, settings) = (&self.lists, &self.settings);
        let key = lists.keys().and_then(|keys| keys.oldest_tick());
        let dead = if settings.keep_dead > 0 { lists.dead.oldest() } else { None };
        let removal = |died: u64| end_of(died.max(self.keeps_dead_since), settings.keep_dead);
        let ends = [
            self.flows
                .as_ref()
                .and_then(|it| it.results.first_abandoned())
                .map(|_| (0, End::Result)),
            self.has_earlier_era().then_some((0, End::EarlierEra)),
            key.map(|tick| (end_of(tick, settings.key_time()), End::KeptKey)),
            dead.map(|(died, id)| (removal(died), End::Dead(id))),
            self.idle_end().filter(|_| lists.leased.is_empty()),
        ];
        ends.into_iter().flatten().min()
    }

    fn idle_end(&self) -> Option<(u64, End)> {
        let seconds = self.settings.max_idle;
        (seconds > 0).then(|| (end_of(self.used_at, seconds), End::Idle))
    }

    /// Ends what is due, unless that removes results, a dead item or the queue: the caller does that.
    pub(in crate::core::jobs::queue) fn end(
        &mut self,
        line: &mut ReadyList,
        (tick, end): (u64, End),
        now: Now,
    ) {
        match end {
            End::Lease(id) => {
                self.change(line, id, |record| record.error = record.error.after_lease(now.level));
                self.fail(line, id, Wait::Not { claimed: true }, now);
            }
            End::Delay(id) => self.end_delay(line, id),
            End::Debt => self.debt.pay(self.settings.max_per_period, tick),
            End::Slots => self.slots.end(tick),
            End::GroupSlots => self.end_group_slots(),
            End::EarlierEra => drop(self.free_oldest_group()),
            End::KeptKey => drop(self.lists.forget_key()),
            End::Result | End::Dead(_) => {}
            End::Idle => self.used_at = now.clock,
        }
    }

    /// The calendar's next time here, with its item.
    pub(in crate::core::jobs::queue) fn next_timer(&self) -> Option<(u64, u64, Timer)> {
        let indexes = self.lists.indexes.as_ref()?;
        let due = indexes.due_times.first().map(|((time, id), ())| (time, id, Timer::Due));
        let expiry = indexes.expiries.first().map(|((time, id), ())| (time, id, Timer::Expiry));
        due.into_iter().chain(expiry).min()
    }

    /// That time has come. Gives the id of the item, if it expired.
    fn end_timer(&mut self, line: &mut ReadyList, now: Now) -> Option<u64> {
        let (_, id, timer) = self.next_timer()?;
        if timer == Timer::Due {
            self.join(line, id, false);
            return None;
        }
        self.change(line, id, |record| record.details.get_or_insert_default().has_expired = true);
        // A leased item can still finish.
        let dies = self.records.leased(id).is_none();
        if dies {
            self.bury_expired(line, id, now);
        }
        dies.then_some(id)
    }
}

impl StoredQueue {
    /// When `max_age` removes the item with the lowest id, and that id. Later items wait for it, so they need no index. An
    /// integer has no push time, and stays.
    pub(in crate::core::jobs::queue) fn next_removal(&self) -> Option<(u64, u64)> {
        let work = self.records().filter(|work| work.settings.max_age > 0)?;
        let fresh = self.line().fresh();
        let id = fresh.first_id().into_iter().chain(work.records.first_id()).min()?;
        let since =
            fresh.get(id).map_or_else(|| work.records.ages_from(id), |it| it.push_time())?;
        Some((since.saturating_add(u64::from(work.settings.max_age) * 1_000), id))
    }
}

impl Queues {
    /// A worker asks for a queue's items, or reports on one. So that queue is not idle.
    pub(in crate::core::jobs::queue) fn note_use(&mut self, id: QueueId) {
        let (work, clock) = (self.queues.get(&id).and_then(StoredQueue::records), self.clock);
        if work.is_some_and(|work| work.settings.max_idle > 0 && work.used_at != clock) {
            self.change(id, |queue, _| queue.with_records(|work, _| work.used_at = clock));
        }
    }

    /// A queue's id, if half of its `max_idle` has passed without a worker.
    pub(crate) fn half_idle(&self, name: &Name) -> Option<QueueId> {
        let id = self.id_of(name)?;
        let Records { settings, used_at, .. } = self.queues.get(&id)?.records()?;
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
    pub(in crate::core::jobs::queue) fn sweep(&mut self, at: u64) {
        if at == self.clock {
            self.end_due();
        }
    }

    /// The first thing that is due and that the budget allows: by tick, queue and kind. Takes it from the budget.
    fn next_due(&self, clock: u64, budget: &mut Budget) -> Option<(QueueId, (u64, End))> {
        let first = |ticks: &Ranking, left: usize, next: fn(&Records) -> Option<(u64, End)>| {
            let id = first_until(ticks, clock).filter(|_| left > 0)?;
            next(self.queues.get(&id)?.records()?).map(|(tick, end)| (tick, id, end))
        };
        let other = first(&self.due, budget.ends, Records::next_end);
        let cleaning = first(&self.cleanings, budget.cleanings, Records::next_cleaning);
        let next @ (tick, id, end) = other.into_iter().chain(cleaning).min()?;
        let (is_cleaning, is_shared) = (cleaning == Some(next), self.level < Level::SNOOZE);
        budget.ends -= usize::from(is_shared || !is_cleaning);
        budget.cleanings -= usize::from(is_shared || is_cleaning);
        Some((id, (tick, end)))
    }

    fn end_due(&mut self) {
        let clock = self.clock + u64::from(planted!(in self.planted, LeaseEndsEarly));
        let now = Now { clock, ..self.now() };
        let mut budget = Budget { ends: MAX_TOUCHED, cleanings: MAX_TOUCHED };
        while let Some((id, next)) = self.next_due(clock, &mut budget) {
            let Some(work) = self.queues.get(&id).and_then(StoredQueue::records) else { return };
            if let (_, End::Dead(item)) = next {
                self.recorder.cause = KEEP_DEAD;
                self.remove_items(id, &[item], EventKind::Removed);
                self.recorder.cause = "";
            } else if let (_, End::Result) = next {
                // The budget has paid for the first one.
                let sweep = |work: &mut Records, _: &mut ReadyList| {
                    Some(work.flows.as_mut()?.sweep(budget.cleanings + 1) - 1)
                };
                let further =
                    self.change(id, |queue, _| queue.with_records(sweep)?).flatten().unwrap_or(0);
                budget.cleanings -= further;
                self.steps += further as u64;
            } else if matches!(next, (_, End::Idle))
                && (work.lists.leased.is_empty() || planted!(in self.planted, IdleWhileLeased))
            {
                let items = self.items;
                self.note_idle(id);
                self.delete(id);
                self.events.expired += items - self.items;
            } else {
                self.change(id, |queue, shared| {
                    planted_panic("tick", &queue.name);
                    let end = |queue: &mut StoredQueue| {
                        queue.with_records(|work, line| work.end(line, next, now)).is_some()
                    };
                    match next {
                        (_, End::Lease(item)) => {
                            queue.end_attempt((item, EventKind::Failed), shared, end)
                        }
                        _ => end(queue),
                    }
                });
            }
            if let (_, End::Lease(item)) = next {
                self.note(id, |events| events.leases_ended += 1);
                self.pass_on_dead(id, item);
            }
        }
    }

    /// The calendar shows this, in milliseconds since 1970.
    pub(in crate::core::jobs::queue) fn reach(&mut self, calendar: u64) {
        let now = self.now();
        for _ in 0..MAX_TOUCHED {
            let Some(id) = first_until(&self.timers, calendar) else {
                // Removals can be late, so a queue with millions of old items holds up no timer.
                let Some(id) = first_until(&self.removals, calendar) else { return };
                self.remove_oldest(id);
                continue;
            };
            let expired = self.change(id, |queue, shared| {
                let item = queue.with_records(|work, line| work.end_timer(line, now))??;
                shared.recorder.of_item(EventKind::Expired, queue, item);
                Some(())
            });
            if expired.flatten().is_some() {
                self.note(id, |events| events.expired += 1);
            }
        }
    }

    fn remove_oldest(&mut self, id: QueueId) {
        if let Some((_, item)) = self.queues.get(&id).and_then(StoredQueue::next_removal) {
            self.remove_items(id, &[item], EventKind::Expired);
            self.note(id, |events| events.expired += 1);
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
    }

    /// Whether the tick of something has come that no operation has ended yet.
    pub(crate) fn is_overdue(&self) -> bool {
        [&self.due, &self.cleanings].into_iter().any(|it| first_until(it, self.clock).is_some())
            || self.untold.has_deleted()
    }

    /// Whether the next tick has to wait for some of that.
    pub(crate) fn holds_clock(&self) -> bool {
        first_until(&self.due, self.clock).is_some()
            || self.level < Level::SNOOZE && self.is_overdue()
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
        let indexes = self.queues.get(&self.id_of(name)?)?.records()?.lists.indexes.as_ref()?;
        indexes.expiries.first_prefix()
    }
}

/// The queue with the first time, unless that is later.
fn first_until(times: &Ranking, until: u64) -> Option<QueueId> {
    times.first().filter(|(time, _)| *time <= until).map(|(_, id)| *id)
}
