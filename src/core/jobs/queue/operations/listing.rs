//! The calls of `Queues` that only look.

use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_TOUCHED};
use crate::model::operation::work::{self, By, JobOp, JobReply, State};
use crate::model::operation::{Name, QueueId, Rejection};

impl Queues {
    /// The queue with this name, as callers see it.
    pub(crate) fn summary(&self, name: &str) -> Option<work::QueueSummary> {
        self.named_queue(name).ok().map(|(id, queue)| queue.report(id))
    }

    /// Whether this queue has a record of this item. An item that was handed out has one for as long as it exists.
    pub(crate) fn has_record(&self, name: &str, item: u64) -> bool {
        self.named_queue(name).is_ok_and(|(_, queue)| queue.record(item).is_some())
    }

    /// Whether this job of this queue cannot be acked yet, because of its children.
    pub(crate) fn has_live_children(&self, name: &str, item: u64) -> bool {
        self.named_queue(name).is_ok_and(|(_, queue)| queue.has_live_children(item))
    }

    /// How many queues, items or schedules a call looks at, at most. A short page can take as long to find as a full one.
    pub(super) fn listed_by(&self, work: &JobOp) -> u64 {
        let all = match work {
            JobOp::ListQueues { .. } => self.queues.len() as u64,
            JobOp::ListItems { .. } => self.items,
            JobOp::ListSchedules { most, .. } | JobOp::ListResults { most, .. } => u64::from(*most),
            JobOp::ListSubscriptions { .. } => self.subscriptions.len() as u64,
            _ => 0,
        };
        all.min(MAX_TOUCHED as u64)
    }

    /// A page of queues, of those whose names begin with `prefix` and come after `after`.
    pub(super) fn list_queues(&self, prefix: &str, after: Option<&str>, most: u32) -> JobReply {
        use std::ops::Bound::{Excluded, Included, Unbounded};
        let after = after.map(Name::from);
        let from = match &after {
            Some(Name::Text(text)) if &**text >= prefix => Excluded(&**text),
            _ => Included(prefix),
        };
        let is_past_texts = matches!(after, Some(Name::Label(_)));
        let texts = self.names.iter_from::<str>(from);
        let texts = texts.take_while(|(text, _)| text.starts_with(prefix) && !is_past_texts);
        let from = match after {
            Some(Name::Label(label)) => Excluded(label),
            _ => Unbounded,
        };
        // Labels are in the order of their values, so those with the prefix are among others.
        let mut last_seen = None;
        let labels =
            self.labels.iter_from(from.as_ref()).take(MAX_TOUCHED).inspect(|(label, _)| {
                last_seen = Some(Name::Label(**label));
            });
        let labels = labels.filter(|(label, _)| label.to_string().starts_with(prefix));
        let ids = texts.map(|(_, id)| *id).chain(labels.map(|(_, id)| *id));
        let listed = ids.filter_map(|id| self.queues.get(&id).map(|queue| queue.report(id)));
        let page: Vec<work::QueueSummary> = listed.take(most as usize).collect();
        let is_full = page.len() == most as usize;
        let last = if is_full { page.last().map(|queue| queue.name.clone()) } else { last_seen };
        let is_more = last.as_ref().is_some_and(|last| self.has_after(last, prefix));
        JobReply::Queues(page, last.filter(|_| is_more))
    }

    /// Whether there may be more after this name.
    fn has_after(&self, last: &Name, prefix: &str) -> bool {
        let last_label = self.labels.last_key_value().map(|(label, _)| *label);
        match last {
            Name::Label(label) => last_label.is_some_and(|last| *label < last),
            Name::Text(text) => {
                use std::ops::Bound::Excluded;
                let mut next = self.names.iter_from::<str>(Excluded(&**text));
                next.next().is_some_and(|(next, _)| next.starts_with(prefix))
                    || last_label.is_some()
            }
        }
    }

    /// One item, as a page.
    pub(super) fn get_item(&self, name: &str, by: &By) -> Result<JobReply, Rejection> {
        let queue = self.find(name).and_then(|id| self.queues.get(&id));
        let item = queue.ok_or(Rejection::NameNotFound)?.find(by, self.clock);
        Ok(JobReply::Items(vec![item.ok_or(Rejection::ItemNotFound)?], None))
    }

    /// A page of a queue's items: in a state, or in any.
    pub(super) fn list_items(
        &self,
        id: QueueId,
        state: Option<State>,
        after: u64,
        most: u32,
    ) -> Result<JobReply, Rejection> {
        let queue = self.queues.get(&id).ok_or(Rejection::NameNotFound)?;
        let (ids, looked_through) = queue.ids_after(after, state);
        let (mut items, mut bytes) = (Vec::new(), 0);
        for item in ids.iter().filter_map(|item| queue.item(*item, self.clock)) {
            let item = item.without_checkpoint();
            bytes +=
                item.content.full_len() + item.flow.as_deref().map_or(0, work::Flow::delivered_len);
            if items.len() == most as usize || bytes > MAX_ANSWER && !items.is_empty() {
                let next = items.last().map(|last: &work::Item| last.id);
                return Ok(JobReply::Items(items, next));
            }
            items.push(item);
        }
        Ok(JobReply::Items(items, looked_through))
    }
}
