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
    match (status.signal(), status.code()) {
        (Some(signal), _) if signal == Signal::KILL.as_raw() => format!("replica {id} was killed"),
        // A replica that is stopped during its start has no handler for the signal yet.
        (Some(signal), _) if signal == Signal::TERM.as_raw() => format!("replica {id} was stopped"),
        (_, Some(0)) => format!("replica {id} was stopped"),
        _ => format!("replica {id} failed ({status})"),
    }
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
    let client =
        Client::new(left, ClientOptions::default().timeout(timeout).credentials(credentials));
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
