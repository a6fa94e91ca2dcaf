//! Calls that could take all replicas down, and the ways out of a state that is too full: docs/operations has them.

use std::ops::Range;
use std::time::Duration;

use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;
use ftqueue::testing::proto::{
    BackupRequest, Batch, CommitRequest, NewItem, ReceiveRequest, ReleaseRequest,
};
use tokio::task::JoinSet;

use super::{MEMORY, MIB, SHORT, Site, until};
use crate::support::backlog::calls::{Calls, Refusal};
use crate::support::backlog::jobs::{Jobs, LEASE};
use crate::tool::{endpoints, run};

/// Queues come in rows of eight, which one call can reach. With a job each, they take 50 MiB.
const ROWS: usize = 2_000;
const CLIENTS: usize = 20;
/// So many jobs of 500 bytes fit the quota, but their errors do not.
const FAILING: usize = 17_000;
const QUOTA: (&str, &str) = ("FTQUEUE_DISK_QUOTA", "25MB");
const LARGER_QUOTA: (&str, &str) = ("FTQUEUE_DISK_QUOTA", "50MB");

fn row(number: usize) -> Vec<String> {
    (0..8).map(|place| format!("acme-{}", 8 * number + place)).collect()
}

async fn receive(calls: &Calls, queues: Vec<String>) -> Result<Vec<u64>, Refusal> {
    let request =
        &ReceiveRequest { queues, max_items: 8, lease_duration: Some(LEASE), ..Default::default() };
    let answer = calls.make(|mut it| async move { it.receive(request.clone()).await }).await?;
    Ok(answer.items.iter().map(|item| item.lease).collect())
}

/// Finishes up to eight jobs, and pushes one with a key, a group and a ttl to each queue of `to`.
async fn pass_on(calls: &Calls, from: Vec<String>, to: Vec<String>) -> Result<(), Refusal> {
    let acks = if from.is_empty() { Vec::new() } else { receive(calls, from).await? };
    if acks.is_empty() && to.is_empty() {
        return Ok(());
    }
    let item =
        NewItem { key: "k".into(), group: "g".into(), ttl: Some(LEASE), ..Default::default() };
    let batch = |queue| Batch { queue, items: vec![item.clone()], ..Default::default() };
    let commit =
        &CommitRequest { acks, pushes: to.into_iter().map(batch).collect(), ..Default::default() };
    let call = calls.make_once(|mut it, request| async move {
        it.commit(CommitRequest { request, ..commit.clone() }).await
    });
    call.await.map(drop)
}

/// Shares out the numbers below `count` among clients.
async fn share<F: Future<Output = Result<(), Refusal>> + Send + 'static>(
    calls: Calls,
    count: usize,
    each: fn(Calls, Range<usize>) -> F,
) -> Result<(), Refusal> {
    let part =
        |client| each(calls.clone(), count * client / CLIENTS..count * (client + 1) / CLIENTS);
    (0..CLIENTS).map(part).collect::<JoinSet<_>>().join_all().await.into_iter().collect()
}

/// Uses and drains all rows, and then commits a job of `inbox` into each queue.
async fn fan_out(site: &Site) -> Result<(), Refusal> {
    let used = share(site.calls(), ROWS, |calls, rows| async move {
        let mut last = Vec::new();
        for next in rows.map(row).chain([Vec::new()]) {
            pass_on(&calls, std::mem::replace(&mut last, next.clone()), next).await?;
        }
        Ok(())
    });
    used.await.unwrap();
    Jobs::new(site.calls(), "inbox", SHORT).push(8 * ROWS).await.unwrap();
    share(site.calls(), ROWS, |calls, rows| async move {
        for number in rows {
            pass_on(&calls, vec!["inbox".to_owned()], row(number)).await?;
        }
        Ok(())
    })
    .await
}

/// Lets so many attempts fail, each in a call of its own.
async fn fail(calls: Calls, count: usize) -> Result<(), Refusal> {
    share(calls, count.div_ceil(8), |calls, rounds| async move {
        for _ in rounds {
            for lease in receive(&calls, vec!["backlog".to_owned()]).await? {
                let error = format!("{lease:x<1000}");
                let request = &ReleaseRequest {
                    leases: vec![lease],
                    error,
                    dead: true,
                    ..Default::default()
                };
                calls.make(|mut it| async move { it.release(request.clone()).await }).await?;
            }
        }
        Ok(())
    })
    .await
}

impl Site {
    /// Starts the replicas, and pushes so many jobs. A push can be refused while a snapshot is due.
    async fn start_with_jobs(&mut self, count: usize, size: usize) -> Jobs {
        self.start_all().await;
        let jobs = Jobs::new(self.calls(), "backlog", size);
        let mut held = 0;
        until("the jobs fit", async || {
            jobs.push(count - held).await.ok();
            held = jobs.counts().await.ready as usize;
            if held >= count { Ok(()) } else { Err(held) }
        })
        .await;
        jobs
    }

    fn purge(&self, queue: &str, state: &str) {
        let purged = run(&[
            "purge",
            queue,
            "--state",
            state,
            "--yes",
            "--endpoints",
            &endpoints(&self.cluster),
        ]);
        assert_eq!(purged.exit, 0, "{purged:?}");
    }

    async fn restart_and_wipe_one(&mut self) {
        self.restart().await;
        self.lose_disk(2).await;
        self.start(2);
        self.until_serves(2).await;
    }

    async fn takes_new_jobs(&mut self) {
        let jobs = Jobs::new(self.calls(), "later", 500);
        jobs.pushes_return().await;
        until("jobs pass", async || jobs.pass(500).await.map_err(|it| it.reason)).await;
        self.kill_all().await;
    }

    fn items_memory(&self) -> u64 {
        self.usage(0)["items_memory_bytes"].as_u64().unwrap()
    }
}

#[tokio::test]
async fn commits_into_empty_queues_are_refused_before_the_memory_ends() {
    let mut site = Site::small(3);
    site.start_all().await;
    assert_eq!(fan_out(&site).await.expect_err("all commits passed").reason, "ITEMS_FULL");
    assert!(site.items_memory() < MEMORY * 35 / 100);
    site.restart_and_wipe_one().await;
    let status = run(&["status", "--endpoints", &endpoints(&site.cluster)]).out;
    assert!(status.replace('\n', " ").contains("Prefix acme"), "{status}");
    site.purge("inbox", "ready");
    site.takes_new_jobs().await;
}

#[tokio::test]
async fn errors_leave_room_for_the_next_snapshot() {
    let mut site = Site::new(&[2 * MEMORY; 3]);
    site.settings.push(QUOTA);
    let jobs = site.start_with_jobs(FAILING, 500).await;
    // A change of view can give jobs back.
    while let ready @ 1.. = jobs.counts().await.ready {
        fail(site.calls(), ready as usize).await.unwrap();
    }
    site.restart_and_wipe_one().await;
    site.back_up_at(&[0, 1, 2], &site.backup_file()).await;
    site.purge("backlog", "dead");
    site.takes_new_jobs().await;
}

#[tokio::test]
async fn the_memory_of_a_purged_backlog_returns_to_the_system() {
    let mut site = Site::new(&[8 * MEMORY]);
    let jobs = site.start_with_jobs(50_000, SHORT).await;
    // These jobs stay, and lie between the others in the heap.
    let kept = Jobs::new(site.calls(), "kept", SHORT);
    for _ in 0..5 {
        jobs.push(50_000).await.unwrap();
        kept.push(100).await.unwrap();
    }
    let resident = || site.cluster.replicas[0].memory("RssAnon");
    let (full, counted) = (resident(), site.items_memory());
    assert!(counted > 80 * MIB);
    site.purge("backlog", "ready");
    until("most of the jobs' memory has returned", async || match resident() {
        now if now < full - counted / 2 => Ok(()),
        now => Err((now, full)),
    })
    .await;
    site.kill_all().await;
}

#[tokio::test]
async fn a_stalled_backup_ends_before_the_log_fills_the_disk() {
    let mut site = Site::new(&[8 * MEMORY]);
    site.settings.push(QUOTA);
    // The bodies stay in memory, and are more than the buffers on the way to the caller hold.
    site.start_with_jobs(400, 20_000).await;
    let mut admin = FtQueueAdminClient::new(site.cluster.replicas[0].channel().await);
    let mut pieces = admin.backup(BackupRequest {}).await.unwrap().into_inner();
    pieces.message().await.unwrap();
    // Even a report on a lease that is lost goes to the log.
    let reports = share(site.calls(), 14_000, |calls, rounds| async move {
        let request = &ReleaseRequest {
            leases: (1 << 40..).take(100).collect(),
            error: "x".repeat(1_000),
            ..Default::default()
        };
        for _ in rounds {
            calls.make(|mut it| async move { it.release(request.clone()).await }).await?;
        }
        Ok(())
    });
    reports.await.unwrap();
    while pieces.message().await.map(|piece| piece.expect("the backup is whole")).is_ok() {}
    site.back_up(0, &site.backup_file()).await;
    site.purge("backlog", "ready");
    site.takes_new_jobs().await;
}

#[tokio::test]
async fn the_way_out_of_a_state_that_outgrew_the_memory() {
    // The replicas have the higher cap from the start, so that each run leaves the same state.
    let mut site = Site::new(&[8 * MEMORY; 3]);
    site.start_all().await;
    fan_out(&site).await.unwrap();

    site.settings.push(("FTQUEUE_MEMORY", "64MiB"));
    site.restart().await;
    assert!(site.items_memory() > MEMORY * 3 / 4);
    let drained = share(site.calls(), ROWS, |calls, rows| async move {
        for number in rows {
            pass_on(&calls, row(number), Vec::new()).await?;
        }
        Ok(())
    });
    drained.await.unwrap();
    for id in site.cluster.all() {
        until("a snapshot", async || site.files(id, "", "snapshot-").pop().ok_or(())).await;
    }
    site.caps.fill(MEMORY);
    site.restart_and_wipe_one().await;
    site.takes_new_jobs().await;
}

#[tokio::test]
async fn the_way_out_of_disks_that_errors_have_filled() {
    let mut site = Site::new(&[2 * MEMORY; 3]);
    site.settings.push(LARGER_QUOTA);
    let jobs = site.start_with_jobs(FAILING, 500).await;
    let is_full = async {
        while !site.cluster.replicas.iter().all(|it| it.log().contains("the disk is full")) {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::select! {
        failed = fail(site.calls(), FAILING) => assert!(failed.is_ok()),
        () = is_full => {}
    }

    site.restart().await;
    let held = jobs.counts().await;
    assert_eq!((held.ready + held.leased + held.dead) as usize, FAILING);
    site.purge("backlog", "dead");
    site.restart_and_wipe_one().await;
    site.takes_new_jobs().await;
}
