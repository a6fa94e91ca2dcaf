//! The SQS port (docs/internals/sqs.md). An action becomes calls of the gRPC service `Queues` within this process, so it has
//! the same rights, bounds, audit log and metrics. Only a move task with a rate outlasts its request.
//!
//! ```text
//! entrance   an HTTP request becomes an action, and its result a response
//! caller     who calls
//! signature  checks Signature Version 4
//! wire       JSON and Query: reads requests, and writes answers
//! requests   the parameters of the actions
//! actions    what each action does
//! visit      what an action knows of its request, and how it finds a queue
//! services   calls the gRPC services, and holds a call through a change of view
//! summaries  reads the replica's own copy of a queue's settings
//! queue      a queue's attributes and tags
//! message    a message as an item, and an item as a message
//! names      queue names, URLs and ARNs
//! ids        the ids of messages and requests
//! receipt    receipt handles
//! fault      the errors
//! ```

mod actions;
mod caller;
mod entrance;
mod fault;
mod ids;
mod message;
mod names;
mod queue;
mod receipt;
mod requests;
mod services;
mod signature;
mod summaries;
mod visit;
mod wire;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::routing::get;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use self::fault::{Fault, Kind};
pub(super) use self::ids::MessageId;
use self::ids::Unique;
use self::services::Services;
use self::summaries::Summaries;
use super::access::gate::Gate;
use super::http::{Budget, Grpc, Hosts};
use super::shares::Pool;
use crate::server::runtime::Handle;

/// How long an idle connection is kept. The pools of the SDKs give theirs up sooner.
pub(super) const IDLE: Duration = Duration::from_secs(300);
/// Work on more bytes than these leaves the thread, which can be the replication thread.
const QUICK: usize = 32 << 10;
/// How many threads do such work at a time.
const THREADS_ASIDE: usize = 4;
/// How many move tasks with a rate run at a time.
const MOVE_TASKS: usize = 100;

/// Where SQS is served, and how.
pub(crate) struct SqsPort {
    pub listener: TcpListener,
    pub settings: SqsSettings,
}

/// What the flags say about the SQS port.
pub(crate) struct SqsSettings {
    /// The names by which it can be called without callers, besides `localhost` and IP addresses.
    pub hosts: Vec<String>,
    /// What queue URLs begin with. By default, a request's `Host` decides.
    pub url: Option<String>,
    /// Whether the operator says that the volumes are encrypted.
    pub disks_are_encrypted: bool,
}

/// What all requests share.
struct Door {
    services: Services,
    replica: Handle,
    summaries: Summaries,
    gate: Arc<Gate>,
    hosts: Hosts,
    url: Option<String>,
    disks_are_encrypted: bool,
    budget: Budget,
    threads_aside: Arc<Semaphore>,
    move_tasks: Arc<Semaphore>,
    unique: Unique,
}

/// # Errors
/// If the system gives no random bytes.
pub(super) fn router(
    SqsSettings { hosts, url, disks_are_encrypted }: SqsSettings,
    grpc: Grpc,
    replica: Handle,
    gate: Arc<Gate>,
) -> Result<Router, &'static str> {
    let door = Door {
        services: Services(grpc),
        summaries: Summaries::of(replica.clone()),
        replica,
        gate,
        hosts: Hosts(hosts),
        url,
        disks_are_encrypted,
        budget: Budget::of(Pool::SqsBodies),
        threads_aside: Arc::new(Semaphore::new(THREADS_ASIDE)),
        move_tasks: Arc::new(Semaphore::new(MOVE_TASKS)),
        unique: Unique::new().ok_or("the system gives no random bytes")?,
    };
    // A queue can have the name `health`, and its URL can be the path of a request.
    let health = get(entrance::health).fallback(entrance::answer);
    Ok(Router::new().route("/health", health).fallback(entrance::answer).with_state(Arc::new(door)))
}

impl Door {
    /// Parses, checks or hashes so many bytes: on another thread if they are many.
    async fn work_on<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, Fault> {
        if bytes <= QUICK {
            return work();
        }
        let turn = Arc::clone(&self.threads_aside).acquire_owned().await;
        let done = spawn_blocking(move || (work(), turn).0).await;
        done.map_err(|error| Kind::Internal.because(error.to_string()))?
    }
}
