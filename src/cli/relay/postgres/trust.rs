//! Which certificates of the server are accepted: those that rustls accepts, and those that PostgreSQL's manual makes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustls::CertificateError::{BadEncoding, NotValidForName, NotValidForNameContext};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{DigitallySignedStruct, Error, SignatureScheme, crypto};
use x509_parser::prelude::{X509Certificate, X509Version};

use super::p521::ALGORITHMS;

#[derive(Debug, Default)]
pub(super) struct Verifier {
    /// None if any certificate is accepted.
    pub web: Option<Arc<WebPkiServerVerifier>>,
    /// The certificates of `sslrootcert`.
    pub listed: Vec<CertificateDer<'static>>,
    pub checks_name: bool,
    /// The driver does not tell whether a connection has TLS.
    pub was_asked: AtomicBool,
}

impl Verifier {
    /// The manual's certificates are their own CA, or have version 1 and come straight from a CA. rustls refuses both.
    fn is_of_manual(&self, own: &CertificateDer<'_>, parsed: &X509Certificate<'_>) -> bool {
        let has_signed = |ca: X509Certificate<'_>| {
            ca.is_ca() && parsed.verify_signature(Some(ca.public_key())).is_ok()
        };
        let is_signed = || self.listed.iter().flat_map(parse).any(has_signed);
        parsed.validity().is_valid()
            && (self.listed.contains(own) || (parsed.version == X509Version::V1 && is_signed()))
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.was_asked.store(true, Ordering::Relaxed);
        let parsed = parse(own)?;
        if let Some(web) = self.web.as_ref().filter(|_| !self.is_of_manual(own, &parsed)) {
            match web.verify_server_cert(own, intermediates, name, ocsp, now) {
                // rustls checks the name last.
                Err(Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. })) => {
                }
                verdict => return verdict,
            }
        }
        if self.checks_name && !has_common_name(&parsed, &name.to_str()) {
            verify_server_name(&ParsedCertificate::try_from(own)?, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls12_signature(message, own, signature, &ALGORITHMS)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // By its key alone, because rustls cannot parse a certificate of version 1.
        let key = parse(own)?.tbs_certificate.subject_pki.raw.into();
        crypto::verify_tls13_signature_with_raw_key(message, &key, signature, &ALGORITHMS)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ALGORITHMS.supported_schemes()
    }
}

fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Error> {
    Ok(x509_parser::parse_x509_certificate(certificate).map_err(|_| BadEncoding)?.1)
}

/// The common name counts only in a certificate without alternative names.
fn has_common_name(certificate: &X509Certificate<'_>, host: &str) -> bool {
    let name = certificate.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
    matches!(certificate.subject_alternative_name(), Ok(None))
        && name.is_some_and(|name| name.eq_ignore_ascii_case(host))
}
