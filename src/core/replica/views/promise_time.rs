//! How long promises take to become durable here. Those of the other replicas most likely take as long.

use std::time::Duration;

use crate::model::types::Instant;

/// How long the last promise took, whatever became of its view.
#[derive(Debug)]
pub(crate) struct PromiseTime {
    /// The write of the first promise that is not durable, and when it was issued.
    waiting: Option<(u64, Instant)>,
    last: Duration,
    /// How long it took to agree on the last installed view: a majority's syncs, plus the network.
    of_all: Duration,
    /// A disk that takes longer counts as hanging.
    most: Duration,
}

impl PromiseTime {
    /// Starts at zero. No measurement will exceed `most`.
    pub(crate) fn new(most: Duration) -> Self {
        Self { waiting: None, last: Duration::ZERO, of_all: Duration::ZERO, most }
    }

    /// A promise is written.
    pub(crate) fn begin(&mut self, now: Instant, write: u64) {
        self.waiting.get_or_insert((write, now));
    }

    /// All writes through this one are durable.
    pub(crate) fn synced(&mut self, now: Instant, write: u64) {
        if let Some((_, since)) = self.waiting.take_if(|(waits, _)| *waits <= write) {
            self.last = now.since(since).min(self.most);
        }
    }

    /// Discards the running measurement, because it was interrupted.
    pub(crate) fn reset(&mut self) {
        self.waiting = None;
    }

    /// A view is installed, this long after it was promised here.
    pub(super) fn agreed(&mut self, after: Duration) {
        self.of_all = after;
    }

    /// How long it took to agree on the last view.
    pub(super) fn of_all(&self) -> Duration {
        self.of_all
    }

    /// How long the last promise took.
    pub(crate) fn last(&self) -> Duration {
        self.last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_that_waits_is_measured() {
        let second = |count: u64| Instant(count * 1_000_000_000);
        let mut time = PromiseTime::new(Duration::from_secs(15));
        time.begin(second(1), 3);
        time.begin(second(3), 5);
        time.synced(second(4), 2);
        assert_eq!(time.last(), Duration::ZERO);
        time.synced(second(5), 4);
        assert_eq!(time.last(), Duration::from_secs(4));
        time.synced(second(9), 9);
        assert_eq!(time.last(), Duration::from_secs(4));
        time.begin(second(10), 10);
        time.reset();
        time.synced(second(11), 10);
        assert_eq!(time.last(), Duration::from_secs(4));
        time.begin(second(20), 11);
        time.synced(second(60), 11);
        assert_eq!(time.last(), Duration::from_secs(15));
    }
}
