//! A replica does not start with a door open to other machines, unless an operator has said that their network is trusted.

use super::failure::Failure;
use super::sockets::{Socket, Sockets};
use crate::server::api::Gate;
use crate::server::runtime::Address;

/// Whether only this machine can reach the ring, which listens at `listen` or else at its address in the list.
pub(super) fn is_ring_on_loopback(listed: Option<&Address>, listen: Option<&Address>) -> bool {
    listen.or(listed).is_some_and(|address| {
        address.is_localhost()
            || address.literal().is_some_and(|it| it.ip().to_canonical().is_loopback())
    })
}

/// Refuses ports beyond loopback that lack TLS or callers.
///
/// # Errors
/// Names a port, and the ways to go on.
pub(super) fn check_ports(sockets: &Sockets, gate: &Gate) -> Result<(), Failure> {
    let danger = match (gate.asks_who(), gate.tls.is_some()) {
        (true, true) => return Ok(()),
        (false, _) => "without callers, anyone who can connect may do everything",
        (true, false) => "without TLS, anyone on the way can read tokens and jobs",
    };
    let Some(address) = sockets.all().find(|it| it.is_exposed()).map(Socket::local) else {
        return Ok(());
    };
    Err(Failure::Usage(format!(
        "{address} can be reached from other machines, and {danger}. Give the flags that `ftqueue certs DIR` prints. If only \
         trusted programs can reach it, set FTQUEUE_TRUSTED_NETWORK=true instead"
    )))
}
