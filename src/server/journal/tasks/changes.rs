//! Finds since when a task is slower or fails more often, so that nobody needs to know the time of a deploy.
//!
//! This is binary segmentation: split the day where its two parts differ most clearly, and go on in the later part.

use std::ops::Range;

use super::tally::Tally;

/// Each part needs so many attempts.
const FEWEST: f64 = 5.0;
/// How clear a difference must be, as the square of its standard score. Hundreds of tasks must give no false alarm.
const CLEAR: f64 = 25.0;
/// Times are compared by their logarithms. This is added first, in milliseconds, so that 2 ms against 5 ms is no change.
const SLACK: f64 = 20.0;
/// By what factor times must differ.
const SLOWER: f64 = 1.7;
/// Shares of failures must differ by a factor of 2, and by this much more.
const MORE_FAILURES: f64 = 0.02;

/// Of some values: their number, their sum, and the sum of their squares.
type Moments = [f64; 3];

#[derive(Clone, Copy)]
pub(super) enum Measure {
    Failures,
    RunningTime,
}

impl Measure {
    /// The word for a change to the worse, in the API.
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Failures => "failing",
            Self::RunningTime => "slower",
        }
    }

    /// If the task became worse and still is: the slices to compare with, and the first one since.
    pub(super) fn change(self, slices: &[Tally]) -> Option<Range<usize>> {
        let mut sums = vec![[0.0; 3]];
        for (at, slice) in slices.iter().enumerate() {
            sums.push(self.added(sums[at], slice));
        }
        let of = |part: Range<usize>| [0, 1, 2].map(|it| sums[part.end][it] - sums[part.start][it]);
        let (mut found, mut from, end) = (None::<Range<usize>>, 0, slices.len());
        loop {
            let splits =
                (from + 1..end).filter_map(|at| Some((at, self.score(of(from..at), of(at..end))?)));
            let Some((at, _)) = splits.max_by(|one, other| one.1.total_cmp(&other.1)) else {
                return found.filter(|it| {
                    matches!(self, Self::Failures)
                        || !is_repair(&slices[it.clone()], &slices[it.end..])
                });
            };
            // A deploy within a slice looks like two steps.
            let is_new = found.is_none() || at > from + 1;
            if is_new && self.is_worse(of(from..at), of(at..end)) {
                found = Some(from..at);
            }
            found = found.filter(|before| self.is_worse(of(before.clone()), of(at..end)));
            from = at;
        }
    }

    fn added(self, moments: Moments, slice: &Tally) -> Moments {
        match self {
            Self::Failures => {
                add(add(moments, (0.0, slice.done as f64)), (1.0, slice.failed as f64))
            }
            Self::RunningTime => slice.ran.buckets().fold(moments, add_time),
        }
    }

    fn is_worse(self, before: Moments, after: Moments) -> bool {
        match self {
            Self::Failures => mean(after) > 2.0 * mean(before) + MORE_FAILURES,
            Self::RunningTime => mean(after) > mean(before) + SLOWER.ln(),
        }
    }

    /// How clearly two parts differ. None if that can be chance, or is too little to matter.
    fn score(self, one: Moments, other: Moments) -> Option<f64> {
        if one[0].min(other[0]) < FEWEST || !self.is_worse(one, other) && !self.is_worse(other, one)
        {
            return None;
        }
        let both = [0, 1, 2].map(|it| one[it] + other[it]);
        let score = match self {
            // The G-test, which holds for rare failures too.
            Self::Failures => 2.0 * (entropy(both) - entropy(one) - entropy(other)),
            // The t-test. Times in one bucket still differ a little.
            Self::RunningTime => {
                let within = scatter(one) + scatter(other);
                (scatter(both) - within) / (within / (both[0] - 2.0) + 0.01)
            }
        };
        (score >= CLEAR).then_some(score)
    }
}

/// Whether a task may seem slower only because quick failures have stopped. Times do not say how their attempts ended, so
/// the quickest ones count as those failures.
fn is_repair(before: &[Tally], after: &[Tally]) -> bool {
    use Measure::{Failures, RunningTime};
    let of = |measure: Measure, part: &[Tally]| {
        part.iter().fold([0.0; 3], |sum, it| measure.added(sum, it))
    };
    let share = (mean(of(Failures, before)) - mean(of(Failures, after))).max(0.0);
    let mut stopped = share * of(RunningTime, before)[0];
    let mut times: Vec<_> = before.iter().flat_map(|it| it.ran.buckets()).collect();
    times.sort_by_key(|(time, _)| *time);
    let mut rest = [0.0; 3];
    for (time, count) in times {
        rest = add_time(rest, (time, (count - stopped).max(0.0)));
        stopped = (stopped - count).max(0.0);
    }
    // A time in which most attempts failed is no baseline at all.
    share > 0.5 || !RunningTime.is_worse(rest, of(RunningTime, after))
}

fn add([number, sum, squares]: Moments, (value, count): (f64, f64)) -> Moments {
    [number + count, sum + count * value, squares + count * value * value]
}

fn add_time(moments: Moments, (time, count): (u64, f64)) -> Moments {
    add(moments, ((time as f64 + SLACK).ln(), count))
}

fn mean([number, sum, _]: Moments) -> f64 {
    sum / number
}

fn scatter([number, sum, squares]: Moments) -> f64 {
    squares - sum * sum / number
}

fn entropy([number, failed, _]: Moments) -> f64 {
    [failed, number - failed].iter().filter(|it| **it > 0.0).map(|it| it * (number / it).ln()).sum()
}
