//! Replicas are added, removed and replaced, and nothing is lost.

use std::time::Duration;

use super::REMOVED;
use crate::load::Load;
use crate::pool::Pool;
use crate::scenarios;
use crate::tool::{run, wait_for};

const FIVE: [usize; 5] = [0, 1, 2, 3, 4];

/// On a busy machine, a replica can be outside the view for a moment.
fn until_all_serve(pool: &Pool, machines: &[usize]) {
    let headline = format!("All {} replicas serve.", machines.len());
    wait_for(&headline, || {
        let status = run(&["status", "--endpoints", &pool.endpoints(machines)]);
        if status.out.starts_with(&headline) { Ok(()) } else { Err(status) }
    });
}

#[tokio::test]
async fn one_grows_to_three_to_five_and_back_under_load() {
    let mut pool = Pool::of(5).begin(1).await;
    let mut load = Load::begin(&pool.cluster, &["--clients", "10"]);
    load.goes_on(&[0]).await;
    for size in [3, 5] {
        pool.start(&FIVE[size - 2..size], &FIVE[..size], true);
        pool.set(&[0], &FIVE[..size]).await;
        load.goes_on(&FIVE[..size]).await;
    }
    until_all_serve(&pool, &FIVE);

    // Five outlast the loss of two, and each remembers the list, whatever its command line says.
    for machine in [0, 1] {
        pool.cluster.replicas[machine].kill().await;
    }
    load.goes_on(&[2, 3, 4]).await;
    pool.start(&[0], &[0], false);
    pool.start(&[1], &[0, 1, 2], true);
    load.goes_on(&FIVE).await;

    for size in [3, 1] {
        pool.set(&FIVE, &FIVE[..size]).await;
        for machine in size..size + 2 {
            pool.destroy(machine).await;
        }
        load.goes_on(&FIVE[..size]).await;
    }
    load.stop().await;
    let status = pool.run(&FIVE, &["status"]).await;
    assert!(status.exit == 0 && status.out.starts_with("The only replica serves."), "{status:?}");
}

#[tokio::test]
async fn a_dead_machine_is_replaced_at_another_address_and_stays_out_if_it_returns() {
    let mut pool = Pool::of(4).begin(3).await;
    pool.cluster.replicas[3].id = 2;
    let mut load = Load::begin(&pool.cluster, &["--clients", "8"]);
    load.goes_on(&[0, 1, 2]).await;
    let refused = pool.run(&[0], &["replicas", "set", &pool.list(&[0, 1, 3])]).await;
    assert!(refused.exit == 1 && refused.err.contains("replica 2 is running"), "{refused:?}");
    assert!(refused.err.contains("first restart the replicas"), "{refused:?}");

    pool.cluster.replicas[2].kill().await;
    pool.until_listed(&[0], |list| list["places"][2]["state"] == "unheard").await;
    load.goes_on(&[0, 1]).await;
    pool.start(&[3], &[0, 1, 3], true);
    pool.set(&[0, 1, 2], &[0, 1, 3]).await;
    load.goes_on(&[0, 1, 3]).await;

    pool.start(&[2], &[0, 1, 2], false);
    assert_eq!(pool.cluster.replicas[2].exit_code().await, Some(REMOVED));
    // The new machine counts, also after a restart.
    for machine in [0, 3] {
        pool.cluster.replicas[machine].kill().await;
    }
    pool.start(&[3], &[0, 1, 3], true);
    load.goes_on(&[1, 3]).await;
    load.stop().await;
}

#[tokio::test]
async fn a_replica_that_runs_moves_by_a_free_id_and_the_removed_one_ends() {
    let mut pool = Pool::of(4).begin(3).await;
    pool.cluster.replicas[3].id = 11;
    assert_eq!(pool.run(&[0], &["send", "mail", "kept"]).await.exit, 0);
    pool.start(&[3], &[1, 2, 3], true);
    // Asked only at the replica that goes.
    pool.set(&[0], &[1, 2, 3]).await;
    assert_eq!(pool.cluster.replicas[0].exit_code().await, Some(REMOVED));
    let log = pool.cluster.replicas[0].log();
    assert!(log.contains("audit: list of replicas set"), "{log}");
    assert!(log.lines().last().unwrap().contains("removed"), "{log}");

    let list = pool.run(&[3], &["replicas", "list"]).await;
    assert!(list.out.starts_with("configuration 2 is in force\n"), "{list:?}");
    assert!(list.out.ends_with(&format!("--cluster {}\n", pool.list(&[1, 2, 3]))), "{list:?}");
    assert!(list.out.contains(&pool.endpoints(&[1])), "{list:?}");
    until_all_serve(&pool, &[1, 2, 3]);
    let backup = pool.cluster.replicas[3].data.with_file_name("backup");
    let made = pool.run(&[3], &["backup", backup.to_str().unwrap()]).await;
    assert_eq!((made.exit, run(&["inspect", backup.to_str().unwrap()]).exit), (0, 0), "{made:?}");
    pool.cluster.replicas[3].kill().await;
    pool.until_listed(&[1], |list| list["places"][2]["state"] == "unheard").await;
    let status = pool.run(&[1, 2, 3], &["status"]).await;
    assert!(status.out.starts_with("Replica 11 is down"), "{status:?}");
    assert_eq!(run(&["inspect", pool.cluster.replicas[3].data.to_str().unwrap()]).exit, 0);
}

#[tokio::test]
async fn a_backup_of_a_changed_cluster_starts_a_cluster_with_a_list_of_its_own() {
    let mut pool = Pool::of(3).begin(1).await;
    assert_eq!(pool.run(&[0], &["send", "mail", "kept"]).await.exit, 0);
    pool.start(&[1, 2], &[0, 1, 2], true);
    pool.set(&[0], &[0, 1, 2]).await;
    let backup = pool.cluster.replicas[0].data.with_file_name("backup");
    let backup = backup.to_str().unwrap();
    assert_eq!(pool.run(&[2], &["backup", backup]).await.exit, 0);

    let mut next = Pool::of(3);
    next.settings.push(("FTQUEUE_CLUSTER_NAME", "next"));
    let data = next.cluster.replicas[0].data.to_str().unwrap();
    assert_eq!(run(&["restore", backup, "--id=0", "--cluster-name=next", "--data", data]).exit, 0);
    let mut next = next.begin(1).await;
    next.start(&[1, 2], &[0, 1, 2], true);
    assert!(next.set(&[0], &[0, 1, 2]).await.out.ends_with("configuration 2 is in force\n"));
    assert!(next.run(&[2], &["peek", "mail"]).await.out.contains("kept"));
}

/// The last replica is one that joined, so its incarnations have a slot generation. Only the file that names them is lost.
#[tokio::test]
async fn recover_mends_the_directory_of_a_replica_that_joined() {
    let mut pool = Pool::of(2).begin(1).await;
    assert_eq!(pool.run(&[0], &["send", "mail", "kept"]).await.exit, 0);
    pool.start(&[1], &[1], true);
    pool.set(&[0], &[1]).await;
    pool.destroy(0).await;
    pool.cluster.replicas[1].kill().await;
    let data = pool.cluster.replicas[1].data.clone();
    std::fs::remove_file(data.join("incarnation")).unwrap();
    let data = data.to_str().unwrap();
    let ran =
        run(&["recover", "--accept-loss", "--id=1", "--cluster-name=ftqueue", "--data", data]);
    assert!(ran.out.contains("nothing is lost"), "{ran:?}");
    pool.start(&[1], &[1], true);
    pool.until_serving(&[1]).await;
    assert!(pool.run(&[1], &["peek", "mail"]).await.out.contains("kept"));
}

#[tokio::test]
async fn replicas_are_replaced_in_turn_under_load() {
    scenarios::replace_in_turn(4, Duration::ZERO).await;
}

/// With so little memory and so short a log, most bodies are in files, which are copied after the queues.
#[tokio::test]
async fn in_force_means_that_the_new_replicas_have_every_body() {
    let small = [("FTQUEUE_MEMORY", "64MiB"), ("FTQUEUE_SEGMENT_LENGTH", "200000")];
    scenarios::grow_with_backlog(6_000_000, &small).await;
}
