//! The steps of a run. Each prints its rows at once, so a run that fails keeps its figures.

use std::fs;
use std::time::{Duration, Instant};

use crate::options::Options;
use crate::support::backlog::jobs::{Fails, Jobs, NONE_FAILS};
use crate::support::backlog::site::{Site, bytes_in, until};
use crate::support::tool;

/// The length of a body.
const JOB: usize = 20_000;
/// The backlog is filled and drained in so many parts, each with its own rate.
const PARTS: usize = 10;
const FAILS: Fails = |job| job % 10_000 == 5_000;
/// Disk use is final once it has not fallen for this long: more than two pauses between snapshots.
const SETTLED: Duration = Duration::from_secs(12);

pub(crate) async fn run(options: Options) {
    let begun = Instant::now();
    let part = (options.gigabytes * 1e9) as usize / JOB / PARTS;
    let mut site = Site::new(&[options.memory; 3]);
    site.program = options.new;
    site.start_all().await;
    let (backlog, cap) = (size(part * PARTS * JOB), size(options.memory as usize));
    println!("{}: {backlog} of jobs of 20 kB, replicas with {cap}.\n", site.program.display());
    println!("| step | result | |\n| --- | --: | --- |");

    let (fill_rate, drain_rate) = empty_queue(&site, part / 2).await;
    let jobs = Jobs::new(site.calls(), "backlog", JOB);
    in_parts("fill", part, fill_rate, async || jobs.push(part).await.unwrap()).await;
    row("disk use when full", &each(disk_use(&site)), "");
    restart(&mut site, &jobs).await;
    site.lose_disk(2).await;
    start_empty(&mut site, "replace a disk", part * PARTS * JOB).await;
    back_up_and_restore(&mut site).await;
    start_empty(&mut site, "start the third replica empty", part * PARTS * JOB).await;
    tool::resume_restored(&site.cluster);

    assert_eq!(jobs.counts().await.ready as usize, part * PARTS, "jobs were lost or doubled");
    in_parts("drain", part, drain_rate, async || jobs.work(part, FAILS).await.unwrap()).await;
    jobs.drain(FAILS).await;
    let dead = jobs.counts().await.dead;
    settle(&site, dead).await;
    jobs.compare_dead().await;
    site.kill_all().await;
    row("peak resident memory", &each(site.peaks.clone()), "");
    row("whole run", &seconds(begun.elapsed()), "each job came once, unchanged");
}

/// Returns the rates of filling and of draining while all bodies stay in memory.
async fn empty_queue(site: &Site, count: usize) -> (f64, f64) {
    let jobs = Jobs::new(site.calls(), "empty", JOB);
    // Bodies move to files at a 32nd of the memory.
    let few = site.caps[0] as usize / 40 / JOB;
    jobs.pass(few).await.unwrap();
    let (time, passed) = timed(jobs.pass(count)).await;
    passed.unwrap();
    row("empty queue: push with workers running", &rate(per_second(count, time)), "");

    let rounds = count.div_ceil(few);
    let (mut filling, mut draining) = (Duration::ZERO, Duration::ZERO);
    for _ in 0..rounds {
        filling += timed(async { jobs.push(few).await.unwrap() }).await.0;
        draining += timed(async { jobs.work(few, NONE_FAILS).await.unwrap() }).await.0;
    }
    jobs.drain(NONE_FAILS).await;
    let [fill, drain] = [filling, draining].map(|time| per_second(rounds * few, time));
    let amount = format!("{rounds} times {}", size(few * JOB));
    row("empty queue: fill", &rate(fill), &amount);
    row("empty queue: drain", &rate(drain), &amount);
    (fill, drain)
}

async fn in_parts(what: &str, part: usize, empty_rate: f64, step: impl AsyncFn()) {
    for done in 1..=PARTS {
        let measured = per_second(part, timed(step()).await.0);
        let share = format!("{:.0} % of the empty queue's", 100.0 * measured / empty_rate);
        row(&format!("{what} to {}", size(done * part * JOB)), &rate(measured), &share);
    }
}

async fn restart(site: &mut Site, jobs: &Jobs) {
    site.kill_all().await;
    rustix::fs::sync();
    let cache = match fs::write("/proc/sys/vm/drop_caches", "3") {
        Ok(()) => "the page cache was dropped".to_owned(),
        Err(error) => format!("the page cache was not dropped: {error}"),
    };
    let begun = Instant::now();
    site.start_all().await;
    for id in site.cluster.all() {
        jobs.through(site.calls_at(&[id])).counts().await;
    }
    row("kill -9 all; start until each answers", &seconds(begun.elapsed()), &cache);
}

/// Starts replica 2 without data, and waits until it serves and has the backlog.
async fn start_empty(site: &mut Site, what: &str, backlog: usize) {
    let begun = Instant::now();
    site.start(2);
    site.until_serves(2).await;
    let serves = format!("it served after {}", seconds(begun.elapsed()));
    // The newest bodies can be in memory.
    let least = (backlog as u64).saturating_sub(site.caps[2] / 32);
    until("r2 has the backlog", async || {
        let bytes = bytes_in(site.data(2));
        if bytes >= least { Ok(()) } else { Err(bytes >> 20) }
    })
    .await;
    row(what, &seconds(begun.elapsed()), &serves);
}

/// Leaves replicas 0 and 1 of a new cluster. The backup counts as one of the three copies that the disk has room for.
async fn back_up_and_restore(site: &mut Site) {
    let file = site.data(0).with_file_name("all.backup");
    site.lose_disk(0).await;
    // The source is the replica that got everything from the others.
    let (time, peak) = timed(site.back_up(2, &file)).await;
    let length = size(fs::metadata(&file).unwrap().len() as usize);
    row("back up", &seconds(time), &format!("{length}; peak memory {}", size(peak as usize)));

    site.lose_disk(1).await;
    site.lose_disk(2).await;
    site.settings.push(("FTQUEUE_CLUSTER_NAME", "restored"));
    let both = async { tokio::join!(site.restore(0, &file), site.restore(1, &file)) };
    let (time, (first, second)) = timed(both).await;
    let peak = format!("peak memory {}", size(first.max(second) as usize));
    row("restore two replicas at once", &seconds(time), &peak);
    fs::remove_file(file).unwrap();
    // They begin once the third one is there.
    (0..2).for_each(|id| site.start(id));
}

async fn settle(site: &Site, dead: u64) {
    let begun = Instant::now();
    let (mut least, mut fell) = (u64::MAX, begun);
    while fell.elapsed() < SETTLED {
        let now = disk_use(site).iter().sum();
        if now < least {
            (least, fell) = (now, Instant::now());
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let note = format!("{dead} jobs are dead; final after {}", seconds(fell - begun));
    row("disk use when drained", &each(disk_use(site)), &note);
    let bodies = (0..3).map(|id| bytes_in(&site.data(id).join("bodies")));
    row("of that, body files", &each(bodies.collect()), "");
}

fn disk_use(site: &Site) -> Vec<u64> {
    (0..3).map(|id| bytes_in(site.data(id))).collect()
}

async fn timed<T>(step: impl Future<Output = T>) -> (Duration, T) {
    let begun = Instant::now();
    let result = step.await;
    (begun.elapsed(), result)
}

fn per_second(jobs: usize, time: Duration) -> f64 {
    jobs as f64 / time.as_secs_f64()
}

fn row(step: &str, result: &str, note: &str) {
    println!("| {step} | {result} | {note} |");
}

fn rate(jobs: f64) -> String {
    format!("{jobs:.0} jobs/s")
}

fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}

fn size(bytes: usize) -> String {
    match bytes as f64 {
        bytes @ 1e9.. => format!("{:.1} GB", bytes / 1e9),
        bytes => format!("{:.0} MB", bytes / 1e6),
    }
}

/// One size for each replica.
fn each(sizes: Vec<u64>) -> String {
    Vec::from_iter(sizes.into_iter().map(|bytes| size(bytes as usize))).join(", ")
}
