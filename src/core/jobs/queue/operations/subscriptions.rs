//! The calls that add, remove and list subscriptions.

use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::limits::{FIFO, FIFO_WINDOW, MAX_SUBSCRIPTIONS};
use crate::model::operation::work::{
    JobReply, SettingChanges, Subscription, TextChanges, TopicPattern,
};
use crate::model::operation::{Name, QueueId, Rejection, Resource, prefix_of};

impl Queues {
    pub(super) fn subscribe(
        &mut self,
        queue: &str,
        pattern: &TopicPattern,
        lossy: bool,
    ) -> Result<JobReply, Rejection> {
        self.admit_subscription(queue, pattern)?;
        // SQS clients take it for a FIFO queue by its name, and publishers never pass their port.
        // The keys of an existing queue keep their meaning.
        if self.find(queue).is_none() && queue.ends_with(FIFO) {
            let window = SettingChanges { key_window: Some(FIFO_WINDOW), ..Default::default() };
            self.set(queue, &window, &TextChanges::default())?;
        }
        self.add_subscription(queue, pattern, lossy)
    }

    pub(super) fn admit_subscription(
        &self,
        queue: &str,
        pattern: &TopicPattern,
    ) -> Result<(), Rejection> {
        let id = self.find(queue);
        if id.is_some_and(|id| self.subscriptions.has(id, pattern)) {
            return Ok(());
        }
        let (held, total) =
            ((prefix_of(queue), Resource::Subscriptions), self.subscriptions.len() as u64);
        if !self.admission().counts_fit(held, [total, 1], MAX_SUBSCRIPTIONS as u64) {
            return Err(Rejection::SubscriptionsFull);
        }
        self.admission().admit_to(Size::of_subscription(pattern), (id, queue))
    }

    pub(super) fn add_subscription(
        &mut self,
        queue: &str,
        pattern: &TopicPattern,
        lossy: bool,
    ) -> Result<JobReply, Rejection> {
        let id = self.find_or_make(Name::from(queue))?;
        Ok(JobReply::Changed(
            self.change_rules(&queue.into(), |_, all| all.put(id, pattern, lossy)).into(),
        ))
    }

    pub(super) fn unsubscribe(&mut self, queue: &str, pattern: &TopicPattern) -> JobReply {
        let removed = self
            .find(queue)
            .is_some_and(|id| self.change_rules(&queue.into(), |_, all| all.remove(id, pattern)));
        JobReply::Changed(removed.into())
    }

    /// A page of subscriptions: of one queue or of all, and only those that match `topic` if that is given.
    pub(super) fn list_subscriptions(
        &self,
        (queue, topic): (Option<&str>, Option<&str>),
        after: Option<&(QueueId, TopicPattern)>,
        most: u32,
    ) -> Result<JobReply, Rejection> {
        let only = queue.map(|name| self.find(name).ok_or(Rejection::NameNotFound)).transpose()?;
        let start = (only.unwrap_or(0), TopicPattern::lowest());
        let mut found = self
            .subscriptions
            .after(after.map_or(&start, |after| after.max(&start)).clone())
            .take_while(|(id, ..)| only.is_none_or(|only| only == *id))
            .filter(|(_, pattern, _)| topic.is_none_or(|topic| pattern.matches(topic)))
            .filter_map(|(queue_id, pattern, lossy)| {
                let queue = self.queues.get(&queue_id)?.name.clone();
                Some(Subscription { queue, queue_id, pattern: pattern.clone(), lossy })
            });
        let page = found.by_ref().take(most as usize).collect();
        Ok(JobReply::Subscriptions(page, found.next().is_some()))
    }

    /// The queues that get a topic's items.
    pub(crate) fn subscribers(&self, topic: &str) -> impl Iterator<Item = QueueId> {
        self.subscriptions.subscribers(topic).into_keys()
    }

    /// The queue that has refused a publication for this limit on its bytes or items. If several have it, the fullest.
    pub(crate) fn full_subscriber(&self, topic: &str, of_bytes: bool, limit: u64) -> Option<Name> {
        let strict = self.subscriptions.subscribers(topic).into_iter().filter(|(_, lossy)| !lossy);
        let loads = strict.filter_map(|(id, _)| {
            let queue = self.queues.get(&id)?;
            let (its, load) = match of_bytes {
                true => (queue.settings().max_bytes, queue.size().payload),
                false => (queue.settings().max_items, queue.counts().iter().sum()),
            };
            (its == limit).then_some((load, &queue.name))
        });
        loads.max().map(|(_, name)| name.clone())
    }
}
