//! The types of work queues that can grow.
//!
//! Those in `types.rs` have only public fields, so a new field would break programs. Each has a counterpart here with
//! private fields. What a caller gives wraps its request message: a new option is one method. What a caller gets derefs to
//! the fixed type: a new result is a private field and a method.

use std::ops::Deref;
use std::time::Duration;

use super::duration;
use super::types::{Item, NewItem, Queue, QueueSettings, Receive};
use crate::proto;

/// An item to send with [`Client::send_jobs`](crate::Client::send_jobs). A body alone or a [`NewItem`] converts to one.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct NewJob(pub(super) proto::NewItem);

impl NewJob {
    /// A job with this body: at most 1 MiB.
    pub fn new(body: impl Into<Vec<u8>>) -> Self {
        NewItem::new(body).into()
    }

    /// Adds a header. A job has at most 16, with 4,096 bytes in all.
    #[must_use]
    pub fn header(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.0.headers.insert(key.into(), value.into());
        self
    }
}

impl<T: Into<NewItem>> From<T> for NewJob {
    fn from(item: T) -> Self {
        Self(item.into().into())
    }
}

/// An item in a queue. It derefs to [`Item`], so `job.body` and `job.lease` work. `Item::from(job)` takes them without a copy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Job {
    item: Item,
    is_body_lost: bool,
}

impl Job {
    /// Whether its body and headers are empty because they are damaged at all replicas. Only a listed job can say so.
    pub fn is_body_lost(&self) -> bool {
        self.is_body_lost
    }
}

impl From<proto::Item> for Job {
    fn from(item: proto::Item) -> Self {
        Self { is_body_lost: item.body_lost, item: item.into() }
    }
}

impl From<Job> for Item {
    fn from(job: Job) -> Self {
        job.item
    }
}

impl Deref for Job {
    type Target = Item;

    fn deref(&self) -> &Item {
        &self.item
    }
}

/// How to receive jobs. By default: one job, for the queue's lease, waiting for up to 20 s.
#[derive(Clone, PartialEq, Debug)]
pub struct ReceiveOptions {
    /// Without its queues and its wait: a long wait takes several calls.
    pub(super) request: proto::ReceiveRequest,
    pub(super) wait: Duration,
}

impl ReceiveOptions {
    /// The most jobs: 1 to 100. One lease time runs for all.
    #[must_use]
    pub fn max_items(mut self, most: u32) -> Self {
        self.request.max_items = most;
        self
    }

    /// How long the caller has the jobs: 1 s to 12 h.
    #[must_use]
    pub fn lease(mut self, lease: Duration) -> Self {
        self.request.lease_duration = Some(duration(lease));
        self
    }

    /// How long to wait for the first job: up to a day. Zero: not at all.
    #[must_use]
    pub fn wait(self, wait: Duration) -> Self {
        Self { wait, ..self }
    }
}

impl Default for ReceiveOptions {
    fn default() -> Self {
        Receive::default().into()
    }
}

impl From<Receive> for ReceiveOptions {
    fn from(Receive { max_items, lease, wait }: Receive) -> Self {
        let lease_duration = lease.map(duration);
        Self {
            request: proto::ReceiveRequest { max_items, lease_duration, ..Default::default() },
            wait,
        }
    }
}

/// The answer of [`Client::receive_jobs`](crate::Client::receive_jobs).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Received {
    /// The jobs that are leased to the caller. None: the wait is over.
    pub jobs: Vec<Job>,
}

impl From<proto::ReceiveResponse> for Received {
    fn from(answer: proto::ReceiveResponse) -> Self {
        Self { jobs: answer.items.into_iter().map(Job::from).collect() }
    }
}

/// Changes to a queue's settings. The default changes nothing.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct QueueUpdate(pub(super) proto::SetQueueRequest);

impl QueueUpdate {
    /// Whether the queue hands out nothing.
    #[must_use]
    pub fn paused(mut self, paused: bool) -> Self {
        self.0.paused = Some(paused);
        self
    }

    /// The lease of a receive that names none: 1 s to 12 h.
    #[must_use]
    pub fn lease(mut self, lease: Duration) -> Self {
        self.0.lease_duration = Some(duration(lease));
        self
    }

    /// After how many failed attempts an item is dead: up to 1,000,000, or 0 for never.
    #[must_use]
    pub fn max_attempts(mut self, attempts: u32) -> Self {
        self.0.max_attempts = Some(attempts);
        self
    }
}

impl From<QueueSettings> for QueueUpdate {
    fn from(QueueSettings { paused, lease, max_attempts }: QueueSettings) -> Self {
        let lease_duration = lease.map(duration);
        Self(proto::SetQueueRequest { paused, lease_duration, max_attempts, ..Default::default() })
    }
}

/// A queue's settings and counts. It derefs to [`Queue`], so `info.name` and `info.ready` work.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueueInfo {
    queue: Queue,
}

impl From<proto::Queue> for QueueInfo {
    fn from(queue: proto::Queue) -> Self {
        Self { queue: queue.into() }
    }
}

impl From<QueueInfo> for Queue {
    fn from(info: QueueInfo) -> Self {
        info.queue
    }
}

impl Deref for QueueInfo {
    type Target = Queue;

    fn deref(&self) -> &Queue {
        &self.queue
    }
}
