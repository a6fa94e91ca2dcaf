//! Errors as the Connect protocol has them. `reason` and `metadata` repeat the ErrorInfo, which `details` has only in base64.

use std::collections::BTreeMap;

use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use hyper::StatusCode;
use hyper::header::{
    ACCEPT_ENCODING, ALLOW, CONTENT_TYPE, HeaderName, HeaderValue, WWW_AUTHENTICATE,
};
use prost::Message as _;
use serde_json::{Value, json};
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

use crate::model::text::{beginning, shown_json};
use crate::server::api::errors::{DOMAIN, Failure};

/// The response to a request that has no answer.
pub(super) struct Refusal {
    http: StatusCode,
    status: Status,
    header: Option<(HeaderName, &'static str)>,
}

impl Refusal {
    /// For a reason that only this port has. Nothing was executed.
    pub(super) fn new(http: StatusCode, code: Code, reason: &str, message: String) -> Self {
        let metadata = [("outcome".to_owned(), "not_executed".to_owned())];
        let details = ErrorDetails::with_error_info(reason, DOMAIN, metadata);
        Self { http, status: Status::with_error_details(code, message, details), header: None }
    }

    pub(super) fn message(&self) -> &str {
        self.status.message()
    }

    pub(super) fn unknown_path(path: &str) -> Self {
        let message = format!(
            "this server has nothing at '{}': the page is at / on the port of --http, and a call has a path such as /ftqueue.v1.Queues/Push. \
             A proxy must remove its own prefix from the path",
            beginning(path.as_bytes(), 100)
        );
        Self::new(StatusCode::NOT_FOUND, Code::Unimplemented, "METHOD_UNKNOWN", message)
    }

    pub(super) fn wrong_encoding() -> Self {
        let message = "Content-Encoding must be gzip or identity".to_owned();
        let http = StatusCode::NOT_IMPLEMENTED;
        let refusal = Self::new(http, Code::Unimplemented, "COMPRESSION_UNSUPPORTED", message);
        Self { header: Some((ACCEPT_ENCODING, "gzip")), ..refusal }
    }

    pub(super) fn wrong_method(allowed: &'static str) -> Self {
        let (http, message) =
            (StatusCode::METHOD_NOT_ALLOWED, format!("this path takes {allowed}"));
        let refusal = Self::new(http, Code::Unimplemented, "HTTP_METHOD_UNSUPPORTED", message);
        Self { header: Some((ALLOW, allowed)), ..refusal }
    }

    pub(super) fn wrong_content_type() -> Self {
        let message = "a call needs the header `Content-Type: application/json`".to_owned();
        let http = StatusCode::UNSUPPORTED_MEDIA_TYPE;
        let refusal = Self::new(http, Code::InvalidArgument, "CONTENT_TYPE_UNSUPPORTED", message);
        let accepted = "application/json, application/proto";
        Self { header: Some((HeaderName::from_static("accept-post"), accepted)), ..refusal }
    }
}

impl From<Status> for Refusal {
    fn from(status: Status) -> Self {
        let http = StatusCode::from_u16(in_connect(status.code()).1).expect("it has three digits");
        let challenge = (WWW_AUTHENTICATE, r#"Bearer realm="ftqueue""#);
        Self { http, status, header: (http == StatusCode::UNAUTHORIZED).then_some(challenge) }
    }
}

impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Self {
        Status::from(failure).into()
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let Self { http, status, header } = self;
        let details = tonic_types::Status::decode(status.details()).unwrap_or_default().details;
        let details: Vec<Value> = details.iter().map(detail).collect();
        let mut error = json!({
            "code": in_connect(status.code()).0,
            "message": status.message(),
            "details": details,
        });
        if let Some(info) = status.get_details_error_info() {
            error["reason"] = info.reason.into();
            error["metadata"] = json!(BTreeMap::from_iter(info.metadata));
        }
        let body = shown_json(error.to_string()) + "\n";
        let mut response = (http, [(CONTENT_TYPE, "application/json")], body).into_response();
        let header = header.map(|(name, value)| (name, HeaderValue::from_static(value)));
        response.headers_mut().extend(header);
        response
    }
}

fn detail(any: &prost_types::Any) -> Value {
    json!({ "type": any.type_url.rsplit('/').next(), "value": STANDARD_NO_PAD.encode(&any.value) })
}

/// A code's name and HTTP status in the Connect protocol.
fn in_connect(code: Code) -> (&'static str, u16) {
    match code {
        Code::Cancelled => ("canceled", 499),
        Code::Ok | Code::Unknown => ("unknown", 500),
        Code::InvalidArgument => ("invalid_argument", 400),
        Code::DeadlineExceeded => ("deadline_exceeded", 504),
        Code::NotFound => ("not_found", 404),
        Code::AlreadyExists => ("already_exists", 409),
        Code::PermissionDenied => ("permission_denied", 403),
        Code::ResourceExhausted => ("resource_exhausted", 429),
        Code::FailedPrecondition => ("failed_precondition", 400),
        Code::Aborted => ("aborted", 409),
        Code::OutOfRange => ("out_of_range", 400),
        Code::Unimplemented => ("unimplemented", 501),
        Code::Internal => ("internal", 500),
        Code::Unavailable => ("unavailable", 503),
        Code::DataLoss => ("data_loss", 500),
        Code::Unauthenticated => ("unauthenticated", 401),
    }
}
