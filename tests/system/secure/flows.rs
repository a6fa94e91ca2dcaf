//! A child's worker needs no permission on the parent's queue, and learns nothing of it.

use ftqueue::testing::proto::*;
use prost::Message;

use super::line::{Line, reason, tls};
use super::site::Site;

/// Gives the response, or the reason of the refusal.
async fn call<T: Message + Default>(
    line: &Line,
    method: &str,
    request: impl Message,
) -> Result<T, String> {
    let answer = line.call(&format!("ftqueue.v1.Queues/{method}"), &request.encode_to_vec()).await;
    answer.map(|bytes| T::decode(bytes).unwrap()).map_err(|status| reason(&status))
}

async fn outcome(line: &Line, method: &str, request: impl Message) -> String {
    call::<()>(line, method, request).await.err().unwrap_or_else(|| "OK".into())
}

async fn receive(line: &Line, queue: &str) -> Item {
    let request = ReceiveRequest { queues: vec![queue.into()], ..Default::default() };
    call::<ReceiveResponse>(line, "Receive", request).await.unwrap().items.remove(0)
}

fn one(queue: &str, siblings: bool) -> Vec<Batch> {
    vec![Batch {
        queue: queue.into(),
        items: vec![NewItem::default()],
        siblings,
        ..Batch::default()
    }]
}

#[tokio::test]
async fn a_flow_gives_nobody_more_than_their_permissions() {
    let site = Site::new();
    site.add_caller("lead", "work = ['flows']\npush = ['flows', 'parts']");
    site.add_caller("part", "work = ['parts']\nread = ['parts']\npush = ['parts']");
    site.add_caller("reader", "read = ['flows', 'parts']");
    let cluster = site.start(1, &[]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let [lead, part, reader] = &["lead", "part", "reader"].map(|it| line.as_caller(&site, it));
    let push = CommitRequest { pushes: one("flows", false), ..Default::default() };
    assert_eq!(outcome(lead, "Commit", push).await, "OK");
    let Item { lease, id, .. } = receive(lead, "flows").await;
    let save = |queue| SaveRequest {
        lease,
        version: 1,
        children: one(queue, false),
        ..Default::default()
    };
    assert_eq!(outcome(lead, "Save", save("other")).await, "RIGHT_MISSING");
    assert_eq!(outcome(part, "Save", save("parts")).await, "LEASE_LOST");
    assert_eq!(outcome(lead, "Save", save("parts")).await, "OK");

    let (child, parent) = (receive(part, "parts").await, JobId { queue: "flows".into(), id });
    assert_eq!((child.child, &child.parent), (true, &None));
    let find = |parent| FindItemsRequest {
        queue: "parts".into(),
        filter: Some(ItemFilter { parent, ..Default::default() }),
        ..Default::default()
    };
    assert_eq!(outcome(part, "FindItems", find(Some(parent.clone()))).await, "RIGHT_MISSING");
    for (caller, seen) in [(part, None), (reader, Some(parent.clone()))] {
        let found: FindItemsResponse = call(caller, "FindItems", find(seen.clone())).await.unwrap();
        assert_eq!(found.items[0].parent, seen);
    }

    let finish = |pushes| CommitRequest {
        acks: vec![child.lease],
        results: vec![NewResult { lease: child.lease, body: b"42".into() }],
        pushes,
        ..Default::default()
    };
    assert_eq!(outcome(lead, "Commit", finish(Vec::new())).await, "RIGHT_MISSING");
    assert_eq!(outcome(part, "Commit", finish(one("parts", true))).await, "SIBLINGS_NOT_ALLOWED");
    let consent = SaveRequest { lease, version: 2, allow_siblings: true, ..Default::default() };
    assert_eq!(outcome(lead, "Save", consent).await, "OK");
    assert_eq!(outcome(part, "Commit", finish(one("flows", true))).await, "RIGHT_MISSING");
    assert_eq!(outcome(part, "Commit", finish(one("parts", true))).await, "OK");

    let list = ListResultsRequest {
        by: Some(list_results_request::By::Job(parent)),
        ..Default::default()
    };
    for caller in [lead, part] {
        assert_eq!(outcome(caller, "ListResults", list.clone()).await, "RIGHT_MISSING");
    }
    let page: ListResultsResponse = call(reader, "ListResults", list).await.unwrap();
    assert_eq!(page.results, [ChildResult { number: 1, body: b"42".into(), body_lost: false }]);
}
