//! A cluster behind a relay.

use super::cluster::Cluster;
use super::relay::{Faults, Relay};

/// The relay's seed: what it does to the k-th datagram of a direction is always the same.
const SEED: u64 = 4_711;

/// A cluster behind a relay, all of whose replicas serve.
pub(crate) async fn start(size: usize, faults: Faults) -> (Cluster, Relay) {
    let mut last = None;
    let mut start = |cluster: &mut Cluster| {
        let relay = Relay::start(&cluster.ring_addresses(), faults, SEED).unwrap();
        for (id, replica) in cluster.replicas.iter_mut().enumerate() {
            replica.members = relay.members(id, replica.ring());
            replica.start();
        }
        last = Some(relay);
    };
    let cluster = Cluster::start_by(size, &mut start).await;
    (cluster, last.unwrap())
}
