//! Spreads a load over all replicas behind one name.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use crate::client::Endpoint;

/// How long a name may take to be resolved, and each of its addresses to take a connection.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The endpoints, with each name that has several addresses replaced by those. Otherwise all clients would call the first
/// address.
pub(super) async fn spread(endpoints: Vec<Endpoint>) -> Vec<Endpoint> {
    let mut spread = Vec::new();
    for endpoint in endpoints {
        let found = timeout(TIMEOUT, lookup_host(endpoint.as_str())).await;
        let addresses = found.ok().and_then(Result::ok).into_iter().flatten().collect();
        match listening(addresses).await {
            several if several.len() > 1 => {
                spread.extend(several.into_iter().map(|address| endpoint.at(address)))
            }
            _ => spread.push(endpoint),
        }
    }
    spread
}

/// Those addresses that take a connection: `localhost` has two, and a replica may listen at one of them.
async fn listening(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let mut listening = Vec::new();
    for address in addresses {
        let connected = timeout(TIMEOUT, TcpStream::connect(address)).await;
        if connected.is_ok_and(|connected| connected.is_ok()) && !listening.contains(&address) {
            listening.push(address);
        }
    }
    listening
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::test_replica::{Behaviour, Nobody, Queues, TestReplica};

    #[tokio::test]
    async fn a_load_goes_to_every_address_that_takes_it() {
        let queues = Queues::default();
        let first = TestReplica::start(&queues, Behaviour::Serve).await;
        let second = TestReplica::start(&queues, Behaviour::Serve).await;
        let nobody = Nobody::new();
        let address = |endpoint: &Endpoint| endpoint.as_str().parse().unwrap();
        let [first, second, nobody] =
            [&first.endpoint, &second.endpoint, &nobody.endpoint].map(address);
        assert_eq!(listening(vec![first, nobody, second, first]).await, [first, second]);
        // None of these resolves to several replicas.
        let endpoints: Vec<Endpoint> = vec![first.into(), nobody.into()];
        assert_eq!(spread(endpoints.clone()).await, endpoints);
    }
}
