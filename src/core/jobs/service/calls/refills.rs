//! A hand-out holds a slot of its queue's rate. The replica that was called measures the time, and frees the slot by `Refill`.
//!
//! Nothing here is repeated or handed over: if this replica fails, ticks free the slot up to two seconds later.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::core::jobs::queue::Taken;
use crate::core::jobs::service::{Cluster, Service};
use crate::core::planted::planted;
use crate::model::operation::{InternalOp, SlotBatch};
use crate::model::types::Instant;

/// A slot is held this much longer, because some jobs take longer than others to reach their workers.
const MARGIN: Duration = Duration::from_millis(20);
/// Times are rounded up to this, in nanoseconds, so that a high rate needs few operations.
const STEP: u64 = 10_000_000;
/// Ticks are exact enough for a slot that is held longer.
const LONGEST: Duration = Duration::from_secs(60);

/// The rate slots that this replica's calls hold.
#[derive(Debug, Default)]
pub(crate) struct Refills {
    /// Those whose time is not counted yet.
    new: Vec<Taken>,
    /// How many slots to free at each time.
    due: BTreeMap<(Instant, SlotBatch), u64>,
}

impl Refills {
    /// A call of this replica has taken these.
    pub(in crate::core::jobs::service) fn note(&mut self, taken: impl Iterator<Item = Taken>) {
        self.new.extend(taken.filter(|taken| taken.time <= LONGEST));
    }

    /// When the next ones are freed.
    pub(in crate::core::jobs::service) fn due(&self) -> Option<Instant> {
        self.due.first_key_value().map(|((at, _), _)| *at)
    }
}

impl Service {
    /// Starts to count for the slots that were just taken, and frees those whose time is over.
    pub(in crate::core::jobs::service) fn refill(&mut self, cluster: &impl Cluster, now: Instant) {
        let is_hasty = planted!(self, RefillEarly);
        for Taken { batch, count, time } in self.refills.new.drain(..) {
            let at = now + if is_hasty { time / 2 } else { time + MARGIN };
            let at = Instant(at.0.next_multiple_of(STEP));
            *self.refills.due.entry((at, batch)).or_default() += count;
        }
        while let Some(first) = self.refills.due.first_entry().filter(|it| it.key().0 <= now) {
            let ((_, batch), count) = first.remove_entry();
            if self.state.queues.holds(batch) && !cluster.is_leaving() {
                self.calls.unsent.add_timed(InternalOp::Refill { batch, count });
            }
        }
    }
}
