//! One connection that shares no code with the client, never connects again, and sends any headers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore, SupportedProtocolVersion};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::Status;
use tonic_types::StatusExt as _;

use super::site::Site;

/// A call that every known caller may make.
pub(crate) const STATUS: &str = "ftqueue.v1.FTQueueAdmin/Status";

/// How to connect; none for no TLS.
pub(crate) type Tls = Option<Arc<ClientConfig>>;

/// TLS that trusts a site's CA.
pub(crate) fn tls(site: &Site) -> Tls {
    tls_with(site, None, &rustls::version::TLS13)
}

/// The same with a certificate, which need not fit its key.
pub(crate) fn tls_with(
    site: &Site,
    own: Option<CertifiedKey>,
    version: &'static SupportedProtocolVersion,
) -> Tls {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(site.path("ca.pem")).unwrap()).unwrap();
    #[allow(deprecated, reason = "the replicas use it too")]
    let provider = rustls::crypto::ring::default_provider().into();
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&[version]);
    let builder = builder.unwrap().with_root_certificates(roots);
    Some(Arc::new(match own {
        Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
        None => builder.with_no_client_auth(),
    }))
}

pub(super) trait Io: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Io for T {}

pub(super) async fn connect(address: SocketAddr, tls: &Tls) -> std::io::Result<Box<dyn Io>> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(match tls.clone().map(TlsConnector::from) {
        Some(tls) => Box::new(tls.connect(address.ip().into(), stream).await?),
        None => Box::new(stream),
    })
}

/// A connection, and the values of `authorization` in its calls.
#[derive(Clone)]
pub(crate) struct Line(h2::client::SendRequest<Bytes>, Vec<String>);

impl Line {
    pub(crate) async fn open(address: SocketAddr, tls: &Tls) -> Option<Self> {
        let (send, connection) =
            h2::client::handshake(connect(address, tls).await.ok()?).await.ok()?;
        tokio::spawn(connection);
        Some(Self(send, Vec::new()))
    }

    /// The same connection, with one more header `authorization`.
    pub(crate) fn with(&self, authorization: &str) -> Self {
        Self(self.0.clone(), [&self.1[..], &[authorization.to_owned()]].concat())
    }

    pub(crate) fn as_caller(&self, site: &Site, caller: &str) -> Self {
        self.with(&format!("Bearer {}", site.token(caller)))
    }

    /// The first message of the answer. On a busy machine, it waits until the replica has time to verify a certificate.
    pub(crate) async fn call(&self, path: &str, message: &[u8]) -> Result<Bytes, Status> {
        let begun = Instant::now();
        loop {
            match self.call_once(path, message).await {
                Err(status) if status.message().contains("too many certificates") => {
                    assert!(begun.elapsed() < crate::cluster::LIMIT, "{status}")
                }
                answer => return answer,
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn call_once(&self, path: &str, message: &[u8]) -> Result<Bytes, Status> {
        let lost = |error: h2::Error| Status::unavailable(error.to_string());
        let mut request = hyper::Request::post(format!("https://ftqueue/{path}"));
        for value in &self.1 {
            request = request.header("authorization", value);
        }
        let request = request.header("content-type", "application/grpc").body(()).unwrap();
        let (answer, mut body) = self.0.clone().send_request(request, false).map_err(lost)?;
        let length = u32::try_from(message.len()).unwrap().to_be_bytes();
        body.send_data([&[0][..], &length, message].concat().into(), true).map_err(lost)?;
        let mut answer = answer.await.map_err(lost)?;
        if let Some(status) = Status::from_header_map(answer.headers()) {
            return Err(status);
        }
        let first = answer.body_mut().data().await.and_then(Result::ok);
        Ok(first.map(|bytes| bytes.slice(5..)).unwrap_or_default())
    }

    /// Checks that a call for the status is refused, with this reason and these words.
    pub(crate) async fn is_refused(&self, expected: &str, words: &str) {
        assert!(self.is_refused_or_closed(expected, words).await, "{words}: it was closed");
    }

    /// The same, but false if the connection is closed. That happens to invalid credentials within a second after a file has changed.
    pub(crate) async fn is_refused_or_closed(&self, expected: &str, words: &str) -> bool {
        let status = self.call(STATUS, &[]).await.expect_err(words);
        if status.get_details_error_info().is_none() {
            return false;
        }
        assert_eq!(reason(&status), expected, "{words}");
        assert!(status.message().contains(words), "{words}: {status}");
        true
    }
}

/// Checks that a new connection's certificate is refused with these words. After a file has changed, the replica can close it first.
pub(crate) async fn certificate_is_refused(address: SocketAddr, tls: &Tls, words: &str) {
    for _ in 0..5 {
        if let Some(line) = Line::open(address, tls).await
            && line.is_refused_or_closed("CERTIFICATE_INVALID", words).await
        {
            return;
        }
    }
    panic!("{words}: each connection was closed");
}

pub(crate) fn reason(status: &Status) -> String {
    status.get_details_error_info().unwrap_or_else(|| panic!("no reason: {status}")).reason
}

/// The whole answer to a request for the metrics.
pub(crate) async fn scrape(address: &str, tls: &Tls, token: Option<String>) -> String {
    let mut stream = connect(address.parse().unwrap(), tls).await.unwrap();
    let header =
        token.map(|token| format!("Authorization: Bearer {token}\r\n")).unwrap_or_default();
    let request = format!("GET /metrics HTTP/1.1\r\nHost: ftqueue\r\n{header}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    answer
}
