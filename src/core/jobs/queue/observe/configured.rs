//! What callers have set up in a queue, outside the order of operations.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{QueueSummary, Schedule, TopicPattern};

/// A queue with its schedules and subscriptions.
#[derive(Clone, Debug)]
pub(crate) struct Configured {
    pub(crate) summary: QueueSummary,
    /// By name.
    pub(crate) schedules: BTreeMap<Arc<str>, Schedule>,
    /// Whether each is lossy.
    pub(crate) subscriptions: BTreeMap<TopicPattern, bool>,
}

impl Queues {
    /// None if there is no such queue. Its two lists can have 10,000 entries each, so they stay empty without `with_lists`.
    pub(crate) fn configured(&self, name: &str, with_lists: bool) -> Option<Configured> {
        let id = self.find(name)?;
        let schedules = self.schedules.of(id, "").take_while(|_| with_lists);
        let subscriptions = self.subscriptions.of(id).take_while(|_| with_lists);
        Some(Configured {
            summary: self.queues.get(&id)?.report(id),
            schedules: schedules
                .map(|it| (it.schedule.name.clone(), it.schedule.clone()))
                .collect(),
            subscriptions: subscriptions.map(|(pattern, lossy)| (pattern.clone(), lossy)).collect(),
        })
    }
}
