//! The one table of errors: which gRPC code, reason and details a call gets that was not answered. The reasons and the
//! metadata keys are part of the API: clients decide by them.

mod shares;

use std::collections::HashMap;

use tonic::{Code, Status};
use tonic_types::{ErrorDetails, FieldViolation, StatusExt as _};

use super::access::denial::Denial;
use super::request::Violation;
use super::shares::Crowded;
use crate::model::operation::work::limits::{
    MAX_ANNOTATION_BYTES, MAX_ANNOTATIONS, MAX_ARCHIVE, MAX_BODY, MAX_COPIES, MAX_QUOTAS,
    MAX_SCHEDULES, MAX_SIGNAL_BYTES, MAX_SIGNALS, MAX_SUBSCRIPTIONS, MAX_TASKS,
};
use crate::model::operation::{Name, Objection, Rejection, RequestName, prefix_of};
use crate::net::proto::Holder;
use crate::server::runtime::{Refusal, Unavailable};

/// The domain of all reasons.
pub(super) const DOMAIN: &str = "ftqueue.v1";

/// What to do with a body that is too long.
pub(super) const LONG_BODY: &str = "put a long body into object storage, and send its name";
const WHO_HOLDS: &str = "'ftqueue usage' shows which prefix holds the most";

/// Why a request could not be read.
#[derive(Debug)]
pub(super) enum Unread {
    /// It is larger than such a request may be.
    TooLarge {
        /// The most that it may have, in bytes.
        limit: usize,
    },
    /// Its bytes are no request.
    Malformed {
        /// What the decoder said.
        said: String,
    },
    /// It is compressed.
    Compressed,
    /// It is for a service or a method that is not there.
    UnknownMethod,
}

/// Why a call is answered with an error.
#[derive(Debug)]
pub(super) enum Failure {
    /// The request could not be read. Nothing was executed.
    Unread(Unread),
    /// The caller is unknown, or lacks a right. Nothing was executed.
    Denied(Denial),
    /// The request breaks the rules; there is at least one violation. Nothing was executed.
    Invalid(Vec<Violation>),
    /// The operation has this place in the order, and changed nothing there.
    Rejected {
        rejection: Rejection,
        sequence: u64,
        /// That is the answer which its name got first.
        duplicate: bool,
    },
    /// The operation was not executed, or nobody knows.
    Refused(Refusal),
    /// A failure for lack of memory or disk, with the queue that holds the space.
    NoSpace {
        failure: Box<Self>,
        holder: Box<Holder>,
        /// For people, in whole sentences.
        advice: String,
    },
    /// The caller holds its share of something at this replica, or its quota. Nothing was executed.
    Crowded(Crowded),
    /// The replica could not get the bodies of an answer. Items that were handed out are released again.
    BodyUnavailable {
        /// Whether one of them may still come. Otherwise no replica has them, and the items are dead.
        is_late: bool,
    },
    /// No replica has a piece of a job's archive.
    ArchiveLost,
    /// The replica's own state has no queue of this name. Nothing was executed.
    QueueNotHere,
    /// A restart would remove a descendant whose failure handler, this job, can still run.
    HandlerUnfinished { queue: Name, id: u64 },
    /// No cluster can have this list of replicas.
    ListInvalid {
        /// For people.
        why: String,
    },
    /// The cluster does not take this list of replicas now. Nothing has changed.
    Objected { objection: Objection },
    /// The replica makes another backup.
    BackupUnderWay,
    /// The replica cannot make a backup; another one may be able to.
    BackupFailed {
        /// For people.
        why: String,
    },
}

/// One row of the table.
struct Row {
    code: Code,
    reason: &'static str,
    message: String,
    metadata: Vec<(&'static str, String)>,
}

impl From<Failure> for Status {
    fn from(failure: Failure) -> Self {
        failure.about(None, None)
    }
}

impl Failure {
    /// Its status. `subject` says which of the call's queues, topics or leases it is about: a key of the metadata, and its value.
    /// `full` is the queue that has refused a publication.
    pub(super) fn about(
        self,
        subject: Option<(&'static str, String)>,
        full: Option<Name>,
    ) -> Status {
        let fields = match &self {
            Self::Invalid(violations) => violations.iter().map(field).collect(),
            _ => Vec::new(),
        };
        let is_quota =
            matches!(self, Self::Rejected { rejection: Rejection::OverQuota { .. }, .. });
        let Row { code, mut reason, mut message, mut metadata } = row(self);
        if let Some((what, name)) = subject {
            // Workers wait at a queue's limit for as long as it takes. A checkpoint or a result must not hold a slot so.
            if is_quota && what == "lease" {
                reason = "ITEMS_FULL";
            }
            if is_quota && what == "queue" {
                let prefix = prefix_of(&name);
                message = format!("prefix {}: {message}", crate::model::text::shown_apart(prefix));
                metadata.push(("prefix", prefix.to_owned()));
            }
            if what == "topic" {
                let queue = full.map_or_else(
                    || "a queue".to_owned(),
                    |name| {
                        format!("the queue {}", crate::model::text::shown_apart(&name.to_string()))
                    },
                );
                message = format!(
                    "{queue} that subscribes is full, so no queue got the jobs; with a lossy subscription, it would drop its copies instead; {message}"
                );
            }
            message = format!("{message} ({what} {})", crate::model::text::shown_apart(&name));
            metadata.push((what, name));
        }
        let metadata: HashMap<String, String> =
            metadata.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
        let mut details = ErrorDetails::with_error_info(reason, DOMAIN, metadata);
        if !fields.is_empty() {
            details.set_bad_request(fields);
        }
        Status::with_error_details(code, message, details)
    }
}

/// Adds an entry to the metadata of a failure's status.
pub(super) fn with_metadata(status: &Status, key: &str, value: String) -> Status {
    let mut details = status.get_error_details();
    if let Some(mut info) = details.error_info().cloned() {
        info.metadata.insert(key.to_owned(), value);
        details.set_error_info(info.reason, info.domain, info.metadata);
    }
    Status::with_error_details(status.code(), status.message(), details)
}

fn row(failure: Failure) -> Row {
    match failure {
        Failure::Unread(Unread::TooLarge { limit }) => Row {
            code: Code::InvalidArgument,
            reason: "REQUEST_TOO_LARGE",
            message: match limit {
                ..MAX_BODY => format!("the request has more than {limit} bytes"),
                _ => format!("the request has more than {limit} bytes: send fewer jobs at once, or {LONG_BODY}"),
            },
            metadata: vec![outcome(false), ("limit", limit.to_string())],
        },
        Failure::Unread(Unread::Malformed { said }) => Row {
            code: Code::InvalidArgument,
            reason: "REQUEST_MALFORMED",
            message: format!("the request cannot be read: {said}"),
            metadata: vec![outcome(false)],
        },
        Failure::Unread(Unread::Compressed) => Row {
            code: Code::Unimplemented,
            reason: "COMPRESSION_UNSUPPORTED",
            message: "the request is compressed, which this server does not support".to_owned(),
            metadata: vec![outcome(false)],
        },
        Failure::Unread(Unread::UnknownMethod) => Row {
            code: Code::Unimplemented,
            reason: "METHOD_UNKNOWN",
            message: "this server has no such service or method".to_owned(),
            metadata: vec![outcome(false)],
        },
        Failure::Denied(denial) => denied(denial),
        Failure::Invalid(violations) => Row {
            code: Code::InvalidArgument,
            reason: violations.first().map_or("INVALID", reason_of),
            message: violations.iter().map(describe).collect::<Vec<_>>().join("; "),
            metadata: vec![outcome(false)],
        },
        Failure::Rejected { rejection, sequence, duplicate } => {
            rejected(rejection, sequence, duplicate)
        }
        Failure::NoSpace { failure, holder, advice } => with_holder(row(*failure), *holder, &advice),
        Failure::Refused(Refusal::Overloaded { limit }) => Row {
            code: Code::ResourceExhausted,
            reason: "OVERLOADED",
            message: format!(
                "{limit} calls are already waiting at this replica, the limit: try another one"
            ),
            metadata: vec![outcome(false), ("limit", limit.to_string())],
        },
        Failure::Refused(Refusal::Backlogged { limit }) => Row {
            code: Code::ResourceExhausted,
            reason: "OVERLOADED",
            message: format!(
                "pushes arrive faster than the replicas can store them, and only {limit} bytes can wait: slow down and try again"
            ),
            metadata: vec![outcome(false), ("limit", limit.to_string())],
        },
        Failure::Crowded(crowded) => shares::crowded(crowded),
        Failure::Refused(Refusal::DeadlineExceeded { sent, waited, waiting_for }) => Row {
            code: Code::DeadlineExceeded,
            reason: "DEADLINE_EXCEEDED",
            message: format!(
                "the deadline came after {waited:.1?} of waiting for {waiting_for}; {}",
                in_words(sent)
            ),
            metadata: vec![
                outcome(sent),
                ("waiting_for", waiting_for),
                ("waited_ms", waited.as_millis().to_string()),
            ],
        },
        Failure::Refused(Refusal::StorageFull) => Row {
            code: Code::ResourceExhausted,
            reason: "STORAGE_FULL",
            message: "this replica's disk is full; this try was not executed".to_owned(),
            metadata: vec![outcome(false)],
        },
        Failure::Refused(Refusal::DisksShort { replicas }) => {
            let ids: Vec<_> = replicas.iter().map(|id| id.0.to_string()).collect();
            Row {
                code: Code::ResourceExhausted,
                reason: "STORAGE_FULL",
                message: format!(
                    "the disks are nearly full at {}, so pushes are refused",
                    crate::model::types::in_words(&replicas)
                ),
                metadata: vec![outcome(false), ("replicas", ids.join(","))],
            }
        }
        Failure::BodyUnavailable { is_late } => Row {
            code: Code::Unavailable,
            reason: "BODY_UNAVAILABLE",
            message: match is_late {
                true => "this replica could not get a job's body in time: try again, or try another replica",
                false => "no replica has the next job's body, so the job is now dead: try again",
            }
            .to_owned(),
            metadata: vec![outcome(true)],
        },
        Failure::Refused(Refusal::Unavailable { reason, sent, detail }) => {
            let (mut code, mut metadata) = (Code::Unavailable, vec![outcome(sent)]);
            let reason = match reason {
                Unavailable::NoView => "NO_VIEW",
                Unavailable::NoMajority { reachable } => {
                    let ids: Vec<_> = reachable.iter().map(|id| id.0.to_string()).collect();
                    metadata.push(("reachable", ids.join(",")));
                    "NO_MAJORITY"
                }
                Unavailable::ShuttingDown => "SHUTTING_DOWN",
                Unavailable::ClocksDiffer => "CLOCKS_DIFFER",
                Unavailable::Removed => "REMOVED",
                Unavailable::UpgradeUnderWay { waiting_for, is_held } => {
                    // Clients would repeat the call until its timeout, and leave a good connection at each try.
                    if is_held {
                        code = Code::FailedPrecondition;
                    }
                    let ids: Vec<_> = waiting_for.iter().map(|id| id.0.to_string()).collect();
                    metadata.push(("waiting_for", ids.join(",")));
                    "UPGRADE_UNDER_WAY"
                }
            };
            let message = format!("this replica cannot answer: {detail}; {}", in_words(sent));
            Row { code, reason, message, metadata }
        }
        Failure::ArchiveLost => Row {
            code: Code::DataLoss,
            reason: "BODY_LOST",
            message: "no replica has an intact copy of the job's saved steps: see `ftqueue check-bodies`".to_owned(),
            metadata: vec![outcome(true)],
        },
        Failure::QueueNotHere => Row {
            code: Code::NotFound,
            reason: "QUEUE_NOT_FOUND",
            message: "no queue has this name".to_owned(),
            metadata: vec![outcome(false)],
        },
        Failure::ListInvalid { why } => Row {
            code: Code::InvalidArgument,
            reason: "LIST_INVALID",
            message: why,
            metadata: vec![outcome(false)],
        },
        Failure::Objected { objection } => Row {
            code: Code::FailedPrecondition,
            reason: match objection {
                Objection::Outdated { .. } => "CONFIGURATION_OUTDATED",
                Objection::UnderWay { .. } => "CHANGE_IN_PROGRESS",
                _ => "LIST_REFUSED",
            },
            message: objection.to_string(),
            metadata: vec![outcome(false)],
        },
        Failure::HandlerUnfinished { queue, id } => Row {
            code: Code::FailedPrecondition,
            reason: "HANDLER_UNFINISHED",
            message: format!(
                "the failure handler of a descendant has not finished, and could undo the new run: wait for it, retry it if it is dead, or purge it (job {id} of queue {})",
                crate::model::text::shown_apart(&queue.to_string())
            ),
            metadata: vec![outcome(true)],
        },
        Failure::BackupUnderWay => Row {
            code: Code::ResourceExhausted,
            reason: "BACKUP_UNDER_WAY",
            message: "this replica is making another backup; it makes one at a time".to_owned(),
            metadata: vec![outcome(false), ("limit", 1.to_string())],
        },
        Failure::BackupFailed { why } => Row {
            code: Code::Unavailable,
            reason: "BACKUP_FAILED",
            message: format!("this replica cannot make a backup: {why}"),
            metadata: vec![outcome(false)],
        },
    }
}

/// The key is not `queue`: clients take that for a queue of their own call.
fn with_holder(mut row: Row, holder: Holder, advice: &str) -> Row {
    row.message = format!("{}. {}", row.message, advice.trim_end_matches('.'));
    if holder.queue_bytes > 0 {
        let bytes = holder.queue_bytes.to_string();
        let keys = [
            ("holder_queue", holder.queue),
            ("holder_state", holder.state),
            ("holder_bytes", bytes),
        ];
        row.metadata.extend(keys.into_iter().filter(|(_, value)| !value.is_empty()));
    }
    row
}

fn denied(denial: Denial) -> Row {
    let (reason, message) = (denial.reason(), denial.to_string());
    let mut metadata = vec![outcome(false)];
    let code = match denial {
        Denial::RightMissing { caller, missing } => {
            let (right, subject) = (missing.right.name().to_owned(), missing.right.subject());
            metadata.extend([("caller", caller), ("right", right), (subject, missing.queue)]);
            Code::PermissionDenied
        }
        Denial::Busy => Code::ResourceExhausted,
        _ => Code::Unauthenticated,
    };
    Row { code, reason, message, metadata }
}

fn rejected(rejection: Rejection, sequence: u64, duplicate: bool) -> Row {
    let mut metadata = vec![("sequence", sequence.to_string())];
    if duplicate {
        metadata.push(("duplicate", true.to_string()));
    }
    let (code, reason, message) = match rejection {
        Rejection::QueueNotFound { queue } => {
            metadata.push(("queue_id", queue.to_string()));
            (Code::NotFound, "QUEUE_NOT_FOUND", format!("there is no queue {queue}"))
        }
        Rejection::QueuesFull { limit } => {
            metadata.push(("limit", limit.to_string()));
            let message = format!("there are already {limit} queues, the limit");
            (Code::ResourceExhausted, "QUEUES_FULL", message)
        }
        Rejection::ItemsFull { limit } => {
            metadata.push(("limit", limit.to_string()));
            let message = format!("all queues together have {limit} items, the limit");
            (Code::ResourceExhausted, "ITEMS_FULL", message)
        }
        Rejection::NameNotFound => {
            (Code::NotFound, "QUEUE_NOT_FOUND", "no queue has this name".to_owned())
        }
        Rejection::NameTaken => {
            (Code::AlreadyExists, "QUEUE_EXISTS", "a queue has this name already".to_owned())
        }
        Rejection::AnnotationsFull => {
            metadata.push(("limit", MAX_ANNOTATIONS.to_string()));
            metadata.push(("limit_bytes", MAX_ANNOTATION_BYTES.to_string()));
            let message = format!(
                "the queue would have more than {MAX_ANNOTATIONS} annotations, or more than {MAX_ANNOTATION_BYTES} bytes of them, or more than {MAX_TASKS} failure handlers or tasks with max attempts: remove some"
            );
            (Code::ResourceExhausted, "ANNOTATIONS_FULL", message)
        }
        Rejection::BytesFull { limit } => {
            metadata.push(("limit_bytes", limit.to_string()));
            let message = format!("the queues take their share of the memory, {limit} bytes");
            (Code::ResourceExhausted, "ITEMS_FULL", message)
        }
        Rejection::NotInteger { queue } => {
            metadata.push(("queue_id", queue.to_string()));
            let message = format!(
                "the first item of queue {queue} is no integer: receive it with the service Queues"
            );
            (Code::FailedPrecondition, "ITEM_NOT_INTEGER", message)
        }
        Rejection::QueueAtLimit { of_bytes, limit, batch: _ } => {
            let (key, setting) =
                if of_bytes { ("limit_bytes", "max_bytes") } else { ("limit", "max_items") };
            metadata.push((key, limit.to_string()));
            let message = format!(
                "the queue would exceed its {setting} of {limit}, and dead jobs count against sends: add workers, purge jobs, set keep_dead, or raise the limit"
            );
            (Code::ResourceExhausted, "QUEUE_AT_LIMIT", message)
        }
        Rejection::OverQuota { resource, limit, batch: _ } => {
            shares::over_quota(resource, limit, &mut metadata)
        }
        Rejection::QuotasFull => {
            metadata.push(("limit", MAX_QUOTAS.to_string()));
            let message = format!(
                "{MAX_QUOTAS} prefixes and callers have quotas already, the limit: remove some"
            );
            (Code::ResourceExhausted, "QUOTAS_FULL", message)
        }
        Rejection::FlowsFull { .. } => {
            metadata.push(("setting", "flows".to_owned()));
            let message = "flows hold much of the memory, so parents take turns: this one goes on when more children have ended";
            (Code::ResourceExhausted, "QUEUE_AT_LIMIT", message.to_owned())
        }
        Rejection::KeyAmbiguous => {
            let message =
                "several jobs have this key: name the job by its id, or give its task as the scope";
            (Code::FailedPrecondition, "KEY_AMBIGUOUS", message.to_owned())
        }
        Rejection::JobDead => {
            let message = "the job has failed, has expired or was cancelled, so it takes no signal: retry it first, unless a later job has done its work";
            (Code::FailedPrecondition, "JOB_DEAD", message.to_owned())
        }
        Rejection::ArchiveFull => {
            metadata.push(("limit_bytes", MAX_ARCHIVE.to_string()));
            let message = "the job's saved steps would exceed 64 MiB, or 2,000 appends: let a new job take over the rest of its work";
            (Code::InvalidArgument, "ARCHIVE_FULL", message.to_owned())
        }
        Rejection::SignalsFull => {
            metadata.push(("limit", MAX_SIGNALS.to_string()));
            metadata.push(("limit_bytes", MAX_SIGNAL_BYTES.to_string()));
            let message = format!(
                "the job would have more than {MAX_SIGNALS} unread signals, or more than {MAX_SIGNAL_BYTES} bytes of them: wait until it has read some"
            );
            (Code::ResourceExhausted, "SIGNALS_FULL", message)
        }
        Rejection::LeaseLost { .. } => {
            let message = "the lease no longer counts, so nothing was acked or pushed".to_owned();
            (Code::Aborted, "LEASE_LOST", message)
        }
        Rejection::ChildrenLive { .. } => {
            let message = "the job has live children, so it cannot finish: wait for them with Save";
            (Code::FailedPrecondition, "CHILDREN_LIVE", message.to_owned())
        }
        Rejection::SiblingsNotAllowed => {
            let message = "the job is no child, or its parent has not set allow_siblings";
            (Code::FailedPrecondition, "SIBLINGS_NOT_ALLOWED", message.to_owned())
        }
        Rejection::WrongVersion { saved } => {
            metadata.push(("version", saved.to_string()));
            let message = format!("the job has version {saved}, and a Save must have the next one");
            (Code::FailedPrecondition, "WRONG_VERSION", message)
        }
        Rejection::ItemNotFound => {
            (Code::NotFound, "ITEM_NOT_FOUND", "the queue has no such job".to_owned())
        }
        Rejection::SchedulesFull => {
            metadata.push(("limit", MAX_SCHEDULES.to_string()));
            let message =
                format!("there are already {MAX_SCHEDULES} schedules, the limit: {WHO_HOLDS}");
            (Code::ResourceExhausted, "SCHEDULES_FULL", message)
        }
        Rejection::SubscriptionsFull => {
            metadata.push(("limit", MAX_SUBSCRIPTIONS.to_string()));
            let message = format!(
                "there are already {MAX_SUBSCRIPTIONS} subscriptions, the limit: {WHO_HOLDS}"
            );
            (Code::ResourceExhausted, "SUBSCRIPTIONS_FULL", message)
        }
        Rejection::TooManyCopies => {
            metadata.push(("limit", MAX_COPIES.to_string()));
            let message = format!(
                "the subscribed queues would get more than {MAX_COPIES} jobs together: publish fewer in one call"
            );
            (Code::FailedPrecondition, "TOO_MANY_COPIES", message)
        }
        Rejection::RequestReused => {
            let message = "the request's name was executed before, with another operation; this one \
                           was not executed";
            (Code::InvalidArgument, "REQUEST_REUSED", message.to_owned())
        }
        Rejection::RequestForgotten { through } => {
            // The sequence is the refusal's; the operation may have one of its own.
            metadata = vec![outcome(true)];
            let known = match through {
                Some(through) => {
                    metadata.push(("forgotten_through", through.to_string()));
                    format!("the client's requests up to {through} are forgotten")
                }
                None => "nothing is known of the client, and a new one begins with number 1".into(),
            };
            let message = format!("{known}; the operation may have been executed before");
            (Code::FailedPrecondition, "REQUEST_FORGOTTEN", message)
        }
    };
    let message = match duplicate && code == Code::ResourceExhausted {
        true => format!(
            "{message}; this repeats the first response to the idempotency key, so try again with a new key"
        ),
        false => message,
    };
    Row { code, reason, message, metadata }
}

/// Whether the operation can have been executed: only if it was multicast.
fn outcome(sent: bool) -> (&'static str, String) {
    ("outcome", if sent { "unknown" } else { "not_executed" }.to_owned())
}

fn in_words(sent: bool) -> &'static str {
    // A client shows this text, although an earlier try of its call can have been executed.
    if sent { "the operation may have been executed" } else { "this try was not executed" }
}

fn reason_of(violation: &Violation) -> &'static str {
    match violation {
        Violation::QueueIdNotPositive { .. } => "QUEUE_ID_NOT_POSITIVE",
        Violation::ClientLength { .. } | Violation::NumberZero => "REQUEST_NAME_INVALID",
        Violation::OutOfRange { .. } => "FIELD_OUT_OF_RANGE",
    }
}

fn describe(violation: &Violation) -> String {
    match violation {
        Violation::QueueIdNotPositive { queue } => {
            format!("queue_id is {queue}, but queue ids are positive")
        }
        Violation::ClientLength { bytes } => format!(
            "request.client has {bytes} bytes, but it must have 1 to {}",
            RequestName::MAX_CLIENT_BYTES
        ),
        Violation::NumberZero => "request.number is 0, but numbers rise from 1".to_owned(),
        Violation::OutOfRange { field, allowed } => format!("{field} {allowed}"),
    }
}

fn field(violation: &Violation) -> FieldViolation {
    let name = match violation {
        Violation::QueueIdNotPositive { .. } => "queue_id",
        Violation::ClientLength { .. } => "request.client",
        Violation::NumberZero => "request.number",
        Violation::OutOfRange { field, .. } => field,
    };
    FieldViolation::new(name, describe(violation))
}

#[cfg(test)]
mod tests;
