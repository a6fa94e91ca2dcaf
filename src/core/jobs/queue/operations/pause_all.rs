//! `ftqueue restore --paused`. Each pause is an override, so no declaration of a worker ends it. Whether the queue was paused
//! in the backup stays beneath it, and returns when it is cleared. A pause that was an override already is marked, so that
//! `resume --restored` leaves it.

use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::limits::PAUSED_BEFORE;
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
        let all = self.queues.iter().map(|(_, it)| {
            let overrides = it.texts().and_then(|it| it.overrides.as_ref());
            let is_override = overrides.is_some_and(|it| it.beneath.paused.is_some());
            (it.name.to_string(), it.settings().paused, is_override)
        });
        let all: Vec<_> = all.filter(|(name, ..)| !is_internal(name)).collect();
        // Earlier levels have no overrides.
        self.deliver(NOBODY, &Operation::new(InternalOp::Raise { level: Level::V0_6 }, None));
        for (name, was_paused, is_override) in &all {
            let mark = (*was_paused && *is_override).then(Box::default);
            let is_marked = mark.is_some();
            let annotations = [(PAUSED_BEFORE.into(), mark)].into();
            let texts = TextChanges { annotations, ..Default::default() };
            if self.set_unordered(name, SettingChanges::default(), texts) && is_marked {
                continue;
            }
            // The first keeps a pause whose mark does not fit.
            for (paused, as_override) in [(*was_paused, false), (true, true)] {
                let changes = SettingChanges { paused: Some(paused), ..Default::default() };
                let texts = TextChanges { as_override, ..Default::default() };
                if !self.set_unordered(name, changes, texts) {
                    return Err(name.clone());
                }
            }
        }
        Ok(all.len())
    }

    /// False if it was refused.
    fn set_unordered(&mut self, name: &str, changes: SettingChanges, texts: TextChanges) -> bool {
        let set = JobOp::Set { queue: name.into(), changes, texts };
        self.deliver(NOBODY, &Operation::new(set, None)).is_some_and(|it| it.result.is_ok())
    }
}
