//! The parts that are no items: tasks, texts, kept keys, schedules, subscriptions and quotas.

use super::queues::counted;
use super::{Each, KEPT_KEY, QUOTA, SCHEDULE, SUBSCRIPTION, TASK, TEXTS, text, unsigned};
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::kept_keys::Kept;
use crate::core::jobs::queue::items::scopes::{Key, Scope};
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::tables::schedules::Stored;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::work::limits::{MAX_LIMIT, MAX_NAME, MAX_SUBSCRIPTIONS};
use crate::model::operation::work::{Schedule, Skips, Texts, TopicPattern};
use crate::model::operation::{Name, QueueId, Resource, with_reserve};

pub(super) fn encode_tasks<E>(
    queue: &StoredQueue,
    part: &mut Vec<u8>,
    each: Each<'_, E>,
) -> Result<(), E> {
    queue.ready().tasks.iter().try_for_each(|task| {
        part.clear();
        let mut writer = Writer::new(part);
        unsigned(TASK, task.first_id, &mut writer);
        writer.count(task.name().len());
        writer.bytes(task.name());
        each(part)
    })
}

impl Queues {
    pub(super) fn encode_besides_items<E>(
        &self,
        (id, queue): (QueueId, &StoredQueue),
        part: &mut Vec<u8>,
        each: Each<'_, E>,
    ) -> Result<(), E> {
        if let Some(texts) = queue.texts() {
            part.clear();
            part.push(TEXTS);
            texts.encode(&mut Writer::new(part));
            each(part)?;
        }
        let keys = queue.work().and_then(|work| work.indexes.keys());
        for Kept { key, tick, id: item, replaces } in
            keys.into_iter().flat_map(|keys| keys.kept.iter())
        {
            part.clear();
            let mut writer = Writer::new(part);
            unsigned(KEPT_KEY, tick, &mut writer);
            writer.count(key.name.len());
            writer.bytes(key.name.as_bytes());
            let has_more = replaces || key.scope != Scope::NONE;
            if item > 0 || has_more {
                writer.varint(item);
            }
            if has_more {
                writer.bool(replaces);
                writer.varint(key.scope.number());
            }
            each(part)?;
        }
        for Stored { schedule, version, next_try } in self.schedules.of(id, "") {
            part.clear();
            let mut writer = Writer::new(part);
            unsigned(SCHEDULE, *version, &mut writer);
            writer.varint(*next_try);
            schedule.encode(&mut writer);
            schedule.skips.encode(&mut writer);
            each(part)?;
        }
        for (pattern, lossy) in self.subscriptions.of(id) {
            part.clear();
            let mut writer = Writer::new(part);
            writer.u8(SUBSCRIPTION);
            pattern.encode(&mut writer);
            writer.bool(lossy);
            each(part)?;
        }
        Ok(())
    }

    pub(super) fn take_subscription(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let (pattern, lossy) = (TopicPattern::decode(reader)?, reader.bool()?);
        let (id, name) = self.last_queue().ok_or(Malformed("a subscription is of no queue"))?;
        if !self.change_rules(&name, |_, all| all.put(id, &pattern, lossy))
            || self.subscriptions.len() as u64 > with_reserve(MAX_SUBSCRIPTIONS as u64)
        {
            return Err(Malformed("a subscription is there twice, or there are too many"));
        }
        Ok(())
    }

    pub(super) fn take_task(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let (first_id, name) = (reader.varint()?, text(reader, MAX_NAME)?);
        self.fill_last(|_, queue, _| {
            let fits = queue.counts() == [0; 4]
                && first_id < queue.ready().next_id()
                && queue.tasks_mut().restore(name.as_bytes(), first_id);
            fits.then_some(()).ok_or(Malformed("a task contradicts the rest of its queue"))
        })
    }

    pub(super) fn take_texts(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let texts = Texts::decode(reader)?;
        self.fill_last(|_, queue, _| {
            let kept = queue.with_work(|work, _| work.set_texts(texts));
            kept.ok_or(Malformed("a queue without settings has texts"))
        })
    }

    pub(super) fn take_kept_key(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let (tick, name) = (counted(reader)?, text(reader, MAX_NAME)?);
        let id = if reader.is_empty() { 0 } else { counted(reader)? };
        let (mut replaces, mut scope) = (false, Scope::NONE);
        if !reader.is_empty() {
            replaces = reader.bool()?;
            let read =
                Scope::restored(reader.varint()?).filter(|it| replaces || *it != Scope::NONE);
            scope = read.ok_or(Malformed("a kept key's scope is impossible"))?;
        }
        let kept = Kept { key: Key { name, scope }, tick, id, replaces };
        self.fill_last(|_, queue, _| {
            let kept = queue.with_work(|work, _| {
                work.indexes.of_options.get_or_insert_default().keys.kept.keep(kept);
            });
            kept.ok_or(Malformed("a queue without settings keeps a key"))
        })
    }

    pub(super) fn take_schedule(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let (version, next_try) = (reader.varint()?, counted(reader)?);
        let mut schedule = Schedule::decode(reader)?;
        schedule.skips = Skips::decode(reader)?;
        let stored = Stored { schedule, version, next_try };
        let (id, name) = self.last_queue().ok_or(Malformed("a schedule is of no queue"))?;
        if version > self.schedules.last_version
            || !self.change_rules(&name, |all, _| all.insert(id, stored))
        {
            return Err(Malformed("a schedule contradicts the rest of the state"));
        }
        Ok(())
    }

    fn last_queue(&self) -> Option<(QueueId, Name)> {
        self.queues.last_key_value().map(|(id, queue)| (*id, queue.name.clone()))
    }

    pub(super) fn encode_quotas<E>(&self, part: &mut Vec<u8>, each: Each<'_, E>) -> Result<(), E> {
        self.quotas.iter().try_for_each(|(holder, resource, limit)| {
            part.clear();
            let mut writer = Writer::new(part);
            unsigned(QUOTA, holder.len() as u64, &mut writer);
            writer.bytes(holder.as_bytes());
            unsigned(resource as u8, limit, &mut writer);
            each(part)
        })
    }

    pub(super) fn encode_overdrafts<E>(
        &self,
        part: &mut Vec<u8>,
        each: Each<'_, E>,
    ) -> Result<(), E> {
        self.overdrafts.iter().try_for_each(|(prefix, owed)| {
            part.clear();
            let mut writer = Writer::new(part);
            unsigned(super::OWED, prefix.len() as u64, &mut writer);
            writer.bytes(prefix.as_bytes());
            owed.into_iter().for_each(|bytes| writer.varint(bytes));
            each(part)
        })
    }

    pub(super) fn take_overdraft(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let length = reader.count(MAX_NAME)?;
        let prefix = str::from_utf8(reader.take(length)?).ok();
        let owed = [counted(reader)?, counted(reader)?, counted(reader)?];
        let is_new = prefix.is_some_and(|it| self.overdrafts.set(it.into(), owed).is_none());
        is_new.then_some(()).ok_or(Malformed("an overdraft has no prefix, or is there twice"))
    }

    pub(super) fn take_quota(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let (holder, resource) = (text(reader, MAX_NAME)?, Resource::decode(reader.u8()?)?);
        let limit = reader.varint()?;
        let fits = (1..=MAX_LIMIT).contains(&limit)
            && self.quotas.set(&holder, resource, limit) == Some(0);
        fits.then_some(()).ok_or(Malformed("a quota is impossible, or is there twice"))
    }
}
