//! How long jobs wait for their first worker, and how long their attempts run.

use std::collections::BTreeMap;

use super::census::Census;
use super::hand_outs::Took;
use crate::model::operation::QueueId;

/// The upper bounds of the buckets, in milliseconds. One more bucket has all longer times.
const BOUNDS: [u64; 11] =
    [10, 50, 250, 1_000, 5_000, 15_000, 60_000, 300_000, 900_000, 3_600_000, 21_600_000];
/// How many queues have times of their own. One gives way to another after so many milliseconds without a job, or if its
/// prefix has the most.
const QUEUES: usize = 100;
const IDLE: u64 = 600_000;

/// A histogram of times.
#[derive(Clone, Copy, Default)]
pub(crate) struct Spread {
    counts: [u64; BOUNDS.len() + 1],
    /// In milliseconds.
    sum: u64,
}

impl Spread {
    fn add(&mut self, milliseconds: u64) {
        self.counts[BOUNDS.partition_point(|bound| *bound < milliseconds)] += 1;
        self.sum = self.sum.saturating_add(milliseconds);
    }

    /// The sum of all times, in seconds.
    pub(crate) fn sum(&self) -> f64 {
        self.sum as f64 / 1e3
    }

    /// Each bucket's upper bound in seconds, and how many times fall into it.
    pub(crate) fn buckets(&self) -> Vec<(f64, u64)> {
        let bounds = BOUNDS.iter().map(|bound| *bound as f64 / 1e3).chain([f64::INFINITY]);
        bounds.zip(self.counts).collect()
    }
}

/// The times of one queue's jobs, or of one task's.
#[derive(Clone, Copy, Default)]
pub(crate) struct QueueTimes {
    pub waited: Spread,
    pub ran: Spread,
    /// When the last one was counted, in milliseconds since 1970.
    last: u64,
}

impl QueueTimes {
    pub(super) fn add(&mut self, took: Took) {
        match took {
            Took::Waiting(time) => self.waited.add(time),
            Took::Running(time) => self.ran.add(time),
        }
    }
}

#[derive(Default)]
pub(super) struct Timings {
    /// With the hash of each one's prefix.
    queues: BTreeMap<QueueId, (u64, QueueTimes)>,
    others: QueueTimes,
    census: Option<Census>,
}

impl Timings {
    /// Lets idle queues give way. `now` is in milliseconds since 1970.
    pub(super) fn make_room(&mut self, now: u64) {
        if self.queues.len() == QUEUES {
            self.queues.retain(|_, (_, times)| times.last + IDLE > now);
            self.census = None;
        }
    }

    pub(super) fn add(&mut self, (queue, prefix): (QueueId, u64), now: u64, took: Took) {
        let has_own =
            self.queues.len() < QUEUES || self.queues.contains_key(&queue) || self.free_for(prefix);
        let times = match has_own {
            true => {
                &mut self.queues.entry(queue).or_insert_with(|| (prefix, QueueTimes::default())).1
            }
            false => &mut self.others,
        };
        times.last = now;
        times.add(took);
    }

    /// Whether a queue of another prefix has given way.
    fn free_for(&mut self, prefix: u64) -> bool {
        let count = || Census::of(self.queues.values().map(|(prefix, _)| *prefix));
        let Some(giver) = self.census.get_or_insert_with(count).giver_for(prefix) else {
            return false;
        };
        self.census = None;
        let of_giver = self.queues.iter().filter(|(_, (prefix, _))| *prefix == giver);
        let idlest = of_giver.min_by_key(|(_, (_, times))| times.last).map(|(id, _)| *id);
        idlest.is_some_and(|id| self.queues.remove(&id).is_some())
    }

    /// None stands for all queues without times of their own.
    pub(super) fn by_queue(&self) -> Vec<(Option<QueueId>, QueueTimes)> {
        let named = self.queues.iter().map(|(id, (_, times))| (Some(*id), *times));
        named.chain([(None, self.others)]).collect()
    }
}
