//! The schedules of all queues: by name, by version, and by their next try.

use std::ops::Bound::Excluded;
use std::sync::Arc;

use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::tree::{Tree, TreeSet};
use crate::model::codec::Writer;
use crate::model::operation::work::Schedule;
use crate::model::operation::work::limits::MAX_SCHEDULES;
use crate::model::operation::{QueueId, with_reserve};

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

    pub(in crate::core::jobs::queue) fn len(&self) -> usize {
        self.all.len()
    }

    pub(in crate::core::jobs::queue) fn get(
        &self,
        queue: QueueId,
        name: &Arc<str>,
    ) -> Option<&Schedule> {
        self.all.get(&(queue, Arc::clone(name))).map(|stored| &stored.schedule)
    }

    /// All in the order in which they are tried: that time in milliseconds since 1970, the version, the schedule.
    pub(in crate::core::jobs::queue) fn by_next_try(
        &self,
    ) -> impl Iterator<Item = (u64, u64, &Schedule)> {
        let with_schedule = |&(time, version)| Some((time, version, self.with_version(version)?.1));
        self.by_try.iter().filter_map(with_schedule)
    }

    /// All by their queues.
    pub(in crate::core::jobs::queue) fn all(&self) -> impl Iterator<Item = (QueueId, &Schedule)> {
        self.all.iter().map(|((queue, _), stored)| (*queue, &stored.schedule))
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
        let is_new = self.all.insert(key, stored).is_none() && is_new;
        is_new && self.all.len() as u64 <= with_reserve(MAX_SCHEDULES as u64)
    }

    /// Adds or replaces one, with a new version.
    pub(in crate::core::jobs::queue) fn put(
        &mut self,
        queue: QueueId,
        schedule: Schedule,
        next_try: u64,
    ) {
        self.remove(queue, &schedule.name);
        self.last_version += 1;
        self.insert(queue, Stored { schedule, version: self.last_version, next_try });
    }

    pub(in crate::core::jobs::queue) fn remove(&mut self, queue: QueueId, name: &str) {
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

    pub(in crate::core::jobs::queue) fn with_version(
        &self,
        version: u64,
    ) -> Option<(QueueId, &Schedule)> {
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
