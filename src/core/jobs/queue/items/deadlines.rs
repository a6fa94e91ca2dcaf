//! What ends next in one queue: by a tick, by cleaning, or by the calendar.

use super::item_record::{BY_CALENDAR, calendar_time, end_of};
use super::life::stops::STOP_TIME;
use super::ready_list::ReadyList;
use super::work_state::{Wait, WorkState};
use super::{Now, StoredQueue};
use crate::model::operation::work::job_event::EventKind;

/// What a tick ends, with the item's id. At the same tick they end in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::core::jobs::queue) enum End {
    Lease(u64),
    Delay(u64),
    Stop(u64),
    Debt,
    Slots,
    /// A result whose parent has left.
    Result,
    GroupSlots,
    /// The slots of a group under an earlier `rate_per_group`.
    EarlierEra,
    /// The kept key with this tick.
    KeptKey(u64),
    Dead(u64),
    Idle,
}

/// What the calendar ends.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::core::jobs::queue) enum Timer {
    /// A due time, or the delay of a release.
    Due,
    Expiry,
    /// The timeout of a wait for a signal.
    Wait,
}

impl WorkState {
    /// What the clock ends next, and at which tick. Cleaning is left out.
    pub(in crate::core::jobs::queue) fn next_end(&self) -> Option<(u64, End)> {
        let (indexes, settings) = (&self.indexes, &self.settings);
        let delay = indexes.delayed.first().filter(|((until, _), ())| *until < BY_CALENDAR);
        let ends = [
            indexes.leased.first().map(|&(until, id)| (until, End::Lease(id))),
            delay.map(|((until, id), ())| (until, End::Delay(id))),
            indexes
                .dead
                .first_stopping()
                .map(|(tick, id)| (end_of(tick, STOP_TIME), End::Stop(id))),
            self.debt.next_payment(settings.max_per_period).map(|tick| (tick, End::Debt)),
            self.slots.next_end().map(|tick| (tick, End::Slots)),
            self.next_group_end().map(|(tick, _)| (tick, End::GroupSlots)),
            // This only starts the time again. If it came late, the lease could be gone, and the queue would be deleted.
            self.idle_end().filter(|_| !indexes.leased.is_empty()),
        ];
        ends.into_iter().flatten().min()
    }

    /// What is cleaned next, and from which tick on.
    pub(in crate::core::jobs::queue) fn next_cleaning(&self) -> Option<(u64, End)> {
        let (indexes, settings) = (&self.indexes, &self.settings);
        let key = indexes.keys().and_then(|keys| keys.kept.next_end(settings.key_time()));
        let dead = if settings.keep_dead > 0 { indexes.dead.oldest() } else { None };
        let removal = |died: u64| end_of(died.max(self.keeps_dead_since), settings.keep_dead);
        let ends = [
            self.flows
                .as_ref()
                .and_then(|it| it.results.first_abandoned())
                .map(|_| (0, End::Result)),
            self.has_earlier_era().then_some((0, End::EarlierEra)),
            key.map(|(end, tick)| (end, End::KeptKey(tick))),
            dead.map(|(died, id)| (removal(died), End::Dead(id))),
            self.idle_end().filter(|_| indexes.leased.is_empty()),
        ];
        ends.into_iter().flatten().min()
    }

    fn idle_end(&self) -> Option<(u64, End)> {
        let seconds = self.settings.max_idle;
        (seconds > 0).then(|| (end_of(self.used_at, seconds), End::Idle))
    }

    /// Ends what is due, unless that can remove results, a dead item or the queue: the caller does that.
    pub(in crate::core::jobs::queue) fn end(
        &mut self,
        ready: &mut ReadyList,
        (tick, end): (u64, End),
        now: Now,
    ) {
        match end {
            End::Lease(id) => {
                self.change(ready, id, |record| record.error = record.error.after_lease());
                self.fail(ready, id, Wait::Not { claimed: true }, now);
            }
            End::Delay(id) => self.end_delay(ready, id),
            End::Debt => self.debt.pay(self.settings.max_per_period, tick),
            End::Slots => self.slots.end(tick),
            End::GroupSlots => self.end_group_slots(),
            End::EarlierEra => self.carry_over_oldest(now),
            End::KeptKey(kept) => drop(self.indexes.forget_key(kept)),
            End::Stop(_) | End::Result | End::Dead(_) => {}
            End::Idle => self.used_at = now.clock,
        }
    }

    /// The calendar's next time here, with its item.
    pub(in crate::core::jobs::queue) fn next_timer(&self) -> Option<(u64, u64, Timer)> {
        let wait = self.flows.as_ref().and_then(|flows| flows.timeouts.first());
        let wait = wait.filter(|((time, _), ())| *time < u64::MAX);
        let wait = wait.map(|((time, id), ())| (time, id, Timer::Wait));
        let delayed = Some(&self.indexes.delayed).filter(|it| !it.is_empty());
        let delay = delayed.and_then(|it| it.iter_from(&(BY_CALENDAR, 0)).next());
        let delay =
            delay.and_then(|((until, id), ())| Some((calendar_time(until)?, id, Timer::Due)));
        let other = delay.into_iter().chain(wait).min();
        let Some(of_options) = &self.indexes.of_options else { return other };
        let due = of_options.due_times.first().map(|((time, id), ())| (time, id, Timer::Due));
        let expiry = of_options.expiries.first().map(|((time, id), ())| (time, id, Timer::Expiry));
        due.into_iter().chain(expiry).chain(other).min()
    }

    /// That time has come. Gives the id of the item, if it has expired or woken.
    pub(in crate::core::jobs::queue) fn end_timer(
        &mut self,
        ready: &mut ReadyList,
        now: Now,
    ) -> Option<(u64, EventKind)> {
        let (_, id, timer) = self.next_timer()?;
        if timer == Timer::Wait {
            return self.time_out(ready, id).then_some((id, EventKind::Woken));
        }
        if timer == Timer::Due {
            self.end_delay(ready, id);
            return None;
        }
        self.change(ready, id, |record| record.details.get_or_insert_default().has_expired = true);
        // A leased item can still finish.
        let dies = self.records.leased(id).is_none();
        if dies {
            self.bury_expired(ready, id, now);
        }
        dies.then_some((id, EventKind::Expired))
    }
}

impl StoredQueue {
    /// When a `max_age` removes the next item, and its id.
    pub(in crate::core::jobs::queue) fn next_removal(&self) -> Option<(u64, u64)> {
        let own = self.work()?.indexes.of_options.as_ref().and_then(|it| it.removals.first());
        own.map(|(first, ())| first).into_iter().chain(self.removal_of_oldest()).min()
    }

    /// When the queue's `max_age` removes the item with the lowest id, and that id. Later items wait for it, so they need no index. An
    /// integer has no push time, and stays.
    pub(in crate::core::jobs::queue) fn removal_of_oldest(&self) -> Option<(u64, u64)> {
        let work = self.work().filter(|work| work.settings.max_age > 0)?;
        let plain_runs = self.ready().plain_runs();
        let id = plain_runs
            .first_id()
            .into_iter()
            .chain(work.records.first_id_after(work.pending.aged_through()))
            .min()?;
        let since =
            plain_runs.get(id).map_or_else(|| work.records.ages_from(id), |it| it.push_time())?;
        Some((since.saturating_add(u64::from(work.settings.max_age) * 1_000), id))
    }

    /// The first dead item that waits for its handler, or to move to the dead queue.
    pub(in crate::core::jobs::queue) fn first_letter(&self) -> Option<u64> {
        self.letter_from(0)
    }

    pub(in crate::core::jobs::queue) fn letter_from(&self, id: u64) -> Option<u64> {
        self.work()?.indexes.dead.waiting_from(id)
    }
}
