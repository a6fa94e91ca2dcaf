//! Processes that stand still (SIGSTOP), and go on as if nothing had been: for longer than the others wait for them, or
//! again and again for less.

use std::time::Duration;

use rustix::process::Signal;
use tokio::time::sleep;

use super::rounds::{others, rounds};
use crate::cluster::Cluster;
use crate::load::{Load, now};

const SIZE: usize = 3;

/// Each is left out by the others, says nothing that is no longer so when it goes on, and is taken in again.
#[tokio::test]
async fn one_after_the_other_is_paused() {
    let cluster = Cluster::start(SIZE).await;
    let mut load = Load::start(&cluster).await;
    for _ in 0..rounds() {
        for id in cluster.all() {
            cluster.replicas[id].signal(Signal::STOP);
            // Each member takes its turn, so that they go on says that it is no member any more.
            load.goes_on(&others(SIZE, id)).await;
            cluster.replicas[id].signal(Signal::CONT);
            load.goes_on(&cluster.all()).await;
        }
    }
    load.end(&cluster).await;
}

/// Two of three stand still, so the third gives up; then they go on, each with what it held then.
#[tokio::test]
async fn a_majority_is_paused() {
    let cluster = Cluster::start(SIZE).await;
    let mut load = Load::start(&cluster).await;
    for left in cluster.all().into_iter().cycle().take(rounds()) {
        for id in others(SIZE, left) {
            cluster.replicas[id].signal(Signal::STOP);
        }
        let alone = now();
        load.wait_for(&format!("r{left} refuses calls"), alone, |calls| {
            let mut new = calls.iter().filter(|call| call.replica == left && call.invoked > alone);
            new.any(|call| call.lacked_majority())
        })
        .await;
        for id in others(SIZE, left) {
            cluster.replicas[id].signal(Signal::CONT);
        }
        load.goes_on(&cluster.all()).await;
    }
    load.end(&cluster).await;
}

/// Nobody is silent, and all wait for the one that stands still most of the time: until it is left out. Once it is steady it is
/// taken in again.
#[tokio::test]
async fn one_stutters() {
    let cluster = Cluster::start(SIZE).await;
    let mut load = Load::start(&cluster).await;
    let since = now();
    let stutters = async {
        loop {
            cluster.replicas[1].signal(Signal::STOP);
            sleep(Duration::from_millis(200)).await;
            cluster.replicas[1].signal(Signal::CONT);
            sleep(Duration::from_millis(40)).await;
        }
    };
    let is_out = load.wait_for("r1 is left out", since, |calls| {
        calls.iter().any(|call| call.replica == 1 && call.invoked > since && call.lacked_majority())
    });
    tokio::select! {
        () = stutters => unreachable!("it goes on for ever"),
        () = is_out => {}
    }
    cluster.replicas[1].signal(Signal::CONT);
    load.goes_on(&cluster.all()).await;
    load.end(&cluster).await;
}
