//! The path from a caller's certificate to a CA in `--tls-client-ca`.
//!
//! webpki finds the path and checks its signatures, but takes the CA at its top on trust. `openssl verify` checks that CA
//! too, and operators test their files with it. This module adds those checks.

use std::cell::Cell;

use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use webpki::{Cert, EndEntityCert, Error, KeyUsage, VerifiedPath, anchor_from_trusted_cert};
use x509_parser::prelude::X509Certificate;

use super::causes::{self, MALFORMED};
use super::dates::{Period, all_fields, fields};
use super::pem::{self, PROVIDER};
use super::revocations::Revocations;
use crate::net::watched::File;

const CA_EXPIRED: &str = "the certificate of a CA above it has expired: renew that CA";
const CA_EARLY: &str = "the certificate of a CA above it is not valid yet: check the clocks";
const NOT_FOR_CLIENTS: &str =
    "it is not for clients: its extended key usage, or that of its CA, lacks clientAuth";

/// The CAs and revocation lists of a file.
#[derive(Default)]
pub(super) struct Authorities {
    /// The CAs that no other one in the file has signed, and their certificates in the same order.
    anchors: Vec<TrustAnchor<'static>>,
    tops: Vec<Top>,
    /// The others. They count only as part of a path to an anchor, as if the caller had sent them.
    intermediates: Vec<CertificateDer<'static>>,
    revocations: Revocations,
}

struct Top {
    certificate: CertificateDer<'static>,
    is_self_signed: bool,
}

impl Authorities {
    pub(super) fn parse(file: &File) -> Result<Self, String> {
        let certificates = pem::certificates(file)?;
        let cas = all_fields(file, &certificates)?;
        let mut all = Self { revocations: Revocations::parse(file, &cas)?, ..Self::default() };
        for (der, ca) in certificates.iter().zip(&cas) {
            let is_signed_by = |issuer: &X509Certificate<'_>| {
                issuer.subject().as_raw() == ca.issuer().as_raw()
                    && ca.verify_signature(Some(issuer.public_key())).is_ok()
            };
            let is_self_signed = is_signed_by(ca);
            if !is_self_signed && cas.iter().any(is_signed_by) {
                all.intermediates.push(der.clone());
            } else {
                let anchor = anchor_from_trusted_cert(der)
                    .map_err(|error| pem::unusable(file, causes::of_path(&error)))?;
                all.anchors.push(anchor.to_owned());
                all.tops.push(Top { certificate: der.clone(), is_self_signed });
            }
        }
        if all.anchors.is_empty() {
            return Err(file.error("its CAs only sign each other: add a root CA"));
        }
        Ok(all)
    }

    /// Checks a caller's certificate, with the others that the caller `sent`. The error is for people.
    pub(super) fn verify(
        &self,
        own: &EndEntityCert<'_>,
        sent: &[CertificateDer<'_>],
        date: UnixTime,
    ) -> Result<(), &'static str> {
        let sent = sent.iter().filter(|sent| !self.intermediates.contains(sent));
        let between: Vec<_> =
            self.intermediates.iter().chain(sent).map(|der| CertificateDer::from(&**der)).collect();
        // After a refusal webpki tries other paths. If all fail, this cause says more than its own.
        let refusal = Cell::new(None);
        let check = |path: &VerifiedPath<'_>| {
            self.check(path, date.as_secs()).map_err(|why| {
                refusal.set(Some(why));
                Error::UnknownIssuer
            })
        };
        let (algorithms, usage) =
            (PROVIDER.signature_verification_algorithms.all, KeyUsage::client_auth());
        own.verify_for_usage(algorithms, &self.anchors, &between, date, usage, None, Some(&check))
            .map(drop)
            .map_err(|error| refusal.get().unwrap_or_else(|| why(&error, own, date.as_secs())))
    }

    /// Checks a path whose signatures are good.
    fn check(&self, path: &VerifiedPath<'_>, now: u64) -> Result<(), &'static str> {
        // By address: a renewed CA makes an anchor that is equal to its old one.
        let index = self.anchors.iter().position(|anchor| std::ptr::eq(anchor, path.anchor()));
        let top = &self.tops[index.ok_or(MALFORMED)?];
        let mut chain = vec![path.end_entity().der()];
        chain.extend(path.intermediate_certificates().map(Cert::der));
        // A self-signed certificate can be in the file itself.
        if chain[0] != top.certificate {
            chain.push(top.certificate.clone());
        }
        let chain: Vec<_> =
            chain.iter().map(|der| fields(der)).collect::<Option<_>>().ok_or(MALFORMED)?;
        for (index, certificate) in chain.iter().enumerate() {
            if index > 0 {
                check_ca(certificate, &chain[1..index], now)?;
            }
            let itself = top.is_self_signed.then_some(certificate);
            if self.revocations.has(certificate, chain.get(index + 1).or(itself))? {
                return Err(if index == 0 { "it is revoked" } else { "a CA above it is revoked" });
            }
        }
        Ok(())
    }
}

/// Checks that a CA may vouch for a caller now, through the CAs `below` it.
fn check_ca(
    ca: &X509Certificate<'_>,
    below: &[X509Certificate<'_>],
    now: u64,
) -> Result<(), &'static str> {
    let Period { begins, expires } = Period::of(ca);
    let basic = ca.basic_constraints().map_err(|_| MALFORMED)?.map(|it| it.value);
    let usage = ca.key_usage().map_err(|_| MALFORMED)?.map(|it| it.value);
    let purpose = ca.extended_key_usage().map_err(|_| MALFORMED)?.map(|it| it.value);
    // Old roots have no basic constraints: they are version 1, or have only a key usage.
    let is_ca = basic.map_or_else(|| ca.extensions().is_empty() || usage.is_some(), |it| it.ca);
    let depth = below.iter().filter(|ca| ca.subject() != ca.issuer()).count();
    let most = basic.and_then(|it| it.path_len_constraint);
    let faults = [
        (now > expires, CA_EXPIRED),
        (now < begins, CA_EARLY),
        (!is_ca || usage.is_some_and(|it| !it.key_cert_sign()), causes::SIGNER_IS_NO_CA),
        (most.is_some_and(|most| depth > most as usize), causes::PATH_TOO_LONG),
        (purpose.is_some_and(|it| !it.client_auth), NOT_FOR_CLIENTS),
    ];
    faults.into_iter().try_for_each(|(is_so, why)| if is_so { Err(why) } else { Ok(()) })
}

fn why(error: &Error, own: &EndEntityCert<'_>, now: u64) -> &'static str {
    let is_valid = || {
        let period = fields(&own.der()).as_ref().map(Period::of);
        period.is_some_and(|it| (it.begins..=it.expires).contains(&now))
    };
    match error {
        Error::CertExpired { .. } | Error::InvalidCertValidity if is_valid() => CA_EXPIRED,
        Error::CertExpired { .. } | Error::InvalidCertValidity => "it has expired",
        Error::CertNotValidYet { .. } if is_valid() => CA_EARLY,
        Error::CertNotValidYet { .. } => "it is not valid yet",
        Error::UnknownIssuer | Error::InvalidSignatureForPublicKey => {
            "it is not signed by a CA in --tls-client-ca"
        }
        Error::RequiredEkuNotFoundContext(_) | Error::EmptyEkuExtension => NOT_FOR_CLIENTS,
        _ => causes::of_path(error),
    }
}
