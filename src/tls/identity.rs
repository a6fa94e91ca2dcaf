//! A replica's certificate and key.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::sign::SingleCertAndKey;
use webpki::{EndEntityCert, KeyUsage};

use super::key_holder::KeyHolder;
use super::pem::{self, PROVIDER};
use crate::watched::File;

/// What is spoken inside TLS.
#[derive(Clone, Copy)]
pub(crate) enum Protocol {
    /// HTTP/2.
    Grpc,
    /// HTTP/1.1.
    Metrics,
}

/// What a replica shows to its callers.
pub(crate) struct Identity {
    grpc: Arc<ServerConfig>,
    metrics: Arc<ServerConfig>,
    path: PathBuf,
    /// When the certificate begins and ends to be valid, in seconds since 1970.
    begins: u64,
    expires: u64,
}

impl Identity {
    /// Reads a chain and its key. With `asks_callers`, handshakes ask for the caller's certificate.
    ///
    /// # Errors
    /// Names the file and the cause. An expired certificate is no error, because the ring still needs this replica.
    pub(crate) fn parse(chain: &File, key: &File, asks_callers: bool) -> Result<Self, String> {
        let pair = pem::pair(chain, key)?;
        let (begins, expires) = validity(&pair.cert[0])
            .ok_or_else(|| chain.error("the dates of the certificate cannot be read"))?;
        let builder = ServerConfig::builder_with_provider(PROVIDER.clone())
            .with_safe_default_protocol_versions()
            .expect("the provider has the default versions");
        let builder = match asks_callers {
            true => builder.with_client_cert_verifier(Arc::new(KeyHolder)),
            false => builder.with_no_client_auth(),
        };
        let config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(pair)));
        let speaking = |protocol: &str| {
            let mut config = config.clone();
            config.alpn_protocols = vec![protocol.into()];
            Arc::new(config)
        };
        let (grpc, metrics) = (speaking("h2"), speaking("http/1.1"));
        Ok(Self { grpc, metrics, path: chain.path.clone(), begins, expires })
    }

    pub(super) fn config(&self, protocol: Protocol) -> Arc<ServerConfig> {
        Arc::clone(match protocol {
            Protocol::Grpc => &self.grpc,
            Protocol::Metrics => &self.metrics,
        })
    }

    /// When the certificate expires, in seconds since 1970.
    pub(crate) fn expires(&self) -> u64 {
        self.expires
    }

    /// A warning if the certificate is not valid now, or in the last tenth of its time.
    pub(crate) fn warning(&self) -> Option<String> {
        let now = UnixTime::now().as_secs();
        let what = match self.expires.checked_sub(now) {
            None => "has expired, so callers refuse it: replace it".to_owned(),
            Some(_) if now < self.begins => "is not valid yet: check the clocks".to_owned(),
            Some(left) if left >= (self.expires - self.begins) / 10 => return None,
            Some(..86_400) => "expires within a day: replace it".to_owned(),
            Some(left) => format!("expires within {} days: replace it", left / 86_400 + 1),
        };
        Some(format!("{}: the certificate {what}", self.path.display()))
    }
}

/// The dates of a certificate. webpki gives them only in its errors; asking it so saves a second X.509 parser.
fn validity(certificate: &CertificateDer<'_>) -> Option<(u64, u64)> {
    let certificate = EndEntityCert::try_from(certificate).ok()?;
    let error_at = |seconds| {
        let time = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        certificate.verify_for_usage(&[], &[], &[], time, KeyUsage::server_auth(), None, None).err()
    };
    let begins = match error_at(0)? {
        webpki::Error::CertNotValidYet { not_before, .. } => not_before.as_secs(),
        _ => 0,
    };
    match error_at(u64::MAX)? {
        webpki::Error::CertExpired { not_after, .. } => Some((begins, not_after.as_secs())),
        _ => None,
    }
}
