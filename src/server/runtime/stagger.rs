//! All replicas have the same log, so their snapshots become due together. They begin one after the other instead, so that a
//! majority is not slowed down.

use std::time::{Duration, Instant};

/// With this many turns, a minority of three or more members has the same one.
const TURNS: usize = 3;
/// A turn is as long as this replica's last snapshot took, within these bounds.
const SHORTEST: Duration = Duration::from_secs(1);
const LONGEST: Duration = Duration::from_secs(5);

/// The wait of a due snapshot.
pub(super) struct Stagger {
    /// A turn ends after this time, or once the log has grown by so many bytes.
    time: Duration,
    bytes: u64,
    /// When the snapshot became due, and the log's length then.
    due: Option<(Instant, u64)>,
    begun_at: Option<Instant>,
}

impl Stagger {
    pub(super) fn new(segment_length: u64) -> Self {
        Self { time: SHORTEST, bytes: segment_length / 4, due: None, begun_at: None }
    }

    /// A snapshot is due, and the log has this length. Returns whether the member at `place` can begin it.
    pub(super) fn has_turn(&mut self, place: usize, now: Instant, length: u64) -> bool {
        let (since, before) = *self.due.get_or_insert((now, length));
        let turns = (place % TURNS) as u32;
        now >= since + self.time * turns || length >= before + self.bytes * u64::from(turns)
    }

    pub(super) fn begun(&mut self, now: Instant) {
        (self.due, self.begun_at) = (None, Some(now));
    }

    pub(super) fn ended(&mut self, now: Instant) {
        self.time = self.begun_at.map_or(SHORTEST, |at| (now - at).clamp(SHORTEST, LONGEST));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After how many seconds five members begin, if their last snapshot `took` so many, and the log grows at this rate.
    fn waits(took: u64, rate: u64) -> [u64; 5] {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        std::array::from_fn(|place| {
            let mut stagger = Stagger::new(400);
            stagger.has_turn(place, start, 0);
            stagger.begun(start);
            stagger.ended(at(took));
            (0..60).find(|it| stagger.has_turn(place, at(100 + it), 1_600 + it * rate)).unwrap()
        })
    }

    #[test]
    fn members_wait_for_the_snapshots_of_those_before_them() {
        assert_eq!(waits(0, 0), [0, 1, 2, 0, 1]);
        assert_eq!(waits(3, 0), [0, 3, 6, 0, 3]);
        assert_eq!(waits(90, 0), [0, 5, 10, 0, 5]);
    }

    #[test]
    fn the_log_grows_by_at_most_half_a_segment_meanwhile() {
        assert_eq!(waits(90, 50), [0, 2, 4, 0, 2]);
    }
}
