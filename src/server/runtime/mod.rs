//! The tokio shell around a replica: socket, clock, event loop.
//!
//! The event loop and the ring's socket are tasks of one current-thread runtime: the **replication thread**. Callers reach it
//! only through a [`Handle`], so their connections can run on that thread or on others.

mod address;
mod backups;
mod begin;
mod body_reader;
mod body_thread;
mod calls;
mod clock;
mod copies;
mod counters;
mod disk_space;
mod disk_thread;
mod durability;
mod event_loop;
mod exit_reason;
mod handle;
mod incarnation;
mod journaling;
mod links;
mod log_room;
mod log_store;
mod offload;
mod peers;
mod progress;
mod push_budget;
mod scrubber;
mod service_log;
mod shared;
mod snapshots;
mod socket;
mod stagger;
mod test_server;
mod timer;

use std::io;
use std::path::PathBuf;

use tokio::sync::{mpsc, watch};
use tracing::warn;

pub(crate) use address::Address;
pub(crate) use backups::{Backups, Piece, Pieces};
use clock::Clock;
pub(crate) use counters::Counters;
pub(crate) use durability::Durability;
pub(crate) use event_loop::{DRAIN_TIME, EventLoop, Failure};
#[cfg(test)]
pub(crate) use handle::Submission;
pub(crate) use handle::{Handle, Stopped, Wait, WaitsSince};
pub(crate) use incarnation::NextIncarnation;
use incarnation::{Recipe, Running};
use journaling::Journaling;
use links::Links;
use peers::Peers;
use service_log::ServiceLog;
use shared::Shared;
pub(crate) use socket::KERNEL_BUFFER;
use socket::RingSocket;
pub(crate) use test_server::Advanced;
use timer::Timer;

// What the metrics show.
pub(crate) use crate::core::jobs::queue::{ItemEvents, QueueLength, QueueStats};
pub(crate) use crate::core::replica::Counters as RingCounters;
// What the API reports to callers.
pub(crate) use crate::core::jobs::service::Usage;
pub(crate) use crate::core::replica::{
    BodyStatus, PeerReport, Readiness, Reason, Refusal, Report, Unavailable, View,
};

use crate::core::config::Config;
use crate::core::messages::wire::ClusterKey;
use crate::core::storage;
use crate::model::types::{Incarnation, ReplicaId};
use crate::server::journal::Settings as JournalSettings;

/// What a replica needs to start.
pub(crate) struct Start {
    /// The protocol's settings.
    pub config: Config,
    /// This incarnation, which is already durable.
    pub incarnation: Incarnation,
    /// Begins a further incarnation.
    pub next_incarnation: NextIncarnation,
    /// Where the replica's log is: for the threads that write it, make snapshots of it, and serve it to other replicas.
    pub directory: PathBuf,
    /// How many bytes that directory may take, if that is less than the file system says.
    pub disk_quota: Option<u64>,
    /// What is kept of the items' events.
    pub journal: JournalSettings,
    /// Why the directory's contents cannot be trusted, if they cannot.
    pub distrusted: Option<storage::Error>,
    /// A hash of the log's owner: cluster and replica.
    pub owner: u64,
    /// How long a segment of the log is, in bytes, before another one follows.
    pub segment_length: u64,
    /// When a write counts as durable.
    pub durability: Durability,
    /// What seals the datagrams.
    pub key: ClusterKey,
    /// Where the ring of each replica listens, until the log or the others supply another list.
    pub addresses: Vec<(ReplicaId, Address)>,
    /// Where this replica's ring listens, if not at its address in the list.
    pub listen: Option<Address>,
    /// The receive buffer to ask the system for, in bytes.
    pub receive_buffer: usize,
    /// Seeds the replica's choices, such as the jitter of its timers.
    pub seed: u64,
}

/// How many queries can wait at a time.
const QUERIES: usize = 16;

/// Why a replica cannot start.
pub(crate) enum NotStarted {
    /// Anything but storage, as a message for users.
    Other(String),
    /// Its storage.
    Storage(storage::Error),
}

impl From<String> for NotStarted {
    fn from(why: String) -> Self {
        Self::Other(why)
    }
}

impl From<storage::Error> for NotStarted {
    fn from(error: storage::Error) -> Self {
        Self::Storage(error)
    }
}

/// Binds the ring's socket and makes the event loop, which the caller runs until `stop` turns true.
///
/// # Errors
/// If storage cannot be used, or the socket cannot be bound.
pub(crate) async fn start(
    start: Start,
    stop: watch::Receiver<bool>,
) -> Result<(Handle, EventLoop), NotStarted> {
    let Start {
        mut config,
        receive_buffer,
        incarnation,
        next_incarnation,
        directory,
        disk_quota,
        journal,
        distrusted,
        owner,
        segment_length,
        durability,
        key,
        addresses,
        listen,
        seed,
    } = start;
    keep_freed_memory();
    let own = config.id;
    let (listed, others): (Vec<_>, _) = addresses.into_iter().partition(|(id, _)| *id == own);
    let (_, listed) = listed.first().ok_or_else(|| "the replica is not in the list".to_owned())?;
    let socket = RingSocket::bind(listed, listen.as_ref(), config.max_datagram, receive_buffer)
        .await
        .map_err(|error| {
            let at = listen.as_ref().unwrap_or(listed);
            format!("the ring cannot listen on UDP {at}: {error}")
        })?;
    config.receive_buffer = socket.capacity();
    if config.offload {
        socket.enable_offload();
    }
    let timer = Timer::new().map_err(|error: io::Error| format!("no timer: {error}"))?;
    let clock = Clock::start();
    let (submit, submissions) = mpsc::channel(config.max_waiting);
    let (ask, queries) = mpsc::channel(QUERIES);
    config.log_bytes = storage::SEGMENTS_PER_SNAPSHOT * segment_length;
    let spill_limits = storage::SpillLimits::of_start(&config);
    let open = move || Shared::open(&directory, disk_quota, spill_limits);
    let shared = match tokio::task::spawn_blocking(open).await {
        Ok(opened) => opened?,
        Err(panic) => std::panic::resume_unwind(panic.into_panic()),
    };
    let recipe = Recipe {
        config,
        key,
        seed,
        clock,
        owner,
        segment_length,
        durability,
        shared: shared.clone(),
    };
    let Running { replica, disk, copies, bodies, scrubber, threads } =
        recipe.begin(incarnation, distrusted).await?;
    if durability == Durability::Async {
        warn!("--durability async: a power failure can undo calls that were answered");
    }
    let (readiness, watched) =
        watch::channel(Readiness::NotReady(Reason::Starting, "starting".to_owned()));
    let mut handle = Handle::new(submit, ask, watched);
    handle.push_budget = push_budget::PushBudget::new(recipe.config.unsent_bytes);
    let journal = Journaling::start(&shared, journal, recipe.config.memory)?;
    (handle.shared, handle.journal) = (shared.clone(), journal.clone());
    let event_loop = EventLoop {
        peers: Peers::new(others, socket.family(), clock.now()),
        links: Links::new(socket.local().ip()),
        disk,
        copies,
        bodies,
        scrubber,
        threads,
        recipe,
        next_incarnation,
        shared,
        journal,
        space: None,
        hasher: None,
        durable: 0,
        full: false,
        unreadable: 0,
        images: (0, 0),
        keeps_pace: false,
        records: Vec::new(),
        write_by: None,
        queries,
        replica,
        clock,
        timer,
        socket,
        submissions,
        readiness,
        stop,
        service_log: ServiceLog::default(),
        calls: calls::Calls::new(handle.departures.clone()),
        effects: Vec::new(),
        counters: Counters::default(),
        stopped_by: None,
        leaving: false,
        removed_until: None,
    };
    Ok((handle, event_loop))
}

/// Makes glibc keep up to 32 MiB of freed memory, instead of releasing it at once and faulting it in again for the next long
/// message. glibc raises its thresholds when a block of this size is freed: see mallopt(3). Other allocators do not care.
fn keep_freed_memory() {
    drop(std::hint::black_box(Vec::<u8>::with_capacity(16 << 20)));
}
