//! Jobs as they are sent and received, and the options of a receive.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use super::saved::{Children, JobFailure, JobId, Progress, Saved};
use super::signals::{Signal, SignalWait, WaitState};
use super::types::{HandlerState, ItemState};
use super::{duration, given, time};
use crate::net::proto;

/// A job to send with [`Client::send_jobs`](crate::Client::send_jobs). A body alone converts to one: bytes or text.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct NewJob(pub(crate) proto::NewItem);

impl NewJob {
    /// A job with this body: at most 1 MiB.
    pub fn new(body: impl Into<Vec<u8>>) -> Self {
        Self(proto::NewItem { body: body.into().into(), ..Default::default() })
    }

    /// Adds a header. A job has at most 16. With its body, they can have 1 MiB and 4 KiB.
    #[must_use]
    pub fn header(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.0.headers.insert(key.into(), value.into());
        self
    }

    /// No worker gets it sooner than this after it is sent: up to 366 days. Not together with [`Self::due_time`].
    #[must_use]
    pub fn delay(mut self, delay: Duration) -> Self {
        self.0.delay = Some(duration(delay));
        self
    }

    /// No worker gets it before this time, by the replicas' clocks: up to 366 days ahead. A past time means now.
    #[must_use]
    pub fn due_time(mut self, time: SystemTime) -> Self {
        self.0.due_time = Some(time.into());
        self
    }

    /// It is dead if no worker has it this long after it is due, or else sent: 1 ms to 366 days.
    #[must_use]
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.0.ttl = Some(duration(ttl));
        self
    }

    /// From -9 to 9; 0 by default. Higher priorities are handed out first.
    #[must_use]
    pub fn priority(mut self, priority: i32) -> Self {
        self.0.priority = priority;
        self
    }

    /// Its group, such as a customer: up to 100 bytes; empty for none. Groups take turns. By default a group runs one job at a
    /// time, in order.
    #[must_use]
    pub fn group(mut self, group: impl Into<String>) -> Self {
        self.0.group = group.into();
        self
    }

    /// Its key: up to 100 bytes; empty for none. It is skipped, with the id 0, if a job with this key waits in the queue. If
    /// that one has begun, this one waits for its end. See also [`Self::keep_key`].
    #[must_use]
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.0.key = key.into();
        self
    }

    /// The scope of its [key](Self::key): up to 100 bytes. Jobs of two different scopes neither skip nor replace each other.
    /// If it is empty, as by default, it is the job's topic or else its task. So give one scope to tasks that share their keys.
    /// A job with none of these shares its key with all scopes.
    #[must_use]
    pub fn key_scope(mut self, scope: impl Into<String>) -> Self {
        self.0.key_scope = scope.into();
        self
    }

    /// It is removed this long after it is sent, unless a worker has it then: 1 s to 366 days. Not together with
    /// [`Self::ttl`]. The queue's [`max_age`](crate::QueueUpdate::max_age) holds too. The job of a task is refused if it
    /// would be removed before it is due.
    #[must_use]
    pub fn max_age(mut self, age: Duration) -> Self {
        self.0.max_age = Some(duration(age));
        self
    }

    /// Debounce: if an earlier job with its [key](Self::key) was sent with this option too, this one is stored, and that one is
    /// removed. If that one has begun, it is cancelled first, once it neither runs nor waits for children. It needs a key.
    #[must_use]
    pub fn replace(mut self, replace: bool) -> Self {
        self.0.replace = replace;
        self
    }

    /// With [`Self::replace`]: it is due at most this long after the first job that it replaces was sent, also through others.
    /// So a stream of sends cannot delay the work for ever: 1 ms to 366 days.
    #[must_use]
    pub fn max_delay(mut self, delay: Duration) -> Self {
        self.0.max_delay = Some(duration(delay));
        self
    }

    /// Its own [`keep_keys`](crate::QueueUpdate::keep_keys). It counts only in a queue that has neither that nor a `key_window`.
    #[must_use]
    pub fn keep_key(mut self, time: Duration) -> Self {
        self.0.keep_key = Some(duration(time));
        self
    }

    /// Likewise its own [`key_window`](crate::QueueUpdate::key_window), which wins over [`Self::keep_key`].
    #[must_use]
    pub fn key_window(mut self, time: Duration) -> Self {
        self.0.key_window = Some(duration(time));
        self
    }

    /// Whether its task has a [failure handler](crate::Worker::on_failure). It then gets one even if it dies before the first
    /// worker has told the queue.
    #[must_use]
    pub fn on_failure(mut self, has_handler: bool) -> Self {
        self.0.on_failure = has_handler;
        self
    }

    /// The same options and headers with another body.
    pub(crate) fn with_body(&self, body: Vec<u8>) -> Self {
        Self(proto::NewItem { body: body.into(), ..self.0.clone() })
    }

    /// Its length in a request, in bytes.
    pub(crate) fn encoded_len(&self) -> usize {
        prost::Message::encoded_len(&self.0)
    }
}

impl<T: Into<Vec<u8>>> From<T> for NewJob {
    fn from(body: T) -> Self {
        Self::new(body)
    }
}

/// A job in a queue.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Job {
    /// Unique in its queue, and higher than those of all jobs before it.
    pub id: u64,
    /// For [`Client::ack`](crate::Client::ack), `renew` and `release`. It rises with every hand-out, so a store can refuse
    /// writes of an older one.
    pub lease: u64,
    /// The name of its queue.
    pub queue: String,
    /// What was sent.
    pub body: Vec<u8>,
    /// What was sent with it.
    pub headers: BTreeMap<String, String>,
    /// How often it was handed out, this time included.
    pub attempts: u32,
    /// Why the last attempt failed; empty if none has.
    pub last_error: String,
    /// How long its lease or delay lasts at least, from when the replica answered. The time that the call took is
    /// subtracted.
    pub time_left: Duration,
    /// When it was sent, by the clock of the replica that was called; nothing for integers pushed by
    /// [`Client::push`](crate::Client::push).
    pub push_time: Option<SystemTime>,
    /// Its state.
    pub state: ItemState,
    is_body_lost: bool,
    group: Option<String>,
    key: Option<String>,
    key_scope: Option<String>,
    replaces: bool,
    priority: i32,
    due_time: Option<SystemTime>,
    expire_time: Option<SystemTime>,
    remove_time: Option<SystemTime>,
    worker: Option<String>,
    waits_for: Option<u64>,
    task: Option<String>,
    topic: Option<String>,
    first_time: Option<SystemTime>,
    move_time: Option<SystemTime>,
    is_suspect: bool,
    max_attempts: Option<u32>,
    is_child: bool,
    handler: Option<HandlerState>,
    is_outdated: bool,
    /// These are boxed, because few jobs have them.
    source: Option<Box<JobSource>>,
    saved: Option<Box<Saved>>,
    parent: Option<Box<JobId>>,
    /// With the dead job's checkpoint and archive.
    failure: Option<Box<(JobFailure, Vec<u8>, Archive)>>,
}

/// Its length, and the place where a worker puts it for all clones of a job.
type Archive = (u64, Arc<OnceLock<Vec<u8>>>);

/// The queue in which a job died. If it has died in several, this is the first one.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct JobSource {
    /// That queue's name.
    pub queue: String,
    /// The id that the job had there.
    pub id: u64,
    /// How often it was handed out before it came to its present queue.
    pub attempts: u32,
}

impl Job {
    /// Whether its body and headers are empty because they are damaged at all replicas. Only a listed job can say so.
    pub fn is_body_lost(&self) -> bool {
        self.is_body_lost
    }

    /// Its group, if it has one.
    pub fn group(&self) -> Option<&str> {
        self.group.as_deref()
    }

    /// Its key, if it has one.
    pub fn key(&self) -> Option<&str> {
        self.key.as_deref()
    }

    /// Whether it was sent with [`NewJob::replace`].
    pub fn replaces(&self) -> bool {
        self.replaces
    }

    /// The [scope](NewJob::key_scope) of its key, if it has one.
    pub fn key_scope(&self) -> Option<&str> {
        self.key_scope.as_deref()
    }

    /// When its own [`max_age`](NewJob::max_age) removes it, if it has one.
    pub fn remove_time(&self) -> Option<SystemTime> {
        self.remove_time
    }

    /// Its priority, from -9 to 9.
    pub fn priority(&self) -> i32 {
        self.priority
    }

    /// When it is or was due, if it was sent with a delay or a due time. For the job of a schedule, the time of its cron.
    pub fn due_time(&self) -> Option<SystemTime> {
        self.due_time
    }

    /// When it expires, if it does.
    pub fn expire_time(&self) -> Option<SystemTime> {
        self.expire_time
    }

    /// The name of the worker that got it last, as that worker gave it.
    pub fn worker(&self) -> Option<&str> {
        self.worker.as_deref()
    }

    /// The id of the job that it waits for. If it is ready, that one takes its group's capacity. Otherwise that one has its
    /// key's turn, or is its failure handler. Only a listed job can say so.
    pub fn waits_for(&self) -> Option<u64> {
        self.waits_for
    }

    /// Its header `task`. For a listed job of Celery, it is Celery's name for the task.
    pub fn task(&self) -> Option<&str> {
        let header = || self.headers.get("task").filter(|name| !name.is_empty());
        self.task.as_ref().or_else(header).map(String::as_str)
    }

    /// The topic to which it was [published](crate::Client::publish), if it was.
    pub fn topic(&self) -> Option<&str> {
        self.topic.as_deref()
    }

    /// When it was first handed out, if that receive had [`ReceiveOptions::keep_first_time`].
    pub fn first_time(&self) -> Option<SystemTime> {
        self.first_time
    }

    /// When it was last [moved](crate::Client::move_jobs), if it was.
    pub fn move_time(&self) -> Option<SystemTime> {
        self.move_time
    }

    /// Where it died, if it came here as to a [dead queue](crate::QueueUpdate::dead_queue).
    pub fn source(&self) -> Option<&JobSource> {
        self.source.as_deref()
    }

    /// Whether its last two attempts both ended with their leases. It may be what crashes its workers, so a
    /// [`Worker`](crate::Worker) runs it alone.
    pub fn is_suspect(&self) -> bool {
        self.is_suspect
    }

    /// Its limit of attempts; 0 for no limit. Only a received job has it.
    pub fn max_attempts(&self) -> Option<u32> {
        self.max_attempts
    }

    /// What it has [saved](crate::Client::save), if it has.
    pub fn saved(&self) -> Option<&Saved> {
        self.saved.as_deref()
    }

    /// The progress that it has reported last. A sender reads it by [`Client::get_job`](crate::Client::get_job).
    pub fn progress(&self) -> Option<Progress> {
        self.saved()?.progress
    }

    /// The counts of its children, if it has started any.
    pub fn children(&self) -> Option<Children> {
        self.saved()?.children
    }

    /// The signals that it has not read, by arrival.
    pub fn signals(&self) -> &[Signal] {
        self.saved().map_or(&[], |saved| &saved.signals)
    }

    /// The wait for a signal or the sleep that it is in now, if any.
    pub fn signal_wait(&self) -> Option<&SignalWait> {
        let wait = self.saved()?.wait_for.as_ref()?;
        (wait.state == WaitState::Waiting && self.state == ItemState::Delayed).then_some(wait)
    }

    /// If it is a [failure handler's](crate::QueueUpdate::on_failure) job: the death that it is for.
    pub fn failure(&self) -> Option<&JobFailure> {
        self.failure.as_deref().map(|(failure, ..)| failure)
    }

    /// If it is a failure handler's job that a worker has received: the dead job's checkpoint. [`Self::failure_step`] reads that
    /// of a flow.
    pub fn failure_checkpoint(&self) -> &[u8] {
        self.failure.as_deref().map_or(&[], |(_, checkpoint, ..)| checkpoint)
    }

    /// The dead job's archive, if it has one.
    pub(in crate::client) fn failure_archive(&self) -> Option<&Archive> {
        self.failure.as_deref().map(|(.., archive)| archive).filter(|(bytes, _)| *bytes > 0)
    }

    /// If it is dead or a dead letter, and gets a failure handler: how far that is.
    pub fn handler(&self) -> Option<HandlerState> {
        self.handler
    }

    /// Whether it is dead, and a later job with its key has ended since. No retry takes it until that key is
    /// [freed](crate::Client::free_key).
    pub fn is_outdated(&self) -> bool {
        self.is_outdated
    }

    /// Whether another job has started it as a child.
    pub fn is_child(&self) -> bool {
        self.is_child
    }

    /// That job, if the caller can read its queue. Only a listed job can say so.
    pub fn parent(&self) -> Option<&JobId> {
        self.parent.as_deref()
    }

    /// Whether a received job is dead if this attempt fails.
    pub(in crate::client) fn has_no_attempt_after(&self, attempt: u32) -> bool {
        self.max_attempts.is_some_and(|most| (1..=attempt).contains(&most))
    }

    /// Whether a received job can have more than one attempt.
    pub(crate) fn can_run_twice(&self) -> bool {
        self.max_attempts != Some(1)
    }
}

impl From<proto::Item> for Job {
    fn from(item: proto::Item) -> Self {
        let source = |proto::Source { queue, id, attempts }| JobSource { queue, id, attempts };
        Self {
            state: item.state().into(),
            handler: HandlerState::of(item.handler()),
            is_outdated: item.outdated,
            id: item.id,
            lease: item.lease,
            queue: item.queue,
            body: item.body.into(),
            headers: item.headers.into_iter().collect(),
            attempts: item.attempts,
            last_error: item.last_error,
            time_left: item.time_left.and_then(proto::length).unwrap_or_default(),
            push_time: time(item.push_time),
            is_body_lost: item.body_lost,
            group: given(item.group),
            key: given(item.key),
            key_scope: given(item.key_scope),
            replaces: item.replace,
            remove_time: time(item.remove_time),
            priority: item.priority,
            due_time: time(item.due_time),
            expire_time: time(item.expire_time),
            worker: given(item.worker),
            waits_for: (item.waits_for > 0).then_some(item.waits_for),
            task: given(item.task),
            topic: given(item.topic),
            first_time: time(item.first_time),
            move_time: time(item.move_time),
            is_suspect: item.suspect,
            max_attempts: item.max_attempts,
            source: item.source.map(source).map(Box::new),
            is_child: item.child,
            saved: item.saved.map(|saved| Box::new(saved.into())),
            parent: item.parent.map(|it| Box::new(JobId { queue: it.queue, id: it.id })),
            failure: item.failure.map(|mut it| {
                let (checkpoint, bytes) = (std::mem::take(&mut it.checkpoint), it.archive_bytes);
                Box::new((it.into(), checkpoint, (bytes, Arc::default())))
            }),
        }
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

    /// Acks up to 100 leases first, which saves a call. They do not wait for a job to come.
    #[must_use]
    pub fn acks(mut self, leases: impl IntoIterator<Item = u64>) -> Self {
        self.request.acks = leases.into_iter().collect();
        self
    }

    /// The worker's name, which operators see on its jobs: up to 100 bytes.
    #[must_use]
    pub fn worker(mut self, name: impl Into<String>) -> Self {
        self.request.worker = name.into();
        self
    }

    /// Whether a group that has no lease gives a run: as many of its first jobs as fit, in their order. By default the group
    /// then waits until all their leases are over.
    #[must_use]
    pub fn runs(mut self, runs: bool) -> Self {
        self.request.runs = runs;
        self
    }

    /// Whether the jobs keep the time of their first hand-out, as [`Job::first_time`].
    #[must_use]
    pub fn keep_first_time(mut self, keep: bool) -> Self {
        self.request.keep_first_time = keep;
        self
    }
}

impl Default for ReceiveOptions {
    fn default() -> Self {
        let request = proto::ReceiveRequest { max_items: 1, ..Default::default() };
        Self { request, wait: Duration::from_secs(20) }
    }
}

/// The answer of [`Client::receive_jobs`](crate::Client::receive_jobs).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Received {
    /// The jobs that are leased to the caller. None: the wait is over.
    pub jobs: Vec<Job>,
    /// The leases among the [acks](ReceiveOptions::acks) that no longer count.
    pub lost: Vec<u64>,
    /// Whether an earlier try of this call may have been executed. Then the leases that it acked are among the lost ones.
    pub was_repeated: bool,
}
