//! A flow whose checkpoint and results are in files outlives restarts, a lost disk and a restore.

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::*;
use tonic::transport::Channel;

use super::damage::damage;
use super::{LONG, MIB, Site, until};
use crate::support::backlog::jobs::Jobs;

/// As long as a checkpoint or a result can be.
fn body(number: u64) -> Vec<u8> {
    number.to_le_bytes().repeat(8 << 10)
}

async fn connect(site: &Site) -> QueuesClient<Channel> {
    QueuesClient::new(site.cluster.replicas[0].channel().await)
}

async fn receive(site: &Site, queue: &str, max_items: u32) -> Vec<Item> {
    let request = ReceiveRequest { queues: vec![queue.into()], max_items, ..Default::default() };
    connect(site).await.receive(request).await.unwrap().into_inner().items
}

/// Finishes the ten children from this one on. Each returns its number.
async fn finish_ten(site: &Site, first: u64) {
    let acks = Vec::from_iter(receive(site, "parts", 10).await.iter().map(|item| item.lease));
    let results = acks
        .iter()
        .zip(first..)
        .map(|(&lease, it)| NewResult { lease, body: body(it), ..NewResult::default() })
        .collect();
    connect(site)
        .await
        .commit(CommitRequest { acks, results, ..Default::default() })
        .await
        .unwrap();
}

/// A parent waits for 20 of its 100 children.
async fn with_results_in_files() -> Site {
    let mut site = Site::small(3);
    site.start_all().await;
    let batch = |queue: &str, count| {
        vec![Batch {
            queue: queue.into(),
            items: vec![NewItem::default(); count],
            ..Batch::default()
        }]
    };
    let mut client = connect(&site).await;
    client.commit(CommitRequest { pushes: batch("flows", 1), ..Default::default() }).await.unwrap();
    let lease = receive(&site, "flows", 1).await[0].lease;
    let (checkpoint, children) = (Some(body(0)), batch("parts", 100));
    client
        .save(SaveRequest {
            lease,
            version: 1,
            checkpoint,
            children,
            wait: Some(0),
            ..Default::default()
        })
        .await
        .unwrap();
    for first in (1..80).step_by(10) {
        finish_ten(&site, first).await;
    }
    // Snapshots replace the log that has the flow.
    Jobs::new(site.calls(), "later", LONG).pass(300).await.unwrap();
    site.until_bodies_reach(0, 4 * MIB).await;
    site
}

#[tokio::test]
async fn a_result_that_is_damaged_everywhere_holds_back_no_other() {
    let mut site = with_results_in_files().await;
    damage(&mut site, [&body(2); 3]).await;
    let by = Some(list_results_request::By::Job(JobId { queue: "flows".into(), id: 1 }));
    let request = ListResultsRequest { by, page_size: 3, ..Default::default() };
    let list =
        async || connect(&site).await.list_results(request.clone()).await.map_err(|it| it.code());
    let page = until("the loss is known", list).await.into_inner();
    let told = page.results.into_iter().map(|it| (it.body, it.body_lost));
    assert!(told.eq([(body(1), false), (Vec::new(), true), (body(3), false)]));
    site.kill_all().await;
}

#[tokio::test]
async fn a_flow_outlives_a_restart_a_lost_disk_and_a_restore() {
    let mut site = with_results_in_files().await;
    site.restart().await;
    finish_ten(&site, 81).await;
    site.lose_disk(0).await;
    site.start(0);
    site.until_serves(0).await;
    site.back_up(0, &site.backup_file()).await;
    site.restore_all().await;
    finish_ten(&site, 91).await;

    let Item { lease, saved, .. } = receive(&site, "flows", 1).await.remove(0);
    let Saved { checkpoint, children, .. } = saved.unwrap();
    assert_eq!(
        (checkpoint == body(0), children),
        (true, Some(Children { done: 100, ..Children::default() }))
    );
    let (mut client, mut after) = (connect(&site).await, 0);
    while after < 100 {
        let request = ListResultsRequest {
            by: Some(list_results_request::By::Lease(lease)),
            after,
            ..Default::default()
        };
        let page = client.list_results(request).await.unwrap().into_inner();
        assert!((1..=16).contains(&page.results.len()));
        for result in page.results {
            after += 1;
            assert!(
                result == ChildResult { number: after, body: body(after), body_lost: false },
                "result {after}"
            );
        }
        assert_eq!(page.more, after < 100);
    }
}
