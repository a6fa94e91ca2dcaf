//! One job of the input: its fields, and what is pushed for it.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use prost::Message as _;
use twox_hash::XxHash3_64;

use super::objects::{members, string};
use super::origins::Origin;
use super::task;
use crate::cli::flags::arguments::{duration, positive_duration};
use crate::cli::queues::common::json::since_1970;
use crate::cli::queues::flags::options::time;
use crate::client::{ItemState, is_removed_first};
use crate::model::operation::work::is_topic;
use crate::model::operation::work::limits::{LATEST, MAX_AHEAD, MAX_NAME};
use crate::model::text::beginning;
use crate::net::proto::NewItem;
use crate::server::api::offline::{check_item, scope_of};

/// What `export` and `peek --json` tell of a job's past. A new job has none.
const IGNORED: [&str; 13] = [
    "lease",
    "time_left_ms",
    "worker",
    "waits_for",
    "handler",
    "outdated",
    "first_time_ms",
    "move_time_ms",
    "suspect",
    "dead_letter",
    "saved_version",
    "progress",
    "wait",
];

/// The errors that replicas give to dead jobs that did not fail. An export has no other sign of that.
const UNWANTED: [&str; 3] = ["cancelled", "expired", "outdated by the retry of its job"];

/// A job that a replica would accept.
#[derive(PartialEq, Debug)]
pub(super) struct Entry {
    /// Where it begins in the input, from 1.
    pub(super) line: u64,
    /// A hash of its fields. It leaves out their layout, and what differs between two exports of the same job.
    pub(super) hash: u64,
    pub(super) item: NewItem,
    /// Whether it is dead, or a dead letter.
    pub(super) is_dead: bool,
    /// Whether it is dead because it was cancelled or has expired, or a later job has outdated it.
    pub(super) is_unwanted: bool,
    /// The queue that a dead letter came from.
    source: Option<String>,
    /// Where it was, if it is from an export.
    pub(super) origin: Option<Origin>,
    /// Whether a worker has had it.
    pub(super) has_begun: bool,
    pub(super) has_topic: bool,
    /// Its topic, if it is an event and no edit has given it a task. The task that its publisher named had no effect.
    pub(super) topic: Option<String>,
    /// Whether it is a child or a failure handler: another job has started it.
    pub(super) is_child: bool,
    /// Whether it has a checkpoint, children, a wait or signals, or got those after its backup.
    has_state: bool,
    is_body_lost: bool,
    retry_time: Option<SystemTime>,
    expire_time: Option<SystemTime>,
    remove_time: Option<SystemTime>,
}

/// Why a job is not imported, though its line is right.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Skip {
    KeyTaken,
    Expired,
    NotFailed,
    BodyLost,
    InFlow,
    Event,
}

impl Entry {
    /// Reads an object that `Objects` gave.
    ///
    /// # Errors
    /// Names the field and the cause.
    pub(super) fn read(line: u64, json: &str) -> Result<Self, String> {
        let mut fields = Fields(members(json)?);
        let body = fields.either(("body", body), ("body_base64", base64))?;
        let due_time = fields.either(("due_time_ms", milliseconds), ("due_time", date))?;
        let expire_time = fields.either(("expire_time_ms", milliseconds), ("expire_time", date))?;
        let mut headers = fields.take("headers", headers)?.unwrap_or_default();
        // jq can round a large id, so nothing depends on its last digits.
        let id = fields.take("id", |json| {
            json.parse::<f64>()
                .map_err(|_| "expected a number. For your own ids, use \"key\"".into())
        })?;
        // It tells equal jobs of two queues apart.
        let push_time = fields.take("push_time_ms", milliseconds)?;
        let origin = fields.take("queue", text)?.zip(id).map(|(queue, id)| Origin {
            queue: XxHash3_64::oneshot(queue.as_bytes()),
            id: id as u64,
            pushed: push_time.map(since_1970),
        });
        let attempts = fields.0.remove("attempts");
        let exported_task = fields.take("exported_task", text)?;
        if let Some(name) = fields.take("task", text)? {
            let body = body.as_deref().unwrap_or_default();
            task::apply(name, exported_task.clone(), &mut headers, body)?;
        }
        let topic = fields.take("topic", topic)?.filter(|topic| !topic.is_empty());
        let has_new_task = headers.get("task").is_some_and(|it| Some(it) != exported_task.as_ref());
        let source = fields.take("source", |json| {
            Ok(members(json)?.get("queue").and_then(|queue| text(queue).ok()))
        })?;
        let is_dead = fields.take("state", state)? == Some(ItemState::Dead);
        let last_error = fields.0.remove("last_error").and_then(|json| text(json).ok());
        let length = |length: Duration| length.try_into().ok();
        let mut entry = Self {
            line,
            hash: 0,
            item: NewItem {
                group: fields.take("group", text)?.unwrap_or_default(),
                key: fields.take("key", text)?.unwrap_or_default(),
                key_scope: fields.take("key_scope", scope)?.unwrap_or_default(),
                max_age: fields
                    .take("max_age", |json| positive_duration(&text(json)?))?
                    .and_then(length),
                priority: fields.take("priority", priority)?.unwrap_or_default(),
                replace: fields.take("replace", flag)?.unwrap_or_default(),
                due_time: due_time.map(Into::into),
                delay: fields.take("delay", |json| duration(&text(json)?))?.and_then(length),
                ttl: fields.take("ttl", |json| positive_duration(&text(json)?))?.and_then(length),
                ..NewItem::default()
            },
            is_dead: is_dead || source.is_some(),
            is_unwanted: fields.take("outdated", flag)?.unwrap_or_default()
                || is_dead
                    && last_error.is_some_and(|it| {
                        UNWANTED
                            .iter()
                            .any(|cause| it.split("; last error: ").next() == Some(cause))
                    }),
            source: source.flatten(),
            origin,
            has_begun: attempts.is_some_and(|it| it != "0") || fields.0.contains_key("lease"),
            has_topic: topic.is_some(),
            topic: topic.filter(|_| !has_new_task),
            is_child: fields.take("child", flag)?.unwrap_or_default()
                | fields.0.remove("parent").is_some()
                | fields.0.remove("failure").is_some(),
            has_state: ["children", "checkpoint", "checkpoint_base64", "wait_for", "signals"]
                .map(|name| fields.0.remove(name).is_some())
                .contains(&true)
                | fields.take("saved_since_backup", flag)?.unwrap_or_default(),
            is_body_lost: fields.take("body_lost", flag)?.unwrap_or_default(),
            retry_time: fields.take("retry_time_ms", milliseconds)?,
            expire_time,
            remove_time: fields.take("remove_time_ms", milliseconds)?,
        };
        fields.end()?;
        entry.item.body = body.ok_or("it has neither \"body\" nor \"body_base64\"")?.into();
        // The headers of a message have no fixed order, so they join it later.
        let mut hashed = entry.item.encode_to_vec();
        hashed.extend(serde_json::to_vec(&(id, push_time, &headers)).unwrap_or_default());
        entry.hash = XxHash3_64::oneshot(&hashed);
        entry.item.headers.extend(headers);
        // A job whose task was edited leaves the keys of its old task.
        if has_new_task && exported_task.as_ref() == Some(&entry.item.key_scope) {
            entry.item.key_scope.clear();
        }
        // An event keeps the scope of its topic, even if it is imported without that.
        entry.item.key_scope = scope_of(&entry.item, entry.topic.as_deref());
        entry.check().map(|()| entry)
    }

    fn check(&self) -> Result<(), String> {
        if self.expire_time.is_some() && self.item.ttl.is_some() {
            return Err("it has both an expire time and \"ttl\": give one of them".into());
        }
        if self.remove_time.is_some() && self.item.max_age.is_some() {
            return Err("it has both \"remove_time_ms\" and \"max_age\": give one of them".into());
        }
        let now = SystemTime::now();
        if is_removed_first(&self.item) {
            return Err("it would be removed before it is due: \"max_age\" counts from now, and \"ttl\" from the due time".into());
        }
        check_item(self.to_push(now, now, false).as_ref().unwrap_or(&self.item))
    }

    /// The queue that it came from, if it is a dead letter that was exported from `queue`.
    pub(super) fn source_if_letter_of(&self, queue: &str) -> Option<&str> {
        let was_there = self.origin?.queue == XxHash3_64::oneshot(queue.as_bytes());
        self.source.as_deref().filter(|_| was_there)
    }

    /// Whether it is the dead letter of a queue that shares the `dead_queue` of this one.
    pub(super) fn is_letter_of_another(&self, queue: &str, dead_queue: &str) -> bool {
        self.source_if_letter_of(dead_queue).is_some_and(|source| source != queue)
    }

    /// Whether a push would cut its links or lose its checkpoint.
    pub(super) fn is_in_flow(&self) -> bool {
        self.is_child || self.has_state
    }

    /// Whether it waited for a retry in a group. It cannot go on waiting: the jobs behind it would pass it.
    pub(super) fn loses_delay(&self, now: SystemTime) -> bool {
        !self.item.group.is_empty() && self.retry_time.is_some_and(|time| time > now)
    }

    /// What is pushed `now`, by an import that has `begun` before. A job that it `revives` no longer expires, as after a retry.
    pub(super) fn to_push(
        &self,
        begun: SystemTime,
        now: SystemTime,
        revives: bool,
    ) -> Result<NewItem, Skip> {
        if self.is_body_lost {
            return Err(Skip::BodyLost);
        }
        let mut item = self.item.clone();
        let due = item.due_time.and_then(|time| SystemTime::try_from(time).ok());
        let delay = item.delay.and_then(|delay| Duration::try_from(delay).ok());
        let ttl = item.ttl.and_then(|ttl| Duration::try_from(ttl).ok());
        let expiry = self.expire_time.or_else(|| Some(due? + ttl?)).filter(|_| !revives);
        let due = match item.group.is_empty() {
            true => due.max(self.retry_time.filter(|_| delay.is_none())),
            // Even a past due time delays a job for a moment, in which the next job of its group would pass it.
            false => due.filter(|due| *due > begun),
        };
        item.due_time = due.map(Into::into);
        if let Some(expiry) = expiry {
            let start = due.unwrap_or_else(|| now + delay.unwrap_or_default());
            let ttl = expiry
                .duration_since(start)
                .ok()
                .filter(|ttl| expiry > now && ttl.as_millis() > 0)
                .ok_or(Skip::Expired)?;
            // After `retry --now`, a job can have more time left than a push can give.
            let longest =
                if self.origin.is_some() { Duration::from_millis(MAX_AHEAD) } else { ttl };
            item.ttl = ttl.min(longest).try_into().ok();
        }
        if let Some(time) = self.remove_time.filter(|_| !revives) {
            let left = time.duration_since(now).map_err(|_| Skip::Expired)?;
            let seconds = (left.as_secs() + 1).min(MAX_AHEAD / 1_000);
            item.max_age = Duration::from_secs(seconds).try_into().ok();
            // A kept result looks the same, but has no task.
            if is_removed_first(&item) && item.headers.contains_key("task") {
                return Err(Skip::Expired);
            }
        }
        Ok(item)
    }
}

/// The members that were not read yet.
struct Fields<'a>(BTreeMap<String, &'a str>);

/// Reads a member's JSON, or says what it expected.
type Parse<T> = fn(&str) -> Result<T, String>;

impl Fields<'_> {
    fn take<T>(&mut self, name: &str, parse: Parse<T>) -> Result<Option<T>, String> {
        let Some(json) = self.0.remove(name) else { return Ok(None) };
        parse(json)
            .map(Some)
            .map_err(|why| format!("\"{name}\" is {}: {why}", beginning(json.as_bytes(), 40)))
    }

    fn either<T>(
        &mut self,
        one: (&str, Parse<T>),
        other: (&str, Parse<T>),
    ) -> Result<Option<T>, String> {
        match (self.take(one.0, one.1)?, self.take(other.0, other.1)?) {
            (Some(_), Some(_)) => {
                Err(format!("it has both \"{}\" and \"{}\": give one of them", one.0, other.0))
            }
            (one, other) => Ok(one.or(other)),
        }
    }

    /// A misspelt field must not run a job early, or out of order.
    fn end(self) -> Result<(), String> {
        let Some(name) = self.0.keys().find(|name| !IGNORED.contains(&name.as_str())) else {
            return Ok(());
        };
        let name = beginning(name.as_bytes(), 40);
        Err(format!(
            "a job has no field \"{name}\": see `ftqueue import --help`. Your own data belongs in \"body\""
        ))
    }
}

fn body(json: &str) -> Result<Vec<u8>, String> {
    if json.starts_with('"') { string(json).map(Into::into) } else { Ok(json.into()) }
}

fn base64(json: &str) -> Result<Vec<u8>, String> {
    let mut text = string(json)?;
    // The program `base64` breaks its lines.
    text.retain(|letter| !letter.is_ascii_whitespace());
    BASE64_STANDARD.decode(text).map_err(|_| "expected base64, with padding".into())
}

/// A string, or a number or a truth value as it was written.
fn text(json: &str) -> Result<String, String> {
    if json.starts_with(['"', '{', '[']) { string(json) } else { Ok(json.to_owned()) }
}

fn topic(json: &str) -> Result<String, String> {
    let is_valid = |it: &String| it.is_empty() || is_topic(it) && it.len() <= MAX_NAME;
    Some(text(json)?)
        .filter(is_valid)
        .ok_or_else(|| format!("expected up to {MAX_NAME} bytes without *"))
}

fn scope(json: &str) -> Result<String, String> {
    let why = "expected a name. To share keys between tasks, give them one scope";
    Some(text(json)?).filter(|it| !it.is_empty()).ok_or_else(|| why.into())
}

fn headers(json: &str) -> Result<BTreeMap<String, String>, String> {
    let header =
        |(name, value)| Ok((name, text(value).map_err(|why| format!("{why} in each header"))?));
    members(json)?.into_iter().map(header).collect()
}

fn flag(json: &str) -> Result<bool, String> {
    json.parse().map_err(|_| "expected true or false".into())
}

fn priority(json: &str) -> Result<i32, String> {
    let number = text(json)?.parse::<f64>().ok();
    (-9..=9)
        .find(|it| Some(f64::from(*it)) == number)
        .ok_or_else(|| "expected a whole number from -9 to 9".into())
}

fn state(json: &str) -> Result<ItemState, String> {
    let name = string(json)?;
    ItemState::ALL
        .into_iter()
        .find(|state| state.name() == name)
        .ok_or_else(|| "expected ready, leased, delayed or dead".into())
}

/// jq computes with fractions, and can print exponents.
fn milliseconds(json: &str) -> Result<SystemTime, String> {
    let number = text(json)?.parse::<f64>().ok().filter(|it| (0.0..=LATEST as f64).contains(it));
    match number.ok_or("expected milliseconds since 1970")? as u64 {
        1_000_000_000..10_000_000_000 => {
            Err("expected milliseconds since 1970, but this looks like seconds".into())
        }
        number => Ok(UNIX_EPOCH + Duration::from_millis(number)),
    }
}

fn date(json: &str) -> Result<SystemTime, String> {
    time(&text(json)?)
}
