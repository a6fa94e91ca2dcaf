//! What can be wrong with a signature, besides its value.

use std::fmt;

/// Why a request cannot count as signed. Its text is safe to log.
#[derive(PartialEq, Eq, Debug)]
pub(in crate::server::api::sqs) enum Flaw {
    /// There is no `Authorization` of SigV4.
    NotSigned,
    /// `Authorization` or the date cannot be read.
    Malformed(&'static str),
    /// The times are in the form of `X-Amz-Date`.
    Expired { signed: String, earliest: String },
    /// As for `Expired`.
    NotYetCurrent { signed: String, latest: String },
    /// The day in `Credential` is not that of the request's date.
    OtherDay,
    /// The signature must cover this header.
    HeaderUnsigned(&'static str),
    /// The request lacks the header at this index of `SignedHeaders`.
    HeaderMissing(usize),
    /// Such as by `UNSIGNED-PAYLOAD`.
    BodyUnsigned,
    /// `Content-Type` says that a JSON body is a form.
    JsonAsForm,
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotSigned => f.write_str("the request has no header Authorization with AWS4-HMAC-SHA256"),
            Self::Malformed(why) => f.write_str(why),
            // SDKs look for the first words of these two, and then correct their clock.
            Self::Expired { signed, earliest } => write!(f, "Signature expired: {signed} is now earlier than {earliest}; check the clocks of the client and the replica"),
            Self::NotYetCurrent { signed, latest } => write!(f, "Signature not yet current: {signed} is still later than {latest}; check the clocks of the client and the replica"),
            Self::OtherDay => f.write_str("the day in Credential is not that of the request's date"),
            Self::HeaderUnsigned(name) => write!(f, "SignedHeaders must include {name}"),
            Self::HeaderMissing(index) => write!(f, "the request lacks header number {} of SignedHeaders: a proxy must pass it on", index + 1),
            Self::BodyUnsigned => f.write_str("the body must be signed: X-Amz-Content-Sha256 can only be its SHA-256, not UNSIGNED-PAYLOAD or STREAMING-…"),
            Self::JsonAsForm => f.write_str("the signed body is JSON, but Content-Type says that it is a form"),
        }
    }
}
