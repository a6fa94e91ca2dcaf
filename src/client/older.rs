//! A replica ignores fields that it does not know, but refuses such calls. So a request with a new field follows a probe on
//! the same connection: a call of that field's release.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;
use tonic::Code;

use super::link::Link;
use super::{Answered, Ask, Failure, Outcome};
use crate::model::operation::RequestName;
use crate::net::calls::{self, Fields, NEWEST_FIELD, NewField, Version};
use crate::net::proto::{
    Batch, CommitRequest, CommitResponse, GetKeyRequest, MoveItemsByIdRequest, PushRequest,
    PushResponse, SendSignalRequest,
};

/// By rising release. A replica that knows one of these calls objects to its empty request, and executes nothing.
const PROBES: [(Version, &str); 4] = [
    probe::<CommitRequest>(),
    probe::<GetKeyRequest>(),
    probe::<MoveItemsByIdRequest>(),
    probe::<SendSignalRequest>(),
];

const _: () = {
    let (last, _) = PROBES[PROBES.len() - 1];
    assert!(last.0 == NEWEST_FIELD.0 && last.1 == NEWEST_FIELD.1, "a new field needs a probe");
};

const fn probe<C: calls::Call>() -> (Version, &'static str) {
    (C::SINCE, C::PATH)
}

/// Fails unless the replica knows the field. Gives what is left of `timeout`. A connection asks once, because pushes come often.
pub(super) async fn require(
    link: &Link,
    field: NewField,
    timeout: Duration,
) -> Result<Duration, Failure> {
    let begun = Instant::now();
    let needed = PROBES.partition_point(|(since, _)| *since < field.since);
    if link.probes_passed().load(Relaxed) <= needed {
        if let Err(failure) = link.clone().unary(PROBES[needed].1, Vec::new(), timeout).await
            && failure.code != Code::InvalidArgument
        {
            let failure = needing(failure, "field", field.name, field.since);
            return Err(Failure { outcome: Outcome::NotExecuted, ..failure });
        }
        link.probes_passed().fetch_max(needed + 1, Relaxed);
    }
    Ok(timeout.saturating_sub(begun.elapsed()))
}

/// If a replica does not know a method, says what the caller cannot have and what to do.
pub(super) fn needing(mut failure: Failure, kind: &str, name: &str, since: Version) -> Failure {
    if failure.is_unknown_method() {
        failure.message = format!(
            "this replica is too old for the {kind} {name}: upgrade all replicas to {since} or later"
        );
    }
    failure
}

/// A push that travels as a commit if its items have options. Unlike a probe, that also holds behind a proxy.
#[derive(Clone)]
pub(crate) struct Push(pub PushRequest);

impl Ask for Push {
    type Answer = PushResponse;

    fn is_named(&self) -> bool {
        true
    }

    fn wait(&self) -> Duration {
        self.0.wait()
    }

    async fn send(
        &self,
        link: Link,
        name: Option<&RequestName>,
        timeout: Duration,
    ) -> Result<Answered<PushResponse>, Failure> {
        let PushRequest { queue, items, .. } = &self.0;
        let Some(option) = items.iter().filter_map(Fields::newest).max() else {
            return self.0.send(link, name, timeout).await;
        };
        let batch = Batch { queue: queue.clone(), items: items.clone(), ..Batch::default() };
        let commit = CommitRequest { pushes: vec![batch], ..CommitRequest::default() };
        let committed = commit.send(link, name, timeout).await.map_err(|mut failure| {
            // The caller knows the fields of a push.
            if failure.code == Code::InvalidArgument {
                failure.message = failure.message.replace("pushes[0].", "");
            }
            needing(failure, "option", option.name, option.since)
        })?;
        let CommitResponse { ids, sequence, duplicate, .. } = committed.answer;
        Ok(Answered { answer: PushResponse { ids, sequence, duplicate }, sequence, duplicate })
    }
}
