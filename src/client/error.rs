//! Why a call failed, as the users of the library see it.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::net::SocketAddr;

use super::{Endpoint, Failure, Location, Outcome, code_name};
use crate::model::operation::RequestName;
use crate::model::text::shown;

/// A call that failed: all its tries did, or one of them in a way that no other try would change.
///
/// Decide by [`code`](Self::code), [`reason`](Self::reason) and [`outcome`](Self::outcome); the message is for people.
#[derive(Clone, Debug)]
pub struct CallError {
    /// Boxed, so that results stay small: answers are small, and far more frequent than errors.
    parts: Box<Parts>,
}

#[derive(Clone, Debug)]
struct Parts {
    failure: Failure,
    location: Location,
    request: Option<RequestName>,
}

impl CallError {
    pub(super) fn new(failure: Failure, location: Location, request: Option<RequestName>) -> Self {
        Self { parts: Box::new(Parts { failure, location, request }) }
    }

    /// The gRPC code's name, such as `NOT_FOUND` or `UNAVAILABLE`.
    pub fn code(&self) -> &'static str {
        code_name(self.parts.failure.code)
    }

    /// The stable reason: one of docs/reference/errors.md, such as `QUEUE_NOT_FOUND`, or one of the client's own:
    /// `NOT_CONNECTED` (no replica took the call), `CONNECTION_LOST`, `NO_ANSWER` (in time), `NOT_SENT` (the limit of
    /// calls in flight was reached until the timeout), `BAD_ANSWER` (which makes no sense).
    pub fn reason(&self) -> &str {
        &self.parts.failure.reason
    }

    /// What is known of the operation, over all tries. [`Outcome::NotExecuted`] only if none of them can have been executed.
    pub fn outcome(&self) -> Outcome {
        self.parts.failure.outcome
    }

    /// Whether the same call may succeed later, as after an outage.
    pub fn is_temporary(&self) -> bool {
        self.parts.failure.allows_retry()
    }

    /// Whether a worker that has been accepted waits for this to pass. A refusal then means that a callers file has changed,
    /// and giving up would repeat finished jobs. A replica that lacks a call has yet to be upgraded.
    pub(super) fn is_outage(&self) -> bool {
        let failure = &self.parts.failure;
        self.is_temporary() || failure.is_denial() || failure.is_unknown_method()
    }

    /// All that is known.
    pub(crate) fn failure(&self) -> &Failure {
        &self.parts.failure
    }

    /// Which replica the failure is from.
    pub(crate) fn location(&self) -> &Location {
        &self.parts.location
    }

    /// The replica that said so, or that was tried last: the endpoint as the client was given it.
    pub fn endpoint(&self) -> &Endpoint {
        &self.parts.location.endpoint
    }

    /// Which of the endpoint's addresses that replica has; none if the endpoint has no other.
    pub fn address(&self) -> Option<SocketAddr> {
        self.parts.location.address
    }

    /// What went wrong, for people.
    pub fn message(&self) -> &str {
        &self.parts.failure.message
    }

    /// The replica's details by name, as docs/reference/errors.md has them.
    pub fn metadata(&self) -> &BTreeMap<String, String> {
        &self.parts.failure.metadata
    }

    /// The name under which the operation was tried: [`Client::named`](super::Client::named) tries it again. Reads have
    /// none, and neither do calls that were never sent.
    pub fn request(&self) -> Option<&RequestName> {
        self.parts.request.as_ref()
    }
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (message, reason, location) = (self.message(), self.reason(), &self.parts.location);
        write!(f, "{message} ({reason}, {location}; ")?;
        match (self.outcome(), self.request()) {
            (Outcome::Executed { sequence }, _) => write!(f, "executed as {sequence})"),
            (Outcome::NotExecuted, _) => f.write_str("not executed)"),
            (Outcome::Unknown, None) => f.write_str("outcome unknown)"),
            (Outcome::Unknown, Some(RequestName { client, number })) => {
                write!(f, "outcome unknown, request {number} of {})", shown(&**client))
            }
        }
    }
}

impl Error for CallError {}
