//! Work queues: the calls of `ftqueue.v1.Queues`, with the same tries, names and timeouts as the others.

mod fixed;
mod jobs;
mod messages;
mod types;

use std::time::Duration;

use tokio::time::Instant;

pub use self::jobs::{Job, NewJob, QueueInfo, QueueUpdate, ReceiveOptions, Received};
pub use self::types::{
    Item, ItemState, NewItem, Page, Queue, QueueSettings, Receive, Release, Remove,
};
use super::{Answered, CallError, Called, Client, ClientOptions, Named};
use crate::proto::{
    AckRequest, AckResponse, DeleteQueueRequest, ListItemsRequest, ListQueuesRequest, PushRequest,
    PushResponse, ReceiveRequest, ReleaseRequest, RemoveItemsRequest, RenewRequest,
    RetryItemsRequest, SetQueueRequest, item,
};

/// The longest wait of a single call: a replica ends a call after 60 s.
const LONGEST_WAIT: Duration = Duration::from_secs(20);

/// Work queues, by name.
///
/// ```no_run
/// # async fn run(client: ftqueue::Client) -> Result<(), Box<dyn std::error::Error>> {
/// use ftqueue::{NewJob, ReceiveOptions, Release};
///
/// client.send_jobs("mail", ["to a@example.com", "to b@example.com"]).await?;
/// client.send_jobs("mail", [NewJob::new("to c@example.com").header("trace", "7")]).await?;
///
/// for item in client.receive_jobs(&["mail"], ReceiveOptions::default()).await?.answer.jobs {
///     match std::str::from_utf8(&item.body) {
///         Ok(_) => client.ack(&[item.lease]).await?,
///         Err(error) => client.release(&[item.lease], Release::from(error)).await?,
///     };
/// }
/// # Ok(())
/// # }
/// ```
impl Client {
    /// Appends items to a queue, all or none, and gives their ids. Makes the queue if there is none. At most 100 items, with
    /// 1 MiB in all. Counts once, however often it is tried. Above 64 KiB it may take 10 s a MiB longer than the timeout.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `ITEMS_FULL` or `QUEUES_FULL` where there is no room.
    pub async fn send_jobs<I: Into<NewJob>>(
        &self,
        queue: &str,
        items: impl IntoIterator<Item = I>,
    ) -> Result<Answered<Vec<u64>>, CallError> {
        let request = push_request(queue, items);
        let count = request.items.len();
        self.call(request).await.typed(|answer| ids(answer, count))
    }

    /// Leases items to the caller: of the first of these queues (up to 8) that has any. Waits if there are none, also for
    /// queues that do not exist yet. No items: the wait is over.
    ///
    /// No item can be lost. If an answer is, or if this call is dropped, the lease of its items ends by itself, and others get
    /// them. So a receive is tried again like a read.
    ///
    /// # Errors
    /// A [`CallError`], as of each call.
    pub async fn receive_jobs(
        &self,
        queues: &[&str],
        options: ReceiveOptions,
    ) -> Result<Answered<Received>, CallError> {
        let ReceiveOptions { request, wait } = options;
        let end = Instant::now() + wait.min(ClientOptions::LONGEST_TIMEOUT);
        loop {
            let wait = end.saturating_duration_since(Instant::now());
            let request = ReceiveRequest {
                queues: queues.iter().map(|&name| name.to_owned()).collect(),
                wait: Some(duration(wait.min(LONGEST_WAIT))),
                ..request.clone()
            };
            let received = self.call(request).await.typed(|answer| Some(Received::from(answer)))?;
            // A replica waits a little less than it is asked to, so that its answer comes in time.
            if !received.answer.jobs.is_empty() || Instant::now() >= end {
                return Ok(received);
            }
        }
    }

    /// Removes items that are done, by their leases (up to 100), and gives the leases that no longer count: others do that
    /// work again, or the item was removed. Counts once, however often it is tried.
    ///
    /// # Errors
    /// A [`CallError`], as of each call.
    pub async fn ack(&self, leases: &[u64]) -> Result<Answered<Vec<u64>>, CallError> {
        self.call(ack(leases)).await.typed(|answer| Some(answer.lost))
    }

    /// Starts leases again (up to 100), for `lease` or as long as at first. Gives those that no longer count: stop that work.
    ///
    /// # Errors
    /// A [`CallError`], as of each call.
    pub async fn renew(
        &self,
        leases: &[u64],
        lease: Option<Duration>,
    ) -> Result<Answered<Vec<u64>>, CallError> {
        let request = RenewRequest { leases: leases.to_vec(), lease_duration: lease.map(duration) };
        self.call(request).await.typed(|answer| Some(answer.lost))
    }

    /// Gives leased items back (up to 100). Gives the leases that no longer count. If an answer was lost on the way, those that
    /// this very call released are among them.
    ///
    /// # Errors
    /// A [`CallError`], as of each call.
    pub async fn release(
        &self,
        leases: &[u64],
        release: Release,
    ) -> Result<Answered<Vec<u64>>, CallError> {
        let Release { error, delay, untried, dead } = release;
        let (leases, delay) = (leases.to_vec(), delay.map(duration));
        let request = ReleaseRequest { leases, error, delay, untried, dead };
        self.call(request).await.typed(|answer| Some(answer.lost))
    }

    /// Changes a queue's settings, and gives the queue as it is then. Makes the queue if there is none.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUES_FULL` where there is no room.
    pub async fn update_queue(
        &self,
        queue: &str,
        update: QueueUpdate,
    ) -> Result<Answered<QueueInfo>, CallError> {
        let request = SetQueueRequest { queue: queue.to_owned(), ..update.0 };
        self.call(request).await.typed(|answer| answer.queue.map(QueueInfo::from))
    }

    /// Deletes a queue and all its items, leased ones too. Not tried again where it may have been executed: somebody could
    /// have made the queue again.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` where there is no such queue.
    pub async fn delete_queue(&self, queue: &str) -> Result<Answered<()>, CallError> {
        let request = DeleteQueueRequest { queue: queue.to_owned() };
        self.call(request).await.typed(|_| Some(()))
    }

    /// A page of the queues whose names begin with `prefix`: up to `size`, which is 1,000 at most, beginning where the page
    /// before ended (its `next`).
    ///
    /// # Errors
    /// A [`CallError`], as of each call.
    pub async fn describe_queues(
        &self,
        prefix: &str,
        size: u32,
        after: Option<&str>,
    ) -> Result<Answered<Page<QueueInfo>>, CallError> {
        let (page_size, page_token) = page(size, after);
        let request = ListQueuesRequest { prefix: prefix.to_owned(), page_size, page_token };
        let read = |answer: crate::proto::ListQueuesResponse| {
            Some(Page::new(answer.queues, answer.next_page_token))
        };
        self.call(request).await.typed(read)
    }

    /// A page of a queue's items by id, in one state or in any: up to `size`, which is 1,000 at most, beginning where the page
    /// before ended (its `next`). Changes nothing.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` where there is no such queue.
    pub async fn list_jobs(
        &self,
        queue: &str,
        state: Option<ItemState>,
        size: u32,
        after: Option<&str>,
    ) -> Result<Answered<Page<Job>>, CallError> {
        let (page_size, page_token) = page(size, after);
        let (queue, state) = (queue.to_owned(), number(state));
        let request = ListItemsRequest { queue, state, page_size, page_token };
        let read = |answer: crate::proto::ListItemsResponse| {
            Some(Page::new(answer.items, answer.next_page_token))
        };
        self.call(request).await.typed(read)
    }

    /// Removes items, leased ones too, and gives their number. Not tried again where it may have been executed.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` where there is no such queue.
    pub async fn remove_items(
        &self,
        queue: &str,
        which: Remove<'_>,
    ) -> Result<Answered<u32>, CallError> {
        let (ids, state) = match which {
            Remove::Ids(ids) => (ids.to_vec(), None),
            Remove::State(state) => (Vec::new(), Some(state)),
        };
        let request = RemoveItemsRequest {
            queue: queue.to_owned(),
            ids,
            state: number(state),
            key: String::new(),
        };
        self.call(request).await.typed(|answer| Some(answer.removed))
    }

    /// Makes dead items ready, and gives their number; their attempts count from 0. Those with these ids, up to 100; without
    /// ids the first 1,000. Not tried again where it may have been executed.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` where there is no such queue.
    pub async fn retry_items(&self, queue: &str, ids: &[u64]) -> Result<Answered<u32>, CallError> {
        let request = RetryItemsRequest { queue: queue.to_owned(), ids: ids.to_vec() };
        self.call(request).await.typed(|answer| Some(answer.retried))
    }
}

impl Named<'_> {
    /// As [`Client::send_jobs`].
    ///
    /// # Errors
    /// As [`Client::send_jobs`], and `REQUEST_REUSED` or `REQUEST_FORGOTTEN`.
    pub async fn send_jobs<I: Into<NewJob>>(
        self,
        queue: &str,
        items: impl IntoIterator<Item = I>,
    ) -> Result<Answered<Vec<u64>>, CallError> {
        let request = push_request(queue, items);
        let count = request.items.len();
        let called: Called<PushResponse> = self.call(request).await;
        called.typed(|answer| ids(answer, count))
    }

    /// As [`Client::ack`].
    ///
    /// # Errors
    /// As [`Client::ack`], and `REQUEST_REUSED` or `REQUEST_FORGOTTEN`.
    pub async fn ack(self, leases: &[u64]) -> Result<Answered<Vec<u64>>, CallError> {
        let called: Called<AckResponse> = self.call(ack(leases)).await;
        called.typed(|answer| Some(answer.lost))
    }
}

/// What is sent to append items to a queue.
pub(crate) fn push_request<I: Into<NewJob>>(
    queue: &str,
    items: impl IntoIterator<Item = I>,
) -> PushRequest {
    let items = items.into_iter().map(|item| item.into().0).collect();
    PushRequest { queue: queue.to_owned(), items, request: None }
}

/// The ids of an answer, one for each item.
fn ids(answer: PushResponse, count: usize) -> Option<Vec<u64>> {
    (answer.ids.len() == count).then_some(answer.ids)
}

fn ack(leases: &[u64]) -> AckRequest {
    AckRequest { leases: leases.to_vec(), request: None }
}

/// Too long a duration stays too long, and is refused.
fn duration(duration: Duration) -> prost_types::Duration {
    let longest = prost_types::Duration { seconds: i64::MAX, nanos: 0 };
    duration.try_into().unwrap_or(longest)
}

fn page(size: u32, after: Option<&str>) -> (i32, String) {
    (size.try_into().unwrap_or(i32::MAX), after.unwrap_or_default().to_owned())
}

fn number(state: Option<ItemState>) -> i32 {
    state.map_or(0, |state| item::State::from(state).into())
}
