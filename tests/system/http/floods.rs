//! Callers that keep a replica's API busy cost the ring nothing, and connected callers go on.

use std::thread;

use ftqueue::{Client, ClientOptions};
use serde_json::{Value, json};

use super::port::{Port, start};
use crate::cluster::{Cluster, LIMIT};
use crate::support::bystander::Bystander;
use crate::tool::{endpoints, run, until};

/// How many callers flood at a time, and how many requests of each kind each sends.
const FLOODERS: usize = 8;
const REQUESTS: usize = 10;

fn views(cluster: &Cluster) -> Vec<Value> {
    let status = run(&["status", "--json", "--endpoints", &endpoints(cluster)]).object();
    status["replicas"].as_array().unwrap().iter().map(|replica| replica["view"].clone()).collect()
}

/// Sends JSON that is costly to read but refused in the end, and asks for listings that are costly to write.
fn flood(port: &Port) {
    let item = json!({"text": "\u{1}".repeat(1_500)});
    let long = json!({"queue": "", "items": vec![item; 100]}).to_string();
    for _ in 0..REQUESTS {
        let refused = port.post("Queues/Push", &long);
        assert!(refused.message().contains("queue"), "{refused:?}");
        let listed = port.call("Queues/ListItems", json!({"queue": "full", "asText": true}));
        assert_eq!(listed["items"].as_array().unwrap().len(), 100);
    }
}

#[tokio::test]
async fn long_json_and_listings_change_no_view() {
    let (cluster, ports) = start(3, &[("FTQUEUE_API_THREADS", "2")]).await;
    cluster.replicas[0].until_logged("api_threads=2");
    let items = vec![json!({"text": "\"".repeat(2_000)}); 100];
    ports[0].call("Queues/Push", json!({"queue": "full", "items": items}));
    let flooded = [cluster.replicas[0].grpc.into()];
    let load =
        Bystander::pushing(Client::new(flooded, ClientOptions::default().timeout(LIMIT)), 1).await;
    until("one view", || {
        let all = views(&cluster);
        all.iter().all(|view| *view == all[0] && !view.is_null())
    })
    .await;
    let upsets = cluster.upsets();

    let flooders = Vec::from_iter(
        (0..FLOODERS).map(|_| ports[0].clone()).map(|port| thread::spawn(move || flood(&port))),
    );
    while !flooders.iter().all(thread::JoinHandle::is_finished) {
        load.goes_on().await;
    }
    flooders.into_iter().for_each(|flooder| flooder.join().unwrap());
    assert_eq!(cluster.upsets(), upsets);
    load.finish().await;
}
