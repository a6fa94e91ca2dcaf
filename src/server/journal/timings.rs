//! How long jobs wait for their first worker, and how long their attempts run.

use std::collections::BTreeMap;

use super::hand_outs::Took;
use crate::model::operation::QueueId;

/// The upper bounds of the buckets, in milliseconds. One more bucket has all longer times.
const BOUNDS: [u64; 11] =
    [10, 50, 250, 1_000, 5_000, 15_000, 60_000, 300_000, 900_000, 3_600_000, 21_600_000];
/// How many queues have times of their own. One gives way to another after so many milliseconds without a job.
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
    queues: BTreeMap<QueueId, QueueTimes>,
    others: QueueTimes,
}

impl Timings {
    /// Lets idle queues give way. `now` is in milliseconds since 1970.
    pub(super) fn make_room(&mut self, now: u64) {
        if self.queues.len() == QUEUES {
            self.queues.retain(|_, times| times.last + IDLE > now);
        }
    }

    pub(super) fn add(&mut self, queue: QueueId, now: u64, took: Took) {
        let has_own = self.queues.len() < QUEUES || self.queues.contains_key(&queue);
        let times = if has_own { self.queues.entry(queue).or_default() } else { &mut self.others };
        times.last = now;
        times.add(took);
    }

    /// None stands for all queues without times of their own.
    pub(super) fn by_queue(&self) -> Vec<(Option<QueueId>, QueueTimes)> {
        let named = self.queues.iter().map(|(id, times)| (Some(*id), *times));
        named.chain([(None, self.others)]).collect()
    }
}
