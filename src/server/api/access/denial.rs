//! Why a caller is refused.

use std::fmt;

use crate::model::text::shown;
use crate::server::callers::{AccessKey, Missing, Right};

/// A refusal because of who calls, or how. Nothing was executed. Its text is safe to log.
#[derive(Debug)]
pub(crate) enum Denial {
    /// The call came without TLS.
    TlsRequired { had_token: bool },
    /// The call has no credentials.
    CredentialsMissing { advice: &'static str },
    /// The header has no whole token.
    TokenMalformed,
    /// No caller has the token whose hash begins with these digits.
    TokenUnknown { hash: String },
    /// What stands for an access key has another form. It can be a secret, so it is not kept.
    AccessKeyMalformed,
    /// No caller has this access key.
    AccessKeyUnknown { key: AccessKey },
    /// The header `Authorization` of an SQS request cannot be read.
    SignatureMalformed { why: String },
    /// The access key is known, but the request does not prove that it is its owner's.
    SignatureInvalid { key: AccessKey, why: String },
    /// The caller's certificate is refused.
    CertificateInvalid { why: &'static str },
    /// There is no time to verify the caller's certificate now.
    Busy,
    /// The caller is known, but may not do this.
    RightMissing { caller: String, missing: Missing },
}

impl Denial {
    /// The reason in the error's details.
    pub(crate) fn reason(&self) -> &'static str {
        match self {
            Self::TlsRequired { .. } => "TLS_REQUIRED",
            Self::CredentialsMissing { .. } => "CREDENTIALS_MISSING",
            Self::TokenMalformed | Self::TokenUnknown { .. } => "TOKEN_INVALID",
            Self::AccessKeyMalformed | Self::AccessKeyUnknown { .. } => "ACCESS_KEY_INVALID",
            Self::SignatureMalformed { .. } | Self::SignatureInvalid { .. } => "SIGNATURE_INVALID",
            Self::CertificateInvalid { .. } => "CERTIFICATE_INVALID",
            Self::Busy => "OVERLOADED",
            Self::RightMissing { .. } => "RIGHT_MISSING",
        }
    }

    /// Who was refused, if that is known.
    pub(crate) fn caller(&self) -> Option<&str> {
        if let Self::RightMissing { caller, .. } = self { Some(caller) } else { None }
    }
}

impl fmt::Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TlsRequired { had_token } => {
                f.write_str("this replica requires TLS: give the client its CA (FTQUEUE_TLS_CA, or --tls-ca)")?;
                if *had_token {
                    f.write_str("; the token of this call was sent unencrypted, so replace it: see `ftqueue token --help`")?;
                }
                Ok(())
            }
            Self::CredentialsMissing { advice } => write!(f, "the caller is unknown: {advice}"),
            Self::TokenMalformed => f.write_str(
                "the token is truncated or mistyped: expected one header `authorization: Bearer TOKEN`, \
                 with the 52 characters that `ftqueue token` printed",
            ),
            Self::TokenUnknown { hash } => {
                write!(f, "this replica's callers file does not have the token sha256:{hash}…")
            }
            Self::AccessKeyMalformed => f.write_str(
                "the access key is not one of this cluster: expected FTQK and 16 hexadecimal digits, \
                 as `ftqueue token NAME --sqs` printed",
            ),
            Self::AccessKeyUnknown { key } => {
                write!(f, "this replica's callers file does not have the access key {key}")
            }
            Self::SignatureMalformed { why } => write!(f, "the signature cannot be read: {why}"),
            Self::SignatureInvalid { key, why } => write!(f, "{why} (access key {key})"),
            Self::CertificateInvalid { why } => {
                write!(f, "the caller's certificate is refused: {why}")
            }
            Self::Busy => {
                f.write_str("this replica has too many certificates to verify: try again")
            }
            Self::RightMissing { caller, missing: Missing { right, queue } } => {
                let (name, queue) = (right.name(), shown(queue));
                match right {
                    Right::Admin => write!(f, "caller {caller} lacks the right {name}"),
                    Right::Backup => write!(f, "caller {caller} lacks the right admin or {name}"),
                    Right::Any => write!(f, "caller {caller} has no right on queue {queue}"),
                    Right::OnJobs => write!(f, "caller {caller} has no right on the jobs of queue {queue}"),
                    Right::Outcomes => write!(f, "caller {caller} lacks the right read or work on queue {queue}, which a child's result needs"),
                    Right::Figures => write!(f, "caller {caller} lacks the right monitor or read on queue {queue}"),
                    _ => write!(f, "caller {caller} lacks the right {name} on {} {queue}", right.subject()),
                }
            }
        }
    }
}
