//! Rates: what happened to items in the last six steps of the history, and in the step that has begun.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::ops::Add;
use std::time::{Duration, Instant};

use crate::core::jobs::queue::{Activity, ItemEvents, MOST_ACTIVE};
use crate::model::operation::{Name, most_for_all};

/// How many whole steps count for a rate.
const STEPS: usize = 6;

/// How many items went which way.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct Flow {
    pub pushed: u32,
    pub done: u32,
    pub failed: u32,
    /// Whether a push was refused at the queue's limit.
    pub refused: bool,
    /// Whether a finished job had to wait, because another queue was at its limit.
    pub is_held_up: bool,
}

/// The flows of the last minute.
pub(super) struct Traffic {
    past: VecDeque<Step>,
    present: Step,
    /// How many queues of each prefix the present step has.
    prefixes: HashMap<String, u64>,
}

struct Step {
    begun: Instant,
    total: Flow,
    /// At most [`MOST_ACTIVE`], and a reserve for the prefixes that have fewer.
    queues: BTreeMap<Name, Flow>,
}

impl From<&ItemEvents> for Flow {
    fn from(events: &ItemEvents) -> Self {
        let short = |count| u32::try_from(count).unwrap_or(u32::MAX);
        Self {
            pushed: short(events.pushed),
            done: short(events.done),
            failed: short(events.failed + events.leases_ended),
            refused: events.refused + events.dropped > 0,
            is_held_up: events.held_up > 0,
        }
    }
}

impl Add for Flow {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            pushed: self.pushed.saturating_add(other.pushed),
            done: self.done.saturating_add(other.done),
            failed: self.failed.saturating_add(other.failed),
            refused: self.refused || other.refused,
            is_held_up: self.is_held_up || other.is_held_up,
        }
    }
}

impl Flow {
    /// All its items.
    pub(super) fn volume(self) -> u64 {
        u64::from(self.pushed) + u64::from(self.done) + u64::from(self.failed)
    }

    /// In, out and failed, per second.
    pub(super) fn rates(self, time: Duration) -> [f64; 3] {
        let seconds = time.as_secs_f64().max(1.0);
        [self.pushed, self.done, self.failed].map(|count| rounded(f64::from(count) / seconds))
    }
}

/// To three decimals, which keeps JSON short.
pub(super) fn rounded(value: f64) -> f64 {
    (value * 1_000.0).round() / 1_000.0
}

impl Step {
    fn new(begun: Instant) -> Self {
        Self { begun, total: Flow::default(), queues: BTreeMap::new() }
    }

    fn of(&self, queue: Option<&Name>) -> Flow {
        queue.map_or(self.total, |name| self.queues.get(name).copied().unwrap_or_default())
    }
}

impl Traffic {
    pub(super) fn new(now: Instant) -> Self {
        Self { past: VecDeque::new(), present: Step::new(now), prefixes: HashMap::new() }
    }

    pub(super) fn add(&mut self, activity: &Activity) {
        let Step { total, queues, .. } = &mut self.present;
        *total = *total + Flow::from(&activity.total);
        for (name, events) in &activity.queues {
            if let Some(flow) = queues.get_mut(name) {
                *flow = *flow + Flow::from(events);
                continue;
            }
            let held = self.prefixes.get(name.prefix()).copied().unwrap_or(0) + 1;
            let most = most_for_all(held, MOST_ACTIVE as u64).unwrap_or(0);
            if most > queues.len() as u64 {
                self.prefixes.insert(name.prefix().to_owned(), held);
                queues.insert(name.clone(), Flow::from(events));
            }
        }
    }

    /// Begins the next step. Gives how long this one lasted.
    pub(super) fn end_step(&mut self, now: Instant) -> Duration {
        let lasted = now - self.present.begun;
        if self.past.len() == STEPS {
            self.past.pop_front();
        }
        self.prefixes.clear();
        self.past.push_back(std::mem::replace(&mut self.present, Step::new(now)));
        lasted
    }

    /// The queues that had traffic in the present step.
    pub(super) fn active(&self) -> impl Iterator<Item = (&Name, &Flow)> {
        self.present.queues.iter()
    }

    /// The flow of a queue, or of all, in the last whole step.
    pub(super) fn of_last_step(&self, queue: Option<&Name>) -> Flow {
        self.past.back().map(|step| step.of(queue)).unwrap_or_default()
    }

    /// The flow of a queue, or of all, within [`Self::time`].
    pub(super) fn of(&self, queue: Option<&Name>) -> Flow {
        self.past.iter().map(|step| step.of(queue)).fold(self.present.of(queue), Add::add)
    }

    /// Whether a queue's jobs wait for space. Their workers try again each second, so the last two steps tell.
    pub(super) fn is_held_up(&self, queue: &Name) -> bool {
        (self.present.of(Some(queue)) + self.of_last_step(Some(queue))).is_held_up
    }

    /// How far back the flows go.
    pub(super) fn time(&self, now: Instant) -> Duration {
        now - self.past.front().unwrap_or(&self.present).begun
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_the_mean_of_the_last_minute() {
        let (begun, name) = (Instant::now(), Name::from("q"));
        let mut traffic = Traffic::new(begun);
        let total = ItemEvents { pushed: 600, failed: 30, leases_ended: 30, ..Default::default() };
        traffic.add(&Activity {
            total,
            queues: vec![(name.clone(), total)],
            ..Activity::default()
        });
        let rates = [1, 2, 3, 4, 5, 6, 7].map(|step| {
            let now = begun + step * Duration::from_secs(10);
            traffic.end_step(now);
            traffic.of(Some(&name)).rates(traffic.time(now))
        });
        assert_eq!(rates.map(|[pushed, ..]| pushed), [60.0, 30.0, 20.0, 15.0, 12.0, 10.0, 0.0]);
        assert_eq!(rates[0], [60.0, 0.0, 6.0]);
    }
}
