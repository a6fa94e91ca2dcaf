//! The journal on a disk that fills up.

use std::ops::RangeInclusive;

use super::{LONG, MIB, SHORT, Site, bytes_in, until};
use crate::support::backlog::jobs::{Jobs, NONE_FAILS};
use crate::tool::{endpoints, run};

#[tokio::test]
async fn the_journal_gives_up_its_space_before_a_push_is_refused() {
    const QUOTA: u64 = 48 * MIB;
    let mut site = Site::small(1);
    site.settings.extend([("FTQUEUE_DISK_QUOTA", "48MiB"), ("FTQUEUE_JOURNAL_BODIES", "true")]);
    site.start_all().await;
    let journal = || bytes_in(&site.data(0).join("journal"));
    Jobs::new(site.calls(), "quick", SHORT).pass(12_000).await.unwrap();
    // They make more events than a twentieth of the quota holds. The journal has a thread of its own, which can lag.
    let until_journal_has = async |bytes: RangeInclusive<u64>| {
        let look = async || Some(journal()).filter(|it| !bytes.contains(it)).map_or(Ok(()), Err);
        until(&format!("the journal has {bytes:?} bytes"), look).await;
    };
    until_journal_has(MIB..=QUOTA / 20).await;

    let mut jobs = Jobs::new(site.calls(), "backlog", LONG);
    (jobs.clients, jobs.batch) = (1, 5);
    jobs.fill("STORAGE_FULL", QUOTA as usize / LONG).await;
    until_journal_has(0..=0).await;
    // The line is written after the files are gone.
    let line = || site.cluster.replicas[0].log().find("the job history has given up its space");
    until("the log says so", async || line().ok_or(())).await;

    jobs.batch = 50;
    jobs.drain(NONE_FAILS).await;
    until("the journal has space again", async || {
        jobs.pushes_return().await;
        let endpoints = endpoints(&site.cluster);
        // A snapshot can free space while the queue still fills. The gap then lies before more events than the default limit.
        let ran = run(&[
            "events",
            "backlog",
            "--kind",
            "pushed",
            "--limit",
            "10000",
            "--endpoints",
            &endpoints,
        ]);
        if ran.out.is_empty() {
            return Err(ran.exit);
        }
        assert!(ran.err.contains("reaches back to"), "{ran:?}");
        Ok(())
    })
    .await;
}
