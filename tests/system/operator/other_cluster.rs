//! All replicas start once without their mounts, and an operator makes a second cluster with the same name.

use std::fs;

use super::paused_restore::done;
use crate::cluster::{Cluster, SHORT_START_WAIT};
use crate::tool::{run, words};

/// Exchanges the directory of a stopped replica for its other one, which is empty at first.
fn swap(cluster: &Cluster, id: usize) {
    let data = &cluster.replicas[id].data;
    let (other, between) = (data.with_extension("other"), data.with_extension("between"));
    fs::create_dir_all(&other).unwrap();
    for (from, to) in [(data, &between), (&other, data), (&between, &other)] {
        fs::rename(from, to).unwrap();
    }
}

/// Replica 0 is the first to get its real directory back.
async fn keeps_its_jobs_through_a_start_without_mounts(mut cluster: Cluster) {
    let losses = |cluster: &Cluster| -> usize {
        cluster.replicas.iter().map(|it| it.log().matches("local state is lost").count()).sum()
    };
    let losses_before = losses(&cluster);
    done(&cluster, "send q real");
    cluster.stop_all().await;
    (0..3).for_each(|id| swap(&cluster, id));
    cluster.replicas[0].init();
    cluster.start_all();
    assert!(cluster.all_serve().await);
    done(&cluster, "send q interim interim");

    cluster.replicas[0].stop().await;
    swap(&cluster, 0);
    cluster.replicas[0].start();
    assert_eq!(cluster.replicas[0].exit_code().await, Some(3));
    assert!(cluster.replicas[0].log().contains("start each on its earlier directory"));
    assert!(done(&cluster, "peek q").out.contains("interim"));

    // The real majority serves, and the last member of the other cluster gives way.
    cluster.replicas[1].stop().await;
    swap(&cluster, 1);
    cluster.replicas[..2].iter_mut().for_each(|it| it.start_with(&[SHORT_START_WAIT]));
    assert_eq!(cluster.replicas[2].exit_code().await, Some(3));
    assert_eq!(losses(&cluster), losses_before);
    swap(&cluster, 2);
    cluster.replicas[2].start();
    assert!(cluster.all_serve().await);
    let jobs = done(&cluster, "peek q").out;
    assert!(jobs.contains("real") && !jobs.contains("interim"), "{jobs}");
}

#[tokio::test]
async fn a_directory_of_the_earlier_cluster_is_refused_and_keeps_its_jobs() {
    // The cluster with more views would make the other one take its disks for old copies.
    for restarts in [0, 3] {
        let mut cluster = Cluster::start(3).await;
        for id in 0..restarts {
            cluster.replicas[id].stop().await;
            cluster.replicas[id].start();
            assert!(cluster.all_serve().await);
        }
        keeps_its_jobs_through_a_start_without_mounts(cluster).await;
    }
}

#[tokio::test]
async fn so_is_a_directory_that_has_recovered_without_a_copy() {
    let mut cluster = Cluster::start(3).await;
    cluster.replicas[0].stop().await;
    fs::remove_dir_all(&cluster.replicas[0].data).unwrap();
    cluster.replicas[0].start();
    assert!(cluster.all_serve().await);
    assert!(cluster.replicas[0].log().contains("recovered from the other replicas"));
    keeps_its_jobs_through_a_start_without_mounts(cluster).await;
}

#[tokio::test]
async fn so_is_a_directory_of_a_restored_cluster() {
    let (old, folder) = (Cluster::start(1).await, tempfile::tempdir().unwrap());
    let backup = folder.path().join("backup");
    done(&old, &format!("backup {}", backup.display()));
    drop(old);
    let restored = Cluster::start_by(3, &mut |cluster| {
        for replica in &mut cluster.replicas {
            let (file, id, data) = (backup.display(), replica.id, replica.data.display());
            let line = format!("restore {file} --id {id} --data {data} --cluster-name ftqueue");
            assert_eq!(run(&words(&format!("{line} --same-name"))).exit, 0);
            replica.start();
        }
    })
    .await;
    keeps_its_jobs_through_a_start_without_mounts(restored).await;
}
