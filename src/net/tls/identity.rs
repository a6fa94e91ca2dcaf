//! A replica's certificate and key.

use std::sync::Arc;

use rustls::ServerConfig;
use rustls::sign::SingleCertAndKey;
use x509_parser::prelude::X509Certificate;

use super::causes;
use super::dates::{Dates, fields};
use super::key_holder::KeyHolder;
use super::pem::{self, PROVIDER};
use crate::net::watched::File;

/// What is spoken inside TLS.
#[derive(Clone, Copy)]
pub(crate) enum Protocol {
    /// HTTP/2, or HTTP/1.1 if the caller offers only that.
    Grpc,
    /// HTTP/1.1.
    Http,
}

/// What a replica shows to its callers.
pub(crate) struct Identity {
    grpc: Arc<ServerConfig>,
    http: Arc<ServerConfig>,
    dates: Dates,
    /// Why callers refuse the certificate at any date.
    flaw: Option<String>,
}

impl Identity {
    /// Reads a chain and its key. With `asks_callers`, handshakes ask for the caller's certificate.
    ///
    /// # Errors
    /// Names the file and the cause. An expired certificate is no error, because the ring still needs this replica.
    pub(crate) fn parse(chain: &File, key: &File, asks_callers: bool) -> Result<Self, String> {
        let pair = pem::pair(chain, key)?;
        let dates = Dates::of_chain(chain)?;
        let flaw = fields(&pair.cert[0]).as_ref().and_then(flaw);
        let flaw =
            flaw.map(|why| chain.error(&format!("callers can refuse the certificate: {why}")));
        let builder = ServerConfig::builder_with_provider(PROVIDER.clone())
            .with_safe_default_protocol_versions()
            .expect("the provider has the default versions");
        let builder = match asks_callers {
            true => builder.with_client_cert_verifier(Arc::new(KeyHolder)),
            false => builder.with_no_client_auth(),
        };
        let config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(pair)));
        let speaking = |protocols: &[&str]| {
            let mut config = config.clone();
            config.alpn_protocols = protocols.iter().map(|&protocol| protocol.into()).collect();
            Arc::new(config)
        };
        let (grpc, http) = (speaking(&["h2", "http/1.1"]), speaking(&["http/1.1"]));
        Ok(Self { grpc, http, dates, flaw })
    }

    pub(super) fn config(&self, protocol: Protocol) -> Arc<ServerConfig> {
        Arc::clone(match protocol {
            Protocol::Grpc => &self.grpc,
            Protocol::Http => &self.http,
        })
    }

    /// The earliest expiry in the chain, in seconds since 1970.
    pub(crate) fn expires(&self) -> u64 {
        self.dates.expires()
    }

    /// Why callers refuse the chain, or soon will.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        self.dates.warnings().chain(self.flaw.clone())
    }
}

fn flaw(own: &X509Certificate<'_>) -> Option<&'static str> {
    if own.is_ca() {
        Some(causes::IS_CA)
    } else if matches!(own.subject_alternative_name(), Ok(None)) {
        Some(causes::NO_NAMES)
    } else {
        (!own.extended_key_usage().ok()??.value.server_auth).then_some(causes::NOT_FOR_SERVERS)
    }
}
