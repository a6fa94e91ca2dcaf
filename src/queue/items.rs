//! One queue: its items, and where each of them stands.
//!
//! Items that were never handed out stand in the line by their ids, and are nowhere else. Any other has a record until it is
//! done, removed or deleted. So a queue of integers that the seven calls use has no records.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::digest::Digest;
use super::fresh::Value;
use super::line::{Line, NO_PLACE};
use super::records::{Error, Record, Records, Stand, Wait, end_of, short};
use super::size::{FIRST_RECORD, RECORD, Size};
use crate::codec::{Malformed, Writer};
use crate::operation::options::Options as _;
use crate::operation::work::limits::{LONGEST_DEFAULT_DELAY, MAX_TOUCHED};
use crate::operation::work::{Item, Released, Settings, State};
use crate::operation::{Name, QueueId};
use crate::types::Stub;

/// The queue and the item of each hand-out that was the last of its item.
pub(super) type Leases = BTreeMap<u64, (QueueId, u64)>;

/// A queue.
#[derive(Debug)]
pub(super) struct StoredQueue {
    pub(super) name: Name,
    line: Line,
    size: Size,
    work: Option<Box<Records>>,
}

impl StoredQueue {
    /// An empty queue whose first item has this id.
    pub(super) fn new(name: Name, next_id: u64) -> Self {
        Self { name, line: Line::new(next_id, 0), size: Size::default(), work: None }
    }

    /// Appends an item. Gives its id, which is at least `least_id`.
    pub(super) fn push(&mut self, value: Value, least_id: u64) -> u64 {
        self.size += value.size();
        self.line.push(value, least_id)
    }

    /// The ready items.
    pub(super) fn line(&self) -> &Line {
        &self.line
    }

    /// What it has only while workers use it.
    pub(super) fn records(&self) -> Option<&Records> {
        self.work.as_deref()
    }

    /// What all its items count for towards the limits.
    pub(super) fn size(&self) -> Size {
        let memory = if self.record_count() > 0 { FIRST_RECORD } else { 0 };
        self.size + Size { prepaid: 0, memory }
    }

    /// What its records take of that memory, without their items.
    pub(super) fn records_memory(&self) -> u64 {
        self.record_count() * RECORD + self.size().memory - self.size.memory
    }

    fn record_count(&self) -> u64 {
        self.records().map_or(0, |work| work.records.len() as u64)
    }

    /// The stubs of its long bodies.
    pub(super) fn stubs(&self) -> impl Iterator<Item = Stub> {
        let records = self.records().into_iter().flat_map(|work| work.records.values());
        records.filter_map(|record| record.value.stub()).chain(self.line.fresh().stubs())
    }

    pub(super) fn settings(&self) -> Settings {
        self.work.as_ref().map_or_else(Settings::default, |work| work.settings)
    }

    /// Changes the settings.
    pub(super) fn set(&mut self, settings: Settings) {
        self.work.get_or_insert_default().settings = settings;
        self.tidy();
    }

    /// How many items are ready, leased, delayed and dead.
    pub(super) fn counts(&self) -> [u64; 4] {
        let ready = self.line.len();
        self.work.as_ref().map_or([ready, 0, 0, 0], |work| {
            let [leased, delayed] = [&work.leased, &work.delayed].map(|set| set.len() as u64);
            [ready, leased, delayed, work.dead.len() as u64]
        })
    }

    /// How many items can be handed out now.
    pub(super) fn available(&self) -> u64 {
        if self.settings().paused { 0 } else { self.line.len() }
    }

    /// The id of the line's first item, and what it holds.
    pub(super) fn first(&self) -> Option<(u64, Value)> {
        let id = self.line.first()?;
        let value = self.line.fresh().get(id).or_else(|| Some(self.record(id)?.value.clone()))?;
        Some((id, value))
    }

    /// The same for the first item that was handed out before.
    pub(super) fn first_returned(&self) -> Option<(u64, Value)> {
        let id = self.line.first_returned()?;
        Some((id, self.record(id)?.value.clone()))
    }

    /// What a ready item counts for once it is handed out, besides what it counts for now.
    pub(super) fn needs(&self, id: u64, value: &Value) -> Size {
        if self.record(id).is_none() { Record::overhead(value) } else { Size::default() }
    }

    /// Takes any item of a deleted queue, whichever is the least work. None if none is left.
    pub(super) fn free_any(&mut self, leases: &mut Leases) -> Option<Value> {
        if let Some((_, record)) = self.work.as_mut().and_then(|work| work.records.pop_first()) {
            leases.remove(&record.lease);
            return Some(record.value);
        }
        self.line.take_fresh(self.line.fresh().first_id()?).map(|(_, value)| value)
    }

    /// Hands out a ready item. The lease of its hand-out before no longer counts.
    pub(super) fn hand_out(
        &mut self,
        (id, lease): (u64, u64),
        seconds: Option<u32>,
        clock: u64,
        leases: &mut Leases,
    ) -> Option<Item> {
        let seconds = seconds.unwrap_or_else(|| self.settings().lease);
        let until = end_of(clock, seconds);
        let stand = Stand::Leased { until, since: short(clock) };
        let Some((place, value)) = self.line.take_fresh(id) else {
            let work = self.work.as_mut()?;
            work.put(&mut self.line, id, stand);
            let record = work.records.get_mut(&id)?;
            leases.remove(&std::mem::replace(&mut record.lease, lease));
            record.seconds = seconds;
            record.attempts = record.attempts.saturating_add(1);
            return Some(record.item(self.name.clone(), id, clock));
        };
        self.size -= value.size();
        let record =
            Record { value, lease, seconds, attempts: 1, place, stand, error: Error::None };
        let item = record.item(self.name.clone(), id, clock);
        self.add_record(id, record).then_some(item)
    }

    /// Adds an item with a record. False if another item has its id or its place.
    pub(super) fn add_record(&mut self, id: u64, record: Record) -> bool {
        self.size += record.size();
        let work = self.work.get_or_insert_default();
        work.records.insert(id, record).is_none() && work.enter(&mut self.line, id)
    }

    /// An item is done. Gives what it held, unless the lease does not count any more.
    pub(super) fn ack(&mut self, id: u64, lease: u64, leases: &mut Leases) -> Option<Value> {
        if self.claimed(id, lease) { self.remove(id, leases) } else { None }
    }

    /// A lease starts again. False where it does not count any more.
    pub(super) fn renew(&mut self, id: u64, lease: u64, seconds: Option<u32>, clock: u64) -> bool {
        let claimed = self.claimed(id, lease);
        if let Some(work) = self.work.as_mut().filter(|_| claimed)
            && let Some(record) = work.records.get_mut(&id)
        {
            record.seconds = seconds.unwrap_or(record.seconds);
            let until = end_of(clock, record.seconds);
            let since = match record.stand {
                Stand::Leased { since, .. } => since,
                _ => short(clock),
            };
            work.put(&mut self.line, id, Stand::Leased { until, since });
        }
        claimed
    }

    /// A leased item is given back, and its error is kept if it takes `room` at most. False where the lease does not count
    /// any more.
    pub(super) fn release(
        &mut self,
        (id, lease): (u64, u64),
        as_what: Released,
        (error, room): (&str, u64),
        clock: u64,
    ) -> bool {
        let claimed = self.claimed(id, lease);
        let Some(work) = self.work.as_mut().filter(|_| claimed) else {
            return false;
        };
        let Some(record) = work.records.get_mut(&id) else {
            return false;
        };
        if !matches!(as_what, Released::Untried(_)) || !error.is_empty() {
            let before = record.error.size();
            record.error = Error::told(error, room + before.memory);
            self.size = self.size - before + record.error.size();
        }
        match as_what {
            Released::Untried(0) => {
                record.attempts = record.attempts.saturating_sub(1);
                work.put(&mut self.line, id, Stand::Ready { claimed: false });
            }
            Released::Untried(delay) => {
                record.attempts = record.attempts.saturating_sub(1);
                work.put(&mut self.line, id, Stand::Delayed { until: end_of(clock, delay) });
            }
            Released::Dead => work.put(&mut self.line, id, Stand::Dead),
            Released::Failed(Some(0)) => {
                work.fail(&mut self.line, id, Wait::Not { claimed: false })
            }
            Released::Failed(delay) => {
                let doubled = 1 << record.attempts.saturating_sub(1).min(30);
                let delay = delay.unwrap_or_else(|| LONGEST_DEFAULT_DELAY.min(doubled));
                work.fail(&mut self.line, id, Wait::Until(end_of(clock, delay)));
            }
        }
        true
    }

    /// When the next lease or delay ends.
    pub(super) fn next_due(&self) -> Option<u64> {
        let work = self.work.as_ref()?;
        let firsts = [&work.leased, &work.delayed].map(|set| set.first().map(|(until, _)| *until));
        firsts.into_iter().flatten().min()
    }

    /// Ends the lease or delay that ends next.
    pub(super) fn end_next(&mut self) {
        let Some(work) = &mut self.work else {
            return;
        };
        let (leased, delayed) = (work.leased.first().copied(), work.delayed.first().copied());
        match (leased, delayed) {
            (Some((until, id)), other) if other.is_none_or(|(other, _)| until <= other) => {
                if let Some(record) = work.records.get_mut(&id) {
                    self.size -= record.error.size();
                    record.error = Error::LeaseEnded;
                }
                work.fail(&mut self.line, id, Wait::Not { claimed: true });
            }
            (_, Some((_, id))) => {
                let place = work.records.get(&id).map(|record| record.place);
                if place == Some(NO_PLACE) {
                    work.join(&mut self.line, id, false);
                } else {
                    work.put(&mut self.line, id, Stand::Ready { claimed: false });
                }
            }
            _ => {}
        }
    }

    /// Takes an item away, wherever it stands. Gives what it held, if there is one.
    pub(super) fn remove(&mut self, id: u64, leases: &mut Leases) -> Option<Value> {
        if let Some(record) = self.work.as_mut().and_then(|work| work.take(&mut self.line, id)) {
            self.size -= record.size();
            leases.remove(&record.lease);
            self.tidy();
            return Some(record.value);
        }
        let (_, value) = self.line.take_fresh(id)?;
        self.size -= value.size();
        Some(value)
    }

    /// A dead item gets ready, and its attempts count from 0 again. False where it is not dead.
    pub(super) fn retry(&mut self, id: u64) -> bool {
        let Some(work) = self.work.as_mut().filter(|work| work.dead.contains(&id)) else {
            return false;
        };
        if let Some(record) = work.records.get_mut(&id) {
            record.attempts = 0;
        }
        work.join(&mut self.line, id, false);
        true
    }

    /// The ids of the first items in a state: of ready ones those that stand first in the line, of leased and delayed ones
    /// those that are due first, of dead ones the lowest.
    pub(super) fn first_in(&self, state: State) -> Vec<u64> {
        let work = self.work.as_ref();
        let of = |set: &BTreeSet<(u64, u64)>| {
            set.iter().map(|(_, id)| *id).take(MAX_TOUCHED).collect::<Vec<_>>()
        };
        match state {
            State::Ready => self.line.ids().take(MAX_TOUCHED).collect(),
            State::Leased => work.map(|work| of(&work.leased)).unwrap_or_default(),
            State::Delayed => work.map(|work| of(&work.delayed)).unwrap_or_default(),
            State::Dead => work
                .map(|work| work.dead.iter().copied().take(MAX_TOUCHED).collect())
                .unwrap_or_default(),
        }
    }

    /// The ids above `after` of items in a state, or in any, as far as one operation looks; and whether that was to the end.
    pub(super) fn ids_after(&self, after: u64, state: Option<State>) -> (Vec<u64>, Option<u64>) {
        let from = after.saturating_add(1);
        let work = self.work.as_ref();
        let records = work.into_iter().flat_map(|work| work.records.range(from..));
        let records = records.map(|(id, record)| (*id, record.state()));
        let fresh = self.line.fresh().after(after).map(|(id, _)| (id, State::Ready));
        let mut seen: Vec<(u64, State)> = match state {
            // There may be many others before the next dead one.
            Some(State::Dead) => {
                let dead = work.into_iter().flat_map(|work| work.dead.range(from..));
                dead.map(|id| (*id, State::Dead)).take(MAX_TOUCHED + 1).collect()
            }
            Some(State::Leased | State::Delayed) => records.take(MAX_TOUCHED + 1).collect(),
            Some(State::Ready) | None => {
                let records = records.take(MAX_TOUCHED + 1);
                let mut both: Vec<_> = records.chain(fresh.take(MAX_TOUCHED + 1)).collect();
                both.sort_unstable_by_key(|(id, _)| *id);
                both
            }
        };
        let is_more = seen.len() > MAX_TOUCHED;
        seen.truncate(MAX_TOUCHED);
        let looked_through = seen.last().map(|(id, _)| *id).filter(|_| is_more);
        seen.retain(|(_, its)| state.is_none_or(|state| state == *its));
        (seen.into_iter().map(|(id, _)| id).collect(), looked_through)
    }

    /// An item as callers see it.
    pub(super) fn item(&self, id: u64, clock: u64) -> Option<Item> {
        let queue = self.name.clone();
        let Some(record) = self.record(id) else {
            let content = self.line.fresh().get(id)?.content();
            let (lease, attempts, last_error, state) = (0, 0, None, State::Ready);
            return Some(Item {
                queue,
                id,
                lease,
                content,
                attempts,
                last_error,
                state,
                time_left: Duration::ZERO,
            });
        };
        Some(record.item(queue, id, clock))
    }

    /// The items, which are integers that were never handed out, get the ids from 1 on.
    pub(super) fn renumber(&mut self) {
        self.line.renumber();
    }

    /// A queue from a snapshot that workers use. Its items follow.
    pub(super) fn restored(name: Name, line: Line, settings: Settings) -> Self {
        Self {
            name,
            line,
            size: Size::default(),
            work: Some(Box::new(Records { settings, ..Records::default() })),
        }
    }

    /// Appends an item from a snapshot that was never handed out.
    ///
    /// # Errors
    /// Those of [`Line::restore`].
    pub(super) fn restore(&mut self, id: u64, value: Value) -> Result<(), Malformed> {
        self.size += value.size();
        self.line.restore(id, value)
    }

    /// Adds all of it; `with_ids`: also the items' ids.
    pub(super) fn add_to(&self, digest: &mut Digest, with_ids: bool) {
        match &self.name {
            Name::Label(label) => digest.add(label.cast_unsigned()),
            Name::Text(text) => digest.add_bytes(text.as_bytes()),
        }
        digest.add(self.line.fresh().len());
        let (mut next, mut is_plain) = (1, true);
        for (id, value) in self.line.fresh().after(0) {
            is_plain &= id == next;
            next = id + 1;
            value.add_to(digest);
        }
        if !with_ids || is_plain && next == self.line.next_id() && self.work.is_none() {
            return;
        }
        digest.add(self.line.next_id());
        self.line.fresh().after(0).for_each(|(id, _)| digest.add(id));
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
        digest.add(self.line.joined());
        for (id, record) in &work.records {
            digest.add(*id);
            record.add_to(digest);
        }
    }

    fn record(&self, id: u64) -> Option<&Record> {
        self.work.as_ref()?.records.get(&id)
    }

    fn claimed(&self, id: u64, lease: u64) -> bool {
        self.record(id).is_some_and(|record| record.is_claimed_by(lease))
    }

    /// A queue that no worker uses any more takes no more than one that none ever used.
    fn tidy(&mut self) {
        if self.work.as_ref().is_some_and(|work| work.is_unused()) {
            self.work = None;
            self.line.forget_places();
        }
    }
}
