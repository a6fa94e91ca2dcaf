//! How long jobs wait for their first worker, and how long their attempts run.

use std::collections::BTreeMap;

use super::inbox::Batch;
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::{EventKind, Position, events_in};

/// The upper bounds of the buckets, in milliseconds. One more bucket has all longer times.
const BOUNDS: [u64; 11] =
    [10, 50, 250, 1_000, 5_000, 15_000, 60_000, 300_000, 900_000, 3_600_000, 21_600_000];
/// How many queues have times of their own. One gives way to another after so many milliseconds without a job.
const QUEUES: usize = 100;
const IDLE: u64 = 600_000;
/// With so many times of hand-outs, they are thinned out. A duration is then too long by about this part of itself.
const HAND_OUTS: usize = 4_096;
const PRECISION: u64 = 32;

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

/// The times of one queue's jobs.
#[derive(Clone, Copy, Default)]
pub(crate) struct QueueTimes {
    pub waited: Spread,
    pub ran: Spread,
    /// When the last one was counted, in milliseconds since 1970.
    last: u64,
}

#[derive(Default)]
pub(super) struct Timings {
    queues: BTreeMap<QueueId, QueueTimes>,
    others: QueueTimes,
    /// A lease, and when it was handed out. So were the higher ones, up to the next entry. That saves a time in each record.
    hand_outs: Vec<(u64, u64)>,
    end: Position,
}

impl Timings {
    pub(super) fn add(&mut self, batch: &Batch) {
        if std::mem::replace(&mut self.end, batch.covered.end) != batch.covered.start {
            self.hand_outs.clear();
        }
        if self.queues.len() == QUEUES {
            self.queues.retain(|_, times| times.last + IDLE > batch.times[0]);
        }
        for (stamp, subject, event) in events_in(&batch.bytes) {
            let (now, queue) = (stamp.time, subject.queue.id);
            match event.kind {
                _ if stamp.is_late => self.hand_outs.clear(),
                EventKind::HandedOut => {
                    self.note_hand_out(event.lease, now);
                    if event.waits_since > 0 {
                        self.of(queue, now).waited.add(now.saturating_sub(event.waits_since));
                    }
                }
                EventKind::Done | EventKind::Failed => {
                    let after = self.hand_outs.partition_point(|(lease, _)| *lease <= event.lease);
                    if let Some(&(_, begun)) = self.hand_outs[..after].last() {
                        self.of(queue, now).ran.add(now.saturating_sub(begun));
                    }
                }
                _ => {}
            }
        }
    }

    fn note_hand_out(&mut self, lease: u64, now: u64) {
        if self.hand_outs.last().is_some_and(|(_, time)| *time >= now) {
            return;
        }
        if self.hand_outs.len() == HAND_OUTS {
            // A lease then gets the time of an earlier one, which is that much more distant the older both are.
            self.hand_outs
                .dedup_by(|(_, time), (_, kept)| *time - *kept < (now - *time) / PRECISION);
        }
        self.hand_outs.push((lease, now));
    }

    fn of(&mut self, queue: QueueId, now: u64) -> &mut QueueTimes {
        let has_own = self.queues.len() < QUEUES || self.queues.contains_key(&queue);
        let times = if has_own { self.queues.entry(queue).or_default() } else { &mut self.others };
        times.last = now;
        times
    }

    /// None stands for all queues without times of their own.
    pub(super) fn by_queue(&self) -> Vec<(Option<QueueId>, QueueTimes)> {
        let named = self.queues.iter().map(|(id, times)| (Some(*id), *times));
        named.chain([(None, self.others)]).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_of_hand_outs_is_kept_in_few_entries_and_nearly_exactly() {
        let (mut timings, day) = (Timings::default(), 86_400_000);
        (1..=day / 50).for_each(|lease| timings.note_hand_out(lease, 50 * lease));
        assert!(timings.hand_outs.len() <= HAND_OUTS);
        for lease in (1..day / 50).step_by(997) {
            let after = timings.hand_outs.partition_point(|(first, _)| *first <= lease);
            let (told, real) = (day - timings.hand_outs[after - 1].1, day - 50 * lease);
            assert!((real..=real + real / 12).contains(&told), "{told} ms instead of {real}");
        }
    }
}
