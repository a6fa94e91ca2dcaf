//! Logs that cannot be written: whoever read them is gone, or stalls.

use std::io::{self, Write as _};
use std::process::Command;

use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};
use tonic_health::pb::health_check_response::ServingStatus;

use crate::cluster::Cluster;
use crate::tool::{call, until_status, wait_for};

/// The command, with a pipe that nobody reads as its standard error.
fn unread(mut command: Command) -> Command {
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);
    command.stderr(writer);
    command
}

/// A replica whose log nobody reads serves and stops like any other.
#[tokio::test]
async fn a_replica_goes_on_without_its_log() {
    let mut cluster = Cluster::start_some(1, &[]);
    let command = unread(cluster.replicas[0].command());
    cluster.replicas[0].run(command);
    cluster.replicas[0].until(ServingStatus::Serving).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    cluster.replicas[0].stop().await;
}

/// The exit code says why one cannot start where the message cannot.
#[tokio::test]
async fn the_exit_code_tells_what_no_log_does() {
    let mut cluster = Cluster::start_some(1, &[]);
    std::fs::write(&cluster.replicas[0].data, "no directory").unwrap();
    let command = unread(cluster.replicas[0].command());
    cluster.replicas[0].run(command);
    assert_eq!(cluster.replicas[0].exit_code().await, Some(3));
}

/// Whoever reads the log stalls, and the pipe to it is full: the replica serves all the same, and stops when it is told to.
#[tokio::test]
async fn whose_log_is_not_read_goes_on() {
    let mut cluster = Cluster::start_some(1, &[]);
    let replica = &mut cluster.replicas[0];
    let (_unread, mut log) = io::pipe().unwrap();
    let blocking = fcntl_getfl(&log).unwrap();
    fcntl_setfl(&log, blocking | OFlags::NONBLOCK).unwrap();
    while log.write(&[b'\n'; 4096]).is_ok() {}
    fcntl_setfl(&log, blocking).unwrap();
    let mut command = replica.command();
    command.stderr(log);
    replica.run(command);
    replica.until(ServingStatus::Serving).await;
    replica.stop().await;
}

/// An operator reads of a start, a loss and a return in a line each, and needs no other to know what happened.
#[tokio::test]
async fn a_start_a_loss_and_a_return_are_told_once() {
    // A busy machine stalls replicas, and these further losses are rightly logged. A needless line is there each time.
    let mut logs = Vec::new();
    while let Err(log) = start_lose_and_return().await {
        logs.push(log);
        assert!(logs.len() < 10, "{logs:#?}");
    }
}

/// Fails with the log if that has other lines than the expected ones.
async fn start_lose_and_return() -> Result<(), Vec<String>> {
    let mut cluster = Cluster::start(3).await;
    let told = |cluster: &Cluster| {
        let log = cluster.replicas[0].log();
        let lines = log.lines().filter(|line| line.contains(" INFO "));
        // A hint that depends on this machine; and where that is busy, the third replica may seem lost.
        let others = ["net.core.rmem_max", " peer=r1 "];
        let lines = lines.filter(|line| !others.iter().any(|other| line.contains(other)));
        lines.map(|line| line.split_once(" INFO ").unwrap().1.to_owned()).collect::<Vec<_>>()
    };
    let until = |cluster: &Cluster, start: usize, words: &str| {
        wait_for(words, || {
            let told = told(cluster);
            if told[start..].iter().any(|line| line.starts_with(words)) {
                Ok(())
            } else {
                Err(told)
            }
        });
    };
    until_status(&cluster, "a view of all", |all| {
        all[0]["view"]["members"].as_array().is_some_and(|members| members.len() == 3)
    });
    let start = told(&cluster).len();
    cluster.replicas[2].kill().await;
    until(&cluster, start, "replica removed from the view peer=r2 ");
    cluster.replicas[2].start();
    until(&cluster, start, "replica added to the view peer=r2 ");
    let told = told(&cluster);
    let expected = ["replica starting ", "first start of the cluster", "serving calls "];
    let begins = expected.iter().zip(&told).all(|(words, line)| line.starts_with(words));
    // The third one may come a moment after the service began.
    if begins && start <= expected.len() + 1 && told.len() == start + 2 {
        Ok(())
    } else {
        Err(told)
    }
}

#[tokio::test]
async fn every_line_can_be_json() {
    let mut cluster = Cluster::start_with(1, &[("FTQUEUE_LOG_FORMAT", "json")]).await;
    let replica = &mut cluster.replicas[0];
    replica.stop().await;
    replica.start_with(&[("FTQUEUE_LOG_FORMAT", "json"), ("FTQUEUE_CLUSTER_NAME", "other")]);
    assert_eq!(replica.exit_code().await, Some(3));
    let parse = |line: &str| serde_json::from_str(line).expect(line);
    let lines: Vec<serde_json::Value> = replica.log().lines().map(parse).collect();
    assert!(lines.iter().all(|it| it["timestamp"].is_string() && it["message"].is_string()));
    assert!(lines.iter().any(|it| it["message"] == "replica starting" && it["replica"] == "r0"));
    assert_eq!(lines.last().unwrap()["level"], "ERROR");
}
