//! Whether a queue has stalled jobs.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::BY_CALENDAR;
use crate::core::jobs::queue::items::stall::Stall;

/// How many of a queue's delayed jobs are looked at. Stalled ones have short delays, so they are among the first.
const SAMPLE: usize = 16;

impl StoredQueue {
    /// The gravest stall among its next delayed jobs, and the id of one that has it.
    pub(super) fn stall(&self) -> Option<(Stall, u64)> {
        let stall_of = |(_, id)| Some((self.record(id)?.stall()?, id));
        // The delays that ticks end come first, such as those of the jobs behind a stalled flow.
        let delayed = &self.work()?.indexes.delayed;
        let sample = |from| delayed.iter_from(&(from, 0)).take(SAMPLE).map(|(key, ())| key);
        sample(0).chain(sample(BY_CALENDAR)).filter_map(stall_of).min()
    }
}
