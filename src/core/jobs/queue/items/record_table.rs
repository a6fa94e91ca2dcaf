//! The records of a queue, by id. A leased record stays as it is, because its worker comes back soon. Any other is packed into
//! a row, so that a failure takes no more memory than the push has paid for.
//!
//! ```text
//! row  flags | lease | seconds | attempts | place | time | error | worker | value, to the end
//!      7 | past | the same, if the item has a past
//!      15 | flow | either of those, if it is in a flow
//! ```
//!
//! The flags say which of these a row has. Like the keys of tables, rows never leave the memory.

use std::borrow::Cow;
use std::ops::Bound::{Excluded, Included};
use std::sync::Arc;

use super::details::Details;
use super::error::Error;
use super::item_record::{ItemRecord, ItemState, Stop};
use super::value::Value;
use crate::core::jobs::packed::{Pages, packed, split_key, unpacked};
use crate::core::jobs::tree::Tree;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::work::{Content, Flow, Life, Past, State};
use crate::model::types::Stub;

/// The first byte has the state, and then these bits.
const STATE: u8 = 7;
const IS_INTEGER: u8 = 8;
const EXPIRES: u8 = 16;
const HAS_EXPIRED: u8 = 32;
const HAS_ERROR: u8 = 64;
const HAS_WORKER: u8 = 128;
/// No state has these bits.
const PAST_FOLLOWS: u8 = STATE;
const FLOW_FOLLOWS: u8 = STATE | 8;
const IS_SUPERSEDED: u8 = STATE | 16;

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct RecordTable {
    leased: Tree<u64, ItemRecord>,
    waiting: Pages,
}

impl RecordTable {
    pub(in crate::core::jobs::queue) fn len(&self) -> u64 {
        self.leased.len() as u64 + self.waiting.len()
    }

    pub(in crate::core::jobs::queue) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(in crate::core::jobs::queue) fn contains(&self, id: u64) -> bool {
        self.leased.contains_key(&id) || self.row(id).is_some()
    }

    pub(in crate::core::jobs::queue) fn get(&self, id: u64) -> Option<Cow<'_, ItemRecord>> {
        self.leased(id)
            .map(Cow::Borrowed)
            .or_else(|| self.row(id).map(|row| Cow::Owned(Row::of(row).record())))
    }

    /// A record, if it is leased.
    pub(in crate::core::jobs::queue) fn leased(&self, id: u64) -> Option<&ItemRecord> {
        self.leased.get(&id)
    }

    /// The leased records after an id.
    pub(in crate::core::jobs::queue) fn leased_after(
        &self,
        id: u64,
    ) -> impl Iterator<Item = (u64, &ItemRecord)> {
        self.leased.iter_from(Excluded(&id)).map(|(id, record)| (*id, record))
    }

    /// What an item holds.
    pub(in crate::core::jobs::queue) fn value(&self, id: u64) -> Option<Value> {
        self.row(id)
            .map(|row| Row::of(row).value())
            .or_else(|| Some(self.leased(id)?.value.clone()))
    }

    /// [`Value::full_len`] of an item that is not leased, without a copy of its content.
    pub(in crate::core::jobs::queue) fn full_len(&self, id: u64) -> Option<usize> {
        let row = Row::of(self.row(id)?);
        Some(match row.flags & IS_INTEGER {
            0 => row.stub().map_or(row.value.len(), |stub| stub.length as usize),
            _ => row.value().full_len(),
        })
    }

    /// From when `max_age` counts for an item, in milliseconds since 1970: its move, or else its push. None for an integer.
    /// A failure handler has a time of its own.
    pub(in crate::core::jobs::queue) fn ages_from(&self, id: u64) -> Option<u64> {
        let moved = |past: Option<&Past>| past.map(|it| it.move_time).filter(|time| *time > 0);
        if let Some(record) = self.leased(id) {
            return record
                .life()
                .ages_from
                .or_else(|| moved(record.past()))
                .or_else(|| record.value.push_time());
        }
        let row = Row::of(self.row(id)?);
        // A content begins with its push time.
        let pushed =
            || Reader::new(row.value).varint().ok().filter(|_| row.flags & IS_INTEGER == 0);
        row.life().ages_from.or_else(|| moved(row.past.as_ref())).or_else(pushed)
    }

    /// An item's group.
    pub(in crate::core::jobs::queue) fn group_of(&self, id: u64) -> Option<Arc<str>> {
        if let Some(record) = self.leased(id) {
            return record.group().cloned();
        }
        let Value::Content(content) = self.value(id)? else { return None };
        content.options().group
    }

    /// The lowest id above this one.
    pub(in crate::core::jobs::queue) fn first_id_after(&self, id: u64) -> Option<u64> {
        let waiting = self.waiting.iter_from(&packed(&(id + 1))).next().map(unpacked);
        self.leased_after(id).next().map(|(id, _)| id).into_iter().chain(waiting).min()
    }

    /// The highest id.
    pub(in crate::core::jobs::queue) fn last_id(&self) -> Option<u64> {
        let waiting = self.waiting.last_below(&packed(&u64::MAX)).map(unpacked);
        self.leased.last_key_value().map(|(id, _)| *id).into_iter().chain(waiting).max()
    }

    /// The lowest id of a leased record, or else of any.
    pub(in crate::core::jobs::queue) fn any_id(&self) -> Option<u64> {
        self.leased.keys().next().copied().or_else(|| self.waiting.first().map(unpacked))
    }

    /// Adds or replaces a record. It is new only if this returns true and no record of the other store has its id.
    pub(in crate::core::jobs::queue) fn put(&mut self, id: u64, record: ItemRecord) -> bool {
        match record.state {
            ItemState::Leased { .. } => self.leased.insert(id, record).is_none(),
            _ => self.waiting.insert(&packed(&id), &encode(&record)),
        }
    }

    pub(in crate::core::jobs::queue) fn take(&mut self, id: u64) -> Option<ItemRecord> {
        self.leased
            .remove(&id)
            .or_else(|| self.waiting.take(&packed(&id), |row| Row::of(row).record()))
    }

    /// Changes a record, and moves it to the store for its new state.
    pub(in crate::core::jobs::queue) fn change<T>(
        &mut self,
        id: u64,
        change: impl FnOnce(&mut ItemRecord) -> T,
    ) -> Option<T> {
        let is_leased = |record: &ItemRecord| matches!(record.state, ItemState::Leased { .. });
        if let Some(record) = self.leased.get_mut(&id) {
            let changed = change(record);
            if !is_leased(record) {
                let record = self.leased.remove(&id)?;
                self.put(id, record);
            }
            return Some(changed);
        }
        let mut changed = None;
        self.waiting.update(&packed(&id), |row| {
            let mut record = Row::of(row?).record();
            changed = Some(change(&mut record));
            if !is_leased(&record) {
                return Some(encode(&record));
            }
            self.leased.insert(id, record);
            None
        });
        changed
    }

    /// All records, by rising id.
    pub(in crate::core::jobs::queue) fn iter(
        &self,
    ) -> impl Iterator<Item = (u64, Cow<'_, ItemRecord>)> {
        self.merged(0, Cow::Borrowed, |row| Cow::Owned(row.record()))
    }

    /// The states of the records from this id on.
    pub(in crate::core::jobs::queue) fn states_from(
        &self,
        from: u64,
    ) -> impl Iterator<Item = (u64, State)> {
        self.merged(from, ItemRecord::state, |row| row.state.for_callers(row.life()))
    }

    /// The stubs of the long bodies, and of what jobs have saved.
    pub(in crate::core::jobs::queue) fn stubs(&self) -> impl Iterator<Item = Stub> {
        let of_flow = |flow: Option<&Flow>| Vec::from_iter(flow.into_iter().flat_map(Flow::stubs));
        let of_record = move |record: &ItemRecord| (record.value.stub(), of_flow(record.flow()));
        self.merged(0, of_record, move |row| (row.stub(), of_flow(row.flow.as_ref())))
            .flat_map(|(_, (body, saved))| body.into_iter().chain(saved))
    }

    fn merged<'a, T>(
        &'a self,
        from: u64,
        of_record: impl Fn(&'a ItemRecord) -> T,
        of_row: impl Fn(Row<'a>) -> T,
    ) -> impl Iterator<Item = (u64, T)> {
        let mut leased = self.leased.iter_from(Included(&from)).peekable();
        let mut rows = self.waiting.iter_from(&packed(&from)).map(split_key::<u64>).peekable();
        std::iter::from_fn(move || {
            match leased.next_if(|(id, _)| rows.peek().is_none_or(|(next, _)| *id < next)) {
                Some((id, record)) => Some((*id, of_record(record))),
                None => rows.next().map(|(id, row)| (id, of_row(Row::of(row)))),
            }
        })
    }

    fn row(&self, id: u64) -> Option<&[u8]> {
        if self.waiting.len() == 0 { None } else { self.waiting.get(&packed(&id)) }
    }
}

fn encode(record: &ItemRecord) -> Vec<u8> {
    let ItemRecord { value, lease, seconds, attempts, place, state, error, details } = record;
    let (kind, time) = match *state {
        ItemState::Ready { claimed } => (u8::from(claimed), None),
        ItemState::Delayed { until } => (2, Some(until)),
        ItemState::NotDue { due } => (3, Some(due)),
        ItemState::Dead { since, waits, stop } => {
            (4 + u8::from(waits), Some(since << 2 | stop.map_or(0, |it| it as u64)))
        }
        ItemState::Waiting => (6, None),
        ItemState::Leased { .. } => unreachable!("a leased record is not packed"),
    };
    let bits = [
        (IS_INTEGER, matches!(value, Value::Integer(_))),
        (EXPIRES, details.as_ref().is_some_and(|details| details.expires.is_some())),
        (HAS_EXPIRED, record.has_expired()),
        (HAS_ERROR, *error != Error::None),
        (HAS_WORKER, record.worker().is_some()),
    ];
    let length = if let Value::Content(content) = value { content.len() } else { 0 };
    let mut row = Vec::with_capacity(64 + length);
    let mut writer = Writer::new(&mut row);
    if record.is_superseded() {
        writer.u8(IS_SUPERSEDED);
    }
    if let Some(flow) = record.flow() {
        writer.u8(FLOW_FOLLOWS);
        flow.encode(&mut writer);
    }
    if let Some(past) = record.past() {
        writer.u8(PAST_FOLLOWS);
        past.encode(&mut writer);
    }
    writer.u8(bits
        .into_iter()
        .filter(|(_, is_set)| *is_set)
        .fold(kind, |flags, (bit, _)| flags | bit));
    let numbers = [*lease, (*seconds).into(), (*attempts).into(), place.0, place.1];
    numbers.into_iter().chain(time).for_each(|number| writer.varint(number));
    if *error != Error::None {
        error.encode(&mut writer);
    }
    if let Some(worker) = record.worker() {
        writer.count(worker.len());
        writer.bytes(worker.as_bytes());
    }
    match value {
        Value::Integer(item) => writer.zigzag(*item),
        Value::Content(content) => writer.bytes(content.bytes()),
    }
    row
}

/// A row whose texts and value are still bytes.
struct Row<'a> {
    is_superseded: bool,
    flow: Option<Flow>,
    past: Option<Past>,
    flags: u8,
    numbers: [u64; 5],
    state: ItemState,
    error: &'a [u8],
    worker: &'a [u8],
    value: &'a [u8],
}

const WRITTEN: &str = "`encode` wrote it";

impl<'a> Row<'a> {
    fn of(row: &'a [u8]) -> Self {
        Self::read(row).expect(WRITTEN)
    }

    fn read(row: &'a [u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(row);
        let (is_superseded, first) = match reader.u8()? {
            IS_SUPERSEDED => (true, reader.u8()?),
            first => (false, first),
        };
        let (flow, first) = match first {
            FLOW_FOLLOWS => (Some(Flow::decode(&mut reader)?), reader.u8()?),
            first => (None, first),
        };
        let (past, flags) = match first {
            PAST_FOLLOWS => (Some(Past::decode(&mut reader)?), reader.u8()?),
            flags => (None, flags),
        };
        let mut numbers = [0; 5];
        for number in &mut numbers {
            *number = reader.varint()?;
        }
        let state = match flags & STATE {
            2 => ItemState::Delayed { until: reader.varint()? },
            3 => ItemState::NotDue { due: reader.varint()? },
            kind @ (4 | 5) => {
                let time = reader.varint()?;
                ItemState::Dead { since: time >> 2, waits: kind == 5, stop: Stop::of(time & 3) }
            }
            6 => ItemState::Waiting,
            claimed => ItemState::Ready { claimed: claimed == 1 },
        };
        let (_, mut error) = row.split_at(row.len() - reader.remaining());
        match flags & HAS_ERROR {
            0 => error = &[],
            _ => Error::skip(&mut reader)?,
        }
        let length = if flags & HAS_WORKER == 0 { 0 } else { reader.count(usize::MAX)? };
        let worker = reader.take(length)?;
        Ok(Self {
            is_superseded,
            flow,
            past,
            flags,
            numbers,
            state,
            error,
            worker,
            value: reader.take(reader.remaining())?,
        })
    }

    fn life(&self) -> &Life {
        self.flow.as_ref().and_then(|flow| flow.life.as_deref()).unwrap_or(&Life::NONE)
    }

    fn stub(&self) -> Option<Stub> {
        if self.flags & IS_INTEGER == 0 { Content::stub_in(self.value) } else { None }
    }

    fn value(&self) -> Value {
        match self.flags & IS_INTEGER {
            0 => Value::Content(Content::own(self.value)),
            _ => Value::Integer(Reader::new(self.value).zigzag().expect(WRITTEN)),
        }
    }

    fn record(self) -> ItemRecord {
        let ([lease, seconds, attempts, first, second], value) = (self.numbers, self.value());
        let [seconds, attempts] = [seconds, attempts].map(|it| u32::try_from(it).expect(WRITTEN));
        let error = match self.error {
            [] => Error::None,
            error => Error::decode(&mut Reader::new(error)).expect(WRITTEN),
        };
        let details = match &value {
            Value::Content(content) => Details::of(content).map(|(details, _)| Box::new(details)),
            Value::Integer(_) => None,
        };
        let (place, state) = ((first, second), self.state);
        let mut record =
            ItemRecord { value, lease, seconds, attempts, place, state, error, details };
        if self.flags & HAS_WORKER != 0 {
            record.set_worker(Some(Arc::from(str::from_utf8(self.worker).expect(WRITTEN))));
        }
        if let Some(details) = &mut record.details {
            details.expires = details.expires.filter(|_| self.flags & EXPIRES != 0);
            details.has_expired = self.flags & HAS_EXPIRED != 0;
            details.is_superseded = self.is_superseded;
        }
        if let Some(past) = self.past {
            record.set_past(past);
        }
        if let Some(flow) = self.flow {
            record.restore_flow(flow);
        }
        record
    }
}
