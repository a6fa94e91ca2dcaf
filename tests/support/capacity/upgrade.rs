//! The step `upgrade`: full replicas of the release before are replaced one by one, under load. The upgrade is held, goes back,
//! and is then finished.

use std::cell::Cell;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::super::backlog::jobs::{Jobs, NONE_FAILS};
use super::super::backlog::site::{Site, until};
use super::super::tool::{endpoints, run as run_command, status, wait_for};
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

    let (begun, mut done) = (Instant::now(), 0);
    // The variable stays set on the way back.
    for (program, holds, is_held) in
        [(&*plan.binary, "true", true), (old, "true", false), (&*plan.binary, "false", false)]
    {
        site.program = program.to_owned();
        site.settings.push(("FTQUEUE_HOLD_UPGRADE", holds));
        for index in site.cluster.all() {
            done += replace_under_load(&mut site, &jobs, index).await;
            assert_states_agree(&site);
        }
        wait_for("the upgrade's state", || {
            let upgrade = status(&site.cluster).1["upgrade"].take();
            let is_so = if is_held { upgrade["held"] == true } else { upgrade.is_null() };
            if is_so { Ok(()) } else { Err(upgrade) }
        });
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

/// Returns how many jobs were done meanwhile.
async fn replace_under_load(site: &mut Site, jobs: &Jobs, index: usize) -> usize {
    // A receive whose answer is lost with its replica would hold its jobs for the whole lease.
    let others = jobs.through(site.calls_at(&[(index + 1) % 3, (index + 2) % 3]));
    let is_replaced = Cell::new(false);
    let replacing = async {
        replace(site, index).await;
        is_replaced.set(true);
    };
    tokio::join!(load(&others, &is_replaced), replacing).0
}

/// Both releases must have executed the load alike. A replica that differs would be repaired without a sign to callers.
fn assert_states_agree(site: &Site) {
    wait_for("a comparison", || {
        let ran = run_command(&["check-replicas", "--endpoints", &endpoints(&site.cluster)]);
        if ran.exit == 0 { Ok(()) } else { Err(ran) }
    });
    let comparison = status(&site.cluster).1["replicas"][0]["comparison"].take();
    let standings = comparison["standings"].as_array().unwrap();
    assert!(standings.iter().all(|it| it["differences"] == 0), "{comparison}");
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
