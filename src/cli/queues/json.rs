//! What `--json` prints of work queues: an object a line.

use std::collections::BTreeMap;
use std::str::from_utf8;
use std::time::UNIX_EPOCH;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::Serialize;

use crate::cli::output::record::FailureRecord;
use crate::client::{Failure, Item, Job, Queue};

/// An item.
#[derive(Serialize)]
pub(super) struct ItemRecord<'a> {
    queue: &'a str,
    id: u64,
    state: &'static str,
    attempts: u32,
    last_error: &'a str,
    /// Of items that are leased.
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<u64>,
    time_left_ms: u128,
    /// Since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    push_time_ms: Option<u128>,
    headers: &'a BTreeMap<String, String>,
    /// Where it is UTF-8 …
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<&'a str>,
    /// … and where it is not.
    #[serde(skip_serializing_if = "Option::is_none")]
    body_base64: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    body_lost: bool,
}

impl<'a> ItemRecord<'a> {
    pub(super) fn listed(job: &'a Job) -> Self {
        Self { body_lost: job.is_body_lost(), ..Self::from(&**job) }
    }
}

impl<'a> From<&'a Item> for ItemRecord<'a> {
    fn from(item: &'a Item) -> Self {
        let body = from_utf8(&item.body).ok();
        let since_1970 = item.push_time.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        Self {
            queue: &item.queue,
            id: item.id,
            state: item.state.name(),
            attempts: item.attempts,
            last_error: &item.last_error,
            lease: Some(item.lease).filter(|lease| *lease > 0),
            time_left_ms: item.time_left.as_millis(),
            push_time_ms: since_1970.map(|time| time.as_millis()),
            headers: &item.headers,
            body,
            body_base64: body.is_none().then(|| BASE64_STANDARD.encode(&item.body)),
            body_lost: false,
        }
    }
}

/// A queue.
#[derive(Serialize)]
pub(super) struct QueueRecord<'a> {
    name: &'a str,
    queue_id: i64,
    paused: bool,
    lease_ms: u128,
    max_attempts: u32,
    ready: u64,
    leased: u64,
    delayed: u64,
    dead: u64,
}

impl<'a> From<&'a Queue> for QueueRecord<'a> {
    fn from(queue: &'a Queue) -> Self {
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
        }
    }
}

/// A call that failed.
#[derive(Serialize)]
pub(super) struct FailedRecord<'a> {
    error: FailureRecord<'a>,
}

impl<'a> FailedRecord<'a> {
    pub(super) fn new(failure: &'a Failure) -> Self {
        Self { error: FailureRecord::new(failure) }
    }
}
