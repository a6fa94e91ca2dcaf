//! Turns a count that rises, such as that of dead items, into few events. Each has the time at which its burst began.

/// A burst that goes on gets a new event after so many milliseconds.
const LONGEST: u64 = 300_000;
/// A step can add so many, and twice as many as the step before, and still belong to the same burst.
const TRICKLE: u64 = 10;

#[derive(Default)]
pub(super) struct Bursts {
    /// When the first of this step was counted, and how many there are.
    step: Option<(u64, u64)>,
    step_before: u64,
    /// The same for the last burst.
    burst: Option<(u64, u64)>,
}

impl Bursts {
    /// So many more happened just before `now`, in milliseconds since 1970.
    pub(super) fn add(&mut self, count: u64, now: u64) {
        if count > 0 {
            self.step.get_or_insert((now, 0)).1 += count;
        }
    }

    /// Ends a step. If anything happened in it, gives the time and the count of its burst.
    pub(super) fn end_step(&mut self) -> Option<(u64, u64)> {
        let step = self.step.take();
        let before = std::mem::replace(&mut self.step_before, step.map_or(0, |(_, count)| count));
        let (time, count) = step?;
        let goes_on =
            |(begun, _): &(u64, u64)| time < begun + LONGEST && count <= TRICKLE + 2 * before;
        let (begun, earlier) = self.burst.filter(goes_on).unwrap_or((time, 0));
        Some(*self.burst.insert((begun, earlier + count)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_has_its_own_time_also_after_a_trickle() {
        let mut bursts = Bursts::default();
        let steps = [(1, 0), (2, 10), (0, 20), (9_000, 31), (11_000, 40), (1, 50), (1, 400)];
        let told = steps.map(|(count, second)| {
            bursts.add(count, second * 1_000);
            bursts.end_step().map(|(time, count)| (time / 1_000, count))
        });
        let expected = [(0, 1), (0, 3), (31, 9_000), (31, 20_000), (31, 20_001), (400, 1)];
        assert!(told.into_iter().flatten().eq(expected));
    }
}
