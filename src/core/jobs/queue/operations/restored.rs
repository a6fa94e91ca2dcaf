//! A restored cluster begins paused. An attempt that ran during its backup does not count, because the job did not fail.
//!
//! Each pause is an override, so no declaration of a worker ends it. Whether the queue was paused
//! in the backup stays beneath it, and returns when it is cleared. A pause that was an override already is marked, so that
//! `resume --restored` leaves it.

use std::mem;

use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::limits::PAUSED_BEFORE;
use crate::model::operation::work::{JobOp, SettingChanges, TextChanges};
use crate::model::operation::{Command, InternalOp, Operation, QueueId, is_internal};
use crate::model::types::{Incarnation, Level, Member, ReplicaId};

/// These operations are in no log. Only an upload looks at its origin.
const NOBODY: Member = Member { id: ReplicaId(0), incarnation: Incarnation(0) };
/// More memory than any state needs, in bytes.
const PLENTY: u64 = 1 << 50;

impl Queues {
    /// Prepares the state of a backup for its new cluster, outside the order. Returns how many queues it has paused.
    pub(crate) fn prepare_restored(&mut self) -> usize {
        // A new cluster has no upgrade to undo.
        for level in [Level::PREVIOUS, Level::HIGHEST] {
            self.deliver_unordered(InternalOp::Raise { level });
        }
        self.restored_lease = self.last_lease;
        // A full cluster must be paused too. A state can exceed its limit, since that can fall at any time.
        let limit = self.budget.memory.as_mut().map(|memory| mem::replace(memory, PLENTY));
        let (disk_limit, quotas) = (self.budget.disk_limit.take(), mem::take(&mut self.quotas));
        let paused = self.pause_all();
        (self.budget.memory, self.budget.disk_limit, self.quotas) = (limit, disk_limit, quotas);
        self.limit_answers();
        paused
    }

    /// The job's lease, if that was given out before the backup.
    pub(super) fn lease_of_backup(&self, queue: QueueId, id: u64) -> Option<u64> {
        let lease = self.queues.get(&queue)?.record(id)?.lease;
        (lease <= self.restored_lease).then_some(lease)
    }

    /// The queues of results stay as they are: they run nothing.
    fn pause_all(&mut self) -> usize {
        let all = self.queues.iter().map(|(_, it)| {
            let overrides = it.texts().and_then(|it| it.overrides.as_ref());
            let is_override = overrides.is_some_and(|it| it.beneath.paused.is_some());
            (it.name.to_string(), it.settings().paused, is_override)
        });
        let all: Vec<_> = all.filter(|(name, ..)| !is_internal(name)).collect();
        for (name, was_paused, is_override) in &all {
            let is_marked = *was_paused && *is_override;
            let annotations = [(PAUSED_BEFORE.into(), is_marked.then(Box::default))].into();
            let texts = TextChanges { annotations, ..Default::default() };
            if self.set_unordered(name, SettingChanges::default(), texts) && is_marked {
                continue;
            }
            // The first keeps a pause whose mark does not fit among the annotations.
            for (paused, as_override) in [(*was_paused, false), (true, true)] {
                let changes = SettingChanges { paused: Some(paused), ..Default::default() };
                self.set_unordered(
                    name,
                    changes,
                    TextChanges { as_override, ..Default::default() },
                );
            }
        }
        all.len()
    }

    fn set_unordered(&mut self, name: &str, changes: SettingChanges, texts: TextChanges) -> bool {
        self.deliver_unordered(JobOp::Set { queue: name.into(), changes, texts })
    }

    /// False if it was refused.
    fn deliver_unordered(&mut self, command: impl Into<Command>) -> bool {
        self.deliver(NOBODY, &Operation::new(command, None)).is_some_and(|it| it.result.is_ok())
    }
}
