//! For how long idempotency keys are remembered. The state forgets them by count and has no times, so each replica notes when
//! it had executed how much. No answer depends on this.

use std::time::Duration;

use crate::model::types::Instant;

/// The least time between two marks.
const STEP: Duration = Duration::from_secs(1);
/// Older marks can be this part of their age apart. A year then takes fewer than 500.
const PRECISION: u32 = 16;

/// Times, and the sequences that were executed by then. Both rise.
#[derive(Debug, Default)]
pub(super) struct KeyWindow(Vec<(Instant, u64)>);

impl KeyWindow {
    /// Only for a replica that is caught up. One that catches up executes hours in seconds.
    pub(super) fn note(&mut self, now: Instant, sequence: u64) {
        let marks = &mut self.0;
        match marks.last_mut() {
            Some((at, last)) if *last == sequence => *at = now,
            Some((at, _)) if now.since(*at) < STEP => {}
            _ => {
                marks.push((now, sequence));
                let is_close = |it: &[(Instant, u64)]| {
                    it[2].0.since(it[0].0) <= now.since(it[2].0) / PRECISION
                };
                // One for each that is added is enough.
                if let Some(before) = marks.windows(3).position(is_close) {
                    marks.remove(before + 1);
                }
            }
        }
    }

    /// How long ago the call with this sequence was executed, rounded up. None if that was before the first mark.
    pub(super) fn age(&self, sequence: u64, now: Instant) -> Option<Duration> {
        let earlier = self.0.partition_point(|(_, executed)| *executed < sequence);
        Some(now.since(self.0[earlier.checked_sub(1)?].0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Instant {
        Instant(1) + Duration::from_secs(second)
    }

    #[test]
    fn ages_are_close_and_marks_are_few() {
        const END: u64 = 20_000;
        let mut window = KeyWindow::default();
        (0..=END).for_each(|second| window.note(at(second), 1_000 * second));
        assert!(window.0.len() < 250, "{}", window.0.len());
        for age in [1, 10, 100, 3_600, 19_999] {
            let told = window.age(1_000 * (END - age), at(END)).unwrap().as_secs();
            assert!((age..=age + 1 + age / 15).contains(&told), "{told} for {age}");
        }
    }

    #[test]
    fn idle_time_counts_only_after_the_call_and_an_absence_shortens_nothing() {
        let mut window = KeyWindow::default();
        for (second, sequence) in [(0, 50), (600, 50), (601, 90), (4_000, 7_000)] {
            window.note(at(second), sequence);
        }
        let ages = [0, 50, 51, 6_999].map(|it| window.age(it, at(4_000)).map(|it| it.as_secs()));
        assert_eq!(ages, [None, None, Some(3_400), Some(3_399)]);
    }
}
