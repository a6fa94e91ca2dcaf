//! One HTTP/2 connection to one socket address, with or without TLS.
//!
//! A tonic `Channel` would connect again by itself when the connection was lost: to the same address, which may be
//! another machine's by then.

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper::header::AUTHORIZATION;
use hyper::http::uri::PathAndQuery;
use hyper::http::{Request, Response, Uri};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use prost::Message;
use tokio::net::{TcpStream, lookup_host};
use tonic::Streaming;
use tonic::body::Body;
use tonic::client::Grpc;
use tower::Service;

use super::codec::Encoded;
use super::credentials::{Contents, Credentials, PLAIN_TOKEN, can_carry_token};
use super::endpoint::Endpoint;
use super::failure::{Failure, deepest};
use super::foreign::NotGrpc;
use crate::net::proto::{StatusRequest, StatusResponse};
use crate::net::tasks;
use crate::net::tls::Stream;

/// How long a connection with calls in flight can be silent before the peer is pinged, and how long the reply can take.
/// Otherwise a connection whose peer has vanished would hang for as long as TCP retransmits: minutes.
const KEEPALIVE: Duration = Duration::from_secs(5);

/// A future behind a pointer: its code is compiled once, and not into each of its callers.
type Boxed<'a, T> = Pin<Box<dyn Future<Output = Result<T, Failure>> + Send + 'a>>;

/// A connection. Clones share it; it is closed when the last one is dropped.
#[derive(Clone)]
pub(crate) struct Link {
    requests: http2::SendRequest<Body>,
    opened: Arc<Opened>,
}

/// What a connection was opened with.
struct Opened {
    /// What calls name as their authority: the endpoint or the TLS name, whichever address this is. Proxies route by it.
    origin: Uri,
    credentials: Contents,
}

impl Link {
    /// Connects to the first address of an endpoint that accepts, within `timeout`.
    ///
    /// # Errors
    /// A failure whose cause is `NotConnected`.
    pub(crate) fn connect<'a>(
        endpoint: &'a Endpoint,
        credentials: &'a Credentials,
        timeout: Duration,
    ) -> Boxed<'a, Self> {
        let connecting = async move {
            let found = lookup_host(endpoint.as_str()).await.map_err(|error| failed(&error))?;
            let addresses: Vec<_> = found.collect();
            // An unresponsive address uses only its share of the timeout.
            let share = timeout / u32::try_from(addresses.len().max(1)).unwrap_or(u32::MAX);
            let mut failure = Failure::not_connected_in_time();
            for address in addresses {
                match tokio::time::timeout(share, TcpStream::connect(address)).await {
                    Ok(Ok(stream)) => return Self::over(stream, endpoint, credentials).await,
                    Ok(Err(error)) => failure = failed(&error),
                    Err(_) => {}
                }
            }
            Err(failure)
        };
        Box::pin(async move {
            tokio::time::timeout(timeout, connecting)
                .await
                .map_err(|_| Failure::not_connected_in_time())?
        })
    }

    /// Connects to one address of an endpoint.
    ///
    /// # Errors
    /// A failure whose cause is `NotConnected`.
    pub(super) async fn open(
        address: SocketAddr,
        endpoint: &Endpoint,
        credentials: &Credentials,
    ) -> Result<Self, Failure> {
        let stream = TcpStream::connect(address).await.map_err(|error| failed(&error))?;
        Self::over(stream, endpoint, credentials).await
    }

    fn over<'a>(
        stream: TcpStream,
        endpoint: &'a Endpoint,
        credentials: &'a Credentials,
    ) -> Boxed<'a, Self> {
        Box::pin(async move {
            // Calls are small and wait for nothing, so no packet is held back.
            stream.set_nodelay(true).map_err(|error| failed(&error))?;
            // So it ends with a reset. After a plain close, HAProxy keeps a Receive open, which would take a job.
            drop(stream.set_zero_linger());
            let name = credentials.name.as_deref().unwrap_or_else(|| endpoint.host());
            let given_name = credentials.name.as_deref();
            let credentials = credentials.read().await.map_err(Failure::misconfigured)?;
            let (scheme, stream) = match credentials.connector().map_err(Failure::misconfigured)? {
                Some(tls) => ("https", tls.connect(name, stream).await),
                None if credentials.token.is_some() && !can_carry_token(&stream) => {
                    return Err(Failure::misconfigured(PLAIN_TOKEN.to_owned()));
                }
                None => ("http", Ok(Stream::Plain(stream))),
            };
            let (requests, connection) = http2::Builder::new(TokioExecutor::new())
                .timer(TokioTimer::new())
                .keep_alive_interval(KEEPALIVE)
                .keep_alive_timeout(KEEPALIVE)
                .handshake(TokioIo::new(stream.map_err(|error| no_handshake(&error))?))
                .await
                .map_err(|error| failed(&error))?;
            // The calls on the connection get the reason if it ends.
            tasks::spawn(async { drop(connection.await) });
            let opened =
                Arc::new(Opened { origin: endpoint.origin(scheme, given_name), credentials });
            Ok(Self { requests, opened })
        })
    }

    /// Whether calls can be made on it, as far as is known.
    pub(super) fn is_open(&self) -> bool {
        !self.requests.is_closed()
    }

    /// Whether the files of the credentials have changed since it was opened.
    pub(super) async fn is_outdated(&self, credentials: &Credentials) -> bool {
        credentials.read().await.as_ref() != Ok(&self.opened.credentials)
    }

    /// Sends an encoded request once, and waits at most `timeout` for its answer. The replica is told the timeout.
    ///
    /// # Errors
    /// A failure; its outcome says what is known of the operation.
    pub(crate) fn unary(
        self,
        path: &'static str,
        request: Vec<u8>,
        timeout: Duration,
    ) -> Boxed<'static, Bytes> {
        Box::pin(async move {
            let (mut grpc, path) = (self.grpc(), PathAndQuery::from_static(path));
            let answer =
                tokio::time::timeout(timeout, grpc.unary(within(timeout, request), path, Encoded));
            let answer = answer.await.map_err(|_| Failure::no_answer())?;
            answer.map(tonic::Response::into_inner).map_err(|status| Failure::from_status(&status))
        })
    }

    /// Asks for the replica's status, and waits at most `timeout`.
    ///
    /// # Errors
    /// If it does not say.
    pub(crate) async fn status(self, timeout: Duration) -> Result<StatusResponse, Failure> {
        let request = StatusRequest {}.encode_to_vec();
        decode(self.unary("/ftqueue.v1.FTQueueAdmin/Status", request, timeout).await?)
    }

    /// Asks for a stream of answers. The replica is told to begin within `timeout`; the caller limits the wait.
    ///
    /// # Errors
    /// If the stream does not begin.
    pub(crate) async fn stream(
        self,
        path: &'static str,
        request: Vec<u8>,
        timeout: Duration,
    ) -> Result<Answers, Failure> {
        let (mut grpc, path) = (self.clone().grpc(), PathAndQuery::from_static(path));
        let begun = grpc.server_streaming(within(timeout, request), path, Encoded).await;
        let stream = begun.map_err(|status| Failure::from_status(&status))?.into_inner();
        Ok(Answers { stream, _link: self })
    }

    fn grpc(self) -> Grpc<Self> {
        let origin = self.opened.origin.clone();
        Grpc::with_origin(self, origin)
    }
}

/// A stream of answers.
pub(crate) struct Answers {
    stream: Streaming<Bytes>,
    _link: Link,
}

impl Answers {
    /// The next answer; none at the end.
    ///
    /// # Errors
    /// If the stream breaks off.
    pub(crate) async fn next<T: Message + Default>(&mut self) -> Result<Option<T>, Failure> {
        let next = self.stream.message().await.map_err(|status| Failure::from_status(&status))?;
        next.map(decode).transpose()
    }
}

/// Reads an answer.
///
/// # Errors
/// If the bytes are no such message.
pub(crate) fn decode<T: Message + Default>(answer: Bytes) -> Result<T, Failure> {
    T::decode(answer).map_err(|error| Failure::bad_answer(&error.to_string()))
}

fn within(timeout: Duration, message: Vec<u8>) -> tonic::Request<Vec<u8>> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(timeout);
    request
}

fn no_handshake(error: &io::Error) -> Failure {
    match error.kind() {
        io::ErrorKind::InvalidData => Failure::misconfigured(error.to_string()),
        _ => Failure::not_connected(error.to_string()),
    }
}

fn failed(error: &(dyn Error + 'static)) -> Failure {
    Failure::not_connected(deepest(error))
}

impl Service<Request<Body>> for Link {
    type Response = Response<Incoming>;
    type Error = Box<dyn Error + Send + Sync>;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    /// Always ready: a request on a closed connection fails, and says that it was not sent.
    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if let Some(token) = &self.opened.credentials.token {
            request.headers_mut().insert(AUTHORIZATION, token.clone());
        }
        let response = self.requests.send_request(request);
        Box::pin(async { Ok(NotGrpc::check(response.await?)?) })
    }
}
