//! What each call knows of the connection that it came on.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::net::tls::{Chain, Stream};
use crate::server::api::bounds::long_answers::Share;
use crate::server::api::bounds::unread::Unread;

/// A caller's connection.
pub(crate) struct Origin {
    pub(in crate::server::api) address: SocketAddr,
    pub(in crate::server::api) is_tls: bool,
    /// The caller's certificates, not verified yet.
    pub(in crate::server::api) chain: Option<Chain>,
    pub(in crate::server::api) unread: Arc<Unread>,
    pub(in crate::server::api) share: Share,
}

impl Origin {
    /// The origin of a connection from this address. Its handshake, if any, is complete.
    pub(crate) fn of(stream: &Stream, address: SocketAddr) -> Self {
        let is_tls = matches!(stream, Stream::Tls(_));
        Self { address, is_tls, chain: stream.chain(), unread: Arc::default(), share: Share::new() }
    }
}
