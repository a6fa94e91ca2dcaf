//! Schedules. Replicas find their times and send them in `Fire`; the state only makes sure that each time fires once.

use std::ops::Bound::Excluded;
use std::sync::Arc;

use crate::core::jobs::queue::Queues;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::memory::size::Size;
use crate::core::jobs::tree::{Tree, TreeSet};
use crate::model::codec::Writer;
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_SCHEDULES};
use crate::model::operation::work::{Content, ItemOptions, JobReply, Occurrence, Schedule, Skips};
use crate::model::operation::{Name, QueueId, Rejection};
use crate::model::types::Level;

/// How long a schedule waits after its item was refused, in milliseconds.
const TRY_AGAIN: u64 = 60_000;

type Key = (QueueId, Arc<str>);

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Schedules {
    all: Tree<Key, Stored>,
    by_version: Tree<u64, Key>,
    /// When each is tried next, and its version.
    by_try: TreeSet<(u64, u64)>,
    pub(in crate::core::jobs::queue) last_version: u64,
    size: Size,
}

#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) struct Stored {
    pub(in crate::core::jobs::queue) schedule: Schedule,
    /// Each change takes a new one. So a `Fire` that was made before the change does nothing.
    pub(in crate::core::jobs::queue) version: u64,
    /// Its next time; later if its item was refused.
    pub(in crate::core::jobs::queue) next_try: u64,
}

impl Schedules {
    pub(in crate::core::jobs::queue) fn size(&self) -> Size {
        self.size
    }

    /// Those of a queue whose names come after this one.
    pub(in crate::core::jobs::queue) fn of(
        &self,
        queue: QueueId,
        after: &str,
    ) -> impl Iterator<Item = &Stored> {
        let later = self.all.iter_from::<Key>(Excluded(&(queue, after.into())));
        later.take_while(move |((of, _), _)| *of == queue).map(|(_, stored)| stored)
    }

    /// Adds one. False if another one has its name or version, or there are too many.
    pub(in crate::core::jobs::queue) fn insert(&mut self, queue: QueueId, stored: Stored) -> bool {
        let key = (queue, Arc::clone(&stored.schedule.name));
        self.size += Size::of_schedule(&stored.schedule);
        self.by_try.insert((stored.next_try, stored.version));
        let is_new = self.by_version.insert(stored.version, key.clone()).is_none();
        self.all.insert(key, stored).is_none() && is_new && self.all.len() <= MAX_SCHEDULES
    }

    /// Adds or replaces one, with a new version.
    fn put(&mut self, queue: QueueId, schedule: Schedule, next_try: u64) {
        self.remove(queue, &schedule.name);
        self.last_version += 1;
        self.insert(queue, Stored { schedule, version: self.last_version, next_try });
    }

    fn remove(&mut self, queue: QueueId, name: &str) {
        if let Some(stored) = self.all.remove(&(queue, name.into())) {
            self.size -= Size::of_schedule(&stored.schedule);
            self.by_try.remove(&(stored.next_try, stored.version));
            self.by_version.remove(&stored.version);
        }
    }

    /// Gives how many the queue had.
    pub(in crate::core::jobs::queue) fn remove_all_of(&mut self, queue: QueueId) -> u64 {
        let names: Vec<_> = self.of(queue, "").map(|it| Arc::clone(&it.schedule.name)).collect();
        names.iter().for_each(|name| self.remove(queue, name));
        names.len() as u64
    }

    fn with_version(&self, version: u64) -> Option<(QueueId, &Schedule)> {
        let key = self.by_version.get(&version)?;
        Some((key.0, &self.all.get(key)?.schedule))
    }

    /// Adds nothing if there never was a schedule.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        if self.last_version > 0 {
            digest.add(self.last_version);
        }
        for ((queue, _), Stored { schedule, version, next_try }) in self.all.iter() {
            [queue.cast_unsigned(), *version, *next_try].into_iter().for_each(|it| digest.add(it));
            let mut bytes = Vec::new();
            schedule.encode(&mut Writer::new(&mut bytes));
            schedule.skips.encode(&mut Writer::new(&mut bytes));
            digest.add_bytes(&bytes);
        }
    }
}

impl Queues {
    pub(in crate::core::jobs::queue) fn set_schedule(
        &mut self,
        queue: &str,
        new: &Schedule,
    ) -> Result<JobReply, Rejection> {
        let key = self.find(queue).map(|id| (id, Arc::clone(&new.name)));
        let old = key.and_then(|key| self.schedules.all.get(&key)).map(|old| &old.schedule);
        if old.is_none() && self.schedules.all.len() >= MAX_SCHEDULES {
            return Err(Rejection::SchedulesFull);
        }
        let more = Size::of_schedule(new).beyond(old.map(Size::of_schedule).unwrap_or_default());
        self.admission().admit(more, self.find(queue).as_slice())?;
        let same_times = old.filter(|old| (&old.cron, &old.zone) == (&new.cron, &new.zone));
        let (last, skips) = old.map(|old| (old.last, old.skips)).unwrap_or_default();
        let next = same_times.unwrap_or(new).next;
        let schedule = Schedule { next, last, skips, ..new.clone() };
        let id = self.find_or_make(Name::from(queue))?;
        self.schedules.put(id, schedule.clone(), next.time);
        Ok(JobReply::Schedules(vec![schedule], false))
    }

    pub(in crate::core::jobs::queue) fn delete_schedule(
        &mut self,
        queue: &str,
        name: &str,
    ) -> JobReply {
        if let Some(id) = self.find(queue) {
            self.schedules.remove(id, name);
        }
        JobReply::Deleted
    }

    pub(in crate::core::jobs::queue) fn list_schedules(
        &self,
        queue: &str,
        after: &str,
        most: u32,
    ) -> Result<JobReply, Rejection> {
        let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
        let (mut page, mut bytes) = (Vec::new(), 0);
        for Stored { schedule, .. } in self.schedules.of(id, after) {
            bytes += Size::of_schedule(schedule).lean;
            if page.len() == most as usize || bytes > MAX_ANSWER as u64 {
                return Ok(JobReply::Schedules(page, true));
            }
            page.push(schedule.clone());
        }
        Ok(JobReply::Schedules(page, false))
    }

    /// See `InternalOp::Fire`.
    pub(in crate::core::jobs::queue) fn fire(
        &mut self,
        version: u64,
        now: u64,
        at: u64,
        next: Occurrence,
    ) {
        let Some((id, schedule)) = self.schedules.with_version(version) else { return };
        let Some(queue) = self.queues.get(&id).map(|queue| queue.name.to_string()) else { return };
        let mut schedule = schedule.clone();
        if at > schedule.last {
            let item = &schedule.item;
            let options = ItemOptions { due_time: Some(at), ..item.options() };
            let items = [Content::with_options(now, &options, item.headers(), item.body())];
            match self.store(&[], std::iter::once((&*queue, &items[..]))) {
                Err(_) => return self.schedules.put(id, schedule, now + TRY_AGAIN),
                Ok(JobReply::Pushed { .. }) => self.note(id, |events| events.fired += 1),
                Ok(_) if self.level >= Level::RATES => {
                    let (count, last_pushed) = (schedule.skips.count + 1, schedule.last_pushed());
                    schedule.skips = Skips { count, last: at, last_pushed };
                }
                Ok(_) => {}
            }
        }
        self.schedules.put(
            id,
            Schedule { next, last: schedule.last.max(at), ..schedule },
            next.time,
        );
    }

    /// All schedules in the order in which they are tried: that time in milliseconds since 1970, the version, the schedule.
    pub fn firings(&self) -> impl Iterator<Item = (u64, u64, &Schedule)> {
        self.schedules.by_try.iter().filter_map(|&(time, version)| {
            Some((time, version, self.schedules.with_version(version)?.1))
        })
    }
}
