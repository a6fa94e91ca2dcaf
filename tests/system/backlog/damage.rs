//! Flipped bits in body files.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use ftqueue::testing::proto::RetryItemsRequest;

use super::{Site, until};
use crate::support::backlog::jobs::NONE_FAILS;
use crate::support::backlog::ledger::Fate;
use crate::tool::{endpoints, run};

/// Ten megabytes, so the first hundred bodies are in files at every replica.
const COUNT: usize = 500;

/// Where a file has these bytes. A file that is gone has none.
pub(super) fn find(file: &Path, bytes: &[u8]) -> Option<usize> {
    let content = fs::read(file).ok()?;
    content.windows(bytes.len()).position(|window| window[0] == bytes[0] && window == bytes)
}

pub(super) fn flip(file: &Path, place: usize) {
    let (file, mut byte) = (File::options().read(true).write(true).open(file).unwrap(), [0]);
    file.read_exact_at(&mut byte, place as u64).unwrap();
    file.write_all_at(&[byte[0] ^ 1], place as u64).unwrap();
}

/// Where a replica's files have an intact copy of a body.
fn copies(site: &Site, id: usize, body: &[u8]) -> Vec<(PathBuf, usize)> {
    let files = site.files(id, "bodies", "bodies-").into_iter();
    files.filter_map(|file| find(&file, body).map(|place| (file, place))).collect()
}

async fn until_in_a_file(site: &Site, id: usize, body: &[u8]) {
    let is_there = async || copies(site, id, body).pop().ok_or(());
    until(&format!("a file of r{id} has the intact body"), is_there).await;
}

/// Damages one body at each replica, while none runs: a merge could otherwise copy it meanwhile.
pub(super) async fn damage(site: &mut Site, bodies: [&[u8]; 3]) {
    for (id, body) in bodies.into_iter().enumerate() {
        until_in_a_file(site, id, body).await;
    }
    site.kill_all().await;
    for (id, body) in bodies.into_iter().enumerate() {
        for (file, place) in copies(site, id, body) {
            flip(&file, place + body.len() / 2);
        }
    }
    site.start_all().await;
}

#[tokio::test]
async fn a_damaged_body_is_never_handed_out_and_heals() {
    let (mut site, jobs) = Site::with_backlog(50).await;
    jobs.push(COUNT).await.unwrap();
    let bodies = [3, 20, 41].map(|job| jobs.ledger().body(job));
    damage(&mut site, bodies.each_ref().map(Vec::as_slice)).await;
    for (id, body) in bodies.iter().enumerate() {
        // This replica hands out every job. They all fail, and so stay for the next one.
        jobs.through(site.calls_at(&[id])).drain(|_| true).await;
        until_in_a_file(&site, id, body).await;
        let retry = &RetryItemsRequest { queue: jobs.queue.to_owned(), ids: Vec::new() };
        let call = jobs.calls.make(|mut it| async move { it.retry_items(retry.clone()).await });
        call.await.unwrap();
        jobs.ledger().change(Fate::Dead, Fate::Queued);
    }
    site.restart().await;
    jobs.drain(NONE_FAILS).await;
}

#[tokio::test]
async fn a_body_that_is_damaged_everywhere_makes_a_dead_item_and_the_queue_drains() {
    const LOST: usize = 20;
    let (mut site, jobs) = Site::with_backlog(50).await;
    jobs.push(COUNT).await.unwrap();
    let body = jobs.ledger().body(LOST);
    damage(&mut site, [&body; 3]).await;
    jobs.work(50 + COUNT - 1, NONE_FAILS).await.unwrap();
    assert_eq!(jobs.ledger().with(Fate::Queued), [LOST]);

    let dead = until("the item is dead", async || jobs.dead_items().await.pop().ok_or(())).await;
    assert_eq!((dead.last_error.as_str(), dead.body.len()), ("body lost", 0));
    jobs.ledger().set(LOST, Fate::Dead);
    jobs.drain(NONE_FAILS).await;
    site.kill_all().await;
}

#[tokio::test]
async fn one_command_finds_and_repairs_damage() {
    let (mut site, jobs) = Site::with_backlog(50).await;
    jobs.push(COUNT).await.unwrap();
    let check = |site: &Site, more: &[&str]| {
        run(&[&["check-bodies", "--endpoints", &endpoints(&site.cluster)], more].concat())
    };
    let intact = check(&site, &[]);
    assert_eq!((intact.exit, intact.out.matches(", no damage").count()), (0, 3), "{intact:?}");

    let bodies = [3, 20, 41].map(|job| jobs.ledger().body(job));
    damage(&mut site, bodies.each_ref().map(Vec::as_slice)).await;
    let found = check(&site, &["--json"]);
    assert_eq!(found.exit, 6, "{found:?}");
    for (id, body) in bodies.iter().enumerate() {
        let replica = &found.object()["replicas"][id];
        assert!(
            replica["damaged_bodies"] == 1 && replica["checked_bytes"].as_u64() > Some(2_000_000),
            "{replica}"
        );
        until_in_a_file(&site, id, body).await;
    }
    let status = run(&["status", "--endpoints", &endpoints(&site.cluster)]).out;
    assert!(status.contains("Damaged bodies were found at replicas 0, 1 and 2"), "{status}");
    let healed = check(&site, &[]);
    assert_eq!(
        (healed.exit, healed.out.matches("but 1 since its start").count()),
        (0, 3),
        "{healed:?}"
    );

    site.kill(1).await;
    let partly = check(&site, &[]);
    assert_eq!((partly.exit, partly.out.lines().count()), (3, 2), "{partly:?}");
}

/// The damage is in the middle of a body, so no length or index shows it. It is on one disk at a time.
#[tokio::test]
async fn a_recovery_reads_the_bodies_that_it_keeps() {
    let (mut site, jobs) = Site::with_backlog(50).await;
    jobs.push(COUNT).await.unwrap();
    let body = jobs.ledger().body(20);
    for id in site.cluster.all() {
        until_in_a_file(&site, id, &body).await;
        site.kill(id).await;
        for (file, place) in copies(&site, id, &body) {
            flip(&file, place + body.len() / 2);
        }
        site.files(id, "", "log-").iter().for_each(|log| flip(log, 10));
        site.start(id);
        site.until_serves(id).await;
        assert!(!copies(&site, id, &body).is_empty(), "r{id} has recovered without the body");
    }
    jobs.drain(NONE_FAILS).await;
}
