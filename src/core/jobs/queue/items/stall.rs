//! Jobs that workers give back again and again at no cost of an attempt. Only their errors show it.

use super::item_record::ItemRecord;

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

const OTHER_CODE: &str = "waits for a worker with other code: ";
/// What all libraries write: see docs/reference/task-convention.md.
const TEXTS: [(Stall, &str); 4] = [
    (Stall::OtherCode, OTHER_CODE),
    (Stall::UnknownTask, "this worker has no task"),
    (Stall::Checkpoint, "no space for a checkpoint of"),
    (Stall::Children, "no child fits into"),
];

impl Stall {
    /// The error of a job that does not fit its worker's code, so that it shows as stalled.
    pub(crate) fn of_other_code(error: &str) -> String {
        let is_known = matches!(Self::of(error), Some(Self::OtherCode | Self::UnknownTask));
        [if is_known { "" } else { OTHER_CODE }, error].concat()
    }

    pub(in crate::core::jobs::queue) fn of(error: &str) -> Option<Self> {
        let leads = |text: &str| {
            let mut places = error.as_bytes().windows(text.len()).take(LEAD);
            places.any(|it| it == text.as_bytes())
        };
        TEXTS.into_iter().find(|(_, text)| leads(text)).map(|(stall, _)| stall)
    }
}

impl ItemRecord {
    pub(in crate::core::jobs::queue) fn stall(&self) -> Option<Stall> {
        Stall::of(self.error.told_text()?)
    }
}
