//! How long callers wait when a replica is lost.
//!
//! Three replicas as processes of this machine, with default settings, and clients at each, a call at a time. An event
//! comes to each replica in turn: `kill` (SIGKILL), `silence` (SIGSTOP), `cut` (nothing passes between it and the
//! others, by the relay of the tests), `stop` (SIGTERM). What is told is the longest stretch in which a replica that
//! survives gave no good answer, the worst of the survivors in each round; and how long the other took to be a member
//! again. `calm` is none of these: the most that callers wait under full load, and whether the view changes.

use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::recovery::serves;
use crate::support::behind;
use crate::support::cluster::Cluster;
use crate::support::figures::{Figures, ms};
use crate::support::probe::Probe;
use crate::support::relay::{Faults, Relay};

const SIZE: usize = 3;
/// How many clients each replica has.
const CLIENTS: usize = 4;
/// How many each has in `calm`.
const MANY_CLIENTS: usize = 85;
/// How long the load runs before an event, and after the others have gone on.
const STEADY: Duration = Duration::from_millis(700);

/// Cuts a replica off.
fn cut(relay: &Relay, id: usize) {
    for other in (0..SIZE).filter(|other| *other != id) {
        relay.cut(id, other, true);
        relay.cut(other, id, true);
    }
}

pub(crate) async fn measure(event: &str, rounds: usize) {
    let (mut cluster, relay) = if event == "cut" {
        let (cluster, relay) = behind::start(SIZE, Faults::default()).await;
        (cluster, Some(relay))
    } else {
        (Cluster::start(SIZE).await, None)
    };
    let load = Probe::at(&cluster, CLIENTS).await;
    let (mut gaps, mut returns) = (Figures::default(), Figures::default());
    for round in 0..rounds {
        let id = round % SIZE;
        tokio::time::sleep(STEADY).await;
        let from = Instant::now();
        match event {
            "kill" => cluster.replicas[id].kill().await,
            "silence" => cluster.replicas[id].signal(Signal::STOP),
            "stop" => cluster.replicas[id].stop().await,
            "cut" => cut(relay.as_ref().expect("a relay"), id),
            other => panic!("no event: {other}"),
        }
        tokio::time::sleep(Duration::from_millis(2_000)).await;
        let survivors = (0..SIZE).filter(|other| *other != id);
        let gap = survivors.map(|other| load.longest_pause(other, from)).fold(0.0, f64::max);
        if std::env::var_os("FTQ_VERBOSE").is_some() {
            println!("{event} of r{id}: {gap:.0} ms, {:?}", std::time::SystemTime::now());
        }
        gaps.add(gap);
        match event {
            "kill" | "stop" => cluster.replicas[id].start(),
            "silence" => cluster.replicas[id].signal(Signal::CONT),
            _ => relay.as_ref().expect("a relay").heal(),
        }
        returns.add(ms(serves(&cluster, id).await));
    }
    if std::env::var_os("FTQ_VERBOSE").is_some() {
        cluster.replicas.iter().for_each(|replica| println!("{}", replica.log()));
    }
    println!("{event}: no answer at a survivor for {gaps} ms");
    println!("{event}: a member again after {returns} ms");
}

/// Full load and nothing else.
pub(crate) async fn calm(seconds: u64) {
    let cluster = Cluster::start(SIZE).await;
    let proposals = |cluster: &Cluster| -> usize {
        let logs = cluster.replicas.iter().map(|replica| replica.log());
        logs.map(|log| log.matches("proposing a view").count()).sum()
    };
    let load = Probe::at(&cluster, MANY_CLIENTS).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let (from, before) = (Instant::now(), proposals(&cluster));
    tokio::time::sleep(Duration::from_secs(seconds)).await;
    let gaps = Figures((0..SIZE).map(|id| load.longest_pause(id, from)).collect());
    let views = proposals(&cluster) - before;
    let answers = load.answers();
    println!("calm: {answers} answers in {seconds} s; no answer at a replica for {gaps} ms");
    println!("calm: {views} views proposed");
}
