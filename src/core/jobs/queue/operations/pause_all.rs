//! `ftqueue restore --paused`. Each pause is an override, so no declaration of a worker ends it. Whether the queue was paused
//! in the backup stays beneath it, and returns when it is cleared.

use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{JobOp, SettingChanges, TextChanges};
use crate::model::operation::{InternalOp, Operation, is_internal};
use crate::model::types::{Incarnation, Level, Member, ReplicaId};

/// These operations are in no log. Only an upload looks at its origin.
const NOBODY: Member = Member { id: ReplicaId(0), incarnation: Incarnation(0) };

impl Queues {
    /// Pauses all queues outside the order, before a cluster begins. Those of results stay as they are: they run nothing.
    /// Returns how many it has paused.
    ///
    /// # Errors
    /// The name of a queue whose settings do not fit the memory.
    pub(crate) fn pause_all(&mut self) -> Result<usize, String> {
        let all = self.queues.iter().map(|(_, it)| (it.name.to_string(), it.settings().paused));
        let all: Vec<_> = all.filter(|(name, _)| !is_internal(name)).collect();
        // Earlier levels have no overrides.
        self.deliver(NOBODY, &Operation::new(InternalOp::Raise { level: Level::SIGNALS }, None));
        for (name, was_paused) in &all {
            // The first keeps a pause that was itself an override.
            for (paused, as_override) in [(*was_paused, false), (true, true)] {
                let changes = SettingChanges { paused: Some(paused), ..Default::default() };
                let texts = TextChanges { as_override, ..Default::default() };
                let set = JobOp::Set { queue: name.as_str().into(), changes, texts };
                let executed = self.deliver(NOBODY, &Operation::new(set, None));
                if executed.is_none_or(|it| it.result.is_err()) {
                    return Err(name.clone());
                }
            }
        }
        Ok(all.len())
    }
}
