//! What is wrong with a certificate, and the cure, in words. The libraries only name their errors.

use rustls::CertificateError;
use webpki::Error;

pub(super) const MALFORMED: &str = "it is not valid X.509: issue a new one";
pub(super) const IS_CA: &str = "it is marked as a CA, which `openssl req -x509` does by default: issue it with \
    `-addext basicConstraints=critical,CA:FALSE` and a subjectAltName";
pub(super) const NO_NAMES: &str = "it has no subjectAltName, and the common name does not count: issue it with \
    `-addext subjectAltName=DNS:NAME`";
pub(super) const NOT_FOR_SERVERS: &str =
    "it is not for servers: issue it with the extended key usage serverAuth";
pub(super) const SIGNER_IS_NO_CA: &str =
    "a certificate above it is not a CA: a signer needs CA:TRUE and the key usage keyCertSign";
pub(super) const PATH_TOO_LONG: &str =
    "its chain is longer than the pathlen of a CA allows: have a higher CA sign it";
const ALGORITHM: &str = "its chain has an unsupported key or signature: use P-256, P-384 or RSA with at least 2048 bits, \
    and SHA-256 or SHA-384";

/// For the errors of webpki that mean the same for callers and replicas.
pub(super) fn of_path(error: &Error) -> &'static str {
    match error {
        Error::CaUsedAsEndEntity => IS_CA,
        Error::EndEntityUsedAsCa => SIGNER_IS_NO_CA,
        Error::PathLenConstraintViolated => PATH_TOO_LONG,
        Error::UnsupportedCertVersion => {
            "it or a CA above it is X.509 version 1, and version 3 is needed: sign it with extensions such as \
             subjectAltName (`openssl x509 -req -extfile FILE`)"
        }
        Error::UnsupportedCriticalExtension => {
            "its chain has an unknown critical extension: issue it without that"
        }
        Error::NameConstraintViolation => {
            "it has a name that the name constraints of its CA exclude: issue it without that name"
        }
        Error::UnsupportedSignatureAlgorithmContext(_)
        | Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => ALGORITHM,
        Error::MaximumPathDepthExceeded
        | Error::MaximumPathBuildCallsExceeded
        | Error::MaximumSignatureChecksExceeded => {
            "too many CAs could be above it: remove those that are not needed"
        }
        _ => MALFORMED,
    }
}

/// For the errors of rustls about a replica's certificate, or about one that cannot be read.
pub(super) fn of_certificate(error: &rustls::Error) -> &'static str {
    use CertificateError as Bad;
    let rustls::Error::InvalidCertificate(bad) = error else { return MALFORMED };
    match bad {
        Bad::Other(other) => other.0.downcast_ref().map_or(MALFORMED, of_path),
        Bad::Expired | Bad::ExpiredContext { .. } => "it or a CA above it has expired",
        Bad::NotValidYetContext { .. } => "it or a CA above it is not valid yet: check the clocks",
        Bad::UnknownIssuer | Bad::BadSignature => "it is not signed by the CA",
        Bad::NotValidForNameContext { presented, .. } if presented.is_empty() => NO_NAMES,
        Bad::NotValidForNameContext { .. } => "it does not have that name",
        Bad::InvalidPurposeContext { .. } => NOT_FOR_SERVERS,
        Bad::UnsupportedSignatureAlgorithmContext { .. }
        | Bad::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => ALGORITHM,
        _ => MALFORMED,
    }
}
