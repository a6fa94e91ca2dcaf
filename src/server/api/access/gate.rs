//! Authentication: turns a connection and its headers into a caller, for both gRPC and the metrics page.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use hyper::HeaderMap;
use hyper::header::AUTHORIZATION;
use hyper::http::Extensions;
use tokio::net::TcpStream;

use super::audit::sums::Audit;
use super::denial::Denial;
use crate::net::tls::{Acceptor, ClientCa, Protocol, Stream};
use crate::net::watched::Watched;
use crate::server::api::shares::{Account, Seat};
use crate::server::api::transport::origin::Origin;
use crate::server::callers::{Caller, Missing, Right, Roster, SqsKey, TokenHash, is_whole_token};
use crate::server::monitor::Viewer;

/// What guards a replica's ports. By default nothing does.
#[derive(Default)]
pub(crate) struct Gate {
    pub tls: Option<Acceptor>,
    /// Whether calls without TLS are served although there is a certificate.
    pub tls_optional: bool,
    pub client_ca: Option<Watched<ClientCa>>,
    pub callers: Option<Watched<Roster>>,
    /// The one or two lines of the SQS key file.
    pub sqs_keys: Option<Watched<Vec<SqsKey>>>,
    pub audit: Audit,
    /// The calls that were let in only by `--tls-optional`.
    pub plain_calls: AtomicU64,
    /// The calls that were let in only by `[anonymous]`.
    pub anonymous_calls: AtomicU64,
    /// The calls that were let in only by the second line of the SQS key file.
    pub second_sqs_key_calls: AtomicU64,
}

/// What a call is for, as far as its path says.
#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    Reflection,
    /// It needs this right on all queues.
    AllQueues(Right),
    /// It needs this right on at least one.
    SomeQueues(Right),
    /// The status, or an operation whose rights are checked when it is decoded.
    Other,
}

/// Shows that a call has passed the gate.
#[derive(Clone)]
pub(crate) struct Pass {
    /// None without a callers file: then everything is allowed.
    pub(in crate::server::api) caller: Option<Arc<Caller>>,
    pub(in crate::server::api) address: SocketAddr,
}

/// What the caller with this pass may see.
pub(crate) fn viewer(pass: Option<&Pass>) -> Viewer {
    Viewer(pass.and_then(|pass| pass.caller.clone()))
}

/// The account of a call that has passed the gate.
pub(in crate::server::api) fn account(extensions: &Extensions) -> Arc<Account> {
    let origin = extensions.get::<Arc<Origin>>().expect("each connection has one");
    match extensions.get::<Pass>() {
        Some(pass) => origin.seat.account_of(pass.caller.as_deref().and_then(Caller::own_name)),
        None => origin.seat.account_of_address(),
    }
}

impl Gate {
    /// It differs once a file has changed that can revoke credentials.
    pub(in crate::server::api) fn versions(&self) -> (Option<String>, Option<Instant>) {
        let roster = self.callers.as_ref().map(|roster| roster.get().hash.clone());
        (roster, self.client_ca.as_ref().map(|ca| ca.get().read_at))
    }

    /// Whether the credentials of a connection's last call are still valid. None if that cannot be checked now.
    pub(in crate::server::api) fn still_knows(
        &self,
        seat: &Seat,
        caller: Option<&str>,
        token: Option<TokenHash>,
    ) -> Option<bool> {
        let names = match self.certified(seat) {
            Err(Denial::Busy) => return None,
            Err(Denial::CertificateInvalid { .. }) => return Some(false),
            checked => checked.ok().flatten(),
        };
        let Some((caller, roster)) = caller.zip(self.callers.as_ref().map(Watched::get)) else {
            return Some(true);
        };
        let certified = names.and_then(|names| roster.by_certificate(&names).ok().flatten());
        Some(match token {
            Some(token) => roster.by_token(&token).is_some(),
            None => {
                certified.is_some()
                    || roster.named.iter().any(|it| it.is(caller) && !it.access_keys.is_empty())
            }
        })
    }

    /// Whether it admits every call without a check.
    pub(in crate::server::api) fn is_open(&self) -> bool {
        self.tls.is_none() && !self.asks_who()
    }

    /// Whether callers must say who they are.
    pub(crate) fn asks_who(&self) -> bool {
        self.callers.is_some() || self.client_ca.is_some()
    }

    /// Makes the handshake, if both ends speak TLS.
    ///
    /// # Errors
    /// If it fails.
    pub(crate) async fn accept(&self, stream: TcpStream, protocol: Protocol) -> io::Result<Stream> {
        match &self.tls {
            Some(tls) => tls.accept(stream, protocol).await,
            None => Ok(Stream::Plain(stream)),
        }
    }

    /// Finds out who calls. `call` names the call in the audit log.
    ///
    /// # Errors
    /// Why the call is refused; that is logged.
    pub(crate) fn admit(
        &self,
        origin: &Origin,
        headers: &HeaderMap,
        call: &str,
        purpose: Purpose,
    ) -> Result<Pass, Denial> {
        let caller = self.identify(origin, headers, purpose);
        let lacks = |caller: &Caller, right| {
            let (caller, missing) = (caller.name().to_owned(), Missing::on("*", right));
            Denial::RightMissing { caller, missing }
        };
        let caller = caller.and_then(|caller| match (caller, purpose) {
            (Some(caller), Purpose::AllQueues(right)) if !caller.has_on_all(right) => {
                Err(lacks(&caller, right))
            }
            (Some(caller), Purpose::SomeQueues(right)) if !caller.has_on_some(right) => {
                Err(lacks(&caller, right))
            }
            (caller, _) => Ok(caller),
        });
        let address = origin.address;
        let caller = caller.inspect_err(|denial| self.audit.refused(address, call, denial))?;
        Ok(self.pass(origin, caller))
    }

    /// The pass of a call that is admitted.
    pub(super) fn pass(&self, origin: &Origin, caller: Option<Arc<Caller>>) -> Pass {
        if self.tls_optional && !origin.is_tls {
            self.plain_calls.fetch_add(1, Relaxed);
        }
        Pass { caller, address: origin.address }
    }

    /// Checks a connection's TLS, and gives the names in its certificate, if it has one.
    ///
    /// # Errors
    /// If it lacks TLS, or its certificate is refused.
    pub(in crate::server::api) fn check_connection(
        &self,
        origin: &Origin,
        had_token: bool,
    ) -> Result<Option<Arc<[Box<str>]>>, Denial> {
        if self.tls.is_some() && !origin.is_tls && !self.tls_optional {
            return Err(Denial::TlsRequired { had_token });
        }
        self.certified(&origin.seat)
    }

    fn certified(&self, seat: &Seat) -> Result<Option<Arc<[Box<str>]>>, Denial> {
        let certified = self.client_ca.as_ref().zip(seat.chain.get());
        let names = certified.map(|(ca, chain)| ca.get().verify(chain).ok_or(Denial::Busy));
        names.transpose()?.transpose().map_err(|why| Denial::CertificateInvalid { why })
    }

    /// The owner of the token, else of the certificate, else the anonymous caller. Bad credentials never count as none.
    fn identify(
        &self,
        origin: &Origin,
        headers: &HeaderMap,
        purpose: Purpose,
    ) -> Result<Option<Arc<Caller>>, Denial> {
        let names = self.check_connection(origin, headers.contains_key(AUTHORIZATION))?;
        let invalid = |why| Denial::CertificateInvalid { why };
        let Some(roster) = self.callers.as_ref().map(Watched::get) else {
            if self.client_ca.is_some() && names.is_none() {
                let advice = "send a client certificate (--tls-cert, --tls-key)";
                return Err(Denial::CredentialsMissing { advice });
            }
            return Ok(None);
        };
        let token = token(headers)?.map(|token| (token, TokenHash::of(token)));
        let named = match (token, &names) {
            (Some(token), _) => Some(owner(token, &roster)?),
            (None, Some(names)) => roster.by_certificate(names).map_err(invalid)?,
            (None, None) => None,
        };
        if named.is_some() {
            origin.seat.note_token(token.map(|(_, hash)| hash));
        }
        let advice = match names {
            Some(_) => "no URI or DNS name of its certificate is in the callers file",
            None => {
                "send a token (FTQUEUE_TOKEN_FILE, --token-file, or the header `authorization: Bearer TOKEN`)"
            }
        };
        let caller = named.or_else(|| self.anonymous(&roster, purpose));
        caller.cloned().map(Some).ok_or(Denial::CredentialsMissing { advice })
    }

    fn anonymous<'a>(&self, roster: &'a Roster, purpose: Purpose) -> Option<&'a Arc<Caller>> {
        let anonymous = roster.anonymous.as_ref().filter(|anonymous| match purpose {
            Purpose::Reflection => anonymous.may_reflect(),
            Purpose::AllQueues(_) | Purpose::SomeQueues(_) | Purpose::Other => {
                anonymous.has_rights()
            }
        })?;
        self.anonymous_calls.fetch_add(1, Relaxed);
        Some(anonymous)
    }
}

/// The token of `authorization: Bearer TOKEN`, if there is such a header.
fn token(headers: &HeaderMap) -> Result<Option<&[u8]>, Denial> {
    const SCHEME: &[u8] = b"bearer ";
    let mut values = headers.get_all(AUTHORIZATION).into_iter();
    let Some(value) = values.next() else { return Ok(None) };
    match (value.as_bytes().split_at_checked(SCHEME.len()), values.next()) {
        (Some((scheme, token)), None) if scheme.eq_ignore_ascii_case(SCHEME) => {
            // The hash of nothing gets into a callers file when a script's variable is not set.
            let token = token.trim_ascii();
            if token.is_empty() { Err(Denial::TokenMalformed) } else { Ok(Some(token)) }
        }
        _ => Err(Denial::TokenMalformed),
    }
}

fn owner<'a>(
    (token, hash): (&[u8], TokenHash),
    roster: &'a Roster,
) -> Result<&'a Arc<Caller>, Denial> {
    // The check digits only explain a refusal, so a good token costs one hash.
    roster.by_token(&hash).ok_or_else(|| match is_whole_token(token) {
        true => Denial::TokenUnknown { hash: hash.short() },
        false => Denial::TokenMalformed,
    })
}
