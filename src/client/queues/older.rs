//! A replica of release 0.2.0 ignores fields that it does not know. These keep it from dropping what a caller asked for.
//!
//! It does refuse the method `Commit`. So items with options travel in a commit, and other requests with new fields follow an
//! empty commit on the same connection.

use std::time::Duration;

use prost::Message as _;
use tokio::time::Instant;
use tonic::Code;

use crate::client::link::Link;
use crate::client::{Answered, Ask, Failure, Outcome};
use crate::operation::RequestName;
use crate::proto::{Batch, CommitRequest, CommitResponse, NewItem, PushRequest, PushResponse};

/// Whether an item has more than a body and headers.
pub(super) fn has_options(item: &NewItem) -> bool {
    let NewItem { body: _, text: _, headers: _, group, delay, due_time, priority, key, ttl } = item;
    let has_time = delay.is_some() || due_time.is_some() || ttl.is_some();
    has_time || *priority != 0 || !group.is_empty() || !key.is_empty()
}

/// Tries a push as a commit.
pub(super) async fn push_by_commit(
    push: &PushRequest,
    link: Link,
    name: Option<&RequestName>,
    patience: Duration,
) -> Result<Answered<PushResponse>, Failure> {
    let pushes = vec![Batch { queue: push.queue.clone(), items: push.items.clone() }];
    let commit = CommitRequest { pushes, ..CommitRequest::default() };
    let committed = commit.send(link, name, patience).await.map_err(|mut failure| {
        // The caller knows the fields of a push.
        if failure.code == Code::InvalidArgument {
            failure.message = failure.message.replace("pushes[0].", "");
        }
        explained(failure, "options of items, such as a delay or a key")
    })?;
    let CommitResponse { ids, sequence, duplicate, .. } = committed.answer;
    Ok(Answered { answer: PushResponse { ids, sequence, duplicate }, sequence, duplicate })
}

/// Fails unless the replica is new enough to know `what`. Executes nothing. Gives what is left of `patience`.
pub(super) async fn require(
    link: &Link,
    what: &str,
    patience: Duration,
) -> Result<Duration, Failure> {
    let (begun, empty) = (Instant::now(), CommitRequest::default().encode_to_vec());
    match link.clone().unary("/ftqueue.v1.Queues/Commit", empty, patience).await {
        Err(failure) if failure.code != Code::InvalidArgument => {
            Err(Failure { outcome: Outcome::NotExecuted, ..explained(failure, what) })
        }
        _ => Ok(patience.saturating_sub(begun.elapsed())),
    }
}

/// If a replica does not know a method, says what the caller cannot have and what to do.
pub(super) fn explained(mut failure: Failure, what: &str) -> Failure {
    if failure.is_unknown_method() {
        failure.message =
            format!("this replica is too old for {what}: upgrade all replicas to 0.3.0 or later");
    }
    failure
}
