//! A queue's settings and policy.

use std::collections::BTreeMap;
use std::time::Duration;

use super::overrides::Values;
use super::{Overrides, duration, given};
use crate::model::operation::work::limits::DEFAULT_ATTEMPTS;
use crate::net::proto;

/// Changes to a queue's settings and policy. The default changes nothing. Times are rounded up to seconds.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct QueueUpdate(pub(crate) proto::SetQueueRequest);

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

    /// The most items, in all states; 0 for no limit. More are refused with `QUEUE_AT_LIMIT`. Lowering it removes nothing.
    #[must_use]
    pub fn max_items(self, items: u64) -> Self {
        self.policy(|policy| policy.max_items = Some(items))
    }

    /// The same for [`QueueInfo::bytes`].
    #[must_use]
    pub fn max_bytes(self, bytes: u64) -> Self {
        self.policy(|policy| policy.max_bytes = Some(bytes))
    }

    /// The most items that are leased at once, by all workers together; 0 for no limit.
    #[must_use]
    pub fn max_leased(self, items: u32) -> Self {
        self.policy(|policy| policy.max_leased = Some(items))
    }

    /// The most hand-outs in an hour; 0 for no limit. They are spread evenly: with 36,000, no second has more than 10.
    /// It replaces [`Self::rate`].
    #[must_use]
    pub fn max_per_hour(self, items: u32) -> Self {
        self.policy(|policy| (policy.max_per_hour, policy.rate) = (Some(items), None))
    }

    /// The same for any period, in whole seconds from 1 s to 366 days: no span of that length has more hand-outs. It replaces
    /// [`Self::max_per_hour`].
    #[must_use]
    pub fn rate(self, count: u32, period: Duration) -> Self {
        self.rate_with_burst(count, period, 0)
    }

    /// As [`Self::rate`], but after enough idle time, `burst` deliveries can follow each other at once: up to `count`, or 0 to
    /// spread all evenly.
    #[must_use]
    pub fn rate_with_burst(self, count: u32, period: Duration, burst: u32) -> Self {
        let rate = proto::Rate { count, period: Some(duration(period)), burst };
        self.policy(|policy| (policy.max_per_hour, policy.rate) = (None, Some(rate)))
    }

    /// The same limit as [`Self::rate`], for each group; a count of 0 for no limit. Jobs without a group are exempt. A change
    /// starts each group's count again.
    #[must_use]
    pub fn rate_per_group(self, count: u32, period: Duration) -> Self {
        self.rate_per_group_with_burst(count, period, 0)
    }

    /// The same with a [burst](Self::rate_with_burst) for each group.
    #[must_use]
    pub fn rate_per_group_with_burst(self, count: u32, period: Duration, burst: u32) -> Self {
        let rate = proto::Rate { count, period: Some(duration(period)), burst };
        self.policy(|policy| policy.rate_per_group = Some(rate))
    }

    /// The most items of one group that are leased at once; 0 for no limit. The default of 1 keeps each group in order.
    #[must_use]
    pub fn max_leased_per_group(self, items: u32) -> Self {
        self.policy(|policy| policy.max_leased_per_group = Some(items))
    }

    /// The delay after the first failed attempt: 1 s to 12 h; 1 s by default. It doubles with each further attempt.
    #[must_use]
    pub fn retry_delay(self, delay: Duration) -> Self {
        self.policy(|policy| policy.retry_delay = Some(duration(delay)))
    }

    /// Where the doubling stops: 1 s to 12 h; 10 min by default.
    #[must_use]
    pub fn max_retry_delay(self, delay: Duration) -> Self {
        self.policy(|policy| policy.max_retry_delay = Some(duration(delay)))
    }

    /// Whether each retry delay grows by a random part, up to half.
    #[must_use]
    pub fn retry_jitter(self, jitter: bool) -> Self {
        self.policy(|policy| policy.retry_jitter = Some(jitter))
    }

    /// A key is also taken while its job runs, and for this long after its ack: up to 366 days. With zero, the default, it is
    /// taken only while its item waits.
    #[must_use]
    pub fn keep_keys(self, time: Duration) -> Self {
        self.policy(|policy| policy.keep_keys = Some(duration(time)))
    }

    /// Dead items are removed after this time: up to 366 days. With zero, the default, they stay.
    #[must_use]
    pub fn keep_dead(self, time: Duration) -> Self {
        self.policy(|policy| policy.keep_dead = Some(duration(time)))
    }

    /// Items are removed this long after their push, in any state: up to 366 days. With zero, the default, they stay. It also
    /// applies to items that already wait.
    #[must_use]
    pub fn max_age(self, time: Duration) -> Self {
        self.policy(|policy| policy.max_age = Some(duration(time)))
    }

    /// The queue is deleted once no worker has used it for this long, and no item is leased: up to 366 days. With zero,
    /// the default, it stays. A receive that waits counts, and each update starts the time again.
    #[must_use]
    pub fn max_idle(self, time: Duration) -> Self {
        self.policy(|policy| policy.max_idle = Some(duration(time)))
    }

    /// A key is taken for this long after its push, whatever becomes of the job, and no longer: up to 366 days. Zero, the
    /// default, turns it off. [`Self::keep_keys`] has no effect meanwhile.
    #[must_use]
    pub fn key_window(self, time: Duration) -> Self {
        self.policy(|policy| policy.key_window = Some(duration(time)))
    }

    /// A job that dies of its attempts or of a release moves to this other queue, and is ready there. It stays dead if that
    /// queue is missing or full. An empty name turns it off. The caller needs `work` on this queue, and `push` on that one.
    #[must_use]
    pub fn dead_queue(self, name: impl Into<String>) -> Self {
        self.policy(|policy| policy.dead_queue = Some(name.into()))
    }

    /// Whether a job that wakes from a wait is exempt from [`Self::rate_per_group`].
    #[must_use]
    pub fn exempt_wakes(self, exempt: bool) -> Self {
        self.policy(|policy| policy.exempt_wakes = Some(exempt))
    }

    /// Whether the job history keeps the first 200 bytes of each finished job's body.
    #[must_use]
    pub fn keep_arguments(self, keep: bool) -> Self {
        self.policy(|policy| policy.keep_arguments = Some(keep))
    }

    /// The max attempts of one task's jobs: up to 1,000,000, or 0 to remove them. They replace the queue's default of 20, but a
    /// [`Self::max_attempts`] that was set caps them. A queue can have 200, for names of up to 89 bytes.
    #[must_use]
    pub fn task_attempts(mut self, task: impl Into<String>, attempts: u32) -> Self {
        self.0.task_attempts.insert(task.into(), attempts);
        self
    }

    /// Makes the max attempts the default again, as if nobody had set them. So those of tasks can exceed them.
    #[must_use]
    pub fn default_attempts(mut self) -> Self {
        (self.0.default_attempts, self.0.max_attempts) = (true, Some(DEFAULT_ATTEMPTS));
        self
    }

    /// Turns a task's failure handler on or off. Each death of such a task's job then adds a job of the task
    /// `TASK.on_failure` to the queue: see [`Job::failure`](crate::Job::failure). A queue can have 200, for names of up to 89
    /// bytes.
    #[must_use]
    pub fn on_failure(mut self, task: impl Into<String>, is_on: bool) -> Self {
        self.0.on_failure.insert(task.into(), is_on);
        self
    }

    /// Whether a task's [failure handler](Self::on_failure) undoes the saved steps and the children of its job; none removes
    /// the setting. A retry needs it once such a handler has begun: with true the job starts again, and with false it resumes.
    /// A queue can have 200.
    #[must_use]
    pub fn undoes(mut self, task: impl Into<String>, undoes: Option<bool>) -> Self {
        let task = task.into();
        self.0.undoes.remove(&task);
        self.0.remove_undoes.retain(|it| *it != task);
        match undoes {
            Some(undoes) => _ = self.0.undoes.insert(task, undoes),
            None => self.0.remove_undoes.push(task),
        }
        self
    }

    /// Adds or replaces an annotation: a text for people and programs, such as an owner. A queue has at most 200, with keys
    /// of 1 to 1,000 bytes, and 64 KiB in all. More are refused with `ANNOTATIONS_FULL`.
    #[must_use]
    pub fn annotation(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.0.annotations.insert(key.into(), value.into());
        self
    }

    /// Removes an annotation, if the queue has it. One update cannot both set and remove a key.
    #[must_use]
    pub fn remove_annotation(mut self, key: impl Into<String>) -> Self {
        self.0.remove_annotations.push(key.into());
        self
    }

    /// Whether the update is refused with `QUEUE_NOT_FOUND` if there is no such queue.
    #[must_use]
    pub fn must_exist(mut self, must_exist: bool) -> Self {
        self.0.must_exist = must_exist;
        self
    }

    /// Whether the update is refused with `QUEUE_EXISTS` if there is such a queue. It is then not tried again if it may have
    /// been executed: the second try would find the queue of the first.
    #[must_use]
    pub fn must_be_new(mut self, must_be_new: bool) -> Self {
        self.0.must_be_new = must_be_new;
        self
    }

    fn policy(mut self, change: impl FnOnce(&mut proto::Policy)) -> Self {
        change(self.0.policy.get_or_insert_default());
        self
    }
}

/// A queue's limits, its retry delays, and how long it keeps things. [`QueueUpdate`] explains and changes each field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Policy {
    /// The most items; 0 for no limit.
    pub max_items: u64,
    /// The most bytes; 0 for no limit.
    pub max_bytes: u64,
    /// The most items that are leased at once; 0 for no limit.
    pub max_leased: u32,
    /// The most hand-outs in an hour; 0 for no limit. Rounded up, if there is a [`Self::rate`].
    pub max_per_hour: u32,
    /// The same limit as it was set, if its period is not an hour, or if it has a burst.
    pub rate: Option<Rate>,
    /// The limit on the hand-outs of each group, if there is one.
    pub rate_per_group: Option<Rate>,
    /// The most items of one group that are leased at once; 0 for no limit.
    pub max_leased_per_group: u32,
    /// The delay after the first failed attempt.
    pub retry_delay: Duration,
    /// Where its doubling stops.
    pub max_retry_delay: Duration,
    /// Whether each retry delay grows by a random part.
    pub retry_jitter: bool,
    /// How long a key stays taken after its ack.
    pub keep_keys: Duration,
    /// How long a dead item stays; zero for ever.
    pub keep_dead: Duration,
    /// How long after its push an item is removed; zero for never.
    pub max_age: Duration,
    /// How long the queue stays without a receive; zero for ever.
    pub max_idle: Duration,
    /// How long a key is taken after its push; zero if there is no window.
    pub key_window: Duration,
    /// Whether a job that wakes from a wait is exempt from [`Self::rate_per_group`].
    pub exempt_wakes: bool,
    /// Whether the job history keeps the start of each finished job's body.
    pub keep_arguments: bool,
}

/// A limit on hand-outs, such as 500 a day.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Rate {
    /// The most hand-outs in a period; at least 1.
    pub count: u32,
    /// Whole seconds, from 1 s to 366 days.
    pub period: Duration,
    /// How many can follow each other at once, after enough idle time; 0 if all are spread evenly.
    pub burst: u32,
}

impl From<proto::Policy> for Policy {
    fn from(policy: proto::Policy) -> Self {
        let length = |time: Option<_>| time.and_then(proto::length).unwrap_or_default();
        let rate =
            |it: proto::Rate| Rate { count: it.count, period: length(it.period), burst: it.burst };
        Self {
            max_items: policy.max_items(),
            max_bytes: policy.max_bytes(),
            max_leased: policy.max_leased(),
            max_per_hour: policy.max_per_hour(),
            rate: policy.rate.map(rate),
            rate_per_group: policy.rate_per_group.map(rate),
            max_leased_per_group: policy.max_leased_per_group(),
            retry_delay: length(policy.retry_delay),
            max_retry_delay: length(policy.max_retry_delay),
            retry_jitter: policy.retry_jitter(),
            keep_keys: length(policy.keep_keys),
            keep_dead: length(policy.keep_dead),
            max_age: length(policy.max_age),
            max_idle: length(policy.max_idle),
            key_window: length(policy.key_window),
            exempt_wakes: policy.exempt_wakes(),
            keep_arguments: policy.keep_arguments(),
        }
    }
}

/// A queue's settings and counts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueueInfo {
    /// Its name.
    pub name: String,
    /// Its id, for calls such as [`Client::push`](crate::Client::push).
    pub id: i64,
    /// Whether it hands out nothing.
    pub paused: bool,
    /// The lease of a receive that names none.
    pub lease: Duration,
    /// After how many failed attempts a job is dead; 0 for never.
    pub max_attempts: u32,
    /// How many jobs wait for a worker.
    pub ready: u64,
    /// How many jobs a worker has.
    pub leased: u64,
    /// How many jobs wait for their due time, or for the time of their next attempt.
    pub delayed: u64,
    /// How many jobs failed their last attempt, or expired.
    pub dead: u64,
    policy: Policy,
    values: Values,
    children: u64,
    waiting_parents: u64,
    waiting_for_signals: u64,
    on_failure: Vec<String>,
    task_attempts: BTreeMap<String, u32>,
    undoes: BTreeMap<String, bool>,
    has_default_attempts: bool,
    /// Boxed, because few queues have any.
    overrides: Option<Box<Overrides>>,
    bytes: u64,
    dead_queue: Option<String>,
    annotations: BTreeMap<String, String>,
}

impl QueueInfo {
    /// Its policy.
    pub fn policy(&self) -> Policy {
        self.policy
    }

    /// Its settings as the response has them.
    pub(crate) fn values(&self) -> &proto::SetQueueRequest {
        &self.values.0
    }

    /// The bytes of the bodies and headers of its items, in all states.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// How many of its jobs, in all states, are children of other jobs.
    pub fn children(&self) -> u64 {
        self.children
    }

    /// How many of its delayed jobs wait for their children.
    pub fn waiting_parents(&self) -> u64 {
        self.waiting_parents
    }

    /// How many of its delayed jobs wait for a signal, or sleep.
    pub fn waiting_for_signals(&self) -> u64 {
        self.waiting_for_signals
    }

    /// The tasks that have a [failure handler](QueueUpdate::on_failure). As with annotations, a list of queues lacks them.
    pub fn on_failure(&self) -> &[String] {
        &self.on_failure
    }

    /// The [max attempts of tasks](QueueUpdate::task_attempts). A list of queues lacks them too.
    pub fn task_attempts(&self) -> &BTreeMap<String, u32> {
        &self.task_attempts
    }

    /// What the tasks say of their failure handlers: see [`QueueUpdate::undoes`]. A list of queues lacks that too.
    pub fn undoes(&self) -> &BTreeMap<String, bool> {
        &self.undoes
    }

    /// Whether nobody has set its `max_attempts`, so that those of a task can exceed them.
    pub fn has_default_attempts(&self) -> bool {
        self.has_default_attempts
    }

    /// Its [overrides](QueueUpdate::overriding), if it has any. All else here has the values that hold.
    pub fn overrides(&self) -> Option<&Overrides> {
        self.overrides.as_deref()
    }

    /// The queue that gets its dead jobs, if it has [one](QueueUpdate::dead_queue).
    pub fn dead_queue(&self) -> Option<&str> {
        self.dead_queue.as_deref()
    }

    /// Its [annotations](QueueUpdate::annotation). Only [`get_queue`](crate::Client::get_queue) and
    /// [`update_queue`](crate::Client::update_queue) give them: they are empty in a list of queues.
    pub fn annotations(&self) -> &BTreeMap<String, String> {
        &self.annotations
    }
}

impl From<proto::Queue> for QueueInfo {
    fn from(queue: proto::Queue) -> Self {
        let mut policy = queue.policy.unwrap_or_default();
        Self {
            values: Values::new(queue.paused, queue.lease_duration, queue.max_attempts, &policy),
            name: queue.name,
            id: queue.queue_id,
            paused: queue.paused,
            lease: queue.lease_duration.and_then(proto::length).unwrap_or_default(),
            max_attempts: queue.max_attempts,
            ready: queue.ready,
            leased: queue.leased,
            delayed: queue.delayed,
            dead: queue.dead,
            dead_queue: policy.dead_queue.take().and_then(given),
            policy: policy.into(),
            bytes: queue.bytes,
            children: queue.children,
            waiting_parents: queue.waiting_parents,
            waiting_for_signals: queue.waiting_for_signals,
            on_failure: queue.on_failure,
            task_attempts: queue.task_attempts.into_iter().collect(),
            undoes: queue.undoes.into_iter().collect(),
            has_default_attempts: queue.default_attempts,
            overrides: queue.overrides.map(|it| Box::new(it.into())),
            annotations: queue.annotations.into_iter().collect(),
        }
    }
}
