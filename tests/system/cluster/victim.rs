//! A replica under attack: its memory, and a caller that means no harm.

use std::net::SocketAddr;

use ftqueue::testing::proto::QIdRequest;

use crate::cluster::Cluster;

/// How much a replica's memory may grow under thousands of hostile requests, once it is warm.
pub(crate) const GROWTH: u64 = 32 << 20;

/// The resident memory of a process, in bytes.
pub(crate) fn resident(cluster: &Cluster, id: usize) -> u64 {
    cluster.replicas[id].memory("VmRSS")
}

/// Asserts that the memory has not grown beyond the bound since it was `before`.
pub(crate) fn assert_flat(cluster: &Cluster, before: u64) {
    let now = resident(cluster, 0);
    let mib = |bytes: u64| bytes as f64 / f64::from(1 << 20);
    println!("memory: {:.1} MiB before, {:.1} MiB after", mib(before), mib(now));
    assert!(now < before + GROWTH, "memory grew from {before} to {now} bytes");
}

/// Whether a new caller is answered.
pub(crate) async fn answers_a_newcomer(cluster: &Cluster) {
    let mut client = cluster.client(0).await;
    client.q_id(QIdRequest { label: 1 }).await.unwrap();
}

/// The address of the replica that is attacked.
pub(crate) fn target(cluster: &Cluster) -> SocketAddr {
    cluster.replicas[0].grpc
}
