//! Which queues hold the most. Sizes are rounded, so that most operations change nothing here.

use std::ops::Bound::Included;

use crate::core::jobs::queue::size::Size;
use crate::core::jobs::tree::TreeSet;
use crate::model::operation::QueueId;

/// A queue that holds less memory or payload is not ranked, in bytes.
const STEP: u64 = 64 << 10;
/// Each queue with notes is ranked, in steps of so many bytes. This decides what is executed.
const STEP_OF_NOTES: u64 = 1 << 10;

/// Queues by some number, rising.
pub(in crate::core::jobs::queue) type Ranking = TreeSet<(u64, QueueId)>;

#[derive(Clone, PartialEq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Rankings {
    memory: Ranking,
    payload: Ranking,
    notes: Ranking,
    /// The queues that have leased items, all with the number 0.
    leasing: Ranking,
}

impl Rankings {
    /// A queue's size has changed.
    pub(in crate::core::jobs::queue) fn shift(&mut self, id: QueueId, sizes: [Size; 2]) {
        let rank = |steps: u64| (steps > 0).then_some(steps);
        shift(&mut self.memory, id, sizes.map(|size| rank(size.with_leases() / STEP)));
        shift(&mut self.payload, id, sizes.map(|size| rank(size.payload / STEP)));
        shift(&mut self.notes, id, sizes.map(|size| rank(size.notes.div_ceil(STEP_OF_NOTES))));
        shift(&mut self.leasing, id, sizes.map(|size| (size.leases > 0).then_some(0)));
    }

    /// The queues from this one on that have leased items.
    pub(in crate::core::jobs::queue) fn leasing_from(
        &self,
        id: QueueId,
    ) -> impl Iterator<Item = QueueId> {
        self.leasing.iter_from(Included(&(0, id))).map(|(_, id)| *id)
    }

    /// How many queues have leased items.
    pub(in crate::core::jobs::queue) fn leasing(&self) -> u64 {
        self.leasing.len() as u64
    }

    pub(in crate::core::jobs::queue) fn most_memory(&self) -> Option<QueueId> {
        self.memory.last().map(|(_, id)| *id)
    }

    pub(in crate::core::jobs::queue) fn most_payload(&self) -> Option<QueueId> {
        self.payload.last().map(|(_, id)| *id)
    }

    pub(in crate::core::jobs::queue) fn most_notes(&self) -> Option<QueueId> {
        self.notes.last().map(|(_, id)| *id)
    }
}

/// Moves a queue to another number; None is outside the ranking.
pub(in crate::core::jobs::queue) fn shift(
    ranking: &mut Ranking,
    id: QueueId,
    [before, after]: [Option<u64>; 2],
) {
    if before != after {
        if let Some(number) = before {
            ranking.remove(&(number, id));
        }
        if let Some(number) = after {
            ranking.insert((number, id));
        }
    }
}
