//! One connection of one caller, for the generated clients. It never connects again, and repeats no call.

use std::error::Error;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{Item, NewItem, PushRequest, ReceiveRequest};
use http_body_util::StreamBody;
use hyper::body::{Frame, Incoming};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper::header::{AUTHORIZATION, HeaderValue};
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustls::ClientConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_stream::StreamExt as _;
use tonic::Status;
use tonic::body::Body;
use tower::Service;

use super::backlog::calls::seconds;

/// How a caller connects.
#[derive(Clone)]
pub(crate) struct Dialer {
    pub(crate) replica: SocketAddr,
    /// Its own address on loopback. With none, the system chooses.
    pub(crate) source: Option<Ipv4Addr>,
    pub(crate) tls: Option<Arc<ClientConfig>>,
    pub(crate) token: Option<String>,
    /// How many bytes of a response it takes in before they are read. With none, the longest response fits.
    pub(crate) window: Option<u32>,
}

/// Clones share the connection. It closes with the last clone and the last call.
#[derive(Clone)]
pub(crate) struct Connection {
    requests: SendRequest<Body>,
    authorization: Option<HeaderValue>,
}

impl Dialer {
    /// Without TLS and without a token.
    pub(crate) fn to(replica: SocketAddr) -> Self {
        Self { replica, source: None, tls: None, token: None, window: None }
    }

    /// A connection that has sent nothing.
    pub(crate) async fn tcp(&self) -> io::Result<TcpStream> {
        let socket = TcpSocket::new_v4()?;
        if let Some(source) = self.source {
            socket.bind(SocketAddr::from((source, 0)))?;
        }
        socket.connect(self.replica).await
    }

    /// A connection that has begun HTTP/2, and has made no call.
    pub(crate) async fn open(&self) -> Result<Connection, Box<dyn Error>> {
        let stream = self.tcp().await?;
        stream.set_nodelay(true)?;
        let requests = match self.tls.clone().map(TlsConnector::from) {
            Some(tls) => {
                let stream = tls.connect(self.replica.ip().into(), stream).await?;
                self.begin(stream).await?
            }
            None => self.begin(stream).await?,
        };
        let header = |token| HeaderValue::from_str(&format!("Bearer {token}")).unwrap();
        Ok(Connection { requests, authorization: self.token.as_ref().map(header) })
    }

    async fn begin<T>(&self, stream: T) -> hyper::Result<SendRequest<Body>>
    where
        T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let mut builder = Builder::new(TokioExecutor::new());
        builder.initial_stream_window_size(self.window);
        let (requests, connection) = builder.handshake::<_, Body>(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        Ok(requests)
    }
}

impl Connection {
    pub(crate) fn is_closed(&self) -> bool {
        self.requests.is_closed()
    }

    pub(crate) fn queues(&self) -> QueuesClient<Self> {
        QueuesClient::new(self.clone())
    }

    /// Pushes so many jobs, with bodies of this length. Like the next two, it needs no borrow, so it can be spawned.
    pub(crate) fn push(
        &self,
        queue: &str,
        count: usize,
        length: usize,
    ) -> impl Future<Output = tonic::Result<()>> + use<> {
        let (mut queues, request) = (self.queues(), push_of(queue, count, length));
        async move { queues.push(request).await.map(drop) }
    }

    /// Leases up to 100 jobs for an hour.
    pub(crate) fn receive(
        &self,
        queue: &str,
        wait: Duration,
    ) -> impl Future<Output = tonic::Result<Vec<Item>>> + use<> {
        let request = ReceiveRequest {
            queues: vec![queue.to_owned()],
            max_items: 100,
            lease_duration: seconds(3_600),
            wait: wait.try_into().ok(),
            ..ReceiveRequest::default()
        };
        let mut queues = self.queues();
        async move { queues.receive(request).await.map(|answer| answer.into_inner().items) }
    }

    /// Sends all but the last byte of a push from [`framed`]. It ends with a refusal, or after a minute.
    pub(crate) fn stall(&self, push: &Bytes) -> impl Future<Output = tonic::Result<()>> + use<> {
        let sent = Ok::<_, Status>(Frame::data(push.slice(..push.len() - 1)));
        let body = StreamBody::new(tokio_stream::once(sent).chain(tokio_stream::pending()));
        let answer = self.begin("Push", "1M", Body::new(body));
        async move { answer.await.map(drop) }
    }

    /// Calls a method of `Queues` by hand, with this `grpc-timeout`. The response's body is not read.
    pub(crate) fn begin(
        &self,
        method: &str,
        timeout: &str,
        body: Body,
    ) -> impl Future<Output = tonic::Result<Response<Incoming>>> + use<> {
        let request = Request::post(format!("/ftqueue.v1.Queues/{method}"))
            .header("content-type", "application/grpc")
            .header("grpc-timeout", timeout);
        let response = self.clone().call(request.body(body).unwrap());
        async move {
            let response = response.await.map_err(|it| Status::unavailable(it.to_string()))?;
            match Status::from_header_map(response.headers()) {
                Some(refusal) => Err(refusal),
                None => Ok(response),
            }
        }
    }
}

impl Service<Request<Body>> for Connection {
    type Response = Response<Incoming>;
    type Error = hyper::Error;
    type Future = Pin<Box<dyn Future<Output = hyper::Result<Response<Incoming>>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<hyper::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let uri = format!("http://ftqueue{}", request.uri().path());
        *request.uri_mut() = uri.parse().unwrap();
        if let Some(authorization) = &self.authorization {
            request.headers_mut().insert(AUTHORIZATION, authorization.clone());
        }
        let mut requests = self.requests.clone();
        Box::pin(async move { requests.send_request(request).await })
    }
}

/// A push of so many jobs, with bodies of this length.
pub(crate) fn push_of(queue: &str, count: usize, length: usize) -> PushRequest {
    let item = NewItem { body: vec![7; length].into(), ..NewItem::default() };
    PushRequest { queue: queue.to_owned(), items: vec![item; count], ..PushRequest::default() }
}

/// A message, behind the five bytes that gRPC puts before it.
pub(crate) fn framed(message: &impl prost::Message) -> Bytes {
    let length = u32::try_from(message.encoded_len()).unwrap().to_be_bytes();
    [&[0][..], &length[..], &message.encode_to_vec()[..]].concat().into()
}

/// Raises this process's limit on open files as far as it may.
pub(crate) fn allow_many_connections() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
}
