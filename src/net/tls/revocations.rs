//! Revocation lists, and whose they are.
//!
//! webpki takes the first list with the issuer's name. That would miss a newer list further down the file, and confuse two
//! CAs that have one name, as they do while a CA's key is replaced. It also compares names by their bytes, and the tool that
//! makes a list can spell a name differently.

use rustls::pki_types::CertificateRevocationListDer;
use webpki::{CertRevocationList, OwnedCertRevocationList};
use x509_parser::asn1_rs::{Any, BitString, Oid, Tag};
use x509_parser::prelude::{
    AlgorithmIdentifier, CertificateRevocationList, FromDer as _, ParsedExtension, X509Certificate,
    X509Extension, X509Name,
};
use x509_parser::verify::verify_signature;

use super::pem;
use crate::net::watched::File;

const UNVERIFIED: &str = "a revocation list in --tls-client-ca has the name of its CA, but not its signature: \
    remove that list, or add the CA that signed it";
const NOT_FOR_LISTS: &str = "its CA has signed a revocation list, but its key usage lacks cRLSign: renew the CA with that usage";

/// All lists of a file.
#[derive(Default)]
pub(super) struct Revocations(Vec<List>);

struct List {
    serials: CertRevocationList<'static>,
    /// The name that it gives its issuer, and that of the CA in the file that signed it.
    issuers: Vec<Name>,
    key_id: Option<Vec<u8>>,
    /// The key that signed it, if that is in the file. Otherwise callers send it.
    key: Option<Vec<u8>>,
    signed: Vec<u8>,
    algorithm: Oid<'static>,
    parameters: Option<(Tag, Vec<u8>)>,
    signature: Vec<u8>,
}

/// A name without what RFC 5280 lets differ between equal ones: the types of its strings, case, and runs of blanks.
#[derive(PartialEq)]
struct Name(Vec<(Oid<'static>, Vec<u8>)>);

impl Name {
    fn of(name: &X509Name<'_>) -> Self {
        let parts = name.iter_attributes().map(|part| {
            let words = part.as_slice().split(u8::is_ascii_whitespace);
            let words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
            (part.attr_type().to_owned(), words.join(&b' ').to_ascii_lowercase())
        });
        Self(parts.collect())
    }
}

impl Revocations {
    /// Reads the lists of a file that has these CAs.
    pub(super) fn parse(file: &File, cas: &[X509Certificate<'_>]) -> Result<Self, String> {
        let lists = pem::sections(file)?.into_iter().zip(1..).map(|(der, place)| {
            List::parse(&der, cas).ok_or_else(|| {
                file.error(&format!(
                    "revocation list {place} in it is unusable: it must be X.509 version 2 (`openssl ca` needs the \
                     setting crlnumber for that), and neither a delta nor an indirect list"
                ))
            })
        });
        lists.collect::<Result<_, _>>().map(Self)
    }

    /// Whether a list of its issuer names this certificate. The issuer of a CA in the file can be unknown.
    pub(super) fn has(
        &self,
        certificate: &X509Certificate<'_>,
        issuer: Option<&X509Certificate<'_>>,
    ) -> Result<bool, &'static str> {
        let name = Name::of(certificate.issuer());
        for list in self.0.iter().filter(|list| list.issuers.contains(&name)) {
            if !list.covers(certificate, issuer)? {
                continue;
            }
            let usage = issuer.and_then(|issuer| issuer.key_usage().ok()?);
            if usage.is_some_and(|usage| !usage.value.crl_sign()) {
                return Err(NOT_FOR_LISTS);
            }
            if !matches!(list.serials.find_serial(certificate.raw_serial()), Ok(None)) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl List {
    fn parse(der: &CertificateRevocationListDer<'_>, cas: &[X509Certificate<'_>]) -> Option<Self> {
        let serials = OwnedCertRevocationList::from_der(der).ok()?.into();
        let (_, fields) = CertificateRevocationList::from_der(der).ok()?;
        let AlgorithmIdentifier { algorithm, parameters } = &fields.signature_algorithm;
        let parameters = parameters.as_ref().map(|it| (it.tag(), it.data.to_vec()));
        let mut list = Self {
            serials,
            issuers: vec![Name::of(fields.issuer())],
            key_id: issuer_key_id(fields.extensions()).map(<[u8]>::to_vec),
            key: None,
            signed: fields.tbs_cert_list.as_ref().to_vec(),
            algorithm: algorithm.to_owned(),
            parameters,
            signature: fields.signature_value.data.to_vec(),
        };
        // Some tools leave out or reorder parts of the name. Such a list must not be passed over in silence.
        let (named, others): (Vec<_>, Vec<_>) =
            cas.iter().partition(|ca| list.issuers.contains(&Name::of(ca.subject())));
        let signer = named.into_iter().chain(others).find(|ca| list.is_signed_by(ca));
        list.issuers.extend(signer.map(|ca| Name::of(ca.subject())));
        list.key = signer.map(|ca| ca.public_key().raw.to_vec());
        Some(list)
    }

    fn is_signed_by(&self, ca: &X509Certificate<'_>) -> bool {
        let parameters =
            self.parameters.as_ref().map(|(tag, data)| Any::from_tag_and_data(*tag, data));
        let algorithm = AlgorithmIdentifier::new(self.algorithm.clone(), parameters);
        let signature = BitString::new(0, &self.signature);
        verify_signature(ca.public_key(), &algorithm, &signature, &self.signed).is_ok()
    }

    /// Whether it is by the certificate's issuer, and not by another CA of that name. In doubt, the caller is refused.
    fn covers(
        &self,
        certificate: &X509Certificate<'_>,
        issuer: Option<&X509Certificate<'_>>,
    ) -> Result<bool, &'static str> {
        let is_other =
            |id| self.key_id.as_deref().zip(id).is_some_and(|(own, id): (_, &[u8])| own != id);
        match (&self.key, issuer) {
            (Some(key), Some(issuer)) => Ok(issuer.public_key().raw == key),
            // The issuer can be in the file all the same, if it signed the certificate with an unsupported algorithm.
            (_, None) => Ok(!is_other(issuer_key_id(certificate.extensions()))),
            (None, Some(issuer)) if self.is_signed_by(issuer) => Ok(true),
            (None, Some(issuer)) if is_other(own_key_id(issuer.extensions())) => Ok(false),
            (None, Some(_)) => Err(UNVERIFIED),
        }
    }
}

fn issuer_key_id<'a>(extensions: &[X509Extension<'a>]) -> Option<&'a [u8]> {
    extensions.iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::AuthorityKeyIdentifier(id) => Some(id.key_identifier.as_ref()?.0),
        _ => None,
    })
}

fn own_key_id<'a>(extensions: &[X509Extension<'a>]) -> Option<&'a [u8]> {
    extensions.iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0),
        _ => None,
    })
}
