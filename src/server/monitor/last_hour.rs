//! How often something happened in the last hour.

use std::collections::VecDeque;

use super::diagnosis::queues::FRESH_MS;

/// A count is exact to this many milliseconds.
const SLICE: u64 = 300_000;

/// When each slice began and its count, oldest first. Times are milliseconds since 1970.
#[derive(Default)]
pub(super) struct LastHour(VecDeque<(u64, u64)>);

impl LastHour {
    pub(super) fn add(&mut self, count: u64, now: u64) {
        self.0.retain(|(begun, _)| now < begun + FRESH_MS);
        match self.0.back_mut() {
            Some((begun, sum)) if now < *begun + SLICE => *sum += count,
            _ if count > 0 => self.0.push_back((now, count)),
            _ => {}
        }
    }

    pub(super) fn count(&self, now: u64) -> u64 {
        self.0.iter().filter(|(begun, _)| now < begun + FRESH_MS).map(|(_, count)| count).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_is_forgotten_after_an_hour() {
        let mut deaths = LastHour::default();
        for (count, minute) in [(100, 0), (20, 1), (5, 30)] {
            deaths.add(count, minute * 60_000);
        }
        assert_eq!([59, 60, 90].map(|minute| deaths.count(minute * 60_000)), [125, 5, 0]);
    }
}
