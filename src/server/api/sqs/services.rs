//! Calls the gRPC services within this process, behind all their layers.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use http_body_util::{BodyExt as _, Full};
use hyper::{Method, Request, Uri};
use prost::Message;
use tokio::time::{Instant, sleep};
use tonic::body::Body;
use tonic::{Code, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};
use tonic_types::StatusExt as _;
use tower::ServiceExt as _;

use crate::net::calls::Call;
use crate::net::proto::{ReceiveRequest, ReleaseRequest};
use crate::server::api::access::gate::Pass;
use crate::server::api::http::{Grpc, PREFIX, failed};
use crate::server::api::queues::scopes::OwnKeyRule;
use crate::server::api::transport::origin::Origin;

/// How long a call is tried again. The SDKs give up after a few quick tries, which a change of view can outlast.
const HOLD: Duration = Duration::from_secs(10);
/// The same without a majority. That can last, and another replica may do better.
const HOLD_WITHOUT_MAJORITY: Duration = Duration::from_secs(3);
/// The first pause between two tries, and the longest.
const PAUSES: (Duration, Duration) = (Duration::from_millis(25), Duration::from_millis(400));

/// A call's permit, and the memory reservation of its answer.
pub(super) struct Held {
    _body: Body,
    _answer: Bytes,
}

pub(super) struct Services(pub Grpc);

impl Services {
    /// Makes a call, and tries it again while the replica cannot answer. Without a pass, the gate judges the call.
    pub(super) async fn call<C: Call>(
        &self,
        request: &C,
        origin: &Arc<Origin>,
        pass: Option<&Pass>,
    ) -> Result<(C::Answer, Held), Status> {
        let (begun, mut pause) = (Instant::now(), PAUSES.0);
        loop {
            match self.once(C::PATH, framed(request), origin, pass).await {
                Ok((answer, held)) => return Ok((decoded(answer)?, held)),
                Err(status) if begun.elapsed() + pause < patience(&status, can_repeat(request)) => {
                }
                Err(status) => return Err(status),
            }
            sleep(pause).await;
            pause = PAUSES.1.min(2 * pause);
        }
    }

    /// Whether the health service says that the replica can answer calls.
    pub(super) async fn is_ready(&self, origin: Arc<Origin>) -> bool {
        let request = framed(&HealthCheckRequest::default());
        let answer = self.once("/grpc.health.v1.Health/Check", request, &origin, None).await;
        let answer = answer.and_then(|(answer, _)| decoded::<HealthCheckResponse>(answer));
        answer.is_ok_and(|answer| answer.status() == ServingStatus::Serving)
    }

    async fn once(
        &self,
        path: &'static str,
        message: Bytes,
        origin: &Arc<Origin>,
        pass: Option<&Pass>,
    ) -> Result<(Bytes, Held), Status> {
        let mut request = Request::new(Body::new(Full::new(message)));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = Uri::from_static(path);
        request.extensions_mut().insert(Arc::clone(origin));
        request.extensions_mut().insert(OwnKeyRule);
        if let Some(pass) = pass {
            request.extensions_mut().insert(pass.clone());
        }
        let Ok(response) = self.0.clone().oneshot(request).await;
        let (head, mut body) = response.into_parts();
        failed(&head.headers)?;
        let collected = (&mut body).collect().await?;
        collected.trailers().map(failed).transpose()?;
        let mut answer = collected.to_bytes();
        answer.advance(PREFIX.min(answer.len()));
        Ok((answer.clone(), Held { _body: body, _answer: answer }))
    }
}

/// Whether a second execution does no harm, and gives an answer that is as good. The second answer of a receive would hide
/// the messages of the first, and that of a release would call their receipts invalid.
fn can_repeat<C: Call>(request: &C) -> bool {
    // Each push of this port has a one-time name, or keys with a window.
    request.is_repeatable(true) && ![ReceiveRequest::NAME, ReleaseRequest::NAME].contains(&C::NAME)
}

/// For how long after its first try a call that failed like this is tried again.
fn patience(status: &Status, can_repeat: bool) -> Duration {
    let Some(info) = status.get_details_error_info() else { return Duration::ZERO };
    let was_not_executed = info.metadata.get("outcome").is_some_and(|it| it == "not_executed");
    match &*info.reason {
        _ if status.code() != Code::Unavailable || !(can_repeat || was_not_executed) => {
            Duration::ZERO
        }
        "SHUTTING_DOWN" | "REMOVED" => Duration::ZERO,
        "NO_MAJORITY" => HOLD_WITHOUT_MAJORITY,
        _ => HOLD,
    }
}

fn framed(message: &impl Message) -> Bytes {
    let length = message.encoded_len();
    let mut frame = Vec::with_capacity(PREFIX + length);
    frame.push(0);
    frame.extend(u32::try_from(length).expect("requests are bounded").to_be_bytes());
    message.encode(&mut frame).expect("a Vec grows");
    frame.into()
}

fn decoded<T: Message + Default>(answer: Bytes) -> Result<T, Status> {
    T::decode(answer).map_err(|error| Status::internal(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::api::errors::Failure;
    use crate::server::runtime::{Refusal, Unavailable};

    #[test]
    fn what_may_have_been_executed_is_repeated_only_if_that_is_safe() {
        let is_held = |reason, sent, can_repeat| {
            let refusal = Refusal::Unavailable { reason, sent, detail: String::new() };
            !patience(&Failure::Refused(refusal).into(), can_repeat).is_zero()
        };
        assert!(is_held(Unavailable::NoView, false, false));
        assert!(is_held(Unavailable::NoView, true, true));
        assert!(!is_held(Unavailable::NoView, true, false));
        assert!(!is_held(Unavailable::ShuttingDown, false, true));
        assert!(patience(&Failure::Refused(Refusal::StorageFull).into(), true).is_zero());
    }
}
