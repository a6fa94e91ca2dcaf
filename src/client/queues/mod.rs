//! Work queues: the calls of `ftqueue.v1.Queues`, with the same tries, names and timeouts as the others.

mod ages;
mod bulk;
mod causes;
mod commit;
mod find;
mod jobs;
mod keys;
mod leases;
mod moves;
mod overrides;
mod receive;
mod release;
mod retry;
mod save;
mod saved;
mod schedules;
mod settings;
mod signals;
mod topics;
mod tree;
mod types;
mod walk;

use std::time::{Duration, SystemTime};

pub(crate) use self::ages::is_removed_first;
pub use self::commit::Commit;
pub use self::find::{Cause, Change, Filter, Selection};
pub use self::jobs::{Job, JobSource, NewJob, ReceiveOptions, Received};
pub use self::keys::KeyInfo;
pub use self::leases::Leases;
pub use self::moves::Moved;
pub use self::overrides::Overrides;
pub(super) use self::receive::Unanswered;
pub use self::release::{Release, StepFailed};
pub(super) use self::retry::Skipped;
pub use self::retry::{LeftDead, LeftDeadReason, RetryMode};
pub use self::save::{ChildResult, Results, ResultsOf, Save};
pub use self::saved::{Children, JobFailure, JobId, Progress, Saved, Target};
pub use self::schedules::{NewSchedule, Schedule};
pub use self::settings::{Policy, QueueInfo, QueueUpdate, Rate};
pub use self::signals::{NewSignal, Signal, SignalWait, Signalled, WaitState};
pub(crate) use self::topics::publish_request;
pub use self::topics::{NewSubscription, Published, Subscription};
pub use self::tree::{FlowAction, FlowChange};
pub use self::types::{HandlerState, ItemState, Page};
use super::{Answered, CallError, Called, Client, Failure, Named, NamedPush};
use crate::net::proto::get_item_request::By;
use crate::net::proto::{
    AckRequest, AckResponse, DeleteQueueRequest, GetItemRequest, GetQueueRequest, ListItemsRequest,
    ListQueuesRequest, PushRequest, PushResponse, ReleaseRequest, RenewRequest, SetQueueRequest,
    item,
};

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
    /// An item that is skipped because of its [key](NewJob::key) has the id 0.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_AT_LIMIT`, `ITEMS_FULL` or `QUEUES_FULL` if there is no capacity left.
    /// A delay or a ttl fails with `CLOCKS_DIFFER` while the replicas disagree about the time.
    pub async fn send_jobs<I: Into<NewJob>>(
        &self,
        queue: &str,
        items: impl IntoIterator<Item = I>,
    ) -> Result<Answered<Vec<u64>>, CallError> {
        let request = push_request(queue, items);
        self.check_ages(&request.items)?;
        let count = request.items.len();
        self.call(request).await.typed(|answer| ids(answer, count))
    }

    /// Removes items that are done, by their leases (up to 100), and gives the leases that no longer count: others do that
    /// work again, or the item was removed. Counts once, however often it is tried.
    ///
    /// # Errors
    /// A [`CallError`], as for any call.
    pub async fn ack(&self, leases: &[u64]) -> Result<Answered<Vec<u64>>, CallError> {
        self.call(ack(leases)).await.typed(|answer| Some(answer.lost))
    }

    /// Starts leases again (up to 100), for `lease` or as long as at first. Gives those that no longer count: stop that work.
    ///
    /// # Errors
    /// A [`CallError`], as for any call.
    pub async fn renew(
        &self,
        leases: &[u64],
        lease: Option<Duration>,
    ) -> Result<Answered<Vec<u64>>, CallError> {
        let request = RenewRequest {
            leases: leases.to_vec(),
            lease_duration: lease.map(duration),
            ..Default::default()
        };
        self.call(request).await.typed(|answer| Some(answer.lost))
    }

    /// Gives leased items back (up to 100). Gives the leases that no longer count. If an answer was lost on the way, those that
    /// this very call released are among them.
    ///
    /// # Errors
    /// A [`CallError`], as for any call.
    pub async fn release(
        &self,
        leases: &[u64],
        release: Release,
    ) -> Result<Answered<Vec<u64>>, CallError> {
        let Release { error, delay, untried, dead, snooze, not_begun, misfit, .. } = release;
        let (leases, delay, misfit) = (leases.to_vec(), delay.map(duration), misfit.into());
        let mut request = ReleaseRequest { leases, error, misfit, ..Default::default() };
        if misfit == 0 {
            request = ReleaseRequest { delay, untried, dead, snooze, not_begun, ..request };
        }
        self.call(request).await.typed(|answer| Some(answer.lost))
    }

    /// Changes a queue's settings and policy, all or none, and gives the queue as it is then. Makes the queue if there is none.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUES_FULL` or `ANNOTATIONS_FULL` if there is no capacity left, and
    /// `QUEUE_NOT_FOUND` or `QUEUE_EXISTS` if its condition does not hold.
    pub async fn update_queue(
        &self,
        queue: &str,
        update: QueueUpdate,
    ) -> Result<Answered<QueueInfo>, CallError> {
        let request = SetQueueRequest { queue: queue.to_owned(), ..update.0 };
        self.call(request).await.typed(|answer| answer.queue.map(QueueInfo::from))
    }

    /// One queue, with its annotations. Changes nothing. Any right on the queue is enough.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue.
    pub async fn get_queue(&self, queue: &str) -> Result<Answered<QueueInfo>, CallError> {
        let request = GetQueueRequest { queue: queue.to_owned() };
        self.call(request).await.typed(|answer| answer.queue.map(QueueInfo::from))
    }

    /// Deletes a queue with its schedules, its subscriptions and all its items, leased ones too. Not tried again if it may have been executed:
    /// somebody could have made the queue again.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue.
    pub async fn delete_queue(&self, queue: &str) -> Result<Answered<()>, CallError> {
        let request = DeleteQueueRequest { queue: queue.to_owned() };
        self.call(request).await.typed(|_| Some(()))
    }

    /// A page of the queues whose names begin with `prefix`: up to `size`, which is 1,000 at most, beginning where the page
    /// before ended (its `next`).
    ///
    /// # Errors
    /// A [`CallError`], as for any call.
    pub async fn describe_queues(
        &self,
        prefix: &str,
        size: u32,
        after: Option<&str>,
    ) -> Result<Answered<Page<QueueInfo>>, CallError> {
        let (page_size, page_token) = page(size, after);
        let request = ListQueuesRequest { prefix: prefix.to_owned(), page_size, page_token };
        let read = |answer: crate::net::proto::ListQueuesResponse| {
            Some(Page::new(answer.queues, answer.next_page_token))
        };
        self.call(request).await.typed(read)
    }

    /// A page of a queue's items by id, in one state or in any: up to `size`, which is 1,000 at most, beginning where the page
    /// before ended (its `next`). Changes nothing.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue.
    pub async fn list_jobs(
        &self,
        queue: &str,
        state: Option<ItemState>,
        size: u32,
        after: Option<&str>,
    ) -> Result<Answered<Page<Job>>, CallError> {
        let (page_size, page_token) = page(size, after);
        let (queue, state) = (queue.to_owned(), number(state));
        let request = ListItemsRequest { queue, state, page_size, page_token, as_text: false };
        let read = |answer: crate::net::proto::ListItemsResponse| {
            Some(Page::new(answer.items, answer.next_page_token))
        };
        self.call(request).await.typed(read)
    }

    /// The job with this id, or the newest one with this key, in any state. Changes nothing.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `ITEM_NOT_FOUND` if the job is done or removed, and `QUEUE_NOT_FOUND` if there is no
    /// such queue.
    pub async fn get_job<'a>(
        &self,
        queue: &str,
        job: impl Into<Target<'a>>,
    ) -> Result<Answered<Job>, CallError> {
        let (by, key_scope, task) = job.into().fields(By::Id, By::Key);
        let request = GetItemRequest { queue: queue.to_owned(), by, key_scope, as_text: false };
        let mut called = self.call(request).await;
        // `GetItem` takes no task.
        if let Ok(Answered { answer, sequence, .. }) = &called.result
            && !task.is_empty()
            && answer
                .item
                .as_ref()
                .is_some_and(|it| it.task != task && it.headers.get("task") != Some(&task))
        {
            called.result = Err(Failure::of_other_task(&task, *sequence));
        }
        called.typed(|answer| answer.item.map(Job::from))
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
        self.client.check_ages(&request.items)?;
        let count = request.items.len();
        let called: Called<PushResponse> = self.call(NamedPush(request)).await;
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
    PushRequest { queue: queue.to_owned(), items, ..Default::default() }
}

/// The ids of an answer, one for each item.
fn ids(answer: PushResponse, count: usize) -> Option<Vec<u64>> {
    (answer.ids.len() == count).then_some(answer.ids)
}

fn ack(leases: &[u64]) -> AckRequest {
    AckRequest { leases: leases.to_vec(), request: None, ..Default::default() }
}

/// Too long a duration stays too long, and is refused.
pub(super) fn duration(duration: Duration) -> prost_types::Duration {
    let longest = prost_types::Duration { seconds: i64::MAX, nanos: 0 };
    duration.try_into().unwrap_or(longest)
}

/// None for a text that is not set.
fn given(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}

fn time(time: Option<prost_types::Timestamp>) -> Option<SystemTime> {
    time?.try_into().ok()
}

fn page(size: u32, after: Option<&str>) -> (i32, String) {
    (size.try_into().unwrap_or(i32::MAX), after.unwrap_or_default().to_owned())
}

fn number(state: Option<ItemState>) -> i32 {
    state.map_or(0, |state| item::State::from(state).into())
}
