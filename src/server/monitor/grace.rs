//! The queues whose leases have ended while all their workers were silent, as in an outage of the network.
//!
//! Those workers come back together. The first one's `Receive` would take jobs that the others still run, or have finished.
//! So it waits a moment, in which their renewals and acks arrive. Only the time of that call depends on this.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::askers::Askers;
use crate::core::jobs::queue::{Activity, MOST_ACTIVE};
use crate::model::operation::Name;

/// Longer than the wait of any of our workers, so an idle one never seems silent.
const SILENCE: Duration = Duration::from_secs(25);
/// Our clients pause for at most a second between two tries.
const GRACE: Duration = Duration::from_secs(3);
/// A deleted queue is never asked for again.
const KEPT: Duration = Duration::from_secs(86_400);

/// At most [`MOST_ACTIVE`] queues that nobody has asked for since one of their leases ended. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Grace(Arc<Mutex<HashMap<Name, Deserted>>>);

struct Deserted {
    /// From when its workers count as silent.
    silent: Instant,
    /// When the first one came back.
    returned: Option<Instant>,
}

impl Grace {
    pub(super) fn add(&self, activity: &Activity, askers: &Askers, now: Instant) {
        let mut queues = self.queues();
        queues.retain(|_, it| now < it.silent + KEPT);
        for (name, _) in activity.queues.iter().filter(|(_, events)| events.leases_ended > 0) {
            if queues.len() < MOST_ACTIVE {
                let asked = askers.of(name).map(|(_, asked)| asked).max();
                let silent = asked.map_or(now, |asked| asked + SILENCE);
                queues.entry(name.clone()).or_insert(Deserted { silent, returned: None });
            }
        }
        for (name, _) in &activity.asks {
            queues.remove(name);
        }
    }

    /// Whether one of these queues has silent workers. It changes nothing, so it can come before the check of permissions.
    pub(crate) fn covers(&self, names: &[Box<str>], now: Instant) -> bool {
        let queues = self.queues();
        let is_silent =
            |name: &str| queues.get(&Name::from(name)).is_some_and(|it| now >= it.silent);
        !queues.is_empty() && names.iter().any(|name| is_silent(name))
    }

    /// A worker asks for these queues. Gives how long it should wait first: at most 3 s.
    pub(crate) fn left_for(&self, names: &[Box<str>], now: Instant) -> Duration {
        let mut queues = self.queues();
        let left = names.iter().filter_map(|name| {
            let queue = queues.get_mut(&Name::from(&**name)).filter(|it| now >= it.silent)?;
            Some((*queue.returned.get_or_insert(now) + GRACE).saturating_duration_since(now))
        });
        left.max().unwrap_or_default()
    }

    fn queues(&self) -> MutexGuard<'_, HashMap<Name, Deserted>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::jobs::queue::ItemEvents;

    const SECOND: Duration = Duration::from_secs(1);

    /// A worker asks for `q` at the first of these seconds, and a lease of `q` ends at the second.
    fn after(asked: u32, ended: u32, start: Instant) -> Grace {
        let (grace, mut askers) = (Grace::default(), Askers::default());
        let events = ItemEvents { leases_ended: 1, ..ItemEvents::default() };
        let mut steps = [
            (ended, Activity { queues: vec![("q".into(), events)], ..Activity::default() }),
            (asked, Activity { asks: vec![("q".into(), "w".into())], ..Activity::default() }),
        ];
        steps.sort_by_key(|(second, _)| *second);
        for (second, activity) in steps {
            askers.add(&activity, start + SECOND * second);
            grace.add(&activity, &askers, start + SECOND * second);
        }
        grace
    }

    #[test]
    fn workers_that_return_from_silence_wait_until_the_same_moment() {
        let start = Instant::now();
        let grace = after(0, 20, start);
        let left = |name: &str, second| {
            grace.left_for(&["idle".into(), name.into()], start + SECOND * second).as_secs()
        };
        assert_eq!(left("other", 50), 0);
        let covers = |second| grace.covers(&["q".into()], start + SECOND * second);
        assert_eq!([24, 25].map(covers), [false, true]);
        assert_eq!([100, 102, 103, 200].map(|second| left("q", second)), [3, 1, 0, 0]);
    }

    #[test]
    fn nobody_waits_for_a_crashed_worker_while_another_one_asks() {
        let start = Instant::now();
        for (asked, ended, asks_again) in [(0, 20, 24), (21, 20, 100)] {
            let left =
                after(asked, ended, start).left_for(&["q".into()], start + SECOND * asks_again);
            assert_eq!(left, Duration::ZERO, "{asked}");
        }
    }
}
