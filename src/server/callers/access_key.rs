//! The credentials of SQS clients: a public access key, and a secret key that is derived from it.
//!
//! A replica needs the secret key itself to check a signature, so a hash in the callers file could not serve. Deriving it
//! keeps that file free of secrets.

use std::fmt;

use ring::hmac;

use crate::model::text::hex;

/// How every access key begins. It is not that of AWS, so scanners do not take one for the other.
const PREFIX: &str = "FTQK";
const RANDOM_BYTES: usize = 8;
/// A secret key has 40 characters, as at AWS.
const SECRET_BYTES: usize = 20;

/// `FTQK` and 16 hexadecimal digits in upper case. No secret has this form, so an access key can be logged even if a client
/// has mixed up its settings.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct AccessKey(Box<str>);

impl AccessKey {
    /// The access key of these random bytes.
    pub(crate) fn new(random: [u8; RANDOM_BYTES]) -> Self {
        Self(format!("{PREFIX}{}", hex(&random).to_ascii_uppercase()).into())
    }

    /// None if the text has another form.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let digits = text.strip_prefix(PREFIX)?;
        let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'A'..=b'F');
        (digits.len() == 2 * RANDOM_BYTES && digits.bytes().all(is_digit))
            .then(|| Self(text.into()))
    }
}

impl fmt::Display for AccessKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A line of the SQS key file. It has no `Debug`, because it is secret.
#[derive(Clone)]
pub(crate) struct SqsKey(hmac::Key);

impl SqsKey {
    /// The key of these secret bytes.
    pub(crate) fn new(secret: &[u8; 32]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, secret))
    }

    /// The secret key that belongs to an access key. Clients keep it: never change how it is computed.
    ///
    /// It is hexadecimal, because frameworks put it into URLs.
    pub(crate) fn secret_of(&self, access_key: &AccessKey) -> String {
        hex(&hmac::sign(&self.0, access_key.0.as_bytes()).as_ref()[..SECRET_BYTES])
    }
}
