//! Who calls. The head of a request is judged before its body is read, so a stranger takes no memory.

use std::sync::Arc;

use hyper::HeaderMap;
use hyper::header::AUTHORIZATION;
use hyper::http::request::Parts;
use jiff::Timestamp;

use super::Door;
use super::fault::{Fault, Kind};
use super::signature::{self, Action, Authorization, Flaw};
use super::wire::Protocol;
use crate::server::api::access::denial::Denial;
use crate::server::api::access::gate::{Gate, Pass, Purpose};
use crate::server::api::errors::Failure;
use crate::server::api::transport::origin::Origin;
use crate::server::callers::AccessKey;

/// What the audit log calls a request whose action is not known yet.
const CALL: &str = "SQS";
const HOW_TO_SIGN: &str = "sign the request with Signature Version 4, in the header Authorization; presigned URLs and version 2 are not supported";

/// What the head of a request says about its caller.
pub(super) enum Claim {
    /// There is no callers file, so no signature is checked.
    Unchecked(Pass),
    /// The access key is known. Whether its owner has sent the request depends on the body.
    Signed { gate: Arc<Gate>, origin: Arc<Origin>, key: AccessKey, signature: signature::Claim },
}

/// Judges the head of a request.
pub(super) fn before_body(door: &Door, origin: &Arc<Origin>, head: &Parts) -> Result<Claim, Fault> {
    if door.gate.callers.is_some() {
        return signed(&door.gate, origin, head).map_err(|why| refuse(&door.gate, origin, why));
    }
    // A form on a web page cannot set this header.
    if !head.headers.contains_key(AUTHORIZATION) {
        return Err(Kind::MissingAuthenticationToken.because(
            "The request has no Authorization header. Presigned URLs and Signature Version 2 are not supported.",
        ));
    }
    if let Some(why) = door.hosts.objection(&head.headers, origin.is_tls) {
        return Err(Kind::AccessDenied.because(why));
    }
    // The header has no token, so the gate checks only TLS and the client's certificate.
    let pass = door.gate.admit(origin, &HeaderMap::new(), CALL, Purpose::Other);
    Ok(Claim::Unchecked(pass.map_err(Failure::Denied)?))
}

/// `Host` and `Origin` need no check here: a web page has no secret key.
fn signed(gate: &Arc<Gate>, origin: &Arc<Origin>, head: &Parts) -> Result<Claim, Denial> {
    gate.check_connection(origin, false)?;
    let authorization = Authorization::of(&head.headers).map_err(|flaw| match flaw {
        Flaw::NotSigned => Denial::CredentialsMissing { advice: HOW_TO_SIGN },
        flaw => Denial::SignatureMalformed { why: flaw.to_string() },
    })?;
    let key = AccessKey::parse(&authorization.access_key).ok_or(Denial::AccessKeyMalformed)?;
    gate.owner_of(&key)?;
    let action = match Protocol::of(&head.headers) {
        Some(Protocol::Json) => Action::InHeader,
        Some(Protocol::Query) | None => Action::InForm,
    };
    let signature = signature::Claim::new(authorization, head, action, Timestamp::now());
    let signature = signature.map_err(|flaw| flawed(&key, &flaw))?;
    Ok(Claim::Signed { gate: Arc::clone(gate), origin: Arc::clone(origin), key, signature })
}

impl Claim {
    /// Judges the whole request. For a long body, this runs on a thread that can block.
    pub(super) fn with_body(self, body: &[u8]) -> Result<Pass, Fault> {
        match self {
            Self::Unchecked(pass) => Ok(pass),
            Self::Signed { gate, origin, key, signature } => signature
                .with_body(body)
                .map_err(|flaw| flawed(&key, &flaw))
                .and_then(|signed| gate.admit_signer(&origin, &key, |secret| signed.is_by(secret)))
                .map_err(|why| refuse(&gate, &origin, why)),
        }
    }
}

/// The pass of a request that was admitted earlier. The callers file can have changed since.
pub(super) fn renewed(gate: &Gate, head: &Parts, pass: &Pass) -> Result<Pass, Fault> {
    if gate.callers.is_none() {
        return Ok(pass.clone());
    }
    let key = Authorization::of(&head.headers).ok().and_then(|it| AccessKey::parse(&it.access_key));
    let owner = key.ok_or(Denial::AccessKeyMalformed).and_then(|key| gate.owner_of(&key));
    Ok(Pass { caller: Some(owner.map_err(Failure::Denied)?), address: pass.address })
}

fn flawed(key: &AccessKey, flaw: &Flaw) -> Denial {
    let why = flaw.to_string();
    match flaw {
        Flaw::Malformed(_) => Denial::SignatureMalformed { why },
        _ => Denial::SignatureInvalid { key: key.clone(), why },
    }
}

/// Logs and counts a refusal, and gives it the name that it has at AWS.
fn refuse(gate: &Gate, origin: &Origin, denial: Denial) -> Fault {
    gate.audit.refused(origin.address, CALL, &denial);
    let kind = match denial {
        Denial::CredentialsMissing { .. } => Kind::MissingAuthenticationToken,
        Denial::AccessKeyMalformed | Denial::AccessKeyUnknown { .. } => Kind::InvalidClientTokenId,
        Denial::SignatureMalformed { .. } => Kind::IncompleteSignature,
        Denial::SignatureInvalid { .. } => Kind::SignatureDoesNotMatch,
        _ => return Failure::Denied(denial).into(),
    };
    kind.because(denial.to_string())
}
