//! A replica behind NAT, as behind a published port of Docker or a service of Kubernetes.

use super::User;
use super::namespace::Namespace;
use crate::cluster::{Cluster, KEY};

/// The address of replica 2 in the list. No interface has it.
const OUTER: &str = "192.0.2.2";

const NAT: &str = "ip link add outside type veth peer name inside
    nft 'add table ip test
    add chain ip test out { type nat hook output priority -100; }'";

/// Translates new flows to another inner address. The kernel keeps the old translation of flows that it knows.
fn forward_to(inner: &str) -> String {
    format!("nft 'flush chain ip test out; add rule ip test out ip daddr {OUTER} dnat to {inner}'")
}

#[tokio::test]
async fn a_replica_that_returns_with_a_new_inner_address_is_reached_again() {
    if !Namespace::can_run(&format!("{NAT}\n{}", forward_to("10.0.0.2"))) {
        return;
    }
    let (outside, inside) = (Namespace::new(), Namespace::new());
    outside.run(&format!(
        "{NAT}
        ip link set inside netns {}
        ip address add 10.0.0.1/24 dev outside
        ip link set outside up
        ip route add {OUTER} dev outside",
        inside.id()
    ));
    // The old address stays, so that datagrams to it are refused. An error of another kind would make a peer open a new socket.
    inside.run(
        "ip address add 10.0.0.2/24 dev inside
        ip address add 10.0.0.3/24 dev inside
        ip link set inside up",
    );
    let host = |id| if id == 2 { OUTER } else { "10.0.0.1" }.to_owned();
    let mut cluster = Cluster::start_listed(3, &[], host);
    for replica in &mut cluster.replicas[..2] {
        let mut serve = outside.enter(&replica.command());
        serve.envs([KEY]);
        replica.spawn(serve);
    }
    for inner in ["10.0.0.2", "10.0.0.3"] {
        outside.run(&forward_to(inner));
        let replica = &mut cluster.replicas[2];
        let listen = format!("{inner}:{}", replica.ring().port());
        let mut serve = inside.enter(replica.command().args(["--ring-listen", &listen]));
        serve.envs([KEY]);
        replica.spawn(serve);
        let user = User::of(&cluster, || inside.ftqueue());
        user.send(2, 2_000);
        User::of(&cluster, || outside.ftqueue()).finish(0, 2_000);
        cluster.replicas[2].kill().await;
    }
}
