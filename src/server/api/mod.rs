//! The edge of a replica: its ports for gRPC, HTTP and SQS.

mod access;
mod bounds;
mod calls;
mod deadline;
mod errors;
mod executor;
mod http;
mod no_space;
mod queues;
mod request;
mod services;
mod shares;
mod sqs;
#[cfg(test)]
mod tests;
mod transport;

use std::future::pending;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::service::Routes;
use tonic::transport::{Error, Server};
use tonic_health::pb::health_server::HealthServer;
use tower::ServiceBuilder;
use tower::util::{BoxCloneService, BoxCloneSyncService, MapRequestLayer, MapResponseLayer};

use self::access::audit::changes::log_change;
use self::access::identify;
use self::bounds::capacity::Capacity;
use self::bounds::{admission, long_answers};
pub(crate) use self::services::last_backup::LastBackup;
use self::services::{admin, health, integers, monitor, reflection};
use self::transport::connections::Permits;
use self::transport::{compression, connections, refusals};
use crate::net::proto::ft_queue_admin_server::FtQueueAdminServer;
use crate::net::proto::ft_queue_server::FtQueueServer;
use crate::net::proto::monitor_server::MonitorServer;
use crate::net::tls::Protocol;
use crate::net::{proto, tasks};
use crate::server::monitor::Monitor;
use crate::server::runtime::{Backups, Durability, Handle};

pub(crate) use access::audit::changes::log_callers;
pub(crate) use access::denial::Denial;
pub(crate) use access::gate::{Gate, Purpose, viewer};
pub(crate) use access::security::Security;
pub(crate) use calls::CallStats;
pub(crate) use http::{HttpPort, serve_probes};
pub(crate) use queues::offline;
pub(crate) use shares::Shares;
pub(crate) use sqs::{SqsPort, SqsSettings};
pub(crate) use transport::origin::Origin;

/// The largest request, in bytes. The largest that makes sense has less than 200.
const MAX_REQUEST: usize = 4 << 10;
/// The headers of a request, in bytes.
const MAX_HEADERS: u32 = 16 << 10;
/// The numbers of stream resets after which a connection is closed: resets by the server for the caller's errors
/// (RUSTSEC-2024-0003), and resets by the caller of streams that the server has not accepted yet (CVE-2023-44487). tonic
/// would set no limit.
///
/// A stream that the caller reset takes memory until the server accepts it, but no longer counts among its calls. Callers
/// who cancel calls never reach the second limit: a connection reads fewer in a turn (`connections::TURN`).
const MAX_RESETS: (usize, usize) = (1_024, 1_024);
/// The keepalive interval, and how long the caller has to answer the ping.
const KEEPALIVE: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(20));

/// What the edge must know of how the replica was started.
pub(crate) struct Settings {
    pub(crate) durability: Durability,
    /// The replica's memory, in bytes.
    pub(crate) memory: u64,
    /// The runtime of the replication thread. The edge can run on it, or on other threads.
    pub(crate) replication: tokio::runtime::Handle,
    /// Only in a test server: the time at which its clock stands, in milliseconds since 1970.
    pub(crate) test_start: Option<u64>,
}

/// Where callers connect.
pub(crate) struct Ports {
    pub grpc: TcpListener,
    /// Whether the gRPC port also serves Connect's unary calls.
    pub has_connect: bool,
    pub http: Option<HttpPort>,
    pub sqs: Option<SqsPort>,
}

/// What watches a replica, for its page and its metrics.
#[derive(Clone)]
pub(crate) struct Observers {
    pub calls: CallStats,
    pub monitor: Monitor,
    pub last_backup: LastBackup,
    pub shares: Shares,
}

/// Serves calls and counts them in `calls`, until `stop` completes and all connections have closed. Idle connections are
/// closed at once. No call is cut off, so the caller of this function must bound the wait.
///
/// # Errors
/// When the server cannot be built or fails as a whole.
pub(crate) async fn serve(
    ports: Ports,
    Observers { calls, monitor, last_backup, shares }: Observers,
    replica: Handle,
    backups: Backups,
    settings: Settings,
    security: Security,
    stop: impl Future<Output = ()> + Send,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let capacity = Capacity::of(settings.memory);
    let health = health::Health::new(replica.readiness(), settings.replication);
    let health = HealthServer::new(health.with_replica(replica.clone()));
    let gate = security.gate.clone();
    if gate.asks_who() {
        replica.log_changes_by(log_change);
    }
    let grace = monitor.grace();
    let monitor = monitor::Service::new(
        monitor,
        replica.clone(),
        security.clone(),
        shares.clone(),
        &capacity,
    );
    let monitor = MonitorServer::new(monitor);
    let admin = admin::Admin::new(
        replica.clone(),
        backups,
        last_backup,
        settings.durability,
        security,
        shares.clone(),
    );
    let admin = FtQueueAdminServer::new(admin);
    let executor = || executor::Executor::new(replica.clone(), gate.clone());
    let queues = queues::bounded(queues::QueuesService::new(executor(), grace, &capacity));
    let queue = FtQueueServer::new(integers::Service::new(executor()));
    let (mut routes, mut descriptors) = (Routes::default(), vec![proto::DESCRIPTORS]);
    if let Some(start) = settings.test_start {
        routes = routes.add_service(queues::testing::service(replica.clone(), start));
        descriptors.push(proto::TEST_DESCRIPTORS);
    }
    let routes = routes
        .add_service(queue.max_decoding_message_size(MAX_REQUEST))
        .add_service(queues)
        .add_service(admin.max_decoding_message_size(MAX_REQUEST))
        .add_service(monitor.max_decoding_message_size(MAX_REQUEST))
        .add_service(health.max_decoding_message_size(MAX_REQUEST))
        .add_service(reflection::service(&descriptors)?.max_decoding_message_size(MAX_REQUEST));
    let service = ServiceBuilder::new()
        .layer(calls)
        .layer(identify::Identify(gate.clone()))
        .layer(admission::Admission)
        .layer(MapRequestLayer::new(deadline::begin))
        .layer(MapRequestLayer::new(compression::look_at_messages))
        .layer(MapRequestLayer::new(reflection::in_one_version))
        .layer(MapResponseLayer::new(refusals::explain))
        .layer(MapResponseLayer::new(long_answers::hold))
        .service(routes.prepare());
    tasks::spawn(shares::upkeep::keep_up(shares.clone(), replica.clone(), gate.clone()));
    let permits = Permits::of(shares);
    let accept =
        |port, protocol| connections::accept(port, protocol, gate.clone(), permits.clone());
    let (tell, stopping) = watch::channel(false);
    let (grpc, mut others) = (BoxCloneSyncService::new(service.clone()), Vec::new());
    let bridge = Arc::new(http::Bridge::new(grpc.clone(), descriptors));
    let connect = http::grpc_port::router(bridge.clone(), ports.has_connect, &capacity);
    let (http_1, http_2) = connections::by_version(accept(ports.grpc, Protocol::Grpc));
    others.push(tasks::spawn(http::serve(http_1, connect.clone(), http::IDLE, stopping.clone())));
    if let Some(HttpPort { listener, hosts }) = ports.http {
        let (incoming, router) = (accept(listener, Protocol::Http), http::router(bridge, hosts));
        others.push(tasks::spawn(http::serve(incoming, router, http::IDLE, stopping.clone())));
    }
    if let Some(SqsPort { listener, settings }) = ports.sqs {
        let router = sqs::router(settings, grpc, replica, gate.clone())?;
        let incoming = accept(listener, Protocol::Http);
        others.push(tasks::spawn(http::serve(incoming, router, sqs::IDLE, stopping)));
    }
    let stop = Box::pin(async {
        stop.await;
        // A caller that is sent away connects again at once. A port that was still open would take its call and never read it,
        // and the caller could not know that it was not executed.
        permits.close_ports().await;
        tell.send_replace(true);
    });
    run(http_2, capacity, http::grpc_port::beside(service, connect), stop).await?;
    for port in others {
        port.await?;
    }
    Ok(())
}

/// Serves only these routes, for ever. Used to measure the cost of gRPC alone.
///
/// # Errors
/// When the server fails as a whole.
pub(crate) async fn serve_bare(listener: TcpListener, routes: Routes) -> Result<(), Error> {
    let service = BoxCloneService::new(routes.prepare());
    let capacity = Capacity::of(u64::MAX);
    let permits = Permits::of(Shares::of_replica(u64::MAX));
    let incoming = connections::accept(listener, Protocol::Grpc, Arc::default(), permits);
    run(incoming, capacity, service, Box::pin(pending())).await
}

/// The HTTP/2 server. It is not generic, so it is compiled once.
async fn run(
    incoming: connections::Incoming,
    capacity: Capacity,
    service: BoxCloneService<Request<Body>, Response<Body>, !>,
    stop: Pin<Box<dyn Future<Output = ()> + Send + '_>>,
) -> Result<(), Error> {
    let windows = capacity.windows();
    Server::builder()
        .max_concurrent_streams(capacity.calls_of_connection())
        .initial_stream_window_size(windows.0)
        .initial_connection_window_size(windows.1)
        .http2_max_header_list_size(MAX_HEADERS)
        .http2_max_local_error_reset_streams(Some(MAX_RESETS.0))
        .http2_max_pending_accept_reset_streams(Some(MAX_RESETS.1))
        .http2_keepalive_interval(Some(KEEPALIVE.0))
        .http2_keepalive_timeout(Some(KEEPALIVE.1))
        .serve_with_incoming_shutdown(service, incoming, stop)
        .await
}
