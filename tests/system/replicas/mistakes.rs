//! Lists that are wrong get a clear message, and lose nothing. The command can be interrupted and repeated.

use std::process::Stdio;

use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;
use ftqueue::testing::proto::{ReplicaAddress, SetReplicasRequest};
use rustix::process::{Pid, Signal, kill_process};
use tonic_types::StatusExt as _;

use crate::cluster::ftqueue;
use crate::pool::Pool;
use crate::tool::wait_for;

#[tokio::test]
async fn impossible_lists_are_refused_by_the_command_and_by_the_replica() {
    let pool = Pool::of(1).begin(1).await;
    let mut admin = FtQueueAdminClient::new(pool.cluster.replicas[0].channel().await);
    let mut reason = async |number, list: &str| {
        let replicas = list.split(',').map(|one| one.split_once('=').unwrap());
        let replicas = replicas.map(|(id, address)| ReplicaAddress {
            replica: id.parse().unwrap(),
            address: address.to_owned(),
        });
        let refusal =
            admin.set_replicas(SetReplicasRequest { number, replicas: replicas.collect() });
        refusal.await.unwrap_err().get_details_error_info().unwrap().reason
    };
    for (list, message) in [
        ("0=127.0.0.1:1,1=127.0.0.1:2", "an odd number of replicas, not 2"),
        ("0=127.0.0.1:1,1=127.0.0.1:2,1=127.0.0.1:3", "replica 1 is listed twice"),
        ("0=127.0.0.1:1,1=127.0.0.1:2,2=127.0.0.1:2", "cannot share the address 127.0.0.1:2"),
        ("12=127.0.0.1:1", "0 to 11"),
        ("256=127.0.0.1:1", "not a replica id"),
        ("0=localhost", "not HOST:PORT"),
    ] {
        let ran = pool.run(&[0], &["replicas", "set", list]).await;
        assert!(ran.exit == 2 && ran.err.contains(message), "{ran:?}");
        assert_eq!(reason(2, list).await, "LIST_INVALID", "{list}");
    }
    let other = Pool::of(3);
    let three = format!("{},{}", pool.list(&[0]), other.list(&[1, 2]));
    // Also waits until the cluster has agreed that all replicas know the call.
    let before = pool.set(&[0], &[0]).await.out;
    assert_eq!(reason(7, &three).await, "CONFIGURATION_OUTDATED");
    assert!(
        pool.run(&[0], &["replicas", "list"]).await.out.starts_with(before.lines().last().unwrap())
    );
}

#[tokio::test]
async fn a_list_with_replicas_that_are_not_there_waits_and_can_be_taken_back() {
    let pool = Pool::of(3).begin(1).await;
    let ran =
        pool.run(&[0], &["replicas", "set", &pool.list(&[0, 1, 2]), "--stall-timeout=1s"]).await;
    assert_eq!(ran.exit, 5, "{ran:?}");
    assert!(ran.out.contains("replica 1 is not heard, replica 2 is not heard"), "{ran:?}");
    assert!(
        ran.err.contains(&format!("not heard at {}", pool.cluster.replicas[1].ring())),
        "{ran:?}"
    );

    assert_eq!(pool.run(&[0], &["send", "mail", "meanwhile"]).await.exit, 0);
    let status = pool.run(&[0], &["status"]).await;
    assert!(status.out.starts_with("The only replica serves."), "{status:?}");
    assert!(status.exit == 0 && status.out.contains("is being changed"), "{status:?}");
    pool.set(&[0], &[0]).await;
    assert!(pool.run(&[0], &["peek", "mail"]).await.out.contains("meanwhile"));
}

#[tokio::test]
async fn a_change_outlasts_its_command_and_a_restart_and_can_be_repeated() {
    let mut pool = Pool::of(3).begin(1).await;
    let mut command = ftqueue();
    command.args(["replicas", "set", &pool.list(&[0, 1, 2]), "--endpoints", &pool.endpoints(&[0])]);
    let command = command.stderr(Stdio::piped()).spawn().unwrap();
    pool.until_listed(&[0], |list| list["number"] == 2).await;
    kill_process(Pid::from_child(&command), Signal::INT).unwrap();
    assert_eq!(command.wait_with_output().unwrap().status.code(), Some(5));

    pool.cluster.replicas[0].kill().await;
    pool.start(&[0], &[0, 1, 2], false);
    pool.start(&[1, 2], &[0, 1, 2], true);
    pool.until_listed(&[1], |list| list["number"] == 2 && list["in_force"] == true).await;
    assert_eq!(pool.set(&[2], &[0, 1, 2]).await.out, "configuration 2 is in force\n");
}

#[tokio::test]
async fn replicas_that_join_never_start_a_cluster_of_their_own() {
    let mut pool = Pool::of(3);
    pool.start(&[0, 1, 2], &[0, 1, 2], true);
    // The log says so after 5 s, in which a first start would have ended.
    let log = || pool.cluster.replicas[0].log();
    wait_for("a reason", || log().contains("not serving calls yet").then_some(()).ok_or_else(log));
    let status = pool.run(&[0], &["status", "--json"]).await;
    assert_eq!((status.exit, &status.object()["replicas"][0]["reason"]), (1, &"JOINING".into()));
    let ran = pool.run(&[0], &["replicas", "set", &pool.list(&[0, 1, 2])]).await;
    assert!(ran.exit == 3 && ran.err.contains("present replicas"), "{ran:?}");
}
