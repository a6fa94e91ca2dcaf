//! `GET /health`, for load balancers. Like the probes of gRPC, it needs neither TLS nor credentials.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::IntoResponse;
use http_body_util::BodyExt as _;
use hyper::header::CACHE_CONTROL;
use hyper::{StatusCode, Uri};
use prost::Message as _;
use tonic_health::pb::HealthCheckResponse;
use tonic_health::pb::health_check_response::ServingStatus;

use super::connect::{Bridge, Format};

pub(super) const PATH: &str = "/health";

pub(super) async fn answer(
    State(bridge): State<Arc<Bridge>>,
    request: Request,
) -> impl IntoResponse {
    let (status, text) = match check(&bridge, request).await {
        Some(ServingStatus::Serving) => (StatusCode::OK, "ready\n"),
        _ => (StatusCode::SERVICE_UNAVAILABLE, "not ready\n"),
    };
    (status, [(CACHE_CONTROL, "no-store")], text)
}

async fn check(bridge: &Bridge, request: Request) -> Option<ServingStatus> {
    let (mut head, _) = request.into_parts();
    head.uri = Uri::from_static("/grpc.health.v1.Health/Check");
    let response = bridge.pass(head, async { Ok(Vec::new()) }, Format::Protobuf).await.ok()?;
    let message = response.into_body().collect().await.ok()?.to_bytes();
    Some(HealthCheckResponse::decode(message).ok()?.status())
}
