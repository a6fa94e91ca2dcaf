//! Jobs that workers give back again and again at no cost of an attempt. Only their errors show it.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::BY_CALENDAR;

/// How many of a queue's delayed jobs are looked at. Stalled ones have short delays, so they are among the first.
const SAMPLE: usize = 16;
/// How far into an error its text can begin, in bytes: after `snoozed: ` or the name of an exception.
const LEAD: usize = 40;

/// Why workers give jobs back. The gravest comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Stall {
    OtherCode,
    UnknownTask,
    Checkpoint,
    Children,
}

/// What all libraries write: see docs/reference/task-convention.md.
const TEXTS: [(Stall, &str); 4] = [
    (Stall::OtherCode, "waits for a worker with other code: "),
    (Stall::UnknownTask, "this worker has no task"),
    (Stall::Checkpoint, "no space for a checkpoint of"),
    (Stall::Children, "no child fits into"),
];

impl StoredQueue {
    /// The gravest stall among its next delayed jobs, and the id of one that has it.
    pub(super) fn stall(&self) -> Option<(Stall, u64)> {
        let stall_of = |(_, id)| {
            let error = self.record(id)?.error.text()?;
            let leads = |text: &str| {
                let mut places = error.as_bytes().windows(text.len()).take(LEAD);
                places.any(|it| it == text.as_bytes())
            };
            TEXTS.into_iter().find(|(_, text)| leads(text)).map(|(stall, _)| (stall, id))
        };
        // The delays that ticks end come first, such as those of the jobs behind a stalled flow.
        let delayed = &self.work()?.indexes.delayed;
        let sample = |from| delayed.iter_from(&(from, 0)).take(SAMPLE).map(|(key, ())| key);
        sample(0).chain(sample(BY_CALENDAR)).filter_map(stall_of).min()
    }
}
