//! The journal on a disk that fills up.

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
    // They make more events than a twentieth of the quota holds.
    assert!((MIB..=QUOTA / 20).contains(&journal()), "it has {} bytes", journal());

    let mut jobs = Jobs::new(site.calls(), "backlog", LONG);
    (jobs.clients, jobs.batch) = (1, 5);
    jobs.fill("STORAGE_FULL", QUOTA as usize / LONG).await;
    assert_eq!(journal(), 0, "{}", site.cluster.replicas[0].log());

    jobs.batch = 50;
    jobs.drain(NONE_FAILS).await;
    until("the journal has space again", async || {
        jobs.pushes_return().await;
        let endpoints = endpoints(&site.cluster);
        let ran = run(&["events", "backlog", "--kind", "pushed", "--endpoints", &endpoints]);
        if ran.out.is_empty() {
            return Err(ran.exit);
        }
        assert!(ran.err.contains("reaches back to"), "{ran:?}");
        Ok(())
    })
    .await;
}
