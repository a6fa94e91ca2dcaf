//! HTTP/1.1 on the ports for HTTP, SQS, gRPC, metrics and probes. A connection has one request at a time, which keeps its bounds simple.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{timeout, timeout_at};
use tokio_stream::StreamExt as _;
use tonic::transport::server::Connected as _;
use tower::ServiceExt as _;
use tracing::debug;

use super::heartbeat::{self, Heartbeat};
use crate::net::tasks::erased;
use crate::net::tls::Protocol;
use crate::server::api::MAX_HEADERS;
use crate::server::api::access::gate::Gate;
use crate::server::api::bounds::long_answers::owning;
use crate::server::api::shares::Shares;
use crate::server::api::transport::connections::{self, Connection, Permits};
use crate::server::api::transport::origin::Origin;

/// How long the HTTP port keeps an idle connection. A request that crosses the close is lost,
/// so a proxy should close first. Most keep an idle connection for 60 to 90 s, and some load balancers for 600 s.
pub(in crate::server::api) const IDLE: Duration = Duration::from_secs(620);
/// How long the rest of a refused request is read and discarded.
const LINGER: Duration = Duration::from_secs(2);
/// The most connections of a port for metrics or probes. A further one closes the oldest of the address that has the most.
const PROBES: usize = 16;
/// The most bytes of a request there.
const MAX_PROBE: usize = 8 << 10;

/// How long a connection can stay.
#[derive(Clone, Copy)]
enum Stay {
    /// Until the headers of its next request have not arrived for so long.
    UntilIdle(Duration),
    /// For one short request, and so long in all.
    Once(Duration),
}

/// Serves connections until `stopping` is true, and then until their requests are answered. A connection is closed if the
/// headers of its next request have not arrived within `idle`.
pub(in crate::server::api) async fn serve(
    incoming: connections::Incoming,
    router: Router,
    idle: Duration,
    stopping: watch::Receiver<bool>,
) {
    serve_all(incoming, router, Stay::UntilIdle(idle), stopping).await;
}

/// Serves metrics or probes until the process ends: one request a connection, few connections, and none for longer than `within`.
/// They have seats of their own, so callers that fill the other ports keep no scrape out.
pub(crate) async fn serve_probes(
    listener: TcpListener,
    gate: Arc<Gate>,
    router: Router,
    within: Duration,
) {
    let permits = Permits::of(Shares::of_guests(PROBES));
    let incoming = connections::accept(listener, Protocol::Http, gate, permits);
    let (_never, stopping) = watch::channel(false);
    serve_all(incoming, router, Stay::Once(within), stopping).await;
}

async fn serve_all(
    mut incoming: connections::Incoming,
    router: Router,
    stay: Stay,
    stopping: watch::Receiver<bool>,
) {
    let mut open = JoinSet::new();
    let mut stop = pin!(stopped(stopping.clone()));
    loop {
        tokio::select! {
            Some(Ok(connection)) = incoming.next() => {
                let accepted = connection.accepted;
                let talk = erased(talk(connection, router.clone(), stay, stopping.clone()));
                open.spawn(match stay {
                    Stay::UntilIdle(_) => talk,
                    Stay::Once(within) => erased(async move {
                        timeout_at(accepted + within, talk).await.unwrap_or_default();
                    }),
                });
            }
            Some(_) = open.join_next() => {}
            () = &mut stop => break,
        }
    }
    drop(incoming);
    while open.join_next().await.is_some() {}
}

async fn stopped(mut stopping: watch::Receiver<bool>) {
    // An error means that the sender is gone, which also counts as a stop.
    stopping.wait_for(|stop| *stop).await.map(|_| ()).unwrap_or_default();
}

async fn talk(
    mut connection: Connection,
    router: Router,
    stay: Stay,
    stopping: watch::Receiver<bool>,
) {
    let (keep_alive, idle, max_headers) = match stay {
        Stay::UntilIdle(idle) => (true, idle, MAX_HEADERS as usize),
        Stay::Once(within) => (false, within, MAX_PROBE),
    };
    let origin = connection.connect_info();
    let heartbeat = &Heartbeat::default();
    let service = service_fn(move |mut request: Request<Incoming>| {
        let origin = Arc::clone(&origin);
        request.extensions_mut().insert(Arc::clone(&origin));
        let interval = heartbeat::interval(&request);
        let response = router.clone().oneshot(request);
        async move {
            let response = match interval {
                Some(interval) => heartbeat.during(response, interval).await,
                None => response.await,
            };
            response.map(|response| unread_until_sent(response, origin))
        }
    });
    {
        let mut served = pin!(
            http1::Builder::new()
                .timer(TokioTimer::new())
                .header_read_timeout(idle)
                .keep_alive(keep_alive)
                .max_buf_size(max_headers)
                .writev(true)
                .serve_connection(TokioIo::new(heartbeat.on(&mut connection)), service)
        );
        tokio::select! {
            ended = &mut served => if let Err(error) = ended {
                debug!(%error, "an HTTP connection failed");
            },
            () = stopped(stopping) => {
                served.as_mut().graceful_shutdown();
                return drop(served.await);
            }
        }
    }
    // Until the writing side is closed, the caller believes that the connection is open, and its next request would be
    // discarded below.
    drop(connection.shutdown().await);
    // To close a socket with unread bytes resets it, and a caller that is still sending would not see why it was refused.
    drop(timeout(LINGER, tokio::io::copy(&mut connection, &mut tokio::io::sink())).await);
}

/// Counts a response as unread until the socket has taken it. A connection that leaves one unread for long is closed.
fn unread_until_sent(response: Response<Body>, origin: Arc<Origin>) -> Response<Body> {
    let counted = move |bytes: Bytes| owning(bytes, origin.unread.add());
    response.map(|body| Body::new(body.map_frame(move |frame| frame.map_data(&counted))))
}

#[cfg(test)]
mod tests {
    use std::io::{self, Read as _, Write as _};
    use std::net::TcpStream;

    use axum::routing::get;
    use tokio::task::{spawn_blocking, yield_now};
    use tokio::time::advance;

    use super::*;

    /// A connection that has had a request, and has then been idle for so long. Time stands still afterwards.
    async fn idle_for(time: Duration) -> (TcpStream, impl Sized) {
        // Tokio's paused clock skips ahead by itself, unless a blocking task runs.
        let (hold, held) = std::sync::mpsc::channel::<()>();
        spawn_blocking(move || held.recv());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut caller = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        caller.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        let incoming =
            connections::accept(listener, Protocol::Http, Arc::default(), Permits::up_to(1));
        let (stop, stopping) = watch::channel(false);
        tokio::spawn(serve(
            incoming,
            Router::new().route("/", get(async || "fine")),
            IDLE,
            stopping,
        ));
        assert!(request(&mut caller).await.unwrap().ends_with("fine"));
        for _ in 0..time.as_secs() {
            advance(Duration::from_secs(1)).await;
            yield_now().await;
        }
        (caller, (hold, stop))
    }

    async fn request(caller: &mut TcpStream) -> io::Result<String> {
        caller.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")?;
        read(caller).await
    }

    /// What arrives next; nothing if the server has closed its side.
    async fn read(caller: &TcpStream) -> io::Result<String> {
        let (mut caller, mut bytes) = (caller.try_clone()?, [0; 1_024]);
        let read = move || caller.read(&mut bytes).map(|length| bytes[..length].to_vec());
        Ok(String::from_utf8(spawn_blocking(read).await??).unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_connection_outlasts_that_of_a_proxy() {
        for seconds in [31, 601] {
            let (mut caller, _server) = idle_for(Duration::from_secs(seconds)).await;
            assert!(request(&mut caller).await.unwrap().ends_with("fine"), "after {seconds} s");
        }
    }

    #[tokio::test]
    async fn a_connection_closes_for_another_although_its_next_request_has_begun() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let incoming =
            connections::accept(listener, Protocol::Http, Arc::default(), Permits::up_to(0));
        let ((_stop, stopping), (begin, mut begun)) = (watch::channel(false), watch::channel(()));
        let never = move || {
            begin.send_replace(());
            std::future::pending::<()>()
        };
        tokio::spawn(serve(incoming, Router::new().route("/", get(never)), IDLE, stopping));
        let mut caller = TcpStream::connect(address).unwrap();
        caller.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        caller.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\nGET").unwrap();
        begun.changed().await.unwrap();
        let _next = TcpStream::connect(address).unwrap();
        assert_eq!(read(&caller).await.unwrap(), "");
    }

    #[tokio::test]
    async fn a_probe_is_cut_at_its_time_although_its_request_has_arrived() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut caller = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        caller.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        caller.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
        let router = Router::new().route("/", get(std::future::pending::<()>));
        tokio::spawn(serve_probes(listener, Arc::default(), router, Duration::from_millis(500)));
        assert_eq!(read(&caller).await.unwrap(), "");
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_sees_the_end_as_soon_as_requests_are_no_longer_served() {
        let (caller, _server) = idle_for(IDLE + LINGER / 2).await;
        assert_eq!(read(&caller).await.unwrap(), "");
    }
}
