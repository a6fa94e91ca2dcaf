//! A queue's settings, from a request and into an answer.

use std::time::Duration;

use super::request::{Check, seconds};
use super::times::duration;
use crate::operation::work::{QueueSummary, SettingChanges, State, Work};
use crate::proto;

impl Check {
    /// Changes to a queue's settings.
    pub(super) fn set(&mut self, request: proto::SetQueueRequest) -> Work {
        let proto::SetQueueRequest { queue, paused, lease_duration, max_attempts, policy } =
            request;
        let (queue, policy) = (self.name("queue", queue), policy.unwrap_or_default());
        // A duration that is negative or far too long stays out of range.
        let seconds = |duration: Option<_>| duration.map(|it| seconds(it).unwrap_or(u32::MAX));
        let changes = SettingChanges {
            paused,
            lease: seconds(lease_duration),
            max_attempts,
            max_items: policy.max_items,
            max_bytes: policy.max_bytes,
            max_leased: policy.max_leased,
            max_per_hour: policy.max_per_hour,
            max_leased_per_group: policy.max_leased_per_group,
            retry_delay: seconds(policy.retry_delay),
            max_retry_delay: seconds(policy.max_retry_delay),
            retry_jitter: policy.retry_jitter,
            keep_keys: seconds(policy.keep_keys),
            keep_dead: seconds(policy.keep_dead),
        };
        self.in_range(&changes, str::to_owned);
        Work::Set { queue, changes }
    }
}

/// A queue as callers get it.
pub(in crate::api) fn queue(queue: &QueueSummary) -> proto::Queue {
    let settings = &queue.settings;
    let seconds = |seconds: u32| Some(duration(Duration::from_secs(seconds.into())));
    proto::Queue {
        name: queue.name.to_string(),
        queue_id: queue.id,
        paused: settings.paused,
        lease_duration: seconds(settings.lease),
        max_attempts: settings.max_attempts,
        ready: queue.count(State::Ready),
        leased: queue.count(State::Leased),
        delayed: queue.count(State::Delayed),
        dead: queue.count(State::Dead),
        bytes: queue.bytes,
        policy: Some(proto::Policy {
            max_items: Some(settings.max_items),
            max_bytes: Some(settings.max_bytes),
            max_leased: Some(settings.max_leased),
            max_per_hour: Some(settings.max_per_hour),
            max_leased_per_group: Some(settings.max_leased_per_group),
            retry_delay: seconds(settings.retry_delay),
            max_retry_delay: seconds(settings.max_retry_delay),
            retry_jitter: Some(settings.retry_jitter),
            keep_keys: seconds(settings.keep_keys),
            keep_dead: seconds(settings.keep_dead),
        }),
    }
}
