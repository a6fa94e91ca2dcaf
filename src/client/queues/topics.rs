//! Topics: one call puts jobs into every queue that subscribes.

use super::{NewJob, Page, page};
use crate::client::{Answered, CallError, Client, Named};
use crate::net::proto::{
    self, ListSubscriptionsRequest, PublishRequest, PublishResponse, SubscribeRequest,
    UnsubscribeRequest,
};

/// The answer of [`Client::publish`]. A job counts once for each queue, unless that queue skipped it because of its key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Published {
    /// How many jobs the queues have stored. 0 if no queue subscribes.
    pub stored: u32,
    /// How many jobs [lossy](NewSubscription::lossy) subscriptions have lost.
    pub dropped: u32,
}

/// Which topics a queue gets: see [`Client::subscribe`]. A pattern alone converts to one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewSubscription(proto::Subscription);

impl NewSubscription {
    /// The pattern is a topic's name, or what names begin with followed by `*`, such as `order.*`: 1 to 100 bytes.
    pub fn new(pattern: impl Into<String>) -> Self {
        Self(proto::Subscription { pattern: pattern.into(), ..Default::default() })
    }

    /// Whether the queue loses jobs that do not fit into it. By default their publisher is refused, and no queue gets them.
    #[must_use]
    pub fn lossy(mut self, lossy: bool) -> Self {
        self.0.lossy = lossy;
        self
    }
}

impl From<&str> for NewSubscription {
    fn from(pattern: &str) -> Self {
        Self::new(pattern)
    }
}

impl From<String> for NewSubscription {
    fn from(pattern: String) -> Self {
        Self::new(pattern)
    }
}

/// A subscription of a queue.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Subscription {
    /// The queue that gets the jobs.
    pub queue: String,
    /// A topic's name, or what names begin with followed by `*`.
    pub pattern: String,
    /// Whether the queue loses jobs that do not fit into it, instead of holding up their publisher.
    pub lossy: bool,
}

impl From<proto::Subscription> for Subscription {
    fn from(proto::Subscription { queue, pattern, lossy }: proto::Subscription) -> Self {
        Self { queue, pattern, lossy }
    }
}

/// Topics.
///
/// ```no_run
/// # async fn run(client: ftqueue::Client) -> Result<(), ftqueue::CallError> {
/// client.subscribe("invoices", "order.paid").await?;
/// client.subscribe("dashboard", ftqueue::NewSubscription::new("order.*").lossy(true)).await?;
/// assert_eq!(client.publish("order.paid", ["no. 7"]).await?.answer.stored, 2);
/// # Ok(())
/// # }
/// ```
impl Client {
    /// Adds jobs to every queue that subscribes to a topic, all or none. Only a lossy subscription can go without them. If no
    /// queue subscribes, the call succeeds and stores nothing. Counts once, however often it is tried.
    ///
    /// A topic's name has 1 to 100 bytes, and no `*`. The limits of [`Self::send_jobs`] apply.
    ///
    /// # Errors
    /// A [`CallError`]. Its reason is `QUEUE_AT_LIMIT` if a queue is full whose subscription is not lossy, `TOO_MANY_COPIES` if
    /// such queues would get more than 10,000 jobs together, or another one of [`Self::send_jobs`].
    pub async fn publish<I: Into<NewJob>>(
        &self,
        topic: &str,
        jobs: impl IntoIterator<Item = I>,
    ) -> Result<Answered<Published>, CallError> {
        let request = publish_request(topic, jobs);
        self.check_ages(&request.items)?;
        self.call(request).await.typed(|answer| Some(published(answer)))
    }

    /// Gives a queue the jobs that are published from now on, and says whether it did not have this pattern before. Creates the
    /// queue if there is none. Every start of a program can repeat this call. If an answer was lost on the way, the result is false.
    /// A pattern with another broker's wildcard, such as `order.#`, gets a warning through `tracing`.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `SUBSCRIPTIONS_FULL`, `QUEUES_FULL` or `ITEMS_FULL` if there is no capacity left.
    pub async fn subscribe(
        &self,
        queue: &str,
        subscription: impl Into<NewSubscription>,
    ) -> Result<Answered<bool>, CallError> {
        let subscription =
            Some(proto::Subscription { queue: queue.to_owned(), ..subscription.into().0 });
        self.call(SubscribeRequest { subscription }).await.typed(|answer| {
            if !answer.warning.is_empty() {
                tracing::warn!("{}", answer.warning);
            }
            Some(answer.created)
        })
    }

    /// Deletes the subscription with exactly this pattern, and says whether there was one. The queue keeps its jobs. If an answer
    /// was lost on the way, the result is false.
    ///
    /// # Errors
    /// A [`CallError`], as for any call.
    pub async fn unsubscribe(
        &self,
        queue: &str,
        pattern: &str,
    ) -> Result<Answered<bool>, CallError> {
        let request = UnsubscribeRequest { queue: queue.to_owned(), pattern: pattern.to_owned() };
        self.call(request).await.typed(|answer| Some(answer.removed))
    }

    /// A page of the subscriptions of one queue or of all, and only those that match `topic` if that is given. It has up to
    /// `size`, which is 1,000 at most, and begins where the page before ended (its `next`). The oldest queue comes first.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue.
    pub async fn list_subscriptions(
        &self,
        queue: Option<&str>,
        topic: Option<&str>,
        size: u32,
        after: Option<&str>,
    ) -> Result<Answered<Page<Subscription>>, CallError> {
        let (page_size, page_token) = page(size, after);
        let [queue, topic] = [queue, topic].map(|name| name.unwrap_or_default().to_owned());
        let request = ListSubscriptionsRequest { queue, topic, page_size, page_token };
        let called = self.call(request).await;
        called.typed(|answer| Some(Page::new(answer.subscriptions, answer.next_page_token)))
    }
}

impl Named<'_> {
    /// As [`Client::publish`].
    ///
    /// # Errors
    /// As [`Client::publish`], and `REQUEST_REUSED` or `REQUEST_FORGOTTEN`.
    pub async fn publish<I: Into<NewJob>>(
        self,
        topic: &str,
        jobs: impl IntoIterator<Item = I>,
    ) -> Result<Answered<Published>, CallError> {
        let request = publish_request(topic, jobs);
        self.client.check_ages(&request.items)?;
        self.call(request).await.typed(|answer| Some(published(answer)))
    }
}

/// What is sent to publish jobs.
pub(crate) fn publish_request<I: Into<NewJob>>(
    topic: &str,
    jobs: impl IntoIterator<Item = I>,
) -> PublishRequest {
    let items = jobs.into_iter().map(|job| job.into().0).collect();
    PublishRequest { topic: topic.to_owned(), items, request: None }
}

fn published(answer: PublishResponse) -> Published {
    Published { stored: answer.stored, dropped: answer.dropped }
}
