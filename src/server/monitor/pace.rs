//! How long the attempts of a queue with a rate take. That tells how many workers the rate keeps busy.
//!
//! By Little's law, it is the time that all its leases were held, divided by their number. So it does not depend on how many
//! workers there are, and it rises while the first attempts still run.

use std::time::Duration;

/// The past fades within about so many seconds, unless it has too few attempts for that: so many for each one that runs.
const MEMORY: f64 = 60.0;
const ROUNDS: f64 = 4.0;
/// Kubernetes ignores a difference of a tenth. Without this margin, a fleet could stay that much too small.
const MARGIN: f64 = 1.1;

#[derive(Default)]
pub(super) struct Pace {
    /// How long leases were held, in seconds.
    held: f64,
    attempts: f64,
}

impl Pace {
    /// So many attempts have begun.
    pub(super) fn begin(&mut self, count: u64) {
        self.attempts += count as f64;
    }

    /// So many jobs are leased, after this time since the last sample.
    pub(super) fn sample(&mut self, leased: u64, passed: Duration) {
        let (leased, passed) = (leased as f64, passed.as_secs_f64());
        if self.attempts > (ROUNDS * leased).max(1.0) {
            let kept = (-passed / MEMORY).exp();
            self.held *= kept;
            self.attempts *= kept;
        }
        self.held += leased * passed;
        // Attempts can have begun before this replica counted them.
        self.attempts = self.attempts.max(leased);
    }

    /// The mean time of an attempt, with the margin.
    pub(super) fn attempt(&self) -> Duration {
        Duration::from_millis((1e3 * MARGIN * self.held / self.attempts.max(1.0)) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The size of a fleet after each decision of Kubernetes, in two hours of an endless backlog. A worker runs 8 jobs at once.
    fn fleets(per_second: u64, seconds_of_job: impl Fn(u64) -> u64) -> Vec<u64> {
        let (mut pace, mut ends) = (Pace::default(), Vec::<u64>::new());
        let (mut workers, mut fleets) = (0_u64, Vec::new());
        for now in 0..7_200_u64 {
            ends.retain(|end| *end > now);
            let begun = per_second.min((8 * workers).saturating_sub(ends.len() as u64));
            ends.extend((0..begun).map(|_| now + seconds_of_job(now)));
            let leased = ends.len() as u64;
            pace.begin(begun);
            pace.sample(leased, Duration::from_secs(1));
            if now.is_multiple_of(15) {
                let sustained = (per_second * pace.attempt().as_millis() as u64).div_ceil(1_000);
                let demand = sustained.max(leased).max(1);
                if demand.abs_diff(8 * workers) * 10 > 8 * workers {
                    workers = demand.div_ceil(8);
                }
                fleets.push(workers);
            }
        }
        fleets
    }

    #[test]
    fn a_fleet_grows_from_zero_to_what_the_rate_needs_and_never_shrinks_on_the_way() {
        assert_eq!(fleets(10, |_| 5)[..2], [1, 7]);
        for (per_second, seconds) in [(10, 5), (1, 1), (100, 2), (10, 60), (1, 600)] {
            let fleets = fleets(per_second, |_| seconds);
            let needed = (per_second * seconds).div_ceil(8);
            let is_right = (needed..=needed + needed / 10).contains(fleets.last().unwrap());
            assert!(fleets.is_sorted() && is_right, "{per_second}/s, {seconds} s: {fleets:?}");
        }
    }

    #[test]
    fn a_fleet_shrinks_within_minutes_when_jobs_get_shorter() {
        let fleets = fleets(10, |now| if now < 600 { 20 } else { 5 });
        assert!(
            fleets[39] >= 25 && fleets[60..].iter().all(|it| (7..=8).contains(it)),
            "{fleets:?}"
        );
    }
}
