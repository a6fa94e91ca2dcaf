//! When the certificates of a file are valid, and warnings before they expire.

use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::prelude::{ASN1Time, FromDer as _, X509Certificate};

use super::pem;
use crate::model::text::shown;
use crate::net::watched::File;

/// The most warnings about one file: a bundle can have hundreds of CAs.
const MAX_WARNINGS: usize = 5;

/// The fields of a certificate. None if it is malformed.
pub(super) fn fields(der: &[u8]) -> Option<X509Certificate<'_>> {
    X509Certificate::from_der(der).ok().map(|(_, fields)| fields)
}

/// The fields of all certificates of a file.
pub(super) fn all_fields<'a>(
    file: &File,
    certificates: &'a [CertificateDer<'_>],
) -> Result<Vec<X509Certificate<'a>>, String> {
    let malformed = |place| file.error(&format!("certificate {place} in it is not valid X.509"));
    certificates
        .iter()
        .zip(1..)
        .map(|(der, place)| fields(der).ok_or_else(|| malformed(place)))
        .collect()
}

/// The first and last second in which a certificate is valid, since 1970.
#[derive(Clone, Copy)]
pub(super) struct Period {
    pub begins: u64,
    pub expires: u64,
}

impl Period {
    pub(super) fn of(certificate: &X509Certificate<'_>) -> Self {
        let seconds = |time: ASN1Time| u64::try_from(time.timestamp()).unwrap_or(0);
        let validity = certificate.validity();
        Self { begins: seconds(validity.not_before), expires: seconds(validity.not_after) }
    }

    fn warning(self, now: u64) -> Option<String> {
        Some(match self.expires.checked_sub(now) {
            None => "has expired: replace it".to_owned(),
            Some(_) if now < self.begins => "is not valid yet: check the clocks".to_owned(),
            Some(left) if left >= (self.expires - self.begins) / 10 => return None,
            Some(..86_400) => "expires within a day: replace it".to_owned(),
            Some(left) => format!("expires within {} days: replace it", left / 86_400 + 1),
        })
    }
}

/// The certificates of a file as messages name them, in the order in which they expire. There is at least one.
pub(crate) struct Dates(Vec<(String, Period)>);

impl Dates {
    /// Of a certificate that is followed by those of its CAs.
    pub(super) fn of_chain(file: &File) -> Result<Self, String> {
        Self::read(file, 1)
    }

    /// Of a file of CAs.
    ///
    /// # Errors
    /// If it has no certificate, or a malformed one.
    pub(crate) fn of_authorities(file: &File) -> Result<Self, String> {
        Self::read(file, 0)
    }

    fn read(file: &File, first_ca: usize) -> Result<Self, String> {
        let certificates = pem::certificates(file)?;
        let all = all_fields(file, &certificates)?;
        let (own, cas) = all.split_at(first_ca);
        // A CA's old certificate harms nobody once the renewed one is beside it.
        let is_renewed = |old: &X509Certificate<'_>| {
            cas.iter().any(|new| {
                new.public_key().raw == old.public_key().raw
                    && new.subject() == old.subject()
                    && Period::of(new).expires > Period::of(old).expires
            })
        };
        let own = own.iter().map(|own| (file.error("the certificate"), Period::of(own)));
        let cas = cas.iter().filter(|ca| !is_renewed(ca)).map(|ca| {
            let name = shown(ca.subject().to_string());
            (file.error(&format!("the certificate of the CA `{name}`")), Period::of(ca))
        });
        let mut dates: Vec<_> = own.chain(cas).collect();
        dates.sort_by_key(|(_, period)| period.expires);
        Ok(Self(dates))
    }

    /// When the first of them expires, in seconds since 1970.
    pub(crate) fn expires(&self) -> u64 {
        self.0[0].1.expires
    }

    /// A warning for each that is not valid now, or in the last tenth of its time.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        let now = UnixTime::now().as_secs();
        let all = self.0.iter();
        all.filter_map(move |(name, period)| Some(format!("{name} {}", period.warning(now)?)))
            .take(MAX_WARNINGS)
    }
}
