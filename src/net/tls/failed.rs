//! Logs handshakes that fail. Many clients report only that their connection was closed.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustls::{Error, PeerIncompatible};
use tracing::warn;

/// How often each cause is logged at most: anybody can make handshakes fail.
const INTERVAL: Duration = Duration::from_secs(60);

/// When each cause was last logged.
#[derive(Default)]
pub(super) struct FailedHandshakes(Mutex<HashMap<&'static str, Instant>>);

impl FailedHandshakes {
    pub(super) fn log(&self, peer: SocketAddr, error: &io::Error) {
        let Some(why) = why(error) else { return };
        let mut logged = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if logged.get(why).is_none_or(|last| last.elapsed() >= INTERVAL) {
            logged.insert(why, Instant::now());
            warn!(%peer, "a TLS handshake failed: {why}");
        }
    }
}

/// None for broken connections and stray bytes, which no setting cures.
fn why(error: &io::Error) -> Option<&'static str> {
    Some(match error.get_ref()?.downcast_ref()? {
        Error::InvalidCertificate(_) => {
            "the caller's certificate is malformed, or its key is wrong or unsupported: use P-256, P-384 or RSA with at \
             least 2048 bits"
        }
        Error::PeerIncompatible(PeerIncompatible::NoSignatureSchemesInCommon) => {
            "the caller cannot use the kind of key in --tls-key, as Python's gRPC cannot use Ed25519: use P-256"
        }
        Error::PeerIncompatible(_) => {
            "the caller has no version, cipher or kind of key in common with this replica: it needs TLS 1.2 with ECDHE, \
             or TLS 1.3"
        }
        Error::NoApplicationProtocol => {
            "the caller asks for another protocol: gRPC needs HTTP/2, and the metrics need HTTP/1.1"
        }
        Error::AlertReceived(_) => {
            "the caller broke it off: check that it trusts the CA of --tls-cert, and expects one of its names"
        }
        _ => return None,
    })
}
