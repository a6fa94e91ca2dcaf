//! The gRPC address that a replica advertises to the other replicas, which pass it on to their clients.

use std::net::SocketAddr;

use crate::server::runtime::Address;

/// The longest address that replicas pass on, in bytes.
const LONGEST: usize = 255;

/// Reads `--advertise`.
///
/// # Errors
/// Says what was expected.
pub(super) fn parse(text: &str) -> Result<Address, String> {
    let address: Address = text.parse()?;
    if address.port() == 0 || address.literal().is_some_and(|it| it.ip().is_unspecified()) {
        return Err(format!("clients cannot call {address}: name a host and a port"));
    }
    if text.len() > LONGEST {
        return Err(format!("an address has at most {LONGEST} bytes"));
    }
    Ok(address)
}

/// The address without `--advertise`, of a replica that has `bound` its `listen`, and is `listed` in `--cluster`.
pub(super) fn by_default(listen: &Address, bound: SocketAddr, listed: &Address) -> Option<Address> {
    let host = if bound.ip().is_unspecified() { listed } else { listen };
    parse(&host.with_port(bound.port()).to_string()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_is_an_address_that_others_can_call() {
        for (listen, bound, listed, expected) in [
            ("0.0.0.0:7001", "0.0.0.0:7001", "q3:7101", Some("q3:7001")),
            ("[::]:7001", "[::]:7001", "[fd00::3]:7101", Some("[fd00::3]:7001")),
            ("public:0", "10.0.0.3:40000", "q3:7101", Some("public:40000")),
            ("0.0.0.0:7001", "0.0.0.0:7001", "0.0.0.0:7101", None),
        ] {
            let found = by_default(
                &listen.parse().unwrap(),
                bound.parse().unwrap(),
                &listed.parse().unwrap(),
            );
            assert_eq!(found.map(|it| it.to_string()).as_deref(), expected);
        }
    }
}
