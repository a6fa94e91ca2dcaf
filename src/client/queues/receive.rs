//! Receiving jobs, and the acks that are sent with a receive.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::{Job, ReceiveOptions, Received, duration};
use crate::client::link::Link;
use crate::client::{Answered, Ask, CallError, Client, ClientOptions, Failure, Outcome, random};
use crate::model::operation::RequestName;
use crate::model::operation::work::limits::MAX_UNANSWERED;
use crate::net::proto::{ReceiveRequest, ReceiveResponse};

/// The longest wait of a single call: a replica ends a call after 60 s.
const LONGEST_WAIT: Duration = Duration::from_secs(20);

impl Client {
    /// Leases items to the caller: of the first of these queues (up to 8) that has any. Waits if there are none, also for
    /// queues that do not exist yet. No items: the wait is over, or one of the [acks](ReceiveOptions::acks) is lost.
    ///
    /// No item can be lost. If an answer is lost or this call is dropped, the client's next try has the items given back.
    /// Otherwise their leases end by themselves. So a receive is retried like a read.
    ///
    /// # Errors
    /// A [`CallError`], as for any call. The acks may have been executed all the same: repeat them with [`Self::ack`].
    pub async fn receive_jobs(
        &self,
        queues: &[&str],
        options: ReceiveOptions,
    ) -> Result<Answered<Received>, CallError> {
        let ReceiveOptions { mut request, wait } = options;
        request.queues = queues.iter().map(|&name| name.to_owned()).collect();
        let end = Instant::now() + wait.min(ClientOptions::LONGEST_TIMEOUT);
        let is_over = |received: &Received| {
            !received.jobs.is_empty() || !received.lost.is_empty() || Instant::now() >= end
        };
        if !request.acks.is_empty() {
            let received = self.ack_and_receive(request.clone()).await?;
            if is_over(&received.answer) {
                return Ok(received);
            }
            request.acks.clear();
        }
        loop {
            let wait = end.saturating_duration_since(Instant::now()).min(LONGEST_WAIT);
            let request = ReceiveRequest { wait: Some(duration(wait)), ..request.clone() };
            let tries = self.tries_of(request);
            let received = self.call(&tries).await.typed(|answer| Some(received(answer)))?;
            // A replica waits a little less than it is asked to, so that its answer comes in time.
            if is_over(&received.answer) {
                return Ok(received);
            }
        }
    }

    /// Does not wait: a replica that hangs would hold the acks for as long, and their leases could end meanwhile.
    async fn ack_and_receive(
        &self,
        request: ReceiveRequest,
    ) -> Result<Answered<Received>, CallError> {
        let request = ReceiveRequest { wait: Some(duration(Duration::ZERO)), ..request };
        let with_acks = self.tries_of(request);
        let mut answered = self.call(&with_acks).await.typed(|answer| Some(received(answer)))?;
        answered.answer.was_repeated = with_acks.was_repeated.into_inner();
        Ok(answered)
    }

    fn tries_of(&self, request: ReceiveRequest) -> Tries<'_> {
        Tries { request, unanswered: &self.inner.unanswered, was_repeated: AtomicBool::new(false) }
    }
}

fn received(answer: ReceiveResponse) -> Received {
    let jobs = answer.items.into_iter().map(Job::from).collect();
    Received { jobs, lost: answer.lost, was_repeated: false }
}

/// The ids of a client's tries that may have got items, but no answer.
#[derive(Default)]
pub(in crate::client) struct Unanswered(Mutex<Vec<u64>>);

impl Unanswered {
    fn ids(&self) -> MutexGuard<'_, Vec<u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A try is unanswered if it ends with its id. So that also holds if its future is dropped.
struct InFlight<'a>(Option<u64>, &'a Unanswered);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        // In an outage, the first tries are those that a replica can have executed.
        let mut ids = self.1.ids();
        let has_room = ids.len() < MAX_UNANSWERED;
        ids.extend(self.0.filter(|_| has_room));
    }
}

/// The tries of one receive. It has no name, so only the client can tell a lost lease from one that an earlier try has acked.
struct Tries<'a> {
    request: ReceiveRequest,
    unanswered: &'a Unanswered,
    /// Whether a try that failed may have been executed.
    was_repeated: AtomicBool,
}

impl Ask for &Tries<'_> {
    type Answer = ReceiveResponse;

    fn is_named(&self) -> bool {
        false
    }

    fn wait(&self) -> Duration {
        self.request.wait()
    }

    async fn send(
        &self,
        link: Link,
        _: Option<&RequestName>,
        timeout: Duration,
    ) -> Result<Answered<ReceiveResponse>, Failure> {
        let (try_id, unanswered) = (random::bits(), self.unanswered.ids().clone());
        let request = ReceiveRequest { try_id, unanswered, ..self.request.clone() };
        let mut in_flight = InFlight(Some(try_id), self.unanswered);
        let result = request.send(link, None, timeout).await;
        let may_have_items = result.as_ref().is_err_and(|it| it.outcome != Outcome::NotExecuted);
        in_flight.0.take_if(|_| !may_have_items);
        self.was_repeated.fetch_or(may_have_items, Ordering::Relaxed);
        result.inspect(|_| self.unanswered.ids().retain(|id| !request.unanswered.contains(id)))
    }
}
