//! Items that fill the memory: pushes are refused, and no replica dies.

use ftqueue::testing::proto::{NewItem, PushRequest, RequestName, RetryItemsRequest};

use super::{MEMORY, SHORT, Site, until};
use crate::support::backlog::calls::Refusal;
use crate::support::backlog::jobs::{Jobs, NONE_FAILS};
use crate::support::backlog::ledger::Fate;
use crate::tool::{endpoints, run};

/// So many short jobs take more than all of the memory.
const TOO_MANY: usize = MEMORY as usize / SHORT;

async fn with_short_jobs(mut site: Site) -> (Site, Jobs) {
    site.start_all().await;
    let jobs = Jobs::new(site.calls(), "backlog", SHORT);
    (site, jobs)
}

/// One push that always has the same name. Returns whether it was a duplicate.
async fn push_by_name(site: &Site) -> Result<bool, Refusal> {
    let push = &PushRequest {
        queue: "other".to_owned(),
        items: vec![NewItem { body: vec![7; 100_000].into(), ..NewItem::default() }],
        request: Some(RequestName { client: "patient".to_owned(), number: 1 }),
    };
    let answer = site.calls().make(|mut it| async move { it.push(push.clone()).await }).await;
    Ok(answer?.duplicate)
}

#[tokio::test]
async fn pushes_are_refused_while_workers_backups_and_purges_go_on() {
    let (mut site, jobs) = with_short_jobs(Site::small(3)).await;
    assert!(!push_by_name(&site).await.unwrap());
    let held = jobs.fill("ITEMS_FULL", TOO_MANY).await;
    assert!(held > TOO_MANY / 10, "only {held} jobs fit");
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

/// A job that failed takes several times the memory of a new one.
#[tokio::test]
async fn a_backlog_in_which_every_job_fails() {
    let (mut site, jobs) = with_short_jobs(Site::small(3)).await;
    let held = jobs.fill("ITEMS_FULL", TOO_MANY).await;
    let refusal = jobs.work(held, |_| true).await.expect_err("all jobs were handed out");
    assert_eq!(refusal.reason, "ITEMS_FULL");
    site.restart().await;

    // Jobs that come back need no more room, and their acks make room for the rest.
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
    // More than the limits of pushes and of first hand-outs.
    jobs.push(TOO_MANY / 4).await.unwrap();
    site.settings.push(("FTQUEUE_MEMORY", "67108864"));
    site.restart().await;
    assert_eq!(jobs.counts().await.ready as usize, TOO_MANY / 4);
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

/// A backup builds the queues a second time, which would end the process here.
#[tokio::test]
async fn queues_that_do_not_fit_twice_are_backed_up_once_they_are_drained() {
    let mut site = Site::small(1);
    site.caps.fill(8 * MEMORY);
    let (mut site, jobs) = with_short_jobs(site).await;
    jobs.push(TOO_MANY * 2 / 5).await.unwrap();
    site.settings.push(("FTQUEUE_MEMORY", "67108864"));
    site.restart().await;

    let (file, endpoints) = (site.backup_file(), endpoints(&site.cluster));
    let back_up = || run(&["backup", "--endpoints", &endpoints, file.to_str().unwrap()]);
    let refused = back_up();
    assert!(refused.exit != 0 && format!("{refused:?}").contains("raise --memory"), "{refused:?}");

    jobs.drain(NONE_FAILS).await;
    until("a backup is made", async || {
        let ran = back_up();
        if ran.exit == 0 { Ok(()) } else { Err(format!("{ran:?}")) }
    })
    .await;
    site.restart().await;
    jobs.pushes_return().await;
    site.kill_all().await;
}
