//! Compares what a cluster holds with the `contents.json` of a released format.

use std::fs;

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{
    AckRequest, DESCRIPTORS, Item, ListItemsRequest, ListQueuesRequest, ListSchedulesRequest,
};
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage};
use ring::digest::{SHA256, digest};
use serde_json::Value;
use tonic::transport::Channel;

use super::released::released;

pub(super) fn contents_of(format: &str) -> Value {
    serde_json::from_slice(&fs::read(released(format).join("contents.json")).unwrap()).unwrap()
}

/// A message in protobuf's JSON.
pub(super) fn as_json(name: &str, message: &impl Message) -> Value {
    let pool = DescriptorPool::decode(DESCRIPTORS).unwrap();
    let kind = pool.get_message_by_name(&format!("ftqueue.v1.{name}")).unwrap();
    serde_json::to_value(DynamicMessage::decode(kind, &*message.encode_to_vec()).unwrap()).unwrap()
}

/// The first 16 digits of the SHA-256.
pub(super) fn hash_of(bytes: &[u8]) -> String {
    format!("{:016x}", u64::from_be_bytes(*digest(&SHA256, bytes).as_ref().first_chunk().unwrap()))
}

/// An item as `contents.json` has it.
fn describe(item: &Item) -> Value {
    let mut described = as_json("Item", item);
    (described["length"], described["sha256"]) =
        (item.body.len().into(), hash_of(&item.body).into());
    described
}

async fn items(client: &mut QueuesClient<Channel>, queue: &str) -> Vec<Value> {
    let (mut items, mut request) =
        (Vec::new(), ListItemsRequest { queue: queue.into(), ..Default::default() });
    loop {
        let page = client.list_items(request.clone()).await.unwrap().into_inner();
        items.extend(page.items.iter().map(describe));
        if page.next_page_token.is_empty() {
            return items;
        }
        request.page_token = page.next_page_token;
    }
}

/// Every queue, with its items and schedules.
pub(super) async fn queues(client: &mut QueuesClient<Channel>) -> Value {
    let mut queues = Vec::new();
    let listed = client.list_queues(ListQueuesRequest::default()).await.unwrap().into_inner();
    for queue in listed.queues {
        let request = ListSchedulesRequest { queue: queue.name.clone(), ..Default::default() };
        let schedules = client.list_schedules(request).await.unwrap().into_inner().schedules;
        let mut described = as_json("Queue", &queue);
        described["items"] = items(client, &queue.name).await.into();
        described["schedules"] = schedules.iter().map(|it| as_json("Schedule", it)).collect();
        queues.push(described);
    }
    queues.into()
}

/// Later releases can add fields.
#[track_caller]
pub(super) fn assert_has(found: &Value, held: &Value, path: &str) {
    match (found, held) {
        (Value::Object(_), Value::Object(held)) => {
            held.iter().for_each(|(key, it)| assert_has(&found[key], it, &format!("{path}/{key}")));
        }
        (Value::Array(found), Value::Array(held)) if found.len() == held.len() => {
            let pairs = found.iter().zip(held).enumerate();
            pairs.for_each(|(at, (found, held))| assert_has(found, held, &format!("{path}/{at}")));
        }
        _ => assert_eq!(found, held, "{path}"),
    }
}

/// Acks the leases that the release had handed out.
pub(super) async fn assert_leases_count(client: &mut QueuesClient<Channel>, held: &Value) {
    let leases = serde_json::from_value(held["leases"].clone()).unwrap();
    let acked = client
        .ack(AckRequest { leases, request: None, ..Default::default() })
        .await
        .unwrap()
        .into_inner();
    assert_eq!(acked.lost, [0; 0]);
}
