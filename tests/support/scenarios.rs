//! Changes that tests make briefly, and `benches/replicas.rs` at full size.

use std::time::{Duration, Instant};

use ftqueue::{Client, ClientOptions};
use tokio::task::JoinSet;

use super::cluster::LIMIT;
use super::load::{Load, now};
use super::pool::Pool;

/// So many machines take turns, so that ids are used again.
const MACHINES: usize = 5;
/// The size of each job of a backlog, in bytes.
const JOB: usize = 100_000;

/// Replaces the oldest of three replicas in each round, under a load whose history is checked. In every second round its
/// machine dies first. Gives, for each round, the longest time without an answer at one of the two replicas that stay.
pub(crate) async fn replace_in_turn(rounds: usize, every: Duration) -> Vec<Duration> {
    let mut pool = Pool::of(MACHINES).begin(3).await;
    let mut load = Load::begin(&pool.cluster, &["--clients", "20"]);
    load.goes_on(&[0, 1, 2]).await;
    let mut gaps = Vec::new();
    for round in 0..rounds {
        let [old, one, other, new] = [0, 1, 2, 3].map(|step| (round + step) % MACHINES);
        let (list, dies_first) = ([one, other, new], round % 2 == 1);
        let (from, next) = (now(), tokio::time::Instant::now() + every);
        if dies_first {
            pool.destroy(old).await;
        }
        pool.start(&[new], &list, true);
        pool.set(&[old, one, other], &list).await;
        if !dies_first {
            pool.destroy(old).await;
        }
        tokio::time::sleep_until(next).await;
        let until = now();
        load.goes_on(&list).await;
        let calls = load.calls();
        let gap =
            calls.longest_pause(one, from, until).max(calls.longest_pause(other, from, until));
        gaps.push(Duration::from_nanos(gap));
    }
    load.stop().await;
    gaps
}

/// Grows a cluster that holds about so many bytes from three replicas to five, and gives the time until that is in force.
/// Then it shrinks to one of the new replicas, which must have every job.
pub(crate) async fn grow_with_backlog(
    bytes: usize,
    settings: &[(&'static str, &'static str)],
) -> Duration {
    let mut pool = Pool::of(5);
    pool.settings.extend(settings);
    let mut pool = pool.begin(3).await;
    let client = |pool: &Pool, machine: usize| {
        Client::new(
            [pool.cluster.replicas[machine].grpc.into()],
            ClientOptions::default().timeout(LIMIT),
        )
    };
    let body = |number: usize| format!("{number:010}").repeat(JOB / 10);
    let (jobs, mut senders) = (bytes.div_ceil(JOB), JoinSet::new());
    for machine in 0..3 {
        let client = client(&pool, machine);
        senders.spawn(async move {
            for number in (machine..jobs).step_by(3) {
                client.send_jobs("backlog", [body(number)]).await.unwrap();
            }
        });
    }
    senders.join_all().await;

    let (all, begun) = ([0, 1, 2, 3, 4], Instant::now());
    pool.start(&[3, 4], &all, true);
    pool.set(&[0, 1, 2], &all).await;
    let took = begun.elapsed();

    // Nothing but "in force" is waited for, before all other disks go.
    pool.set(&all, &[3]).await;
    for machine in [0, 1, 2, 4] {
        pool.destroy(machine).await;
    }
    let (client, mut seen) = (client(&pool, 3), vec![false; jobs]);
    while seen.contains(&false) {
        let items = client
            .receive_jobs(&["backlog"], ftqueue::ReceiveOptions::default())
            .await
            .unwrap()
            .answer
            .jobs;
        assert!(!items.is_empty(), "jobs are lost");
        for item in &items {
            let number: usize = str::from_utf8(&item.body[..10]).unwrap().parse().unwrap();
            assert!(item.body == body(number).as_bytes(), "job {number} is damaged");
            assert!(!std::mem::replace(&mut seen[number], true), "job {number} came twice");
        }
        client.ack(&Vec::from_iter(items.iter().map(|item| item.lease))).await.unwrap();
    }
    took
}
