//! Processes that stand still (SIGSTOP), and go on as if nothing had been: for longer than the others wait for them, or
//! again and again for less.

use std::time::Duration;

use ftqueue::testing::proto::StatusRequest;
use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;
use rustix::process::Signal;
use tokio::time::{sleep, timeout};

use super::rounds::{others, rounds};
use crate::cluster::{Cluster, LIMIT};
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

/// Nobody is silent, and all wait for the one that stands still most of the time: until it takes no turns. It stays a member.
#[tokio::test]
async fn one_stutters() {
    let cluster = Cluster::start(SIZE).await;
    let mut load = Load::start(&cluster).await;
    let stutters = async {
        loop {
            cluster.replicas[1].signal(Signal::STOP);
            sleep(Duration::from_millis(200)).await;
            cluster.replicas[1].signal(Signal::CONT);
            sleep(Duration::from_millis(40)).await;
        }
    };
    let is_passive = async {
        let mut admin = FtQueueAdminClient::new(cluster.replicas[0].channel().await);
        loop {
            let status = admin.status(StatusRequest {}).await.expect("a status").into_inner();
            if status.view.is_some_and(|view| view.passive == [1]) {
                break;
            }
            sleep(Duration::from_millis(100)).await;
        }
        load.goes_on(&cluster.all()).await;
    };
    tokio::select! {
        () = stutters => unreachable!("it goes on for ever"),
        waited = timeout(2 * LIMIT, is_passive) => waited.expect("r1 becomes passive"),
    }
    cluster.replicas[1].signal(Signal::CONT);
    cluster.replicas[0].until_logged("replica is slow");
    load.goes_on(&cluster.all()).await;
    load.end(&cluster).await;
}
