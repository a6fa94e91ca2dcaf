//! What happens to the replicas, in a line each, and what callers notice of it.

use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::Signal;
use tokio::time::Instant;

use crate::cli::health::serving;
use crate::client::{Client, ClientOptions, Credentials, Endpoint};

/// How often a replica that was started is asked whether it serves, and how long it may take to answer.
pub(super) const HEALTH_INTERVAL: Duration = Duration::from_millis(50);
pub(super) const HEALTH_TIMEOUT: Duration = Duration::from_millis(1_000);

/// Any label: asking for its queue changes nothing.
const LABEL: i64 = 0;

/// How a replica ended.
pub(super) fn how(id: u8, status: ExitStatus) -> String {
    if !was_ended(status) {
        format!("replica {id} failed ({status})")
    } else if status.signal() == Some(Signal::KILL.as_raw()) {
        format!("replica {id} was killed")
    } else {
        format!("replica {id} was stopped")
    }
}

/// Whether this status means that somebody stopped or killed the replica. Then there is no fault to investigate.
pub(super) fn was_ended(status: ExitStatus) -> bool {
    let is = |signal: Signal| status.signal() == Some(signal.as_raw());
    // A replica that is stopped during its start has no handler for SIGTERM yet.
    status.success() || is(Signal::KILL) || is(Signal::TERM)
}

/// Calls the replicas that are left, and says how long that call waited, or that calls still wait after `timeout`.
pub(super) async fn after_loss(
    what: String,
    left: Vec<Endpoint>,
    credentials: Credentials,
    replicas: usize,
    timeout: Duration,
) -> String {
    let count = left.len();
    if count <= replicas / 2 {
        return format!("{what}; calls wait until a majority is back");
    }
    let client = Client::new(
        left,
        ClientOptions::default().without_release_check().timeout(timeout).credentials(credentials),
    );
    let called = Instant::now();
    let outcome = client.id(LABEL).await;
    let waited = called.elapsed().as_millis();
    match outcome {
        Ok(_) => {
            format!("{what}; {count} of {replicas} go on, and a call made then took {waited} ms")
        }
        Err(error) if !error.is_temporary() => format!("{what}; {count} of {replicas} go on"),
        Err(_) => format!("{what}; a call made then still waits after {waited} ms"),
    }
}

/// Waits until a replica that was started again serves.
pub(super) async fn return_of(id: u8, pid: u32, endpoint: Endpoint, lost: Instant) -> String {
    while serving(&endpoint, HEALTH_TIMEOUT).await.is_err() {
        tokio::time::sleep(HEALTH_INTERVAL).await;
    }
    let away = lost.elapsed().as_secs_f64();
    format!("replica {id} is back after {away:.1} s, as process {pid}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_replica_that_nobody_ended_has_failed() {
        let exited = |code: i32| ExitStatus::from_raw(code << 8);
        let died = |signal: Signal| ExitStatus::from_raw(signal.as_raw());
        for (status, said) in [
            (exited(0), "replica 2 was stopped"),
            (died(Signal::TERM), "replica 2 was stopped"),
            (died(Signal::KILL), "replica 2 was killed"),
            (died(Signal::ABORT), "replica 2 failed (signal: 6 (SIGABRT))"),
            (exited(1), "replica 2 failed (exit status: 1)"),
        ] {
            assert_eq!(how(2, status), said);
        }
    }
}
