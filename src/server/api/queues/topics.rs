//! Topics and subscriptions, from a request and into an answer.

use super::request::Check;
use crate::model::operation::QueueId;
use crate::model::operation::work::limits::MAX_NAME;
use crate::model::operation::work::{JobOp, Subscription, TopicPattern, is_topic};
use crate::net::proto;

impl Check {
    /// A topic's name, if it is valid.
    pub(super) fn topic(&mut self, field: &str, topic: String) -> Option<Box<str>> {
        let topic = self.name(field, topic);
        if !is_topic(&topic) {
            self.wrong(field, "has *, which only the pattern of a subscription can have");
        }
        Some(topic).filter(|topic| is_topic(topic) && (1..=MAX_NAME).contains(&topic.len()))
    }

    pub(super) fn pattern(&mut self, field: &str, pattern: String) -> TopicPattern {
        TopicPattern::new(&self.name(field, pattern)).unwrap_or_else(|| {
            self.wrong(
                field,
                "has * before its end: give a topic, or what topics begin with followed by *",
            );
            TopicPattern::lowest()
        })
    }

    pub(super) fn subscribe(&mut self, request: proto::SubscribeRequest) -> JobOp {
        let proto::Subscription { queue, pattern, lossy } =
            request.subscription.unwrap_or_default();
        let queue = self.name("subscription.queue", queue);
        let pattern = self.pattern("subscription.pattern", pattern);
        // Such a subscription would get no event, in silence.
        if let Some(why) = pattern.warning() {
            self.wrong("subscription.pattern", format!("is refused: {why}"));
        }
        JobOp::Subscribe { queue, pattern, lossy }
    }

    pub(super) fn unsubscribe(&mut self, request: proto::UnsubscribeRequest) -> JobOp {
        let proto::UnsubscribeRequest { queue, pattern } = request;
        JobOp::Unsubscribe {
            queue: self.name("queue", queue),
            pattern: self.pattern("pattern", pattern),
        }
    }

    pub(super) fn list_subscriptions(
        &mut self,
        request: proto::ListSubscriptionsRequest,
        most: u32,
    ) -> JobOp {
        let proto::ListSubscriptionsRequest { queue, topic, page_size: _, page_token } = request;
        let queue = (!queue.is_empty()).then(|| self.name("queue", queue));
        let topic = (!topic.is_empty()).then(|| self.topic("topic", topic)).flatten();
        let after = position(&page_token);
        if after.is_none() && !page_token.is_empty() {
            self.wrong("page_token", "must be the next_page_token of an answer, or empty");
        }
        JobOp::ListSubscriptions { queue, topic, after, most }
    }
}

/// Reads the token that [`page`] wrote.
fn position(token: &str) -> Option<(QueueId, TopicPattern)> {
    let (id, pattern) =
        token.split_once(':').filter(|(_, it)| (1..=MAX_NAME).contains(&it.len()))?;
    Some((id.parse().ok()?, TopicPattern::new(pattern)?))
}

pub(super) fn page(
    page: &[Subscription],
    is_more: bool,
    sequence: u64,
) -> proto::ListSubscriptionsResponse {
    let token = |last: &Subscription| format!("{}:{}", last.queue_id, last.pattern.as_str());
    let subscription = |it: &Subscription| proto::Subscription {
        queue: it.queue.to_string(),
        pattern: it.pattern.as_str().to_owned(),
        lossy: it.lossy,
    };
    proto::ListSubscriptionsResponse {
        subscriptions: page.iter().map(subscription).collect(),
        next_page_token: page.last().filter(|_| is_more).map(token).unwrap_or_default(),
        sequence,
    }
}
