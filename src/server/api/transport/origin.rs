//! What each call knows of the connection that it came on.

use std::net::SocketAddr;
use std::sync::Arc;

use tokio::sync::Semaphore;

use crate::net::tls::Stream;
use crate::server::api::bounds::long_answers::Share;
use crate::server::api::bounds::unread::Unread;
use crate::server::api::shares::Seat;

/// Half of the fewest calls that a connection can have at a time. So calls that wait for jobs hold up no others.
const JOB_WAITS: usize = 64;

/// A caller's connection.
pub(crate) struct Origin {
    pub(in crate::server::api) address: SocketAddr,
    pub(in crate::server::api) is_tls: bool,
    pub(in crate::server::api) unread: Arc<Unread>,
    pub(in crate::server::api) share: Share,
    pub(in crate::server::api) seat: Arc<Seat>,
    pub(in crate::server::api) job_waits: Semaphore,
}

impl Origin {
    /// The origin of a connection whose handshake, if any, is complete.
    pub(crate) fn of(stream: &Stream, seat: &Arc<Seat>) -> Arc<Self> {
        if let Some(chain) = stream.chain() {
            seat.chain.get_or_init(|| chain);
        }
        Self::new(seat, matches!(stream, Stream::Tls(_)))
    }

    pub(in crate::server::api) fn new(seat: &Arc<Seat>, is_tls: bool) -> Arc<Self> {
        let (address, unread, share) = (seat.address, Arc::default(), Share::new());
        let job_waits = Semaphore::new(JOB_WAITS);
        Arc::new(Self { address, is_tls, unread, share, seat: Arc::clone(seat), job_waits })
    }
}
