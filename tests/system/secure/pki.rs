//! Certificates and revocation lists as another authority makes them, good and bad.

use std::process::Command;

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
    pub(crate) der: CertificateDer<'static>,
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

/// The fields of a good CA.
pub(crate) fn ca_named(name: &str) -> CertificateParams {
    let mut fields = CertificateParams::default();
    fields.distinguished_name.push(DnType::CommonName, name);
    fields.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    fields
}

/// Runs `openssl` among a site's files. The error is what it complained of.
pub(crate) fn openssl(site: &Site, words: &str) -> Result<(), String> {
    let ran =
        Command::new("openssl").args(words.split_whitespace()).current_dir(site.path("")).output();
    let ran = ran.expect("these tests need the program openssl");
    ran.status.success().then_some(()).ok_or_else(|| String::from_utf8_lossy(&ran.stderr).into())
}

impl Authority {
    /// All have one name, so only the signature tells them apart.
    pub(crate) fn new() -> Self {
        Self::root(ca_named("callers"))
    }

    pub(crate) fn root(fields: CertificateParams) -> Self {
        Self::of(Pair::self_signed(&fields), fields)
    }

    /// An intermediate CA.
    pub(crate) fn below(&self, fields: CertificateParams) -> Self {
        Self::of(self.sign(&fields), fields)
    }

    fn of(Pair(der, key): Pair, fields: CertificateParams) -> Self {
        Self { issuer: Issuer::new(fields, key), pem: pem("CERTIFICATE", &der), der }
    }

    /// Another certificate for this root's key.
    pub(crate) fn renewed(&self, fields: &CertificateParams) -> String {
        pem("CERTIFICATE", fields.self_signed(self.issuer.key()).unwrap().der())
    }

    /// Signs the self-signed `below` in a way that openssl can verify and a replica cannot: ECDSA with SHA-512.
    pub(crate) fn sign_with_sha512(&self, site: &Site, below: &Self, serial: u64) -> String {
        site.write("signer.pem", &self.pem);
        site.write("signer.key", &pem("PRIVATE KEY", &self.issuer.key().serialize_der()));
        site.write("below.pem", &below.pem);
        let files = "-in below.pem -CA signer.pem -CAkey signer.key -out signed.pem";
        openssl(site, &format!("x509 -sha512 -set_serial {serial} {files}")).unwrap();
        site.read("signed.pem")
    }

    pub(crate) fn sign(&self, fields: &CertificateParams) -> Pair {
        let key = KeyPair::generate().unwrap();
        Pair(fields.signed_by(&key, &self.issuer).unwrap().into(), key)
    }

    /// A list that revokes one serial number. Its next update is long overdue.
    pub(crate) fn revoke(&self, serial: u64) -> String {
        pem("X509 CRL", &self.list(serial, 2021))
    }

    /// The same, but not overdue.
    pub(crate) fn fresh_list(&self, serial: u64) -> String {
        pem("X509 CRL", &self.list(serial, 3000))
    }

    /// The same, from a tool that writes this CA's name as `fields` has it.
    pub(crate) fn fresh_list_as(&self, fields: CertificateParams, serial: u64) -> String {
        let key = KeyPair::try_from(self.issuer.key().serialize_der()).unwrap();
        Self::of(Pair(self.der.clone(), key), fields).fresh_list(serial)
    }

    /// A list with a wrong signature.
    pub(crate) fn damaged_list(&self) -> String {
        let mut list = self.list(99, 3000);
        *list.last_mut().unwrap() ^= 1;
        pem("X509 CRL", &list)
    }

    fn list(&self, serial: u64, next_year: i32) -> Vec<u8> {
        let long_ago = date_time_ymd(2020, 1, 1);
        let list = CertificateRevocationListParams {
            this_update: long_ago,
            next_update: date_time_ymd(next_year, 1, 1),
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
        list.signed_by(&self.issuer).unwrap().der().to_vec()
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
