//! Answers keep to the sizes in docs/reference/limits.md, with the longest names and errors.

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{
    ListItemsRequest, NewItem, PushRequest, ReceiveRequest, ReleaseRequest,
};
use prost::Message as _;
use tonic::transport::Channel;

use crate::cluster::Cluster;

const MIB: usize = 1 << 20;

fn queue() -> String {
    "q".repeat(100)
}

fn receive() -> ReceiveRequest {
    ReceiveRequest { queues: vec![queue()], max_items: 100, ..Default::default() }
}

/// Adds 100 items that have failed with the longest error.
async fn add_failed(client: &mut QueuesClient<Channel>, item: NewItem, dead: bool) {
    let push = PushRequest { queue: queue(), items: vec![item; 100], ..Default::default() };
    client.push(push).await.unwrap();
    let items = client.receive(receive()).await.unwrap().into_inner().items;
    let leases = items.iter().map(|item| item.lease).collect();
    let (error, delay) = ("e".repeat(1_000), Some(Default::default()));
    client
        .release(ReleaseRequest { leases, error, delay, dead, ..Default::default() })
        .await
        .unwrap();
}

#[tokio::test]
async fn pages_of_items_with_long_errors_have_one_mib_and_skip_nothing() {
    let cluster = Cluster::start(1).await;
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    for _ in 0..10 {
        add_failed(
            &mut client,
            NewItem { body: vec![0; 1_000].into(), ..Default::default() },
            true,
        )
        .await;
    }
    let mut request = ListItemsRequest { queue: queue(), page_size: 1_000, ..Default::default() };
    let mut ids = Vec::new();
    for _ in 0..3 {
        let page = client.list_items(request.clone()).await.unwrap().into_inner();
        assert!(page.encoded_len() <= MIB, "{} bytes", page.encoded_len());
        ids.extend(page.items.iter().map(|item| item.id));
        request.page_token = page.next_page_token;
    }
    assert_eq!((ids, &*request.page_token), ((1..=1_000).collect(), ""));
}

#[tokio::test]
async fn a_receive_adds_at_most_128_kib_to_its_bodies_and_headers() {
    let cluster = Cluster::start(1).await;
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let headers = ('a'..='p').map(|key| (key.to_string(), "v".repeat(255))).collect();
    add_failed(
        &mut client,
        NewItem { body: vec![0; 6_300].into(), headers, ..Default::default() },
        false,
    )
    .await;
    let answer = client.receive(receive()).await.unwrap().into_inner();
    assert_eq!(answer.items.len(), 100);
    assert!(
        answer.encoded_len() <= 100 * (6_300 + 4_096) + (128 << 10),
        "{}",
        answer.encoded_len()
    );
}
