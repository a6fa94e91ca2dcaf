//! An HTTP request becomes an action, and the action's result a response.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use tokio::time::timeout;

use super::fault::{Fault, Kind};
use super::visit::Visit;
use super::wire::{self, Protocol};
use super::{Door, actions, caller};
use crate::server::api::bounds::capacity::LONGEST_REQUEST;
use crate::server::api::errors::{Failure, Unread};
use crate::server::api::transport::origin::Origin;

/// The longest request that sends no message, in bytes. It has room for 50 tags, however they are escaped.
const LONGEST_OTHER: usize = 256 << 10;
/// How long a request's body may take to arrive.
const BODY_WITHIN: Duration = Duration::from_secs(30);

/// Answers `GET /health`. Like the probes of gRPC, it needs neither TLS nor credentials.
pub(super) async fn health(State(door): State<Arc<Door>>, request: Request) -> Response {
    match door.services.is_ready(origin(&request.into_parts().0)).await {
        true => (StatusCode::OK, "ready\n").into_response(),
        false => (StatusCode::SERVICE_UNAVAILABLE, "not ready\n").into_response(),
    }
}

/// Answers every other request.
pub(super) async fn answer(State(door): State<Arc<Door>>, request: Request) -> Response {
    let (protocol, id) = (Protocol::of(request.headers()), door.unique.next());
    let answered = act(&door, request, protocol, &id).await;
    answered.unwrap_or_else(|fault| wire::refusal(protocol.unwrap_or(Protocol::Query), fault, &id))
}

async fn act(
    door: &Arc<Door>,
    request: Request,
    protocol: Option<Protocol>,
    id: &str,
) -> Result<Response, Fault> {
    let (head, body): (Parts, Body) = request.into_parts();
    let origin = origin(&head);
    let claim = caller::before_body(door, &origin, &head)?;
    if head.method != Method::POST {
        return Err(Kind::WrongMethod.because("This port takes only POST, and GET /health."));
    }
    let protocol = protocol.ok_or_else(|| {
        Kind::WrongContentType.because(
            "Content-Type must be application/x-amz-json-1.0 or application/x-www-form-urlencoded.",
        )
    })?;
    let account = origin.seat.account();
    let read =
        timeout(BODY_WITHIN, door.budget.read_and_hold((body, &account), LONGEST_REQUEST)).await;
    let read = read.map_err(|_| Kind::TooSlow.because("The request's body did not arrive."))?;
    let (body, reserved) = read.map_err(unread)?;
    let length = body.len();
    // What is parsed takes the place of the body, so the reservation lasts until the action ends.
    let parse = move || {
        let pass = claim.with_body(&body)?;
        Ok((wire::read(protocol, &head.headers, &body)?, pass, head, reserved))
    };
    let ((action, mut parameters), pass, head, _reserved) = door.work_on(length, parse).await?;
    if length > LONGEST_OTHER && !action.starts_with("SendMessage") {
        return Err(too_large(LONGEST_OTHER));
    }
    let queue_url = parameters.take_queue_url()?;
    let visit = Visit::new(door, head, (origin, pass), &action, queue_url);
    let result = actions::act(&visit, parameters).await?;
    Ok(wire::answer(protocol, &action, result, id, visit.take_held()))
}

fn origin(head: &Parts) -> Arc<Origin> {
    Arc::clone(head.extensions.get().expect("each connection has one"))
}

fn unread(failure: Failure) -> Fault {
    match failure {
        Failure::Unread(Unread::TooLarge { limit }) => too_large(limit),
        Failure::Unread(Unread::Malformed { said }) => Kind::Malformed.because(said),
        failure => failure.into(),
    }
}

fn too_large(limit: usize) -> Fault {
    Kind::TooLarge.because(format!("The request must be shorter than {limit} bytes."))
}
