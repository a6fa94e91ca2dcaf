//! A queue's settings in words, by the table of settings.

use bytesize::ByteSize;

use super::options::format_length;
use super::rate::Rate;
use crate::cli::queues::common::output::named;
use crate::client::{Policy, QueueInfo};
use crate::model::operation::work::limits::LONGEST_DEFAULT_DELAY;
use crate::net::proto::SetQueueRequest;
use crate::server::queue_settings::{Kind, SETTINGS, Setting, Value};

/// A response can have a rate for an hour only as `max_per_hour`.
pub(super) fn value_of(setting: &Setting, values: &SetQueueRequest) -> Option<Value> {
    let hourly = || values.policy.as_ref()?.max_per_hour.filter(|_| setting.name == "rate");
    (setting.get)(values).or_else(|| Some(Value::Rate(Rate::of_hour(hourly()?).into())))
}

/// None while it is off.
fn if_on(setting: &Setting, values: &SetQueueRequest) -> Option<String> {
    Some(match value_of(setting, values).filter(|it| !it.is_off())? {
        Value::Switch(_) => "on".to_owned(),
        Value::Number(bytes) if setting.kind == Kind::Size => ByteSize(bytes).to_string(),
        Value::Number(count) => count.to_string(),
        Value::Time(time) => format_length(time),
        Value::Rate(rate) => Rate::from(rate).to_string(),
        Value::Queue(name) => named(&name),
    })
}

pub(super) fn text(setting: &Setting, values: &SetQueueRequest) -> String {
    let is_limit = matches!(setting.kind, Kind::Count | Kind::Size | Kind::Rate);
    if_on(setting, values).unwrap_or_else(|| if is_limit { "no limit" } else { "off" }.to_owned())
}

/// The lease, the attempts, and what else differs from a new queue: a phrase for each.
pub(crate) fn phrases(queue: &QueueInfo) -> Vec<String> {
    let phrase = |setting: &Setting| {
        let value = if_on(setting, queue.values());
        let phrase = match (setting.name, value.as_deref()) {
            ("max_attempts", None) => "attempts without limit",
            ("max_attempts", Some("1")) => "1 attempt",
            ("max_items", Some("1")) => "at most 1 job",
            ("max_leased_per_group", None) => "no limit per group",
            ("max_leased_per_group", Some("1")) => return None,
            ("retry_delay", _) => &setting.phrase.replace("{}", &retries(&queue.policy())?),
            (_, value) => &setting.phrase.replace("{}", value?),
        };
        (!phrase.is_empty()).then(|| phrase.to_owned())
    };
    SETTINGS.iter().filter_map(phrase).collect()
}

/// Three settings make one phrase. None if all are as in a new queue.
fn retries(policy: &Policy) -> Option<String> {
    let delays = [policy.retry_delay, policy.max_retry_delay];
    let [first, longest] = delays.map(format_length);
    let growth = if delays[0] < delays[1] { format!(" to {longest}") } else { String::new() };
    let are_usual = delays.map(|delay| delay.as_secs()) == [1, LONGEST_DEFAULT_DELAY.into()];
    let jitter = if policy.retry_jitter { " with jitter" } else { "" };
    (!are_usual || policy.retry_jitter).then(|| format!("{first}{growth}{jitter}"))
}
