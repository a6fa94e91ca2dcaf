//! Disks that are lost while bodies are in files.

use ftqueue::testing::proto::SetQueueRequest;

use super::damage::{find, flip};
use super::{LONG, SHORT_SEGMENTS, Site, until};
use crate::support::backlog::jobs::NONE_FAILS;
use crate::support::backlog::ledger::Fate;
use crate::tool::{run, until_status};

fn accept_loss(site: &Site, id: usize) {
    let ran = run(&["recover", "--accept-loss", "--data", site.data(id).to_str().unwrap()]);
    assert_eq!(ran.exit, 0, "{ran:?}");
}

/// The next disk goes as soon as the last replica is ready, as in a rolling replacement.
#[tokio::test]
async fn all_disks_are_replaced_in_turn() {
    let (mut site, jobs) = Site::with_backlog(1_000).await;
    for id in site.cluster.all() {
        site.lose_disk(id).await;
        site.start(id);
        site.until_serves(id).await;
        // Only the newest bodies are still in memory.
        assert!(site.body_bytes(id) > 700 * LONG as u64, "r{id} is ready without its bodies");
    }
    jobs.drain(NONE_FAILS).await;
    site.kill_all().await;
}

#[tokio::test]
async fn two_disks_are_lost_and_the_third_has_all_bodies() {
    let (mut site, jobs) = Site::with_backlog(500).await;
    // An answer shows that this replica has every push.
    jobs.through(site.calls_at(&[2])).counts().await;
    for id in [0, 1] {
        site.lose_disk(id).await;
    }
    (0..2).for_each(|id| site.start(id));
    until_status(&site.cluster, "two that recover", |replicas| {
        (0..2).all(|id| replicas[id]["status"] == "recovering")
    });
    site.kill(0).await;
    accept_loss(&site, 0);
    site.start(0);
    for id in site.cluster.all() {
        site.until_serves(id).await;
    }
    jobs.drain(NONE_FAILS).await;
    site.kill_all().await;
}

/// The files keep the bodies of the pushes that are lost. New jobs must not be mistaken for those.
#[tokio::test]
async fn a_damaged_log_keeps_the_bodies_of_the_jobs_before_the_damage() {
    const MARK: &str = "the damage is here";
    let mut site = Site::small(1);
    site.start_all().await;
    let jobs = site.backlog(500).await;
    until("a snapshot is made", async || site.files(0, "", "snapshot-").pop().ok_or(())).await;

    // With long segments, no snapshot covers what follows.
    site.settings.retain(|setting| *setting != SHORT_SEGMENTS);
    site.restart().await;
    let mark = &SetQueueRequest { queue: MARK.to_owned(), ..Default::default() };
    jobs.calls.make(|mut it| async move { it.set_queue(mark.clone()).await }).await.unwrap();
    jobs.push(300).await.unwrap();
    site.kill_all().await;
    let log = site.files(0, "", "log-").pop().unwrap();
    flip(&log, find(&log, MARK.as_bytes()).expect("the last segment has the mark"));
    site.start(0);
    assert_eq!(site.cluster.replicas[0].exit_code().await, Some(6), "the damage is noticed");
    accept_loss(&site, 0);
    (500..800).for_each(|job| jobs.ledger().set(job, Fate::Refused));

    site.settings.push(SHORT_SEGMENTS);
    site.start_all().await;
    // New clients, because the last requests of the old ones are lost.
    let jobs = jobs.through(site.calls());
    jobs.push(300).await.unwrap();
    site.restart().await;
    jobs.drain(NONE_FAILS).await;
}
