//! `ftqueue serve`: one replica.

mod advertise;
mod api_threads;
mod arguments;
mod doors;
mod failure;
mod first_start;
mod http;
mod journal;
pub(super) mod logs;
pub(super) mod members;
mod protection;
mod running;
pub(super) mod secret;
mod security;
mod sockets;
mod sqs;
pub(super) mod test_server;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tracing::{info, warn};

pub(crate) use self::arguments::ServeArguments;
pub(super) use self::arguments::cluster_name;
use self::failure::{Failure, no_signals};
use self::members::Members;
use self::running::run_until_told;
use self::security::{Keys, SecurityArguments};
use self::sockets::{Sockets, bind};
use super::exit::Exit;
use super::memory::{self, SystemLimits};
use crate::core::config::{ComparePace, Config};
use crate::core::messages::wire::{ClusterId, ClusterKey};
use crate::core::storage::{self, DataDirectory, Owner};
use crate::model::types::{Incarnation, ReplicaId};
use crate::net::tasks;
use crate::net::watched::{Watcher, Watching};
use crate::server::api::Security;
use crate::server::runtime::{Backups, Start};

/// Runs a replica until it is told to stop. The log begins with the warnings, unless another `ftqueue` started the replica
/// and has already printed them.
pub(crate) fn run(arguments: ServeArguments, warnings: &[String]) -> Exit {
    let warnings = if arguments.stop_with_stdin { &[] } else { warnings };
    let log_format = arguments.log_format;
    // The last lines before a panic say where it happened, so they must be written too.
    let ended = catch_unwind(AssertUnwindSafe(|| serve(arguments, warnings)));
    logs::end();
    match ended.unwrap_or_else(|panic| resume_unwind(panic)) {
        Ok(()) => Exit::Ok,
        Err(failure) => {
            let (exit, message) = failure.into_parts();
            logs::say_last(log_format.error(&message));
            exit
        }
    }
}

fn serve(arguments: ServeArguments, warnings: &[String]) -> Result<(), Failure> {
    let mut config = Config::with_list(ReplicaId(arguments.id), arguments.cluster.texts())
        .map_err(Failure::Usage)?;
    config.inits = storage::is_new_cluster_allowed(&arguments.data);
    // Tests that start only a majority would otherwise each take half a minute.
    let of_test = std::env::var("FTQ_START_WAIT").ok().filter(|_| cfg!(feature = "planted-bugs"));
    let of_test = of_test.and_then(|text| humantime::parse_duration(&text).ok());
    config.start_wait = of_test.unwrap_or(config.start_wait);
    config.waits_for_all = arguments.wait_for_all;
    config.holds_upgrade = arguments.hold_upgrade;
    config.test_start = arguments.test_start;
    let Members(addresses) = arguments.cluster;
    config.max_datagram = arguments.max_datagram;
    config.offload = !arguments.no_offload;
    config.compare = (!arguments.no_compare).then_some(ComparePace::DEFAULT);
    let limits = SystemLimits::read();
    let memory = limits.choose(arguments.memory);
    let arenas = memory::arenas::share_one_arena(memory.bytes, arguments.is_second_run);
    logs::begin(&arguments.log, arguments.log_format).map_err(Failure::Start)?;
    warnings.iter().for_each(|warning| warn!("{warning}"));
    limits.warning(&memory).iter().chain(&arenas).for_each(|warning| warn!("{warning}"));
    config.set_memory(memory.bytes);
    let cluster = ClusterId::from_name(&arguments.cluster_name);
    if arguments.hold_upgrade && storage::has_newest_format(&arguments.data) {
        warn!(
            "--hold-upgrade has no effect: the upgrade has finished, and only a restore leads back"
        );
    }
    let listed = addresses.iter().find(|(id, _)| *id == config.id).map(|(_, at)| at.clone());
    let is_local = doors::is_ring_on_loopback(listed.as_ref(), arguments.ring_listen.as_ref());
    let (security, key) =
        secure(&arguments.security, cluster, is_local, arguments.sqs.sqs.is_some())?;

    let no_runtime = |error| Failure::Start(format!("no runtime: {error}"));
    let tokio =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(no_runtime)?;
    let api_threads = api_threads::count(arguments.api_threads, memory.bytes);
    let pool = api_threads::pool(api_threads).map_err(no_runtime)?;
    let result = tokio.block_on(async {
        let hangups = signal(SignalKind::hangup()).map_err(no_signals)?;
        tasks::spawn(read_at_hangups(hangups, security.files.clone()));
        let sockets = Sockets {
            cluster: arguments.cluster_name.clone(),
            history_step: arguments.http.history_step,
            runtime: pool.as_ref().unwrap_or(&tokio).handle().clone(),
            api_threads,
            grpc: bind("gRPC", &arguments.listen).await?,
            has_connect: !arguments.http.no_connect,
            http: match &arguments.http.http {
                Some(address) => Some((bind("HTTP", address).await?, arguments.http.hosts())),
                None => None,
            },
            sqs: match &arguments.sqs.sqs {
                Some(address) => Some((
                    bind("SQS", address).await?,
                    arguments.sqs.settings(arguments.http.hosts()),
                )),
                None => None,
            },
            metrics: match &arguments.metrics {
                Some(address) => Some(bind("metrics", address).await?),
                None => None,
            },
        };
        let by_default = || {
            advertise::by_default(
                &arguments.listen,
                sockets.grpc.bound.local_addr().ok()?,
                listed.as_ref()?,
            )
        };
        config.endpoint = arguments.advertise.or_else(by_default).map(|at| at.to_string());
        if !arguments.security.trusted_network {
            doors::check_ports(&sockets, &security.gate)?;
        }
        let directory = Arc::new(DataDirectory::open(&arguments.data)?);
        let protection = arguments.security.protection();
        protection.check(directory.path(), arguments.security.without_callers)?;
        let owner = Owner { cluster: arguments.cluster_name, replica: config.id };
        let (last, distrusted) = match directory.last_incarnation(&owner) {
            Ok(last) => (last, None),
            // The other replicas can supply what the directory held.
            Err(damage @ storage::Error::Damaged { .. }) if config.replicas > 1 => {
                let told = directory.owner_and_last_incarnation();
                (told.map_or(Incarnation(0), |(_, last)| last), Some(damage))
            }
            Err(error) => return Err(error.into()),
        };
        if distrusted.is_some() {
            // Mark it before a new incarnation makes the directory look intact.
            storage::distrust(&mut directory.folder()).map_err(|source| {
                let path = directory.path().to_owned();
                storage::Error::Failed { doing: "marking what is in", path, source }
            })?;
        }
        let incarnation = directory.begin_incarnation(&owner, last, unix_milliseconds())?;
        let (held, of) = (Arc::clone(&directory), owner.clone());
        let start = Start {
            config,
            incarnation,
            next_incarnation: Box::new(move |last| {
                held.begin_incarnation(&of, last, unix_milliseconds())
            }),
            directory: directory.path().to_owned(),
            disk_quota: arguments.disk_quota,
            journal: arguments.journal.settings(last == Incarnation(0) && distrusted.is_none()),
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
        protection.remember(directory.path());
        let backups = Backups::new(&arguments.data, owner.cluster.clone(), owner.replica);
        let stop_with_stdin = arguments.stop_with_stdin;
        let ended =
            run_until_told(start, sockets, backups, security, key, memory, stop_with_stdin).await;
        // The next start must get a higher incarnation than that one. But a later generation belongs to another machine, or
        // must begin with a lost disk.
        if let Err(Failure::Outlived(outlived)) = &ended
            && outlived.generation() == directory.owner_and_last_incarnation()?.1.generation()
        {
            directory.begin_incarnation(&owner, *outlived, unix_milliseconds())?;
        }
        ended
    });
    // A look-up of a name may still hang; nobody waits for it.
    pool.into_iter().chain([tokio]).for_each(Runtime::shutdown_background);
    result
}

/// Reads certificates, callers and keys, and begins to watch their files.
fn secure(
    arguments: &SecurityArguments,
    cluster: ClusterId,
    is_ring_local: bool,
    serves_sqs: bool,
) -> Result<(Security, watch::Receiver<ClusterKey>), Failure> {
    let mut files = Watcher::default();
    let Keys { key, fingerprints } =
        arguments.keys(cluster, is_ring_local, &mut files).map_err(Failure::Usage)?;
    let gate = arguments.gate(serves_sqs, &mut files).map_err(Failure::Usage)?.into();
    if fingerprints.is_none() {
        warn!("{}", Security::NO_KEY);
    }
    let files = files.start().map_err(|error| Failure::Start(format!("no thread: {error}")))?;
    Ok((Security { gate, files, keys: fingerprints, ..Security::default() }, key))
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

/// The wall clock, used only to number incarnations; zero before 1970.
pub(super) fn unix_milliseconds() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

fn seed() -> Result<u64, Failure> {
    secret::random().map(u64::from_le_bytes).map_err(|error| Failure::Start(error.to_string()))
}
