//! Half an hour of values, of one queue or of all.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::traffic::{Flow, rounded};
use crate::net::proto;

/// How many values a history has at most.
const POINTS: usize = 180;
/// How many values a trend has at most.
const TREND: usize = 60;

/// The time of the slowest call since it was last taken. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Slowest(Arc<AtomicU64>);

/// The values of one step. They are short, because a thousand queues have 180 each.
#[derive(Clone, Copy, Default)]
pub(super) struct Point {
    ready: u32,
    rates: [f32; 3],
}

/// The last steps, oldest first.
#[derive(Default)]
pub(super) struct History {
    points: VecDeque<Point>,
    /// Only of all queues together.
    slowest: VecDeque<Duration>,
    /// When the last point was added, in milliseconds since 1970.
    end: u64,
}

impl Slowest {
    /// A call took so long.
    pub(crate) fn note(&self, time: Duration) {
        self.0.fetch_max(u64::try_from(time.as_micros()).unwrap_or(u64::MAX), Relaxed);
    }

    pub(super) fn take(&self) -> Duration {
        Duration::from_micros(self.0.swap(0, Relaxed))
    }
}

impl Point {
    pub(super) fn new(ready: u64, flow: Flow, lasted: Duration) -> Self {
        let rates = flow.rates(lasted).map(|rate| rate as f32);
        Self { ready: u32::try_from(ready).unwrap_or(u32::MAX), rates }
    }
}

impl History {
    pub(super) fn add(&mut self, point: Point) {
        keep(&mut self.points, point);
        self.end = wall_clock();
    }

    pub(super) fn add_slowest(&mut self, time: Duration) {
        keep(&mut self.slowest, time);
    }

    /// The same steps, with the sums of these histories.
    pub(super) fn with_sums<'a>(&self, parts: impl Iterator<Item = &'a Self>) -> Self {
        let mut points = VecDeque::from(vec![Point::default(); self.points.len()]);
        for part in parts {
            for (sum, point) in points.iter_mut().rev().zip(part.points.iter().rev()) {
                sum.ready = sum.ready.saturating_add(point.ready);
                sum.rates.iter_mut().zip(point.rates).for_each(|(sum, rate)| *sum += rate);
            }
        }
        Self { points, slowest: self.slowest.clone(), end: self.end }
    }

    /// The ready items at equal distances, ending with the present number.
    pub(super) fn trend(&self, ready: u64) -> Vec<u64> {
        let past = self.points.iter().rev().map(|point| point.ready.into());
        let distance = self.points.len().div_ceil(TREND).max(1);
        let mut trend: Vec<_> = [ready].into_iter().chain(past).step_by(distance).collect();
        trend.truncate(TREND);
        trend.reverse();
        trend
    }

    pub(super) fn message(&self, step: Duration) -> proto::History {
        let rates =
            |which: usize| self.points.iter().map(|it| rounded(it.rates[which].into())).collect();
        proto::History {
            end_time_ms: self.end,
            step_ms: milliseconds(step),
            ready: self.points.iter().map(|point| point.ready.into()).collect(),
            in_per_second: rates(0),
            out_per_second: rates(1),
            failed_per_second: rates(2),
            slowest_call_ms: self
                .slowest
                .iter()
                .map(|it| rounded(it.as_secs_f64() * 1e3))
                .collect(),
        }
    }
}

fn keep<T>(values: &mut VecDeque<T>, value: T) {
    if values.len() == POINTS {
        values.pop_front();
    }
    values.push_back(value);
}

/// The time in milliseconds since 1970.
pub(crate) fn wall_clock() -> u64 {
    milliseconds(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}

pub(super) fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(ready: std::ops::Range<u64>) -> History {
        let mut history = History::default();
        ready.for_each(|ready| history.add(Point::new(ready, Flow::default(), Duration::ZERO)));
        history
    }

    #[test]
    fn a_history_and_its_trend_are_bounded() {
        let history = of(0..1_000);
        assert_eq!(history.message(Duration::ZERO).ready, Vec::from_iter(820..1_000));
        assert_eq!(history.trend(1_000), Vec::from_iter((823..=1_000).step_by(3)));
        assert_eq!(of(0..2).trend(7), [0, 1, 7]);
    }

    #[test]
    fn histories_of_different_lengths_end_together() {
        let sums = of(0..4).with_sums([of(1..4), of(10..11)].iter());
        assert_eq!(sums.message(Duration::ZERO).ready, [0, 1, 2, 13]);
    }
}
