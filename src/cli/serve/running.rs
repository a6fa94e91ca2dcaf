//! Starting the tasks of a replica, and ending them in order.

use std::io::{self, Write as _};
use std::time::Duration;

use bytesize::ByteSize;
use tokio::sync::watch;
use tokio::task::{JoinError, JoinHandle};
use tracing::{debug, info, warn};

use super::failure::{Failure, no_signals};
use super::sockets::{Socket, Sockets, listen};
use super::{first_start, logs};
use crate::cli::memory::{Memory, trim};
use crate::cli::stop::signals::Signals;
use crate::cli::stop::stdin;
use crate::core::messages::wire::ClusterKey;
use crate::net::tasks::erased;
use crate::server::api::{self, Security};
use crate::server::metrics;
use crate::server::monitor::Monitor;
use crate::server::runtime::{
    self, Backups, DRAIN_TIME, Durability, Handle, NotStarted, Readiness, Start,
};

/// How long connections may take to close once all calls are answered.
const CLOSE_TIME: Duration = Duration::from_secs(1);
/// The exit code of a process that panicked, as Rust has it.
const PANICKED: i32 = 101;

/// Runs the replica and its API until a signal arrives. Then ends the calls first, and the connections after them.
pub(super) async fn run_until_told(
    start: Start,
    sockets: Sockets,
    backups: Backups,
    mut security: Security,
    key: watch::Receiver<ClusterKey>,
    memory: Memory,
    stop_with_stdin: bool,
) -> Result<(), Failure> {
    let mut signals = Signals::new().map_err(no_signals)?;
    let http = sockets.http.as_ref().map(|(socket, _)| socket);
    let sqs = sockets.sqs.as_ref().map(|(socket, _)| socket);
    info!(
        replica = %start.config.id, version = %env!("FTQUEUE_VERSION"), incarnation = %start.incarnation,
        grpc = %sockets.grpc.local(), metrics = sockets.metrics.as_ref().map(|metrics| display(metrics.local())),
        http = http.map(|http| display(http.local())), sqs = sqs.map(|sqs| display(sqs.local())),
        data = %start.directory.display(), memory = ByteSize(memory.bytes).to_string(), memory_from = memory.source,
        api_threads = sockets.api_threads,
        "replica starting"
    );
    let (stop, stopping) = watch::channel(false);
    let (durability, directory) = (start.durability, start.directory.clone());
    let replication = tokio::runtime::Handle::current();
    let test_start = start.config.test_start;
    let settings = api::Settings { durability, memory: memory.bytes, replication, test_start };
    let started = tokio::select! {
        started = runtime::start(start, stopping.clone()) => started,
        signal = signals.next() => {
            info!(signal, "stopped before the log was read");
            logs::end();
            // Exit at once, while the directory is still locked. The log is still being read and cleaned up, which is safe
            // to interrupt anywhere.
            std::process::exit(0);
        }
    };
    let (handle, event_loop) = match started {
        Ok(started) => started,
        Err(NotStarted::Other(why)) => return Err(Failure::Start(why)),
        Err(NotStarted::Storage(error)) => return Err(error.into()),
    };
    security.ports_exposed = sockets.all().any(Socket::is_exposed);
    security.exposures().for_each(|warning| warn!("{warning}"));
    tokio::spawn(erased(handle.clone().follow(key)));
    tokio::spawn(erased(first_start::watch(directory, handle.clone())));
    let callers = sockets.runtime;
    callers.spawn(erased(trim::follow_queues(handle.clone())));
    if test_start.is_some() {
        tokio::spawn(erased(print_once_ready(sockets.grpc.local(), handle.clone())));
    }
    let listen = |socket| listen(socket, &callers);
    let http = sockets
        .http
        .map(|(it, hosts)| listen(it).map(|listener| api::HttpPort { listener, hosts }));
    let sqs = sockets
        .sqs
        .map(|(it, settings)| listen(it).map(|listener| api::SqsPort { listener, settings }));
    let ports = api::Ports {
        grpc: listen(sockets.grpc)?,
        has_connect: sockets.has_connect,
        http: http.transpose()?,
        sqs: sqs.transpose()?,
    };
    let metrics = sockets.metrics.map(listen).transpose()?;
    let mut ring = tokio::spawn(event_loop.run());
    let calls = api::CallStats::new();
    let monitor =
        Monitor::new(handle.clone(), calls.slowest.clone(), sockets.cluster, sockets.history_step);
    callers.spawn(erased(monitor.clone().run()));
    let (last_backup, shares) = (api::LastBackup::default(), api::Shares::of_replica(memory.bytes));
    let observers = api::Observers { calls, monitor, last_backup, shares };
    if let Some(listener) = metrics {
        callers.spawn(erased(metrics::serve(
            listener,
            handle.clone(),
            observers.clone(),
            durability,
            security.clone(),
        )));
    }
    let audit = security.gate.audit.clone();
    let api =
        api::serve(ports, observers, handle, backups, settings, security, told_to_stop(stopping));
    let mut api = callers.spawn(api);

    tokio::select! {
        signal = signals.next() => info!(signal, "stopping"),
        () = stdin_ended(stop_with_stdin) => info!("stopping: standard input has ended"),
        ended = &mut ring => return match joined(ended) {
            Ok(()) => Err(Failure::Running("the event loop ended".to_owned())),
            Err(failure) => Err(failure.into()),
        },
        ended = &mut api => return Err(ended_early("the gRPC server", ended)),
    }
    stop.send_replace(true);
    tokio::select! {
        ended = end(ring, api, durability) => {
            audit.flush();
            ended
        }
        signal = signals.next() => {
            match durability {
                Durability::Fsync => warn!(signal, "stopped at once by a second signal"),
                Durability::Async => warn!(
                    signal,
                    "stopped at once by a second signal, perhaps before all writes were on disk (--durability async): the \
                     next start may have to recover from the other replicas"
                ),
            }
            logs::end();
            std::process::exit(128 + signal);
        }
    }
}

/// Tells a test where its server is.
async fn print_once_ready(address: String, replica: Handle) {
    if replica.readiness().wait_for(|it| *it == Readiness::Ready).await.is_ok() {
        // A test that is gone has also closed the standard input.
        drop(writeln!(io::stdout(), "{address}"));
    }
}

/// Waits for the event loop, and then briefly for the connections. The loop bounds its own shutdown, except for disk I/O.
async fn end<A>(
    mut ring: JoinHandle<Result<(), runtime::Failure>>,
    api: JoinHandle<A>,
    durability: Durability,
) -> Result<(), Failure> {
    // The event loop has its own time limit. This one is the fallback if the loop fails to keep it.
    match (tokio::time::timeout(DRAIN_TIME + CLOSE_TIME, &mut ring).await, durability) {
        (Ok(ended), _) => joined(ended)?,
        (Err(_), Durability::Fsync) => {
            return Err(Failure::Running("the replica did not stop".to_owned()));
        }
        (Err(_), Durability::Async) => {
            warn!(
                "waiting until all writes are on disk (--durability async): stop it now, by a second signal, and its next \
                 start has to recover from the other replicas"
            );
            joined(ring.await)?;
        }
    }
    if tokio::time::timeout(CLOSE_TIME, api).await.is_err() {
        debug!("connections cut off");
    }
    Ok(())
}

fn ended_early<E: std::fmt::Display>(
    what: &str,
    ended: Result<Result<(), E>, JoinError>,
) -> Failure {
    match joined(ended) {
        Ok(()) => Failure::Running(format!("{what} ended")),
        Err(error) => Failure::Running(format!("{what} failed: {error}")),
    }
}

/// A task's result. A panic in a task means a broken invariant, and ends the process at once. Unwinding from here would wait
/// for everything that still runs, such as a hung name lookup, and a supervisor would consider the process healthy
/// meanwhile.
fn joined<T>(ended: Result<T, JoinError>) -> T {
    ended.unwrap_or_else(|_| {
        logs::end();
        std::process::exit(PANICKED);
    })
}

/// Completes at the end of standard input; never, unless it is `watched`.
async fn stdin_ended(watched: bool) {
    if watched {
        // An error means that no more input comes, so it counts as the end.
        stdin::ended().await.unwrap_or_default();
    } else {
        std::future::pending().await
    }
}

async fn told_to_stop(mut stopping: watch::Receiver<bool>) {
    // An error means that the sender is gone, which also counts as a stop.
    stopping.wait_for(|stop| *stop).await.map(|_| ()).unwrap_or_default();
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Shuts down with an event loop that waits this long for its disk, and with connections that are already closed.
    async fn end_with_disk_that_takes(time: Duration, durability: Durability) -> bool {
        let ring = tokio::spawn(async move {
            tokio::time::sleep(time).await;
            Ok(())
        });
        end(ring, tokio::spawn(async {}), durability).await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn a_disk_that_acks_ran_ahead_of_is_waited_for() {
        let (soon, late) = (Duration::from_secs(4), Duration::from_secs(600));
        assert!(end_with_disk_that_takes(soon, Durability::Fsync).await);
        assert!(!end_with_disk_that_takes(late, Durability::Fsync).await);
        assert!(end_with_disk_that_takes(late, Durability::Async).await);
    }
}
