//! What a queue has only while workers use it: its settings, its records, and the moves that these make.

use std::sync::Arc;

use super::Now;
use super::flows::{Fate, Flows, Standing};
use super::frozen::debt::Debt;
use super::group_slots::GroupRate;
use super::groups::Turns;
use super::indexes::{Indexes, Position};
use super::item_record::{BY_CALENDAR, ItemRecord, ItemState, calendar_time, end_of};
use super::life::news::{Pending, Watched};
use super::rate_limit::Rate;
use super::ready_list::{NO_PLACE, ReadyList, is_begun};
use super::record_table::RecordTable;
use super::slots::Slots;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::frozen::has_anonymous_slots;
use crate::core::jobs::queue::size::Size;
use crate::model::codec::Writer;
use crate::model::operation::Timing;
use crate::model::operation::work::{Released, Settings, Texts};

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct WorkState {
    pub(in crate::core::jobs::queue) settings: Settings,
    /// Never the default.
    texts: Option<Arc<Texts>>,
    /// By id. Change one only through [`Self::change`].
    pub(in crate::core::jobs::queue) records: RecordTable,
    pub(in crate::core::jobs::queue) indexes: Indexes,
    /// Only while it has jobs in flows, or results.
    pub(in crate::core::jobs::queue) flows: Option<Box<Flows>>,
    pub(in crate::core::jobs::queue) debt: Debt,
    pub(in crate::core::jobs::queue) slots: Slots,
    pub(in crate::core::jobs::queue) group_rate: Option<Box<GroupRate>>,
    /// The tick at which `keep_dead` was switched on; 0 while it is off.
    pub(in crate::core::jobs::queue) keeps_dead_since: u64,
    /// The tick at which a worker last used it, or its settings were changed; 0 without `max_idle`.
    pub(in crate::core::jobs::queue) used_at: u64,
    pub(in crate::core::jobs::queue) pending: Pending,
    size: Size,
    /// The part of its payload that dead items have, and those that wait for a handler.
    pub(in crate::core::jobs::queue) dead_payload: u64,
}

/// Who pays for a delivery. The queue does too, except for a notice.
pub(super) enum Payer {
    /// The jobs without a group, with their turn.
    Ungrouped,
    /// This group, with a slot of its rate.
    Group(Arc<str>),
    /// Nobody: it is the wake of a job in this group, with `exempt_wakes`.
    Exempt(Arc<str>),
    /// Only the jobs without a group, with their turn. If notices spent the rate, each expiry in a backlog would cause the next.
    Notice,
}

impl Payer {
    pub(super) fn of(record: &ItemRecord) -> Self {
        match record.group() {
            None if record.is_notice() => Self::Notice,
            None => Self::Ungrouped,
            Some(name) if is_begun(record.place) => Self::Exempt(Arc::clone(name)),
            Some(name) => Self::Group(Arc::clone(name)),
        }
    }
}

/// Whether the next attempt has to wait.
pub(in crate::core::jobs::queue) enum Wait {
    Until(u64),
    Not { claimed: bool },
}

impl WorkState {
    /// Those of a snapshot, before its items: with these settings, and what [`Self::counters`] gave.
    pub(in crate::core::jobs::queue) fn restored(settings: Settings, counters: [u64; 5]) -> Self {
        let [owed, at, keeps_dead_since, last, ungrouped] = counters;
        let mut work =
            Self { settings, debt: Debt { owed, at }, keeps_dead_since, ..Self::default() };
        if last > 0 {
            work.indexes.of_options.get_or_insert_default().groups.turns =
                Turns { last, ungrouped };
        }
        work
    }

    /// The numbers that follow from no record. All are 0 in a queue that release 0.2.0 could have.
    pub(in crate::core::jobs::queue) fn counters(&self) -> [u64; 5] {
        let turns = self.indexes.groups().map(|groups| groups.turns).unwrap_or_default();
        [self.debt.owed, self.debt.at, self.keeps_dead_since, turns.last, turns.ungrouped]
    }

    pub(in crate::core::jobs::queue) fn set(&mut self, settings: Settings, now: Now) {
        let (clock, group_rate) = (now.clock, Rate::of_group(&self.settings));
        if Rate::of_queue(&settings) != Rate::of_queue(&self.settings) {
            self.debt = Debt::default();
            self.slots.change_rate_of_queue(Rate::of_queue(&settings), now);
        }
        match (self.settings.keep_dead, settings.keep_dead) {
            (_, 0) => self.keeps_dead_since = 0,
            (0, _) => self.keeps_dead_since = clock,
            _ => {}
        }
        self.used_at = if settings.max_idle > 0 { clock } else { 0 };
        self.settings = settings;
        if Rate::of_group(&settings) != group_rate {
            self.begin_era(now);
        }
    }

    pub(in crate::core::jobs::queue) fn texts(&self) -> Option<&Arc<Texts>> {
        self.texts.as_ref()
    }

    pub(in crate::core::jobs::queue) fn set_texts(&mut self, texts: Texts) {
        self.size -= self.texts.as_deref().map(Size::of_texts).unwrap_or_default();
        self.size += Size::of_texts(&texts);
        self.texts = (texts != Texts::default()).then(|| Arc::new(texts));
    }

    /// What the texts, the records, their items, their groups and the kept keys count for.
    pub(in crate::core::jobs::queue) fn size(&self) -> Size {
        let mut size =
            self.size + Size::of_stores(!self.records.is_empty(), !self.indexes.leased.is_empty());
        if let Some(flows) = &self.flows {
            size += flows.size();
        }
        if let Some(of_options) = &self.indexes.of_options {
            size += Size::INDEXES + of_options.keys.kept.size() + of_options.groups.size();
        }
        size += match self.slots.burst.batches() {
            [] => Rate::size_of_burst(&self.settings),
            _ => Size::BURST,
        };
        if self.rates_groups() {
            size += self.size_of_group_rate();
        }
        size
    }

    /// The part of that for the records and their items.
    pub(super) fn size_of_records(&self) -> Size {
        self.size - self.texts.as_deref().map(Size::of_texts).unwrap_or_default()
    }

    /// The memory of the records that hand-outs made, without their items.
    pub(in crate::core::jobs::queue) fn handed_out_memory(&self) -> u64 {
        let with_options =
            self.indexes.of_options.as_ref().map_or(0, |of_options| of_options.items);
        Size::of_handed_out(self.records.len() - with_options)
    }

    /// Adds an item. False if another item has its id or its place.
    pub(in crate::core::jobs::queue) fn add(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        record: ItemRecord,
    ) -> bool {
        self.size += record.size();
        self.dead_payload += record.dead_payload();
        shift_flows(&mut self.flows, id, [None, Standing::of(&record)], Fate::Removed);
        let has_place =
            self.indexes.shift(ready, (id, &record), [None, Some(Position::of(&record))]);
        self.records.put(id, record) && has_place
    }

    /// Takes an item away. A child meets this `ending`.
    pub(in crate::core::jobs::queue) fn take(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        ending: Fate,
    ) -> Option<ItemRecord> {
        let record = self.records.take(id)?;
        self.size -= record.size();
        self.dead_payload -= record.dead_payload();
        shift_flows(&mut self.flows, id, [Standing::of(&record), None], ending);
        let position = Position::of(&record);
        self.indexes.shift(ready, (id, &record), [Some(position), None]);
        let before = Watched::of(&record, position);
        before.report_removal(&record, ending, &self.indexes, &mut self.pending);
        Some(record)
    }

    /// Changes a record, and its size and indexes with it.
    pub(in crate::core::jobs::queue) fn change(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        change: impl FnOnce(&mut ItemRecord),
    ) {
        let mut change = Some(change);
        self.change_by(ready, id, &mut |record| {
            change.take().into_iter().for_each(|it| it(record))
        });
    }

    /// Not generic, so that the tables' code behind it is compiled once.
    fn change_by(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        change: &mut dyn FnMut(&mut ItemRecord),
    ) {
        self.records.change(id, |record| {
            let (before, size) = (Position::of(record), record.changing_size());
            let (state, standing) = (record.state(), Standing::of(record));
            let watched = Watched::of(record, before);
            self.dead_payload -= record.dead_payload();
            change(record);
            self.dead_payload += record.dead_payload();
            // Each way into the line passes here, so none lets a parent run early.
            if matches!(record.state, ItemState::Ready { .. }) && record.must_wait() {
                (record.state, record.place) = (ItemState::Waiting, NO_PLACE);
            }
            shift_flows(&mut self.flows, id, [standing, Standing::of(record)], Fate::Removed);
            ready.tasks.shift(id, &record.value, [Some(state), Some(record.state())]);
            self.size = self.size - size + record.changing_size();
            let after = Position::of(record);
            self.indexes.shift(ready, (id, record), [Some(before), Some(after)]);
            watched.report_change((id, record), after, &self.indexes, &mut self.pending);
        });
    }

    /// Drops the notes of the item that failed longest ago.
    pub(in crate::core::jobs::queue) fn drop_oldest_notes(&mut self, ready: &mut ReadyList) {
        let Some((_, id)) = self.indexes.noted.first() else { return };
        self.change(ready, id, |record| {
            record.error = record.error.without_text();
            record.set_worker(None);
            record.set_first_time(0);
        });
    }

    /// Moves an item to where it stands now.
    pub(in crate::core::jobs::queue) fn put(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        state: ItemState,
    ) {
        self.change(ready, id, |record| record.state = state);
    }

    /// The item joins the end of its line.
    pub(in crate::core::jobs::queue) fn join(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        claimed: bool,
    ) {
        let place = ready.place_at_end();
        self.change(ready, id, |record| {
            (record.state, record.place) = (ItemState::Ready { claimed }, place);
            record.error.end_hold();
        });
    }

    /// A delayed item gets ready: in its old place if it has kept that, or else at the end. A retried one joins the end.
    pub(in crate::core::jobs::queue) fn end_delay(&mut self, ready: &mut ReadyList, id: u64) {
        match self.records.get(id).is_some_and(|it| it.place == NO_PLACE || it.is_behind_stop()) {
            true => self.join(ready, id, false),
            false => self.change(ready, id, |record| {
                record.state = ItemState::Ready { claimed: false };
                record.error.end_hold();
            }),
        }
    }

    /// How many hand-outs the rate allows now. Without a debt and without held slots, both rules allow the same.
    pub(in crate::core::jobs::queue) fn allowed_by_rate(&self) -> u64 {
        let by_slots = self.slots.allowance(Rate::of_queue(&self.settings));
        match self.debt.owed {
            0 => by_slots,
            _ => by_slots.min(self.debt.allowance(self.settings.max_per_period)),
        }
    }

    /// An item is served: it takes its share of the rate, and its turn. A group has taken that with the lease.
    pub(super) fn serve(&mut self, payer: Payer, lease: Option<u64>, now: Now) {
        let lease = lease.filter(|_| !has_anonymous_slots(now.level));
        if !matches!(payer, Payer::Notice)
            && !self.debt.serve_frozen(self.settings.max_per_period, now)
        {
            self.slots.take(Rate::of_queue(&self.settings), now.clock, lease);
        }
        match payer {
            Payer::Group(name) => self.take_group_slot(name, now, lease),
            Payer::Exempt(name) => self.pass_group_slots(&name),
            Payer::Ungrouped | Payer::Notice => {
                self.indexes.of_options.iter_mut().for_each(|it| it.groups.serve(None))
            }
        }
    }

    /// The same for an item that gets no lease.
    pub(in crate::core::jobs::queue) fn serve_unleased(&mut self, id: u64, now: Now) {
        let group = self.indexes.groups().and_then(|_| self.records.group_of(id));
        if let Some((of_options, name)) = self.indexes.of_options.as_mut().zip(group.as_ref()) {
            of_options.groups.serve(Some(name));
        }
        let payer = group.and_then(|_| self.records.get(id)).map(|record| Payer::of(&record));
        self.serve(payer.unwrap_or(Payer::Ungrouped), None, now);
    }

    /// A worker gives an item back.
    pub(in crate::core::jobs::queue) fn release(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        (as_what, timing): (Released, Option<Timing>),
        now: Now,
    ) {
        let clock = now.clock;
        let after = |delay| {
            Wait::Until(
                timing.map_or_else(|| end_of(clock, delay), |it| BY_CALENDAR + it.end(delay)),
            )
        };
        let Some(record) = self.records.get(id) else { return };
        let (delay, keeps_place) = match as_what {
            Released::Dead => return self.bury(ready, id, now),
            Released::Failed(Some(0)) => {
                return self.fail(ready, id, Wait::Not { claimed: false }, now);
            }
            Released::Failed(delay) => {
                let delay = delay.unwrap_or_else(|| retry_delay(&self.settings, &record, now));
                return self.fail(ready, id, after(delay), now);
            }
            // Most slots of a burst are not given back. At the front, jobs that no worker can run would take them all.
            Released::NotBegun(delay @ 1..) if Rate::of_queue(&self.settings).has_burst() => {
                (delay, record.group().is_some())
            }
            Released::Untried(delay) | Released::NotBegun(delay) => (delay, true),
            Released::Snoozed(delay) => (delay, record.group().is_some()),
        };
        let (has_expired, group, lease) =
            (record.has_expired(), record.group().cloned(), record.lease);
        // A wait has ended the group's order. The job can now wait a day for other code, and must not hold up the group.
        let leaves_order = matches!(as_what, Released::Untried(1..))
            && group.is_some()
            && record.saved().is_some_and(|saved| saved.has_waited);
        let keeps_place = keeps_place && !leaves_order;
        if matches!(as_what, Released::NotBegun(_)) && !record.is_notice() {
            // No snapshot has the tick of a hand-out. So this also holds just after a renewal.
            let fresh = end_of(clock, record.seconds);
            let is_recent =
                matches!(record.state, ItemState::Leased { until, .. } if until == fresh);
            if delay > 0 && is_recent {
                self.slots.give_back_whole(clock, lease);
            }
            self.give_back_slots(group, lease);
        }
        self.change(ready, id, |record| record.attempts = record.attempts.saturating_sub(1));
        match delay {
            _ if has_expired => self.bury_expired(ready, id, now),
            0 => self.put_back(ready, id, Wait::Not { claimed: false }, keeps_place, now),
            _ => self.put_back(ready, id, after(delay), keeps_place, now),
        }
    }

    /// An attempt has failed: the item is dead after its last one, waits, or is ready. Only in a group does it keep its place.
    pub(in crate::core::jobs::queue) fn fail(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        wait: Wait,
        now: Now,
    ) {
        let Some(record) = self.records.get(id) else { return };
        let (most, keeps_place) = (self.most_attempts(ready, id), record.group().is_some());
        if record.has_expired() {
            self.bury_expired(ready, id, now);
        } else if most > 0 && record.attempts >= most {
            self.bury(ready, id, now);
        } else {
            self.put_back(ready, id, wait, keeps_place, now);
        }
    }

    /// An item waits for its next attempt: in its old place, or at the end of its line.
    fn put_back(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        wait: Wait,
        keeps_place: bool,
        now: Now,
    ) {
        match wait {
            // It could never run again. Until its expiry it would only hold up its group, and swallow sends with its key.
            Wait::Until(until) if self.expires_by(id, until) => {
                self.change(ready, id, |it| it.details.get_or_insert_default().has_expired = true);
                self.bury_expired(ready, id, now);
            }
            Wait::Until(until) => self.change(ready, id, |record| {
                record.state = ItemState::Delayed { until };
                record.place = if keeps_place { record.place } else { NO_PLACE };
            }),
            Wait::Not { claimed } if keeps_place => {
                self.put(ready, id, ItemState::Ready { claimed })
            }
            Wait::Not { claimed } => self.join(ready, id, claimed),
        }
    }

    /// Whether an item's time to live ends before a delay that the calendar ends. Those exist from level 5 on.
    fn expires_by(&self, id: u64, until: u64) -> bool {
        let expiry = || self.records.get(id)?.details.as_ref()?.expires;
        calendar_time(until).is_some_and(|end| expiry().is_some_and(|it| it <= end))
    }

    pub(in crate::core::jobs::queue) fn bury_expired(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        now: Now,
    ) {
        self.change(ready, id, |record| record.error = record.error.after_expiry());
        self.bury(ready, id, now);
    }

    pub(in crate::core::jobs::queue) fn is_unused(&self) -> bool {
        self.records.is_empty()
            && self.indexes.of_options.is_none()
            && self.settings == Settings::DEFAULT
            && self.group_rate.is_none()
            && self.texts.is_none()
            && self.flows.is_none()
    }

    /// Adds all but the settings.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        for (id, record) in self.records.iter() {
            digest.add(id);
            record.add_to(digest);
        }
        if self.counters() != [0; 5] {
            self.counters().into_iter().for_each(|word| digest.add(word));
        }
        if self.pending.aged_through() > 0 {
            digest.add(self.pending.aged_through());
        }
        if self.settings.max_idle > 0 {
            digest.add(self.used_at);
        }
        self.slots.numbers().for_each(|word| digest.add(word));
        if let Some(of_options) = &self.indexes.of_options {
            of_options.groups.add_to(digest);
            of_options.keys.kept.add_to(digest);
        }
        self.flows.iter().for_each(|flows| flows.results.add_to(digest));
        self.add_group_rate_to(digest);
        if let Some(texts) = &self.texts {
            let mut bytes = Vec::new();
            texts.encode(&mut Writer::new(&mut bytes));
            digest.add_bytes(&bytes);
        }
    }
}

#[inline]
fn shift_flows(
    flows: &mut Option<Box<Flows>>,
    id: u64,
    standings: [Option<Standing>; 2],
    ending: Fate,
) {
    if standings[0] != standings[1] {
        flows.get_or_insert_default().shift(id, standings, ending);
    }
}

/// How many seconds an item waits after a failed attempt, unless its worker says so.
fn retry_delay(settings: &Settings, record: &ItemRecord, now: Now) -> u32 {
    let doubled =
        settings.retry_delay.saturating_mul(1 << record.attempts.saturating_sub(1).min(30));
    // A long first delay is meant as it is, also if the maximum was left at its default.
    let delay = doubled.min(settings.max_retry_delay).max(settings.retry_delay);
    if !settings.retry_jitter || now.is_test {
        return delay;
    }
    let mut hash = Digest::new();
    hash.add(record.lease);
    delay + u32::try_from(hash.finish() % u64::from(delay.div_ceil(2) + 1)).unwrap_or(0)
}
