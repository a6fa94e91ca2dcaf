//! How the calls of `Queues` stay within the memory budgets for long requests and answers.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use tokio::time::timeout;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, http};
use tonic::server::NamedService;
use tonic::{Request, Response};
use tower::Service;

use super::{QueuesService, bodies};
use crate::model::operation::work::limits::{
    MAX_ERROR, MAX_NAME, MAX_PUSH, MAX_SAVED, MAX_SCHEDULED,
};
use crate::model::operation::work::{Content, Flow, Item, QueueSummary};
use crate::net::proto::queues_server::{QueuesServer, SERVICE_NAME};
use crate::server::api::access::gate::account;
use crate::server::api::bounds::long_answers::{self, Budget, LongAnswers};
use crate::server::api::bounds::long_requests;
use crate::server::api::bounds::push_fields::PushFields;
use crate::server::api::errors::Failure;
use crate::server::api::executor::Executor;
use crate::server::api::shares::Account;
use crate::server::api::transport::origin::Origin;
use crate::server::runtime::Refusal;

/// The longest request that brings no items, in bytes: the error of a `Release` can be a whole stack trace.
const MAX_OTHER: usize = 64 << 10;
/// What a queue takes in an answer, or an item besides its content and error, in bytes: a name and numbers.
const PER_ROW: usize = MAX_NAME + 200;

/// How long received items can wait for memory and for their bodies, however short their leases are.
const LEAST_WAIT: Duration = Duration::from_millis(200);

/// Serves `Queues` within the memory budgets for long requests and answers.
pub(in crate::server::api) fn bounded(service: QueuesService) -> Bounded {
    Bounded { server: QueuesServer::new(service).max_decoding_message_size(MAX_PUSH) }
}

/// The service that [`bounded`] makes.
#[derive(Clone)]
pub(in crate::server::api) struct Bounded {
    server: QueuesServer<QueuesService>,
}

impl NamedService for Bounded {
    const NAME: &'static str = SERVICE_NAME;
}

impl Service<http::Request<Body>> for Bounded {
    type Response = http::Response<Body>;
    type Error = !;
    type Future = BoxFuture<Self::Response, !>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let (head, body) = request.into_parts();
        let (limit, fields) = match head.uri.path().rsplit('/').next() {
            Some("Push" | "Publish") => (MAX_PUSH, PushFields::default()),
            Some("Commit") => (MAX_PUSH, PushFields::of_commit()),
            Some("Save") => (MAX_PUSH, PushFields::of_save()),
            Some("Declare") => (MAX_PUSH, PushFields::of_declare()),
            _ => (MAX_OTHER, PushFields::default()),
        };
        let (body, taken) = long_requests::watch(body, account(&head.extensions), limit, fields);
        let answer = self.server.call(http::Request::from_parts(head, body));
        Box::pin(async move {
            let _taken = taken;
            answer.await
        })
    }
}

/// The memory reserved for one call's answer.
pub(super) struct Reservation<'a> {
    answers: &'a LongAnswers,
    pub(super) origin: Arc<Origin>,
    pub(super) account: Arc<Account>,
    begun: Instant,
    timeout: Duration,
    budget: Option<Budget>,
}

impl<'a> Reservation<'a> {
    /// An empty reservation, for a call that may take `timeout` from now on.
    pub(super) fn of<T>(request: &Request<T>, timeout: Duration, answers: &'a LongAnswers) -> Self {
        let origin = Arc::clone(request.extensions().get().expect("each connection has one"));
        let account = account(request.extensions());
        Self { answers, origin, account, begun: Instant::now(), timeout, budget: None }
    }

    /// Reserves memory for a page of `most` queues, before the call is executed. Returns the time that is left for the call.
    pub(super) async fn for_queues(&mut self, most: u32) -> Result<Duration, Failure> {
        self.take(most as usize * (PER_ROW + MAX_NAME), false).await.map(|()| self.left())
    }

    /// Reserves memory for a queue with its annotations, once the call is executed. Most have none, and need not wait.
    pub(super) async fn for_annotations(&mut self, queue: &QueueSummary) -> Result<(), Failure> {
        let annotations = queue.texts.iter().flat_map(|texts| &texts.annotations);
        self.take(annotations.map(|(key, value)| key.len() + value.len()).sum(), true).await
    }

    /// As [`Self::for_queues`], for a page of items.
    pub(super) async fn for_items(&mut self, most: u32) -> Result<Duration, Failure> {
        let longest = MAX_PUSH + 2 * MAX_SAVED + most as usize * (PER_ROW + MAX_ERROR);
        self.take(longest, false).await.map(|()| self.left())
    }

    /// Reserves memory for results, once the call is executed. Most pages are short, and need not wait.
    pub(super) async fn for_results(&mut self, results: &[(u64, Content)]) -> Result<(), Failure> {
        self.take(results.iter().map(|(_, it)| size_of::<[u64; 2]>() + it.full_len()).sum(), true)
            .await
    }

    /// Likewise for pieces of an archive.
    pub(super) async fn for_pieces(&mut self, bytes: u64) -> Result<(), Failure> {
        self.take(bytes as usize, true).await
    }

    /// Reserves memory for one item that was found. Most are short, and need not wait.
    pub(super) async fn for_item(&mut self, item: &Item) -> Result<(), Failure> {
        self.take(bytes_of(item), true).await
    }

    /// As [`Self::for_queues`], for a page of ids.
    pub(super) async fn for_ids(&mut self, most: usize) -> Result<Duration, Failure> {
        self.take(most * size_of::<u64>(), false).await.map(|()| self.left())
    }

    /// The same for a page of schedules. Half the size of a schedule's item is plenty for its other texts.
    pub(super) async fn for_schedules(&mut self, most: u32) -> Result<Duration, Failure> {
        let longest = MAX_PUSH.min(most as usize * MAX_SCHEDULED * 3 / 2);
        self.take(longest, false).await.map(|()| self.left())
    }

    /// Reserves memory for items that were handed out: a receive cannot hold a reservation while it waits for items. Then
    /// reads the missing bodies. The items are given back if the call ends, or half of a lease has passed.
    pub(super) async fn for_received(
        &mut self,
        items: &mut Vec<Item>,
        are_runs: bool,
        executor: &Executor,
    ) -> Result<(), Failure> {
        let bytes = items.iter().map(bytes_of).sum();
        let begun = Instant::now();
        let shortest = items.iter().map(|item| item.time_left).min().unwrap_or_default();
        // A lease of 1 s that took long to commit must still leave time to read.
        self.timeout = self.timeout.min(begun - self.begun + (shortest / 2).max(LEAST_WAIT));
        let unheard = Unheard { items, executor };
        let waiting = executor.replica().waiting_answer();
        self.take(bytes, true).await?;
        drop(waiting);
        let remaining = bodies::complete(executor.replica(), unheard.items, self.left()).await;
        std::mem::forget(unheard);
        bodies::release_incomplete(executor.replica(), items, remaining, are_runs)?;
        let waited = begun.elapsed();
        items.iter_mut().for_each(|item| item.time_left = item.time_left.saturating_sub(waited));
        Ok(())
    }

    /// The response, which holds the reservation.
    pub(super) fn respond<T>(self, message: T) -> Response<T> {
        let mut response = Response::new(message);
        if let Some(budget) = self.budget {
            response.extensions_mut().insert(budget);
        }
        response
    }

    /// The time that the call still has.
    pub(super) fn left(&self) -> Duration {
        self.timeout.saturating_sub(self.begun.elapsed())
    }

    /// `sent`: whether the call was executed.
    async fn take(&mut self, bytes: usize, sent: bool) -> Result<(), Failure> {
        if bytes <= long_answers::SHORT {
            return Ok(());
        }
        let budget = self.answers.take(
            bytes,
            [&self.origin.share, &self.account.answers],
            &self.origin.unread,
        );
        let budget = timeout(self.left(), budget).await.map_err(|_| {
            let waiting_for =
                "memory for its answer: callers read earlier answers too slowly".into();
            let waited = self.begun.elapsed();
            Failure::Refused(Refusal::DeadlineExceeded { sent, waited, waiting_for })
        })?;
        self.budget = Some(budget);
        Ok(())
    }
}

/// What an item takes in an answer, with its checkpoint.
fn bytes_of(item: &Item) -> usize {
    let error = item.last_error.as_deref().map_or(0, str::len);
    PER_ROW + item.content.full_len() + item.flow.as_deref().map_or(0, Flow::delivered_len) + error
}

/// Gives items back when it is dropped.
struct Unheard<'a> {
    items: &'a mut [Item],
    executor: &'a Executor,
}

impl Drop for Unheard<'_> {
    fn drop(&mut self) {
        self.executor.give_back(self.items.iter().map(|item| item.lease).collect());
    }
}
