//! Which certificates of the server are accepted. libpq accepts more than the web's rules do.

use std::path::{Path, PathBuf};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use x509_parser::certificate::X509Certificate;

/// Where Debian, Red Hat, SUSE, and Alpine or macOS keep their CAs.
const SYSTEM_ROOTS: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// What is checked. The paths are files of CAs.
pub(super) enum Trust {
    Any,
    Issuer(PathBuf),
    /// The issuer and the host's name.
    Name(PathBuf),
}

impl Trust {
    /// The system's CAs. `chosen` is the value of `SSL_CERT_FILE`.
    pub(super) fn system(chosen: Option<String>) -> Result<Self, String> {
        let found = || SYSTEM_ROOTS.into_iter().map(PathBuf::from).find(|path| path.exists());
        let path = chosen.map(PathBuf::from).or_else(found);
        Ok(Self::Name(path.ok_or("this system has no file of CAs: give sslrootcert=FILE")?))
    }

    /// Reads the CAs.
    pub(super) fn verifier(
        &self,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> Result<Verifier, String> {
        let listed = match self {
            Self::Any => Vec::new(),
            Self::Issuer(path) | Self::Name(path) => certificates(path)?,
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(listed.iter().cloned());
        Ok(Verifier { listed, roots, checks_name: matches!(self, Self::Name(_)), algorithms })
    }
}

/// At least one.
pub(super) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let all = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let all = all.ok().filter(|all| !all.is_empty());
    all.ok_or_else(|| format!("cannot read a certificate in PEM from {}", path.display()))
}

#[derive(Debug)]
pub(super) struct Verifier {
    /// Empty if any certificate is accepted.
    listed: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = parse(own)?;
        if self.listed.contains(own) {
            // PostgreSQL's manual makes a self-signed certificate that is its own CA.
            if !parsed.validity().is_valid() {
                return Err(CertificateError::Expired.into());
            }
        } else if !self.listed.is_empty() {
            let (own, all) = (ParsedCertificate::try_from(own)?, self.algorithms.all);
            verify_server_cert_signed_by_trust_anchor(&own, &self.roots, intermediates, now, all)?;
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
        crypto::verify_tls12_signature(message, own, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // By its key alone, because rustls cannot parse a certificate of version 1.
        let key = parse(own)?.tbs_certificate.subject_pki.raw.into();
        crypto::verify_tls13_signature_with_raw_key(message, &key, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

pub(super) fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Error> {
    let parsed = x509_parser::parse_x509_certificate(certificate);
    Ok(parsed.map_err(|_| CertificateError::BadEncoding)?.1)
}

/// The common name counts only in a certificate without alternative names.
fn has_common_name(certificate: &X509Certificate<'_>, host: &str) -> bool {
    let name = certificate.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
    matches!(certificate.subject_alternative_name(), Ok(None))
        && name.is_some_and(|name| name.eq_ignore_ascii_case(host))
}
