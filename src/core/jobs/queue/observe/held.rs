//! Finds the item of a queue that a worker has held longest.
//!
//! It goes through the leases at each scrape. An index would cost every hand-out time and memory.

use std::ops::Bound::Excluded;

use crate::core::jobs::queue::items::item_record::{ItemState, short};
use crate::core::jobs::queue::items::work_state::WorkState;

/// A search that goes on in steps, because a queue can have millions of leases.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct HeldSearch {
    /// The last lease that was seen: its end and its item.
    last: (u64, u64),
    seen: usize,
    /// The longest time so far, in seconds.
    pub(in crate::core::jobs::queue) seconds: u32,
}

impl HeldSearch {
    /// Looks at up to `budget` more leases, and subtracts them from it. True once the search is over.
    pub(in crate::core::jobs::queue) fn go_on(
        &mut self,
        records: &WorkState,
        clock: u64,
        budget: &mut usize,
    ) -> bool {
        // A renewed lease comes up again further on. That must not keep the search going for ever.
        let most = (2 * records.indexes.leased.len()).saturating_sub(self.seen);
        for &(until, id) in records.indexes.leased.iter_from(Excluded(&self.last)).take(most) {
            if *budget == 0 {
                return false;
            }
            *budget -= 1;
            (self.last, self.seen) = ((until, id), self.seen + 1);
            if let Some(ItemState::Leased { since, .. }) =
                records.records.leased(id).map(|it| it.state)
            {
                self.seconds = self.seconds.max(short(clock).wrapping_sub(since));
            }
        }
        true
    }
}
