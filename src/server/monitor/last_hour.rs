//! How many jobs of each queue have died of a failure in the last hour.

use std::collections::{BTreeMap, VecDeque};

use super::diagnosis::queues::FRESH_MS;
use crate::core::jobs::queue::ItemEvents;
use crate::model::operation::Name;

/// A count is exact to this many milliseconds.
const SLICE: u64 = 300_000;

/// How many queues are counted.
const MOST_QUEUES: usize = 10_000;

/// Apart from the tracks, because a quiet queue may have none.
#[derive(Default)]
pub(super) struct FreshDeaths(BTreeMap<Name, LastHour>);

impl FreshDeaths {
    pub(super) fn add(&mut self, queues: &[(Name, ItemEvents)], now: u64) {
        if self.0.len() >= MOST_QUEUES {
            self.0.retain(|_, deaths| deaths.count(now) > 0);
        }
        for (name, events) in queues {
            // Cancelled and expired jobs count as died too, but no attempt of theirs has failed.
            let count = events.died.min(events.failed + events.leases_ended);
            if count > 0 && (self.0.len() < MOST_QUEUES || self.0.contains_key(name)) {
                self.0.entry(name.clone()).or_default().add(count, now);
            }
        }
    }

    pub(super) fn of(&self, queue: &Name, now: u64) -> u64 {
        self.0.get(queue).map_or(0, |it| it.count(now))
    }
}

/// When each slice began and its count, oldest first. Times are milliseconds since 1970.
#[derive(Default)]
struct LastHour(VecDeque<(u64, u64)>);

impl LastHour {
    fn add(&mut self, count: u64, now: u64) {
        self.0.retain(|(begun, _)| now < begun + FRESH_MS);
        match self.0.back_mut() {
            Some((begun, sum)) if now < *begun + SLICE => *sum += count,
            _ if count > 0 => self.0.push_back((now, count)),
            _ => {}
        }
    }

    fn count(&self, now: u64) -> u64 {
        self.0.iter().filter(|(begun, _)| now < begun + FRESH_MS).map(|(_, count)| count).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deaths_count_in_any_queue_and_make_room_after_an_hour() {
        let died = |name: &str, failed| {
            (Name::from(name), ItemEvents { died: 125, failed, ..<_>::default() })
        };
        let mut deaths = FreshDeaths::default();
        deaths.add(&Vec::from_iter((0..MOST_QUEUES).map(|it| died(&format!("q{it}"), 1))), 0);
        deaths.add(&[died("late", 125), died("cancelled", 0)], FRESH_MS);
        let counts = ["q0", "late", "cancelled"].map(|it| deaths.of(&Name::from(it), FRESH_MS));
        assert_eq!((counts, deaths.0.len()), ([0, 125, 0], 1));
    }

    #[test]
    fn a_count_is_forgotten_after_an_hour() {
        let mut deaths = LastHour::default();
        for (count, minute) in [(100, 0), (20, 1), (5, 30)] {
            deaths.add(count, minute * 60_000);
        }
        assert_eq!([59, 60, 90].map(|minute| deaths.count(minute * 60_000)), [125, 5, 0]);
    }
}
