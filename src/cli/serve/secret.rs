//! The secrets that the replicas of a cluster share: the cluster key, and the SQS key.

use std::io;

use ring::hmac;
use ring::rand::{SecureRandom as _, SystemRandom};

use crate::core::messages::wire::{ClusterId, ClusterKey};
use crate::model::text::{hex, unhex};
use crate::net::watched::File;
use crate::server::api::Security;
use crate::server::callers::SqsKey;

/// The environment variable that may hold it. Not a flag: flags are seen by all users of a machine.
pub(crate) const VARIABLE: &str = "FTQUEUE_CLUSTER_KEY";
/// The bytes of a secret.
const BYTES: usize = 32;
/// All secrets have one key id, because a replica of the previous release accepts no other.
const KEY_ID: u8 = 0;

/// The secret that seals, and a second one that only opens, while one replaces the other.
#[derive(PartialEq, Eq)]
pub(in crate::cli) struct Secrets([u8; BYTES], Option<[u8; BYTES]>);

impl Secrets {
    /// A key that everybody knows is no secret. Sealing with it only detects corrupt datagrams.
    pub(in crate::cli) const WELL_KNOWN: Self = Self(*b"ftqueue's well-known development", None);

    /// Reads one or two lines of 64 hexadecimal digits.
    ///
    /// # Errors
    /// Names the `source`, and never shows the text.
    pub(in crate::cli) fn parse(text: &[u8], source: &str) -> Result<Self, String> {
        let text = String::from_utf8_lossy(text);
        // Some editors begin a file with a byte order mark.
        let lines = text.split(|char: char| char.is_whitespace() || char == '\u{feff}');
        let secrets = lines.filter(|line| !line.is_empty()).map(|line| unhex(line.as_bytes()));
        match secrets.collect::<Option<Vec<_>>>().unwrap_or_default()[..] {
            [] => Err(format!("{source} does not hold {} hexadecimal digits", 2 * BYTES)),
            [first] => Ok(Self(first, None)),
            [first, second] => Ok(Self(first, Some(second))),
            _ => Err(format!("{source} holds more than two keys")),
        }
    }

    /// Whether anyone can seal a datagram that these open.
    pub(in crate::cli) fn has_well_known(&self) -> bool {
        [Some(self.0), self.1].contains(&Some(Self::WELL_KNOWN.0))
    }

    /// What seals and opens the datagrams of a cluster.
    pub(in crate::cli) fn key(&self, cluster: ClusterId) -> ClusterKey {
        let key = ClusterKey::new(KEY_ID, &self.0, cluster);
        match &self.1 {
            Some(second) => key.also_opening(second),
            None => key,
        }
    }

    /// 8 digits for each secret, by which an operator sees whether all replicas have it.
    pub(in crate::cli) fn fingerprints(&self) -> Vec<String> {
        let fingerprint = |secret: [u8; BYTES]| {
            if secret == Self::WELL_KNOWN.0 {
                return Security::WELL_KNOWN.to_owned();
            }
            let key = hmac::Key::new(hmac::HMAC_SHA256, &secret);
            hex(&hmac::sign(&key, b"ftqueue fingerprint").as_ref()[..4])
        };
        [self.0].into_iter().chain(self.1).map(fingerprint).collect()
    }
}

/// The one or two keys of an SQS key file, which has the form of a cluster key file.
///
/// # Errors
/// As [`Secrets::parse`].
pub(in crate::cli) fn sqs_keys(file: &File) -> Result<Vec<SqsKey>, String> {
    let Secrets(first, second) = Secrets::parse(&file.bytes, &file.path.display().to_string())?;
    Ok([first].iter().chain(&second).map(SqsKey::new).collect())
}

/// A new secret, as 64 hexadecimal digits.
///
/// # Errors
/// As [`random`].
pub(in crate::cli) fn new_key() -> io::Result<String> {
    Ok(hex(&random::<BYTES>()?))
}

/// Bytes that nobody can guess.
///
/// # Errors
/// If the operating system gives none.
pub(in crate::cli) fn random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_| io::Error::other("the operating system gives no random bytes"))?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    const HEX: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191A1B1C1D1E1F";

    fn parse(text: &str) -> Result<Secrets, String> {
        Secrets::parse(text.as_bytes(), "it")
    }

    #[test]
    fn one_or_two_secrets_are_read_as_people_save_them() {
        let first = std::array::from_fn(|position| u8::try_from(position).unwrap());
        let mut random = Random::new(1);
        for _ in 0..500 {
            let second: [u8; BYTES] = random.bytes(BYTES).try_into().unwrap();
            let mut gap = || ["\n", "\r\n", " \r\n\r\n", "\n\u{feff}"][random.index(4)];
            assert!(parse(&format!("\u{feff}{HEX}{}", gap())) == Ok(Secrets(first, None)));
            let two = format!("{HEX}{}{}", gap(), hex(&second));
            assert!(parse(&two) == Ok(Secrets(first, Some(second))));
            assert!(parse(&two[..two.len() - 1 - random.index(63)]).is_err());
        }
    }

    #[test]
    fn a_bad_secret_is_refused_and_not_shown() {
        let (long, signed) = (format!("{HEX}00"), HEX.replace("00", "+0"));
        for bad in ["", &HEX[1..], &long, &signed, &HEX.replace('0', "g"), &HEX.replace("00", "é")]
        {
            assert_eq!(parse(bad).err().unwrap(), "it does not hold 64 hexadecimal digits");
        }
        assert_eq!(parse(&[HEX; 3].join("\n")).err().unwrap(), "it holds more than two keys");
    }
}
