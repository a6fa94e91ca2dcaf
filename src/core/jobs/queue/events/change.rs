//! What a call did to a queue's settings or to a schedule, on its way to the audit log.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::model::operation::Actor;
use crate::model::operation::work::{QueueSummary, Schedule, Settings, Texts};

/// One call. Both sides are taken while it is executed, so no other call lies between them.
#[derive(Debug)]
pub(crate) struct Change {
    pub sequence: u64,
    pub actor: Option<Actor>,
    pub before: Declared,
    pub after: Declared,
}

/// The queue and the schedule that a call names, if they exist.
#[derive(Debug)]
pub(crate) struct Declared {
    pub queue: Option<QueueSummary>,
    pub schedule: Option<Schedule>,
    /// How many schedules all queues have. The difference is what a deleted queue took along.
    pub all_schedules: usize,
}

impl Declared {
    /// Whether callers have declared the same of both.
    pub(in crate::core::jobs::queue) fn is_like(&self, other: &Self) -> bool {
        let [one, other] = [self, other].map(|side| {
            let queue = side.queue.as_ref().map(|it| (&it.settings, &it.texts));
            (queue, side.schedule.as_ref().map(|it| (&it.cron, &it.zone, &it.item)))
        });
        one == other
    }

    /// The queue's settings by their names. Without a queue they are the defaults, which the next one would get.
    pub(crate) fn settings(&self) -> BTreeMap<String, String> {
        let settings = self.queue.as_ref().map(|it| it.settings).unwrap_or_default();
        let none = Texts::default();
        let all = values(&settings, self.own_texts().unwrap_or(&none)).into_iter();
        let all = all.chain([("paused", settings.paused.to_string())]);
        all.map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// The same for all else that callers declare, such as annotations.
    pub(crate) fn texts(&self) -> BTreeMap<String, String> {
        let (Some(queue), Some(texts)) = (&self.queue, self.own_texts()) else {
            return BTreeMap::new();
        };
        let annotations =
            texts.annotations.iter().map(|(key, it)| (format!("annotation {key}"), it.to_string()));
        let handlers =
            texts.on_failure.iter().map(|it| (format!("failure handler {it}"), "true".to_owned()));
        let attempts = texts
            .task_attempts
            .iter()
            .map(|(task, it)| (format!("max-attempts of {task}"), it.to_string()));
        let undoes =
            texts.undoes.iter().map(|(task, it)| (format!("undoes of {task}"), it.to_string()));
        let overrides = overridden(queue).into_iter();
        let overrides = overrides.map(|(name, it)| (format!("{name} beneath its override"), it));
        annotations.chain(handlers).chain(attempts).chain(undoes).chain(overrides).collect()
    }

    fn own_texts(&self) -> Option<&Texts> {
        self.queue.as_ref()?.texts.as_deref()
    }
}

/// The settings that are overridden, by their flags, with the values beneath.
pub(in crate::core::jobs::queue) fn overridden(
    queue: &QueueSummary,
) -> BTreeMap<&'static str, String> {
    let Some(texts) = queue.texts.as_deref() else { return BTreeMap::new() };
    let Some(names) = texts.overrides.as_ref().map(|it| it.settings().names()) else {
        return BTreeMap::new();
    };
    let (settings, dead_queue) = texts.beneath(&queue.settings);
    let all = values(&settings, &Texts { dead_queue, ..Texts::default() }).into_iter();
    let name_of = |flag: &str| {
        if flag == "lease" { "lease_duration".to_owned() } else { flag.replace('-', "_") }
    };
    let all = all.chain([("paused", settings.paused.to_string())]);
    all.filter(|(flag, _)| names.contains(&*name_of(flag))).collect()
}

/// The settings by the flags of `ftqueue set`. It names every field, so that a new one cannot be forgotten.
pub(in crate::core::jobs::queue) fn values(
    settings: &Settings,
    texts: &Texts,
) -> [(&'static str, String); 20] {
    let Settings {
        paused: _,
        lease,
        max_attempts,
        max_items,
        max_bytes,
        max_leased,
        max_per_period,
        max_leased_per_group,
        retry_delay,
        max_retry_delay,
        retry_jitter,
        keep_keys,
        keep_dead,
        rate_period,
        max_age,
        max_idle,
        key_window,
        max_per_group,
        group_period,
        exempt_wakes,
        private_results: _,
        trusts_dead_queue: _,
        keep_arguments,
        burst,
        group_burst,
        caps_attempts,
    } = *settings;
    let time =
        |seconds: u32| humantime::format_duration(Duration::from_secs(seconds.into())).to_string();
    let rate = |count: u32, period, burst: u32| match (count, burst) {
        (0, _) => "0".to_owned(),
        // `max_per_hour` is how most rates arrive, whatever unit was typed.
        (_, 0) if period == 3600 && count.is_multiple_of(3600) => format!("{}/1s", count / 3600),
        (_, 0) if period == 3600 && count.is_multiple_of(60) => format!("{}/1m", count / 60),
        (_, 0) => format!("{count}/{}", time(period)),
        _ => format!("{count}/{} with a burst of {burst}", time(period)),
    };
    [
        ("lease", time(lease)),
        ("max-attempts", format!("{max_attempts}{}", if caps_attempts { " (set)" } else { "" })),
        ("max-items", max_items.to_string()),
        ("max-bytes", max_bytes.to_string()),
        ("max-leased", max_leased.to_string()),
        ("max-leased-per-group", max_leased_per_group.to_string()),
        ("rate", rate(max_per_period, rate_period, burst)),
        ("rate-per-group", rate(max_per_group, group_period, group_burst)),
        ("retry-delay", time(retry_delay)),
        ("max-retry-delay", time(max_retry_delay)),
        ("retry-jitter", retry_jitter.to_string()),
        ("keep-keys", time(keep_keys)),
        ("keep-dead", time(keep_dead)),
        ("max-age", time(max_age)),
        ("max-idle", time(max_idle)),
        ("key-window", time(key_window)),
        ("dead-queue", texts.dead_queue.as_deref().unwrap_or("none").to_owned()),
        ("exempt-wakes", exempt_wakes.to_string()),
        ("keep-arguments", keep_arguments.to_string()),
        ("failure handlers", texts.on_failure.len().to_string()),
    ]
}
