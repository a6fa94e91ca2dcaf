//! What a gRPC status says of a call, whoever has made it: a replica, a proxy or this side.

use std::collections::BTreeMap;
use std::error::Error as _;

use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use super::failure::{
    Failure, FailureCause, Outcome, REQUEST_FORGOTTEN, chain, code_name, deepest,
};
use super::foreign::{self, NotGrpc};

impl Failure {
    /// What a status says.
    pub(crate) fn from_status(status: &Status) -> Self {
        // Only a status that was created locally has a source. One that the replica sent has none.
        match status.source() {
            Some(_) if was_not_processed(status) => Self::not_connected(deepest(status)),
            Some(_) => chain(status)
                .find_map(|error| match error.downcast_ref::<NotGrpc>() {
                    Some(response) => Some(response.failure()),
                    None => foreign::of_frame(error.downcast_ref()?),
                })
                .unwrap_or_else(|| {
                    Self::lost(format!("the connection was lost: {}", deepest(status)))
                }),
            None => Self::from_replica(status),
        }
    }

    fn from_replica(status: &Status) -> Self {
        let details = status.get_details_error_info();
        let (reason, metadata) = match details {
            Some(info) => (info.reason, info.metadata.into_iter().collect()),
            None => match foreign::of_status(status) {
                Some(failure) => return failure,
                None => (String::new(), BTreeMap::new()),
            },
        };
        let reason = if reason.is_empty() { code_name(status.code()).to_owned() } else { reason };
        Self {
            cause: FailureCause::Replica,
            code: status.code(),
            outcome: outcome(status.code(), &reason, &metadata),
            reason,
            message: status.message().to_owned(),
            metadata,
            is_misconfigured: false,
            is_in_doubt: false,
        }
    }
}

/// The outcome that a replica's refusal implies: from its metadata, or else from its code and reason.
fn outcome(code: Code, reason: &str, metadata: &BTreeMap<String, String>) -> Outcome {
    let sequence = metadata.get("sequence").and_then(|text| text.parse().ok());
    match (sequence, metadata.get("outcome").map(String::as_str)) {
        // The sequence is that of the refusal. What became of the original request is not known.
        _ if reason == REQUEST_FORGOTTEN => Outcome::Unknown,
        (Some(sequence), _) => Outcome::Executed { sequence },
        (None, Some("not_executed")) => Outcome::NotExecuted,
        (None, Some(_)) => Outcome::Unknown,
        (None, None) => match code {
            Code::InvalidArgument
            | Code::Unimplemented
            | Code::Unauthenticated
            | Code::PermissionDenied => Outcome::NotExecuted,
            Code::ResourceExhausted if reason == "OVERLOADED" => Outcome::NotExecuted,
            _ => Outcome::Unknown,
        },
    }
}

/// Whether the call was certainly not processed, so that a retry is safe (RFC 9113, section 8.7). That is so if it waited
/// for a connection that closed, if the peer refused its stream, or if the stream came after the last one that a GOAWAY
/// accepts. h2 ends no other streams with a received GOAWAY: earlier ones continue, or end with the connection.
fn was_not_processed(status: &Status) -> bool {
    let waited = |error: &hyper::Error| error.is_canceled();
    let refused = |error: &h2::Error| {
        error.is_remote()
            && (error.is_go_away() || error.reason() == Some(h2::Reason::REFUSED_STREAM))
    };
    chain(status).any(|error| {
        error.downcast_ref().is_some_and(waited) || error.downcast_ref().is_some_and(refused)
    })
}
