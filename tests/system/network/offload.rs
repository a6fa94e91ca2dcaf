//! Segmentation offload that loses datagrams without an error.

use super::User;
use super::namespace::Namespace;
use crate::cluster::Cluster;

/// On the loopback a run of datagrams is still one long packet when the filter sees it.
const LOSE_RUNS: &str = "nft 'add table inet test
    add chain inet test in { type filter hook input priority 0; }
    add rule inet test in meta l4proto udp meta length > 1500 counter drop'";
const BROKEN: &str = "UDP segmentation offload loses datagrams";

/// Sends and finishes long jobs at each replica, in a namespace that loses runs.
fn work(namespace: &Namespace, flags: &[&str]) -> Cluster {
    namespace.run(LOSE_RUNS);
    let mut cluster = Cluster::start_some(3, &[]);
    for replica in &mut cluster.replicas {
        replica.spawn(namespace.enter(replica.command().args(flags)));
    }
    let user = User::of(&cluster, || namespace.ftqueue());
    user.until_all_serve();
    for id in 0..3 {
        user.send(id, 200_000);
        user.finish((id + 1) % 3, 200_000);
    }
    cluster
}

#[test]
#[cfg(linux_calls)]
fn a_link_turns_offload_off_while_it_loses_datagrams() {
    if !Namespace::can_run(LOSE_RUNS) {
        return;
    }
    let namespace = Namespace::new();
    let cluster = work(&namespace, &[]);
    let user = User::of(&cluster, || namespace.ftqueue());
    user.until_status("naming the cause", |status| status.contains(BROKEN));
    assert!(!user.status(&[]).contains("MTU"));

    namespace.run("nft flush ruleset");
    user.until_status("using offload again", |it| it.contains("All 3") && !it.contains(BROKEN));
}

#[test]
fn with_the_flag_no_run_is_ever_sent() {
    if !Namespace::can_run(LOSE_RUNS) {
        return;
    }
    let namespace = Namespace::new();
    let cluster = work(&namespace, &["--no-offload"]);
    let rules = namespace.run("nft list ruleset");
    assert!(rules.contains("counter packets 0 "), "{rules}");
    assert!(!User::of(&cluster, || namespace.ftqueue()).status(&[]).contains(BROKEN));
}
