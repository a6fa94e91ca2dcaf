//! `ftqueue restore`, and `ftqueue resume --restored`.

use std::path::Path;

use ftqueue::testing::proto::SetQueueRequest;
use ftqueue::testing::proto::queues_client::QueuesClient;
use serde_json::{Value, json};

use super::differences::assert_none_ever_differed;
use crate::cluster::Cluster;
use crate::tool::{Ran, endpoints, run, wait_for, words};

fn at(cluster: &Cluster, line: &str) -> Ran {
    run(&words(&format!("{line} --endpoints {}", endpoints(cluster))))
}

#[track_caller]
pub(super) fn done(cluster: &Cluster, line: &str) -> Ran {
    let ran = at(cluster, line);
    assert_eq!(ran.exit, 0, "{line}: {ran:?}");
    ran
}

async fn set_paused(cluster: &Cluster, queue: &str, paused: bool, as_override: bool) {
    let (queue, paused) = (queue.to_owned(), Some(paused));
    let request = SetQueueRequest { queue, paused, as_override, ..Default::default() };
    QueuesClient::new(cluster.replicas[0].channel().await).set_queue(request).await.unwrap();
}

async fn restore_paused(backup: &Path) -> Cluster {
    Cluster::start_by(3, &mut |cluster| {
        for replica in &mut cluster.replicas {
            let (file, id, data) = (backup.display(), replica.id, replica.data.display());
            let line = format!("restore {file} --id {id} --data {data} --cluster-name after");
            let ran = run(&words(&line));
            assert!(ran.exit == 0 && ran.out.contains("resume --restored"), "{ran:?}");
            replica.start_with(&[("FTQUEUE_CLUSTER_NAME", "after")]);
        }
    })
    .await
}

fn queues(cluster: &Cluster) -> Vec<Value> {
    let listed = done(cluster, "queues --json").out;
    listed.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[tokio::test]
async fn nothing_runs_until_the_operator_resumes_and_earlier_pauses_stay() {
    let names = ["held", "kept", "mail", "overridden", "shop.a", "sms"];
    let (old, folder) = (Cluster::start(1).await, tempfile::tempdir().unwrap());
    for name in names {
        done(&old, &format!("send {name} job"));
    }
    done(&old, "pause held");
    set_paused(&old, "overridden", true, true).await;
    done(&old, "set sms --override --max-leased 1");
    let schedule = ["schedule", "set", "ticks", "often", "@every 1s", "tick", "--endpoints"];
    let ran = run(&[&schedule[..], &[&*endpoints(&old)]].concat());
    assert_eq!(ran.exit, 0, "{ran:?}");
    let backup = folder.path().join("backup");
    done(&old, &format!("backup {}", backup.display()));
    drop(old);

    let new = restore_paused(&backup).await;
    // As a worker's declaration does.
    set_paused(&new, "mail", false, false).await;
    done(&new, "purge ticks --yes");
    wait_for("a firing", || {
        let all = queues(&new);
        all.iter().any(|it| it["name"] == "ticks" && it["ready"] != 0).then_some(()).ok_or(all)
    });
    let delivers = |name: &&str| !at(&new, &format!("receive {name}")).out.trim().is_empty();
    let delivering = || Vec::from_iter(names.into_iter().chain(["ticks"]).filter(delivers));
    assert_eq!(delivering(), [""; 0]);
    assert_none_ever_differed(&new);

    let status = done(&new, "status").out.replace('\n', " ");
    for told in ["held is paused: 1 job waits. Both", "--restored", "and 4 other queues."] {
        assert!(status.contains(told), "{status}");
    }
    let plain = at(&new, "resume --prefix shop");
    assert_eq!(plain.exit, 1, "{plain:?}");
    assert!(plain.out.starts_with("resumed 0 queues") && plain.err.contains("add --restored"));
    // This one keeps the pause that the backup had, so `held` stays paused below.
    assert_eq!(at(&new, "resume --prefix held").exit, 1);

    assert!(done(&new, "pause kept --override").err.contains("run `ftqueue pause kept`"));
    done(&new, "pause kept");
    assert_eq!(done(&new, "pause kept --override").err, "");
    done(&new, "resume --restored --prefix shop");
    done(&new, "resume --restored mail");
    assert_eq!(at(&new, "resume --restored nowhere").exit, 1);
    assert_eq!(delivering(), ["mail", "shop.a"]);
    assert_eq!(
        done(&new, "resume --restored --json").object(),
        json!({ "resumed_queues": 2, "still_paused": ["held", "kept", "overridden"] })
    );
    set_paused(&new, "overridden", false, false).await;
    assert!(done(&new, "resume --restored").err.contains("`ftqueue resume overridden --restored`"));
    assert_eq!(delivering(), ["sms", "ticks"]);
    assert_eq!(done(&new, "resume --restored overridden").out, "resumed 1 queue\n");
    assert!(delivers(&"overridden"));
    assert!(done(&new, "set sms").out.contains("override max-leased"));
    assert_eq!(done(&new, "resume --restored").out, "resumed 0 queues\n");
    assert_eq!(at(&new, "resume").exit, 2);
}

#[tokio::test]
async fn backups_of_earlier_releases_begin_paused_too() {
    for format in ["format-2", "format-3", "format-6"] {
        let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(format);
        let cluster = restore_paused(&released.join("all.backup")).await;
        let all = queues(&cluster);
        assert!(!all.is_empty() && all.iter().all(|it| it["paused"] == true), "{all:?}");
        assert_none_ever_differed(&cluster);
        done(&cluster, "resume --restored");
        assert!(queues(&cluster).iter().any(|it| it["paused"] == false));
    }
}
