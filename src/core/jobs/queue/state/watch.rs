//! How the journal, the monitor and the audit log learn what happened.

use std::ops::Range;

use super::Queues;
use crate::core::jobs::queue::events::action::Action;
use crate::core::jobs::queue::events::activity::{Activity, ItemEvents, Noted};
use crate::core::jobs::queue::events::change::Change;
use crate::core::jobs::queue::events::recorder::{Recording, tag_of};
use crate::core::jobs::queue::events::tracebacks::AddedTracebacks;
use crate::model::operation::work::job_event::{Position, QueueTag};
use crate::model::operation::{Name, QueueId};

impl Queues {
    /// Counts what happened to items of a queue.
    pub(in crate::core::jobs::queue) fn note(
        &mut self,
        queue: QueueId,
        count: impl Fn(&mut ItemEvents),
    ) {
        count(&mut self.events);
        if let Some(noted) = &mut self.noted {
            noted.count(queue, count);
        }
    }

    /// What happened to items since this was asked last.
    pub(crate) fn take_events(&mut self) -> ItemEvents {
        std::mem::take(&mut self.events)
    }

    /// The same by queue. The first time, nothing.
    pub(crate) fn take_activity(&mut self) -> Activity {
        let noted = self.noted.replace(Noted::default()).unwrap_or_default();
        noted.into_activity(|id| Some(self.queues.get(&id)?.name.clone()))
    }

    /// The actions since the last call.
    pub(crate) fn take_actions(&mut self) -> Vec<Action> {
        std::mem::take(&mut self.recorder.actions)
    }

    /// The tracebacks since the last call.
    pub(crate) fn take_tracebacks(&mut self) -> Vec<AddedTracebacks> {
        std::mem::take(&mut self.recorder.tracebacks).calls
    }

    /// Sets whether the next calls are noted for [`Self::take_changes`].
    pub(crate) fn set_notes_changes(&mut self, is_on: bool) {
        self.recorder.notes_changes = is_on;
    }

    /// What those calls did to settings and schedules, since this was asked last.
    pub(crate) fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.recorder.changes)
    }

    /// The operations of this entry of the log follow.
    pub(crate) fn begin_entry(&mut self, entry: u64) {
        self.recorder.begin_entry(self.round, entry);
    }

    /// They are all executed.
    pub(crate) fn end_entry(&mut self) {
        self.recorder.end_entry();
    }

    /// Gives `take` the events since the last call, the positions that they cover, and the prefixes of their queues. `begun` is the last
    /// entry whose execution has begun. The first call only starts the recording, so a state from a snapshot leaves a gap.
    pub(crate) fn drain_events(
        &mut self,
        recording: Recording,
        begun: u64,
        take: impl FnOnce(Range<Position>, &[u8], &[(QueueId, u64)]),
    ) {
        let next_entry = Position { round: self.round, entry: begun + 1, index: 0 };
        self.recorder.drain(recording, next_entry, take);
    }

    /// How events name the queue that had this id and this name.
    pub(crate) fn tag_of_deleted(id: QueueId, name: &Name) -> QueueTag {
        tag_of(id, name)
    }

    /// How events name the queue that now has this name.
    pub(crate) fn tag_of(&self, name: &Name) -> Option<QueueTag> {
        self.id_of(name).map(|id| tag_of(id, name))
    }
}
