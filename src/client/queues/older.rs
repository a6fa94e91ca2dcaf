//! A replica of release 0.2.0 ignores fields that it does not know. These keep it from dropping what a caller asked for.
//!
//! It does refuse the method `Commit`. So items with options travel in a commit, and other requests with new fields follow an
//! empty commit on the same connection. Release 0.3.0 ignores `NewItem.replace`, runs and some fields of `SetQueue` in the same
//! way. It takes a batch for a topic for one that lacks its queue.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use prost::Message as _;
use tokio::time::Instant;
use tonic::Code;

use crate::client::link::Link;
use crate::client::{Answered, Ask, Failure, Outcome};
use crate::model::operation::RequestName;
use crate::net::proto::{
    Batch, CommitRequest, CommitResponse, NewItem, Policy, PushRequest, PushResponse, Rate,
    SetQueueRequest,
};

/// What a request has that an earlier release would ignore.
pub(super) enum New {
    /// Something that came with 0.3.0, in words.
    Since0_3(&'static str),
    /// The same for 0.4.0.
    Since0_4(&'static str),
    Rate,
}

/// Whether a policy has `max_age` or `max_idle`. The answer of a replica that knows them has both.
pub(super) fn has_ages(policy: &Policy) -> bool {
    policy.max_age.is_some() || policy.max_idle.is_some()
}

/// What an update has that came with 0.4.0, in words.
pub(super) fn since_0_4(update: &SetQueueRequest) -> Option<&'static str> {
    let has = |test: fn(&Policy) -> bool| update.policy.as_ref().is_some_and(test);
    let parts = [
        (has(has_ages), "max_age and max_idle"),
        (has(|policy| policy.key_window.is_some()), "a key window"),
        (has(|policy| policy.dead_queue.is_some()), "a dead queue"),
        (!update.annotations.is_empty() || !update.remove_annotations.is_empty(), "annotations"),
        (update.must_exist || update.must_be_new, "must_exist and must_be_new"),
    ];
    parts.into_iter().find_map(|(is_given, what)| is_given.then_some(what))
}

/// Whether an item has more than a body and headers.
pub(super) fn has_options(item: &NewItem) -> bool {
    let NewItem {
        body: _,
        text: _,
        headers: _,
        group,
        delay,
        due_time,
        priority,
        key,
        ttl,
        replace,
    } = item;
    let has_time = delay.is_some() || due_time.is_some() || ttl.is_some();
    has_time || *replace || *priority != 0 || !group.is_empty() || !key.is_empty()
}

/// Tries a push as a commit.
pub(super) async fn push_by_commit(
    push: &PushRequest,
    link: Link,
    name: Option<&RequestName>,
    timeout: Duration,
) -> Result<Answered<PushResponse>, Failure> {
    let pushes =
        vec![Batch { queue: push.queue.clone(), items: push.items.clone(), topic: String::new() }];
    let commit = CommitRequest { pushes, ..CommitRequest::default() };
    let committed = commit.send(link, name, timeout).await.map_err(|mut failure| {
        // The caller knows the fields of a push.
        if failure.code == Code::InvalidArgument {
            failure.message = failure.message.replace("pushes[0].", "");
        }
        match push.items.iter().any(|item| item.replace) {
            true => needing(failure, "the option replace", "0.4.0"),
            false => explained(failure, "options of items, such as a delay or a key"),
        }
    })?;
    let CommitResponse { ids, sequence, duplicate, .. } = committed.answer;
    Ok(Answered { answer: PushResponse { ids, sequence, duplicate }, sequence, duplicate })
}

/// Fails unless the replica knows what is new. Executes nothing. Gives what is left of `timeout`.
pub(super) async fn require(link: &Link, new: New, timeout: Duration) -> Result<Duration, Failure> {
    let begun = Instant::now();
    let checked = match new {
        New::Since0_3(what) => require_commit(link, what, timeout).await,
        New::Since0_4(what) => require_get_key(link, what, timeout).await,
        New::Rate => require_rate(link, timeout).await,
    };
    checked.map_err(|failure| Failure { outcome: Outcome::NotExecuted, ..failure })?;
    Ok(timeout.saturating_sub(begun.elapsed()))
}

async fn require_commit(link: &Link, what: &str, timeout: Duration) -> Result<(), Failure> {
    let empty = CommitRequest::default().encode_to_vec();
    match link.clone().unary("/ftqueue.v1.Queues/Commit", empty, timeout).await {
        Err(failure) if failure.code != Code::InvalidArgument => Err(explained(failure, what)),
        _ => Ok(()),
    }
}

/// Every release refuses a queue without a name. One that knows rates also objects to a rate without a period.
async fn require_rate(link: &Link, timeout: Duration) -> Result<(), Failure> {
    let policy = Policy { rate: Some(Rate { count: 1, period: None }), ..Policy::default() };
    let invalid = SetQueueRequest { policy: Some(policy), ..Default::default() }.encode_to_vec();
    match link.clone().unary("/ftqueue.v1.Queues/SetQueue", invalid, timeout).await {
        Err(failure) if failure.code != Code::InvalidArgument => Err(failure),
        Err(failure) if !failure.message.contains("policy.rate") => Err(Failure {
            code: Code::Unimplemented,
            reason: "METHOD_UNKNOWN".to_owned(),
            message: "this replica is too old for a rate with this period: upgrade all replicas to 0.4.0 or later"
                .to_owned(),
            ..failure
        }),
        _ => Ok(()),
    }
}

/// A replica that knows `GetKey` objects to its empty request. A connection asks once, because pushes come often.
async fn require_get_key(link: &Link, what: &str, timeout: Duration) -> Result<(), Failure> {
    if !link.is_0_4().load(Relaxed) {
        match link.clone().unary("/ftqueue.v1.Queues/GetKey", Vec::new(), timeout).await {
            Err(failure) if failure.code != Code::InvalidArgument => {
                return Err(needing(failure, what, "0.4.0"));
            }
            _ => link.is_0_4().store(true, Relaxed),
        }
    }
    Ok(())
}

/// If a replica does not know a method, says what the caller cannot have and what to do.
pub(super) fn explained(failure: Failure, what: &str) -> Failure {
    needing(failure, what, "0.3.0")
}

/// The same for what came with another release.
pub(super) fn needing(mut failure: Failure, what: &str, release: &str) -> Failure {
    if failure.is_unknown_method() {
        failure.message = format!(
            "this replica is too old for {what}: upgrade all replicas to {release} or later"
        );
    }
    failure
}
