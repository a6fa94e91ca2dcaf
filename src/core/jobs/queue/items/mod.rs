//! One queue: its items, and where each of them stands.
//!
//! A plain item that was never handed out takes one place in a run, and is nowhere else. Any other has a record until it is
//! done, removed or deleted. So a queue of integers that the seven calls use has no records.
//!
//! ```text
//! StoredQueue
//!   ready_list        the line: the order of the ready items that have no group
//!     plain_runs      those of them that have no record, with their values
//!     tasks           how many jobs each task has
//!   work_state        only while workers use the queue: its settings, and all that follows
//!     record_table    the records, by id
//!       item_record   one item: its value, state, lease, attempts, error and details
//!     indexes         the records by what ends next, with those for options: groups, keys, kept_keys, dead
//!     flows           its children and waiting jobs, and their results; waits has how those wake
//!     slots           its rate, with burst; group_rate has that of its groups
//! ```
//!
//! The other files answer one question about a queue each: `order` which item is next, `deadlines` what ends next, `search`
//! where an item is, `key_holders` who has a key, `attempts` how many an item gets. `actions` has what operators do to one item.
//! `life` has what the life cycle does to one record, and `frozen` what that of release 0.6.0 did.
//! `invariants` says what holds between two operations.

mod actions;
mod attempts;
pub(super) mod burst;
pub(super) mod dead;
pub(super) mod deadlines;
pub(super) mod details;
pub(super) mod error;
pub(super) mod flows;
mod frozen;
mod group_rate;
pub(super) mod group_slots;
pub(super) mod groups;
pub(super) mod indexes;
mod invariants;
pub(super) mod item_record;
pub(super) mod kept_keys;
mod key_holders;
pub(super) mod keys;
pub(super) mod leases;
pub(super) mod life;
pub(super) mod order;
pub(super) mod plain_runs;
pub(super) mod rate_limit;
pub(super) mod ready_list;
pub(super) mod record_table;
mod results;
pub(super) mod scopes;
pub(super) mod search;
pub(super) mod slots;
pub(super) mod stall;
pub(super) mod tasks;
pub(super) mod value;
mod waits;
pub(super) mod work_state;

use std::borrow::Cow;
use std::sync::Arc;

use self::details::Details;
use self::error::Error;
use self::flows::Fate;
use self::groups::{Groups, Role};
use self::indexes::Position;
use self::item_record::{ItemRecord, ItemState, end_of, short};
use self::kept_keys::Kept;
use self::leases::Leases;
use self::rate_limit::Rate;
use self::ready_list::{NO_PLACE, ReadyList};
use self::tasks::Tasks;
use self::value::Value;
use self::work_state::{Payer, WorkState};
use crate::core::jobs::queue::bodies::Bodies;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::frozen::marks_no_versions;
use crate::core::jobs::queue::size::Size;
use crate::model::codec::{Malformed, Writer};
use crate::model::operation::options::Options as _;
use crate::model::operation::work::{Content, Item, Released, Settings, State, Texts};
use crate::model::operation::{Name, Timing};
use crate::model::types::{Level, Stub};

/// A run of at most so many contents is not worth its own memory.
const SHORT_RUN: u64 = 64;

/// Where in the order an operation is executed. Only the folders `frozen` look at the level.
#[derive(Clone, Copy, Debug)]
pub(in crate::core::jobs::queue) struct Now {
    pub(in crate::core::jobs::queue) clock: u64,
    pub(in crate::core::jobs::queue) level: Level,
    /// Whether this is a test server, in which a retry delay has no jitter.
    pub(in crate::core::jobs::queue) is_test: bool,
}

/// A queue.
#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) struct StoredQueue {
    pub(in crate::core::jobs::queue) name: Name,
    ready: ReadyList,
    /// Of the items without a record.
    size: Size,
    work: Option<Box<WorkState>>,
}

/// The terms of a hand-out.
pub(in crate::core::jobs::queue) struct Lease<'a> {
    pub(in crate::core::jobs::queue) number: u64,
    /// None for the queue's.
    pub(in crate::core::jobs::queue) seconds: Option<u32>,
    pub(in crate::core::jobs::queue) worker: Option<&'a Arc<str>>,
    /// See `ReceiveExtras::time`.
    pub(in crate::core::jobs::queue) time: u64,
}

impl StoredQueue {
    /// An empty queue whose first item has this id.
    pub(in crate::core::jobs::queue) fn new(name: Name, next_id: u64) -> Self {
        Self { name, ready: ReadyList::new(next_id, 0), size: Size::default(), work: None }
    }

    /// Appends an item. Gives its id, which is at least `least_id`.
    pub(in crate::core::jobs::queue) fn push(&mut self, value: Value, least_id: u64) -> u64 {
        self.size += value.size();
        self.ready.push(value, least_id)
    }

    /// As [`Self::push`]. An item with `options` gets a record, and can wait for the due time that comes with them. With
    /// `saves_runs`, so does a plain item that would begin a further run: that takes several times the memory of a row.
    pub(in crate::core::jobs::queue) fn push_content(
        &mut self,
        content: Content,
        options: Option<(Box<Details>, Option<u64>)>,
        (least_id, saves_runs): (u64, bool),
    ) -> u64 {
        let value = Value::Content(content);
        if options.is_none() && !(saves_runs && self.ready.would_begin_run(least_id)) {
            return self.push(value, least_id);
        }
        let (id, (details, due)) = (self.ready.new_id(least_id), options.unzip());
        let ready = ItemState::Ready { claimed: false };
        let mut record = ItemRecord::unleased(value, NO_PLACE, ready, details);
        match due.flatten() {
            Some(due) => record.state = ItemState::NotDue { due },
            None => record.place = record.first_place(id),
        }
        self.add_record(id, record);
        id
    }

    /// The removal of this item may have cut a run. Short runs beside it become rows, so that removals do not add memory.
    pub(in crate::core::jobs::queue) fn dissolve_runs_beside(&mut self, id: u64) {
        for beside in [id.saturating_sub(1), id.saturating_add(1)] {
            for id in
                self.ready.plain_runs().short_run_with(beside, SHORT_RUN).into_iter().flatten()
            {
                self.leave_run(id);
            }
        }
    }

    /// Appends a ready or delayed item that comes from another queue. Gives its id, which is at least `least_id`.
    pub(in crate::core::jobs::queue) fn push_record(
        &mut self,
        record: ItemRecord,
        least_id: u64,
    ) -> u64 {
        let id = self.ready.new_id(least_id);
        let place = match record.state {
            ItemState::Ready { .. } => record.first_place(id),
            ItemState::Delayed { .. } if record.group().is_some() && !record.error.is_hold() => {
                (id, 0)
            }
            _ => NO_PLACE,
        };
        self.add_record(id, ItemRecord { place, ..record });
        id
    }

    /// An item that stands in a run gets a record instead.
    fn leave_run(&mut self, id: u64) {
        let Some((place, value)) = self.ready.take_from_run(id) else { return };
        self.size -= value.size();
        self.add_record(
            id,
            ItemRecord::unleased(value, place, ItemState::Ready { claimed: false }, None),
        );
    }

    /// The ready items that have no group.
    pub(in crate::core::jobs::queue) fn ready(&self) -> &ReadyList {
        &self.ready
    }

    /// A job from a push or a move must enter these before it is appended. From then on, the queue keeps its count.
    pub(in crate::core::jobs::queue) fn tasks_mut(&mut self) -> &mut Tasks {
        &mut self.ready.tasks
    }

    /// What it has only while workers use it.
    pub(in crate::core::jobs::queue) fn work(&self) -> Option<&WorkState> {
        self.work.as_deref()
    }

    /// Changes the records, if there are any.
    pub(in crate::core::jobs::queue) fn with_work<T>(
        &mut self,
        change: impl FnOnce(&mut WorkState, &mut ReadyList) -> T,
    ) -> Option<T> {
        let changed = change(self.work.as_mut()?, &mut self.ready);
        self.tidy();
        Some(changed)
    }

    /// Its groups, if it has any.
    pub(in crate::core::jobs::queue) fn groups(&self) -> Option<&Groups> {
        self.work()?.indexes.groups()
    }

    /// What it counts for towards the limits, with all that it holds.
    pub(in crate::core::jobs::queue) fn size(&self) -> Size {
        let own = Size::of_queue(&self.name, self.ready.plain_runs().further_runs())
            + self.ready.tasks.size();
        let records = self.work().map(WorkState::size);
        self.size + own + Size::of_use(self.size, records) + records.unwrap_or_default()
    }

    /// Whether it has paid for settings.
    pub(in crate::core::jobs::queue) fn is_in_use(&self) -> bool {
        Size::of_use(self.size, self.work().map(WorkState::size)) != Size::default()
    }

    /// What it would take more with an item, besides that item.
    pub(in crate::core::jobs::queue) fn size_of_first(&self, has_options: bool) -> Size {
        let has_indexes = self.work().is_some_and(|work| work.indexes.of_options.is_some());
        let parts =
            [(self.is_in_use(), Size::IN_USE), (has_indexes || !has_options, Size::INDEXES)];
        parts.into_iter().filter(|(is_paid, _)| !is_paid).map(|(_, size)| size).sum()
    }

    /// What it is sure to take less once its last item is acked, besides that item.
    pub(in crate::core::jobs::queue) fn freed_by_last(&self) -> Size {
        let Some(WorkState { indexes, settings, group_rate, .. }) = self.work() else {
            return Size::default();
        };
        if settings.keeps_acked_keys()
            || group_rate.is_some()
            || indexes.keys().is_some_and(|it| !it.kept.is_empty())
        {
            return Size::default();
        }
        let is_plain = *settings == Settings::DEFAULT
            && self.texts().is_none()
            && self.flows().is_none_or(|it| it.results.is_empty());
        let parts = [(is_plain, Size::IN_USE), (indexes.of_options.is_some(), Size::INDEXES)];
        parts.into_iter().filter(|(goes, _)| *goes).map(|(_, size)| size).sum()
    }

    /// The stubs of its long bodies.
    pub(in crate::core::jobs::queue) fn stubs(&self) -> impl Iterator<Item = Stub> {
        self.work()
            .into_iter()
            .flat_map(|work| work.records.stubs())
            .chain(self.ready.plain_runs().stubs())
            .chain(self.flows().into_iter().flat_map(|flows| flows.results.stubs()))
    }

    pub(in crate::core::jobs::queue) fn settings(&self) -> &Settings {
        self.work.as_ref().map_or(&Settings::DEFAULT, |work| &work.settings)
    }

    /// Changes the settings, and the texts if there are new ones.
    pub(in crate::core::jobs::queue) fn set(
        &mut self,
        settings: Settings,
        texts: Option<Texts>,
        now: Now,
    ) {
        let work = self.work.get_or_insert_default();
        work.set(settings, now);
        texts.into_iter().for_each(|texts| work.set_texts(texts));
        self.tidy();
    }

    /// Its settings that are texts, if it has any.
    pub(in crate::core::jobs::queue) fn texts(&self) -> Option<&Arc<Texts>> {
        self.work()?.texts()
    }

    /// How many items are ready, leased, delayed and dead.
    pub(in crate::core::jobs::queue) fn counts(&self) -> [u64; 4] {
        let ready = self.ready.len();
        self.work().map_or([ready, 0, 0, 0], |WorkState { indexes, flows, .. }| {
            let waiting = flows.as_ref().map_or(0, |it| it.waiting.len() + it.blocked.len())
                + indexes.dead.returning().map_or(0, |it| it.len());
            let of_options = indexes.of_options.as_ref();
            let (grouped, not_due) =
                of_options.map_or((0, 0), |it| (it.groups.ready(), it.due_times.len()));
            let [leased, delayed] = [indexes.leased.len() as u64, indexes.delayed.len() + not_due];
            [ready + grouped, leased, delayed + waiting, indexes.dead.len()]
        })
    }

    /// How many of its items name this group.
    pub(in crate::core::jobs::queue) fn items_of_group(&self, name: &Arc<str>) -> u32 {
        let of_options = self.work().and_then(|work| work.indexes.of_options.as_ref());
        of_options.map_or(0, |of_options| of_options.groups.items_of(name))
    }

    /// What comes with the first item of a group, and goes with its last one. Slots that it holds outlast its items.
    pub(in crate::core::jobs::queue) fn size_of_group(&self, name: &Arc<str>) -> Size {
        let rated = self.work().filter(|it| it.rates_groups() && it.held_by(name).is_none());
        let slots = rated.map(|it| Size::of_slots(name) + Rate::size_of_group_burst(&it.settings));
        Size::of_group(name) + slots.unwrap_or_default()
    }

    /// Frees any item, result, kept key or group of a deleted queue. False if none is left.
    pub(in crate::core::jobs::queue) fn free_any(
        &mut self,
        leases: &mut Leases,
        bodies: &mut Bodies,
    ) -> bool {
        let with_record = self.work().and_then(|work| work.records.any_id());
        let id = with_record.or_else(|| self.ready.plain_runs().first_id());
        match id.and_then(|id| self.remove(id, leases)) {
            Some(value) => bodies.leave(value.stub()),
            None if self
                .work
                .as_mut()
                .and_then(|it| it.flows.as_mut())
                .is_some_and(|it| it.sweep(1) > 0) => {}
            None => {
                return self
                    .work
                    .as_mut()
                    .is_some_and(|work| work.indexes.forget_key(0) || work.free_oldest_group());
            }
        }
        // The deletion has told the parents.
        self.settle_flows(bodies, &mut |_, _, _| {});
        self.take_news();
        true
    }

    /// Hands out a ready item. The lease of its hand-out before no longer counts.
    pub(in crate::core::jobs::queue) fn hand_out(
        &mut self,
        id: u64,
        lease: &Lease<'_>,
        now: Now,
        leases: &mut Leases,
    ) -> Option<Item> {
        let (work, clock) = (self.work.get_or_insert_default(), now.clock);
        let seconds = lease.seconds.unwrap_or(work.settings.lease);
        let state = ItemState::Leased {
            until: end_of(clock, seconds),
            since: short(clock),
            is_outdated: false,
        };
        let Some((place, value)) = self.ready.take_from_run(id) else {
            let mut handed_out = None;
            work.change(&mut self.ready, id, |record| {
                leases.remove(std::mem::replace(&mut record.lease, lease.number));
                (record.state, record.seconds) = (state, seconds);
                record.note_hand_out(lease.time);
                record.attempts = record.attempts.saturating_add(1);
                record.set_worker(lease.worker.cloned());
                let payer = Payer::of(record);
                if matches!(payer, Payer::Exempt(_)) {
                    // Its retries keep this place, and they are not exempt.
                    record.place = (id, 0);
                }
                handed_out = Some((record.item(self.name.clone(), id, clock), payer));
            });
            let (item, payer) = handed_out?;
            work.serve(payer, Some(lease.number), now);
            return Some(item);
        };
        work.serve(Payer::Ungrouped, Some(lease.number), now);
        self.size -= value.size();
        self.ready.tasks.shift(id, &value, [Some(State::Ready), Some(State::Leased)]);
        let (error, details) = (Error::None, None);
        let mut record = ItemRecord {
            value,
            lease: lease.number,
            seconds,
            attempts: 1,
            place,
            state,
            error,
            details,
        };
        record.set_worker(lease.worker.cloned());
        record.set_first_time(lease.time);
        let item = record.item(self.name.clone(), id, clock);
        self.add_record(id, record).then_some(item)
    }

    /// Adds an item with a record. False if another item has its id or its place.
    pub(in crate::core::jobs::queue) fn add_record(&mut self, id: u64, record: ItemRecord) -> bool {
        self.work.get_or_insert_default().add(&mut self.ready, id, record)
    }

    /// By how much an ack would undo the push of its item.
    ///
    /// What the hand-out added is left out. Otherwise commits could fill the room that is kept for workers.
    pub(in crate::core::jobs::queue) fn freed_by_ack(&self, record: &ItemRecord) -> Size {
        let kept =
            record.scoped_key().filter(|_| self.keeping_of(record).is_some_and(|it| !it.is_window));
        let kept = kept.map(|key| key.kept_size(false)).unwrap_or_default();
        (self.freed_by_removal(record) + record.prepaid_size()).beyond(kept)
    }

    /// The same for the removal of an item.
    pub(in crate::core::jobs::queue) fn freed_by_removal(&self, record: &ItemRecord) -> Size {
        let group = record.group().filter(|name| self.items_of_group(name) == 1);
        record.pushed_size() + group.map(|name| self.size_of_group(name)).unwrap_or_default()
    }

    /// An item is done. Gives its record, unless the lease does not count any more, or a child is live. `note` sees it leave.
    pub(in crate::core::jobs::queue) fn ack(
        &mut self,
        (id, lease): (u64, u64),
        now: Now,
        leases: &mut Leases,
        note: impl FnOnce(&Self, &ItemRecord),
    ) -> Option<ItemRecord> {
        if !self.can_ack(id, lease) {
            return None;
        }
        self.keep_key(id, now);
        let record = self.remove_record(id, Fate::Done, leases)?;
        if self.can_have_dead() {
            self.work.iter_mut().for_each(|work| work.pending.extend(record.end_of_turn(id)));
        }
        // The name of a task leaves with its last job, so the event comes first.
        note(self, &record);
        self.ready.tasks.shift(id, &record.value, [Some(record.state()), None]);
        Some(record)
    }

    /// Whether any job that died here can still be retried.
    pub(in crate::core::jobs::queue) fn can_have_dead(&self) -> bool {
        self.work()
            .is_some_and(|it| it.indexes.dead.len() > 0 || it.indexes.dead.returning().is_some())
            || self.texts().is_some_and(|it| it.dead_queue.is_some())
    }

    /// A ready item is handed out and acked in one step.
    pub(in crate::core::jobs::queue) fn pop(
        &mut self,
        id: u64,
        now: Now,
        leases: &mut Leases,
    ) -> Option<Value> {
        self.work.iter_mut().for_each(|work| work.serve_unleased(id, now));
        self.keep_key(id, now);
        self.remove_as(id, Fate::Done, leases)
    }

    fn keep_key(&mut self, id: u64, now: Now) {
        if let Some(done) = self.keys().and_then(|_| self.record(id))
            && let Some(keeping) = self.keeping_of(&done).filter(|it| !it.is_window)
            && let Some(key) = done.scoped_key()
        {
            let replaces = done.replaces() && !marks_no_versions(now.level);
            self.keep(Kept { key, tick: keeping.tick(now.clock), id: 0, replaces });
        }
    }

    /// A lease starts again. False if it does not count any more, or has ended and another one cannot begin. That also
    /// needs the memory for it.
    pub(in crate::core::jobs::queue) fn renew(
        &mut self,
        id: u64,
        lease: u64,
        seconds: Option<u32>,
        Now { clock, level, .. }: Now,
        has_memory: bool,
    ) -> bool {
        let Some(record) = self.record(id).filter(|record| record.is_claimed_by(lease)) else {
            return false;
        };
        let (since, is_outdated) = match record.state {
            ItemState::Leased { since, is_outdated, .. } => (since, is_outdated),
            _ if has_memory && self.admits_late_renewal(id, &record) => (short(clock), false),
            _ => return false,
        };
        let seconds = seconds.unwrap_or(record.seconds);
        let state = ItemState::Leased { until: end_of(clock, seconds), since, is_outdated };
        self.with_work(|work, ready| {
            work.change(ready, id, |it| {
                if !matches!(it.state, ItemState::Leased { .. }) {
                    it.error.note_late_renewal();
                    it.error.simplify_frozen(level);
                }
                (it.state, it.seconds) = (state, seconds);
            })
        });
        true
    }

    /// A leased item is given back, and its error is kept if it takes `room` at most. False where the lease does not count
    /// any more.
    pub(in crate::core::jobs::queue) fn release(
        &mut self,
        (id, lease): (u64, u64),
        (as_what, timing): (Released, Option<Timing>),
        (error, room): (&str, u64),
        now: Now,
    ) -> bool {
        let claimed = self.claimed(id, lease);
        if let Some(work) = self.work.as_mut().filter(|_| claimed) {
            if as_what.is_failure() || !error.is_empty() {
                work.change(&mut self.ready, id, |record| {
                    let replaced = record.error.told_text().map_or(0, |text| text.len() as u64);
                    record.error = Error::told(error, room.saturating_add(replaced));
                });
            }
            work.release(&mut self.ready, id, (as_what, timing), now);
        }
        claimed
    }

    /// Takes an item away, wherever it stands. Gives what it held, if there is one.
    pub(in crate::core::jobs::queue) fn remove(
        &mut self,
        id: u64,
        leases: &mut Leases,
    ) -> Option<Value> {
        self.remove_as(id, Fate::Removed, leases)
    }

    /// The same. A child meets this `ending`.
    pub(in crate::core::jobs::queue) fn remove_as(
        &mut self,
        id: u64,
        ending: Fate,
        leases: &mut Leases,
    ) -> Option<Value> {
        if let Some(record) = self.remove_record(id, ending, leases) {
            self.ready.tasks.shift(id, &record.value, [Some(record.state()), None]);
            return Some(record.value);
        }
        let (_, value) = self.ready.take_from_run(id)?;
        self.size -= value.size();
        self.ready.tasks.shift(id, &value, [Some(State::Ready), None]);
        Some(value)
    }

    fn remove_record(&mut self, id: u64, ending: Fate, leases: &mut Leases) -> Option<ItemRecord> {
        let record = self.work.as_mut()?.take(&mut self.ready, id, ending)?;
        leases.remove(record.lease);
        self.tidy();
        Some(record)
    }

    /// The items, which are integers that were never handed out, get the ids from 1 on.
    pub(in crate::core::jobs::queue) fn renumber(&mut self) {
        self.ready.renumber();
    }

    /// A queue from a snapshot that workers use. Its items follow.
    pub(in crate::core::jobs::queue) fn restored(
        name: Name,
        ready: ReadyList,
        work: WorkState,
    ) -> Self {
        Self { name, ready, size: Size::default(), work: Some(Box::new(work)) }
    }

    /// Appends an item from a snapshot that was never handed out.
    ///
    /// # Errors
    /// Those of [`ReadyList::restore`].
    pub(in crate::core::jobs::queue) fn restore(
        &mut self,
        id: u64,
        value: Value,
    ) -> Result<(), Malformed> {
        self.size += value.size();
        self.ready.tasks.shift(id, &value, [None, Some(State::Ready)]);
        self.ready.restore(id, value)
    }

    /// As [`Self::add_record`], for an item from a snapshot whose group has this turn.
    pub(in crate::core::jobs::queue) fn restore_record(
        &mut self,
        id: u64,
        record: ItemRecord,
        turn: u64,
    ) -> bool {
        if let Some(name) = record.group().filter(|_| Position::of(&record).role() != Role::Idle) {
            let indexes = &mut self.work.get_or_insert_default().indexes;
            indexes.of_options.get_or_insert_default().groups.restore(name, turn);
        }
        self.ready.tasks.shift(id, &record.value, [None, Some(record.state())]);
        self.add_record(id, record)
    }

    /// Adds all of it; `with_ids`: also the items' ids.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest, with_ids: bool) {
        match &self.name {
            Name::Label(label) => digest.add(label.cast_unsigned()),
            Name::Text(text) => digest.add_bytes(text.as_bytes()),
        }
        self.ready.tasks.add_to(digest);
        digest.add(self.ready.plain_runs().len());
        let (mut next, mut is_plain) = (1, true);
        for (id, value) in self.ready.plain_runs().after(0) {
            is_plain &= id == next;
            next = id + 1;
            value.add_to(digest);
        }
        if !with_ids || is_plain && next == self.ready.next_id() && self.work.is_none() {
            return;
        }
        digest.add(self.ready.next_id());
        self.ready.plain_runs().after(0).for_each(|(id, _)| digest.add(id));
        let Some(work) = &self.work else {
            return;
        };
        let changes = work.settings.changes();
        if changes.needs_tags() {
            let mut bytes = Vec::new();
            changes.encode_tagged(&mut Writer::new(&mut bytes));
            digest.add_bytes(&bytes);
        } else {
            work.settings.untagged().into_iter().for_each(|word| digest.add(word));
        }
        digest.add(self.ready.joined());
        work.add_to(digest);
    }

    pub(in crate::core::jobs::queue) fn record(&self, id: u64) -> Option<Cow<'_, ItemRecord>> {
        self.work.as_ref()?.records.get(id)
    }

    pub(in crate::core::jobs::queue) fn can_ack(&self, id: u64, lease: u64) -> bool {
        self.record(id).is_some_and(|it| it.is_claimed_by(lease) && !it.has_live_children())
    }

    fn claimed(&self, id: u64, lease: u64) -> bool {
        self.record(id).is_some_and(|record| record.is_claimed_by(lease))
    }

    /// A queue that no worker uses any more takes no more than one that none ever used.
    fn tidy(&mut self) {
        if self.work.as_ref().is_some_and(|work| work.is_unused()) {
            self.work = None;
            self.ready.forget_places();
        }
    }
}
