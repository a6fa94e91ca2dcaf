//! A queue's settings, from a request and into an answer.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use super::request::{Check, seconds};
use super::times::duration;
use crate::model::operation::work::limits::{
    DEFAULT_ATTEMPTS, HOUR, MAX_ANNOTATION_BYTES, MAX_ANNOTATION_KEY, MAX_ANNOTATIONS,
    MAX_ATTEMPTS, MAX_HANDLED, MAX_TASKS,
};
use crate::model::operation::work::{
    JobOp, QueueSummary, SettingChanges, SettingSet, Settings, State, TextChanges,
};
use crate::model::operation::{Condition, Name};
use crate::net::proto;
use crate::server::callers::Right;
use crate::server::monitor::Viewer;

impl Check {
    /// Changes to a queue's settings, and their condition.
    pub(super) fn set(
        &mut self,
        request: proto::SetQueueRequest,
        viewer: &Viewer,
    ) -> (JobOp, Option<Condition>) {
        let proto::SetQueueRequest {
            queue,
            paused,
            lease_duration,
            max_attempts,
            policy,
            must_exist,
            must_be_new,
            annotations,
            remove_annotations,
            on_failure,
            as_override,
            clear_overrides,
            task_attempts,
            default_attempts,
            override_declared: _,
            undoes,
            remove_undoes,
        } = request;
        let (queue, policy) = (self.name("queue", queue), policy.unwrap_or_default());
        let (max_per_period, rate_period) = self.rate(&policy);
        // A duration that is negative or far too long stays out of range.
        let seconds = |duration: Option<_>| duration.map(|it| seconds(it).unwrap_or(u32::MAX));
        let changes = SettingChanges {
            paused,
            lease: seconds(lease_duration),
            max_attempts: max_attempts.or_else(|| default_attempts.then_some(DEFAULT_ATTEMPTS)),
            max_items: policy.max_items,
            max_bytes: policy.max_bytes,
            max_leased: policy.max_leased,
            max_per_period,
            rate_period,
            max_per_group: policy.rate_per_group.map(|rate| rate.count),
            group_period: policy
                .rate_per_group
                .map(|rate| if rate.count > 0 { period_of(rate) } else { HOUR }),
            max_leased_per_group: policy.max_leased_per_group,
            retry_delay: seconds(policy.retry_delay),
            max_retry_delay: seconds(policy.max_retry_delay),
            retry_jitter: policy.retry_jitter,
            keep_keys: seconds(policy.keep_keys),
            keep_dead: seconds(policy.keep_dead),
            max_age: seconds(policy.max_age),
            max_idle: seconds(policy.max_idle),
            key_window: seconds(policy.key_window),
            exempt_wakes: policy.exempt_wakes,
            private_results: None,
            keep_arguments: policy.keep_arguments,
            burst: self.burst("policy.rate.burst", policy.rate),
            group_burst: self.burst("policy.rate_per_group.burst", policy.rate_per_group),
            caps_attempts: default_attempts.then_some(false),
            trusts_dead_queue: policy
                .dead_queue
                .as_deref()
                .map(|it| it.is_empty() || viewer.has(Right::Work, &Name::from(it))),
        };
        self.in_range(&changes, str::to_owned);
        let removed = remove_undoes.into_iter().map(|task| (task, None));
        let undoes = removed.chain(undoes.into_iter().map(|(task, it)| (task, Some(it)))).collect();
        let texts = TextChanges {
            dead_queue: policy.dead_queue.map(|name| self.dead_queue(name, &queue)),
            annotations: self.annotations(annotations, remove_annotations),
            on_failure: self.tasks("on_failure", on_failure),
            task_attempts: self.tasks("task_attempts", task_attempts),
            undoes: self.tasks("undoes", undoes),
            as_override,
            clear: self.cleared(&clear_overrides),
        };
        if texts.task_attempts.values().any(|most| *most > MAX_ATTEMPTS) {
            self.wrong("task_attempts", format!("has a value of more than {MAX_ATTEMPTS}"));
        }
        if default_attempts && changes.max_attempts != Some(DEFAULT_ATTEMPTS) {
            self.wrong(
                "default_attempts",
                "is set as well as another max_attempts: give one of them",
            );
        }
        if as_override
            && texts.annotations.len()
                + texts.on_failure.len()
                + texts.task_attempts.len()
                + texts.undoes.len()
                > 0
        {
            self.wrong(
                "as_override",
                "is set, but annotations, on_failure, task_attempts and undoes cannot be overrides: set them in a call of their own",
            );
        }
        if must_exist && must_be_new {
            self.wrong("must_be_new", "is set as well as must_exist: give one of them");
        }
        let condition = if must_be_new {
            Some(Condition::IsNew)
        } else {
            must_exist.then_some(Condition::Exists)
        };
        (JobOp::Set { queue, changes, texts }, condition)
    }

    fn dead_queue(&mut self, name: String, of: &str) -> Box<str> {
        const FIELD: &str = "policy.dead_queue";
        if name.is_empty() {
            return name.into();
        }
        if name == of {
            self.wrong(FIELD, "is the queue itself, but must be another one");
        }
        self.name(FIELD, name)
    }

    /// A burst of 0 is left out: the rate's count removes the burst.
    fn burst(&mut self, field: &str, rate: Option<proto::Rate>) -> Option<u32> {
        let proto::Rate { count, burst, .. } = rate.filter(|it| it.count > 0 && it.burst > 0)?;
        if burst > count {
            self.wrong(field, format!("is {burst}, but may be up to the rate's count of {count}"));
        }
        Some(burst)
    }

    fn cleared(&mut self, names: &[String]) -> SettingSet {
        let all: Option<Vec<_>> = names.iter().map(|name| SettingSet::named(name)).collect();
        if all.is_none() {
            self.wrong(
                "clear_overrides",
                "has an unknown name: give those of Queue.overrides.settings, or * for all",
            );
        }
        all.into_iter().flatten().fold(SettingSet::default(), SettingSet::and)
    }

    fn tasks<T>(&mut self, field: &str, tasks: HashMap<String, T>) -> BTreeMap<Box<str>, T> {
        if tasks.len() > MAX_TASKS {
            self.wrong(field, format!("has {} tasks, but may have up to {MAX_TASKS}", tasks.len()));
        } else if tasks.keys().any(|task| !(1..=MAX_HANDLED).contains(&task.len())) {
            self.wrong(
                field,
                format!("has a task whose name is empty, or longer than {MAX_HANDLED} bytes"),
            );
        }
        tasks.into_iter().map(|(task, value)| (task.into(), value)).collect()
    }

    /// Each key with its new value, or with none if it is removed.
    fn annotations(
        &mut self,
        given: HashMap<String, String>,
        removed: Vec<String>,
    ) -> BTreeMap<Box<str>, Option<Box<str>>> {
        let is_bad = |key: &String| !(1..=MAX_ANNOTATION_KEY).contains(&key.len());
        for (field, count, has_bad_key) in [
            ("annotations", given.len(), given.keys().any(is_bad)),
            ("remove_annotations", removed.len(), removed.iter().any(is_bad)),
        ] {
            if count > MAX_ANNOTATIONS {
                self.wrong(
                    field,
                    format!("has {count} keys, but may have up to {MAX_ANNOTATIONS}"),
                );
            } else if has_bad_key {
                self.wrong(
                    field,
                    format!("has a key that is empty, or longer than {MAX_ANNOTATION_KEY} bytes"),
                );
            }
        }
        if given.values().any(|value| value.len() > MAX_ANNOTATION_BYTES) {
            self.wrong(
                "annotations",
                format!("has a value of more than {MAX_ANNOTATION_BYTES} bytes"),
            );
        }
        if removed.iter().any(|key| given.contains_key(key)) {
            self.wrong("remove_annotations", "has a key of annotations: set it or remove it");
        }
        let given = given.into_iter().map(|(key, value)| (key.into(), Some(value.into())));
        given.chain(removed.into_iter().map(|key| (key.into(), None))).collect()
    }

    /// The count and the period. An hour is left out, because the count implies it.
    fn rate(&mut self, policy: &proto::Policy) -> (Option<u32>, Option<u32>) {
        let Some(rate) = policy.rate else {
            return (policy.max_per_hour, None);
        };
        let (count, period) = (rate.count, period_of(rate));
        // A policy that was read can be sent back.
        if policy.max_per_hour.is_some_and(|given| given != per_hour(count, period)) {
            self.wrong("policy.max_per_hour", "differs from policy.rate: give only one of them");
        }
        (Some(count), (count > 0 && period != HOUR).then_some(period))
    }
}

/// In seconds. Rounding would change the rate, so a fraction gives 0, which is out of range.
fn period_of(rate: proto::Rate) -> u32 {
    rate.period.filter(|it| it.nanos == 0).and_then(seconds).unwrap_or(0)
}

/// Rounded up, so that a slow rate does not look like no limit.
fn per_hour(count: u32, period: u32) -> u32 {
    let rounded = (u64::from(count) * u64::from(HOUR)).div_ceil(period.max(1).into());
    rounded.try_into().unwrap_or(u32::MAX)
}

/// A queue with its annotations.
pub(super) fn whole_queue(summary: &QueueSummary) -> proto::Queue {
    let annotations = summary.texts.iter().flat_map(|texts| &texts.annotations);
    let annotations = annotations.map(|(key, value)| (key.to_string(), value.to_string()));
    let on_failure = summary.texts.iter().flat_map(|texts| &texts.on_failure);
    let on_failure = on_failure.map(|task| task.to_string()).collect();
    let attempts = summary.texts.iter().flat_map(|texts| &texts.task_attempts);
    let task_attempts = attempts.map(|(task, most)| (task.to_string(), *most)).collect();
    let undoes = summary.texts.iter().flat_map(|texts| &texts.undoes);
    let undoes = undoes.map(|(task, it)| (task.to_string(), *it)).collect();
    proto::Queue {
        annotations: annotations.collect(),
        on_failure,
        task_attempts,
        undoes,
        ..queue(summary)
    }
}

/// A queue as lists have it: without annotations, which can be long.
pub(in crate::server::api) fn queue(queue: &QueueSummary) -> proto::Queue {
    let settings = &queue.settings;
    let dead_queue = queue.texts.as_ref().and_then(|texts| texts.dead_queue.as_deref());
    let overrides = queue.texts.as_ref().and_then(|texts| {
        let names = texts.overrides.as_ref()?.settings().names();
        let (beneath, dead_queue) = texts.beneath(settings);
        Some(proto::Overrides {
            settings: names.into_iter().map(str::to_owned).collect(),
            paused: beneath.paused,
            lease_duration: length(beneath.lease),
            max_attempts: beneath.max_attempts,
            policy: Some(policy(&beneath, dead_queue.as_deref())),
        })
    });
    proto::Queue {
        name: queue.name.to_string(),
        queue_id: queue.id,
        paused: settings.paused,
        lease_duration: length(settings.lease),
        max_attempts: settings.max_attempts,
        ready: queue.count(State::Ready),
        leased: queue.count(State::Leased),
        delayed: queue.count(State::Delayed),
        dead: queue.count(State::Dead),
        bytes: queue.bytes,
        children: queue.children,
        waiting_parents: queue.waiting_parents,
        waiting_for_signals: queue.waiting_for_signals,
        annotations: HashMap::new(),
        on_failure: Vec::new(),
        overrides,
        task_attempts: HashMap::new(),
        undoes: HashMap::new(),
        default_attempts: settings.has_default_attempts(),
        policy: Some(policy(settings, dead_queue)),
    }
}

fn length(seconds: u32) -> Option<prost_types::Duration> {
    Some(duration(Duration::from_secs(seconds.into())))
}

fn policy(settings: &Settings, dead_queue: Option<&str>) -> proto::Policy {
    proto::Policy {
        max_items: Some(settings.max_items),
        max_bytes: Some(settings.max_bytes),
        max_leased: Some(settings.max_leased),
        max_per_hour: Some(per_hour(settings.max_per_period, settings.rate_period)),
        rate: (settings.rate_period != HOUR || settings.burst > 0).then(|| proto::Rate {
            count: settings.max_per_period,
            period: length(settings.rate_period),
            burst: settings.burst,
        }),
        rate_per_group: (settings.max_per_group > 0).then(|| proto::Rate {
            count: settings.max_per_group,
            period: length(settings.group_period),
            burst: settings.group_burst,
        }),
        max_leased_per_group: Some(settings.max_leased_per_group),
        retry_delay: length(settings.retry_delay),
        max_retry_delay: length(settings.max_retry_delay),
        retry_jitter: Some(settings.retry_jitter),
        keep_keys: length(settings.keep_keys),
        keep_dead: length(settings.keep_dead),
        max_age: length(settings.max_age),
        max_idle: length(settings.max_idle),
        key_window: length(settings.key_window),
        exempt_wakes: settings.exempt_wakes.then_some(true),
        keep_arguments: settings.keep_arguments.then_some(true),
        dead_queue: Some(dead_queue.unwrap_or_default().to_owned()),
    }
}
