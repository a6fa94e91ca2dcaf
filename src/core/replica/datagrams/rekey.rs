//! The cluster key changes while the replica runs.

use crate::core::messages::wire::ClusterKey;
use crate::core::replica::Replica;

impl Replica {
    /// Seals and opens further datagrams with this key, which must be of the same cluster.
    pub(crate) fn rekey(&mut self, key: &ClusterKey) {
        self.datagrams.sealer.rekey(key);
        self.datagrams.opener.rekey(key);
    }
}
