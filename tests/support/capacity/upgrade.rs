//! The step `upgrade`: full replicas of the release before are replaced one by one, under load.

use std::cell::Cell;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::super::backlog::jobs::{Jobs, NONE_FAILS};
use super::super::backlog::site::{Site, until};
use super::backlog::{push_all, waiting};
use super::plan::{BODY, Plan};
use super::report::peaks;

/// Short, because workers must get jobs throughout.
const DELAY: Duration = Duration::from_secs(1);
/// The load finishes so many jobs, then pushes as many.
const TURN: usize = 600;

pub(super) async fn run(plan: &Plan, old: &Path) {
    let mut site = plan.start(old, plan.memory).await;
    let (mut jobs, kinds) = (Jobs::new(site.calls(), "backlog", BODY), plan.kinds.clone());
    jobs.options = Arc::new(move |job| kinds[job % kinds.len()].options(job, DELAY));
    let before = push_all(plan, &jobs).await;

    site.program.clone_from(&plan.binary);
    let (begun, mut done) = (Instant::now(), 0);
    for index in site.cluster.all() {
        // A receive whose answer is lost with its replica would hold its jobs for the whole lease.
        let others = jobs.through(site.calls_at(&[(index + 1) % 3, (index + 2) % 3]));
        let is_replaced = Cell::new(false);
        let replacing = async {
            replace(&mut site, index).await;
            is_replaced.set(true);
        };
        done += tokio::join!(load(&others, &is_replaced), replacing).0;
    }
    let took = begun.elapsed();

    let after = push_all(plan, &jobs).await;
    until("all jobs are due", async || match jobs.counts().await.delayed {
        0 => Ok(()),
        delayed => Err(delayed),
    })
    .await;
    jobs.drain(NONE_FAILS).await;
    println!(
        "upgrade: {before} jobs before, {after} after, {done} done in the {took:.1?} between; none lost or doubled, {}",
        peaks(&mut site)
    );
    // The kinds differ in size, and the load has changed their mix.
    assert!(after >= before - before / 20, "fewer jobs fit after the upgrade");
    site.kill_all().await;
}

/// Stops a replica as an operator does, and starts the site's program on its directory.
async fn replace(site: &mut Site, index: usize) {
    site.note_peak(index);
    let replica = &mut site.cluster.replicas[index];
    replica.stop().await;
    site.start(index);
    for index in site.cluster.all() {
        site.until_serves(index).await;
    }
}

/// Keeps the queue at its limit while jobs pass through it. Returns how many were done.
async fn load(jobs: &Jobs, stop: &Cell<bool>) -> usize {
    let (turn, mut done) = (waiting(jobs).await.min(TURN), 0);
    while !stop.get() {
        jobs.work(turn, NONE_FAILS).await.expect("a worker was refused");
        done += turn;
        if let Err(refusal) = jobs.push(turn).await {
            assert_eq!(refusal.reason, "ITEMS_FULL", "{}", refusal.message);
        }
    }
    done
}
