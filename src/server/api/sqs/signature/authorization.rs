//! Reads the header `Authorization`:
//!
//! `AWS4-HMAC-SHA256 Credential=ACCESS_KEY/DAY/REGION/SERVICE/aws4_request, SignedHeaders=a;b, Signature=HEX`

use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, HeaderName};

use super::flaw::Flaw;
use crate::model::text::unhex;

pub(super) const ALGORITHM: &str = "AWS4-HMAC-SHA256";
/// The last part of a scope.
pub(super) const TERMINATOR: &str = "aws4_request";
/// The most headers that a signature can cover. SDKs sign about ten.
const MAX_SIGNED: usize = 64;

const FIELDS: Flaw = Flaw::Malformed(
    "Authorization must have Credential, SignedHeaders and Signature, each once, and nothing else",
);

/// What the header says. It has no `Debug` outside tests: the access key can be a misplaced secret.
#[cfg_attr(test, derive(PartialEq, Eq, Debug))]
pub(in crate::server::api::sqs) struct Authorization {
    /// Any text.
    pub(in crate::server::api::sqs) access_key: String,
    pub(super) day: String,
    pub(super) region: String,
    pub(super) service: String,
    /// The signed headers, in the client's order. None is there twice.
    pub(super) headers: Vec<HeaderName>,
    pub(super) signature: [u8; 32],
}

impl Authorization {
    /// Reads the header of a request.
    ///
    /// # Errors
    /// If it is missing, of another scheme, malformed, or there twice.
    pub(in crate::server::api::sqs) fn of(headers: &HeaderMap) -> Result<Self, Flaw> {
        let mut values = headers.get_all(AUTHORIZATION).into_iter();
        match (values.next(), values.next()) {
            (None, _) => Err(Flaw::NotSigned),
            (Some(value), None) => Self::parse(value.as_bytes()),
            (Some(_), Some(_)) => Err(Flaw::Malformed("the request has Authorization twice")),
        }
    }

    pub(super) fn parse(value: &[u8]) -> Result<Self, Flaw> {
        let rest = value.strip_prefix(ALGORITHM.as_bytes());
        let rest = rest.filter(|rest| rest.first().is_none_or(u8::is_ascii_whitespace));
        let rest = str::from_utf8(rest.ok_or(Flaw::NotSigned)?).map_err(|_| FIELDS)?;
        let mut fields = [("Credential", None), ("SignedHeaders", None), ("Signature", None)];
        // Clients separate the fields by a comma, by blanks, or by both.
        for field in rest.split([',', ' ', '\t']).filter(|field| !field.is_empty()) {
            let (name, value) = field.split_once('=').ok_or(FIELDS)?;
            let (_, slot) = fields.iter_mut().find(|(known, _)| *known == name).ok_or(FIELDS)?;
            if slot.replace(value).is_some() {
                return Err(FIELDS);
            }
        }
        let [(_, Some(credential)), (_, Some(headers)), (_, Some(signature))] = fields else {
            return Err(FIELDS);
        };
        // From the end: an access key with a slash, such as a secret of AWS in its place, is then simply unknown.
        let parts: Vec<_> = credential.rsplitn(5, '/').collect();
        let [TERMINATOR, service, region, day, access_key] = parts[..] else {
            return Err(Flaw::Malformed(
                "Credential must be ACCESS_KEY/DAY/REGION/SERVICE/aws4_request",
            ));
        };
        let signature = unhex(signature.as_bytes());
        let signature =
            signature.ok_or(Flaw::Malformed("Signature must have 64 hexadecimal digits"))?;
        let [access_key, day, region, service] =
            [access_key, day, region, service].map(str::to_owned);
        Ok(Self { access_key, day, region, service, headers: names(headers)?, signature })
    }
}

/// A name that could be repeated would let a short request cost the hash of a very long text.
fn names(list: &str) -> Result<Vec<HeaderName>, Flaw> {
    let mut names = Vec::new();
    for name in list.split(';') {
        match HeaderName::try_from(name) {
            Ok(name) if names.len() < MAX_SIGNED && !names.contains(&name) => names.push(name),
            _ => {
                return Err(Flaw::Malformed(
                    "SignedHeaders must be up to 64 different names of headers, separated by semicolons",
                ));
            }
        }
    }
    Ok(names)
}
