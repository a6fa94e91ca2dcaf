//! The client's side of the handshake.

use std::io;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use rustls::sign::SingleCertAndKey;
use rustls::{CertificateError, ClientConfig, Error};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::causes;
use super::pem::{self, PROVIDER};
use super::stream::Stream;
use crate::model::text::shown;
use crate::net::watched::File;

/// Makes handshakes with replicas.
pub(crate) struct Connector(TlsConnector);

impl Connector {
    /// Trusts the CAs in `ca` and no others. `own` is the caller's certificate and key, if it has them.
    ///
    /// # Errors
    /// Names the file and the cause.
    pub(crate) fn parse(ca: &File, own: Option<&(File, File)>) -> Result<Self, String> {
        let builder = ClientConfig::builder_with_provider(PROVIDER.clone())
            .with_safe_default_protocol_versions()
            .expect("the provider has the default versions")
            .with_root_certificates(pem::roots(ca)?);
        let mut config = match own {
            Some((chain, key)) => {
                let pair = SingleCertAndKey::from(pem::pair(chain, key)?);
                builder.with_client_cert_resolver(Arc::new(pair))
            }
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        // Each connection has a connector of its own, made from the newest files.
        config.resumption = Resumption::disabled();
        Ok(Self(Arc::new(config).into()))
    }

    /// Makes the handshake with a replica whose certificate must have this DNS name or IP address.
    ///
    /// # Errors
    /// What went wrong and what to do, for people. The kind is `InvalidData` unless the network is to blame.
    pub(crate) async fn connect(&self, name: &str, stream: TcpStream) -> io::Result<Stream> {
        let expected =
            server_name(name).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))?;
        let stream = self.0.connect(expected, stream).await;
        stream
            .map(|stream| Stream::Tls(Box::new(stream.into())))
            .map_err(|error| io::Error::new(error.kind(), why(&error, name)))
    }
}

/// Reads a name that a certificate can have.
///
/// # Errors
/// If it is neither a DNS name nor an IP address.
pub(crate) fn server_name(name: &str) -> Result<ServerName<'static>, String> {
    ServerName::try_from(name.to_owned())
        .map_err(|_| format!("`{}` is neither a DNS name nor an IP address", shown(name)))
}

/// Why no connection is made to a server without TLS.
pub(crate) const NO_TLS: &str = "it does not speak TLS: leave out --tls-ca";

fn why(error: &io::Error, name: &str) -> String {
    use CertificateError as Bad;
    match error.get_ref().and_then(|error| error.downcast_ref()) {
        Some(Error::InvalidMessage(_)) => NO_TLS.to_owned(),
        Some(Error::AlertReceived(rustls::AlertDescription::NoApplicationProtocol)) => {
            "it does not speak HTTP/2: name a gRPC port, or turn HTTP/2 on in the proxy; see docs/operations/proxies.md".to_owned()
        }
        Some(Error::InvalidCertificate(Bad::UnknownIssuer | Bad::BadSignature)) => {
            "its certificate is not signed by a CA in --tls-ca".to_owned()
        }
        Some(Error::InvalidCertificate(Bad::NotValidForNameContext { presented, .. }))
            if !presented.is_empty() =>
        {
            format!("its certificate does not name {name}: see --tls-name")
        }
        Some(Error::InvalidCertificate(Bad::ExpiredContext { .. })) => {
            "its certificate has expired, or that of a CA above it".to_owned()
        }
        Some(error @ Error::InvalidCertificate(_)) => {
            format!("its certificate is refused: {}", causes::of_certificate(error))
        }
        _ => format!("the TLS handshake failed: {}", shown(error.to_string())),
    }
}
