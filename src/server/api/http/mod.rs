//! The HTTP port: the page, and every unary call as JSON. A request becomes a gRPC call within this process, so both ports
//! share one code path for limits, deadlines, rights and the audit log.
//!
//! ```text
//! server    connections
//! guard     keeps other web sites out
//! connect   the Connect protocol: a request becomes a gRPC call, and its answer a response
//! request   reads and inflates a request's body within bounds
//! json      reads a request in JSON
//! answer    writes an answer in JSON
//! reads     /status.json and the other GET requests
//! refusal   errors as JSON
//! page      the page's files
//! health    GET /health
//! grpc_port the part of all this that the gRPC port serves too
//! ```

mod answer;
mod connect;
pub(super) mod grpc_port;
mod guard;
mod health;
mod heartbeat;
mod json;
mod page;
mod reads;
mod refusal;
mod request;
mod server;

use std::sync::Arc;

use axum::routing::get;
use axum::{Router, middleware};
use tokio::net::TcpListener;

pub(super) use self::connect::{Bridge, Grpc, PREFIX, failed};
pub(super) use self::guard::Hosts;
use self::refusal::Refusal;
pub(super) use self::request::Budget;
pub(crate) use self::server::serve_probes;
pub(super) use self::server::{IDLE, serve};

/// Where HTTP is served.
pub(crate) struct HttpPort {
    pub listener: TcpListener,
    /// The names by which it can be called, besides `localhost` and IP addresses.
    pub hosts: Vec<String>,
}

pub(super) fn router(bridge: Arc<Bridge>, hosts: Vec<String>) -> Router {
    let hosts = Arc::new(Hosts(hosts));
    let with_read = |router: Router<_>, (path, method)| {
        router.route(path, get(move |bridge, request| reads::read(method, bridge, request)))
    };
    reads::READS
        .into_iter()
        .fold(Router::new(), with_read)
        .fallback(connect::call)
        .layer(middleware::from_fn_with_state(Arc::clone(&hosts), guard::own_pages))
        // The page's files are no secret. They load for any origin, so that the page can show why its calls are refused.
        .route("/", get(page::index))
        .route("/assets/{name}", get(page::asset))
        .method_not_allowed_fallback(async || Refusal::wrong_method("GET, HEAD"))
        .layer(middleware::from_fn_with_state(hosts, guard::known_hosts))
        // A load balancer can send any host, or none.
        .route(health::PATH, get(health::answer))
        .with_state(bridge)
}
