//! Tokens: `ftq_`, 40 random hexadecimal digits, and 8 digits of the SHA-256 of both.
//!
//! The last digits show that a token was cut, and let scanners find leaked ones. Replicas know only a token's SHA-256. A slow
//! hash would add nothing: it protects passwords that can be guessed, and 160 random bits cannot.

use std::fmt;

use ring::digest::{SHA256, digest};
use subtle::ConstantTimeEq as _;

use crate::model::text::{hex, unhex};

/// How every token begins.
pub(super) const PREFIX: &str = "ftq_";
/// How a hash begins in the callers file.
const HASH_PREFIX: &str = "sha256:";
const RANDOM_BYTES: usize = 20;

/// The token of these bytes, which must come from a secure random source.
pub(crate) fn new_token(random: [u8; RANDOM_BYTES]) -> String {
    let begin = format!("{PREFIX}{}", hex(&random));
    let check = TokenHash::of(begin.as_bytes()).short();
    begin + &check
}

/// Whether the text has the form of a token, and its check digits are right.
pub(crate) fn is_whole_token(text: &[u8]) -> bool {
    let digits = text.get(PREFIX.len()..PREFIX.len() + 2 * RANDOM_BYTES);
    digits.and_then(unhex).is_some_and(|random| new_token(random).as_bytes() == text)
}

/// The SHA-256 of a token. It is displayed as the callers file has it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TokenHash([u8; 32]);

impl TokenHash {
    /// The hash of a token's whole text.
    pub(crate) fn of(token: &[u8]) -> Self {
        Self(digest(&SHA256, token).as_ref().try_into().expect("SHA-256 has 32 bytes"))
    }

    /// Reads `sha256:` and 64 hexadecimal digits.
    pub(super) fn parse(text: &str) -> Option<Self> {
        unhex(text.strip_prefix(HASH_PREFIX)?.as_bytes()).map(Self)
    }

    /// The first 8 bytes, by which it is looked up.
    pub(super) fn key(&self) -> u64 {
        u64::from_be_bytes(*self.0.first_chunk().expect("it has 32 bytes"))
    }

    /// Compares all bytes, in constant time.
    pub(super) fn is(&self, other: &Self) -> bool {
        self.0.ct_eq(&other.0).into()
    }

    /// The first 8 digits, which may be logged.
    pub(crate) fn short(&self) -> String {
        hex(&self.0[..4])
    }
}

impl fmt::Display for TokenHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{HASH_PREFIX}{}", hex(&self.0))
    }
}
