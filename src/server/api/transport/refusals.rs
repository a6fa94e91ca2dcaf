//! Rewrites the refusals that tonic makes before the service sees a request. Like the service's own, they get a code that
//! says whose fault it was, and an ErrorInfo.

use tonic::body::Body;
use tonic::codegen::http;
use tonic::{Code, Status};

use crate::server::api::MAX_REQUEST;
use crate::server::api::errors::{Failure, Unread};

/// Replaces a refusal of tonic's; leaves everything else as it is.
pub(in crate::server::api) fn explain(response: http::Response<Body>) -> http::Response<Body> {
    // A normal answer has its status in the trailers, so it costs only this one header lookup.
    let Some(status) = Status::from_header_map(response.headers()) else { return response };
    match unread(&status) {
        Some(unread) => Status::from(Failure::Unread(unread)).into_http(),
        None => response,
    }
}

/// What kept tonic from reading the request, if that is what the status says. Our own refusals carry details.
fn unread(status: &Status) -> Option<Unread> {
    if !status.details().is_empty() {
        return None;
    }
    let said = status.message().to_owned();
    match status.code() {
        Code::OutOfRange => {
            // Each service has its own limit, and tonic names it last.
            let numbers = said.split(|char: char| !char.is_ascii_digit());
            let limit = numbers.filter_map(|number| number.parse().ok()).next_back();
            Some(Unread::TooLarge { limit: limit.unwrap_or(MAX_REQUEST) })
        }
        Code::Internal => Some(Unread::Malformed { said }),
        Code::Unimplemented if said.is_empty() => Some(Unread::UnknownMethod),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use tonic_types::StatusExt as _;

    use super::*;

    fn explained(status: Status) -> Status {
        let response = explain(status.into_http());
        Status::from_header_map(response.headers()).unwrap()
    }

    #[test]
    fn refusals_before_the_service_get_a_code_and_a_reason() {
        for (status, code, reason) in [
            (Status::out_of_range("large"), Code::InvalidArgument, "REQUEST_TOO_LARGE"),
            (Status::internal("bad"), Code::InvalidArgument, "REQUEST_MALFORMED"),
            (Status::unimplemented(""), Code::Unimplemented, "METHOD_UNKNOWN"),
        ] {
            let status = explained(status);
            assert_eq!(status.code(), code);
            assert_eq!(status.get_details_error_info().unwrap().reason, reason);
        }
    }

    #[test]
    fn the_limit_is_that_of_the_service() {
        let said =
            "Error, decoded message length too large: found 70000 bytes, the limit is: 65536 bytes";
        let status = explained(Status::out_of_range(said));
        assert_eq!(status.message(), "the request has more than 65536 bytes");
    }

    #[test]
    fn what_the_service_said_is_left_alone() {
        for status in [
            Status::from(Failure::Unread(Unread::Malformed { said: "x".to_owned() })),
            Status::not_found("service not registered"),
            Status::with_details(Code::Internal, "ours", bytes::Bytes::from_static(b"details")),
        ] {
            let same = explained(status.clone());
            assert_eq!(same.code(), status.code());
            assert_eq!(same.message(), status.message());
            assert_eq!(same.details(), status.details());
        }
    }
}
