//! TLS to PostgreSQL, by rustls. All files are read again for each connection.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, RootCertStore};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::p521::PROVIDER;
use super::trust::Verifier;

/// Where Debian, Red Hat, SUSE, and Alpine or macOS keep their CAs.
const SYSTEM_ROOTS: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

#[derive(Default)]
pub(super) struct Tls {
    /// Without CAs, any certificate is accepted.
    pub roots: Option<PathBuf>,
    pub revoked: Option<PathBuf>,
    /// The relay's own.
    pub certificate: Option<PathBuf>,
    pub key: Option<PathBuf>,
    pub checks_name: bool,
    pub needs_1_3: bool,
}

impl Tls {
    pub(super) fn connector(&self) -> Result<(MakeRustlsConnect, Arc<Verifier>), String> {
        let versions: &[_] = if self.needs_1_3 { &[&TLS13] } else { &[&TLS13, &TLS12] };
        let verifier = Arc::new(self.verifier()?);
        let builder = ClientConfig::builder_with_provider(PROVIDER.clone())
            .with_protocol_versions(versions)
            .expect("the provider has both versions")
            .dangerous()
            .with_custom_certificate_verifier(verifier.clone());
        let Some(certificate) = &self.certificate else {
            return Ok((MakeRustlsConnect::new(builder.with_no_client_auth()), verifier));
        };
        let key = PrivateKeyDer::from_pem_file(self.key.as_ref().ok_or("sslcert needs sslkey")?)
            .map_err(|_| "cannot read an unencrypted key in PEM from sslkey")?;
        let config = builder.with_client_auth_cert(read(certificate)?, key);
        let config = config.map_err(|error| format!("cannot use sslcert and sslkey: {error}"))?;
        Ok((MakeRustlsConnect::new(config), verifier))
    }

    fn verifier(&self) -> Result<Verifier, String> {
        let revoked = self.revoked.as_deref().map(read).transpose()?;
        let Some(path) = &self.roots else {
            return revoked
                .is_none()
                .then(Verifier::default)
                .ok_or_else(|| "sslcrl needs sslrootcert".into());
        };
        let (mut listed, mut roots) = (read(path)?, RootCertStore::empty());
        roots.add_parsable_certificates(listed.iter().cloned());
        // Only rustls can look a certificate up in a revocation list.
        listed.retain(|_| revoked.is_none());
        let web = WebPkiServerVerifier::builder_with_provider(roots.into(), PROVIDER.clone())
            .with_crls(revoked.unwrap_or_default())
            .enforce_revocation_expiration()
            .build()
            .map_err(|error| format!("cannot use sslrootcert or sslcrl: {error}"))?;
        Ok(Verifier {
            web: Some(web),
            listed,
            checks_name: self.checks_name,
            was_asked: false.into(),
        })
    }
}

/// `chosen` is the value of `SSL_CERT_FILE`.
pub(super) fn system_roots(chosen: Option<String>) -> Option<PathBuf> {
    let found = || SYSTEM_ROOTS.into_iter().map(PathBuf::from).find(|path| path.exists());
    chosen.map(PathBuf::from).or_else(found)
}

/// At least one.
fn read<T: PemObject>(path: &Path) -> Result<Vec<T>, String> {
    let all = T::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let all = all.ok().filter(|all| !all.is_empty());
    all.ok_or_else(|| format!("{} cannot be read, or is not the right kind of PEM", path.display()))
}
