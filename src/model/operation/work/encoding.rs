//! The bytes of what the calls of `Queues` ask. They are in logs on disks and in messages between replicas.

use bytes::Bytes;

use super::limits::{
    LEASE, MAX_ERROR, MAX_IDS, MAX_ITEMS, MAX_LIMIT, MAX_NAME, MAX_NAMES, MAX_RELEASE_DELAY,
    MAX_TOUCHED,
};
use super::{
    Batch, By, Content, ForParents, ItemAction, JobOp, MAX_CONTENT, Publication, ReceiveExtras,
    Released, Report, Save, Schedule, Selection, SettingChanges, Signal, State, StateSet,
    TextChanges, TopicPattern, Traceback, Way, Which, Whose, is_topic, time,
};
use crate::model::codec::{Malformed, Reader, Writer, varint_len};
use crate::model::operation::Resource;
use crate::model::operation::options::Options as _;

const PUSH: u8 = 8;
const RECEIVE: u8 = 9;
const ACK: u8 = 10;
const RENEW: u8 = 11;
const RELEASE: u8 = 12;
const SET: u8 = 13;
const DELETE: u8 = 14;
const LIST_QUEUES: u8 = 15;
const LIST_ITEMS: u8 = 16;
const REMOVE: u8 = 17;
const RETRY: u8 = 18;
const SET_TAGGED: u8 = 19;
const RECEIVE_WITH_EXTRAS: u8 = 20;
const COMMIT: u8 = 21;
const GET_ITEM: u8 = 22;
const SET_SCHEDULE: u8 = 23;
const DELETE_SCHEDULE: u8 = 24;
const LIST_SCHEDULES: u8 = 25;
const CHANGE: u8 = 26;
const GET_KEY: u8 = 27;
const FREE_KEY: u8 = 28;
/// The tags between belong to other operations.
const PUBLISH: u8 = 64;
const SUBSCRIBE: u8 = 65;
const UNSUBSCRIBE: u8 = 66;
const LIST_SUBSCRIPTIONS: u8 = 67;
const SET_WITH_TEXTS: u8 = 68;
const GET_QUEUE: u8 = 69;
const BY_ID: u8 = 70;
const MOVE: u8 = 71;
/// The tags between are those of terms.
const RECEIVE_WITH_LATER_EXTRAS: u8 = 75;
const FREE_OLDEST_KEYS: u8 = 76;
/// The tag between is that of an actor.
const SAVE: u8 = 78;
const FINISH: u8 = 79;
const LIST_RESULTS: u8 = 80;
const SIGNAL: u8 = 81;
const UNTRUSTED_MOVE: u8 = 82;
/// The next tag is that of a sender.
const SET_QUOTA: u8 = 83;
const ADD_TRACEBACKS: u8 = 85;
const GET_SCOPED_KEY: u8 = 87;
const FREE_SCOPED_KEY: u8 = 88;
/// The tags between are those of terms.
const MOVE_WITH_WAY: u8 = 91;

/// Replaces a state's byte, to select items by key.
const BY_KEY: u8 = 5;

const FAILED: u8 = 0;
const UNTRIED: u8 = 1;
const DEAD: u8 = 2;
const SNOOZED: u8 = 3;
const NOT_BEGUN: u8 = 4;

/// By their bytes.
const ACTIONS: [ItemAction; 7] = {
    use ItemAction::{Cancel, CancelQuietly, Remove, Restart, Resume, Retry, RetryNow};
    [Retry, RetryNow, Cancel, Remove, CancelQuietly, Restart, Resume]
};

/// Whether an operation with this tag is one of these.
pub(crate) fn is_work(tag: u8) -> bool {
    matches!(tag, PUSH..=FREE_KEY | PUBLISH..=MOVE | RECEIVE_WITH_LATER_EXTRAS..=FREE_OLDEST_KEYS | SAVE..=SET_QUOTA | ADD_TRACEBACKS | GET_SCOPED_KEY..=FREE_SCOPED_KEY | MOVE_WITH_WAY)
}

impl JobOp {
    /// Its tag among all operations.
    pub(crate) fn tag(&self) -> u8 {
        match self {
            Self::Push { .. } => PUSH,
            Self::Commit { .. } => COMMIT,
            Self::Receive { extras, .. } if extras.has_later_ones() => RECEIVE_WITH_LATER_EXTRAS,
            Self::Receive { extras, .. } if *extras != ReceiveExtras::default() => {
                RECEIVE_WITH_EXTRAS
            }
            Self::Receive { .. } => RECEIVE,
            Self::Ack { .. } => ACK,
            Self::Renew { .. } => RENEW,
            Self::Release { .. } => RELEASE,
            Self::ById { .. } => BY_ID,
            Self::Set { texts, .. } if !texts.is_empty() => SET_WITH_TEXTS,
            Self::Set { changes, .. } if changes.needs_tags() => SET_TAGGED,
            Self::Set { .. } => SET,
            Self::GetQueue { .. } => GET_QUEUE,
            Self::Delete { .. } => DELETE,
            Self::ListQueues { .. } => LIST_QUEUES,
            Self::ListItems { .. } => LIST_ITEMS,
            Self::Remove { .. } => REMOVE,
            Self::Retry { .. } => RETRY,
            Self::Change { .. } => CHANGE,
            Self::GetKey { scope: Some(_), .. } => GET_SCOPED_KEY,
            Self::FreeKey { scope: Some(_), .. } => FREE_SCOPED_KEY,
            Self::GetKey { .. } => GET_KEY,
            Self::FreeKey { .. } => FREE_KEY,
            Self::FreeOldestKeys { .. } => FREE_OLDEST_KEYS,
            Self::Move { way: Way::Resume | Way::Restart, .. } => MOVE_WITH_WAY,
            Self::Move { is_trusted: true, .. } => MOVE,
            Self::Move { .. } => UNTRUSTED_MOVE,
            Self::Signal { .. } => SIGNAL,
            Self::GetItem { .. } => GET_ITEM,
            Self::SetSchedule { .. } => SET_SCHEDULE,
            Self::DeleteSchedule { .. } => DELETE_SCHEDULE,
            Self::ListSchedules { .. } => LIST_SCHEDULES,
            Self::Publish { .. } => PUBLISH,
            Self::Save(_) => SAVE,
            Self::Finish { .. } => FINISH,
            Self::ListResults { .. } => LIST_RESULTS,
            Self::Subscribe { .. } => SUBSCRIBE,
            Self::Unsubscribe { .. } => UNSUBSCRIBE,
            Self::ListSubscriptions { .. } => LIST_SUBSCRIPTIONS,
            Self::SetQuota { .. } => SET_QUOTA,
            Self::AddTracebacks { .. } => ADD_TRACEBACKS,
        }
    }

    /// How many bytes [`Self::encode`] appends, if this brings items and is one that [`Self::decode`] accepts.
    pub(crate) fn known_len(&self) -> Option<usize> {
        let counted = |length: usize| varint_len(length as u64) + length;
        let mut bytes = match self {
            Self::Push { .. } => 0,
            Self::Commit { acks, pushes }
                if acks.len() <= MAX_IDS && (1..=MAX_NAMES).contains(&pushes.len()) =>
            {
                2 + acks.iter().copied().map(varint_len).sum::<usize>()
            }
            Self::Publish { acks, pushes, publications }
                if acks.len() <= MAX_IDS
                    && pushes.len() + publications.len() <= MAX_NAMES
                    && !publications.is_empty()
                    && publications.iter().all(|it| is_topic(&it.topic)) =>
            {
                3 + acks.iter().copied().map(varint_len).sum::<usize>()
            }
            _ => return None,
        };
        let mut count = 0;
        let published = self.publications().iter().map(|it| (&*it.topic, &*it.items));
        for (queue, items) in self.batches().chain(published) {
            count += items.len();
            if !(1..=MAX_NAME).contains(&queue.len()) || items.is_empty() || count > MAX_ITEMS {
                return None;
            }
            bytes += counted(queue.len()) + varint_len(items.len() as u64);
            bytes += items.iter().map(|item| counted(item.len())).sum::<usize>();
        }
        Some(bytes)
    }

    /// Appends all but the tag.
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        match self {
            Self::Push { queue, items } => write_batch(queue, items, writer),
            Self::Commit { acks, pushes } => write_commit(acks, pushes, writer),
            Self::Publish { acks, pushes, publications } => {
                write_commit(acks, pushes, writer);
                write_publications(publications, writer);
            }
            Self::Finish { acks, pushes, publications, for_parents } => {
                write_commit(acks, pushes, writer);
                write_publications(publications, writer);
                for_parents.encode(writer);
            }
            Self::Save(save) => save.encode(writer),
            Self::ListResults { whose, after, most } => {
                let (queue, number) = match whose {
                    Whose::Lease(lease) => ("", *lease),
                    Whose::Job(queue, id) => (&**queue, *id),
                };
                text(queue, writer);
                [number, *after, (*most).into()].into_iter().for_each(|it| writer.varint(it));
            }
            Self::Receive { queues, most, lease, extras } => {
                writer.count(queues.len());
                queues.iter().for_each(|queue| text(queue, writer));
                writer.varint((*most).into());
                optional(*lease, writer);
                if *extras != ReceiveExtras::default() {
                    number_list(&extras.acks, writer);
                    text(extras.worker.as_deref().unwrap_or_default(), writer);
                }
                if extras.has_later_ones() {
                    writer.bool(extras.runs);
                    writer.varint(extras.time);
                }
            }
            Self::Ack { leases } => number_list(leases, writer),
            Self::Renew { leases, lease } => {
                number_list(leases, writer);
                optional(*lease, writer);
            }
            Self::Release { leases, as_what, error } => {
                number_list(leases, writer);
                write_release(*as_what, error, writer);
            }
            Self::ById { queue, ids, report } => {
                text(queue, writer);
                number_list(ids, writer);
                write_report(report, writer);
            }
            Self::Set { queue, changes, texts } => {
                text(queue, writer);
                if !texts.is_empty() {
                    texts.encode(writer);
                    writer.bool(changes.needs_tags());
                }
                changes.encode(writer);
            }
            Self::Delete { queue } | Self::GetQueue { queue } | Self::FreeOldestKeys { queue } => {
                text(queue, writer)
            }
            Self::Move { queue, to, ids, time, is_trusted, way } => {
                if *way != Way::ByTask {
                    write_flags([*is_trusted, *way == Way::Restart], writer);
                }
                text(queue, writer);
                text(to.as_deref().unwrap_or_default(), writer);
                number_list(ids, writer);
                writer.varint(*time);
            }
            Self::ListQueues { prefix, after, most } => {
                text(prefix, writer);
                writer.bool(after.is_some());
                if let Some(after) = after {
                    text(after, writer);
                }
                writer.varint((*most).into());
            }
            Self::ListItems { queue, state, after, most } => {
                text(queue, writer);
                writer.u8(state.map_or(0, State::tag));
                writer.varint(*after);
                writer.varint((*most).into());
            }
            Self::Remove { queue, which } => {
                text(queue, writer);
                match which {
                    Which::Ids(ids) => {
                        writer.u8(0);
                        number_list(ids, writer);
                    }
                    Which::State(state) => writer.u8(state.tag()),
                    Which::Key(key) => {
                        writer.u8(BY_KEY);
                        text(key, writer);
                    }
                }
            }
            Self::Retry { queue, ids } => {
                text(queue, writer);
                number_list(ids, writer);
            }
            Self::Change { queue, action, selection: Selection { ids, states, before_lease } } => {
                text(queue, writer);
                writer.u8(*action as u8);
                number_list(ids, writer);
                writer.u8(states.bits());
                writer.varint(*before_lease);
            }
            Self::GetKey { queue, key, scope } | Self::FreeKey { queue, key, scope } => {
                [queue, key].into_iter().chain(scope).for_each(|it| text(it, writer));
            }
            Self::GetItem { queue, by } => {
                text(queue, writer);
                write_by(by, writer);
            }
            Self::Signal { queue, by, signal } => {
                text(queue, writer);
                write_by(by, writer);
                signal.encode(writer);
            }
            Self::SetSchedule { queue, schedule } => {
                text(queue, writer);
                schedule.encode(writer);
            }
            Self::DeleteSchedule { queue, name } => {
                text(queue, writer);
                text(name, writer);
            }
            Self::ListSchedules { queue, after, most } => {
                text(queue, writer);
                text(after, writer);
                writer.varint((*most).into());
            }
            Self::Subscribe { queue, pattern, lossy } => {
                text(queue, writer);
                pattern.encode(writer);
                writer.bool(*lossy);
            }
            Self::Unsubscribe { queue, pattern } => {
                text(queue, writer);
                pattern.encode(writer);
            }
            Self::AddTracebacks { queue, tracebacks } => {
                text(queue, writer);
                Traceback::encode_all(tracebacks, writer);
            }
            Self::SetQuota { holder, resource, limit } => {
                text(holder, writer);
                writer.u8(*resource as u8);
                writer.varint(*limit);
            }
            Self::ListSubscriptions { queue, topic, after, most } => {
                text(queue.as_deref().unwrap_or_default(), writer);
                text(topic.as_deref().unwrap_or_default(), writer);
                writer.bool(after.is_some());
                if let Some((queue, pattern)) = after {
                    writer.zigzag(*queue);
                    pattern.encode(writer);
                }
                writer.varint((*most).into());
            }
        }
    }

    /// Reads what [`Self::encode`] wrote after this tag. A content that is most of the `message` shares its memory.
    pub(crate) fn decode(
        tag: u8,
        reader: &mut Reader<'_>,
        message: Option<&Bytes>,
    ) -> Result<Self, Malformed> {
        Ok(match tag {
            PUSH => {
                let Batch { queue, items } = batch(reader, MAX_ITEMS, message)?;
                Self::Push { queue, items }
            }
            COMMIT => commit(reader, message)?,
            PUBLISH | FINISH => publish(tag, reader, message)?,
            SAVE => Self::Save(Save::decode(reader)?),
            LIST_RESULTS => {
                let (queue, number) = (read_text(reader, MAX_NAME)?, reader.varint()?);
                let whose =
                    if queue.is_empty() { Whose::Lease(number) } else { Whose::Job(queue, number) };
                Self::ListResults {
                    whose,
                    after: reader.varint()?,
                    most: page(reader, MAX_TOUCHED)?,
                }
            }
            RECEIVE | RECEIVE_WITH_EXTRAS | RECEIVE_WITH_LATER_EXTRAS => {
                let count = at_least_one(reader.count(MAX_NAMES)?)?;
                let queues = (0..count).map(|_| name(reader)).collect::<Result<_, _>>()?;
                let (most, lease) = (page(reader, MAX_ITEMS)?, lease(reader)?);
                let extras =
                    if tag == RECEIVE { ReceiveExtras::default() } else { extras(tag, reader)? };
                Self::Receive { queues, most, lease, extras }
            }
            ACK => Self::Ack { leases: leases(reader)? },
            RENEW => Self::Renew { leases: leases(reader)?, lease: lease(reader)? },
            RELEASE => {
                let leases = leases(reader)?;
                let (as_what, error) = release(reader)?;
                Self::Release { leases, as_what, error }
            }
            BY_ID => {
                Self::ById { queue: name(reader)?, ids: leases(reader)?, report: report(reader)? }
            }
            SET | SET_TAGGED | SET_WITH_TEXTS => set(tag, reader)?,
            GET_QUEUE => Self::GetQueue { queue: name(reader)? },
            MOVE | UNTRUSTED_MOVE => move_items(reader, tag == MOVE, Way::ByTask)?,
            MOVE_WITH_WAY => {
                let [is_trusted, restarts] = flags(reader)?;
                move_items(reader, is_trusted, if restarts { Way::Restart } else { Way::Resume })?
            }
            FREE_OLDEST_KEYS => Self::FreeOldestKeys { queue: name(reader)? },
            DELETE => Self::Delete { queue: name(reader)? },
            LIST_QUEUES => {
                let prefix = read_text(reader, MAX_NAME)?;
                let after = if reader.bool()? { Some(name(reader)?) } else { None };
                Self::ListQueues { prefix, after, most: page(reader, MAX_TOUCHED)? }
            }
            LIST_ITEMS => {
                let queue = name(reader)?;
                let state = match reader.u8()? {
                    0 => None,
                    tag => Some(state_of(tag)?),
                };
                let after = reader.varint()?;
                Self::ListItems { queue, state, after, most: page(reader, MAX_TOUCHED)? }
            }
            REMOVE => {
                let queue = name(reader)?;
                let which = match reader.u8()? {
                    0 => Which::Ids(leases(reader)?),
                    BY_KEY => Which::Key(name(reader)?),
                    tag => Which::State(state_of(tag)?),
                };
                Self::Remove { queue, which }
            }
            RETRY => Self::Retry { queue: name(reader)?, ids: list_of_numbers(reader, MAX_IDS)? },
            CHANGE => change(reader)?,
            GET_KEY | GET_SCOPED_KEY => Self::GetKey {
                queue: name(reader)?,
                key: name(reader)?,
                scope: (tag == GET_SCOPED_KEY).then(|| name(reader)).transpose()?,
            },
            FREE_KEY | FREE_SCOPED_KEY => Self::FreeKey {
                queue: name(reader)?,
                key: name(reader)?,
                scope: (tag == FREE_SCOPED_KEY).then(|| name(reader)).transpose()?,
            },
            GET_ITEM => Self::GetItem { queue: name(reader)?, by: by(reader)? },
            SIGNAL => {
                let (queue, by) = (name(reader)?, by(reader)?);
                Self::Signal { queue, by, signal: Signal::decode(reader)? }
            }
            SET_SCHEDULE => {
                Self::SetSchedule { queue: name(reader)?, schedule: Schedule::decode(reader)? }
            }
            DELETE_SCHEDULE => Self::DeleteSchedule { queue: name(reader)?, name: name(reader)? },
            LIST_SCHEDULES => {
                let (queue, after) = (name(reader)?, read_text(reader, MAX_NAME)?);
                Self::ListSchedules { queue, after, most: page(reader, MAX_TOUCHED)? }
            }
            SUBSCRIBE => {
                let (queue, pattern) = (name(reader)?, TopicPattern::decode(reader)?);
                Self::Subscribe { queue, pattern, lossy: reader.bool()? }
            }
            UNSUBSCRIBE => {
                Self::Unsubscribe { queue: name(reader)?, pattern: TopicPattern::decode(reader)? }
            }
            LIST_SUBSCRIPTIONS => list_subscriptions(reader)?,
            ADD_TRACEBACKS => Self::AddTracebacks {
                queue: name(reader)?,
                tracebacks: Traceback::decode_all(reader)?,
            },
            SET_QUOTA => {
                let (holder, resource) = (name(reader)?, Resource::decode(reader.u8()?)?);
                let limit = Some(reader.varint()?).filter(|limit| *limit <= MAX_LIMIT);
                let limit = limit.ok_or(Malformed("a quota is too great"))?;
                Self::SetQuota { holder, resource, limit }
            }
            _ => return Err(Malformed("an operation's tag is unknown")),
        })
    }
}

fn write_by(by: &By, writer: &mut Writer<'_>) {
    match by {
        By::Id(id) => {
            writer.u8(0);
            writer.varint(*id);
        }
        By::Key(key) => {
            writer.u8(1);
            text(key, writer);
        }
        By::ScopedKey { key, scope } => {
            writer.u8(2);
            [key, scope].into_iter().for_each(|it| text(it, writer));
        }
        By::Heard { key, scope, topics } => {
            writer.u8(3);
            [key, scope].into_iter().for_each(|it| text(it, writer));
            writer.count(topics.len());
            topics.iter().for_each(|it| it.encode(writer));
        }
    }
}

fn by(reader: &mut Reader<'_>) -> Result<By, Malformed> {
    match reader.u8()? {
        0 => reader.varint().map(By::Id),
        1 => name(reader).map(By::Key),
        2 => Ok(By::ScopedKey { key: name(reader)?, scope: name(reader)? }),
        3 => {
            let (key, scope) = (name(reader)?, name(reader)?);
            let count = reader.count(super::limits::MAX_TASKS)?;
            let topics = (0..count).map(|_| TopicPattern::decode(reader));
            Ok(By::Heard { key, scope, topics: topics.collect::<Result<_, _>>()? })
        }
        _ => Err(Malformed("a way to find an item is unknown")),
    }
}

fn write_batch(queue: &str, items: &[Content], writer: &mut Writer<'_>) {
    text(queue, writer);
    writer.count(items.len());
    items.iter().for_each(|item| write_content(item, writer));
}

fn batch(
    reader: &mut Reader<'_>,
    most: usize,
    message: Option<&Bytes>,
) -> Result<Batch, Malformed> {
    let queue = name(reader)?;
    let count = at_least_one(reader.count(most)?)?;
    let items = (0..count).map(|_| content(reader, message)).collect::<Result<_, _>>()?;
    Ok(Batch { queue, items })
}

fn write_commit(acks: &[u64], pushes: &[Batch], writer: &mut Writer<'_>) {
    number_list(acks, writer);
    write_batches(pushes, writer);
}

fn write_publications(publications: &[Publication], writer: &mut Writer<'_>) {
    writer.count(publications.len());
    publications.iter().for_each(|it| write_batch(&it.topic, &it.items, writer));
}

pub(super) fn write_batches(pushes: &[Batch], writer: &mut Writer<'_>) {
    writer.count(pushes.len());
    pushes.iter().for_each(|batch| write_batch(&batch.queue, &batch.items, writer));
}

/// As many batches as can follow those of the same call that were read before.
pub(super) fn batches(
    reader: &mut Reader<'_>,
    before: &[Batch],
    message: Option<&Bytes>,
) -> Result<Vec<Batch>, Malformed> {
    let mut items_left = MAX_ITEMS - before.iter().map(|batch| batch.items.len()).sum::<usize>();
    let count = reader.count(MAX_NAMES - before.len())?;
    let next = |_| batch(reader, items_left, message).inspect(|it| items_left -= it.items.len());
    (0..count).map(next).collect()
}

fn commit(reader: &mut Reader<'_>, message: Option<&Bytes>) -> Result<JobOp, Malformed> {
    let (acks, pushes) = (list_of_numbers(reader, MAX_IDS)?, batches(reader, &[], message)?);
    at_least_one(acks.len() + pushes.len())?;
    Ok(JobOp::Commit { acks, pushes })
}

fn publish(tag: u8, reader: &mut Reader<'_>, message: Option<&Bytes>) -> Result<JobOp, Malformed> {
    let (acks, pushes) = (list_of_numbers(reader, MAX_IDS)?, batches(reader, &[], message)?);
    let publication = |Batch { queue: topic, items }| match is_topic(&topic) {
        true => Ok(Publication { topic, items }),
        false => Err(Malformed("a topic's name has *")),
    };
    let published = batches(reader, &pushes, message)?;
    let publications: Vec<_> = published.into_iter().map(publication).collect::<Result<_, _>>()?;
    if tag == FINISH {
        let for_parents = ForParents::decode(reader, acks.len(), pushes.len())?;
        return Ok(JobOp::Finish { acks, pushes, publications, for_parents });
    }
    at_least_one(publications.len())?;
    Ok(JobOp::Publish { acks, pushes, publications })
}

fn list_subscriptions(reader: &mut Reader<'_>) -> Result<JobOp, Malformed> {
    let given = |text: Box<str>| (!text.is_empty()).then_some(text);
    let (queue, topic) = (given(read_text(reader, MAX_NAME)?), given(read_text(reader, MAX_NAME)?));
    let after = match reader.bool()? {
        true => Some((reader.zigzag()?, TopicPattern::decode(reader)?)),
        false => None,
    };
    Ok(JobOp::ListSubscriptions { queue, topic, after, most: page(reader, MAX_TOUCHED)? })
}

fn change(reader: &mut Reader<'_>) -> Result<JobOp, Malformed> {
    let queue = name(reader)?;
    let action =
        *ACTIONS.get(usize::from(reader.u8()?)).ok_or(Malformed("an action is unknown"))?;
    let ids = list_of_numbers(reader, MAX_TOUCHED)?;
    at_least_one(ids.len())?;
    let states = StateSet::of_bits(reader.u8()?).ok_or(UNKNOWN_STATE)?;
    let selection = Selection { ids, states, before_lease: reader.varint()? };
    Ok(JobOp::Change { queue, action, selection })
}

fn extras(tag: u8, reader: &mut Reader<'_>) -> Result<ReceiveExtras, Malformed> {
    let (acks, worker) = (list_of_numbers(reader, MAX_IDS)?, read_text(reader, MAX_NAME)?);
    let worker = (!worker.is_empty()).then(|| worker.into());
    let mut extras = ReceiveExtras { acks, worker, ..ReceiveExtras::default() };
    let has_any = if tag == RECEIVE_WITH_LATER_EXTRAS {
        (extras.runs, extras.time) = (reader.bool()?, time(reader)?);
        extras.has_later_ones()
    } else {
        extras != ReceiveExtras::default()
    };
    at_least_one(has_any.into()).map(|_| extras)
}

fn set(tag: u8, reader: &mut Reader<'_>) -> Result<JobOp, Malformed> {
    let queue = name(reader)?;
    let (texts, has_tags) = match tag {
        SET_WITH_TEXTS => (TextChanges::decode(reader)?, reader.bool()?),
        _ => (TextChanges::default(), tag == SET_TAGGED),
    };
    let changes = SettingChanges::decode(has_tags, reader)?;
    Ok(JobOp::Set { queue, changes, texts })
}

fn move_items(reader: &mut Reader<'_>, is_trusted: bool, way: Way) -> Result<JobOp, Malformed> {
    let (queue, to) = (name(reader)?, read_text(reader, MAX_NAME)?);
    let ids = list_of_numbers(reader, MAX_TOUCHED)?;
    if !ids.is_sorted_by(|id, next| id < next) {
        return Err(Malformed("the ids of a move do not rise"));
    }
    Ok(JobOp::Move {
        queue,
        to: (!to.is_empty()).then_some(to),
        ids,
        time: time(reader)?,
        is_trusted,
        way,
    })
}

fn write_release(as_what: Released, error: &str, writer: &mut Writer<'_>) {
    match as_what {
        Released::Failed(delay) => {
            writer.u8(FAILED);
            optional(delay, writer);
        }
        Released::Untried(delay) => {
            writer.u8(UNTRIED);
            writer.varint(delay.into());
        }
        Released::Snoozed(delay) => {
            writer.u8(SNOOZED);
            writer.varint(delay.into());
        }
        Released::NotBegun(delay) => {
            writer.u8(NOT_BEGUN);
            writer.varint(delay.into());
        }
        Released::Dead => writer.u8(DEAD),
    }
    text(error, writer);
}

fn release(reader: &mut Reader<'_>) -> Result<(Released, Box<str>), Malformed> {
    let as_what = match reader.u8()? {
        FAILED => Released::Failed(read_optional(reader, 0..=MAX_RELEASE_DELAY)?),
        UNTRIED => Released::Untried(number(reader, 0..=MAX_RELEASE_DELAY)?),
        SNOOZED => Released::Snoozed(number(reader, 0..=MAX_RELEASE_DELAY)?),
        NOT_BEGUN => Released::NotBegun(number(reader, 0..=MAX_RELEASE_DELAY)?),
        DEAD => Released::Dead,
        _ => return Err(Malformed("a release's kind is unknown")),
    };
    Ok((as_what, read_text(reader, MAX_ERROR)?))
}

/// A report has the tag and the fields of the operation that it stands for.
fn write_report(report: &Report, writer: &mut Writer<'_>) {
    match report {
        Report::Ack => writer.u8(ACK),
        Report::Renew(lease) => {
            writer.u8(RENEW);
            optional(*lease, writer);
        }
        Report::Release(as_what, error) => {
            writer.u8(RELEASE);
            write_release(*as_what, error, writer);
        }
    }
}

fn report(reader: &mut Reader<'_>) -> Result<Report, Malformed> {
    match reader.u8()? {
        ACK => Ok(Report::Ack),
        RENEW => lease(reader).map(Report::Renew),
        RELEASE => release(reader).map(|(as_what, error)| Report::Release(as_what, error)),
        _ => Err(Malformed("a report's kind is unknown")),
    }
}

pub(super) fn write_content(item: &Content, writer: &mut Writer<'_>) {
    writer.count(item.len());
    writer.bytes(item.bytes());
}

pub(super) fn content(
    reader: &mut Reader<'_>,
    message: Option<&Bytes>,
) -> Result<Content, Malformed> {
    let length = reader.count(MAX_CONTENT)?;
    let bytes = reader.take(length)?;
    match message.filter(|message| length >= message.len() / 4 * 3) {
        Some(message) => Content::share(message.slice_ref(bytes)),
        None => Content::read(bytes),
    }
}

const UNKNOWN_STATE: Malformed = Malformed("an item's state is unknown");

fn state_of(tag: u8) -> Result<State, Malformed> {
    State::of_tag(tag).ok_or(UNKNOWN_STATE)
}

pub(super) fn text(text: &str, writer: &mut Writer<'_>) {
    writer.count(text.len());
    writer.bytes(text.as_bytes());
}

pub(super) fn read_text(reader: &mut Reader<'_>, longest: usize) -> Result<Box<str>, Malformed> {
    let length = reader.count(longest)?;
    let text = str::from_utf8(reader.take(length)?);
    text.map(Into::into).map_err(|_| Malformed("a text is not UTF-8"))
}

pub(super) fn name(reader: &mut Reader<'_>) -> Result<Box<str>, Malformed> {
    let name = read_text(reader, MAX_NAME)?;
    if name.is_empty() { Err(Malformed("a name is empty")) } else { Ok(name) }
}

/// Appends how many there are, and each.
pub(crate) fn number_list(numbers: &[u64], writer: &mut Writer<'_>) {
    writer.count(numbers.len());
    numbers.iter().for_each(|number| writer.varint(*number));
}

/// Reads what [`number_list`] wrote.
pub(crate) fn list_of_numbers(reader: &mut Reader<'_>, most: usize) -> Result<Vec<u64>, Malformed> {
    (0..reader.count(most)?).map(|_| reader.varint()).collect()
}

fn leases(reader: &mut Reader<'_>) -> Result<Vec<u64>, Malformed> {
    let leases = list_of_numbers(reader, MAX_IDS)?;
    at_least_one(leases.len())?;
    Ok(leases)
}

fn at_least_one(count: usize) -> Result<usize, Malformed> {
    if count == 0 { Err(Malformed("an operation asks for nothing")) } else { Ok(count) }
}

/// 0 for none, or one more than the number.
fn optional(number: Option<u32>, writer: &mut Writer<'_>) {
    writer.varint(number.map_or(0, |number| u64::from(number) + 1));
}

type Range = std::ops::RangeInclusive<u32>;

fn read_optional(reader: &mut Reader<'_>, range: Range) -> Result<Option<u32>, Malformed> {
    let number = reader.varint()?.checked_sub(1);
    number.map(|number| within(number, range)).transpose()
}

pub(super) fn number(reader: &mut Reader<'_>, range: Range) -> Result<u32, Malformed> {
    within(reader.varint()?, range)
}

fn within(number: u64, range: Range) -> Result<u32, Malformed> {
    let number = u32::try_from(number).ok().filter(|number| range.contains(number));
    number.ok_or(Malformed("a number is out of its range"))
}

fn lease(reader: &mut Reader<'_>) -> Result<Option<u32>, Malformed> {
    read_optional(reader, LEASE)
}

/// How many are asked for: 1 to `most`.
fn page(reader: &mut Reader<'_>, most: usize) -> Result<u32, Malformed> {
    number(reader, 1..=u32::try_from(most).unwrap_or(u32::MAX))
}

pub(super) fn write_maybe<T>(
    value: Option<T>,
    writer: &mut Writer<'_>,
    write: fn(T, &mut Writer<'_>),
) {
    writer.bool(value.is_some());
    value.into_iter().for_each(|value| write(value, writer));
}

pub(super) fn maybe<'a, T>(
    reader: &mut Reader<'a>,
    read: impl FnOnce(&mut Reader<'a>) -> Result<T, Malformed>,
) -> Result<Option<T>, Malformed> {
    reader.bool()?.then(|| read(reader)).transpose()
}

/// One byte. With only the first flag it is a bool, so a bool of an earlier release can become flags.
pub(super) fn write_flags<const N: usize>(flags: [bool; N], writer: &mut Writer<'_>) {
    writer.u8(flags.into_iter().rev().fold(0, |byte, flag| byte << 1 | u8::from(flag)));
}

pub(super) fn flags<const N: usize>(reader: &mut Reader<'_>) -> Result<[bool; N], Malformed> {
    let byte =
        Some(reader.u8()?).filter(|it| it >> N == 0).ok_or(Malformed("a flag is unknown"))?;
    Ok(std::array::from_fn(|bit| byte >> bit & 1 == 1))
}
