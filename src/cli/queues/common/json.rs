//! What `--json` prints of work queues: an object a line.

use std::collections::BTreeMap;
use std::str::from_utf8;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::cli::output::record::FailureRecord;
use crate::client::{
    Cause, Children, Failure, HandlerState, Job, JobFailure, JobSource, Overrides, QueueInfo,
    Saved, Schedule, Signal, SignalWait, WaitState,
};
use crate::net::proto::{self, SetQueueRequest};
use crate::server::queue_settings::{self, SETTINGS};

pub(crate) const CAUSES: [(&str, Cause); 3] =
    [("failed", Cause::Failed), ("expired", Cause::Expired), ("cancelled", Cause::Cancelled)];

/// The word of `--cause`.
pub(crate) fn cause_name(cause: Cause) -> &'static str {
    CAUSES.into_iter().find(|(_, it)| *it == cause).map_or("failed", |(name, _)| name)
}

pub(crate) fn handler_name(state: HandlerState) -> &'static str {
    match state {
        HandlerState::Pending => "pending",
        HandlerState::Succeeded => "succeeded",
        HandlerState::Failed => "failed",
    }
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
    handler: Option<&'static str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    outdated: bool,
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
            handler: job.handler().map(handler_name),
            outdated: job.is_outdated(),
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

fn wait_for(SignalWait { name, end_time, state, .. }: &SignalWait) -> Value {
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
    #[serde(flatten)]
    settings: SettingsRecord,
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
    #[serde(skip_serializing_if = "Option::is_none")]
    overrides: Option<OverridesRecord<'a>>,
    /// A list of queues has none of these.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    task_attempts: &'a BTreeMap<String, u32>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    on_failure: &'a [String],
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    undoes: &'a BTreeMap<String, bool>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    annotations: &'a BTreeMap<String, String>,
}

impl<'a> From<&'a QueueInfo> for QueueRecord<'a> {
    fn from(queue: &'a QueueInfo) -> Self {
        Self {
            name: &queue.name,
            queue_id: queue.id,
            settings: queue.values().into(),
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
            undoes: queue.undoes(),
            bytes: queue.bytes(),
            annotations: queue.annotations(),
        }
    }
}

/// The names of the settings that are overridden, and all values as they would be without that.
#[derive(Serialize)]
struct OverridesRecord<'a> {
    settings: &'a [String],
    #[serde(flatten)]
    beneath: SettingsRecord,
}

impl<'a> From<&'a Overrides> for OverridesRecord<'a> {
    fn from(overrides: &'a Overrides) -> Self {
        Self { settings: &overrides.settings, beneath: overrides.values().into() }
    }
}

/// A key for each setting that the response has. Times are milliseconds.
#[derive(Serialize)]
struct SettingsRecord {
    #[serde(flatten)]
    outer: Map<String, Value>,
    policy: Map<String, Value>,
}

impl From<&SetQueueRequest> for SettingsRecord {
    fn from(values: &SetQueueRequest) -> Self {
        use queue_settings::Value::{Number, Queue, Rate, Switch, Time};

        let (mut outer, mut policy) = (Map::new(), Map::new());
        for setting in SETTINGS {
            let (unit, value) = match (setting.get)(values) {
                Some(Switch(is_on)) => ("", json!(is_on)),
                Some(Number(number)) => ("", json!(number)),
                Some(Time(time)) => ("_ms", json!(time.as_millis())),
                Some(Rate(rate)) => ("", rate_record(rate)),
                Some(Queue(name)) if !name.is_empty() => ("", json!(name)),
                _ => continue,
            };
            let record = if setting.in_policy { &mut policy } else { &mut outer };
            record.insert(format!("{}{unit}", setting.short_name()), value);
        }
        let hourly = values.policy.as_ref().map_or(0, proto::Policy::max_per_hour);
        policy.insert("max_per_hour".to_owned(), hourly.into());
        Self { outer, policy }
    }
}

fn rate_record(proto::Rate { count, period, burst }: proto::Rate) -> Value {
    let period_ms = period.and_then(proto::length).unwrap_or_default().as_millis();
    match burst {
        0 => json!({ "count": count, "period_ms": period_ms }),
        _ => json!({ "count": count, "period_ms": period_ms, "burst": burst }),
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
