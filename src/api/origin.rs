//! What each call knows of the connection that it came on.

use std::net::SocketAddr;
use std::sync::Arc;

use super::long_answers::Share;
use super::unread::Unread;
use crate::tls::{Chain, Stream};

/// A caller's connection.
pub(crate) struct Origin {
    pub(super) address: SocketAddr,
    pub(super) is_tls: bool,
    /// The caller's certificates, not verified yet.
    pub(super) chain: Option<Chain>,
    pub(super) unread: Arc<Unread>,
    pub(super) share: Share,
}

impl Origin {
    /// Of a connection from this address whose handshake, if any, is over.
    pub(crate) fn of(stream: &Stream, address: SocketAddr) -> Self {
        let is_tls = matches!(stream, Stream::Tls(_));
        Self { address, is_tls, chain: stream.chain(), unread: Arc::default(), share: Share::new() }
    }
}
