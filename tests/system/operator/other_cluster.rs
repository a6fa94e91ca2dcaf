//! All replicas start once without their mounts, and so form a second cluster with the same name.

use std::fs;

use super::paused_restore::done;
use crate::cluster::Cluster;

/// Exchanges the directory of a stopped replica for its other one, which is empty at first.
fn swap(cluster: &Cluster, id: usize) {
    let data = &cluster.replicas[id].data;
    let (other, between) = (data.with_extension("other"), data.with_extension("between"));
    fs::create_dir_all(&other).unwrap();
    for (from, to) in [(data, &between), (&other, data), (&between, &other)] {
        fs::rename(from, to).unwrap();
    }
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
        done(&cluster, "send q real");
        cluster.stop_all().await;
        (0..3).for_each(|id| swap(&cluster, id));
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
        cluster.replicas[..2].iter_mut().for_each(|it| it.start());
        assert_eq!(cluster.replicas[2].exit_code().await, Some(3));
        assert!(cluster.replicas.iter().all(|it| !it.log().contains("local state is lost")));
        swap(&cluster, 2);
        cluster.replicas[2].start();
        assert!(cluster.all_serve().await);
        let jobs = done(&cluster, "peek q").out;
        assert!(jobs.contains("real") && !jobs.contains("interim"), "{jobs}");
    }
}
