//! What each call knows of the connection that it came on.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::net::tls::{Chain, Stream};
use crate::server::api::bounds::long_answers::Share;
use crate::server::api::bounds::unread::Unread;
use crate::server::api::shares::Seat;

/// A caller's connection.
pub(crate) struct Origin {
    pub(in crate::server::api) address: SocketAddr,
    pub(in crate::server::api) is_tls: bool,
    /// The caller's certificates, not verified yet.
    pub(in crate::server::api) chain: Option<Chain>,
    pub(in crate::server::api) unread: Arc<Unread>,
    pub(in crate::server::api) share: Share,
    pub(in crate::server::api) seat: Arc<Seat>,
}

impl Origin {
    /// The origin of a connection whose handshake, if any, is complete.
    pub(crate) fn of(stream: &Stream, seat: &Arc<Seat>) -> Arc<Self> {
        Self::new(seat, matches!(stream, Stream::Tls(_)), stream.chain())
    }

    pub(in crate::server::api) fn new(
        seat: &Arc<Seat>,
        is_tls: bool,
        chain: Option<Chain>,
    ) -> Arc<Self> {
        let (address, unread, share) = (seat.address, Arc::default(), Share::new());
        let origin =
            Arc::new(Self { address, is_tls, chain, unread, share, seat: Arc::clone(seat) });
        seat.set_origin(&origin);
        origin
    }
}
