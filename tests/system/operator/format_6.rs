//! What release 0.5.0 stored opens whole: flows, checkpoints, results, snoozes and rates by group.

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{
    AckRequest, GetItemRequest, JobId, ListResultsRequest, ReceiveRequest, get_item_request,
    list_results_request,
};
use serde_json::{Value, json};
use tonic::transport::Channel;

use super::contents::{assert_has, contents_of, hash_of, queues};
use super::released::{
    RESTORED, Running, SETTINGS, assert_states_agree, with_backup, with_directories,
};
use crate::cluster::Cluster;
use crate::tool::resume_restored;

async fn start(cluster: &mut Cluster, settings: &[(&str, &str)]) {
    cluster.start_all_with(&[settings, &[("FTQUEUE_MEMORY", "64MiB")]].concat());
    assert!(cluster.all_serve().await, "a port is in use");
}

/// Adds the hashes of what a job has saved, and of its children's results.
async fn add_saved(client: &mut QueuesClient<Channel>, job: &mut Value) {
    let queue = job["queue"].as_str().unwrap().to_owned();
    let id = job["id"].as_str().unwrap().parse().unwrap();
    let by = Some(get_item_request::By::Id(id));
    let get = GetItemRequest { queue: queue.clone(), by, ..Default::default() };
    let item = client.get_item(get).await.unwrap().into_inner().item.unwrap();
    job["checkpoint"] = hash_of(&item.saved.unwrap().checkpoint).into();
    let by = Some(list_results_request::By::Job(JobId { queue, id }));
    let list = ListResultsRequest { by, ..Default::default() };
    let results = client.list_results(list).await.unwrap().into_inner().results;
    job["results"] = results.iter().map(|it| json!([it.number, hash_of(&it.body)])).collect();
}

async fn receive(client: &mut QueuesClient<Channel>, queue: String) -> Vec<u64> {
    let all = ReceiveRequest { queues: vec![queue], max_items: 100, ..Default::default() };
    client.receive(all).await.unwrap().into_inner().items.iter().map(|item| item.id).collect()
}

/// Each replica has every job with what it saved. Parents still wait for their children, and a spent rate stays spent.
async fn holds_all(cluster: &Cluster) {
    let held = contents_of("format-6");
    for replica in &cluster.replicas {
        let mut client = QueuesClient::new(replica.channel().await);
        let mut found = queues(&mut client).await;
        let jobs = found.as_array_mut().unwrap().iter_mut();
        let jobs = jobs.flat_map(|queue| queue["items"].as_array_mut().unwrap());
        for job in jobs.filter(|job| job["saved"].is_object()) {
            add_saved(&mut client, job).await;
        }
        assert_has(&found, &held["queues"], "queues");
    }
    let mut client = QueuesClient::new(cluster.replicas[1].channel().await);
    for queue in ["early", "late"] {
        assert_eq!(receive(&mut client, format!("{queue}-rate")).await, [3], "{queue}");
        assert_eq!(receive(&mut client, queue.into()).await, [0; 0], "{queue}");
        let leases = serde_json::from_value(held["leases"][queue].clone()).unwrap();
        let acked = client.ack(AckRequest { leases, ..Default::default() }).await.unwrap();
        assert_eq!(acked.into_inner().lost, [0; 0], "{queue}");
        assert_eq!(receive(&mut client, queue.into()).await, [1], "{queue}");
    }
    assert_states_agree(cluster);
}

#[tokio::test]
async fn directories_open_whole() {
    for running in Running::BOTH {
        let mut cluster = with_directories("format-6", running);
        // The second start reads what this release has written, too.
        start(&mut cluster, &SETTINGS).await;
        cluster.kill_all().await;
        start(&mut cluster, &SETTINGS).await;
        holds_all(&cluster).await;
    }
}

#[tokio::test]
async fn the_backup_is_restored_whole() {
    let mut cluster = with_backup("format-6");
    start(&mut cluster, &RESTORED).await;
    resume_restored(&cluster);
    holds_all(&cluster).await;
}
