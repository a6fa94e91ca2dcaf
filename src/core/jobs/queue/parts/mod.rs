//! The whole state in parts of bounded length, and back: what a snapshot holds of it.
//!
//! ```text
//! counts    1 | sequence | last id | queues | items | clients | clients forgotten through | clock | last lease
//!             | new queues' first item id | least item id | uploads | has worked | level, from 2 on
//!             | memory and last body, once there is a limit                               first
//! version  13 | last version of a schedule, if there ever was one                           second
//! cluster  31 | its id, once it has one
//! restored 32 | last lease before the restore, if there was one
//! room     18 | the limit that follows from the disks, or 0 | overdraft                     unless both are 0
//! quota    23 | prefix or caller | resource | limit
//! client    4 | name | last use | forgotten through | answers | owner, if any     in the order of their last use
//! answer        number | what was asked | sequence | result              numbers rising
//! queue     5 | id | name | next item id | settings | items that joined the line again      in the order of the ids
//!             | tick of its last use, if it has `max_idle`
//!             | debt, its tick, since when dead items are removed, two turns; unless all are 0 and nothing follows
//!             | three times: held slots of the rate, their tick; if any is held
//! task     20 | first id that it counts | name                                              of the queue before, ahead of its items
//! integers  6 | first id | integers, each zigzag, to the end of the part                    of the queue before
//! contents  7 | first id | contents, each with its length, to the end of the part           likewise
//! record    8 | id | lease | …                                                              likewise
//!             | worker, expires, has expired, turn of its group; if it has options, a worker or a past
//!             | its past, if it has one
//!               A job in a flow begins with 0 | flow, before its id.
//! records  14 | records, each with its length, to the end of the part; from level 3 on       likewise
//! results  21 | parent's id, number and content of each, to the end of the part              likewise, after its records
//! aged     24 | the id up to which `max_age` has cancelled jobs that are still there         likewise
//! rates    30 | era | era, name, hand-outs left and slots of each group that holds any       likewise
//! texts    16 | dead queue, annotations and handlers, as changes                            likewise
//! key      11 | tick from which it is kept | key | its item's id, if a window keeps it      likewise
//! schedule 12 | version | next try | schedule | skips, if any                               likewise
//! topics   15 | pattern | is lossy: a subscription                                          likewise
//! deleted  22 | deleted queue, parent, live and dead children of each, to the end of the part
//! agenda   25 | job, is a walk, and its last child or whether one must begin; of each, to the end of the part
//! owed     33 | prefix | what it has overdrawn: in memory, in its large queues, on disk
//! one-time 17 | sequence, key, first id and skipped items of each push, to the end of the part
//!          34   the same, each with its owner
//! upload    9 | origin | upload | bytes, to the end of the part
//! tally    19 | see `service/compare/part.rs`; no backup has it
//! body     10 | number | content, to the end of the part                                    last, numbers rising
//! ```
//!
//! The tags 2 and 3 are in `frozen`.

mod clients;
mod flows;
mod frozen;
mod group_rate;
mod jobs;
mod queues;

use std::sync::Arc;

use self::clients::{decode_client, encode_client};
use self::queues::{
    content, counted, decode_queue, decode_record, encode_queue, encode_records, encode_run,
};
use super::items::StoredQueue;
use super::items::leases::Leases;
use super::items::value::Value;
use super::state::Queues;
use super::state::totals::Tally;
use crate::core::jobs::queue::frozen::{implies_level, shares_no_bodies};
use crate::model::codec::{MAX_VARINT_LEN, Malformed, Reader, Writer};
use crate::model::operation::work::limits::{MAX_ERROR, MAX_NAME, MAX_SAVED};
use crate::model::operation::work::{Content, MAX_CONTENT};
use crate::model::operation::{QueueId, with_reserve};
use crate::model::types::{Level, Stub};

const COUNTS: u8 = 1;
const CLIENT: u8 = 4;
const QUEUE: u8 = 5;
const INTEGERS: u8 = 6;
const CONTENTS: u8 = 7;
const RECORD: u8 = 8;
const UPLOAD: u8 = 9;
const BODY: u8 = 10;
const KEPT_KEY: u8 = 11;
const SCHEDULE: u8 = 12;
const LAST_VERSION: u8 = 13;
const RECORDS: u8 = 14;
const SUBSCRIPTION: u8 = 15;
const TEXTS: u8 = 16;
const ONE_TIME: u8 = 17;
const ROOM: u8 = 18;
const TASK: u8 = 20;
const RESULTS: u8 = 21;
const DELETED_CHILDREN: u8 = 22;
const QUOTA: u8 = 23;
const AGED: u8 = 24;
const AGENDA: u8 = 25;
const GROUP_RATE: u8 = 30;
const CLUSTER_ID: u8 = 31;
const RESTORED_LEASE: u8 = 32;
const OWED: u8 = 33;
const OWNED_ONE_TIME: u8 = 34;

/// No sequence or id is as great: the next one is counted in 64 bits.
const MOST: u64 = 1 << 62;
/// No body's number is as great: datagrams carry twice that.
const MOST_BODIES: u64 = 1 << 55;

/// How many integers a part has at most.
const INTEGERS_OF_PART: usize = 8_192;
/// A part of contents ends once it has so many bytes.
const FULL: usize = 64 << 10;
/// The longest part, in bytes.
pub(crate) const MAX_STATE_PART: usize = {
    let integers = 1 + (INTEGERS_OF_PART + 2) * MAX_VARINT_LEN;
    let record = MAX_CONTENT + MAX_SAVED + MAX_ERROR + 2 * MAX_NAME + 40 * MAX_VARINT_LEN;
    // A mailbox and a failure together are shorter than a checkpoint. So is an archive, beside which a checkpoint has a stub.
    let contents = FULL + record + MAX_SAVED;
    if integers > contents { integers } else { contents }
};

type Each<'a, E> = &'a mut dyn FnMut(&[u8]) -> Result<(), E>;

/// Makes `part` that of a body.
pub(crate) fn body_part(number: u64, content: &[u8], part: &mut Vec<u8>) {
    part.clear();
    let mut writer = Writer::new(part);
    unsigned(BODY, number, &mut writer);
    writer.bytes(content);
}

impl Queues {
    /// Gives the loose bodies to `each`, as parts that follow those of [`Self::encode`].
    ///
    /// # Errors
    /// Those of `each`.
    pub(crate) fn encode_loose<E>(&self, each: Each<'_, E>) -> Result<(), E> {
        let mut part = Vec::new();
        self.bodies.all_loose().try_for_each(|(stub, content)| {
            body_part(stub.number, content.bytes(), &mut part);
            each(&part)
        })
    }

    /// Gives all but the long bodies to `each`, in parts of 1 to `MAX_STATE_PART` bytes.
    ///
    /// # Errors
    /// Those of `each`.
    pub fn encode<E>(&self, each: Each<'_, E>) -> Result<(), E> {
        let mut part = vec![COUNTS];
        let mut writer = Writer::new(&mut part);
        writer.varint(self.sequence);
        writer.zigzag(self.last_id);
        writer.count(self.queues.len());
        writer.varint(self.items);
        writer.varint(self.requests.clients());
        writer.varint(self.requests.forgotten_through());
        for number in [self.clock, self.last_lease, self.first_id, self.least_id] {
            writer.varint(number);
        }
        writer.count(self.uploads.len());
        writer.bool(self.has_worked);
        if !implies_level(self.level) {
            writer.u8(self.level.0);
        }
        if let Some(memory) = self.budget.memory {
            writer.varint(memory);
            writer.varint(self.bodies.last);
        }
        each(&part)?;
        let numbers = [
            (LAST_VERSION, self.schedules.last_version),
            (CLUSTER_ID, self.cluster_id),
            (RESTORED_LEASE, self.restored_lease),
        ];
        for (tag, number) in numbers.into_iter().filter(|(_, number)| *number > 0) {
            part.clear();
            unsigned(tag, number, &mut Writer::new(&mut part));
            each(&part)?;
        }
        if let Some([disk_limit, overdraft]) = self.room_numbers() {
            part.clear();
            let mut writer = Writer::new(&mut part);
            unsigned(ROOM, disk_limit, &mut writer);
            writer.varint(overdraft);
            each(&part)?;
        }
        self.encode_quotas(&mut part, each)?;
        for (id, queue) in self.queues.iter() {
            part.clear();
            let mut writer = Writer::new(&mut part);
            writer.u8(QUEUE);
            writer.zigzag(*id);
            encode_queue(queue, &mut writer);
            each(&part)?;
            jobs::encode_tasks(queue, &mut part, each)?;
            for run in queue.ready().plain_runs().runs() {
                encode_run(run, &mut part, each)?;
            }
            encode_records(queue, self.level, &mut part, each)?;
            flows::encode_results(queue, each)?;
            flows::encode_aged(queue, each)?;
            group_rate::encode(queue, &mut part, each)?;
            self.encode_besides_items((*id, queue), &mut part, each)?;
        }
        self.encode_deleted_children(each)?;
        self.encode_agenda(each)?;
        self.encode_overdrafts(&mut part, each)?;
        for client in self.requests.records() {
            part.clear();
            part.push(CLIENT);
            encode_client(&client, &mut Writer::new(&mut part));
            each(&part)?;
        }
        self.requests.one_time.encode((ONE_TIME, FULL), false, each)?;
        self.requests.one_time.encode((OWNED_ONE_TIME, FULL), true, each)?;
        self.uploads.encode(UPLOAD, each)
    }

    /// Reads the next part of the state that this one becomes.
    ///
    /// # Errors
    /// When it is no part, or does not follow the one before.
    pub fn read_part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        self.take_part(&mut Reader::new(part))
    }

    /// Takes in the next part of the state that this one becomes; it was empty before the first.
    ///
    /// # Errors
    /// When it is no part, or does not follow the one before.
    pub(crate) fn take_part(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        match reader.u8()? {
            tag if self.take_part_frozen(tag, reader)? => {}
            COUNTS if self.last_id == 0 && self.sequence == 0 => self.take_counts(reader)?,
            CLIENT => self.requests.add(&decode_client(reader)?)?,
            QUEUE => {
                let id = reader.zigzag()?;
                let queue = decode_queue(reader)?;
                self.add_queue(id, queue)?;
            }
            INTEGERS => {
                let first = reader.varint()?;
                self.take_run(first, reader, |reader| reader.zigzag().map(Value::Integer))?;
            }
            CONTENTS => {
                let first = reader.varint()?;
                self.take_run(first, reader, |reader| content(reader).map(Value::Content))?;
            }
            RECORD => self.take_records(reader, |reader| Ok(reader.remaining()))?,
            RECORDS => self.take_records(reader, |reader| reader.count(usize::MAX))?,
            TASK => self.take_task(reader)?,
            RESULTS => self.take_results(reader)?,
            DELETED_CHILDREN => self.take_deleted_children(reader)?,
            GROUP_RATE => self.take_group_rate(reader)?,
            AGED => self.take_aged(reader)?,
            AGENDA => self.take_agenda(reader)?,
            CLUSTER_ID => self.cluster_id = reader.varint()?,
            RESTORED_LEASE => self.restored_lease = reader.varint()?,
            OWED => self.take_overdraft(reader)?,
            QUOTA => self.take_quota(reader)?,
            TEXTS => self.take_texts(reader)?,
            ONE_TIME => self.requests.take_one_time(reader, false, self.sequence)?,
            OWNED_ONE_TIME => self.requests.take_one_time(reader, true, self.sequence)?,
            KEPT_KEY => self.take_kept_key(reader)?,
            SCHEDULE => self.take_schedule(reader)?,
            SUBSCRIPTION => self.take_subscription(reader)?,
            LAST_VERSION if self.queues.is_empty() => {
                self.schedules.last_version = counted(reader)?
            }
            ROOM => {
                self.budget.disk_limit = Some(reader.varint()?).filter(|memory| *memory > 0);
                self.budget.overdraft.taken = counted(reader)?;
                self.limit_answers();
            }
            UPLOAD => self.uploads.take_part(reader)?,
            BODY => {
                let number = reader.varint()?;
                if !(1..=self.bodies.last).contains(&number) {
                    return Err(Malformed("a body's number was not given out"));
                }
                let content = Content::read(reader.take(reader.remaining())?)?;
                self.bodies.hold(Stub::of(number, content.bytes()), content);
            }
            _ => return Err(Malformed("a part of the state is unknown, or out of order")),
        }
        if reader.is_empty() { Ok(()) } else { Err(Malformed("bytes follow a part of the state")) }
    }

    /// All parts were taken in.
    ///
    /// # Errors
    /// When some are missing.
    pub fn parts_end(&mut self) -> Result<(), Malformed> {
        let queues = self.queues.len() as u64;
        let present = [queues, self.items, self.requests.clients(), self.uploads.len() as u64];
        if std::mem::take(&mut self.announced) != present {
            return Err(Malformed("parts of the state are missing"));
        }
        if self.queues.values().flat_map(|it| it.ready().tasks.iter()).any(|it| it.counts == [0; 4])
        {
            return Err(Malformed("a task has no job"));
        }
        // The dead items of a snapshot did not die now.
        self.take_events();
        let stubs = self.queues.values().flat_map(StoredQueue::stubs);
        self.bodies.count(stubs, !shares_no_bodies(self.level))
    }

    fn take_counts(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        self.sequence = reader.varint()?;
        self.last_id = reader.zigzag()?;
        let queues = reader.varint()?;
        let items = reader.varint()?;
        let clients = reader.varint()?;
        let forgotten_through = reader.varint()?;
        if forgotten_through > self.sequence {
            return Err(Malformed("clients are forgotten that did not call yet"));
        }
        self.requests.begin_again(forgotten_through);
        let mut uploads = 0;
        if !reader.is_empty() {
            let numbers =
                [&mut self.clock, &mut self.last_lease, &mut self.first_id, &mut self.least_id];
            for number in numbers {
                *number = reader.varint()?;
            }
            uploads = reader.varint()?;
            self.has_worked = reader.bool()?;
        }
        self.level = if self.has_worked { Level::V0_2 } else { Level::V0_1 };
        if !reader.is_empty() {
            self.level = Level(reader.u8()?);
            if !(Level::V0_3..=Level::HIGHEST).contains(&self.level) {
                return Err(Malformed("the state's level is unknown"));
            }
        }
        if !reader.is_empty() {
            let memory = reader.varint()?;
            self.bodies.last = reader.varint()?;
            if memory == 0 || self.bodies.last >= MOST_BODIES {
                return Err(Malformed("the state's limit or its last body is impossible"));
            }
            self.budget.memory = Some(memory);
            self.limit_answers();
        }
        let numbers = [self.sequence, self.clock, self.last_lease, self.first_id, self.least_id];
        if numbers.into_iter().any(|number| number >= MOST) || self.first_id.min(self.least_id) == 0
        {
            return Err(Malformed("a number of the state is too great"));
        }
        if queues > with_reserve(self.limits.queues)
            || items > with_reserve(self.limits.items)
            || !(0..MOST.cast_signed()).contains(&self.last_id)
        {
            return Err(Malformed("a state has more than it may"));
        }
        self.announced = [queues, items, clients, uploads];
        Ok(())
    }

    fn add_queue(&mut self, id: i64, queue: StoredQueue) -> Result<(), Malformed> {
        let rises = self.queues.last_key_value().is_none_or(|(last, _)| *last < id);
        if !rises || id <= 0 || id > self.last_id {
            return Err(Malformed("a queue's id is out of order"));
        }
        if !self.enter(id, &queue.name) {
            return Err(Malformed("two queues have one name"));
        }
        self.settle((id, &queue.name), Tally::default(), Tally::of(&queue));
        self.queues.insert(id, queue);
        Ok(())
    }

    /// Adds items to the queue that was read last.
    fn fill_last(
        &mut self,
        fill: impl FnOnce(QueueId, &mut StoredQueue, &mut Leases) -> Result<(), Malformed>,
    ) -> Result<(), Malformed> {
        let last = self.queues.last_key_value().map(|(id, _)| *id);
        let filled =
            last.and_then(|id| self.change(id, |queue, shared| fill(id, queue, shared.leases)));
        self.untold.forget_shifts();
        self.news.clear();
        filled.ok_or(Malformed("items are of no queue"))?
    }

    fn take_run(
        &mut self,
        mut id: u64,
        reader: &mut Reader<'_>,
        value: impl Fn(&mut Reader<'_>) -> Result<Value, Malformed>,
    ) -> Result<(), Malformed> {
        if reader.is_empty() {
            return Err(Malformed("a part has no items"));
        }
        self.fill_last(|_, queue, _| {
            while !reader.is_empty() {
                queue.restore(id, value(reader)?)?;
                id += 1;
            }
            Ok(())
        })
    }

    /// Reads one record or more, up to the end of the part. `length` reads how many bytes the next one has.
    fn take_records(
        &mut self,
        reader: &mut Reader<'_>,
        length: impl Fn(&mut Reader<'_>) -> Result<usize, Malformed>,
    ) -> Result<(), Malformed> {
        let (clock, last_lease) = (self.clock, self.last_lease);
        self.fill_last(|queue_id, queue, leases| {
            loop {
                let length = length(reader)?;
                let mut bytes = Reader::new(reader.take(length)?);
                let (id, record, turn) = decode_record(&mut bytes, clock)?;
                if !bytes.is_empty() {
                    return Err(Malformed("bytes follow a part of the state"));
                }
                let (ready, lease) = (queue.ready(), record.lease);
                let known = ready.plain_runs().get(id).is_some()
                    || queue.work().is_some_and(|it| it.records.contains(id));
                let leases_given = u64::from(record.has_notes())..=last_lease;
                if known || !(1..ready.next_id()).contains(&id) || !leases_given.contains(&lease) {
                    return Err(Malformed("an item that was handed out has impossible numbers"));
                }
                if !queue.restore_record(id, record, turn) {
                    return Err(Malformed("an item is there twice"));
                }
                if lease > 0 && !leases.insert(lease, (queue_id, id)) {
                    return Err(Malformed("two items have one lease"));
                }
                if reader.is_empty() {
                    return Ok(());
                }
            }
        })
    }
}

fn text(reader: &mut Reader<'_>, longest: usize) -> Result<Arc<str>, Malformed> {
    let length = reader.count(longest)?;
    let text = str::from_utf8(reader.take(length)?);
    text.map(Into::into).map_err(|_| Malformed("a text is not UTF-8"))
}

fn signed(tag: u8, value: i64, writer: &mut Writer<'_>) {
    writer.u8(tag);
    writer.zigzag(value);
}

fn unsigned(tag: u8, value: u64, writer: &mut Writer<'_>) {
    writer.u8(tag);
    writer.varint(value);
}

#[cfg(test)]
mod tests;
