//! A call of `Queues` as a line: the request and the response as protobuf writes them in JSON.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::json::{Number, PREFIX, Signed, Span};
use super::{Asked, Back, Body, Call, Item, ListedQueue, Told};
use crate::cli::history::record::tries_of;
use crate::cli::history::{Outcome, Tries};
use crate::model::operation::Name;

/// One line.
#[derive(Deserialize)]
pub(in crate::cli::history) struct JsonLine<'a> {
    client: u64,
    #[serde(borrow)]
    op: Cow<'a, str>,
    #[serde(default, borrow)]
    arguments: Request<'a>,
    invoked_ns: u64,
    returned_ns: Option<u64>,
    #[serde(borrow)]
    result: Option<Response<'a>>,
    #[serde(borrow)]
    error: Option<Refusal<'a>>,
    sequence: Option<u64>,
    #[serde(default)]
    duplicate: bool,
    tries: Option<u64>,
}

/// Which call it is.
#[derive(Deserialize)]
struct Op<'a> {
    #[serde(borrow)]
    op: Cow<'a, str>,
}

/// The fields of all requests that the check looks at.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Request<'a> {
    #[serde(borrow)]
    queue: Option<Cow<'a, str>>,
    #[serde(borrow)]
    queues: Vec<Cow<'a, str>>,
    items: Vec<NewItem>,
    leases: Vec<Number>,
    ids: Vec<Number>,
    #[serde(alias = "maxItems")]
    max_items: Option<Number>,
    #[serde(alias = "leaseDuration")]
    lease_duration: Option<Span>,
    wait: Option<Span>,
    delay: Option<Span>,
    untried: bool,
    dead: bool,
    paused: Option<bool>,
    state: Option<serde_json::Value>,
    #[serde(alias = "pageToken", borrow)]
    page_token: Cow<'a, str>,
    acks: Vec<Number>,
    pushes: Vec<Target>,
    schedule: Option<Target>,
    subscription: Option<Target>,
    policy: Policy,
    key: Option<IgnoredAny>,
    #[serde(alias = "mustExist")]
    must_exist: bool,
    #[serde(alias = "toQueue")]
    to_queue: String,
    #[serde(alias = "onFailure")]
    on_failure: BTreeMap<String, bool>,
}

/// A batch of a commit, a schedule or a subscription. A batch for a topic has no queue.
#[derive(Deserialize)]
struct Target {
    #[serde(default)]
    queue: String,
}

fn queues_of<'a>(targets: impl IntoIterator<Item = &'a Target>) -> Vec<Name> {
    let named = targets.into_iter().filter(|it| !it.queue.is_empty());
    named.map(|it| Name::from(&*it.queue)).collect()
}

/// The parts of a policy that change what becomes of plain items.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Policy {
    #[serde(alias = "maxLeased")]
    max_leased: Option<Number>,
    #[serde(alias = "maxPerHour")]
    max_per_hour: Option<Number>,
    #[serde(alias = "keepDead")]
    keep_dead: Option<Span>,
    #[serde(alias = "maxAge")]
    max_age: Option<Span>,
    #[serde(alias = "maxIdle")]
    max_idle: Option<Span>,
    rate: Option<Rate>,
    #[serde(alias = "deadQueue")]
    dead_queue: String,
}

#[derive(Deserialize)]
struct Rate {
    count: Option<Number>,
}

impl Policy {
    fn has_limits(&self) -> bool {
        let rate = self.rate.as_ref().and_then(|rate| rate.count);
        [self.max_leased, self.max_per_hour, rate].iter().flatten().any(|limit| limit.0 > 0)
            || [self.keep_dead, self.max_age, self.max_idle].iter().flatten().any(|span| span.0 > 0)
            || !self.dead_queue.is_empty()
    }
}

#[derive(Deserialize)]
struct NewItem {
    body: Option<Body>,
    #[serde(flatten)]
    options: Options,
}

/// The options of an item, in a request or a response.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Options {
    group: String,
    key: String,
    topic: String,
    priority: Option<Signed>,
    delay: Option<IgnoredAny>,
    ttl: Option<IgnoredAny>,
    #[serde(alias = "dueTime")]
    due_time: Option<IgnoredAny>,
    #[serde(alias = "expireTime")]
    expire_time: Option<IgnoredAny>,
    /// No push of its queue has brought an item with one of these two.
    source: Option<IgnoredAny>,
    #[serde(alias = "moveTime")]
    move_time: Option<IgnoredAny>,
}

impl Options {
    fn are_set(&self) -> bool {
        !self.group.is_empty()
            || !self.key.is_empty()
            || !self.topic.is_empty()
            || self.priority.as_ref().is_some_and(|priority| priority.0 != 0)
            || [self.delay, self.ttl, self.due_time, self.expire_time].iter().any(Option::is_some)
            || self.source.or(self.move_time).is_some()
    }
}

/// The same of all responses.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Response<'a> {
    ids: Vec<Number>,
    #[serde(borrow)]
    items: Vec<ItemRecord<'a>>,
    lost: Vec<Number>,
    #[serde(borrow)]
    queue: Option<QueueRecord<'a>>,
    #[serde(borrow)]
    queues: Vec<QueueRecord<'a>>,
    #[serde(alias = "nextPageToken", borrow)]
    next_page_token: Cow<'a, str>,
    #[serde(alias = "acksDone")]
    acks_done: bool,
    subscriptions: Vec<Target>,
    removed: Option<Removed>,
    retried: Number,
    sequence: Option<Number>,
    duplicate: bool,
}

/// `RemoveItems` says how many, and `Unsubscribe` whether.
#[derive(Deserialize, Clone, Copy)]
#[serde(untagged)]
enum Removed {
    Count(Number),
    Whether(bool),
}

impl Removed {
    fn count(self) -> u64 {
        match self {
            Self::Count(count) => count.0,
            Self::Whether(is_removed) => is_removed.into(),
        }
    }
}

#[derive(Deserialize)]
struct ItemRecord<'a> {
    #[serde(borrow)]
    queue: Cow<'a, str>,
    id: Number,
    #[serde(default)]
    lease: Number,
    #[serde(default)]
    attempts: Number,
    #[serde(default, alias = "timeLeft")]
    time_left: Span,
    body: Option<Body>,
    #[serde(flatten)]
    options: Options,
}

#[derive(Deserialize)]
struct QueueRecord<'a> {
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(alias = "queueId")]
    queue_id: Option<Signed>,
    #[serde(default)]
    paused: bool,
    #[serde(default)]
    ready: Number,
    #[serde(default)]
    leased: Number,
    #[serde(default)]
    delayed: Number,
    #[serde(default)]
    dead: Number,
    #[serde(default)]
    policy: Policy,
}

/// Why there is no answer.
#[derive(Deserialize)]
struct Refusal<'a> {
    #[serde(default, borrow)]
    reason: Cow<'a, str>,
    #[serde(borrow)]
    outcome: Cow<'a, str>,
}

fn numbers(numbers: &[Number]) -> Vec<u64> {
    numbers.iter().map(|number| number.0).collect()
}

impl<'a> JsonLine<'a> {
    /// Reads a line; none if it is no call of `Queues`.
    pub(in crate::cli::history) fn read(text: &'a str) -> Option<Result<Self, String>> {
        // Most lines of most files are others, so they are not parsed twice.
        if !text.contains(PREFIX) {
            return None;
        }
        let Op { op } = serde_json::from_str(text).ok()?;
        let line = || serde_json::from_str(text).map_err(|error| error.to_string());
        op.starts_with(PREFIX).then(line)
    }

    /// The key that identifies the call. Another line of the same call has the same key.
    pub(in crate::cli::history) fn key(&self) -> (u64, u64) {
        (self.client, self.invoked_ns)
    }

    /// Whether it says only that a call began.
    pub(in crate::cli::history) fn begins(&self) -> bool {
        self.result.is_none() && self.error.is_none()
    }

    /// The call.
    ///
    /// # Errors
    /// What is wrong with it.
    pub(in crate::cli::history) fn call(&self) -> Result<Call, String> {
        let action = self.asked()?;
        let told = self.result.as_ref();
        let outcome = match (told, &self.error) {
            (None, None) => Outcome::Unknown,
            (Some(result), None) => {
                Outcome::Executed { sequence: self.sequence()?, result: told_of(&action, result)? }
            }
            (None, Some(error)) => match (&*error.outcome, &*error.reason) {
                ("not_executed", _) => Outcome::NotExecuted,
                ("unknown", _) => Outcome::Unknown,
                ("executed", reason) => {
                    let result = match reason {
                        "QUEUE_NOT_FOUND" if self.arguments.must_exist => Told::Refused,
                        "QUEUE_NOT_FOUND" => Told::NoQueue,
                        "QUEUES_FULL" | "ITEMS_FULL" | "REQUEST_REUSED" | "QUEUE_AT_LIMIT"
                        | "SCHEDULES_FULL" | "SUBSCRIPTIONS_FULL" | "TOO_MANY_COPIES"
                        | "LEASE_LOST" | "ITEM_NOT_FOUND" | "QUEUE_EXISTS" | "ANNOTATIONS_FULL"
                        | "KEY_AMBIGUOUS" | "JOB_DEAD" | "SIGNALS_FULL" => Told::Refused,
                        _ => {
                            return Err(format!(
                                "{} is not executed with reason {reason:?}",
                                self.op
                            ));
                        }
                    };
                    Outcome::Executed { sequence: self.sequence()?, result }
                }
                (outcome, _) => return Err(format!("no outcome {outcome:?}")),
            },
            (Some(_), Some(_)) => return Err("a call has either a result or an error".to_owned()),
        };
        let duplicate = self.duplicate || told.is_some_and(|told| told.duplicate);
        let times = (self.invoked_ns, self.returned_ns);
        let count = self.tries.unwrap_or(Tries::ONE.count);
        let tries = tries_of(times, count, duplicate, &outcome)?;
        Ok(Call { action, invoked: times.0, returned: times.1, outcome, tries })
    }

    fn sequence(&self) -> Result<u64, String> {
        let told = self.result.as_ref().and_then(|told| told.sequence);
        let sequence = self.sequence.or_else(|| told.map(|number| number.0));
        let sequence = sequence.filter(|sequence| *sequence > 0);
        sequence.ok_or_else(|| "a call that was executed has a sequence, from 1".to_owned())
    }

    fn asked(&self) -> Result<Asked, String> {
        let request = &self.arguments;
        let queue = || {
            let queue = request.queue.as_deref().map(Name::from);
            queue.ok_or_else(|| format!("{} names a queue", self.op))
        };
        let (leases, ids) = (numbers(&request.leases), numbers(&request.ids));
        let delay = request.delay.unwrap_or_default().0;
        let other = |queues| Asked::Other { queues, acks: numbers(&request.acks) };
        let with_target = |to: &str| -> Result<_, String> {
            let to = (!to.is_empty()).then(|| Name::from(to));
            Ok(other([queue()?].into_iter().chain(to).collect()))
        };
        let targets = request.pushes.iter().chain(&request.schedule).chain(&request.subscription);
        Ok(match self.op.strip_prefix(PREFIX).unwrap_or_default() {
            "Commit" | "SetSchedule" | "Subscribe" => other(queues_of(targets)),
            // The queues that get published items are known by their subscriptions, or by the topics of their items.
            "GetItem" | "GetQueue" | "ListSchedules" | "Publish" => other(Vec::new()),
            "ListSubscriptions" => {
                other(queues_of(self.result.iter().flat_map(|it| &it.subscriptions)))
            }
            "DeleteSchedule" | "Unsubscribe" | "SendSignal" | "ChangeFlow" => other(vec![queue()?]),
            "Push" if request.items.iter().any(|it| it.options.are_set()) => other(vec![queue()?]),
            "SetQueue"
                if request.policy.has_limits() || request.on_failure.values().any(|it| *it) =>
            {
                with_target(&request.policy.dead_queue)?
            }
            "MoveItems" | "MoveItemsById" => with_target(&request.to_queue)?,
            "Ack" | "Renew" | "Release" if !ids.is_empty() => other(vec![queue()?]),
            "RemoveItems" if request.key.is_some() => other(vec![queue()?]),
            "Push" => {
                let items = request.items.iter().map(|item| item.body.unwrap_or(Body::Unknown));
                Asked::Push { queue: queue()?, items: items.collect() }
            }
            "Receive" => Asked::Receive {
                queues: request.queues.iter().map(|queue| Name::from(&**queue)).collect(),
                most: request.max_items.map_or(1, |most| most.0.max(1) as usize),
                waits: request.wait.is_none_or(|wait| wait.0 > 0),
                acks: numbers(&request.acks),
            },
            "Ack" => Asked::Ack { leases },
            "Renew" => Asked::Renew { leases, lasts: request.lease_duration.map(|span| span.0) },
            "Release" => {
                let back = match (request.dead, request.untried) {
                    (true, _) => Back::Dead,
                    (false, true) => Back::Untried(delay),
                    (false, false) => Back::Failed(delay),
                };
                Asked::Release { leases, back }
            }
            "SetQueue" => Asked::Set { queue: queue()?, pauses: request.paused.is_some() },
            "ListQueues" => Asked::ListQueues,
            "DeleteQueue" => Asked::Delete { queue: queue()? },
            "ListItems" => Asked::ListItems {
                queue: queue()?,
                all: request.state.as_ref().is_none_or(is_any_state),
                first: request.page_token.is_empty(),
            },
            "RemoveItems" => Asked::Remove { queue: queue()?, ids },
            "RetryItems" => Asked::Retry { queue: queue()?, ids },
            _ => return Err(format!("no operation {:?}", self.op)),
        })
    }
}

/// An enum's value is its name or its number.
fn is_any_state(state: &serde_json::Value) -> bool {
    *state == 0 || state == "STATE_UNSPECIFIED"
}

fn told_of(asked: &Asked, response: &Response<'_>) -> Result<Told, String> {
    let items = || response.items.iter().map(item).collect::<Vec<_>>();
    Ok(match asked {
        Asked::Push { items, .. } if items.len() != response.ids.len() => {
            let (ids, items) = (response.ids.len(), items.len());
            return Err(format!("a Push of {items} items is answered with {ids} ids"));
        }
        Asked::Push { .. } => Told::Pushed(numbers(&response.ids)),
        Asked::Receive { .. } if response.items.iter().any(|item| item.lease.0 == 0) => {
            return Err("a Receive is answered with items that have a lease".to_owned());
        }
        Asked::Receive { .. } if response.acks_done => {
            Told::Exchanged(numbers(&response.lost), items())
        }
        Asked::Receive { .. } => Told::Handed(items()),
        Asked::Other { .. } => Told::Done,
        Asked::Ack { .. } | Asked::Renew { .. } | Asked::Release { .. } => {
            Told::Lost(numbers(&response.lost))
        }
        Asked::Set { .. } => {
            let queue = response.queue.as_ref().ok_or("SetQueue is answered with the queue")?;
            Told::Queues(vec![queue_of(queue)])
        }
        Asked::ListQueues => Told::Queues(response.queues.iter().map(queue_of).collect()),
        Asked::Delete { .. } => Told::Deleted,
        Asked::ListItems { .. } => Told::Page(items(), response.next_page_token.is_empty()),
        Asked::Remove { .. } => Told::Changed(response.removed.map_or(0, Removed::count)),
        Asked::Retry { .. } => Told::Changed(response.retried.0),
    })
}

fn item(record: &ItemRecord<'_>) -> Item {
    Item {
        queue: Name::from(&*record.queue),
        id: record.id.0,
        lease: record.lease.0,
        attempts: record.attempts.0,
        lasts: record.time_left.0,
        body: record.body.unwrap_or(Body::Unknown),
        has_options: record.options.are_set(),
    }
}

fn queue_of(record: &QueueRecord<'_>) -> ListedQueue {
    ListedQueue {
        name: Name::from(&*record.name),
        id: record.queue_id.map(|id| id.0),
        paused: record.paused,
        counts: [record.ready, record.leased, record.delayed, record.dead].map(|count| count.0),
        has_limits: record.policy.has_limits(),
    }
}
