//! The errors of SQS, and which of them a failed gRPC call becomes.

use std::fmt::Display;

use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::model::text::beginning;
use crate::server::api::errors::Failure;

/// How many characters an error quotes of a value.
const QUOTED: usize = 256;

/// Why a request, or an entry of a batch, is refused.
#[derive(Clone, Debug)]
pub(super) struct Fault {
    pub kind: Kind,
    pub message: String,
}

/// What clients tell errors apart by.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    AccessDenied,
    BatchEntryIdsNotDistinct,
    BatchRequestTooLong,
    EmptyBatchRequest,
    IncompleteSignature,
    Internal,
    InvalidAction,
    InvalidAttributeName,
    InvalidAttributeValue,
    InvalidBatchEntryId,
    InvalidClientTokenId,
    InvalidMessageContents,
    InvalidParameterValue,
    InvalidSecurity,
    Malformed,
    MissingAction,
    MissingAuthenticationToken,
    MissingParameter,
    QueueDoesNotExist,
    QueueNameExists,
    ReceiptHandleIsInvalid,
    ResourceNotFound,
    SignatureDoesNotMatch,
    TooLarge,
    TooManyEntriesInBatchRequest,
    TooSlow,
    Unavailable,
    UnsupportedOperation,
    WrongContentType,
    WrongMethod,
}

impl Kind {
    pub(super) fn because(self, message: impl Into<String>) -> Fault {
        Fault { kind: self, message: message.into() }
    }

    /// Its HTTP status, its name in JSON, and its older code, which Query has.
    pub(super) fn row(self) -> (u16, &'static str, &'static str) {
        macro_rules! prefixed {
            ($name:literal) => {
                (400, $name, concat!("AWS.SimpleQueueService.", $name))
            };
        }
        let same = |status, name| (status, name, name);
        match self {
            Self::AccessDenied => (403, "AccessDeniedException", "AccessDenied"),
            Self::BatchEntryIdsNotDistinct => prefixed!("BatchEntryIdsNotDistinct"),
            Self::BatchRequestTooLong => prefixed!("BatchRequestTooLong"),
            Self::EmptyBatchRequest => prefixed!("EmptyBatchRequest"),
            Self::IncompleteSignature => same(400, "IncompleteSignature"),
            Self::Internal => same(500, "InternalFailure"),
            Self::InvalidAction => same(400, "InvalidAction"),
            Self::InvalidAttributeName => same(400, "InvalidAttributeName"),
            Self::InvalidAttributeValue => same(400, "InvalidAttributeValue"),
            Self::InvalidBatchEntryId => prefixed!("InvalidBatchEntryId"),
            Self::InvalidClientTokenId => same(403, "InvalidClientTokenId"),
            Self::InvalidMessageContents => same(400, "InvalidMessageContents"),
            Self::InvalidParameterValue => {
                (400, "InvalidParameterValueException", "InvalidParameterValue")
            }
            Self::InvalidSecurity => same(403, "InvalidSecurity"),
            Self::Malformed => (400, "SerializationException", "MalformedInput"),
            Self::MissingAction => same(400, "MissingAction"),
            Self::MissingAuthenticationToken => same(403, "MissingAuthenticationToken"),
            Self::MissingParameter => {
                (400, "MissingRequiredParameterException", "MissingParameter")
            }
            Self::QueueDoesNotExist => {
                (400, "QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue")
            }
            Self::QueueNameExists => (400, "QueueNameExists", "QueueAlreadyExists"),
            Self::ReceiptHandleIsInvalid => same(404, "ReceiptHandleIsInvalid"),
            Self::ResourceNotFound => same(404, "ResourceNotFoundException"),
            Self::SignatureDoesNotMatch => same(403, "SignatureDoesNotMatch"),
            Self::TooLarge => (413, "InvalidParameterValueException", "InvalidParameterValue"),
            Self::TooManyEntriesInBatchRequest => prefixed!("TooManyEntriesInBatchRequest"),
            Self::TooSlow => same(408, "RequestTimeout"),
            Self::Unavailable => same(503, "ServiceUnavailable"),
            Self::UnsupportedOperation => prefixed!("UnsupportedOperation"),
            Self::WrongContentType => same(415, "UnsupportedMediaType"),
            Self::WrongMethod => same(405, "MethodNotAllowed"),
        }
    }

    /// Whether the same request would fail again.
    pub(super) fn is_of_sender(self) -> bool {
        self.row().0 < 500
    }
}

/// The wording of these is that of AWS, because some clients match it.
impl Fault {
    pub(super) fn no_queue() -> Self {
        Kind::QueueDoesNotExist.because("The specified queue does not exist.")
    }

    pub(super) fn missing(parameter: &str) -> Self {
        Kind::MissingParameter
            .because(format!("The request must contain the parameter {parameter}."))
    }

    pub(super) fn invalid(parameter: &str, value: impl Display, reason: impl Display) -> Self {
        let value = quoted(&value.to_string());
        Kind::InvalidParameterValue.because(format!(
            "Value {value} for parameter {parameter} is invalid. Reason: {reason}."
        ))
    }

    pub(super) fn unknown_attribute(name: &str) -> Self {
        Kind::InvalidAttributeName.because(format!("Unknown Attribute {}.", quoted(name)))
    }

    pub(super) fn invalid_attribute(name: &str, reason: impl Display) -> Self {
        Kind::InvalidAttributeValue
            .because(format!("Invalid value for the parameter {name}. Reason: {reason}."))
    }
}

/// The beginning of a caller's text, for an error.
pub(super) fn quoted(text: &str) -> String {
    beginning(text.as_bytes(), QUOTED)
}

impl From<Status> for Fault {
    fn from(status: Status) -> Self {
        let reason = status.get_details_error_info().map(|info| info.reason).unwrap_or_default();
        let kind = match (status.code(), &*reason) {
            (_, "QUEUE_NOT_FOUND") => return Self::no_queue(),
            (_, "QUEUE_EXISTS") => Kind::QueueNameExists,
            // The native messages of these two name flags and fields that SQS clients lack.
            (_, "TLS_REQUIRED") => {
                return Kind::InvalidSecurity.because(
                    "this replica requires TLS: use an endpoint with https://, and give the client the CA (AWS_CA_BUNDLE)",
                );
            }
            (_, "ANNOTATIONS_FULL") => {
                return Kind::InvalidParameterValue
                    .because("the queue has no room for more tags and policies: remove some");
            }
            (Code::InvalidArgument, _) => Kind::InvalidParameterValue,
            (Code::PermissionDenied | Code::Unauthenticated, _) => Kind::AccessDenied,
            (Code::Unavailable | Code::ResourceExhausted | Code::DeadlineExceeded, _) => {
                Kind::Unavailable
            }
            _ => Kind::Internal,
        };
        kind.because(status.message())
    }
}

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Self {
        Status::from(failure).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::operation::{Rejection, Resource};
    use crate::server::api::access::denial::Denial;
    use crate::server::runtime::Refusal;

    #[test]
    fn only_what_can_pass_is_retried_by_an_sdk() {
        let rejected = |rejection| Failure::Rejected { rejection, sequence: 1, duplicate: false };
        for (failure, status) in [
            (rejected(Rejection::NameNotFound), 400),
            (rejected(Rejection::AnnotationsFull), 400),
            (rejected(Rejection::BytesFull { limit: 1 }), 503),
            (Failure::Refused(Refusal::StorageFull), 503),
            (Failure::Refused(Refusal::Backlogged { limit: 1 }), 503),
            (
                rejected(Rejection::OverQuota { batch: 0, resource: Resource::Memory, limit: 1 }),
                503,
            ),
            (Failure::BodyUnavailable { is_late: true }, 503),
        ] {
            let fault = Fault::from(failure);
            assert_eq!(fault.kind.row().0, status, "{fault:?}");
        }
    }

    #[test]
    fn advice_names_what_an_sdk_has() {
        let plain = Failure::Denied(Denial::TlsRequired { had_token: false });
        let rejection = Rejection::AnnotationsFull;
        let full = Failure::Rejected { rejection, sequence: 1, duplicate: false };
        for (failure, kind, advice) in [
            (plain, Kind::InvalidSecurity, "AWS_CA_BUNDLE"),
            (full, Kind::InvalidParameterValue, "tags and policies"),
        ] {
            let fault = Fault::from(failure);
            assert!(fault.kind == kind && fault.message.contains(advice), "{fault:?}");
        }
    }
}
