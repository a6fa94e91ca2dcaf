//! One queue: its items, and where each of them stands.
//!
//! Items that were never handed out stand in the line by their ids, and are nowhere else. Any other has a record until it is
//! done, removed or deleted. So a queue of integers that the seven calls use has no records.

use std::collections::BTreeSet;
use std::time::Duration;

use super::digest::Digest;
use super::fresh::{Fresh, ITEM_BYTES, Value};
use super::records::{Error, NO_PLACE, Record, Records, Stand, Wait, end_of};
use crate::operation::Name;
use crate::operation::work::limits::{LONGEST_DEFAULT_DELAY, MAX_TOUCHED};
use crate::operation::work::{Item, Released, Settings, State};

/// A queue.
#[derive(Debug)]
pub(super) struct StoredQueue {
    pub(super) name: Name,
    /// Ids below this one were given out.
    pub(super) next_id: u64,
    pub(super) fresh: Fresh,
    /// What all its items count for towards [`super::Limits::bytes`].
    pub(super) bytes: u64,
    pub(super) work: Option<Box<Records>>,
    /// When the next lease or delay ends, as far as [`super::Queues`] has written it down.
    pub(super) noted_due: Option<u64>,
}

/// An item that has left its queue: the lease of its last hand-out, if there was one.
pub(super) struct Gone {
    pub(super) lease: Option<u64>,
}

impl StoredQueue {
    /// An empty queue whose first item has this id.
    pub(super) fn new(name: Name, next_id: u64) -> Self {
        Self { name, next_id, fresh: Fresh::default(), bytes: 0, work: None, noted_due: None }
    }

    /// Appends an item; gives its id.
    pub(super) fn push(&mut self, value: Value) -> u64 {
        let id = self.next_id;
        self.next_id += 1;
        self.bytes += value.bytes();
        self.fresh.push(id, value);
        id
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
        let fresh = self.fresh.len();
        self.work.as_ref().map_or([fresh, 0, 0, 0], |work| {
            let ready = fresh + work.line.len() as u64;
            let [leased, delayed] = [&work.leased, &work.delayed].map(|set| set.len() as u64);
            [ready, leased, delayed, work.dead.len() as u64]
        })
    }

    /// How many items can be handed out now.
    pub(super) fn available(&self) -> u64 {
        let [ready, ..] = self.counts();
        if self.settings().paused { 0 } else { ready }
    }

    /// The record of the line's first item; none where that was never handed out, or there is none.
    fn first_record(&self) -> Option<u64> {
        let (place, id) = self.work.as_ref()?.line.first_key_value()?;
        self.fresh.first_id().is_none_or(|fresh| *place < (fresh, 0)).then_some(*id)
    }

    /// What the line's first item holds.
    pub(super) fn first(&self) -> Option<Value> {
        match self.first_record() {
            Some(id) => Some(self.work.as_ref()?.records.get(&id)?.value.clone()),
            None => self.fresh.first(),
        }
    }

    /// What the line's first item counts for once it is handed out, besides what it counts for now.
    pub(super) fn first_needs(&self) -> u64 {
        match self.first_record() {
            None if self.fresh.starts_with_integer() => ITEM_BYTES,
            _ => 0,
        }
    }

    /// Takes the line's first item.
    pub(super) fn pop(&mut self) -> Option<Gone> {
        match self.first_record() {
            Some(id) => self.remove(id),
            None => {
                let (_, value) = self.fresh.pop_front()?;
                self.bytes -= value.bytes();
                Some(Gone { lease: None })
            }
        }
    }

    /// Takes any item, whichever is the least work.
    pub(super) fn pop_any(&mut self) -> Option<Gone> {
        let record = self.work.as_mut().and_then(|work| work.records.pop_first());
        record
            .map(|(_, record)| Gone { lease: Some(record.lease) })
            .or_else(|| self.fresh.pop_front().map(|_| Gone { lease: None }))
    }

    /// Hands out the line's first item; gives it, and the lease of its hand-out before.
    pub(super) fn hand_out(
        &mut self,
        lease: u64,
        seconds: Option<u32>,
        clock: u64,
    ) -> Option<(Item, Option<u64>)> {
        let seconds = seconds.unwrap_or_else(|| self.settings().lease);
        let until = end_of(clock, seconds);
        let stand = Stand::Leased { until };
        if let Some(id) = self.first_record() {
            let work = self.work.as_mut()?;
            work.put(id, stand);
            let record = work.records.get_mut(&id)?;
            let before = std::mem::replace(&mut record.lease, lease);
            record.seconds = seconds;
            record.attempts = record.attempts.saturating_add(1);
            return Some((record.item(self.name.clone(), id, clock), Some(before)));
        }
        let (id, value) = self.fresh.pop_front()?;
        self.bytes -= value.bytes();
        let (attempts, place, error) = (1, (id, 0), Error::None);
        let record = Record { value, lease, seconds, attempts, place, stand, error };
        self.bytes += record.bytes();
        let item = record.item(self.name.clone(), id, clock);
        let work = self.work.get_or_insert_default();
        work.records.insert(id, record);
        work.leased.insert((until, id));
        Some((item, None))
    }

    /// An item is done. None where the lease does not count any more.
    pub(super) fn ack(&mut self, id: u64, lease: u64) -> Option<Gone> {
        self.claimed(id, lease).then(|| self.remove(id)).flatten()
    }

    /// A lease starts again. False where it does not count any more.
    pub(super) fn renew(&mut self, id: u64, lease: u64, seconds: Option<u32>, clock: u64) -> bool {
        let claimed = self.claimed(id, lease);
        if let Some(work) = self.work.as_mut().filter(|_| claimed)
            && let Some(record) = work.records.get_mut(&id)
        {
            record.seconds = seconds.unwrap_or(record.seconds);
            let until = end_of(clock, record.seconds);
            work.put(id, Stand::Leased { until });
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
        let (claimed, last) = (self.claimed(id, lease), self.next_id - 1);
        let Some(work) = self.work.as_mut().filter(|_| claimed) else {
            return false;
        };
        let Some(record) = work.records.get_mut(&id) else {
            return false;
        };
        if !matches!(as_what, Released::Untried(_)) || !error.is_empty() {
            let before = record.error.bytes();
            record.error = Error::told(error, room + before);
            self.bytes = self.bytes - before + record.error.bytes();
        }
        match as_what {
            Released::Untried(0) => {
                record.attempts = record.attempts.saturating_sub(1);
                work.put(id, Stand::Ready { claimed: false });
            }
            Released::Untried(delay) => {
                record.attempts = record.attempts.saturating_sub(1);
                work.put(id, Stand::Delayed { until: end_of(clock, delay) });
            }
            Released::Dead => work.put(id, Stand::Dead),
            Released::Failed(Some(0)) => work.fail(id, last, Wait::Not { claimed: false }),
            Released::Failed(delay) => {
                let doubled = 1 << record.attempts.saturating_sub(1).min(30);
                let delay = delay.unwrap_or_else(|| LONGEST_DEFAULT_DELAY.min(doubled));
                work.fail(id, last, Wait::Until(end_of(clock, delay)));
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
        let last = self.next_id - 1;
        let Some(work) = &mut self.work else {
            return;
        };
        let (leased, delayed) = (work.leased.first().copied(), work.delayed.first().copied());
        match (leased, delayed) {
            (Some((until, id)), other) if other.is_none_or(|(other, _)| until <= other) => {
                if let Some(record) = work.records.get_mut(&id) {
                    self.bytes -= record.error.bytes();
                    record.error = Error::LeaseEnded;
                }
                work.fail(id, last, Wait::Not { claimed: true });
            }
            (_, Some((_, id))) => {
                let place = work.records.get(&id).map(|record| record.place);
                if place == Some(NO_PLACE) {
                    work.join(id, last, false);
                } else {
                    work.put(id, Stand::Ready { claimed: false });
                }
            }
            _ => {}
        }
    }

    /// Takes an item away, wherever it stands.
    pub(super) fn remove(&mut self, id: u64) -> Option<Gone> {
        let record = self.work.as_mut().and_then(|work| work.take(id));
        self.tidy();
        let (bytes, lease) = match record {
            Some(record) => (record.bytes(), Some(record.lease)),
            None => (self.fresh.remove(id)?.bytes(), None),
        };
        self.bytes -= bytes;
        Some(Gone { lease })
    }

    /// A dead item gets ready, and its attempts count from 0 again. False where it is not dead.
    pub(super) fn retry(&mut self, id: u64) -> bool {
        let last = self.next_id - 1;
        let Some(work) = self.work.as_mut().filter(|work| work.dead.contains(&id)) else {
            return false;
        };
        if let Some(record) = work.records.get_mut(&id) {
            record.attempts = 0;
        }
        work.join(id, last, false);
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
            State::Ready => {
                let line = work.into_iter().flat_map(|work| &work.line);
                let mut line = line.map(|(place, id)| (*place, *id)).peekable();
                let mut fresh = self.fresh.after(0).map(|(id, _)| ((id, 0), id)).peekable();
                let next = || match (line.peek(), fresh.peek()) {
                    (Some((place, _)), Some((other, _))) if place < other => line.next(),
                    (Some(_), None) => line.next(),
                    _ => fresh.next(),
                };
                std::iter::from_fn(next).map(|(_, id)| id).take(MAX_TOUCHED).collect()
            }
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
        let fresh = self.fresh.after(after).map(|(id, _)| (id, State::Ready));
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
        let Some(record) = self.work.as_ref().and_then(|work| work.records.get(&id)) else {
            let content = self.fresh.get(id)?.content();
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
        self.fresh.renumber();
        self.next_id = self.fresh.len() + 1;
    }

    /// Adds all of it; `with_ids`: also the items' ids.
    pub(super) fn add_to(&self, digest: &mut Digest, with_ids: bool) {
        match &self.name {
            Name::Label(label) => digest.add(label.cast_unsigned()),
            Name::Text(text) => digest.add_bytes(text.as_bytes()),
        }
        digest.add(self.fresh.len());
        let (mut next, mut is_plain) = (1, true);
        for (id, value) in self.fresh.after(0) {
            is_plain &= id == next;
            next = id + 1;
            value.add_to(digest);
        }
        if !with_ids || is_plain && next == self.next_id && self.work.is_none() {
            return;
        }
        digest.add(self.next_id);
        self.fresh.after(0).for_each(|(id, _)| digest.add(id));
        let Some(work) = &self.work else {
            return;
        };
        let Settings { paused, lease, max_attempts } = work.settings;
        let settings = [u64::from(paused), lease.into(), max_attempts.into(), work.joined];
        settings.into_iter().for_each(|word| digest.add(word));
        for (id, record) in &work.records {
            digest.add(*id);
            record.add_to(digest);
        }
    }

    fn claimed(&self, id: u64, lease: u64) -> bool {
        let record = self.work.as_ref().and_then(|work| work.records.get(&id));
        record.is_some_and(|record| record.is_claimed_by(lease))
    }

    /// A queue that no worker uses any more takes no more than one that none ever used.
    fn tidy(&mut self) {
        if self.work.as_ref().is_some_and(|work| work.is_unused()) {
            self.work = None;
        }
    }
}
