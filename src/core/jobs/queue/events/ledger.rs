//! What a test server remembers beside the state: all jobs that it has ever stored, and all events.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::model::operation::Name;
use crate::model::operation::work::{Content, Item, ItemOptions, TopicPattern};

/// Beyond either limit the ledger takes nothing more, and can no longer be listed.
const MOST_ENTRIES: usize = 100_000;
const MOST_BYTES: usize = 256 << 20;

/// How a job has left its queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Left {
    Done,
    Moved,
    Removed,
    /// It is an event, and never was in a queue.
    Published,
}

/// A job or an event.
#[derive(Clone, Debug)]
pub(crate) struct Listed {
    /// As it was stored, or else as it was when it left.
    pub item: Item,
    pub left: Option<Left>,
    /// From its send to its due time, in milliseconds.
    pub delay: u64,
    /// As its sender gave it, in milliseconds.
    pub ttl: Option<u64>,
}

/// What a worker declares in a queue.
#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::core::jobs::queue) enum Declared {
    /// That of the task with this name.
    Handler(Box<str>),
    Schedule(Arc<str>),
    Subscription(TopicPattern),
}

/// Since when a job has waited, in milliseconds since 1970, and a number that rises with each turn.
pub(in crate::core::jobs::queue) type Turn = (u64, u64);

#[derive(Debug, Default)]
pub(in crate::core::jobs::queue) struct Ledger {
    entries: Vec<Listed>,
    /// Of the jobs that have not left: where in `entries` each is, and its turn.
    jobs: BTreeMap<(Name, u64), (usize, Turn)>,
    /// Where in `entries` each event is, and the queues that have got it.
    events: Vec<(usize, BTreeSet<Name>)>,
    /// What `elapsed` was when each due time was first given. So jobs with the same one keep their order.
    first_given: BTreeMap<u64, u64>,
    bytes: usize,
    last_turn: u64,
    /// All that has ever been declared, by its queue. Only the first declaration holds from the start of the test.
    pub(in crate::core::jobs::queue) declared: BTreeSet<(Name, Declared)>,
    /// What the test's clock shows, in milliseconds since 1970.
    pub(in crate::core::jobs::queue) time: u64,
    /// How much real time has passed since the test began, in milliseconds.
    pub(in crate::core::jobs::queue) elapsed: u64,
}

impl Ledger {
    /// All entries in their order. None if there have been too many.
    pub(in crate::core::jobs::queue) fn entries(&self) -> Option<&[Listed]> {
        (!self.is_full()).then_some(&self.entries)
    }

    fn is_full(&self) -> bool {
        self.entries.len() > MOST_ENTRIES || self.bytes > MOST_BYTES
    }

    /// When a new job with this content is due by the test's clock, if it waits for a time.
    pub(in crate::core::jobs::queue) fn due(&self, content: &Content) -> Option<u64> {
        let options = content.numeric_options();
        let given = options.due_time.map(|time| time.saturating_sub(self.early_by(time)));
        given.or_else(|| options.due(content.push_time()))
    }

    /// By how much a job is due before the time that its caller gave, in milliseconds.
    pub(in crate::core::jobs::queue) fn early_by(&self, due_time: u64) -> u64 {
        self.first_given.get(&due_time).copied().unwrap_or(self.elapsed)
    }

    fn add(&mut self, item: Item, left: Option<Left>) -> Option<usize> {
        if self.is_full() {
            return None;
        }
        let delay = self.due(&item.content).map_or(0, |due| due.saturating_sub(self.time));
        let ItemOptions { ttl, due_time, .. } = item.content.numeric_options();
        if let Some(time) = due_time {
            self.first_given.entry(time).or_insert(self.elapsed);
        }
        self.bytes += item.content.full_len();
        self.entries.push(Listed { item, left, delay, ttl });
        Some(self.entries.len() - 1)
    }

    pub(super) fn stored(&mut self, item: Item) {
        let (job, since) = ((item.queue.clone(), item.id), self.due(&item.content));
        if let Some(place) = self.add(item, None) {
            self.last_turn += 1;
            self.jobs.insert(job, (place, (since.unwrap_or(0).max(self.time), self.last_turn)));
        }
    }

    pub(super) fn leaves(&mut self, item: Item, left: Left) {
        let place = self.jobs.remove(&(item.queue.clone(), item.id));
        if let Some(entry) = place.and_then(|(place, _)| self.entries.get_mut(place)) {
            (entry.item, entry.left) =
                (Item { time_left: Duration::ZERO, ..item.without_checkpoint() }, Some(left));
        }
    }

    /// The ids of a queue's jobs.
    pub(in crate::core::jobs::queue) fn jobs_of(&self, queue: &Name) -> Vec<u64> {
        let jobs = self.jobs.range((queue.clone(), 0)..=(queue.clone(), u64::MAX));
        jobs.map(|((_, id), _)| *id).collect()
    }

    pub(in crate::core::jobs::queue) fn turn_of(&self, queue: &Name, id: u64) -> Option<Turn> {
        self.jobs.get(&(queue.clone(), id)).map(|(_, turn)| *turn)
    }

    /// A job is delivered. If it returns, it is behind those that wait now.
    pub(in crate::core::jobs::queue) fn end_turn(&mut self, queue: &Name, id: u64) {
        if let Some((_, turn)) = self.jobs.get_mut(&(queue.clone(), id)) {
            self.last_turn += 1;
            *turn = (self.time, self.last_turn);
        }
    }

    pub(in crate::core::jobs::queue) fn published(
        &mut self,
        event: &Content,
        subscribers: BTreeSet<Name>,
    ) {
        let item = Item::untried(Name::from(""), 0, event.clone());
        if let Some(place) = self.add(item, Some(Left::Published)) {
            self.events.push((place, subscribers));
        }
    }

    /// The events that a queue has not got yet, of the topics that it `wants`. From now on it has got them.
    pub(in crate::core::jobs::queue) fn take_missed(
        &mut self,
        queue: &Name,
        wants: impl Fn(&str) -> bool,
    ) -> Vec<Content> {
        let missed = self.events.iter_mut().filter_map(|(place, subscribers)| {
            let event = &self.entries.get(*place)?.item.content;
            (wants(&event.options().topic?) && subscribers.insert(queue.clone()))
                .then(|| event.clone())
        });
        missed.collect()
    }
}
