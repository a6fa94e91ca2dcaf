//! The page that is scraped: its route, and who may read it.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Extension, Router};
use hyper::header::{ACCEPT, ALLOW, CONTENT_TYPE, WWW_AUTHENTICATE};
use hyper::{HeaderMap, StatusCode};
use tokio::net::TcpListener;
use tokio::sync::Mutex;

use super::format::Format;
use super::source::Source;
use crate::server::api::{Denial, Observers, Origin, Purpose, Security, serve_probes, viewer};
use crate::server::callers::Right;
use crate::server::runtime::{Durability, Handle};

/// Where the page is.
const PATH: &str = "/metrics";
/// What may be done with it.
const METHODS: &str = "GET, HEAD";
/// How long a connection may take in all.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Serves the page until the process ends.
pub(crate) async fn serve(
    listener: TcpListener,
    replica: Handle,
    observers: Observers,
    durability: Durability,
    security: Security,
) {
    let gate = Arc::clone(&security.gate);
    let source = Source { replica, observers, durability, security, looks: Mutex::default() };
    let wrong_method =
        async || (StatusCode::METHOD_NOT_ALLOWED, [(ALLOW, METHODS)], format!("use {METHODS}\n"));
    let router = Router::new()
        .route(PATH, get(page).fallback(wrong_method))
        .fallback(async || (StatusCode::NOT_FOUND, format!("metrics are at {PATH}\n")))
        .with_state(Arc::new(source));
    serve_probes(listener, gate, router, TIMEOUT).await;
}

async fn page(
    State(source): State<Arc<Source>>,
    Extension(origin): Extension<Arc<Origin>>,
    headers: HeaderMap,
) -> Response {
    let purpose = Purpose::SomeQueues(Right::Figures);
    let viewer = match source.security.gate.admit(&origin, &headers, "metrics", purpose) {
        Ok(pass) => viewer(Some(&pass)),
        Err(denial) => return denied(&denial),
    };
    let scrape = match source.scrape(&viewer).await {
        Ok(scrape) => scrape,
        Err(refusal) => {
            return (StatusCode::SERVICE_UNAVAILABLE, format!("{refusal:?}\n")).into_response();
        }
    };
    let accept = headers.get_all(ACCEPT).iter();
    let format = Format::accepted(accept.filter_map(|header| header.to_str().ok()));
    match scrape.page(format) {
        Ok(page) => ([(CONTENT_TYPE, format.content_type())], page).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response(),
    }
}

/// A refusal with the challenge of RFC 6750, section 3. It names an error only if a token or its rights are at fault.
fn denied(denial: &Denial) -> Response {
    let text = format!("{}: {denial}\n", denial.reason());
    let (status, challenge) = match denial {
        Denial::Busy => return (StatusCode::SERVICE_UNAVAILABLE, text).into_response(),
        Denial::TlsRequired { .. }
        | Denial::CredentialsMissing { .. }
        | Denial::AccessKeyMalformed
        | Denial::AccessKeyUnknown { .. }
        | Denial::SignatureMalformed { .. }
        | Denial::SignatureInvalid { .. }
        | Denial::CertificateInvalid { .. } => {
            (StatusCode::UNAUTHORIZED, r#"Bearer realm="ftqueue""#)
        }
        Denial::TokenMalformed | Denial::TokenUnknown { .. } => {
            (StatusCode::UNAUTHORIZED, r#"Bearer realm="ftqueue", error="invalid_token""#)
        }
        Denial::RightMissing { .. } => {
            (StatusCode::FORBIDDEN, r#"Bearer realm="ftqueue", error="insufficient_scope""#)
        }
    };
    (status, [(WWW_AUTHENTICATE, challenge)], text).into_response()
}
