//! Certificates, keys and revocation lists in PEM files. Errors name the file and the cause, and never quote a line.

use std::sync::{Arc, LazyLock};

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{Error, RootCertStore};

use super::causes;
use crate::model::text::without_bom;
use crate::net::watched::File;

/// The cryptography. It is always passed on, because a program that uses the client may have another default.
#[allow(
    deprecated,
    reason = "ring has no post-quantum key exchange, but builds far faster: docs/internals/security.md"
)]
pub(crate) static PROVIDER: LazyLock<Arc<CryptoProvider>> =
    LazyLock::new(|| Arc::new(rustls::crypto::ring::default_provider()));

/// All sections of one kind.
pub(super) fn sections<T: PemObject>(file: &File) -> Result<Vec<T>, String> {
    // Files are joined with `cat`, so any line can have a byte order mark. It would hide a section, such as a revocation list.
    let lines = file.bytes.split(|byte| *byte == b'\n');
    let lines: Vec<_> = lines.map(|line| without_bom(line).trim_ascii()).collect();
    let broken = || file.error("a PEM section is damaged or incomplete");
    let hides_begin = |line: &&[u8]| line.windows(10).skip(1).any(|part| part == b"-----BEGIN");
    if lines.iter().any(hides_begin) {
        return Err(broken());
    }
    T::pem_slice_iter(&lines.join(&b'\n')).map(|section| section.map_err(|_| broken())).collect()
}

/// At least one certificate.
pub(super) fn certificates(file: &File) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates = sections(file)?;
    if certificates.is_empty() {
        return Err(file.error("it has no certificate: expected PEM, with BEGIN CERTIFICATE"));
    }
    Ok(certificates)
}

/// The certificate authorities in a file.
pub(super) fn roots(file: &File) -> Result<Arc<RootCertStore>, String> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(file)? {
        roots.add(certificate).map_err(|error| unusable(file, causes::of_certificate(&error)))?;
    }
    Ok(Arc::new(roots))
}

/// The first private key.
pub(super) fn key(file: &File) -> Result<PrivateKeyDer<'static>, String> {
    let text = String::from_utf8_lossy(&file.bytes);
    if text.contains("BEGIN ENCRYPTED") || text.contains("4,ENCRYPTED") {
        return Err(file.error("the key is encrypted: decrypt it with `openssl pkey`"));
    }
    let none = || file.error("it has no private key: expected PEM, with BEGIN PRIVATE KEY");
    sections(file)?.into_iter().next().ok_or_else(none)
}

/// A chain of certificates, and the key of its first one.
pub(super) fn pair(chain: &File, key_file: &File) -> Result<Arc<CertifiedKey>, String> {
    let certificates = certificates(chain)?;
    let key = PROVIDER.key_provider.load_private_key(key(key_file)?).map_err(|_| {
        key_file.error("the key is unsupported: use P-256, P-384, or RSA with 2048 to 4096 bits")
    })?;
    let pair = CertifiedKey::new(certificates, key);
    match pair.keys_match() {
        Ok(()) => Ok(Arc::new(pair)),
        Err(Error::InconsistentKeys(_)) => Err(key_file.error(&format!(
            "it is not the key of the first certificate in {}",
            chain.path.display()
        ))),
        Err(error) => Err(unusable(chain, causes::of_certificate(&error))),
    }
}

pub(super) fn unusable(file: &File, why: &str) -> String {
    file.error(&format!("a certificate in it is unusable: {why}"))
}
