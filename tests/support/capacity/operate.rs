//! The step `operate`: what an operator does to replicas that are full.

use std::fs;
use std::time::{Duration, Instant};

use super::super::backlog::site::{self, Site, bytes_in, until};
use super::super::cluster::{Cluster, bare_command};
use super::backlog::{Backlog, waiting};
use super::plan::{BODY, Plan};
use super::report::{Report, peaks};
use super::snapshots;

/// The target for a restart with up to 512 MiB, in seconds. It grows with more memory.
const RESTART: usize = 10;
/// The target for the slowest call while snapshots are made.
const PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn run(plan: &Plan, backlog: &mut Backlog, report: &mut Report) {
    let kind = backlog.kind;
    println!("{kind} backup: {}", back_up(&mut backlog.site).await);

    let target = Duration::from_secs(plan.scaled(RESTART).max(RESTART) as u64);
    let took = restart(backlog).await;
    println!("{kind} restart: {took:.1?} (target {target:?}: {})", report.time(took <= target));
    compare_all(backlog).await;

    let took = wipe(backlog).await;
    println!("{kind} wiped replica: {took:.1?}, {}", peaks(&mut backlog.site));
    compare_all(backlog).await;

    let took = replace(&mut backlog.site).await;
    backlog.jobs.calls = backlog.site.calls();
    println!("{kind} replaced replica: {took:.1?}, {}", peaks(&mut backlog.site));
    compare_all(backlog).await;

    let seen = snapshots::watch(&mut backlog.site).await;
    println!(
        "{kind} snapshots: slowest of {} calls {:.0?} (target {PAUSE:?}: {}), {}",
        seen.calls,
        seen.slowest,
        report.time(seen.slowest <= PAUSE),
        peaks(&mut backlog.site),
    );
}

/// Makes a backup at the first replica, and removes it. Returns its figures.
pub(super) async fn back_up(site: &mut Site) -> String {
    let (file, begun) = (site.data(0).with_file_name("all.backup"), Instant::now());
    site.back_up(0, &file).await;
    let (took, length) = (begun.elapsed(), fs::metadata(&file).unwrap().len());
    fs::remove_file(file).unwrap();
    format!("{} MB in {took:.1?}, {}", length / 1_000_000, peaks(site))
}

/// Fails unless each replica counts the jobs that were pushed.
async fn compare_all(Backlog { site, jobs, held, .. }: &Backlog) {
    for index in site.cluster.all() {
        let found = waiting(&jobs.through(site.calls_at(&[index]))).await;
        assert_eq!(found, *held, "jobs were lost or doubled");
    }
}

/// Kills all replicas. Returns the time from their start until each has answered a call.
async fn restart(Backlog { site, jobs, .. }: &mut Backlog) -> Duration {
    site.kill_all().await;
    let begun = Instant::now();
    site.cluster.all().into_iter().for_each(|index| site.start(index));
    for index in site.cluster.all() {
        // A start reads and does not write, so its progress shows in the memory.
        until(&format!("r{index} serves"), async || match site.serves(index).await {
            true => Ok(()),
            false => Err(peaks(site)),
        })
        .await;
        jobs.through(site.calls_at(&[index])).counts().await;
    }
    begun.elapsed()
}

/// Starts replica 1 without its data. Returns the time until it serves and has the bodies.
async fn wipe(Backlog { site, held, .. }: &mut Backlog) -> Duration {
    site.lose_disk(1).await;
    let begun = Instant::now();
    site.start(1);
    site.until_serves(1).await;
    // The newest bodies can be in memory.
    let least = ((*held * BODY) as u64).saturating_sub(site.caps[1] / 16);
    until("r1 has the bodies", async || {
        site.must_run(1);
        let bytes = bytes_in(&site.data(1).join("bodies"));
        if bytes >= least { Ok(()) } else { Err(bytes >> 20) }
    })
    .await;
    begun.elapsed()
}

/// Replaces replica 2 with a new replica 3. Returns the time until that list is in force.
async fn replace(site: &mut Site) -> Duration {
    let mut new = Cluster::start_some(1, &[]).replicas.remove(0);
    let beside = |name| site.data(0).with_file_name(name);
    (new.id, new.data, new.log_file) = (3, beside("r3"), beside("r3.log"));
    let replicas = &mut site.cluster.replicas;
    replicas.push(new);
    let list = [0, 1, 3].map(|id| format!("{id}={}", replicas[id].ring())).join(",");
    let endpoints = [0, 1].map(|id| replicas[id].grpc.to_string()).join(",");
    replicas.iter_mut().for_each(|replica| replica.members.clone_from(&list));
    site.caps.push(site.caps[2]);
    site.peaks.push(0);
    site.cluster.replicas[3].inits = false;

    let begun = Instant::now();
    site.start(3);
    let mut set = bare_command(&site.program);
    set.args(["replicas", "set", &list, "--timeout", "30s", "--endpoints", &endpoints]);
    // It succeeds only once the list is in force, and gives up if the copy stalls.
    site::run(set).await;
    let took = begun.elapsed();

    site.lose_disk(2).await;
    site.cluster.replicas.remove(2);
    site.caps.remove(2);
    site.peaks.remove(2);
    site.until_serves(2).await;
    took
}
