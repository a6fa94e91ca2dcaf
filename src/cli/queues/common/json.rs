//! What `--json` prints of work queues: an object a line.

use std::collections::BTreeMap;
use std::str::from_utf8;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::Serialize;
use serde_json::{Value, json};

use crate::cli::output::record::FailureRecord;
use crate::client::{
    Cause, Children, Failure, Job, JobFailure, JobSource, Overrides, Policy, QueueInfo, Saved,
    Schedule, Signal, SignalWait, WaitState,
};

pub(crate) const CAUSES: [(&str, Cause); 3] =
    [("failed", Cause::Failed), ("expired", Cause::Expired), ("cancelled", Cause::Cancelled)];

/// The word of `--cause`.
pub(crate) fn cause_name(cause: Cause) -> &'static str {
    CAUSES.into_iter().find(|(_, it)| *it == cause).map_or("failed", |(name, _)| name)
}

/// A time in milliseconds since 1970.
pub(crate) fn since_1970(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    since.as_millis().try_into().unwrap_or(u64::MAX)
}

/// A job. Its times are since 1970.
#[derive(Serialize)]
pub(crate) struct ItemRecord<'a> {
    queue: &'a str,
    id: u64,
    state: &'static str,
    attempts: u32,
    last_error: &'a str,
    /// Of jobs that are leased.
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<u64>,
    time_left_ms: u128,
    #[serde(skip_serializing_if = "Option::is_none")]
    push_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    due_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expire_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    remove_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    worker: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    waits_for: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    task: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    topic: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    first_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    move_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    source: Option<SourceRecord<'a>>,
    #[serde(flatten)]
    content: ContentRecord<'a>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    body_lost: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    suspect: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    child: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    parent: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failure: Option<Value>,
    #[serde(flatten)]
    saved: Option<SavedRecord<'a>>,
}

impl<'a> From<&'a Job> for ItemRecord<'a> {
    fn from(job: &'a Job) -> Self {
        Self {
            queue: &job.queue,
            id: job.id,
            state: job.state.name(),
            attempts: job.attempts,
            last_error: &job.last_error,
            lease: Some(job.lease).filter(|lease| *lease > 0),
            time_left_ms: job.time_left.as_millis(),
            push_time_ms: job.push_time.map(since_1970),
            due_time_ms: job.due_time().map(since_1970),
            expire_time_ms: job.expire_time().map(since_1970),
            remove_time_ms: job.remove_time().map(since_1970),
            worker: job.worker(),
            waits_for: job.waits_for(),
            task: job.task(),
            topic: job.topic(),
            first_time_ms: job.first_time().map(since_1970),
            move_time_ms: job.move_time().map(since_1970),
            source: job.source().map(SourceRecord::from),
            content: ContentRecord {
                group: job.group(),
                key: job.key(),
                key_scope: job.key_scope(),
                priority: job.priority(),
                headers: &job.headers,
                body: job.body.as_slice().into(),
            },
            body_lost: job.is_body_lost(),
            suspect: job.is_suspect(),
            child: job.is_child(),
            parent: job.parent().map(|it| json!({ "queue": it.queue, "id": it.id })),
            failure: job.failure().map(failure),
            saved: job.saved().map(SavedRecord::from),
        }
    }
}

fn failure(JobFailure { queue, id, task, key, cause, error, attempts }: &JobFailure) -> Value {
    let cause = cause_name(*cause);
    json!({ "queue": queue, "id": id, "task": task, "key": key, "cause": cause, "error": error, "attempts": attempts })
}

fn wait_for(SignalWait { name, end_time, state }: &SignalWait) -> Value {
    let state = match state {
        WaitState::Waiting => "waiting",
        WaitState::Signalled => "signalled",
        WaitState::TimedOut => "timed_out",
        WaitState::Unknown => "unknown",
    };
    json!({ "name": name, "end_time_ms": end_time.map(since_1970), "state": state })
}

/// A signal that a job has not read.
#[derive(Serialize)]
struct SignalRecord<'a> {
    number: u64,
    name: &'a str,
    sender: Option<&'a str>,
    send_time_ms: Option<u64>,
    /// A list of jobs has none.
    #[serde(flatten)]
    body: Option<BodyRecord<'a>>,
}

impl<'a> From<&'a Signal> for SignalRecord<'a> {
    fn from(signal: &'a Signal) -> Self {
        Self {
            number: signal.number,
            name: &signal.name,
            sender: signal.sender.as_deref(),
            send_time_ms: signal.send_time.map(since_1970),
            body: (!signal.body.is_empty()).then(|| signal.body.as_slice().into()),
        }
    }
}

/// What a job has saved.
#[derive(Serialize)]
struct SavedRecord<'a> {
    saved_version: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    progress: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    children: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    wait: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    wait_for: Option<Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    signals: Vec<SignalRecord<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    checkpoint: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    checkpoint_base64: Option<String>,
}

impl<'a> From<&'a Saved> for SavedRecord<'a> {
    fn from(saved: &'a Saved) -> Self {
        let text = from_utf8(&saved.checkpoint).ok();
        Self {
            saved_version: saved.version,
            progress: saved.progress.map(|it| json!({ "done": it.done, "total": it.total })),
            children: saved.children.map(|Children { live, done, dead, removed, skipped }| {
                json!({ "live": live, "done": done, "dead": dead, "removed": removed, "skipped": skipped })
            }),
            wait: saved.wait,
            wait_for: saved.wait_for.as_ref().map(wait_for),
            signals: saved.signals.iter().map(SignalRecord::from).collect(),
            checkpoint: text.filter(|text| !text.is_empty()),
            checkpoint_base64: text.is_none().then(|| BASE64_STANDARD.encode(&saved.checkpoint)),
        }
    }
}

/// Where a job died.
#[derive(Serialize)]
struct SourceRecord<'a> {
    queue: &'a str,
    id: u64,
    attempts: u32,
}

impl<'a> From<&'a JobSource> for SourceRecord<'a> {
    fn from(source: &'a JobSource) -> Self {
        Self { queue: &source.queue, id: source.id, attempts: source.attempts }
    }
}

/// What jobs and schedules share.
#[derive(Serialize)]
struct ContentRecord<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_scope: Option<&'a str>,
    priority: i32,
    headers: &'a BTreeMap<String, String>,
    #[serde(flatten)]
    body: BodyRecord<'a>,
}

#[derive(Serialize)]
enum BodyRecord<'a> {
    #[serde(rename = "body")]
    Text(&'a str),
    /// It is not UTF-8.
    #[serde(rename = "body_base64")]
    Bytes(String),
}

impl<'a> From<&'a [u8]> for BodyRecord<'a> {
    fn from(body: &'a [u8]) -> Self {
        from_utf8(body).map_or_else(|_| Self::Bytes(BASE64_STANDARD.encode(body)), Self::Text)
    }
}

/// A schedule. Its times are since 1970.
#[derive(Serialize)]
pub(crate) struct ScheduleRecord<'a> {
    queue: &'a str,
    name: &'a str,
    cron: &'a str,
    time_zone: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    skipped: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_skipped_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl_ms: Option<u128>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_age_ms: Option<u128>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    replace: bool,
    #[serde(flatten)]
    content: ContentRecord<'a>,
}

impl<'a> From<&'a Schedule> for ScheduleRecord<'a> {
    fn from(schedule: &'a Schedule) -> Self {
        Self {
            queue: &schedule.queue,
            name: &schedule.name,
            cron: &schedule.cron,
            time_zone: &schedule.time_zone,
            next_time_ms: schedule.next_time.map(since_1970),
            last_time_ms: schedule.last_time.map(since_1970),
            skipped: Some(schedule.skipped).filter(|count| *count > 0),
            last_skipped_time_ms: schedule.last_skipped_time.map(since_1970),
            ttl_ms: schedule.ttl.map(|ttl| ttl.as_millis()),
            max_age_ms: schedule.max_age.map(|age| age.as_millis()),
            replace: schedule.replace,
            content: ContentRecord {
                group: schedule.group.as_deref(),
                key: schedule.key.as_deref(),
                key_scope: schedule.key_scope.as_deref(),
                priority: schedule.priority,
                headers: &schedule.headers,
                body: schedule.body.as_slice().into(),
            },
        }
    }
}

/// A queue.
#[derive(Serialize)]
pub(crate) struct QueueRecord<'a> {
    name: &'a str,
    queue_id: i64,
    paused: bool,
    lease_ms: u128,
    max_attempts: u32,
    ready: u64,
    leased: u64,
    delayed: u64,
    dead: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    children: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    waiting_parents: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    waiting_for_signals: Option<u64>,
    bytes: u64,
    policy: PolicyRecord<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    overrides: Option<OverridesRecord<'a>>,
    /// A list of queues has none of these.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    task_attempts: &'a BTreeMap<String, u32>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    on_failure: &'a [String],
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    annotations: &'a BTreeMap<String, String>,
}

impl<'a> From<&'a QueueInfo> for QueueRecord<'a> {
    fn from(queue: &'a QueueInfo) -> Self {
        Self {
            name: &queue.name,
            queue_id: queue.id,
            paused: queue.paused,
            lease_ms: queue.lease.as_millis(),
            max_attempts: queue.max_attempts,
            ready: queue.ready,
            leased: queue.leased,
            delayed: queue.delayed,
            dead: queue.dead,
            children: Some(queue.children()).filter(|count| *count > 0),
            waiting_parents: Some(queue.waiting_parents()).filter(|count| *count > 0),
            waiting_for_signals: Some(queue.waiting_for_signals()).filter(|count| *count > 0),
            overrides: queue.overrides().map(OverridesRecord::from),
            task_attempts: queue.task_attempts(),
            on_failure: queue.on_failure(),
            bytes: queue.bytes(),
            policy: PolicyRecord::new(queue.policy(), queue.dead_queue()),
            annotations: queue.annotations(),
        }
    }
}

/// The names of the settings that are overridden, and all values as they would be without that.
#[derive(Serialize)]
struct OverridesRecord<'a> {
    settings: &'a [String],
    paused: bool,
    lease_ms: u128,
    max_attempts: u32,
    policy: PolicyRecord<'a>,
}

impl<'a> From<&'a Overrides> for OverridesRecord<'a> {
    fn from(overrides: &'a Overrides) -> Self {
        Self {
            settings: &overrides.settings,
            paused: overrides.paused,
            lease_ms: overrides.lease.as_millis(),
            max_attempts: overrides.max_attempts,
            policy: PolicyRecord::new(overrides.policy, overrides.dead_queue.as_deref()),
        }
    }
}

#[derive(Serialize)]
struct PolicyRecord<'a> {
    max_items: u64,
    max_bytes: u64,
    max_leased: u32,
    max_per_hour: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    rate: Option<RateRecord>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rate_per_group: Option<RateRecord>,
    max_leased_per_group: u32,
    retry_delay_ms: u128,
    max_retry_delay_ms: u128,
    retry_jitter: bool,
    keep_keys_ms: u128,
    keep_dead_ms: u128,
    max_age_ms: u128,
    max_idle_ms: u128,
    key_window_ms: u128,
    #[serde(skip_serializing_if = "Option::is_none")]
    dead_queue: Option<&'a str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    exempt_wakes: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    keep_arguments: bool,
}

#[derive(Serialize)]
struct RateRecord {
    count: u32,
    period_ms: u128,
    #[serde(skip_serializing_if = "Option::is_none")]
    burst: Option<u32>,
}

impl<'a> PolicyRecord<'a> {
    fn new(policy: Policy, dead_queue: Option<&'a str>) -> Self {
        let rate = |it: crate::client::Rate| RateRecord {
            count: it.count,
            period_ms: it.period.as_millis(),
            burst: Some(it.burst).filter(|burst| *burst > 0),
        };
        Self {
            max_items: policy.max_items,
            max_bytes: policy.max_bytes,
            max_leased: policy.max_leased,
            max_per_hour: policy.max_per_hour,
            rate: policy.rate.map(rate),
            rate_per_group: policy.rate_per_group.map(rate),
            max_leased_per_group: policy.max_leased_per_group,
            retry_delay_ms: policy.retry_delay.as_millis(),
            max_retry_delay_ms: policy.max_retry_delay.as_millis(),
            retry_jitter: policy.retry_jitter,
            keep_keys_ms: policy.keep_keys.as_millis(),
            keep_dead_ms: policy.keep_dead.as_millis(),
            max_age_ms: policy.max_age.as_millis(),
            max_idle_ms: policy.max_idle.as_millis(),
            key_window_ms: policy.key_window.as_millis(),
            dead_queue,
            exempt_wakes: policy.exempt_wakes,
            keep_arguments: policy.keep_arguments,
        }
    }
}

/// A call that failed.
#[derive(Serialize)]
pub(crate) struct FailedRecord<'a> {
    error: FailureRecord<'a>,
}

impl<'a> FailedRecord<'a> {
    pub(crate) fn new(failure: &'a Failure) -> Self {
        Self { error: FailureRecord::new(failure) }
    }
}
