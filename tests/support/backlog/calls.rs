//! Calls that are retried at the next replica. They use plain gRPC, because the Rust client hides refusals.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ftqueue::testing::proto::RequestName;
use ftqueue::testing::proto::queues_client::QueuesClient;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};
use tonic_types::StatusExt as _;

use super::super::cluster::{LIMIT, Replica};

pub(crate) type Service = QueuesClient<Channel>;

/// How many calls of this process were made again. They disturb a benchmark's figures.
pub(crate) static REPEATED: AtomicUsize = AtomicUsize::new(0);

/// A call that the cluster has no room for.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) reason: String,
    pub(crate) message: String,
    /// Whether an earlier try may have been executed.
    pub(crate) is_in_doubt: bool,
}

/// Connections to some replicas, which are used in turn.
#[derive(Clone)]
pub(crate) struct Calls {
    services: Vec<Service>,
    next: Arc<AtomicUsize>,
    /// The last names of clients with no request in flight. They are reused, because replicas keep each client in memory.
    idle: Arc<Mutex<Vec<RequestName>>>,
}

impl Calls {
    pub(crate) fn at<'a>(replicas: impl IntoIterator<Item = &'a Replica>) -> Self {
        let connect = |replica: &Replica| QueuesClient::new(replica.endpoint().connect_lazy());
        let services = replicas.into_iter().map(connect).collect();
        Self { services, next: Arc::default(), idle: Arc::default() }
    }

    /// Repeats a call until it succeeds, or until it was refused once for each replica.
    pub(crate) async fn make<T, F: Future<Output = tonic::Result<Response<T>>>>(
        &self,
        call: impl Fn(Service) -> F,
    ) -> Result<T, Refusal> {
        self.make_with_doubt(call).await.map(|(answer, _)| answer)
    }

    /// The same. It also tells whether an earlier try may have been executed, as after a change of view. The answer is then
    /// that of a second execution.
    pub(crate) async fn make_with_doubt<T, F: Future<Output = tonic::Result<Response<T>>>>(
        &self,
        call: impl Fn(Service) -> F,
    ) -> Result<(T, bool), Refusal> {
        let replicas = self.services.len();
        let mut tries =
            Tries { begun: Instant::now(), refusals_left: replicas, is_in_doubt: false };
        let mut turn = self.next.fetch_add(1, Ordering::Relaxed);
        loop {
            let status = match call(self.services[turn % replicas].clone()).await {
                Ok(answer) => return Ok((answer.into_inner(), tries.is_in_doubt)),
                Err(status) => status,
            };
            tries.failed(status).await?;
            turn += 1;
        }
    }

    /// As [`Self::make`], for a request with a name, so that it counts once.
    pub(crate) async fn make_once<T, F: Future<Output = tonic::Result<Response<T>>>>(
        &self,
        call: impl Fn(Service, Option<RequestName>) -> F,
    ) -> Result<T, Refusal> {
        let idle = self.idle.lock().unwrap().pop();
        let mut name = idle.unwrap_or_else(new_client);
        name.number += 1;
        let answer = self.make(|service| call(service, Some(name.clone()))).await;
        // Replicas know a client only once one of its requests was executed.
        if answer.is_ok() {
            self.idle.lock().unwrap().push(name);
        }
        answer
    }
}

/// The failures of one call. It is not generic, so that it is compiled once.
struct Tries {
    begun: Instant,
    refusals_left: usize,
    is_in_doubt: bool,
}

impl Tries {
    /// Returns when the call can be tried again.
    async fn failed(&mut self, status: Status) -> Result<(), Refusal> {
        let info = status.get_details_error_info().map(|it| (it.reason, it.metadata));
        let (reason, metadata) = info.unwrap_or_default();
        match reason.as_str() {
            "ITEMS_FULL" | "QUEUES_FULL" | "STORAGE_FULL" => self.refusals_left -= 1,
            "OVERLOADED" => {}
            _ => {
                assert!(is_transient(&status), "a call failed: {status:?}");
                self.is_in_doubt |= metadata.get("outcome").is_none_or(|it| it != "not_executed");
            }
        }
        if self.refusals_left == 0 {
            let message = status.message().to_owned();
            return Err(Refusal { reason, message, is_in_doubt: self.is_in_doubt });
        }
        assert!(self.begun.elapsed() < LIMIT, "a call fails again and again: {status:?}");
        REPEATED.fetch_add(1, Ordering::Relaxed);
        tokio::time::sleep(Duration::from_millis(10)).await;
        Ok(())
    }
}

pub(crate) fn seconds(seconds: i64) -> Option<prost_types::Duration> {
    Some(prost_types::Duration { seconds, nanos: 0 })
}

fn new_client() -> RequestName {
    static CLIENTS: AtomicUsize = AtomicUsize::new(0);
    RequestName {
        client: format!("backlog-{}", CLIENTS.fetch_add(1, Ordering::Relaxed)),
        number: 0,
    }
}

/// An error with a source is the connection's, and not an answer.
pub(crate) fn is_transient(status: &Status) -> bool {
    matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled)
        || std::error::Error::source(status).is_some()
}
