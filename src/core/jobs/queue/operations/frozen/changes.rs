//! An operator retries, cancels or removes items. Each acts on its job alone: the replica that is called walks the flow.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::operations::manage::changed;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Rejection;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Cause, ItemAction, JobReply, Link, Selection, State};
use crate::model::types::Level;

impl Queues {
    pub(in crate::core::jobs::queue) fn retry_frozen(
        &mut self,
        name: &str,
        ids: &[u64],
    ) -> Result<JobReply, Rejection> {
        let (id, queue) = self.named_queue(name)?;
        let mut ids = if ids.is_empty() { queue.first_in(State::Dead) } else { ids.to_vec() };
        let skipped = self.dead_duplicates(id, &ids);
        ids.retain(|item| !skipped.contains(item));
        self.steps += skipped.len() as u64;
        Ok(self.retry_each(id, &ids, StoredQueue::retry).except(skipped.len()))
    }

    pub(in crate::core::jobs::queue) fn change_items_frozen(
        &mut self,
        name: &str,
        action: ItemAction,
        selection @ Selection { ids, .. }: &Selection,
    ) -> Result<JobReply, Rejection> {
        let ((id, queue), now) = (self.named_queue(name)?, self.now());
        let holds = |it| selection.allows(it);
        let mut chosen: Vec<u64> =
            ids.iter().copied().filter(|item| queue.state_of(*item).is_some_and(holds)).collect();
        let cancels = matches!(action, ItemAction::Cancel | ItemAction::CancelQuietly);
        let revives = !cancels && action != ItemAction::Remove;
        let skipped = self.dead_duplicates(id, if revives { &chosen } else { &[] });
        chosen.retain(|item| !skipped.contains(item));
        let is_outdated =
            |item: &u64| cancels && self.level >= Level::V0_6 && queue.is_outdated(*item);
        let mut outdated: Vec<u64> = chosen.iter().copied().filter(is_outdated).collect();
        self.steps += (ids.len() - chosen.len()) as u64;
        let reply = match action {
            ItemAction::Retry | ItemAction::Resume => {
                self.retry_each(id, &chosen, StoredQueue::retry)
            }
            ItemAction::RetryNow => {
                self.retry_each(id, &chosen, |queue, item| {
                    // An id can come twice. The first can revive a job into its sleep, which the second must not end.
                    queue.state_of(item).is_some_and(holds)
                        && (queue.retry(item) || queue.end_delay(item))
                })
            }
            ItemAction::Restart => {
                self.steps += MAX_TOUCHED as u64;
                self.retry_each(id, &chosen, |queue, item| {
                    queue.restart(item, MAX_TOUCHED / chosen.len())
                })
            }
            ItemAction::Cancel | ItemAction::CancelQuietly => {
                let cancelled =
                    self.change_each(id, &chosen, EventKind::Cancelled, |queue, item| {
                        let is_cancelled = queue.cancel(item, now);
                        if is_cancelled && action == ItemAction::CancelQuietly {
                            queue.forget_handler(item);
                        }
                        is_cancelled
                            || action == ItemAction::Cancel && queue.cancel_failed(item, now)
                    });
                // A retry would run their old data after the new.
                if !outdated.is_empty() {
                    self.change(id, |queue, _| {
                        outdated.iter().for_each(|item| queue.forget_handler(*item));
                        outdated.retain(|item| !queue.defer_replacement(*item));
                    });
                    self.replace_items(id, &outdated);
                }
                for item in chosen {
                    // One that died earlier can be a dead letter, which the ticks pass on.
                    if self
                        .record_of(Link { queue: id, id: item })
                        .is_some_and(|it| it.cause() == Some(Cause::Cancelled))
                    {
                        self.try_handler(id, item);
                    }
                }
                changed(cancelled.len())
            }
            ItemAction::Remove => self.remove_selected(id, &chosen, selection)?,
        };
        Ok(reply.except(skipped.len()))
    }
}
