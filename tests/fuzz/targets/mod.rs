//! The targets. Each takes any bytes, and panics if a check fails.

pub(crate) mod chunks;
pub(crate) mod datagram;
mod files;
pub(crate) mod jobs;
pub(crate) mod liar;
pub(crate) mod operations;
pub(crate) mod plausible;
pub(crate) mod seal;
mod town;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use ftqueue::testing::{
    ClusterId, ClusterKey, Datagram, Dropped, Incarnation, Opener, ReplicaId, Sealer,
};

/// The paths that an input took, by name.
pub(crate) type Reached = BTreeSet<&'static str>;

/// Replicas in targets without a live core.
const REPLICAS: usize = 5;
const SENDER: ReplicaId = ReplicaId(1);
const INCARNATION: Incarnation = Incarnation(7);
/// Where datagrams come from.
const HERE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

fn key() -> ClusterKey {
    ClusterKey::new(1, &[7; 32], ClusterId::from_name("fuzzed"))
}

/// Opens a datagram from the usual source address.
fn open(opener: &mut Opener, datagram: &[u8]) -> Result<Datagram, Dropped> {
    ftqueue::testing::open(opener, datagram, HERE, |_| false)
}

/// One sender and one receiver.
fn pair() -> (Sealer, Opener) {
    let key = key();
    (Sealer::new(&key, SENDER, INCARNATION), Opener::new(&key, ReplicaId(0), REPLICAS))
}
