//! What the key of a new item decides. Children and firings are sends like any other.

use crate::core::jobs::queue::bodies::SHORT;
use crate::core::jobs::queue::items::keys::Hold;
use crate::core::jobs::queue::items::{Now, StoredQueue};
use crate::core::jobs::queue::operations::acks::Acked;
use crate::core::jobs::queue::operations::new_items::{NewItem, Verdict, Version};
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::QueueId;
use crate::model::operation::work::Content;
use crate::model::types::{Level, Stub};

impl StoredQueue {
    /// A job with a key was stored. It can be behind a flow, or behind a failure handler.
    pub(in crate::core::jobs::queue) fn note_push_frozen(&mut self, id: u64, now: Now) {
        self.with_work(|work, ready| work.hold_behind_flow(ready, id, now));
    }
}

impl Queues {
    /// What the state keeps of a pushed content, if that is not what it keeps today. A stub had no mark of its task.
    pub(in crate::core::jobs::queue) fn reduce_frozen(
        &self,
        content: &Content,
        number: u64,
    ) -> Option<Content> {
        (self.level < Level::V0_5).then(|| {
            match content.len() <= SHORT || content.integer().is_some() {
                true => content.clone(),
                false => content.reduced_to(Stub::of(number, content.bytes()), None),
            }
        })
    }

    pub(in crate::core::jobs::queue) fn judge_frozen(
        &self,
        queue: Option<QueueId>,
        item: &mut NewItem<'_>,
        acks: &[Acked],
    ) {
        if let Some((key, true)) = item.key().filter(|_| self.level >= Level::V0_5) {
            item.version = Some(Version { key, topic: item.pushed.options().topic });
        }
        if queue.zip(item.version.as_ref()).is_some_and(|(id, new)| self.is_stale(id, new, acks)) {
            item.verdict = Verdict::Skipped;
        } else if let Some((key, replaces)) = item.key()
            && let Some(queue) = queue.and_then(|id| self.queues.get(&id))
            && queue.is_taken_frozen(&key, replaces)
        {
            let replaced = replaces.then(|| queue.replaceable(&key)).flatten();
            let is_free = || queue.is_kept_for_versions(&key, queue.settings().key_window > 0);
            item.verdict = match (replaced, &item.version) {
                (None, Some(_)) if self.level >= Level::V0_6 && is_free() => Verdict::Stored,
                (None, _) => Verdict::Skipped,
                (Some(id), None) => Verdict::Replaces(id),
                // Beside an item that it may not replace, it is stored. A skip would lose the newer data.
                (Some(_), Some(new)) => queue
                    .versions_before(new, Hold::Waits)
                    .next()
                    .filter(|id| {
                        queue.record(*id).is_some_and(|it| it.holds_group_until().is_none())
                    })
                    .map_or(Verdict::Stored, Verdict::Replaces),
            };
        }
    }
}
