//! What operators ask for: a retry, a cancel or a removal of some jobs.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::operations::manage::changed;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::job_event::{EXPORT, EventKind};
use crate::model::operation::work::{ItemAction, JobReply, Link, Selection, State, Way};
use crate::model::operation::{QueueId, Rejection};

impl Queues {
    /// Without ids, it takes the failed ones among the first dead jobs.
    pub(in crate::core::jobs::queue) fn retry(
        &mut self,
        name: &str,
        ids: &[u64],
    ) -> Result<JobReply, Rejection> {
        let (id, queue) = self.named_queue(name)?;
        let failed = || {
            let dead = queue.first_in(State::Dead).into_iter();
            dead.filter(|job| queue.record(*job).is_some_and(|it| it.is_dead_of_failure()))
                .collect()
        };
        let ids = if ids.is_empty() { failed() } else { ids.to_vec() };
        Ok(self.retry_all(id, ids, Way::ByTask))
    }

    pub(in crate::core::jobs::queue) fn change_items(
        &mut self,
        name: &str,
        action: ItemAction,
        selection: &Selection,
    ) -> Result<JobReply, Rejection> {
        let (id, queue) = self.named_queue(name)?;
        let is_chosen = |job: &u64| queue.state_of(*job).is_some_and(|it| selection.allows(it));
        let chosen = Vec::from_iter(selection.ids.iter().copied().filter(is_chosen));
        self.steps += (selection.ids.len() - chosen.len()) as u64;
        Ok(match action {
            ItemAction::Retry => self.retry_all(id, chosen, Way::ByTask),
            ItemAction::Resume => self.retry_all(id, chosen, Way::Resume),
            ItemAction::Restart => self.retry_all(id, chosen, Way::Restart),
            ItemAction::RetryNow => {
                // The delayed ones come first, because a retry can revive a job into its sleep.
                let woken =
                    self.change_each(id, &chosen, EventKind::Retried, StoredQueue::end_delay);
                match self.retry_all(id, chosen, Way::ByTask) {
                    JobReply::Changed(count) => changed(woken.len() + count as usize),
                    JobReply::ChangedExcept(count, left) => {
                        changed(woken.len() + count as usize).except(left as usize)
                    }
                    other => other,
                }
            }
            ItemAction::Cancel | ItemAction::CancelQuietly => changed(self.cancel_all(id, &chosen)),
            ItemAction::Remove => self.remove_selected(id, &chosen, selection)?,
        })
    }

    pub(in crate::core::jobs::queue) fn remove_selected(
        &mut self,
        id: QueueId,
        chosen: &[u64],
        selection: &Selection,
    ) -> Result<JobReply, Rejection> {
        self.recorder.cause = if selection.is_export() { EXPORT } else { "" };
        let removed = self.remove_by_id(id, chosen);
        self.recorder.cause = "";
        removed
    }

    /// Handlers come last, so that none is revived whose job returns.
    fn retry_all(&mut self, queue: QueueId, mut ids: Vec<u64>, way: Way) -> JobReply {
        ids.sort_by_cached_key(|id| {
            self.record_of(Link { queue, id: *id }).is_some_and(|it| it.failure().is_some())
        });
        let (mut retried, mut left) = (0, 0);
        let Some(stored) = self.queues.get(&queue) else { return changed(0) };
        let kinds = Vec::from_iter(ids.into_iter().map(|id| (stored.is_on_its_own(id), id)));
        for run in kinds.chunk_by(|one, next| one.0 && next.0) {
            if let [(false, id)] = *run {
                let job = Link { queue, id };
                self.steps += 1;
                if self.record_of(job).is_some_and(|it| it.state() == State::Dead) {
                    *(if self.ask_retry(job, way).is_ok() { &mut retried } else { &mut left }) += 1;
                }
                continue;
            }
            // They need no verdict and no wait, so they share one change.
            let ids = Vec::from_iter(run.iter().map(|(_, id)| *id));
            let revive = |queue: &mut StoredQueue, id| {
                queue.is_on_its_own(id)
                    && queue.with_work(|work, ready| work.revive(ready, id, false)).is_some()
            };
            retried += self.change_each(queue, &ids, EventKind::Retried, revive).len();
        }
        changed(retried).except(left)
    }
}
