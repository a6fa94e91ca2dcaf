//! Items that fill the memory: pushes are refused, and no replica dies.

use ftqueue::testing::proto::{NewItem, PushRequest, RequestName, RetryItemsRequest};

use super::{MEMORY, SHORT, Site, until};
use crate::support::backlog::calls::Refusal;
use crate::support::backlog::jobs::{Jobs, NONE_FAILS};
use crate::support::backlog::ledger::Fate;
use crate::tool::{endpoints, run};

/// So many short jobs count for 1.4 times the memory. Pushes are refused from 0.3 times, and a replica steps aside from 0.49.
const TOO_MANY: usize = MEMORY as usize / SHORT;

async fn with_short_jobs(mut site: Site) -> (Site, Jobs) {
    site.start_all().await;
    let jobs = Jobs::new(site.calls(), "backlog", SHORT);
    (site, jobs)
}

/// One push that always has the same name, and is as large as those that fill the memory. Returns whether it was a duplicate.
async fn push_by_name(site: &Site) -> Result<bool, Refusal> {
    let push = &PushRequest {
        queue: "backlog.other".to_owned(),
        items: vec![NewItem { body: vec![7; SHORT].into(), ..NewItem::default() }; 100],
        request: Some(RequestName { client: "patient".to_owned(), number: 1 }),
        ..Default::default()
    };
    let answer = site.calls().make(|mut it| async move { it.push(push.clone()).await }).await;
    Ok(answer?.duplicate)
}

#[tokio::test]
async fn pushes_are_refused_while_workers_backups_and_purges_go_on() {
    let (mut site, jobs) = with_short_jobs(Site::small(3)).await;
    // A small queue, or one of another prefix, would still take pushes.
    Jobs::new(site.calls(), "backlog.other", SHORT).push(1_000).await.unwrap();
    assert!(!push_by_name(&site).await.unwrap());
    let held = jobs.fill("ITEMS_FULL", TOO_MANY).await;
    assert!(held > TOO_MANY / 5, "only {held} jobs fit");
    // A refusal would tell the producer that its first try was not executed.
    assert!(push_by_name(&site).await.unwrap());

    site.restart().await;
    jobs.fill("ITEMS_FULL", 2_000).await;
    site.back_up(1, &site.backup_file()).await;
    site.restore_all().await;
    jobs.fill("ITEMS_FULL", 2_000).await;

    jobs.work(held / 4, NONE_FAILS).await.unwrap();
    jobs.pushes_return().await;
    jobs.fill("ITEMS_FULL", TOO_MANY).await;
    let purged = run(&["purge", jobs.queue, "--yes", "--endpoints", &endpoints(&site.cluster)]);
    assert_eq!(purged.exit, 0, "{purged:?}");
    jobs.ledger().change(Fate::Queued, Fate::Acked);
    jobs.pushes_return().await;
    jobs.drain(NONE_FAILS).await;
    site.kill_all().await;
}

/// The errors alone are longer than the limit of pushes.
#[tokio::test]
async fn a_backlog_in_which_every_job_fails() {
    let (mut site, jobs) = with_short_jobs(Site::small(3)).await;
    let held = jobs.fill("ITEMS_FULL", TOO_MANY).await;
    jobs.drain(|_| true).await;
    site.restart().await;
    assert_eq!(jobs.counts().await.dead as usize, held);

    let retry = &RetryItemsRequest { queue: jobs.queue.to_owned(), ids: Vec::new() };
    while jobs.counts().await.dead > 0 {
        let call = jobs.calls.make(|mut it| async move { it.retry_items(retry.clone()).await });
        call.await.unwrap();
    }
    jobs.ledger().change(Fate::Dead, Fate::Queued);
    jobs.drain(NONE_FAILS).await;
    jobs.pushes_return().await;
    site.kill_all().await;
}

#[tokio::test]
async fn one_small_memory_does_not_stop_the_others() {
    let mut site = Site::small(3);
    site.caps[..2].fill(16 * MEMORY);
    let (mut site, jobs) = with_short_jobs(site).await;
    let large = jobs.through(site.calls_at(&[0, 1]));
    // The small replica would die of catching up by way of this backlog.
    large.push(TOO_MANY).await.unwrap();
    site.until_steps_aside(2).await;
    large.drain(NONE_FAILS).await;

    site.until_serves(2).await;
    jobs.through(site.calls_at(&[2])).pass(1_000).await.unwrap();
    site.kill_all().await;
}

#[tokio::test]
async fn directories_with_more_than_the_memory_admits_open_whole_and_drain() {
    let mut site = Site::small(3);
    site.caps.fill(4 * MEMORY);
    let (mut site, jobs) = with_short_jobs(site).await;
    // More than the third of the memory at which even small queues take no pushes.
    let count = TOO_MANY * 3 / 10;
    jobs.push(count).await.unwrap();
    site.settings.push(("FTQUEUE_MEMORY", "67108864"));
    site.restart().await;
    assert_eq!(jobs.counts().await.ready as usize, count);
    // The replicas need some time to agree on the lower limit.
    until("pushes are refused", async || jobs.push(1).await.err().ok_or(())).await;
    jobs.fill("ITEMS_FULL", 1).await;
    jobs.drain(NONE_FAILS).await;
    jobs.pushes_return().await;
    site.kill_all().await;
}

#[tokio::test]
async fn a_backlog_that_only_a_stale_replica_holds_stops_nobody() {
    let mut site = Site::small(3);
    site.caps.fill(8 * MEMORY);
    let (mut site, jobs) = with_short_jobs(site).await;
    jobs.push(TOO_MANY * 2 / 5).await.unwrap();
    site.kill(2).await;
    let others = jobs.through(site.calls_at(&[0, 1]));
    others.drain(NONE_FAILS).await;
    site.kill(0).await;
    site.kill(1).await;

    site.settings.push(("FTQUEUE_MEMORY", "67108864"));
    site.settings.push(crate::cluster::SHORT_START_WAIT);
    // Without replica 1, replica 0 is sure to hear of the backlog before there is a view.
    site.start(2);
    site.start(0);
    site.until_serves(0).await;
    site.start(1);
    site.until_serves(1).await;
    site.until_serves(2).await;
    jobs.pass(1_000).await.unwrap();
    site.kill_all().await;
}

#[tokio::test]
async fn queues_that_take_more_than_half_of_the_memory_are_backed_up() {
    let mut site = Site::small(1);
    site.caps.fill(8 * MEMORY);
    let (mut site, jobs) = with_short_jobs(site).await;
    jobs.push(TOO_MANY * 2 / 5).await.unwrap();
    site.settings.push(("FTQUEUE_MEMORY", "67108864"));
    site.restart().await;

    site.back_up(0, &site.backup_file()).await;
    site.restore_all().await;
    jobs.drain(NONE_FAILS).await;
    jobs.pushes_return().await;
    site.kill_all().await;
}
