//! Certificates and revocation lists as another authority makes them, good and bad.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DnType, IsCa, Issuer,
    KeyIdMethod, KeyPair, RevokedCertParams, SanType, date_time_ymd,
};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use super::site::Site;

pub(crate) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pub(crate) pem: String,
}

/// A certificate and a key.
pub(crate) struct Pair(pub(crate) CertificateDer<'static>, pub(crate) KeyPair);

/// The fields of a good certificate with these URIs and DNS names. Its serial number is 1.
pub(crate) fn named(names: &[&str]) -> CertificateParams {
    let name = |name: &&str| match name.contains(':') {
        true => SanType::URI((*name).try_into().unwrap()),
        false => SanType::DnsName((*name).try_into().unwrap()),
    };
    let mut fields = CertificateParams::default();
    fields.subject_alt_names = names.iter().map(name).collect();
    fields.serial_number = Some(1.into());
    fields
}

impl Authority {
    /// All have one name, so only the signature tells them apart.
    pub(crate) fn new() -> Self {
        let mut fields = CertificateParams::default();
        fields.distinguished_name.push(DnType::CommonName, "callers");
        fields.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let Pair(certificate, key) = Pair::self_signed(&fields);
        Self { issuer: Issuer::new(fields, key), pem: pem("CERTIFICATE", &certificate) }
    }

    pub(crate) fn sign(&self, fields: &CertificateParams) -> Pair {
        let key = KeyPair::generate().unwrap();
        Pair(fields.signed_by(&key, &self.issuer).unwrap().into(), key)
    }

    /// A list that revokes one serial number.
    pub(crate) fn revoke(&self, serial: u64) -> String {
        let long_ago = date_time_ymd(2020, 1, 1);
        let list = CertificateRevocationListParams {
            this_update: long_ago,
            next_update: date_time_ymd(2021, 1, 1),
            crl_number: serial.into(),
            issuing_distribution_point: None,
            revoked_certs: vec![RevokedCertParams {
                serial_number: serial.into(),
                revocation_time: long_ago,
                reason_code: None,
                invalidity_date: None,
            }],
            key_identifier_method: KeyIdMethod::Sha256,
        };
        pem("X509 CRL", list.signed_by(&self.issuer).unwrap().der())
    }
}

impl Pair {
    pub(crate) fn self_signed(fields: &CertificateParams) -> Self {
        let key = KeyPair::generate().unwrap();
        Self(fields.self_signed(&key).unwrap().into(), key)
    }

    pub(crate) fn for_rustls(&self) -> Option<CertifiedKey> {
        let key = PrivateKeyDer::Pkcs8(self.1.serialize_der().into());
        let key = rustls::crypto::ring::sign::any_supported_type(&key).unwrap();
        Some(CertifiedKey::new(vec![self.0.clone()], key))
    }

    /// Writes `NAME.pem` and `NAME.key`.
    pub(crate) fn save(&self, site: &Site, name: &str) {
        site.write(&format!("{name}.pem"), &pem("CERTIFICATE", &self.0));
        site.write(&format!("{name}.key"), &pem("PRIVATE KEY", &self.1.serialize_der()));
    }
}

/// As an editor on Windows saves it.
fn pem(label: &str, der: &[u8]) -> String {
    format!(
        "\u{feff}-----BEGIN {label}-----\r\n{}\r\n-----END {label}-----\r\n",
        STANDARD.encode(der)
    )
}
