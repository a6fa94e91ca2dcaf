//! Files that have shrunk or vanished, before a start or under a running replica.

use std::fs::{self, File};
use std::path::Path;

use super::{LONG, MEMORY, Site, until};
use crate::support::backlog::jobs::NONE_FAILS;
use crate::tool::{endpoints, run};

fn cut_to_half(file: &Path) {
    let file = File::options().write(true).open(file).unwrap();
    file.set_len(file.metadata().unwrap().len() / 2).unwrap();
}

#[tokio::test]
async fn all_files_of_each_replica_are_cut_in_turn() {
    let (mut site, jobs) = Site::with_backlog(800).await;
    for id in site.cluster.all() {
        site.kill(id).await;
        for (folder, prefix) in [("", "log-"), ("", "snapshot-"), ("bodies", "bodies-")] {
            site.files(id, folder, prefix).iter().for_each(|file| cut_to_half(file));
        }
        site.start(id);
        site.until_serves(id).await;
    }
    jobs.drain(NONE_FAILS).await;
    site.kill_all().await;
}

/// With segments of the usual length, no snapshot has replaced the pushes yet. One replica has nobody to fetch from.
#[tokio::test]
async fn a_start_without_the_body_files_fits_the_memory() {
    let mut site = Site::new(&[MEMORY]);
    site.start_all().await;
    let jobs = site.backlog(MEMORY as usize * 3 / 2 / LONG).await;
    site.kill(0).await;
    assert_eq!(site.files(0, "", "snapshot-").len(), 0);
    fs::remove_dir_all(site.data(0).join("bodies")).unwrap();
    site.start_all().await;
    jobs.drain(NONE_FAILS).await;
    site.kill_all().await;
}

/// The log has the last copy of these bodies, so the snapshot that replaces it must read it.
#[tokio::test]
async fn a_snapshot_rebuilds_lost_bodies_from_the_log() {
    let mut site = Site::new(&[MEMORY]);
    site.settings.push(("FTQUEUE_SEGMENT_LENGTH", "2097152"));
    site.start_all().await;
    let jobs = site.backlog(300).await;
    let file = until("a body file", async || {
        site.files(0, "bodies", "bodies-").into_iter().next().ok_or(())
    })
    .await;
    fs::remove_file(file).unwrap();
    run(&["check-bodies", "--endpoints", &endpoints(&site.cluster)]);
    until("bodies are missing", async || {
        (site.usage(0)["missing_bodies"].as_u64() > Some(0)).then_some(()).ok_or(())
    })
    .await;
    assert_eq!(site.files(0, "", "snapshot-").len(), 0);
    let first = site.files(0, "", "log-").remove(0);
    jobs.push(400).await.unwrap();
    until("a snapshot replaces the pushes", async || (!first.exists()).then_some(()).ok_or(()))
        .await;
    site.restart().await;
    jobs.drain(NONE_FAILS).await;
    site.kill_all().await;
}

/// Nobody calls meanwhile. Replica 0 loses body files, replica 1 a whole segment of its log, and replica 2 the end of its log.
#[tokio::test]
async fn an_idle_replica_notices_and_repairs_such_files() {
    let mut site = Site::small(3);
    // The jobs fill one such segment and begin the next, which brings no snapshot.
    site.settings.push(("FTQUEUE_SEGMENT_LENGTH", "8388608"));
    site.start_all().await;
    let jobs = site.backlog(600).await;
    for id in site.cluster.all() {
        until("a second segment", async || site.files(id, "", "log-").get(1).map(drop).ok_or(()))
            .await;
    }
    site.until_bodies_reach(0, 400 * LONG as u64).await;
    let files = site.files(0, "bodies", "bodies-");
    fs::remove_file(&files[0]).unwrap();
    cut_to_half(&files[1]);
    fs::remove_file(&site.files(1, "", "log-")[0]).unwrap();
    cut_to_half(&site.files(2, "", "log-")[1]);

    until("r0 has fetched its bodies", async || {
        let usage = site.usage(0);
        let is_done = usage["damaged_bodies"].as_u64() > Some(100) && usage["missing_bodies"] == 0;
        is_done.then_some(()).ok_or_else(|| usage["missing_bodies"].clone())
    })
    .await;
    for id in [1, 2] {
        let is_rewritten = async || site.files(id, "", "snapshot-").pop().ok_or(());
        until("the log is written again", is_rewritten).await;
    }
    // Two damaged logs would be a lost majority.
    site.restart().await;
    jobs.drain(NONE_FAILS).await;
}
