//! The health probes and the metrics, over HTTP.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use hyper::header::CONTENT_TYPE;
use hyper::{StatusCode, Uri};
use tokio::net::TcpListener;
use tracing::info;

use super::metrics::Metrics;
use crate::net::tasks;
use crate::server::api::serve_probes;

/// How long a connection may take in all.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Serves until the process ends.
///
/// # Errors
/// When the address cannot be used.
pub(super) async fn start(address: &str, metrics: Arc<Metrics>) -> io::Result<()> {
    let host = if address.starts_with(':') { "0.0.0.0" } else { "" };
    let listener = TcpListener::bind(format!("{host}{address}")).await.map_err(|error| {
        io::Error::other(format!("cannot serve the health probe at {address}: {error}"))
    })?;
    info!("health probe at http://{}", listener.local_addr()?);
    let respond = async |State(metrics): State<Arc<Metrics>>, uri: Uri| {
        let (status, text) = answer(uri.path(), &metrics);
        (status, [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text)
    };
    let router = Router::new().fallback(respond).with_state(metrics);
    tasks::spawn(serve_probes(listener, Arc::default(), router, TIMEOUT));
    Ok(())
}

fn answer(path: &str, metrics: &Metrics) -> (StatusCode, String) {
    let page = match path {
        // The loop runs on this thread, and each of its waits has a time limit.
        "/livez" => Ok("ok\n".to_owned()),
        "/readyz" => metrics.trouble().map_or_else(|| Ok("ok\n".to_owned()), Err),
        "/metrics" => metrics.page().map_err(|error| error.to_string()),
        _ => return (StatusCode::NOT_FOUND, "use /livez, /readyz or /metrics\n".to_owned()),
    };
    match page {
        Ok(page) => (StatusCode::OK, page),
        Err(why) => (StatusCode::SERVICE_UNAVAILABLE, why + "\n"),
    }
}
