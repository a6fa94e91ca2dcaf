//! `ftqueue serve`: one replica.

mod advertise;
mod http;
pub(super) mod logs;
pub(super) mod members;
pub(super) mod secret;
mod security;

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytesize::ByteSize;
use clap::Args;
use tokio::net::{TcpListener, TcpSocket};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio::task::{JoinError, JoinHandle};
use tracing::{debug, info, warn};

use self::http::HttpArguments;
use self::members::Members;
use self::security::{Keys, SecurityArguments};
use super::exit::Exit;
use super::memory::{self, Memory, SystemLimits};
use super::stop::signals::Signals;
use super::stop::stdin;
use crate::api::{self, Security};
use crate::config::Config;
use crate::metrics;
use crate::monitor::Monitor;
use crate::replica::Fate;
use crate::runtime;
use crate::runtime::{Address, Backups, DRAIN_TIME, Durability, NotStarted, Start};
use crate::storage::{self, DataDirectory, Owner, SEGMENT_LENGTH};
use crate::types::{Incarnation, ReplicaId};
use crate::watched::{Watcher, Watching};
use crate::wire::{ClusterId, ClusterKey, MAX_DATAGRAM, MIN_MAX_DATAGRAM};

/// How long connections may take to close once all calls are answered.
const CLOSE_TIME: Duration = Duration::from_secs(1);
/// The longest name of a cluster, in bytes.
const MAX_NAME: usize = 64;

const LONG_ABOUT: &str = "\
Runs one replica of a cluster. It serves gRPC to clients, and talks to the other replicas by UDP.

Start every replica of a cluster with the same --cluster list, --cluster-name and key, in any order. The first start of a \
cluster needs all replicas; later, a majority is enough. The health service says SERVING once the replica can answer calls.

To add a replica to a running cluster, start it with the new list and --join, and run `ftqueue replicas set`. After such a \
change the replicas remember their list, and --cluster only says where to look for the others.

SIGTERM or Ctrl-C stops it. It first answers the calls that it has, for up to 5 seconds. With --durability async it then waits \
until everything is on its disk, however long that takes: if it is killed before that, its disk counts as lost. A second signal \
stops it at once.";

const AFTER_HELP: &str = "\
Examples:
  One replica, to try things out:
    ftqueue serve --id 0 --cluster 0=127.0.0.1:7101 \\
      --listen 127.0.0.1:7001 --data data/r0
  The second of three, each on its own machine:
    ftqueue serve --id 1 --cluster 0=q0:7101,1=q1:7101,2=q2:7101 \\
      --listen 0.0.0.0:7001 --data /var/lib/ftqueue

The cluster's key:
  It encrypts the traffic between the replicas: 32 bytes as 64 hexadecimal digits,
  in the file that --cluster-key-file names or in the environment variable
  FTQUEUE_CLUSTER_KEY. Make one with: openssl rand -hex 32
  Without one a well-known key is used: datagrams are then checked for damage,
  but anyone can forge them. While the key is replaced, the file has two lines.

TLS and callers:
  `ftqueue certs DIR` writes all files that a secured cluster needs: see
  docs/security.md.

Exit codes (docs/deploy.md says what to do):
  0        stopped by SIGTERM or Ctrl-C
  1        failed while running; or another process was started with this id, or
           the clock or disk was set back; or the log has calls that this version
           does not know
  2        invalid arguments, certificates, callers or key
  3        cannot start: an address is in use, or the data directory is locked, or
           belongs to another replica, cluster or version
  4        a write or sync of the disk failed, or the disk is full at a start
  6        the files are damaged, and there is no other replica to recover from
  7        removed from the cluster's list, or its id has another address there
  101      a bug: the message is in the log
  128 + n  stopped at once by a second signal n";

/// Run one replica
#[derive(Args, Debug)]
#[command(long_about = LONG_ABOUT, after_help = AFTER_HELP)]
pub(crate) struct ServeArguments {
    /// This replica's id: its number in the --cluster list
    #[arg(long, env = "FTQUEUE_ID")]
    id: u8,

    /// The UDP addresses of all replicas, including this one. Their number must be odd
    #[arg(long, env = "FTQUEUE_CLUSTER", value_name = "0=HOST:PORT,1=HOST:PORT,…")]
    cluster: Members,

    /// Wait to be added to a running cluster by `ftqueue replicas set`, and never start a new one
    ///
    /// It matters only while the data directory is empty, so it can stay. A --cluster list whose ids have gaps implies it.
    #[arg(long, env = "FTQUEUE_JOIN")]
    join: bool,

    /// The address at which clients call this replica (gRPC)
    #[arg(long, env = "FTQUEUE_LISTEN", value_name = "HOST:PORT")]
    listen: Address,

    #[command(flatten)]
    http: HttpArguments,

    /// The gRPC address that clients learn when the list of replicas changes [default: --listen]
    ///
    /// If --listen is all addresses of this machine, the default is this replica's host in --cluster, with the port of --listen.
    #[arg(long, env = "FTQUEUE_ADVERTISE", value_name = "HOST:PORT", value_parser = advertise::parse)]
    advertise: Option<Address>,

    /// Serve metrics for Prometheus at this address, at /metrics (HTTPS with --tls-cert); off by default
    #[arg(long, env = "FTQUEUE_METRICS", value_name = "HOST:PORT")]
    metrics: Option<Address>,

    /// The replica's data directory; created if it is missing
    #[arg(long, env = "FTQUEUE_DATA", value_name = "DIR")]
    data: PathBuf,

    /// The memory that this replica may use, such as 512MiB or 2GB; at least 64MiB [default: what the system allows]
    ///
    /// The replica refuses pushes before it needs more. The default is the smallest of: the cgroup's limit, `ulimit -d`,
    /// `ulimit -v`, and half of the machine's memory. Set it if several replicas share a machine. docs/limits.md says how
    /// much a backlog needs.
    #[arg(long, env = "FTQUEUE_MEMORY", value_name = "SIZE", value_parser = memory::size)]
    memory: Option<u64>,

    /// The UDP address at which this replica listens for the others, if it differs from its address in --cluster
    ///
    /// By default, the replica listens on its address in --cluster if that is an IP address of this machine or localhost. If
    /// it is another name, the replica listens on all addresses of this machine.
    #[arg(long, env = "FTQUEUE_RING_LISTEN", value_name = "HOST:PORT")]
    ring_listen: Option<Address>,

    /// The largest datagram between replicas, in bytes. Use the same for all, and no more than the network can carry
    #[arg(long, env = "FTQUEUE_MAX_DATAGRAM", value_name = "BYTES", default_value_t = 1_400)]
    #[arg(value_parser = datagram_size)]
    max_datagram: usize,

    /// The receive buffer for datagrams to ask the system for, in bytes. A larger one carries more over a distance
    #[arg(long, env = "FTQUEUE_RECEIVE_BUFFER", value_name = "BYTES", default_value_t = runtime::KERNEL_BUFFER as u32)]
    #[arg(value_parser = clap::value_parser!(u32).range(65_536..=1 << 30))]
    receive_buffer: u32,

    /// When a write counts as durable, so that a call can be answered
    #[arg(long, env = "FTQUEUE_DURABILITY", value_enum, ignore_case = true, default_value_t = Durability::Fsync)]
    durability: Durability,

    /// The size of a log segment, in bytes. A snapshot replaces the segments once there are four, and they are together as
    /// large as the last snapshot
    #[arg(long, env = "FTQUEUE_SEGMENT_LENGTH", value_name = "BYTES", default_value_t = SEGMENT_LENGTH)]
    #[arg(hide_short_help = true, value_parser = clap::value_parser!(u64).range(65_536..=1 << 30))]
    segment_length: u64,

    /// The cluster's name. Replicas of clusters with different names ignore each other
    #[arg(long, env = "FTQUEUE_CLUSTER_NAME", value_name = "NAME", default_value = "ftqueue")]
    #[arg(value_parser = cluster_name)]
    cluster_name: String,

    /// What is logged, to standard error: off, error, warn, info, debug, trace, or by module: info,ftqueue=debug
    #[arg(long, env = "FTQUEUE_LOG", value_name = "FILTER", default_value = "info")]
    #[arg(value_parser = logs::filter)]
    log: String,

    /// How each line of the log is written
    #[arg(long, env = "FTQUEUE_LOG_FORMAT", value_enum, ignore_case = true, default_value_t)]
    log_format: logs::Format,

    /// Stop when standard input ends: whoever started this replica is gone
    #[arg(long, hide = true)]
    stop_with_stdin: bool,

    #[command(flatten)]
    security: SecurityArguments,
}

/// Why the replica did not run, or did not end well.
#[derive(Debug)]
enum Failure {
    Running(String),
    Usage(String),
    Start(String),
    Storage(String),
    Damaged(String),
    Outlived(Incarnation),
    Removed(String),
}

/// Runs a replica until it is told to stop. The log begins with the warnings, unless it was another `ftqueue` that started
/// the replica, and gave them itself.
pub(crate) fn run(arguments: ServeArguments, warnings: &[String]) -> Exit {
    let warnings = if arguments.stop_with_stdin { &[] } else { warnings };
    let log_format = arguments.log_format;
    let ended = serve(arguments, warnings);
    logs::end();
    match ended {
        Ok(()) => Exit::Ok,
        Err(failure) => {
            let (exit, message) = match failure {
                Failure::Running(message) => (Exit::Refused, message),
                Failure::Usage(message) => (Exit::Usage, message),
                Failure::Start(message) => (Exit::Unreachable, message),
                Failure::Storage(message) => (Exit::Storage, message),
                Failure::Damaged(message) => (Exit::Damaged, message),
                Failure::Removed(message) => (Exit::Removed, message),
                Failure::Outlived(life) => {
                    let outlived = runtime::Failure::Outlived(life);
                    (
                        Exit::Refused,
                        format!(
                            "{outlived}. Make sure that no other process has this id, then start it again: with an empty directory if its disk was set back"
                        ),
                    )
                }
            };
            logs::say_last(log_format.error(&message));
            exit
        }
    }
}

/// The exit code of a process that panicked, as Rust has it.
const PANICKED: i32 = 101;
/// How many connections may wait to be accepted.
const BACKLOG: u32 = 1_024;

fn serve(arguments: ServeArguments, warnings: &[String]) -> Result<(), Failure> {
    let mut config = Config::with_list(ReplicaId(arguments.id), arguments.cluster.texts())
        .map_err(Failure::Usage)?;
    config.joins |= arguments.join;
    let Members(addresses) = arguments.cluster;
    config.max_datagram = arguments.max_datagram;
    let limits = SystemLimits::read();
    let memory = limits.choose(arguments.memory);
    memory::arenas::share_one_arena(memory.bytes);
    logs::begin(&arguments.log, arguments.log_format).map_err(Failure::Start)?;
    warnings.iter().for_each(|warning| warn!("{warning}"));
    limits.warning(&memory).iter().for_each(|warning| warn!("{warning}"));
    config.set_memory(memory.bytes);
    let cluster = ClusterId::from_name(&arguments.cluster_name);
    let (security, key) = secure(&arguments.security, cluster)?;

    let tokio = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::Start(format!("no runtime: {error}")))?;
    let result = tokio.block_on(async {
        let hangups = signal(SignalKind::hangup()).map_err(no_signals)?;
        tokio::spawn(read_at_hangups(hangups, security.files.clone()));
        let sockets = Sockets {
            cluster: arguments.cluster_name.clone(),
            history_step: arguments.http.history_step,
            grpc: bind("gRPC", &arguments.listen).await?,
            http: match &arguments.http.http {
                Some(address) => Some((bind("HTTP", address).await?, arguments.http.hosts())),
                None => None,
            },
            metrics: match &arguments.metrics {
                Some(address) => Some(bind("metrics", address).await?),
                None => None,
            },
        };
        let listed = addresses.iter().find(|(id, _)| *id == config.id).map(|(_, listed)| listed);
        let by_default = || {
            advertise::by_default(&arguments.listen, sockets.grpc.bound.local_addr().ok()?, listed?)
        };
        config.endpoint = arguments.advertise.or_else(by_default).map(|at| at.to_string());
        let directory = Arc::new(DataDirectory::open(&arguments.data)?);
        let owner = Owner { cluster: arguments.cluster_name, replica: config.id };
        let (last, distrusted) = match directory.last_life(&owner) {
            Ok(last) => (last, None),
            // There are others to ask what it held.
            Err(damage @ storage::Error::Damaged { .. }) if config.replicas > 1 || config.joins => {
                let told = directory.owner_and_last_life();
                (told.map_or(Incarnation(0), |(_, last)| last), Some(damage))
            }
            Err(error) => return Err(error.into()),
        };
        if distrusted.is_some() {
            // Before the directory looks as if all were well.
            storage::distrust(&mut directory.folder()).map_err(|source| {
                let path = directory.path().to_owned();
                storage::Error::Failed { doing: "marking what is in", path, source }
            })?;
        }
        let incarnation = directory.begin_life(&owner, last, unix_milliseconds())?;
        let (held, of) = (Arc::clone(&directory), owner.clone());
        let start = Start {
            config,
            incarnation,
            next_incarnation: Box::new(move |last| held.begin_life(&of, last, unix_milliseconds())),
            directory: directory.path().to_owned(),
            distrusted,
            owner: owner.hash(),
            durability: arguments.durability,
            segment_length: arguments.segment_length,
            key: key.borrow().clone(),
            addresses,
            listen: arguments.ring_listen,
            receive_buffer: arguments.receive_buffer as usize,
            seed: seed()?,
        };
        let backups = Backups::new(&arguments.data, owner.cluster.clone(), owner.replica);
        let stop_with_stdin = arguments.stop_with_stdin;
        let ended =
            run_until_told(start, sockets, backups, security, key, memory, stop_with_stdin).await;
        // The next start is after that one. But a later tenure is another machine's, or must begin with a lost disk.
        if let Err(Failure::Outlived(life)) = &ended
            && life.tenure() == directory.owner_and_last_life()?.1.tenure()
        {
            directory.begin_life(&owner, *life, unix_milliseconds())?;
        }
        ended
    });
    // A look-up of a name may still hang; nobody waits for it.
    tokio.shutdown_background();
    result
}

/// Reads certificates, callers and the cluster key, and begins to watch their files.
fn secure(
    arguments: &SecurityArguments,
    cluster: ClusterId,
) -> Result<(Security, watch::Receiver<ClusterKey>), Failure> {
    let mut files = Watcher::default();
    let Keys { key, fingerprints } = arguments.keys(cluster, &mut files).map_err(Failure::Usage)?;
    let gate = arguments.gate(&mut files).map_err(Failure::Usage)?.into();
    if fingerprints.is_none() {
        warn!("{}", Security::NO_KEY);
    }
    let files = files.start().map_err(|error| Failure::Start(format!("no thread: {error}")))?;
    Ok((Security { gate, files, keys: fingerprints, ..Security::default() }, key))
}

fn no_signals(error: io::Error) -> Failure {
    Failure::Start(format!("no signals: {error}"))
}

/// SIGHUP tells a server to read its files again. It also comes when a terminal is closed, and must not end a replica.
async fn read_at_hangups(mut hangups: Signal, files: Option<Watching>) {
    while hangups.recv().await.is_some() {
        if let Some(files) = &files {
            info!("SIGHUP received: reading the files again");
            files.read_now();
        } else {
            info!("SIGHUP received: there are no files to read again");
        }
    }
}

/// Where the process is called. Until it can answer, those who connect are refused, and try another replica at once.
struct Sockets {
    /// For the monitor: the cluster's name, and the seconds between two values of a history.
    cluster: String,
    history_step: u32,
    grpc: Socket,
    /// With the names by which it is called.
    http: Option<(Socket, Vec<String>)>,
    metrics: Option<Socket>,
}

/// An address that was taken, and what is to be served on it.
struct Socket {
    what: &'static str,
    address: Address,
    bound: TcpSocket,
}

impl Socket {
    /// Whether other machines may be able to connect.
    fn is_exposed(&self) -> bool {
        !self.bound.local_addr().is_ok_and(|local| local.ip().to_canonical().is_loopback())
    }

    /// The address as it is, with the port that the system chose if it was left to it.
    fn local(&self) -> String {
        self.bound.local_addr().map_or_else(|_| self.address.to_string(), |local| local.to_string())
    }
}

/// Runs the replica and its API until a signal comes, and then ends both: calls first, connections after.
async fn run_until_told(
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
    info!(
        replica = %start.config.id, version = %env!("FTQUEUE_VERSION"), incarnation = %start.incarnation,
        grpc = %sockets.grpc.local(), metrics = sockets.metrics.as_ref().map(|metrics| display(metrics.local())),
        http = http.map(|http| display(http.local())),
        data = %start.directory.display(), memory = ByteSize(memory.bytes).to_string(), memory_from = memory.source,
        "replica starting"
    );
    let (stop, stopping) = watch::channel(false);
    let durability = start.durability;
    let settings = api::Settings { durability, memory: memory.bytes };
    let started = tokio::select! {
        started = runtime::start(start, stopping.clone()) => started,
        signal = signals.next() => {
            info!(signal, "stopped before the log was read");
            logs::end();
            // At once, with the lock on the directory: the log is still being read, and tidied up, which may end anywhere.
            std::process::exit(0);
        }
    };
    let (handle, event_loop) = match started {
        Ok(started) => started,
        Err(NotStarted::Other(why)) => return Err(Failure::Start(why)),
        Err(NotStarted::Storage(error)) => return Err(error.into()),
    };
    security.ring_exposed = !event_loop.address().to_canonical().is_loopback();
    security.ports_exposed =
        sockets.metrics.iter().chain(http).chain([&sockets.grpc]).any(Socket::is_exposed);
    security.open_doors().for_each(|warning| warn!("{warning}"));
    tokio::spawn(handle.clone().follow(key));
    let http = sockets
        .http
        .map(|(it, hosts)| listen(it).map(|listener| api::HttpPort { listener, hosts }));
    let ports = api::Ports { grpc: listen(sockets.grpc)?, http: http.transpose()? };
    let metrics = sockets.metrics.map(listen).transpose()?;
    let mut ring = tokio::spawn(event_loop.run());
    let calls = api::CallStats::new();
    let monitor =
        Monitor::new(handle.clone(), calls.slowest.clone(), sockets.cluster, sockets.history_step);
    tokio::spawn(monitor.clone().run());
    let observers = api::Observers { calls, monitor };
    if let Some(listener) = metrics {
        tokio::spawn(metrics::serve(
            listener,
            handle.clone(),
            observers.clone(),
            durability,
            security.clone(),
        ));
    }
    let api =
        api::serve(ports, observers, handle, backups, settings, security, told_to_stop(stopping));
    let mut api = tokio::spawn(api);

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
        ended = end(ring, api, durability) => ended,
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

/// Waits for the event loop, which bounds its own end but for the disk's, and a little for the connections.
async fn end<A>(
    mut ring: JoinHandle<Result<(), runtime::Failure>>,
    api: JoinHandle<A>,
    durability: Durability,
) -> Result<(), Failure> {
    // The bound is the event loop's; this one holds if that fails to keep it.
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

/// A task's result. A panic in a task is a broken invariant: it ends the process, at once. To unwind from here would wait for
/// all that still runs, such as a look-up of a name that hangs, and those who watch the process would take it for well.
fn joined<T>(ended: Result<T, JoinError>) -> T {
    ended.unwrap_or_else(|_| {
        logs::end();
        std::process::exit(PANICKED);
    })
}

/// The end of standard input; never, where it is not to be watched.
async fn stdin_ended(watched: bool) {
    if watched {
        // An error means that nothing more comes: the end too.
        stdin::ended().await.unwrap_or_default();
    } else {
        std::future::pending().await
    }
}

async fn told_to_stop(mut stopping: watch::Receiver<bool>) {
    // An error means that nobody is left to tell: that is a stop too.
    stopping.wait_for(|stop| *stop).await.map(|_| ()).unwrap_or_default();
}

/// Takes the first address that can be taken, IPv4 ones first, as most callers do.
async fn bind(what: &'static str, address: &Address) -> Result<Socket, Failure> {
    let cannot = |error| cannot_serve(what, address, &error);
    let mut found = address.resolve().await.map_err(cannot)?;
    found.sort_by_key(SocketAddr::is_ipv6);
    let mut result = Err(io::ErrorKind::AddrNotAvailable.into());
    for one in found {
        result = bind_to(one);
        if result.is_ok() {
            break;
        }
    }
    Ok(Socket { what, address: address.clone(), bound: result.map_err(cannot)? })
}

fn bind_to(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // What is left of an earlier process's connections does not matter.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

fn cannot_serve(what: &str, address: &Address, error: &io::Error) -> Failure {
    Failure::Start(format!("{what} cannot be served on {address}: {error}"))
}

/// From now on those who connect are heard. Somebody else may have begun that on the same address meanwhile.
fn listen(Socket { what, address, bound }: Socket) -> Result<TcpListener, Failure> {
    bound.listen(BACKLOG).map_err(|error| cannot_serve(what, &address, &error))
}

fn datagram_size(text: &str) -> Result<usize, String> {
    let sizes = MIN_MAX_DATAGRAM..=MAX_DATAGRAM;
    let size = text.parse().ok().filter(|size| sizes.contains(size));
    size.ok_or_else(|| format!("a size is {} to {} bytes", sizes.start(), sizes.end()))
}

/// Reads a cluster's name.
///
/// # Errors
/// Says what was expected.
pub(super) fn cluster_name(text: &str) -> Result<String, String> {
    let known = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if text.is_empty() || text.len() > MAX_NAME || !text.chars().all(known) {
        return Err(format!("a name has 1 to {MAX_NAME} letters, digits, '-', '_' and '.'"));
    }
    Ok(text.to_owned())
}

/// The wall clock, for the incarnation's sake only; zero before 1970.
pub(super) fn unix_milliseconds() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

fn seed() -> Result<u64, Failure> {
    secret::random().map(u64::from_le_bytes).map_err(|error| Failure::Start(error.to_string()))
}

impl From<runtime::Failure> for Failure {
    fn from(failure: runtime::Failure) -> Self {
        match failure {
            runtime::Failure::System(_) | runtime::Failure::Unreadable(_) => {
                Self::Running(failure.to_string())
            }
            runtime::Failure::Storage(_) => Self::Storage(failure.to_string()),
            runtime::Failure::Outlived(life) => Self::Outlived(life),
            runtime::Failure::Dismissed(Fate::OtherCluster) => Self::Start(failure.to_string()),
            runtime::Failure::Dismissed(_) => {
                Self::Removed(format!("this replica was removed from the cluster: {failure}"))
            }
        }
    }
}

impl From<storage::Error> for Failure {
    fn from(error: storage::Error) -> Self {
        use storage::Error::{Damaged, Failed, Foreign, Locked, Unusable};
        match error {
            Locked { .. } | Foreign { .. } | Unusable { .. } => Self::Start(error.to_string()),
            Damaged { .. } => Self::Damaged(format!(
                "{error}; there is no other replica to ask what it held. If the cluster has grown, start it with the present list as --cluster"
            )),
            Failed { .. } => Self::Storage(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An event loop that waits for its disk as long as this, and connections that are closed.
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
