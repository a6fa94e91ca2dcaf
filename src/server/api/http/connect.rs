//! The unary calls of the Connect protocol (connectrpc.com/docs/protocol), in JSON or protobuf.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use bytes::{Buf as _, Bytes};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Frame;
use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method};
use prost_reflect::{DescriptorPool, MethodDescriptor, SerializeOptions};
use tokio_stream::StreamExt as _;
use tonic::body::Body;
use tonic::{Code, Status};
use tower::ServiceExt as _;
use tower::util::BoxCloneSyncService;

use super::answer::Json;
use super::json::from_json;
use super::refusal::Refusal;
use super::request::{Budget, LONGEST_OTHER, malformed};
use crate::server::api::bounds::capacity::LONGEST_PUSH;
use crate::server::api::bounds::long_answers::owning;
use crate::server::api::deadline;
use crate::server::api::errors::Failure;
use crate::server::api::shares::Pool;
use crate::server::api::transport::origin::Origin;

const JSON: &str = "application/json";
const PROTOBUF: &str = "application/proto";
/// What gRPC puts before a message: a flag, and four bytes for its length.
pub(in crate::server::api) const PREFIX: usize = 5;

/// The gRPC services, behind all their layers.
pub(in crate::server::api) type Grpc = BoxCloneSyncService<Request<Body>, Response<Body>, !>;

/// Leads requests to the gRPC services.
pub(in crate::server::api) struct Bridge {
    grpc: Grpc,
    descriptors: Vec<&'static [u8]>,
    /// Their unary methods, by path. A replica that gets only gRPC never needs their memory.
    methods: OnceLock<HashMap<String, MethodDescriptor>>,
    budget: Budget,
}

/// How an answer is written.
pub(super) enum Format {
    Protobuf,
    Json(SerializeOptions),
}

impl Bridge {
    pub(in crate::server::api) fn new(grpc: Grpc, descriptors: Vec<&'static [u8]>) -> Self {
        Self { grpc, descriptors, methods: OnceLock::new(), budget: Budget::of(Pool::HttpBodies) }
    }

    /// The unary method at this path.
    pub(super) fn method(&self, path: &str) -> Result<&MethodDescriptor, Refusal> {
        let methods = self.methods.get_or_init(|| methods(&self.descriptors));
        methods.get(path).ok_or_else(|| Refusal::unknown_path(path))
    }

    /// Calls the method that `head` names. `message` is awaited only once the caller is known and the call has a permit.
    pub(super) async fn pass(
        &self,
        mut head: Parts,
        message: impl Future<Output = Result<Vec<u8>, Failure>> + Send + 'static,
        format: Format,
    ) -> Result<Response, Refusal> {
        let method = self.method(head.uri.path())?;
        let timeout = timeout(&head.headers)?;
        head.method = Method::POST;
        head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        head.headers.extend(timeout.map(|it| (HeaderName::from_static(deadline::HEADER), it)));
        let frames = tokio_stream::once(()).then({
            let mut message = Some(message);
            move |()| framed(message.take().expect("the stream has one item"))
        });
        let request = Request::from_parts(head, Body::new(StreamBody::new(frames)));
        let Ok(response) = self.grpc.clone().oneshot(request).await;
        let (head, mut body) = response.into_parts();
        failed(&head.headers)?;
        let collected = (&mut body).collect().await?;
        collected.trailers().map(failed).transpose()?;
        let mut answer = collected.to_bytes();
        answer.advance(PREFIX.min(answer.len()));
        // These two hold the call's permit and the answer's memory reservation until the caller has read it.
        let held = (body, answer.clone());
        Ok(match format {
            Format::Protobuf => ([(CONTENT_TYPE, PROTOBUF)], owning(answer, held)).into_response(),
            Format::Json(options) => {
                let json = Json::of(method.output(), answer, &options, held)?;
                ([(CONTENT_TYPE, JSON)], axum::body::Body::new(json)).into_response()
            }
        })
    }
}

fn methods(descriptors: &[&[u8]]) -> HashMap<String, MethodDescriptor> {
    let mut pool = DescriptorPool::new();
    for files in descriptors.iter().copied().chain([tonic_health::pb::FILE_DESCRIPTOR_SET]) {
        pool.decode_file_descriptor_set(files).expect("the build has made these descriptors");
    }
    let mut methods = HashMap::new();
    for service in pool.services() {
        let unary = |it: &MethodDescriptor| !it.is_client_streaming() && !it.is_server_streaming();
        for method in service.methods().filter(unary) {
            methods.insert(format!("/{}/{}", service.full_name(), method.name()), method);
        }
    }
    methods
}

/// Answers `POST /SERVICE/METHOD`.
pub(super) async fn call(
    State(bridge): State<Arc<Bridge>>,
    request: Request,
) -> Result<Response, Refusal> {
    let (head, body) = request.into_parts();
    let method = bridge.method(head.uri.path())?;
    if head.method != Method::POST {
        return Err(Refusal::wrong_method("POST"));
    }
    let format = format(&head.headers).ok_or_else(Refusal::wrong_content_type)?;
    let is_gzip = is_gzip(&head.headers).ok_or_else(Refusal::wrong_encoding)?;
    if head.headers.get("connect-protocol-version").is_some_and(|version| version != "1") {
        return Err(malformed(&"Connect-Protocol-Version must be 1").into());
    }
    let can_be_long = ["Push", "Publish", "Commit", "Save", "Declare"].contains(&method.name());
    let limit = match method.parent_service().name() {
        // Anybody can call it without credentials, so it must not use the budget.
        "Health" => crate::server::api::MAX_REQUEST,
        _ if can_be_long => LONGEST_PUSH,
        _ => LONGEST_OTHER,
    };
    let (budget, kind, is_json) =
        (bridge.budget.clone(), method.input(), matches!(format, Format::Json(_)));
    let origin = Arc::clone(head.extensions.get::<Arc<Origin>>().expect("each connection has one"));
    let message = async move {
        // By now the caller is known.
        let body = budget.read((body, &origin.seat.account()), limit, is_gzip).await?;
        if is_json { from_json(kind, &body) } else { Ok(body) }
    };
    bridge.pass(head, message, format).await
}

/// A cross-site form can send neither of these types. A cross-site script needs a CORS permission, which is never given.
fn format(headers: &HeaderMap) -> Option<Format> {
    let content_type = headers.get(CONTENT_TYPE)?.to_str().ok()?.split(';').next()?;
    match &*content_type.trim().to_ascii_lowercase() {
        JSON => Some(Format::Json(SerializeOptions::new())),
        PROTOBUF => Some(Format::Protobuf),
        _ => None,
    }
}

/// None if the body has an encoding that this port cannot read.
fn is_gzip(headers: &HeaderMap) -> Option<bool> {
    let Some(encoding) = headers.get(CONTENT_ENCODING) else { return Some(false) };
    match &*encoding.as_bytes().to_ascii_lowercase() {
        b"gzip" | b"x-gzip" => Some(true),
        b"identity" | b"" => Some(false),
        _ => None,
    }
}

/// The caller's timeout, as gRPC writes it.
fn timeout(headers: &HeaderMap) -> Result<Option<HeaderValue>, Failure> {
    let Some(header) = headers.get("connect-timeout-ms") else { return Ok(None) };
    let milliseconds = header.to_str().ok().and_then(|text| text.parse::<u64>().ok());
    let milliseconds = milliseconds
        .ok_or_else(|| malformed(&"Connect-Timeout-Ms must be a whole number, such as 30000"))?;
    // gRPC has eight digits, and no call waits for that long.
    Ok(format!("{}m", milliseconds.min(99_999_999)).parse().ok())
}

async fn framed(
    message: impl Future<Output = Result<Vec<u8>, Failure>>,
) -> Result<Frame<Bytes>, Status> {
    let message = message.await?;
    let length = u32::try_from(message.len()).expect("requests are bounded");
    Ok(Frame::data([&[0][..], &length.to_be_bytes(), &message].concat().into()))
}

/// The error in the headers or the trailers of a gRPC response, if they have one.
pub(in crate::server::api) fn failed(headers: &HeaderMap) -> Result<(), Status> {
    Status::from_header_map(headers).filter(|status| status.code() != Code::Ok).map_or(Ok(()), Err)
}
