//! Why a call failed, and what became of the operation.

use std::collections::BTreeMap;
use std::error::Error;

use tonic::Code;

use crate::model::operation::IntegerOp;

/// What is known of an operation whose call failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It was executed at this position in the order of all operations, and changed nothing.
    Executed {
        /// The position, from 1.
        sequence: u64,
    },
    /// It was not executed and never will be.
    NotExecuted,
    /// It may have been executed, or may be later.
    Unknown,
}

impl Outcome {
    /// The word for machines: `executed`, `not_executed` or `unknown`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Executed { .. } => "executed",
            Self::NotExecuted => "not_executed",
            Self::Unknown => "unknown",
        }
    }
}

/// Where a failure was detected. If several tries fail, the variant that is listed first is reported.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum FailureCause {
    /// The replica.
    Replica,
    /// The client: no answer came in time.
    NoAnswer,
    /// The client: the connection was lost while the call was in flight.
    ConnectionLost,
    /// The client: there was no connection to send the call on, or the peer rejected the call without processing it.
    NotConnected,
    /// The client: the timeout passed, or the caller gave up, before it was the call's turn to be sent.
    NotSent,
    /// The client: the caller gave up.
    Interrupted,
}

/// A call that failed.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    /// Where the failure was detected.
    pub cause: FailureCause,
    /// The gRPC code.
    pub code: Code,
    /// The stable reason: the replica's, or `NOT_CONNECTED`, `CONNECTION_LOST`, `NO_ANSWER`, `NOT_SENT`, `INTERRUPTED`,
    /// `BAD_ANSWER` from the client; the code's name if the replica gave none.
    pub reason: String,
    /// For people.
    pub message: String,
    /// The replica's details.
    pub metadata: BTreeMap<String, String>,
    /// What became of the operation.
    pub outcome: Outcome,
    /// Whether no connection can be made until somebody corrects a token, a certificate, a TLS setting or a proxy.
    pub is_misconfigured: bool,
    /// Whether at most half of the replicas have refused the caller, and the others were unavailable.
    pub is_in_doubt: bool,
}

impl Failure {
    /// No connection could be made, for the reason in `message`; nothing was sent.
    pub(crate) fn not_connected(message: String) -> Self {
        Self::of_this_side(FailureCause::NotConnected, Code::Unavailable, "NOT_CONNECTED", message)
    }

    /// The same, because of a token, a certificate, a TLS setting or a proxy.
    pub(super) fn misconfigured(message: String) -> Self {
        Self { is_misconfigured: true, ..Self::not_connected(message) }
    }

    /// The call was sent, and no replica's response came back.
    pub(super) fn lost(message: String) -> Self {
        Self::of_this_side(
            FailureCause::ConnectionLost,
            Code::Unavailable,
            "CONNECTION_LOST",
            message,
        )
    }

    /// The time was up before there was a connection.
    pub(super) fn not_connected_in_time() -> Self {
        Self::not_connected("no connection in time".to_owned())
    }

    /// The time was up before the call could be sent.
    pub(crate) fn not_sent() -> Self {
        let message = "the timeout passed before the call could be sent".to_owned();
        Self::of_this_side(FailureCause::NotSent, Code::DeadlineExceeded, "NOT_SENT", message)
    }

    /// No answer came in time.
    pub(crate) fn no_answer() -> Self {
        let message = "no answer came in time".to_owned();
        Self::of_this_side(FailureCause::NoAnswer, Code::DeadlineExceeded, "NO_ANSWER", message)
    }

    /// The caller gave up; a try may have been `sent`.
    pub(crate) fn interrupted(sent: bool) -> Self {
        let cause = if sent { FailureCause::Interrupted } else { FailureCause::NotSent };
        let message = "interrupted before an answer came".to_owned();
        Self::of_this_side(cause, Code::Cancelled, "INTERRUPTED", message)
    }

    /// The request was not sent, because it is a mistake.
    pub(super) fn invalid(message: &str) -> Self {
        Self::of_this_side(
            FailureCause::NotSent,
            Code::InvalidArgument,
            "FIELD_OUT_OF_RANGE",
            message.to_owned(),
        )
    }

    /// The job that was read at this position belongs to another task.
    pub(super) fn of_other_task(task: &str, sequence: u64) -> Self {
        let message = format!("no job of the task '{task}' has this id");
        let failure =
            Self::of_this_side(FailureCause::Replica, Code::NotFound, "ITEM_NOT_FOUND", message);
        Self { outcome: Outcome::Executed { sequence }, ..failure }
    }

    /// The replica's answer makes no sense.
    pub(crate) fn bad_answer(message: &str) -> Self {
        Self::of_this_side(FailureCause::Replica, Code::Internal, "BAD_ANSWER", message.to_owned())
    }

    fn of_this_side(cause: FailureCause, code: Code, reason: &str, message: String) -> Self {
        let outcome = match cause {
            FailureCause::NotConnected | FailureCause::NotSent => Outcome::NotExecuted,
            _ => Outcome::Unknown,
        };
        Self {
            cause,
            code,
            reason: reason.to_owned(),
            message,
            metadata: BTreeMap::new(),
            outcome,
            is_misconfigured: false,
            is_in_doubt: false,
        }
    }

    /// Whether another try may succeed, at another replica or here a little later. A retry is safe: a request that changes
    /// state has a name, and is executed only once under it.
    pub(crate) fn allows_retry(&self) -> bool {
        match self.code {
            _ if matches!(self.outcome, Outcome::Executed { .. }) || self.is_forgotten() => false,
            // The client never cancels a call. So the peer's timer, or a proxy, ended it unanswered.
            Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled => true,
            // These affect one replica, and are temporary. QUEUES_FULL and ITEMS_FULL affect all replicas. So do full disks,
            // if the refusal names the replicas that have them.
            Code::ResourceExhausted if self.metadata.contains_key("replicas") => false,
            Code::ResourceExhausted => {
                matches!(self.reason.as_str(), "OVERLOADED" | "STORAGE_FULL")
            }
            _ => false,
        }
    }

    /// Whether this replica does not know the method. Another one may, during an upgrade.
    pub(crate) fn is_unknown_method(&self) -> bool {
        self.code == Code::Unimplemented
    }

    /// Whether this replica refuses the caller. Each has its own callers file, so another one may not.
    pub(crate) fn is_denial(&self) -> bool {
        matches!(self.code, Code::Unauthenticated | Code::PermissionDenied)
    }

    /// Whether the replicas do not know any more whether a request of this name was executed.
    pub(crate) fn is_forgotten(&self) -> bool {
        self.cause == FailureCause::Replica && self.reason == REQUEST_FORGOTTEN
    }

    /// Adjusts the failure for an earlier try that may have been executed: `NotExecuted` for this try says nothing about
    /// that one. Invalid arguments are the exception. An invalid request is invalid at every try, and a name that stands for
    /// another operation never stands for this one. But a request can be too large for only one of several proxies.
    pub(crate) fn after_unknown(mut self) -> Self {
        let is_invalid = self.code == Code::InvalidArgument && self.reason != TOO_LARGE;
        if self.outcome == Outcome::NotExecuted && !is_invalid {
            self.outcome = Outcome::Unknown;
            if let Some(said) = self.metadata.get_mut("outcome") {
                Outcome::Unknown.name().clone_into(said);
            }
        }
        self
    }
}

/// The reason of a refusal: the replicas no longer remember the request's number.
pub(super) const REQUEST_FORGOTTEN: &str = "REQUEST_FORGOTTEN";
/// The reason of a request that a replica or a proxy refuses for its length.
pub(super) const TOO_LARGE: &str = "REQUEST_TOO_LARGE";

/// Whether executing the action twice differs from executing it once.
pub(crate) fn changes_state(action: IntegerOp) -> bool {
    match action {
        IntegerOp::Create { .. }
        | IntegerOp::Destroy { .. }
        | IntegerOp::Push { .. }
        | IntegerOp::Pop { .. } => true,
        IntegerOp::Id { .. } | IntegerOp::Top { .. } | IntegerOp::Size { .. } => false,
    }
}

/// The message at the end of the chain of sources: what the operating system said, without its number.
pub(super) fn deepest(error: &(dyn Error + 'static)) -> String {
    let mut message = chain(error).last().map_or_else(String::new, ToString::to_string);
    if let Some(number) = message.find(" (os error ") {
        message.truncate(number);
    }
    message
}

/// An error and its sources.
pub(super) fn chain<'a>(
    error: &'a (dyn Error + 'static),
) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}

/// A code's name as gRPC spells it.
pub(crate) fn code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "CANCELLED",
        Code::Unknown => "UNKNOWN",
        Code::InvalidArgument => "INVALID_ARGUMENT",
        Code::DeadlineExceeded => "DEADLINE_EXCEEDED",
        Code::NotFound => "NOT_FOUND",
        Code::AlreadyExists => "ALREADY_EXISTS",
        Code::PermissionDenied => "PERMISSION_DENIED",
        Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
        Code::FailedPrecondition => "FAILED_PRECONDITION",
        Code::Aborted => "ABORTED",
        Code::OutOfRange => "OUT_OF_RANGE",
        Code::Unimplemented => "UNIMPLEMENTED",
        Code::Internal => "INTERNAL",
        Code::Unavailable => "UNAVAILABLE",
        Code::DataLoss => "DATA_LOSS",
        Code::Unauthenticated => "UNAUTHENTICATED",
    }
}

#[cfg(test)]
mod tests {
    use tonic::Status;
    use tonic_types::{ErrorDetails, StatusExt as _};

    use super::*;

    fn refusal(code: Code, reason: &str, metadata: &[(&str, &str)]) -> Failure {
        let metadata = metadata.iter().map(|&(key, value)| (key.to_owned(), value.to_owned()));
        let metadata = metadata.collect::<std::collections::HashMap<_, _>>();
        let details = ErrorDetails::with_error_info(reason, "ftqueue.v1", metadata);
        Failure::from_status(&Status::with_error_details(code, "why", details))
    }

    #[test]
    fn the_outcome_that_the_replica_reports_counts() {
        let failure =
            refusal(Code::NotFound, "QUEUE_NOT_FOUND", &[("sequence", "12"), ("queue_id", "3")]);
        assert_eq!(failure.cause, FailureCause::Replica);
        assert_eq!(failure.reason, "QUEUE_NOT_FOUND");
        assert_eq!(failure.metadata["queue_id"], "3");
        assert_eq!(failure.outcome, Outcome::Executed { sequence: 12 });
        let outcome_of = |word| refusal(Code::Unavailable, "NO_VIEW", &[("outcome", word)]).outcome;
        assert_eq!(outcome_of("not_executed"), Outcome::NotExecuted);
        assert_eq!(outcome_of("unknown"), Outcome::Unknown);
        assert_eq!(outcome_of("something new"), Outcome::Unknown);
    }

    #[test]
    fn without_it_only_promised_codes_are_known_not_to_be_executed() {
        assert_eq!(refusal(Code::InvalidArgument, "X", &[]).outcome, Outcome::NotExecuted);
        assert_eq!(
            refusal(Code::ResourceExhausted, "OVERLOADED", &[]).outcome,
            Outcome::NotExecuted
        );
        assert_eq!(refusal(Code::ResourceExhausted, "ITEMS_FULL", &[]).outcome, Outcome::Unknown);
        for code in [Code::Unavailable, Code::Cancelled, Code::Internal, Code::Unknown] {
            let failure = Failure::from_status(&Status::new(code, ""));
            assert_eq!(failure.outcome, Outcome::Unknown);
            assert_eq!(failure.reason, code_name(code));
        }
    }

    #[test]
    fn what_passes_is_tried_again_and_a_verdict_is_not() {
        let passes = [
            refusal(Code::Unavailable, "NO_VIEW", &[("outcome", "unknown")]),
            refusal(Code::Unavailable, "NO_VIEW", &[("outcome", "not_executed")]),
            refusal(Code::DeadlineExceeded, "DEADLINE_EXCEEDED", &[("outcome", "unknown")]),
            refusal(Code::ResourceExhausted, "OVERLOADED", &[("outcome", "not_executed")]),
            refusal(Code::ResourceExhausted, "STORAGE_FULL", &[("outcome", "not_executed")]),
            Failure::from_status(&Status::cancelled("Timeout expired")),
            Failure::no_answer(),
            Failure::not_connected(String::new()),
        ];
        let verdicts = [
            refusal(Code::NotFound, "QUEUE_NOT_FOUND", &[("sequence", "1")]),
            refusal(Code::ResourceExhausted, "QUEUES_FULL", &[("sequence", "1")]),
            refusal(Code::ResourceExhausted, "ITEMS_FULL", &[("sequence", "1")]),
            refusal(Code::InvalidArgument, "REQUEST_REUSED", &[("outcome", "not_executed")]),
            refusal(Code::Unimplemented, "METHOD_UNKNOWN", &[("outcome", "not_executed")]),
            refusal(Code::Unavailable, REQUEST_FORGOTTEN, &[("outcome", "unknown")]),
            Failure::bad_answer("?"),
        ];
        assert!(passes.iter().all(Failure::allows_retry), "{passes:?}");
        assert!(!verdicts.iter().any(Failure::allows_retry), "{verdicts:?}");
    }

    #[test]
    fn a_forgotten_request_is_unknown_whatever_the_refusals_sequence() {
        let details = [("sequence", "9"), ("outcome", "not_executed")];
        let forgotten = refusal(Code::FailedPrecondition, REQUEST_FORGOTTEN, &details);
        assert!(forgotten.is_forgotten());
        assert_eq!(forgotten.outcome, Outcome::Unknown);
    }

    #[test]
    fn a_try_that_was_not_executed_says_nothing_of_the_one_before() {
        let not_executed = [("outcome", "not_executed")];
        let refused = refusal(Code::Unavailable, "NO_VIEW", &not_executed).after_unknown();
        assert_eq!(refused.outcome, Outcome::Unknown);
        assert_eq!(refused.metadata["outcome"], "unknown");
        let unreached = Failure::not_connected(String::new()).after_unknown();
        assert_eq!(unreached.outcome, Outcome::Unknown);
        let reused =
            refusal(Code::InvalidArgument, "REQUEST_REUSED", &not_executed).after_unknown();
        assert_eq!(reused.outcome, Outcome::NotExecuted);
        let executed =
            refusal(Code::NotFound, "QUEUE_NOT_FOUND", &[("sequence", "3")]).after_unknown();
        assert_eq!(executed.outcome, Outcome::Executed { sequence: 3 });
    }
}
