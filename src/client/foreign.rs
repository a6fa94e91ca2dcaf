//! Responses that are not a replica's. A proxy makes them, and each failure here names the setting that cures it.

use std::error::Error;
use std::fmt;

use hyper::header::CONTENT_TYPE;
use hyper::{Response, StatusCode};
use tonic::{Code, Status};

use super::failure::{Failure, FailureCause, TOO_LARGE, code_name};
use crate::model::text::beginning;

const PAGE: &str = "see docs/operations/proxies.md";

impl Failure {
    /// Whether something other than a replica has responded.
    pub(crate) fn is_foreign(&self) -> bool {
        self.message.ends_with(PAGE)
    }
}

/// A response that is not gRPC. tonic would read its body as a message.
#[derive(Debug)]
pub(super) struct NotGrpc(StatusCode);

impl NotGrpc {
    /// Passes a response of gRPC.
    pub(super) fn check<B>(response: Response<B>) -> Result<Response<B>, Self> {
        let (status, headers) = (response.status(), response.headers());
        let kind = headers.get(CONTENT_TYPE);
        let is_grpc = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
        if (is_grpc && status == StatusCode::OK) || headers.contains_key("grpc-status") {
            return Ok(response);
        }
        Err(Self(status))
    }

    pub(super) fn failure(&self) -> Failure {
        match self.0.as_u16() {
            413 => too_large(),
            // A replica says this to gRPC that arrives as HTTP/1.1.
            415 => Failure::misconfigured(format!(
                "the call arrived as HTTP/1.1, but gRPC needs HTTP/2: name a gRPC port, and let a proxy speak HTTP/2 to the replicas; {PAGE}"
            )),
            status => outage(self, matches!(status, 401 | 403..=405)),
        }
    }
}

impl fmt::Display for NotGrpc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HTTP {}", self.0.as_u16())
    }
}

impl Error for NotGrpc {}

/// For a status without a reason. Envoy words its own responses so, and names itself in a header that replicas do not send.
pub(super) fn of_status(status: &Status) -> Option<Failure> {
    status.metadata().get("server")?;
    let said =
        format!("{} {}", code_name(status.code()), beginning(status.message().as_bytes(), 200));
    Some(match status.code() {
        _ if status.message() == "Payload Too Large" => too_large(),
        Code::Unimplemented | Code::Unauthenticated | Code::PermissionDenied => {
            outage(&said.trim_end(), true)
        }
        _ => outage(&said.trim_end(), false),
    })
}

/// The words `HTTP/1.1`, read as the head of a frame, give it an impossible length.
pub(super) fn of_frame(error: &h2::Error) -> Option<Failure> {
    let message = format!(
        "it does not speak HTTP/2: name a gRPC port, or turn HTTP/2 on in the proxy; {PAGE}"
    );
    let is_other = error.is_library() && error.reason() == Some(h2::Reason::FRAME_SIZE_ERROR);
    is_other.then(|| Failure { is_misconfigured: true, ..Failure::lost(message) })
}

/// A proxy answers for a replica that is away, and can do so with any status.
fn outage(said: &dyn fmt::Display, is_refusal: bool) -> Failure {
    let message = format!(
        "the response is not a replica's ({said}): check that the proxy leads to a ready replica; {PAGE}"
    );
    if is_refusal { Failure::not_connected(message) } else { Failure::lost(message) }
}

fn too_large() -> Failure {
    let message = format!(
        "a proxy refused the request as too large (HTTP 413): raise its limit to 2 MiB, or send less at once; {PAGE}"
    );
    Failure {
        // No other try would fare better, so it counts as a replica's refusal does.
        cause: FailureCause::Replica,
        code: Code::InvalidArgument,
        reason: TOO_LARGE.to_owned(),
        metadata: [("http_status".to_owned(), "413".to_owned())].into(),
        ..Failure::not_connected(message)
    }
}
