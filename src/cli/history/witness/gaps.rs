//! The positions in the order that no call is known to have. Calls of unknown outcome and retries fill them.

use crate::cli::history::order::Placed;

/// The gaps, in order.
pub(super) struct Gaps {
    runs: Vec<Run>,
    /// How many are known to be taken.
    taken: u64,
}

/// Gaps that follow each other.
struct Run {
    first: u64,
    count: u64,
    /// How many there are in all runs before.
    before: u64,
    /// The latest time at which a call in this run can have begun: the earliest end of any call ordered after it.
    latest: u64,
}

impl Gaps {
    /// The gaps in an order, which is sorted and has each sequence once. `begun` has the start times of the calls that can
    /// fill them. With `any`, there are also calls that can fill any number of gaps.
    ///
    /// # Errors
    /// What is wrong, when these calls cannot fill the gaps.
    pub(super) fn new(order: &[Placed], mut begun: Vec<u64>, any: bool) -> Result<Self, String> {
        begun.sort_unstable();
        let span = order
            .first()
            .zip(order.last())
            .map_or(0, |(first, last)| last.sequence - first.sequence + 1);
        let missing = span - order.len() as u64;
        if !any && missing > begun.len() as u64 {
            let can = match begun.len() {
                0 => "no call of unknown outcome or further try can".to_owned(),
                calls => format!("only {calls} calls of unknown outcome or further tries can"),
            };
            return Err(format!("{missing} sequences are missing, and {can} have them"));
        }
        // Go from last to first: the earliest end of the calls after a gap bounds that gap.
        let (mut runs, mut latest) = (Vec::new(), u64::MAX);
        for pair in order.windows(2).rev() {
            let [before, after] = pair else {
                unreachable!("windows of two");
            };
            latest = latest.min(after.ended);
            let (first, count) = (before.sequence + 1, after.sequence - before.sequence - 1);
            if count > 0 {
                runs.push(Run { first, count, before: 0, latest });
            }
        }
        runs.reverse();
        let mut total = 0;
        for run in &mut runs {
            run.before = total;
            total += run.count;
            let can = begun.partition_point(|begun| *begun <= run.latest) as u64;
            if !any && can < total {
                let sequence = run.first + (can - run.before);
                return Err(format!("nothing that had begun in time can have sequence {sequence}"));
            }
        }
        Ok(Self { runs, taken: 0 })
    }

    /// The first gap between two sequences that a call which began at `invoked` can fill.
    pub(super) fn between(&self, after: u64, before: u64, invoked: u64) -> Option<u64> {
        let first = self.runs.partition_point(|run| run.first + run.count - 1 <= after);
        let behind = self.runs.get(first..)?;
        // The later the gap, the later the call that fills it can have begun.
        let fits = behind.partition_point(|run| run.latest < invoked);
        let sequence = behind.get(fits)?.first.max(after + 1);
        (sequence < before).then_some(sequence)
    }

    /// How many gaps before a sequence are not known to be taken.
    pub(super) fn free_before(&self, sequence: u64) -> usize {
        let begin_before = self.runs.partition_point(|run| run.first < sequence);
        let last = begin_before.checked_sub(1).and_then(|last| self.runs.get(last));
        let before = last.map_or(0, |run| run.before + run.count.min(sequence - run.first));
        usize::try_from(before.saturating_sub(self.taken)).unwrap_or(usize::MAX)
    }

    /// One more is taken.
    pub(super) fn take(&mut self) {
        self.taken += 1;
    }
}
