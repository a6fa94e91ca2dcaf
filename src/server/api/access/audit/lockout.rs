//! Credentials that keep being refused. A worker waits through that, so from the cluster it would only look busy or absent.

use std::time::{Duration, Instant};

/// A person who mistypes a token stays below one of these.
const LEAST: (u64, Duration) = (10, Duration::from_secs(10));
/// After so long without a refusal, it is over.
const QUIET: Duration = Duration::from_secs(30);

/// A series of refusals of callers that the replica does not know.
pub(super) struct Lockout {
    first: Instant,
    last: Instant,
    count: u64,
    /// That of the last one.
    reason: &'static str,
}

impl Lockout {
    /// The series after one more refusal.
    pub(super) fn after(before: Option<Self>, reason: &'static str, now: Instant) -> Self {
        let before = before.filter(|it| now < it.last + QUIET);
        let (first, count) = before.map_or((now, 0), |it| (it.first, it.count));
        Self { first, last: now, count: count + 1, reason }
    }

    pub(super) fn warning(&self, now: Instant) -> Option<String> {
        let lasts = self.count >= LEAST.0 && self.last >= self.first + LEAST.1;
        (lasts && now < self.last + QUIET).then(|| {
            format!(
                "calls keep being refused with {}: workers or producers may be locked out; the audit log has their addresses",
                self.reason
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_many_refusals_that_go_on_are_warned_of() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let warns = |(count, gap): (u64, u64), later| {
            let series =
                (0..count).fold(None, |it, n| Some(Lockout::after(it, "WHY", at(n * gap))));
            series.unwrap().warning(at((count - 1) * gap + later)).is_some()
        };
        assert_eq!([0, 29, 30].map(|later| warns((11, 1), later)), [true, true, false]);
        assert_eq!([(100, 0), (9, 5), (100, 30)].map(|series| warns(series, 0)), [false; 3]);
    }
}
