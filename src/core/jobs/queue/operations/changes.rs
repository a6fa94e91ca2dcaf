//! Notes what calls do to settings and schedules, for the audit log. No part of the state.

use std::sync::Arc;

use crate::core::jobs::queue::events::change::{Change, Declared};
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::JobOp;
use crate::model::operation::{Command, IntegerOp, Operation};

impl Queues {
    /// What a command can change, as it is now. None unless that is noted.
    pub(super) fn declared_by(&self, command: &Command) -> Option<Box<Declared>> {
        if !self.recorder.notes_changes {
            return None;
        }
        let (id, schedule): (_, Option<Arc<str>>) = match command {
            Command::Integer(IntegerOp::Destroy { queue }) => (Some(*queue), None),
            Command::Job(work) => match &**work {
                JobOp::Set { queue, .. } | JobOp::Delete { queue } => (self.find(queue), None),
                JobOp::SetSchedule { queue, schedule } => {
                    (self.find(queue), Some(Arc::clone(&schedule.name)))
                }
                JobOp::DeleteSchedule { queue, name } => {
                    (self.find(queue), Some(Arc::from(&**name)))
                }
                _ => return None,
            },
            _ => return None,
        };
        Some(Box::new(Declared {
            queue: id.and_then(|id| Some(self.queues.get(&id)?.report(id))),
            schedule: id.zip(schedule).and_then(|(id, it)| self.schedules.get(id, &it).cloned()),
            all_schedules: self.schedules.len(),
        }))
    }

    /// Notes the operation that was just executed, unless it has changed nothing.
    pub(super) fn note_change(&mut self, operation: &Operation, before: Declared) {
        if let Some(after) = self.declared_by(&operation.command).filter(|it| !it.is_like(&before))
        {
            let (sequence, actor) = (self.sequence, operation.actor().cloned());
            self.recorder.changes.push(Change { sequence, actor, before, after: *after });
        }
    }
}
