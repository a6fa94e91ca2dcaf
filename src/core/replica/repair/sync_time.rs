//! How long this replica's disk takes to make an entry durable. The others most likely have similar disks, so their acks are
//! not overdue before that time.

use std::time::Duration;

use crate::core::replica::round_trip::RoundTrip;
use crate::model::types::{Instant, Seq};

/// How long the first pending entry takes to become durable, estimated like a round trip. It may wait for a sync that is
/// already in progress, and then for its own.
#[derive(Debug, Default)]
pub(crate) struct SyncTime {
    /// The first entry that is not durable, and since when it has been the first.
    waiting: Option<(Seq, Instant)>,
    taken: RoundTrip,
}

impl SyncTime {
    /// Notes how far the log goes, and how far it is durable.
    pub(crate) fn watch(&mut self, now: Instant, ordered: Seq, durable: Seq) {
        let waiting = (durable < ordered).then(|| durable.next());
        if self.waiting.map(|(seq, _)| seq) == waiting {
            return;
        }
        if let Some((_, since)) = self.waiting {
            self.taken.sample(now.since(since));
        }
        self.waiting = waiting.map(|seq| (seq, now));
    }

    /// Discards the running measurement, because it was interrupted.
    pub(crate) fn reset(&mut self) {
        self.waiting = None;
    }

    /// The time after which an entry that is not durable is overdue.
    pub(crate) fn bound(&self) -> Duration {
        self.taken.bound()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_disk_is_given_the_time_it_takes() {
        let mut time = SyncTime::default();
        let millisecond = |count: u64| Instant(count * 1_000_000);
        for entry in 0..40 {
            time.watch(millisecond(entry * 30), Seq(entry + 1), Seq(entry));
            // Seeing the same entry again must not restart its measurement.
            time.watch(millisecond(entry * 30 + 5), Seq(entry + 1), Seq(entry));
            time.watch(millisecond(entry * 30 + 20), Seq(entry + 1), Seq(entry + 1));
        }
        let bound = time.bound();
        assert!((20..=25).contains(&bound.as_millis()), "{bound:?}");
    }
}
