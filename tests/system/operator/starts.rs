//! An operator's bad morning: missing mounts, an old disk, and restores.

use std::fs;
use std::path::Path;

use rustix::process::Signal;

use super::paused_restore::done;
use crate::cluster::Cluster;
use crate::support::files::copy_folder;
use crate::tool::{call_within, endpoints, run, serving, until_status, words};

fn lease_of_new_job(cluster: &Cluster) -> String {
    done(cluster, "send leases job");
    done(cluster, "receive leases --json").object()["lease"].to_string().replace('"', "")
}

fn verdict(cluster: &Cluster) -> String {
    run(&["status", "--endpoints", &endpoints(cluster)]).out.replace('\n', " ")
}

#[tokio::test]
async fn replicas_without_their_mounts_wait_and_only_init_makes_another_cluster() {
    let mut cluster = Cluster::start(3).await;
    let lease = lease_of_new_job(&cluster);
    // It must leave nothing behind that could make a cluster later.
    let again = run(&["init", "--data", cluster.replicas[0].data.to_str().unwrap()]);
    assert!(again.exit == 0 && again.out.contains("belongs to one already"), "{again:?}");
    cluster.stop_all().await;
    assert!(!cluster.replicas[0].data.join("new-cluster").exists());

    cluster.replicas.iter().for_each(|it| fs::remove_dir_all(&it.data).unwrap());
    cluster.start_all();
    let (_, all) = until_status(&cluster, "longer than a first start takes", |all| {
        (0..3).all(|id| {
            all[id]["reason"] == "JOINING" && all[id]["serving_ms"].as_u64() > Some(2_000)
        })
    });
    assert_eq!(serving(&all["replicas"]), 0);
    assert!(verdict(&cluster).contains("check the mounts"), "{}", verdict(&cluster));

    cluster.replicas[2].init();
    assert!(cluster.all_serve().await);
    lease_of_new_job(&cluster);
    run(&["ack", &lease, "--endpoints", &endpoints(&cluster)]);
    assert!(
        done(&cluster, "peek leases --state leased").out.contains("job"),
        "a late ack removed it"
    );
}

/// Replica 0 misses a job, and replica 2 forgets it. They are a majority, and the one that knows better comes late.
#[tokio::test]
async fn an_old_copy_of_a_disk_loses_nothing() {
    for is_paused in [false, true] {
        let mut cluster = Cluster::start(3).await;
        let (data, copy) = (cluster.replicas[2].data.clone(), tempfile::tempdir().unwrap());
        cluster.replicas[2].stop().await;
        copy_folder(&data, copy.path());
        // A replica that was only paused has not seen the other one leave.
        match is_paused {
            true => cluster.replicas[0].signal(Signal::STOP),
            false => cluster.replicas[0].kill().await,
        }
        cluster.replicas[2].start();
        assert_eq!(call_within("50s", &cluster, 1, &["send", "mail", "answered"]).0, 0);
        cluster.replicas[1].kill().await;
        cluster.replicas[2].kill().await;
        fs::remove_dir_all(&data).unwrap();
        copy_folder(copy.path(), &data);

        cluster.replicas[2].start();
        match is_paused {
            true => cluster.replicas[0].signal(Signal::CONT),
            false => cluster.replicas[0].start(),
        }
        let (_, all) = until_status(&cluster, "longer than a view takes", |all| {
            [0, 2].iter().all(|id| all[id]["serving_ms"].as_u64() > Some(3_000))
        });
        assert_eq!(serving(&all["replicas"]), 0, "{all}");

        cluster.replicas[1].start();
        assert!(cluster.all_serve().await);
        assert!(done(&cluster, "peek mail").out.contains("answered"));
    }
}

fn restore(backup: &Path, cluster: &mut Cluster, id: usize) {
    let (file, data) = (backup.display(), cluster.replicas[id].data.display());
    let ran = run(&words(&format!("restore {file} --id {id} --data {data} --cluster-name after")));
    assert_eq!(ran.exit, 0, "{ran:?}");
    cluster.replicas[id].start_with(&[("FTQUEUE_CLUSTER_NAME", "after")]);
}

#[tokio::test]
async fn a_restore_compares_the_backups_and_counts_no_attempt_that_ran() {
    let (old, folder) = (Cluster::start(1).await, tempfile::tempdir().unwrap());
    let [monday, tuesday] = ["monday", "tuesday"].map(|day| folder.path().join(day));
    done(&old, &format!("backup {}", monday.display()));
    done(&old, "send pay charge");
    done(&old, "set pay --max-attempts 1");
    done(&old, "receive pay --lease 2s");
    done(&old, &format!("backup {}", tuesday.display()));
    drop(old);

    let mut new = Cluster::start_some(3, &[]);
    restore(&monday, &mut new, 0);
    restore(&monday, &mut new, 1);
    until_status(&new, "longer than a view takes", |all| {
        (0..2).all(|id| {
            all[id]["reason"] == "FIRST_START" && all[id]["serving_ms"].as_u64() > Some(1_500)
        })
    });
    restore(&tuesday, &mut new, 2);
    until_status(&new, "the cause", |all| (0..3).all(|id| all[id]["reason"] == "OTHER_BACKUP"));
    assert!(verdict(&new).contains("restored from different backups"), "{}", verdict(&new));

    for replica in &mut new.replicas[..2] {
        replica.stop().await;
        fs::remove_dir_all(&replica.data).unwrap();
    }
    (0..2).for_each(|id| restore(&tuesday, &mut new, id));
    assert!(new.all_serve().await);
    assert_eq!(run(&["receive", "pay", "--endpoints", &endpoints(&new)]).out, "");
    done(&new, "resume --restored");
    let job = done(&new, "receive pay --json --wait 20s").object();
    assert_eq!((&job["body"], &job["attempts"]), (&"charge".into(), &1.into()), "{job}");
}

#[tokio::test]
async fn a_series_of_backups_keeps_those_of_another_cluster_with_the_same_name() {
    let folder = tempfile::tempdir().unwrap();
    let (first, second) = (Cluster::start(1).await, Cluster::start(1).await);
    done(&first, "send mail real");
    let good = folder.path().join("jobs-20200101T000000Z.backup");
    done(&first, &format!("backup {}", good.display()));
    // The second has more operations.
    (0..3).for_each(|_| drop(done(&second, "send mail other")));
    let series = format!("backup {}/jobs --keep 1 --force", folder.path().display());
    assert!(done(&second, &series).err.contains("of another cluster"));
    assert!(good.exists());
    done(&first, &series);
    assert!(!good.exists());
}
