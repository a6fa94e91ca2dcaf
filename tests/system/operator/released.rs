//! What released versions stored opens whole in this one (`tests/released`).

use std::fs;
use std::path::{Path, PathBuf};

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{
    AckRequest, DeleteQueueRequest, Item, ListItemsRequest, ListQueuesRequest, NewItem,
    PushRequest, RequestName,
};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use super::differences::assert_none_ever_differed;
use crate::cluster::{Cluster, SHORT_START_WAIT};
use crate::pool::Pool;
use crate::support::backlog::jobs::NONE_FAILS;
use crate::support::backlog::site::Site;
use crate::support::files::copy_folder;
use crate::tool::{call, resume_restored, run, wait_for};

/// The key of the cluster that left the directories, and its name.
const KEY: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
pub(super) const SETTINGS: [(&str, &str); 3] =
    [("FTQUEUE_CLUSTER_KEY", KEY), ("FTQUEUE_CLUSTER_NAME", "released"), SHORT_START_WAIT];
/// The settings of a cluster that starts from a backup.
pub(super) const RESTORED: [(&str, &str); 1] = [("FTQUEUE_CLUSTER_NAME", "next")];

pub(super) fn released(what: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(what)
}

/// The value of `FTQ_CLOCK_BEHIND` that sets a replica's clock to this time.
pub(super) fn time_since(then: &str) -> String {
    humantime::parse_rfc3339(then).unwrap().elapsed().unwrap_or_default().as_millis().to_string()
}

/// How many of three replicas run. The first one never starts if they are two.
///
/// Two serve all that was stored, but cannot finish the upgrade to this release.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Running {
    All,
    TwoOfThree,
}

impl Running {
    pub(super) const BOTH: [Self; 2] = [Self::All, Self::TwoOfThree];

    /// Forgets the replica that does not run. The others keep it in their list.
    pub(super) fn of(self, mut cluster: Cluster) -> Cluster {
        cluster.replicas.drain(..usize::from(self == Self::TwoOfThree));
        cluster
    }

    fn in_cluster(cluster: &Cluster) -> Self {
        if cluster.replicas.len() == 2 { Self::TwoOfThree } else { Self::All }
    }
}

/// Replicas with the directories of a format. They are not started.
pub(super) fn with_directories(format: &str, running: Running) -> Cluster {
    let cluster = running.of(Cluster::start_some(3, &[]));
    for replica in &cluster.replicas {
        copy_folder(&released(&format!("{format}/r{}", replica.id)), &replica.data);
    }
    cluster
}

/// The same with its backup.
pub(super) fn with_backup(format: &str) -> Cluster {
    let cluster = Cluster::start_some(3, &[]);
    restore(format, &cluster);
    cluster
}

/// A comparison of states ends only once all replicas have answered.
pub(super) fn assert_states_agree(cluster: &Cluster) {
    if Running::in_cluster(cluster) == Running::All {
        assert_none_ever_differed(cluster);
    }
}

/// The result of a call at a replica. `turn` goes round those that run.
fn answer(cluster: &Cluster, turn: usize, arguments: &[&str]) -> Value {
    let (exit, object) = call(cluster, turn % cluster.replicas.len(), arguments);
    assert_eq!(exit, 0, "{arguments:?}: {object}");
    object["result"].clone()
}

/// What the released cluster held: queue 1 of label 7 with 2 to 3000, queue 2 of label -1 with three extremes, queue 3 with
/// nothing; queue 4 was destroyed.
fn holds_all(cluster: &Cluster) {
    assert_eq!(answer(cluster, 0, &["id", "7"]), json!({ "queue_id": 1 }));
    assert_eq!(answer(cluster, 1, &["size", "1"]), json!({ "size": 2_999 }));
    assert_eq!(answer(cluster, 2, &["pop", "1"]), json!({ "item": 2 }));
    for item in [0, i64::MAX, i64::MIN] {
        assert_eq!(answer(cluster, 1, &["pop", "2"]), json!({ "item": item }));
    }
    assert_eq!(answer(cluster, 0, &["size", "3"]), json!({ "size": 0 }));
    // A request that was executed then is not executed again.
    let named = ["pop", "2", "--client", "fixture-a", "--number", "5"];
    let (exit, object) = call(cluster, 0, &named);
    assert_eq!(
        (exit, &object["result"]["item"], &object["duplicate"]),
        (0, &json!(-5), &json!(true))
    );
    assert_eq!(answer(cluster, 0, &["create", "0"]), json!({ "queue_id": 5 }));
}

/// An item as `contents.json` has it.
fn describe(item: &Item) -> Value {
    let hash = u64::from_be_bytes(*digest(&SHA256, &item.body).as_ref().first_chunk().unwrap());
    json!({
        "id": item.id, "state": item.state().as_str_name(), "attempts": item.attempts, "last_error": item.last_error,
        "headers": item.headers, "pushed": item.push_time.map_or(0, |time| time.seconds), "length": item.body.len(),
        "sha256": format!("{hash:016x}"),
    })
}

/// Each replica has every queue and item of format 3, the leases count, and the named push is not executed again.
async fn holds_all_jobs(cluster: &Cluster) {
    let held: Value =
        serde_json::from_slice(&fs::read(released("format-3/contents.json")).unwrap()).unwrap();
    for replica in &cluster.replicas {
        let mut client = QueuesClient::new(replica.channel().await);
        let mut queues = Vec::new();
        for queue in
            client.list_queues(ListQueuesRequest::default()).await.unwrap().into_inner().queues
        {
            let all = ListItemsRequest { queue: queue.name.clone(), ..Default::default() };
            let items = client.list_items(all).await.unwrap().into_inner().items;
            queues.push(json!({
                "name": queue.name, "id": queue.queue_id, "paused": queue.paused, "max_attempts": queue.max_attempts,
                "lease": queue.lease_duration.unwrap().seconds, "items": Vec::from_iter(items.iter().map(describe)),
            }));
        }
        assert_eq!(json!(queues), held["queues"]);
    }
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let headers = [("a".into(), "1".into()), ("b".into(), "2".into())].into();
    let request = Some(RequestName { client: "fixture-b".into(), number: 1 });
    let push = PushRequest {
        queue: "mail".into(),
        items: vec![NewItem { body: "once".into(), headers, ..Default::default() }],
        request,
        ..Default::default()
    };
    let again = client.push(push).await.unwrap().into_inner();
    assert_eq!((&json!(again.ids), again.duplicate), (&held["named"], true));
    let leases = serde_json::from_value(held["leases"].clone()).unwrap();
    assert!(
        client
            .ack(AckRequest { leases, request: None, ..Default::default() })
            .await
            .unwrap()
            .into_inner()
            .lost
            .is_empty()
    );
}

async fn restart(cluster: &mut Cluster) {
    cluster.kill_all().await;
    cluster.start_all_with(&SETTINGS);
    assert!(cluster.all_serve().await, "a port is in use");
}

/// A cluster that serves from the directories of a format.
async fn opened(format: &str, running: Running) -> Cluster {
    let mut cluster = with_directories(format, running);
    // The first start ends in the middle, wherever each replica is then: what it leaves opens, too.
    cluster.start_all_with(&SETTINGS);
    restart(&mut cluster).await;
    cluster
}

/// Starts replicas that were restored from a backup.
async fn restored(mut cluster: Cluster) -> Cluster {
    cluster.start_all_with(&RESTORED);
    assert!(cluster.all_serve().await, "a port is in use");
    resume_restored(&cluster);
    cluster
}

/// Fills the directories of a cluster from the backup of a format.
pub(super) fn restore(format: &str, cluster: &Cluster) {
    for replica in &cluster.replicas {
        let (backup, id) = (released(&format!("{format}/all.backup")), replica.id.to_string());
        let (backup, data) = (backup.to_str().unwrap(), replica.data.to_str().unwrap());
        let words = ["restore", backup, "--id", &id, "--data", data, "--cluster-name", "next"];
        let ran = run(&words);
        assert_eq!(ran.exit, 0, "{ran:?}");
    }
}

#[tokio::test]
async fn directories_of_format_2_open_whole() {
    for running in Running::BOTH {
        let mut cluster = opened("format-2", running).await;
        holds_all(&cluster);
        restart(&mut cluster).await;
        assert_eq!(answer(&cluster, 2, &["pop", "1"]), json!({ "item": 3 }));
    }
}

#[tokio::test]
async fn directories_of_format_3_open_whole() {
    for running in Running::BOTH {
        let mut cluster = opened("format-3", running).await;
        // Now with segments of both formats.
        answer(&cluster, 0, &["id", "7"]);
        restart(&mut cluster).await;
        holds_all_jobs(&cluster).await;
    }
}

/// The cluster of a format, after it has grown to five and lost its first three replicas.
async fn grown(format: &str) -> Cluster {
    let mut pool = Pool::of(6);
    pool.settings.extend(SETTINGS);
    (0..3).for_each(|id| {
        copy_folder(&released(&format!("{format}/r{id}")), &pool.cluster.replicas[id].data)
    });
    let mut pool = pool.begin(3).await;
    pool.start(&[3, 4], &[0, 1, 2, 3, 4], true);
    pool.set(&[0], &[0, 1, 2, 3, 4]).await;
    pool.start(&[5], &[3, 4, 5], true);
    pool.set(&[3], &[3, 4, 5]).await;
    pool.cluster.replicas.drain(..3);
    pool.until_serving(&[0, 1, 2]).await;
    pool.cluster
}

#[tokio::test]
async fn released_clusters_grow() {
    holds_all(&grown("format-2").await);
    holds_all_jobs(&grown("format-3").await).await;
}

/// The released items go through snapshots beside bodies in files, with the least memory.
#[tokio::test]
async fn released_items_outlast_a_backlog() {
    let mut site = Site::small(3);
    site.settings.extend(SETTINGS);
    (0..3).for_each(|id| copy_folder(&released(&format!("format-3/r{id}")), site.data(id)));
    site.start_all().await;
    let jobs = site.backlog(500).await;
    site.restart().await;
    jobs.drain(NONE_FAILS).await;
    let mut client = QueuesClient::new(site.cluster.replicas[0].channel().await);
    client.delete_queue(DeleteQueueRequest { queue: jobs.queue.to_owned() }).await.unwrap();
    site.until_bodies_take(0, 6 << 20).await;
    site.restart().await;
    holds_all_jobs(&site.cluster).await;
}

#[tokio::test]
async fn released_backups_are_restored_whole() {
    holds_all(&restored(with_backup("format-2")).await);
    holds_all_jobs(&restored(with_backup("format-3")).await).await;
    holds_all_options(&restored(with_backup("format-4-rates")).await);
}

/// What a command prints at a replica: its standard output and its standard error.
fn printed(cluster: &Cluster, id: usize, line: &str) -> (String, String) {
    let line = format!("{line} --timeout 60s --endpoints {}", cluster.replicas[id].grpc);
    let ran = run(&Vec::from_iter(line.split(' ')));
    assert_eq!(ran.exit, 0, "{ran:?}");
    (ran.out, ran.err)
}

pub(super) fn objects(cluster: &Cluster, id: usize, line: &str) -> Vec<Value> {
    let (out, _) = printed(cluster, id, &format!("{line} --json"));
    out.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Whether they are equal, apart from further keys.
fn has_all(value: &Value, held: &Value) -> bool {
    match (value, held) {
        (_, Value::Object(held)) => held.iter().all(|(key, held)| has_all(&value[key], held)),
        (Value::Array(all), Value::Array(held)) => {
            all.len() == held.len() && all.iter().zip(held).all(|(it, held)| has_all(it, held))
        }
        _ => value == held,
    }
}

/// Each replica has every queue and item of format 4. The kept key and the rate's debt still count.
fn holds_all_options(cluster: &Cluster) {
    let mut held: Value =
        serde_json::from_slice(&fs::read(released("format-4-rates/contents.json")).unwrap())
            .unwrap();
    // The schedule of `sync` is overdue, so its firing can come at any moment. Only that job has a due time there.
    held[2]["queue"].as_object_mut().unwrap().retain(|key, _| key != "ready" && key != "delayed");
    for id in 0..cluster.replicas.len() {
        let queues = ["mail", "slow", "sync"].map(|name| {
            let mut items = objects(cluster, id, &format!("peek {name}"));
            items.retain(|it| name != "sync" || it["due_time_ms"].is_null());
            json!({ "queue": objects(cluster, id, &format!("set {name}"))[0], "items": items })
        });
        assert!(has_all(&json!(queues), &held), "{queues:?}");
    }
    assert_eq!(objects(cluster, 0, "send mail x --key once")[0]["ids"], json!([0]));
    assert!(objects(cluster, 0, "receive slow").is_empty());
}

/// Waits until each replica writes the format of this release. Two of three stay at that of the previous release.
pub(super) fn until_the_format_has_changed(cluster: &Cluster) {
    let format = if Running::in_cluster(cluster) == Running::All { 8 } else { 7 };
    let magic = [&b"FTQLOG\0"[..], &[format]].concat();
    for replica in &cluster.replicas {
        wait_for(&format!("a segment of format {format}"), || {
            let files = fs::read_dir(&replica.data).unwrap().flatten();
            let mut contents = files.filter_map(|file| fs::read(file.path()).ok());
            if contents.any(|it| it.starts_with(&magic)) { Ok(()) } else { Err(Value::Null) }
        });
    }
}

#[tokio::test]
async fn directories_of_format_4_open_whole_and_change_their_format() {
    for running in Running::BOTH {
        let mut cluster = opened("format-4-rates", running).await;
        holds_all_options(&cluster);
        until_the_format_has_changed(&cluster);
        restart(&mut cluster).await;
        holds_all_options(&cluster);
    }
}

/// The backup's schedule is overdue, and a sent job has its key. A single replica raises the level before it fires.
#[tokio::test]
async fn only_a_firing_that_has_not_begun_skips_the_next_and_that_is_shown() {
    let cluster = Cluster::start_some(1, &[]);
    restore("format-4-rates", &cluster);
    let cluster = restored(cluster).await;
    let until_it_has = |key: &str| {
        wait_for(key, || {
            let schedule = objects(&cluster, 0, "schedule list sync").remove(0);
            if schedule[key].is_u64() { Ok(()) } else { Err(schedule) }
        });
    };
    until_it_has("last_time_ms");
    let at = cluster.replicas[0].grpc.to_string();
    let set = ["schedule", "set", "sync", "often", "@every 1s", "x", "--key", "sync"];
    let ran = run(&[&set[..], &["--timeout", "60s", "--endpoints", at.as_str()]].concat());
    assert_eq!(ran.exit, 0, "{ran:?}");
    until_it_has("last_skipped_time_ms");
    let (table, note) = printed(&cluster, 0, "schedule list sync");
    assert!(note.starts_with("often of sync was skipped "), "{table}{note}");
}
