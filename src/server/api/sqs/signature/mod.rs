//! Checks requests that are signed by AWS Signature Version 4 (SigV4).
//!
//! Nothing here reads a file, a clock or a socket. No error quotes a request, because a client with mixed-up settings can
//! have its secret anywhere in one.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod authorization;
mod canonical;
mod flaw;
#[cfg(test)]
mod tests;
mod time;

use hyper::header::HOST;
use hyper::http::request::Parts;
use jiff::Timestamp;
use ring::digest::{Context, SHA256, digest};
use ring::hmac;
use subtle::ConstantTimeEq as _;

pub(super) use self::authorization::Authorization;
use self::authorization::{ALGORITHM, TERMINATOR};
pub(super) use self::flaw::Flaw;
use crate::model::text::{hex, unhex};

/// The header that names the action in the JSON protocol.
const TARGET: &str = "x-amz-target";
/// The header in which some clients repeat the hash of the body, or say that they have not signed it.
const BODY_HASH: &str = "x-amz-content-sha256";

/// Where a request has its action.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    /// In `X-Amz-Target`: the body is JSON.
    InHeader,
    /// In the body, which is a form.
    InForm,
}

/// A signature that is recent and covers enough. Only the body and the secret key can tell whether it is right.
pub(super) struct Claim {
    authorization: Authorization,
    action: Action,
    /// When it was made, as the string to sign has it.
    time: String,
    /// The canonical request up to the hash of the body, for each way in which clients sign the path.
    heads: Vec<Context>,
}

/// A claim whose body is known.
pub(super) struct Signed {
    authorization: Authorization,
    /// One for each of the claim's heads.
    strings_to_sign: Vec<String>,
}

impl Claim {
    /// Makes all checks that need no body.
    ///
    /// # Errors
    /// The first flaw.
    pub(super) fn new(
        authorization: Authorization,
        head: &Parts,
        action: Action,
        now: Timestamp,
    ) -> Result<Self, Flaw> {
        let time = time::recent(&head.headers, now)?;
        if time.split('T').next() != Some(&authorization.day) {
            return Err(Flaw::OtherDay);
        }
        let required =
            [HOST.as_str()].into_iter().chain((action == Action::InHeader).then_some(TARGET));
        for name in required {
            if !authorization.headers.iter().any(|signed| signed == name) {
                return Err(Flaw::HeaderUnsigned(name));
            }
        }
        if head.headers.get_all(BODY_HASH).iter().any(|it| unhex::<32>(it.as_bytes()).is_none()) {
            return Err(Flaw::BodyUnsigned);
        }
        let heads = canonical::heads(head, &authorization.headers)?;
        Ok(Self { authorization, action, time, heads })
    }

    /// Hashes the body, which takes time if it is long. The hash that the client states is never used.
    ///
    /// # Errors
    /// If JSON is passed off as a form.
    pub(super) fn with_body(self, body: &[u8]) -> Result<Signed, Flaw> {
        let Self { authorization, action, time, heads } = self;
        // Several SDKs do not sign Content-Type. If it were changed on the way, the text of a message could name an action.
        if action == Action::InForm && body.trim_ascii_start().starts_with(b"{") {
            return Err(Flaw::JsonAsForm);
        }
        let body = hex(digest(&SHA256, body).as_ref());
        let scope = scope(&authorization).join("/");
        let string_to_sign = |mut request: Context| {
            request.update(body.as_bytes());
            format!("{ALGORITHM}\n{time}\n{scope}\n{}", hex(request.finish().as_ref()))
        };
        let strings_to_sign = heads.into_iter().map(string_to_sign).collect();
        Ok(Signed { authorization, strings_to_sign })
    }
}

impl Signed {
    /// Whether the signature was made with this secret key. It is compared in constant time.
    pub(super) fn is_by(&self, secret: &str) -> bool {
        let key = |bytes: &[u8]| hmac::Key::new(hmac::HMAC_SHA256, bytes);
        let mut signing = key(format!("AWS4{secret}").as_bytes());
        for part in scope(&self.authorization) {
            signing = key(hmac::sign(&signing, part.as_bytes()).as_ref());
        }
        self.strings_to_sign.iter().any(|text| {
            let expected = hmac::sign(&signing, text.as_bytes());
            expected.as_ref().ct_eq(&self.authorization.signature).into()
        })
    }
}

fn scope(Authorization { day, region, service, .. }: &Authorization) -> [&str; 4] {
    [day, region, service, TERMINATOR]
}
