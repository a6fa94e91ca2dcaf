//! Makes the keys and certificates of `ftqueue certs`, as PEM.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256,
};
use ring::digest::{SHA256, digest};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::{ServerName, UnixTime};

use super::causes;
use super::connector::server_name;
use super::pem::{self, PROVIDER};
use crate::model::text::{hex, shown};
use crate::net::watched::File;

const YEAR: Duration = Duration::from_secs(365 * 24 * 3_600);
/// A CA lasts longer than what it signs, because every caller has a copy of it.
const CA_YEARS: u32 = 10;
/// How long before now a certificate begins to be valid: clocks differ.
const BACKDATED: Duration = Duration::from_secs(3_600);

/// A new private key. P-256 has the cheapest handshake of the curves that all gRPC libraries support.
///
/// # Errors
/// If the system gives no random bytes.
pub(crate) fn key() -> Result<String, String> {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(|error| error.to_string())?;
    Ok(section("PRIVATE KEY", &key.serialize_der()))
}

/// The certificate of the CA with this key.
///
/// # Errors
/// If the key cannot be used.
pub(crate) fn ca(key: &File) -> Result<String, String> {
    let key = read_key(key)?;
    let certificate = of_ca(&key)?.self_signed(&key).map_err(|error| error.to_string())?;
    Ok(section("CERTIFICATE", certificate.der()))
}

/// A certificate for replicas with these DNS names and IP addresses. No caller can use it as its own.
///
/// # Errors
/// If a key or a name cannot be used.
pub(crate) fn replica(key: &File, ca_key: &File, names: &[String]) -> Result<String, String> {
    let mut fields = fields("FTQueue replica", names, YEAR)?;
    fields.is_ca = IsCa::ExplicitNoCa;
    fields.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    fields.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    fields.use_authority_key_identifier_extension = true;
    let ca_key = read_key(ca_key)?;
    let certificate = fields.signed_by(&read_key(key)?, &Issuer::new(of_ca(&ca_key)?, ca_key));
    Ok(section("CERTIFICATE", certificate.map_err(|error| error.to_string())?.der()))
}

/// Checks a replica's certificate as callers do who trust `ca` and expect one of the names each.
///
/// # Errors
/// Why one of them would refuse it.
pub(crate) fn check(chain: &File, key: &File, ca: &File, names: &[String]) -> Result<(), String> {
    let pair = pem::pair(chain, key)?;
    let verifier = WebPkiServerVerifier::builder_with_provider(pem::roots(ca)?, PROVIDER.clone());
    let verifier = verifier.build().map_err(|error| ca.error(&error.to_string()))?;
    let (own, others) = pair.cert.split_first().expect("a pair has a certificate");
    for name in names {
        verifier.verify_server_cert(own, others, &host_of(name)?, &[], UnixTime::now()).map_err(
            |error| {
                let why = causes::of_certificate(&error);
                chain.error(&format!("callers of {name} will refuse it: {why}"))
            },
        )?;
    }
    Ok(())
}

/// A host that this name in a certificate stands for.
///
/// # Errors
/// If it is no DNS name, IP address or wildcard that clients accept.
pub(crate) fn host_of(name: &str) -> Result<ServerName<'static>, String> {
    if !name.contains('*') {
        return server_name(name);
    }
    let domain =
        name.strip_prefix("*.").filter(|domain| domain.contains('.') && !domain.ends_with('.'));
    domain.and_then(|domain| server_name(&format!("a.{domain}")).ok()).ok_or_else(|| {
        format!(
            "`{}` is no valid wildcard: write `*.` and at least two labels, as in *.example.org",
            shown(name)
        )
    })
}

/// A CA's name follows from its key. So a later run can sign with it from the key alone.
fn of_ca(key: &KeyPair) -> Result<CertificateParams, String> {
    let hash = hex(&digest(&SHA256, key.public_key_raw()).as_ref()[..4]);
    let mut fields = fields(&format!("FTQueue CA {hash}"), &[], YEAR * CA_YEARS)?;
    fields.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    fields.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(fields)
}

fn fields(subject: &str, names: &[String], lasts: Duration) -> Result<CertificateParams, String> {
    let mut fields = CertificateParams::new(names).map_err(|error| error.to_string())?;
    fields.distinguished_name.push(DnType::CommonName, subject);
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(UnixTime::now().as_secs());
    (fields.not_before, fields.not_after) = (now - BACKDATED, now + lasts);
    // rcgen would derive it from the key, which a renewed certificate keeps.
    let mut serial = vec![0; 16];
    PROVIDER.secure_random.fill(&mut serial).map_err(|_| "the system gives no random bytes")?;
    fields.serial_number = Some(serial.into());
    Ok(fields)
}

fn read_key(file: &File) -> Result<KeyPair, String> {
    KeyPair::try_from(&pem::key(file)?).map_err(|error| file.error(&error.to_string()))
}

fn section(label: &str, der: &[u8]) -> String {
    // 64 characters a line (RFC 7468).
    let lines: Vec<_> = der.chunks(48).map(|line| STANDARD.encode(line)).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}
