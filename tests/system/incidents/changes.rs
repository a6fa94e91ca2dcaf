//! `ChangeItems` checks each item again when it is executed.

use ftqueue::testing::proto::change_items_request::Action;
use ftqueue::testing::proto::item::State;
use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{ChangeItemsRequest, FindItemsRequest};
use serde_json::json;
use tonic::Code;

use super::*;

fn request(action: Action, ids: impl IntoIterator<Item = u64>) -> ChangeItemsRequest {
    let (action, ids) = (action.into(), Vec::from_iter(ids));
    ChangeItemsRequest { queue: "q".into(), action, ids, ..Default::default() }
}

async fn change(cluster: &Cluster, request: ChangeItemsRequest) -> Result<u32, Code> {
    let mut service = QueuesClient::new(cluster.replicas[0].channel().await);
    service.change_items(request).await.map(|it| it.get_ref().changed).map_err(|it| it.code())
}

#[tokio::test]
async fn a_retry_leaves_an_item_alone_that_has_run_since_the_search() {
    let cluster = Cluster::start(1).await;
    let client = client_of(&cluster);
    send(&client, "q", ["a", "b"].map(NewJob::new)).await;
    bury(&client, "q", 2, "outage").await;
    let search = FindItemsRequest { queue: "q".into(), ids_only: true, ..Default::default() };
    let mut service = QueuesClient::new(cluster.replicas[0].channel().await);
    let found = service.find_items(search).await.unwrap().into_inner();
    ok(&cluster, &["retry", "q", "1"]);
    bury(&client, "q", 1, "a bug").await;

    let retry = request(Action::Retry, found.ids);
    let guarded = ChangeItemsRequest { before_lease: found.next_lease, ..retry.clone() };
    assert_eq!(change(&cluster, guarded.clone()).await, Ok(1));
    assert_eq!(peek(&cluster, &["--state", "dead"]), json!([1]));
    bury(&client, "q", 1, "a bug").await;
    assert_eq!(change(&cluster, guarded).await, Ok(0), "it can be repeated");
    assert_eq!(change(&cluster, retry).await, Ok(2));
}

#[tokio::test]
async fn a_thousand_items_change_in_one_call_and_stay_so_after_a_crash() {
    let mut cluster = Cluster::start(3).await;
    let client = client_of(&cluster);
    send(&client, "q", vec![NewJob::new("x"); 1_001]).await;
    let held = leases(&take(&client, "q", "w", 10).await);
    let unknown_state = ChangeItemsRequest { states: vec![9], ..request(Action::Remove, [1]) };
    for wrong in [
        request(Action::Remove, 1..=1_001),
        request(Action::Remove, []),
        request(Action::Unspecified, [1]),
        unknown_state,
    ] {
        assert_eq!(change(&cluster, wrong).await, Err(Code::InvalidArgument));
    }
    assert_eq!(change(&cluster, request(Action::Cancel, 1..=1_000)).await, Ok(1_000));
    assert_eq!(client.ack(&held).await.unwrap().answer, held, "these leases are lost");
    assert_eq!(change(&cluster, request(Action::Retry, [7, 7, 1_001, u64::MAX])).await, Ok(1));
    let states = vec![State::Dead.into()];
    let remove = ChangeItemsRequest { states, ..request(Action::Remove, (2..=1_001).rev()) };
    assert_eq!(change(&cluster, remove).await, Ok(998));

    cluster.kill_all().await;
    cluster.start_all();
    assert!(cluster.all_serve().await, "another program has a port");
    let left = json(&cluster, &["peek", "q"]);
    assert_eq!(each(&left, "id"), json!([1, 7, 1_001]));
    assert_eq!(each(&left, "state"), json!(["dead", "ready", "ready"]));
}
