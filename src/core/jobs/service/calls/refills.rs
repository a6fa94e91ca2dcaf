//! A hand-out holds a slot of its queue's rate. The replica that was called measures the time, and frees the slot by `Refill`.
//!
//! Nothing here is repeated or handed over: if this replica fails, ticks free the slot up to two seconds later.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::core::jobs::queue::{LONGEST_REFILL, Queues, Taken};
use crate::core::jobs::service::{Cluster, Service};
use crate::core::planted::planted;
use crate::model::operation::{InternalOp, RatedGroup, SlotBatch};
use crate::model::types::Instant;

/// A slot is held this much longer, because some jobs take longer than others to reach their workers.
const MARGIN: Duration = Duration::from_millis(20);
/// Times are rounded up to this, in nanoseconds, so that a high rate needs few operations.
const STEP: u64 = 10_000_000;
/// How many refills of groups can wait. Beyond that, the furthest are left to the ticks, which cost those the least.
const MOST_OF_GROUPS: usize = 16_384;

/// The rate slots that this replica's calls hold.
#[derive(Debug, Default)]
pub(crate) struct Refills {
    /// Those whose time is not counted yet.
    new: Vec<Taken>,
    /// How many slots to free at each time, and for how long they were taken.
    due: BTreeMap<(Instant, SlotBatch, Duration), u64>,
    due_of_groups: BTreeMap<(Instant, SlotBatch, RatedGroup), u64>,
}

impl Refills {
    /// Notes what an operation has done to the slots. Only this replica's own calls need its refills.
    pub(in crate::core::jobs::service) fn follow(&mut self, queues: &mut Queues, is_own: bool) {
        self.new.extend(queues.drain_taken().filter(|it| is_own && it.time <= LONGEST_REFILL));
        // A change of the rate can discard slots. Later ones can get the same tick, and must not be freed in their place.
        if let Some(queue) = queues.take_new_rate() {
            let is_held =
                |batch: SlotBatch, time| batch.queue != queue || queues.holds(batch, time);
            self.new.retain(|it| it.group.is_some() || is_held(it.batch, it.time));
            self.due.retain(|(_, batch, time), _| is_held(*batch, *time));
        }
    }

    /// When the next ones are freed.
    pub(in crate::core::jobs::service) fn due(&self) -> Option<Instant> {
        let of_group = self.due_of_groups.first_key_value().map(|((at, ..), _)| *at);
        self.due.first_key_value().map(|((at, ..), _)| *at).into_iter().chain(of_group).min()
    }
}

impl Service {
    /// Starts to count for the slots that were just taken, and frees those whose time is over.
    pub(in crate::core::jobs::service) fn refill(&mut self, cluster: &impl Cluster, now: Instant) {
        let is_hasty = planted!(self, RefillEarly);
        let Refills { new, due, due_of_groups } = &mut self.refills;
        for Taken { group, batch, count, time } in new.drain(..) {
            let at = now + if is_hasty { time / 2 } else { time + MARGIN };
            let at = Instant(at.0.next_multiple_of(STEP));
            match group {
                None => *due.entry((at, batch, time)).or_default() += count,
                Some(group) => *due_of_groups.entry((at, batch, group)).or_default() += count,
            }
            if due_of_groups.len() > MOST_OF_GROUPS {
                due_of_groups.pop_last();
            }
        }
        while let Some(first) = due_of_groups.first_entry().filter(|it| it.key().0 <= now) {
            let ((_, batch, group), count) = first.remove_entry();
            if self.state.queues.clock() < batch.until && !cluster.is_leaving() {
                self.calls.unsent.add_timed(InternalOp::RefillGroup { group, batch, count });
            }
        }
        while let Some(first) = due.first_entry().filter(|it| it.key().0 <= now) {
            let ((_, batch, time), count) = first.remove_entry();
            if self.state.queues.holds(batch, time) && !cluster.is_leaving() {
                self.calls.unsent.add_timed(InternalOp::Refill { batch, count });
            }
        }
    }
}
