//! Overrides: the flags of `ftqueue set` for them, and what the commands say of them.

use clap::Args;

use super::values::text;
use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::tell;
use crate::client::{CallError, Client, QueueInfo, QueueUpdate};
use crate::model::operation::work::limits::DECLARED_SETTINGS;
use crate::model::text::shown;
use crate::server::queue_settings::{SETTINGS, Setting};

fn named(name: &str) -> Option<&'static Setting> {
    SETTINGS.iter().find(|it| it.name == name)
}

/// Reads a flag's name, or that in the API.
fn setting(text: &str) -> Result<String, String> {
    let found =
        SETTINGS.iter().find(|it| it.name == text || it.flag() == text.trim_start_matches('-'));
    let expected = "expected the name of a setting's flag, such as max-leased or rate";
    found.map(|it| it.name.to_owned()).ok_or_else(|| expected.to_owned())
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
    let line = |name: &String| match named(name) {
        Some(setting) => {
            let [held, beneath] = [queue.values(), overrides.values()].map(|it| text(setting, it));
            format!("override {} = {held} (once cleared: {beneath})", setting.flag())
        }
        // A newer replica can have further settings.
        None => format!("override {}", shown(name)),
    };
    overrides.settings.iter().map(line).collect()
}

/// Warns of each override that hides a plain change of these settings. Says whether there is one.
pub(crate) fn warn_if_hidden(queue: &QueueInfo, changed: &[&str]) -> bool {
    let overridden = queue.overrides().into_iter().flat_map(|it| &it.settings);
    let hidden: Vec<_> = overridden.filter(|name| changed.contains(&name.as_str())).collect();
    for flag in hidden.iter().filter_map(|name| named(name)).map(Setting::flag) {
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
