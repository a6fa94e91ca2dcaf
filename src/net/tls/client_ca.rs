//! The verdict on a caller's certificate.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use ring::digest::{Context, SHA256};
use rustls::pki_types::{CertificateDer, UnixTime};
use webpki::EndEntityCert;

use super::authorities::Authorities;
use super::causes::{self, MALFORMED};
use super::dates::Dates;
use crate::net::watched::File;

/// How long a verdict is kept, and so how long a certificate can outlive its expiry.
const KEPT_FOR: Duration = Duration::from_secs(60);
/// How many verdicts are kept.
const MAX_KEPT: usize = 8_192;
/// The most certificates in a chain. The number of paths through them grows with its factorial.
const MAX_CHAIN: usize = 5;
/// How long verifying may take in each [`PERIOD`], because all other calls with a certificate wait meanwhile.
const MAX_SPENT: Duration = Duration::from_millis(100);
/// The time of a refusal is multiplied by this, because anybody can make bad certificates.
const BAD_COUNTS: u32 = 5;
const PERIOD: Duration = Duration::from_millis(200);

/// The certificates that a caller sent, its own first. They are private, so only a verdict gives their names.
pub(crate) struct Chain {
    certificates: Vec<CertificateDer<'static>>,
    hash: [u8; 32],
}

impl Chain {
    pub(super) fn new(certificates: &[CertificateDer<'static>]) -> Self {
        let mut hash = Context::new(&SHA256);
        for certificate in certificates {
            hash.update(&certificate.len().to_le_bytes());
            hash.update(certificate);
        }
        let hash = hash.finish().as_ref().try_into().expect("SHA-256 has 32 bytes");
        Self { certificates: certificates.to_vec(), hash }
    }
}

/// The URIs and lower-case DNS names of a good certificate, or what is wrong with it.
type Verdict = Result<Arc<[Box<str>]>, &'static str>;

/// Who signs callers' certificates, and which are revoked. A changed file makes a new one, without verdicts.
pub(crate) struct ClientCa {
    authorities: Authorities,
    pub dates: Dates,
    /// When its file was read.
    pub read_at: Instant,
    kept: Mutex<Kept>,
}

#[derive(Default)]
struct Kept {
    /// Verdicts and their expiry times. They are kept by chain, not by connection: a thousand workers with one certificate
    /// cost one verification.
    verdicts: BTreeMap<[u8; 32], (Instant, Verdict)>,
    /// What counts towards [`MAX_SPENT`] in this period.
    spent: Duration,
    period_ends: Option<Instant>,
}

impl ClientCa {
    /// Reads certificates and revocation lists.
    ///
    /// # Errors
    /// Names the file and the cause.
    pub(crate) fn parse(file: &File) -> Result<Self, String> {
        let (authorities, dates) = (Authorities::parse(file)?, Dates::of_authorities(file)?);
        Ok(Self { authorities, dates, read_at: Instant::now(), kept: Mutex::default() })
    }

    /// The verdict on a caller's certificate. None if it is new here, and too many others have just come.
    pub(crate) fn verify(&self, chain: &Chain) -> Option<Verdict> {
        self.verify_at(chain, Instant::now(), UnixTime::now)
    }

    fn verify_at(&self, chain: &Chain, now: Instant, date: fn() -> UnixTime) -> Option<Verdict> {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let Kept { verdicts, spent, period_ends } = &mut *kept;
        if period_ends.is_none_or(|ends| ends <= now) {
            (*spent, *period_ends) = (Duration::ZERO, Some(now + PERIOD));
        }
        match verdicts.get(&chain.hash) {
            Some((ends, verdict)) if now < *ends => return Some(verdict.clone()),
            None | Some((_, Err(_))) if *spent >= MAX_SPENT => return None,
            _ => {}
        }
        if verdicts.len() >= MAX_KEPT {
            // Anybody can make bad certificates. They must not push out the good ones.
            verdicts.retain(|_, (ends, verdict)| now < *ends && verdict.is_ok());
            while verdicts.len() > MAX_KEPT / 2 {
                verdicts.pop_last();
            }
        }
        let begun = Instant::now();
        let verdict = self.judge(chain, date());
        *spent += begun.elapsed() * if verdict.is_ok() { 1 } else { BAD_COUNTS };
        verdicts.insert(chain.hash, (now + KEPT_FOR, verdict.clone()));
        Some(verdict)
    }

    fn judge(&self, chain: &Chain, date: UnixTime) -> Verdict {
        if chain.certificates.len() > MAX_CHAIN {
            return Err("its chain has more than 5 certificates");
        }
        let (own, intermediates) = chain.certificates.split_first().ok_or(MALFORMED)?;
        let own = EndEntityCert::try_from(own).map_err(|error| causes::of_path(&error))?;
        self.authorities.verify(&own, intermediates, date)?;
        // Without a scheme, a URI could pass for a DNS name that its CA is not allowed to sign.
        let uris = own.valid_uri_names().filter(|uri| uri.contains(':')).map(Box::from);
        Ok(uris.chain(own.valid_dns_names().map(|name| name.to_ascii_lowercase().into())).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::tls::{issue, pem};
    use crate::test_tools::Random;

    fn file(bytes: impl Into<Vec<u8>>) -> File {
        File { path: "it".into(), bytes: bytes.into() }
    }

    fn authority() -> File {
        file(issue::ca(&file(issue::key().unwrap())).unwrap())
    }

    #[test]
    fn a_verdict_lasts_for_a_minute() {
        let ca = ClientCa::parse(&authority()).unwrap();
        let chain = Chain::new(&pem::certificates(&authority()).unwrap());
        let (now, late) = (Instant::now(), || UnixTime::since_unix_epoch(Duration::MAX));
        let first = ca.verify_at(&chain, now, UnixTime::now);
        assert_eq!(ca.verify_at(&chain, now + Duration::from_secs(59), late), first);
        assert_eq!(
            ca.verify_at(&chain, now + Duration::from_secs(60), late),
            Some(Err("it has expired"))
        );
    }

    #[test]
    fn bad_certificates_get_only_a_share_of_the_time() {
        let (ca, now) = (ClientCa::parse(&authority()).unwrap(), Instant::now());
        let slow_clock = || {
            std::thread::sleep(MAX_SPENT / BAD_COUNTS);
            UnixTime::now()
        };
        let [short, long] =
            [1, MAX_CHAIN + 1].map(|count| Chain::new(&vec![vec![0].into(); count]));
        assert_eq!(ca.verify_at(&short, now, slow_clock), Some(Err(MALFORMED)));
        assert_eq!(ca.verify_at(&long, now, UnixTime::now), None);
        let why = ca.verify_at(&long, now + PERIOD, UnixTime::now).unwrap().unwrap_err();
        assert_eq!(why, format!("its chain has more than {MAX_CHAIN} certificates"));
    }

    #[test]
    fn any_bytes_are_refused_and_take_bounded_memory() {
        let (good, mut random) = (authority(), Random::new(1));
        let ca = ClientCa::parse(&good).unwrap();
        let der = pem::certificates(&good).unwrap().remove(0);
        let mut now = Instant::now();
        for _ in 0..=MAX_KEPT {
            now += PERIOD;
            let chain = Chain::new(&[random.mutated(&der).into(), random.bytes(8).into()]);
            assert!(ca.verify_at(&chain, now, UnixTime::now).unwrap().is_err());
            assert!(ca.kept.lock().unwrap().verdicts.len() <= MAX_KEPT);
        }
        let parsed = (0..1_000).map(|_| ClientCa::parse(&file(random.mutated(&good.bytes))));
        let errors: Vec<_> = parsed.filter_map(Result::err).collect();
        assert!(errors.len() > 500 && errors.iter().all(|error| error.starts_with("it: ")));
        // Joined without a line break, the second section would be passed over.
        assert!(ClientCa::parse(&file([good.bytes.trim_ascii(), &good.bytes].concat())).is_err());
    }
}
