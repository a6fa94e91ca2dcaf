//! Overrides: the flags of `ftqueue set` for them, and what the commands say of them.

use std::time::Duration;

use bytesize::ByteSize;
use clap::Args;

use super::options::format_length;
use super::rate::Rate;
use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{named, tell};
use crate::client::{CallError, Client, Policy, QueueInfo, QueueUpdate};
use crate::model::operation::work::limits::DECLARED_SETTINGS;
use crate::model::text::shown;

/// A queue's settings, with or without its overrides.
struct Values<'a> {
    paused: bool,
    lease: Duration,
    max_attempts: u32,
    policy: Policy,
    dead_queue: Option<&'a str>,
}

/// A setting's value in words.
type Show = fn(&Values<'_>) -> String;

/// Each setting by its name in the API.
const SETTINGS: [(&str, Show); 20] = [
    ("paused", |it| switch(it.paused)),
    ("lease_duration", |it| format_length(it.lease)),
    ("max_attempts", |it| limit(it.max_attempts.into())),
    ("max_items", |it| limit(it.policy.max_items)),
    ("max_bytes", |it| match it.policy.max_bytes {
        0 => limit(0),
        bytes => ByteSize(bytes).to_string(),
    }),
    ("max_leased", |it| limit(it.policy.max_leased.into())),
    ("max_leased_per_group", |it| limit(it.policy.max_leased_per_group.into())),
    ("rate", |it| rate(Rate::of(&it.policy))),
    ("rate_per_group", |it| rate(Rate::of_groups(&it.policy))),
    ("exempt_wakes", |it| switch(it.policy.exempt_wakes)),
    ("keep_arguments", |it| switch(it.policy.keep_arguments)),
    ("retry_delay", |it| time(it.policy.retry_delay)),
    ("max_retry_delay", |it| time(it.policy.max_retry_delay)),
    ("retry_jitter", |it| switch(it.policy.retry_jitter)),
    ("keep_keys", |it| time(it.policy.keep_keys)),
    ("key_window", |it| time(it.policy.key_window)),
    ("dead_queue", |it| it.dead_queue.map_or_else(|| switch(false), named)),
    ("keep_dead", |it| time(it.policy.keep_dead)),
    ("max_age", |it| time(it.policy.max_age)),
    ("max_idle", |it| time(it.policy.max_idle)),
];

fn switch(is_on: bool) -> String {
    if is_on { "on" } else { "off" }.to_owned()
}

fn limit(most: u64) -> String {
    if most == 0 { "no limit".to_owned() } else { most.to_string() }
}

fn rate(rate: Option<Rate>) -> String {
    rate.map_or_else(|| limit(0), |rate| rate.to_string())
}

fn time(time: Duration) -> String {
    if time.is_zero() { switch(false) } else { format_length(time) }
}

/// A setting's flag, without its hyphens in front.
fn flag_of(name: &str) -> String {
    name.trim_end_matches("_duration").replace('_', "-")
}

/// Reads a flag's name, or that in the API.
fn setting(text: &str) -> Result<String, String> {
    let mut names = SETTINGS.iter().map(|(name, _)| *name);
    let found = names.find(|name| *name == text || flag_of(name) == text.trim_start_matches('-'));
    let expected = "expected the name of a setting's flag, such as max-leased or rate";
    found.map(str::to_owned).ok_or_else(|| expected.to_owned())
}

/// The flags for overrides.
#[derive(Args, Debug)]
pub(crate) struct OverrideArguments {
    /// Make these settings overrides, also those that no app declares yet
    #[arg(
        long = "override",
        conflicts_with_all = ["on_failure", "no_on_failure", "task_attempts", "annotations", "remove_annotations"]
    )]
    pub(crate) is_override: bool,

    /// End the override of this setting, such as max-leased; can be repeated
    #[arg(long, value_name = "NAME", value_parser = setting)]
    clear_override: Vec<String>,

    /// End all overrides
    #[arg(long, conflicts_with = "clear_override")]
    clear_overrides: bool,
}

impl OverrideArguments {
    /// Adds the flags that were given.
    pub(crate) fn apply(&self, update: QueueUpdate) -> QueueUpdate {
        let update = self.clear_override.iter().fold(update, QueueUpdate::clear_override);
        if self.clear_overrides { update.clear_overrides() } else { update }
            .overriding(self.is_override)
            .overriding_declared()
    }
}

/// Whether an app declares this setting, so that `set` overrides it.
pub(crate) fn is_declared(queue: &QueueInfo, setting: &str) -> bool {
    let words = queue.annotations().get(DECLARED_SETTINGS);
    words.is_some_and(|it| it.split(' ').any(|name| name == setting))
}

/// A line for each override, with the value that returns when it is cleared.
pub(crate) fn lines(queue: &QueueInfo) -> Vec<String> {
    let Some(overrides) = queue.overrides() else { return Vec::new() };
    let policy = queue.policy();
    let (paused, lease, max_attempts) = (queue.paused, queue.lease, queue.max_attempts);
    let held = Values { paused, lease, max_attempts, policy, dead_queue: queue.dead_queue() };
    let beneath = Values {
        paused: overrides.paused,
        lease: overrides.lease,
        max_attempts: overrides.max_attempts,
        policy: overrides.policy,
        dead_queue: overrides.dead_queue.as_deref(),
    };
    let line = |name: &String| {
        // A newer replica can have further settings.
        let show = SETTINGS.iter().find(|(known, _)| known == name).map(|(_, show)| show);
        let values =
            show.map(|show| format!(" = {} (once cleared: {})", show(&held), show(&beneath)));
        format!("override {}{}", shown(flag_of(name)), values.unwrap_or_default())
    };
    overrides.settings.iter().map(line).collect()
}

/// Warns of each override that hides a plain change of these settings. Says whether there is one.
pub(crate) fn warn_if_hidden(queue: &QueueInfo, changed: &[&str]) -> bool {
    let overridden = queue.overrides().into_iter().flat_map(|it| &it.settings);
    let hidden: Vec<_> = overridden.filter(|name| changed.contains(&name.as_str())).collect();
    for flag in hidden.iter().map(|name| flag_of(name)) {
        tell(&format!(
            "warning: an override of {flag} hides this change until you run `ftqueue set {} --clear-override {flag}`",
            quoted_visibly(&queue.name)
        ));
    }
    !hidden.is_empty()
}

/// An override takes memory, and a plain setting of a queue in use mostly none. So the cure for a full memory can fit only without it.
pub(crate) fn tell_if_without_room(caller: &Caller, is_override: bool, error: &CallError) {
    if is_override && error.reason() == "ITEMS_FULL" && !caller.json {
        tell("  or       leave out --override, which takes memory, and add it once there is room");
    }
}

/// A setting has one override, so a pause on top of that of a restore ends with it.
pub(crate) async fn warn_if_paused_by_one(client: &Client, name: &str) -> Result<(), CallError> {
    let found = client.describe_queue(name).await?.filter(|it| it.paused);
    let beneath = found.as_ref().and_then(QueueInfo::overrides);
    if beneath.is_some_and(|it| !it.paused && it.settings.iter().any(|it| it == "paused")) {
        tell(&format!(
            "warning: an override pauses it already, and `resume --restored` would end both: to outlast that, run `ftqueue pause {}`",
            quoted_visibly(name)
        ));
    }
    Ok(())
}
