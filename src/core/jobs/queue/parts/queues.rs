//! The parts of queues: their settings and items.

use super::{
    CONTENTS, Each, FULL, INTEGERS, INTEGERS_OF_PART, MOST, RECORD, RECORDS, signed, text, unsigned,
};
use crate::core::jobs::queue::frozen::writes_single_records;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::details::Details;
use crate::core::jobs::queue::items::error::Error;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState, Stop, short};
use crate::core::jobs::queue::items::plain_runs::{Run, Values};
use crate::core::jobs::queue::items::ready_list::ReadyList;
use crate::core::jobs::queue::items::slots::Slots;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::items::work_state::WorkState;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::Name;
use crate::model::operation::options::Options as _;
use crate::model::operation::work::limits::MAX_NAME;
use crate::model::operation::work::{Content, Flow, MAX_CONTENT, Past, SettingChanges, Settings};
use crate::model::types::Level;

/// How a queue's settings are written: not at all if no worker uses it, by position, or as changes to the defaults.
const NO_SETTINGS: u8 = 0;
const UNTAGGED: u8 = 1;
const TAGGED: u8 = 2;
/// No item has this id.
const FLOW_FOLLOWS: u64 = 0;

fn encode_name(name: &Name, writer: &mut Writer<'_>) {
    match name {
        Name::Label(label) => {
            writer.u8(0);
            writer.zigzag(*label);
        }
        Name::Text(text) => {
            writer.u8(1);
            writer.count(text.len());
            writer.bytes(text.as_bytes());
        }
    }
}

fn decode_name(reader: &mut Reader<'_>) -> Result<Name, Malformed> {
    if !reader.bool()? {
        return reader.zigzag().map(Name::Label);
    }
    match Name::from(&*text(reader, MAX_NAME)?) {
        Name::Text(name) if !name.is_empty() => Ok(Name::Text(name)),
        _ => Err(Malformed("a queue's name is none")),
    }
}

pub(super) fn encode_queue(queue: &StoredQueue, writer: &mut Writer<'_>) {
    encode_name(&queue.name, writer);
    writer.varint(queue.ready().next_id());
    let Some(work) = queue.work() else {
        return writer.u8(NO_SETTINGS);
    };
    let changes = work.settings.changes();
    if changes.needs_tags() {
        writer.u8(TAGGED);
        changes.encode_tagged(writer);
    } else {
        writer.u8(UNTAGGED);
        work.settings.untagged().into_iter().for_each(|number| writer.varint(number));
    }
    writer.varint(queue.ready().joined());
    if work.settings.max_idle > 0 {
        writer.varint(work.used_at);
    }
    if work.counters() != [0; 5] || work.slots != Slots::default() {
        work.counters().into_iter().for_each(|number| writer.varint(number));
    }
    work.slots.numbers().for_each(|number| writer.varint(number));
}

pub(super) fn decode_queue(reader: &mut Reader<'_>) -> Result<StoredQueue, Malformed> {
    let name = decode_name(reader)?;
    let next_id = reader.varint()?;
    if !(1..MOST).contains(&next_id) {
        return Err(Malformed("an item's id is too great"));
    }
    let settings = match reader.u8()? {
        NO_SETTINGS => return Ok(StoredQueue::new(name, next_id)),
        UNTAGGED => Settings::decode_untagged(reader)?,
        TAGGED => Settings::default().with(&SettingChanges::decode_tagged(reader)?),
        _ => return Err(Malformed("the form of a queue's settings is unknown")),
    };
    let joined = reader.varint()?;
    if joined >= MOST {
        return Err(Malformed("too many items have joined the line again"));
    }
    let used_at = if settings.max_idle > 0 { counted(reader)? } else { 0 };
    let mut counters = [0; 5];
    if !reader.is_empty() {
        for number in &mut counters {
            *number = counted(reader)?;
        }
    }
    let mut slots =
        if reader.is_empty() { Slots::default() } else { Slots::restored(|| counted(reader))? };
    if !reader.is_empty() {
        slots.restore_burst(|| counted(reader))?;
    }
    let mut work = WorkState::restored(settings, counters);
    (work.slots, work.used_at) = (slots, used_at);
    Ok(StoredQueue::restored(name, ReadyList::new(next_id, joined), work))
}

/// Reads a number that can be counted on without overflow.
pub(super) fn counted(reader: &mut Reader<'_>) -> Result<u64, Malformed> {
    Some(reader.varint()?).filter(|number| *number < MOST).ok_or(Malformed("a number is too great"))
}

pub(super) fn small(reader: &mut Reader<'_>) -> Result<u32, Malformed> {
    u32::try_from(reader.varint()?).map_err(|_| Malformed("a number is too great"))
}

pub(super) fn encode_run<E>(run: &Run, part: &mut Vec<u8>, each: Each<'_, E>) -> Result<(), E> {
    let begin = |part: &mut Vec<u8>, tag, id| {
        part.clear();
        part.push(tag);
        Writer::new(part).varint(id);
    };
    let mut id = run.first;
    let mut count = 0;
    match &run.values {
        Values::Integers(items) => {
            for item in items.iter() {
                if count == 0 {
                    begin(part, INTEGERS, id);
                }
                Writer::new(part).zigzag(*item);
                (id, count) = (id + 1, count + 1);
                if count == INTEGERS_OF_PART {
                    each(part)?;
                    count = 0;
                }
            }
        }
        Values::Contents(items) => {
            for item in items.iter() {
                if count == 0 {
                    begin(part, CONTENTS, id);
                }
                encode_content(item, &mut Writer::new(part));
                (id, count) = (id + 1, count + 1);
                if part.len() >= FULL {
                    each(part)?;
                    count = 0;
                }
            }
        }
    }
    if count > 0 { each(part) } else { Ok(()) }
}

pub(super) fn encode_content(content: &Content, writer: &mut Writer<'_>) {
    writer.count(content.len());
    writer.bytes(content.bytes());
}

pub(super) fn content(reader: &mut Reader<'_>) -> Result<Content, Malformed> {
    let length = reader.count(MAX_CONTENT)?;
    Content::read_kept(reader.take(length)?)
}

/// Release 0.3.0 reads only one record in a part. Each part costs a checksum and a system call.
pub(super) fn encode_records<E>(
    queue: &StoredQueue,
    level: Level,
    part: &mut Vec<u8>,
    each: Each<'_, E>,
) -> Result<(), E> {
    let (are_joined, mut bytes) = (!writes_single_records(level), Vec::new());
    part.clear();
    for (id, record) in queue.work().into_iter().flat_map(|work| work.records.iter()) {
        let turn =
            record.group().zip(queue.groups()).map_or(0, |(name, groups)| groups.turn_of(name));
        bytes.clear();
        encode_record(id, &record, turn, &mut Writer::new(&mut bytes));
        if part.is_empty() {
            part.push(if are_joined { RECORDS } else { RECORD });
        }
        if are_joined {
            Writer::new(part).count(bytes.len());
        }
        part.extend_from_slice(&bytes);
        if !are_joined || part.len() >= FULL {
            each(part)?;
            part.clear();
        }
    }
    if part.is_empty() { Ok(()) } else { each(part) }
}

/// `turn` is that of the item's group; 0 if it stands in none.
fn encode_record(id: u64, record: &ItemRecord, turn: u64, writer: &mut Writer<'_>) {
    let ItemRecord { value, lease, seconds, attempts, place, state, error, details } = record;
    if let Some(flow) = record.flow() {
        writer.varint(FLOW_FOLLOWS);
        flow.encode(writer);
    }
    for number in [id, *lease, (*seconds).into(), (*attempts).into(), place.0, place.1] {
        writer.varint(number);
    }
    match state {
        ItemState::Ready { claimed } => writer.u8(u8::from(*claimed)),
        ItemState::Leased { until, is_outdated: true, .. } => unsigned(13, *until, writer),
        ItemState::Leased { until, .. } => unsigned(2, *until, writer),
        ItemState::Delayed { until } => unsigned(3, *until, writer),
        ItemState::Dead { since, waits, stop: Some(stop) } => {
            unsigned(stop.kind(*waits), *since, writer)
        }
        ItemState::Dead { since, waits: true, .. } => unsigned(7, *since, writer),
        ItemState::Dead { since: 0, .. } => writer.u8(4),
        ItemState::Dead { since, .. } => unsigned(5, *since, writer),
        ItemState::NotDue { due } => unsigned(6, *due, writer),
        ItemState::Waiting => writer.u8(8),
    }
    error.encode(writer);
    match value {
        Value::Integer(item) => signed(0, *item, writer),
        Value::Content(content) => {
            writer.u8(1);
            encode_content(content, writer);
        }
    }
    if let Some(details) = details {
        let worker = details.worker.as_deref().unwrap_or_default();
        writer.count(worker.len());
        writer.bytes(worker.as_bytes());
        writer.bool(details.expires.is_some());
        writer.u8(u8::from(details.is_superseded) << 1 | u8::from(details.has_expired));
        writer.varint(turn);
        details.past.iter().for_each(|past| past.encode(writer));
    }
}

/// Reads the end of a record's part, and gives the turn of its group.
fn decode_details(record: &mut ItemRecord, reader: &mut Reader<'_>) -> Result<u64, Malformed> {
    if let Value::Content(content) = &record.value {
        record.details = Details::of(content).map(|(details, _)| Box::new(details));
    }
    if matches!(record.state, ItemState::NotDue { .. }) && !record.has_options() {
        return Err(Malformed("an item without options waits for its due time"));
    }
    if reader.is_empty() && !record.has_options() {
        return Ok(0);
    }
    record.set_worker(Some(text(reader, MAX_NAME)?).filter(|name| !name.is_empty()));
    let (expires, flags) = (reader.bool()?, reader.u8()?);
    if flags > if record.key().is_some() { 3 } else { 1 } {
        return Err(Malformed("a job's flags are unknown"));
    }
    if let Some(details) = &mut record.details {
        details.expires = details.expires.filter(|_| expires);
        (details.has_expired, details.is_superseded) = (flags & 1 != 0, flags & 2 != 0);
    }
    let turn = counted(reader)?;
    if !reader.is_empty() {
        record.set_past(Past::decode(reader)?);
    }
    Ok(turn)
}

/// Gives the item's id, its record, and the turn of its group.
pub(super) fn decode_record(
    reader: &mut Reader<'_>,
    clock: u64,
) -> Result<(u64, ItemRecord, u64), Malformed> {
    let (flow, id) = match reader.varint()? {
        FLOW_FOLLOWS => (Some(Flow::decode(reader)?), reader.varint()?),
        id => (None, id),
    };
    let lease = reader.varint()?;
    let (seconds, attempts) = (small(reader)?, small(reader)?);
    let place = (reader.varint()?, reader.varint()?);
    let state = match reader.u8()? {
        0 => ItemState::Ready { claimed: false },
        1 => ItemState::Ready { claimed: true },
        kind @ (2 | 13) => ItemState::Leased {
            until: reader.varint()?,
            since: short(clock),
            is_outdated: kind == 13,
        },
        3 => ItemState::Delayed { until: reader.varint()? },
        4 => ItemState::Dead { since: 0, waits: false, stop: None },
        kind @ (5 | 7 | 14..=17) => ItemState::Dead {
            since: counted(reader)?,
            waits: matches!(kind, 7 | 15 | 17),
            stop: Stop::of((kind.saturating_sub(12) / 2).into()),
        },
        6 => ItemState::NotDue { due: reader.varint()? },
        8 => ItemState::Waiting,
        _ => return Err(Malformed("an item's state is unknown")),
    };
    let error = Error::decode(reader)?;
    let value = match reader.u8()? {
        0 => Value::Integer(reader.zigzag()?),
        1 => Value::Content(content(reader)?),
        _ => return Err(Malformed("an item's kind is unknown")),
    };
    let mut record =
        ItemRecord { value, lease, seconds, attempts, place, state, error, details: None };
    let turn = decode_details(&mut record, reader)?;
    flow.into_iter().for_each(|flow| record.restore_flow(flow));
    if state == ItemState::Waiting && !record.must_wait() && !record.life().is_blocked
        || record.saved().is_some_and(|it| it.last_result >= MOST)
    {
        return Err(Malformed("a job contradicts what it has saved"));
    }
    Ok((id, record, turn))
}
