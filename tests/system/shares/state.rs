//! What a prefix holds in the cluster: memory, queues, leases, disk, schedules, subscriptions, and places among the metrics.

use std::time::Duration;

use ftqueue::testing::proto::{Batch, CommitRequest, DeleteQueueRequest};
use tokio::task::JoinSet;

use super::stage::{SHORT, Stage, schedule, seeds, subscription};
use crate::secure::line::{reason, scrape, tls};
use crate::support::connection::{Connection, push_of};
use crate::support::tool::until;

/// The reasons with which a full memory refuses a job, and a new queue.
const NO_MEMORY: &[&str] = &["ITEMS_FULL", "QUEUES_FULL"];
/// Longer bodies leave the memory.
const IN_MEMORY: usize = 256;

/// Makes calls, `lanes` at a time, until one is refused for such a reason. Returns how many have succeeded.
async fn fill<F>(lanes: usize, reasons: &[&str], mut call: impl FnMut(usize) -> F) -> usize
where
    F: Future<Output = tonic::Result<()>> + Send + 'static,
{
    let mut calls: JoinSet<_> = (0..lanes).map(&mut call).collect();
    let (mut begun, mut succeeded, mut is_full) = (lanes, 0, false);
    while let Some(ended) = calls.join_next().await {
        match ended.unwrap() {
            Ok(()) => succeeded += 1,
            Err(refusal) if reasons.contains(&&*reason(&refusal)) => is_full = true,
            Err(refusal) => assert_eq!(reason(&refusal), "OVERLOADED", "{refusal}"),
        }
        if !is_full {
            assert!(begun < 20_000, "no call is refused");
            calls.spawn(call(begun));
            begun += 1;
        }
    }
    succeeded
}

/// Fills a queue until not even one more job fits.
async fn fill_queue(hog: &Connection, queue: &str, length: usize) {
    for (lanes, count) in [(4, 100), (1, 10), (1, 1)] {
        fill(lanes, NO_MEMORY, |_| hog.push(queue, count, length)).await;
    }
}

/// A commit that acks these leases, and pushes so many jobs to each of these queues.
fn commit(
    hog: &Connection,
    acks: Vec<u64>,
    queues: Vec<String>,
    (count, length): (usize, usize),
) -> impl Future<Output = tonic::Result<()>> + use<> {
    let batch = |queue: String| {
        let items = push_of(&queue, count, length).items;
        Batch { queue, items, ..Batch::default() }
    };
    let pushes = queues.into_iter().map(batch).collect();
    let (mut client, request) =
        (hog.queues(), CommitRequest { acks, pushes, ..CommitRequest::default() });
    async move { client.commit(request).await.map(drop) }
}

#[tokio::test]
async fn one_full_queue_and_then_small_ones() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let hog = stage.connect("hog").await;
        fill_queue(&hog, "hog.large", stage.between(200, IN_MEMORY)).await;
        for number in 0..stage.between(12, 20) {
            fill_queue(&hog, &format!("hog.{number}"), stage.between(100, IN_MEMORY)).await;
        }
        stage.others_go_on(SHORT).await;
        stage.shop_declares().await;
        stage.admin_finds("memory", "hog");
    }
}

/// The memory ends long before a million queues do.
#[tokio::test]
async fn queues() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let (hog, length) = (stage.connect("hog").await, stage.between(0, IN_MEMORY));
        for (lanes, at_once) in [(8, 8), (1, 1)] {
            let create = |call: usize| {
                let names = (0..at_once).map(|place| format!("hog.{at_once}.{call}.{place}"));
                commit(&hog, Vec::new(), names.collect(), (1, length))
            };
            fill(lanes, NO_MEMORY, create).await;
        }
        stage.others_go_on(SHORT).await;
        stage.shop_declares().await;
        stage.admin_finds("queues", "hog");
    }
}

/// The jobs take a quarter of the memory for queues. Their leases would take more than all of it.
#[tokio::test]
async fn leases() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let (hog, mut queues) = (stage.connect("hog").await, vec![("hog.large".to_owned(), 450)]);
        queues.extend((0..stage.between(25, 35)).map(|number| (format!("hog.{number}"), 6)));
        for (queue, pushes) in &queues {
            let length = stage.between(0, 10);
            for _ in 0..*pushes {
                hog.push(queue, 100, length).await.unwrap();
            }
        }
        let mut refusals = 0;
        for (queue, _) in &queues {
            loop {
                match hog.receive(queue, Duration::ZERO).await {
                    Ok(jobs) if jobs.is_empty() => break,
                    Ok(_) => {}
                    Err(refusal) => {
                        assert_eq!(reason(&refusal), "ITEMS_FULL", "{refusal}");
                        refusals += 1;
                        break;
                    }
                }
            }
        }
        assert!(refusals > 0, "all jobs were leased");
        stage.others_go_on(SHORT).await;
        stage.admin_finds("memory", "hog");
    }
}

/// Commits go on in a full memory, so that pipelines drain. Here each finished job makes a hundred new ones in a small queue.
#[tokio::test]
async fn jobs_that_fan_out() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let (hog, length) = (stage.connect("hog").await, stage.between(200, IN_MEMORY));
        let targets = Vec::from_iter((0..stage.between(20, 30)).map(|it| format!("hog.{it}")));
        for queue in &targets {
            hog.push(queue, 1, length).await.unwrap();
        }
        fill_queue(&hog, "hog.large", length).await;
        let mut leases = Vec::new();
        for _ in 0..2 {
            let jobs = hog.receive("hog.large", Duration::ZERO).await.unwrap();
            leases.extend(jobs.iter().map(|job| job.lease));
        }
        let fan_out = |call: usize| {
            commit(
                &hog,
                vec![leases[call]],
                vec![targets[call % targets.len()].clone()],
                (100, length),
            )
        };
        fill(1, NO_MEMORY, fan_out).await;
        stage.others_go_on(SHORT).await;
        stage.admin_finds("memory", "hog");
    }
}

#[tokio::test]
async fn the_disk() {
    const NO_DISK: &[&str] = &["STORAGE_FULL"];
    for seed in seeds() {
        let mut stage = Stage::start_with(seed, &[("FTQUEUE_DISK_QUOTA", "48MiB")]).await;
        let hog = stage.connect("hog").await;
        let (long, short) = (stage.between(14_000, 20_000), stage.between(2_000, 4_000));
        let small_queues = stage.between(12, 20);
        // A snapshot frees some of the log. The hog takes that too.
        loop {
            let mut pushes = fill(1, NO_DISK, |_| hog.push("hog.large", 10, long)).await;
            for queue in (0..small_queues).map(|number| format!("hog.{number}")) {
                pushes += fill(1, NO_DISK, |_| hog.push(&queue, 1, short)).await;
            }
            if pushes == 0 {
                break;
            }
        }
        stage.others_go_on(SHORT).await;
        stage.admin_finds("disk", "hog");
    }
}

/// Otherwise the others could use that space only after they had been refused for it.
#[tokio::test]
async fn the_space_of_a_deleted_queue_returns_before_a_small_disk_is_short() {
    const QUOTA: u64 = 256 << 20;
    let stage = Stage::start_with(1, &[("FTQUEUE_DISK_QUOTA", "256MiB")]).await;
    let hog = stage.connect("hog").await;
    let used = || {
        let free = stage.site.status(&stage.cluster, "/usage/disk_free_bytes");
        QUOTA - free[0].as_u64().unwrap()
    };
    // That is more than an eighth of the disk, and less than a segment of the log.
    for _ in 0..48 {
        while let Err(refusal) = hog.push("hog.large", 1, 1 << 20).await {
            assert_eq!(reason(&refusal), "OVERLOADED", "{refusal}");
        }
    }
    until("the jobs are on the disk", || used() > 48 << 20).await;
    hog.queues().delete_queue(DeleteQueueRequest { queue: "hog.large".to_owned() }).await.unwrap();
    until("their space is free again", || used() < 16 << 20).await;
}

#[tokio::test]
async fn schedules() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let (hog, queues) = (stage.connect("hog").await, stage.between(1, 200));
        let set = |number: usize| {
            let (mut client, queue) = (hog.queues(), format!("hog.{}", number % queues));
            async move { client.set_schedule(schedule(&queue, number)).await.map(drop) }
        };
        assert_eq!(fill(32, &["SCHEDULES_FULL"], set).await, 10_000);
        stage.shop_declares().await;
        stage.others_go_on(SHORT).await;
        stage.admin_finds("schedules", "hog");
    }
}

#[tokio::test]
async fn subscriptions() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let (hog, queues) = (stage.connect("hog").await, stage.between(1, 200));
        let subscribe = |number: usize| {
            let (mut client, queue) = (hog.queues(), format!("hog.{}", number % queues));
            async move { client.subscribe(subscription(&queue, number)).await.map(drop) }
        };
        assert_eq!(fill(32, &["SUBSCRIPTIONS_FULL"], subscribe).await, 10_000);
        stage.shop_declares().await;
        stage.others_go_on(SHORT).await;
        stage.admin_finds("subscriptions", "hog");
    }
}

/// The metrics name only some queues. Each of the hog's is longer and older than the shop's.
#[tokio::test]
async fn places_among_the_metrics() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let hog = stage.connect("hog").await;
        for number in 0..stage.between(120, 200) {
            hog.push(&format!("hog.{number}"), stage.between(2, 20), SHORT).await.unwrap();
        }
        stage.others_go_on(SHORT).await;
        stage.connect("shop").await.push("shop.late", 1, SHORT).await.unwrap();
        let token = stage.site.token("prometheus");
        let page = scrape(stage.metrics, &tls(&stage.site), Some(token)).await;
        for sample in [
            r#"ftqueue_queue_items{queue="shop.late",state="ready"} 1"#,
            r#"ftqueue_queue_oldest_item_age_seconds{queue="shop.late"} "#,
        ] {
            assert!(page.contains(sample), "no {sample} in:\n{page}");
        }
        stage.admin_finds("queues", "hog");
    }
}
