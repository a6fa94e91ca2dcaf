//! Which worker asked for which queue, and when.
//!
//! A `Receive` goes through the order even if it finds nothing, and waits for at most a minute. So every replica learns of
//! every worker that waits, at whichever replica that is.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::core::jobs::queue::{Activity, MOST_ACTIVE};
use crate::model::operation::Name;

/// A worker that has not asked for this long no longer waits.
const KEPT: Duration = Duration::from_secs(70);

/// At most [`MOST_ACTIVE`] pairs of a queue and a worker.
#[derive(Default)]
pub(super) struct Askers(BTreeMap<(Name, Arc<str>), Instant>);

impl Askers {
    pub(super) fn add(&mut self, activity: &Activity, now: Instant) {
        for pair in &activity.asks {
            if self.0.len() < MOST_ACTIVE || self.0.contains_key(pair) {
                self.0.insert(pair.clone(), now);
            }
        }
    }

    pub(super) fn forget_old(&mut self, now: Instant) {
        self.0.retain(|_, asked| now - *asked < KEPT);
    }

    /// Each queue and worker, and when that asked last.
    pub(super) fn all(&self) -> impl Iterator<Item = (&Name, &Arc<str>, Instant)> {
        self.0.iter().map(|((queue, worker), asked)| (queue, worker, *asked))
    }

    /// The workers of a queue, and when each asked last.
    pub(super) fn of(&self, queue: &Name) -> impl Iterator<Item = (&Arc<str>, Instant)> {
        let from = self.0.range((queue.clone(), Arc::default())..);
        from.map_while(move |((of, worker), asked)| (of == queue).then_some((worker, *asked)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workers_are_bounded_and_forgotten() {
        let (mut askers, now) = (Askers::default(), Instant::now());
        let asking = |workers: std::ops::Range<usize>| Activity {
            asks: workers.map(|n| (Name::Label(n as i64 % 2), n.to_string().into())).collect(),
            ..Activity::default()
        };
        askers.add(&asking(0..MOST_ACTIVE + 9), now);
        assert_eq!(askers.of(&Name::Label(0)).count(), MOST_ACTIVE / 2);
        askers.add(&asking(0..3), now + KEPT / 2);
        askers.forget_old(now + KEPT);
        assert_eq!(askers.all().count(), 3);
    }
}
