//! The calls that had other effects as a whole.

use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::operations::manage::changed;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::{JobOp, JobReply, Leaving, State, Which};
use crate::model::operation::{QueueId, Rejection};
use crate::model::types::Level;

impl Queues {
    /// None if today's code executes this call.
    pub(in crate::core::jobs::queue) fn work_frozen(
        &mut self,
        work: &JobOp,
    ) -> Option<Result<JobReply, Rejection>> {
        Some(match work {
            _ if !self.is_frozen() => return None,
            JobOp::Retry { queue, ids } => self.retry_frozen(queue, ids),
            JobOp::Change { queue, action, selection } => {
                self.change_items_frozen(queue, *action, selection)
            }
            JobOp::Move { queue, to, ids, time, is_trusted, .. } => {
                self.move_items_frozen((queue, to.as_deref()), ids, *time, *is_trusted)
            }
            JobOp::GetKey { queue, key, scope } => self.named_queue(queue).map(|(_, queue)| {
                JobReply::Key(queue.key_status_frozen(&Key::new(key, scope.as_deref()), self.clock))
            }),
            JobOp::FreeKey { queue, key, scope } => {
                let key = Key::new(key, scope.as_deref());
                self.find(queue).ok_or(Rejection::NameNotFound).map(|id| {
                    self.forget_successor(id, &key);
                    self.free_kept_key(id, &key)
                })
            }
            JobOp::Remove { queue, which: Which::State(State::Ready) }
                if self.level < Level::V0_4 =>
            {
                let found = self.named_queue(queue).map(|(id, it)| (id, it.first_ready_by_name()));
                found.map(|(id, items)| changed(self.remove_items(id, &items, EventKind::Removed)))
            }
            // A FIFO queue got no window.
            JobOp::Subscribe { queue, pattern, lossy } if self.level < Level::V0_5 => self
                .admit_subscription(queue, pattern)
                .and_then(|()| self.add_subscription(queue, pattern, *lossy)),
            _ => return None,
        })
    }

    /// A purge or `max_age` removes jobs at once. Gives how many of them the queue had.
    pub(in crate::core::jobs::queue) fn remove_jobs_frozen(
        &mut self,
        id: QueueId,
        jobs: &[u64],
        why: Leaving,
    ) -> usize {
        let event = if why == Leaving::Aged { EventKind::Expired } else { EventKind::Removed };
        self.remove_items(id, jobs, event)
    }
}
