//! Every knob of the protocol: its default, its bound and how it was chosen. Validated once, when it is made.

use std::time::Duration;

use crate::entry::MAX_MESSAGE;
use crate::planted::PlantedBug;
use crate::queue::Limits;
use crate::types::{Level, List, ReplicaId, ReplicaSet, address_in, check_count, check_list};

/// What a replica takes at most of any memory, in bytes.
const LOG_MEMORY: usize = 128 << 20;
const LOOSE_BYTES: u64 = 256 << 20;
pub(crate) const UNSENT_BYTES: usize = 64 << 20;
/// How many bytes of bodies a file has at most, besides the last body.
const BODY_FILE: u64 = 32 << 20;

/// A cluster's and a replica's settings, as the protocol core needs them.
#[derive(Clone, Debug)]
pub struct Config {
    /// This replica.
    pub id: ReplicaId,
    /// How many replicas the list has: odd, 1 to 9.
    pub replicas: usize,
    /// The replicas of the command line. They make a first start; later they only say where to look for others. Addresses
    /// are empty if they were not given.
    pub list: List,
    /// Whether it joins a cluster that exists: an empty disk then counts as lost, never as new.
    pub joins: bool,
    /// Where it serves clients, as the others are told: 1 to 255 bytes.
    pub endpoint: Option<String>,
    /// The largest datagram, in bytes. 1,400 fits an Ethernet frame with room for tunnels' headers.
    pub max_datagram: usize,
    /// Whether several datagrams can leave in one system call, on paths where that works.
    pub offload: bool,
    /// Whether it probes paths and replies to probes. Tests turn that off to imitate 0.3.0, and to keep old seeds as they are.
    pub probes_paths: bool,
    /// The longest message, in bytes: at most 256 KiB. Tests have shorter ones.
    pub max_message: usize,
    /// The size of the socket's receive buffer as the system counts it, in bytes. It bounds the windows.
    pub receive_buffer: usize,
    /// How many of its own messages a replica lets be unnumbered. A small window makes batches grow with load
    /// instead of queues of small messages.
    pub unnumbered_window: u64,
    /// How far numbers may run ahead of the delivered one, by weight: an entry counts once for each 4 KiB begun.
    pub undelivered_window: u64,
    /// How far numbers may run ahead of the one that all members hold durably, by weight: what is kept for
    /// repair. 8,192 are 32 MiB at most.
    pub unstable_window: u64,
    /// How many operations may wait to be multicast.
    pub max_waiting: usize,
    /// After how many steps of work on the queues a replica pauses, to send and to serve callers; from 1. A step is an
    /// operation, or an item that it touches. 1,000 take about a millisecond.
    pub slice: u64,
    /// How often a replica tells every other that it is there; half as often once all has been quiet for a while.
    pub heartbeat_interval: Duration,
    /// A replica that was not heard for this long is silent, and so suspected. Many heartbeats, since a loaded machine
    /// may let a process wait for tens of milliseconds.
    pub silence: Duration,
    /// How long a proposer waits for the replica before it in rank to propose: a few times what a proposal takes.
    pub proposal_delay: Duration,
    /// How long a proposer waits for promises beyond a majority's, besides the time that disks take to sync them; doubled
    /// each time for who came too late before.
    pub promise_grace: Duration,
    /// How long a change of view, an install or a member's absence from a view may last before it is given up.
    pub view_timeout: Duration,
    /// How long a member may hold up its turn or its acks, with all others waiting for it.
    pub slot_timeout: Duration,
    /// How long a member may keep an entry from a majority by not acking it: longer than a sync takes on a disk that still
    /// works.
    pub ack_timeout: Duration,
    /// How far a replica may be behind, by weight, and be taken into a view: it fetches that while the others wait.
    pub join_bound: u64,
    /// How much memory past entries may take, roughly, in bytes: what replicas that were away can fetch.
    pub log_memory: usize,
    /// The memory that the replica can use, in bytes. [`Self::set_memory`] derives the other amounts from it.
    pub memory: u64,
    /// How many bytes of long bodies stay in memory before the oldest move to a file.
    pub loose_bytes: u64,
    /// How many bytes can wait to be multicast before pushes are refused.
    pub unsent_bytes: usize,
    /// How many bytes of the disk the log takes between snapshots. So much garbage is tolerated, and so much is kept free.
    pub log_bytes: u64,
    /// The longest wait between two tries at the same repair; the shortest is a round trip, before which the last try
    /// cannot have worked.
    pub longest_repair_wait: Duration,
    /// How many messages and numberings may be resent on request in each millisecond.
    pub resends_per_ms: u32,
    /// How much the state machine may hold: [`Limits::DEFAULT`] in every cluster; tests have smaller ones.
    pub limits: Limits,
    /// The highest level of operations that it knows. Tests of upgrades imitate earlier releases with a lower one.
    pub level: Level,
    /// Whether it raises the cluster's level once all replicas know a higher one. Stories are easier to read without that.
    pub raises_level: bool,
    /// A bug to see caught; of no effect without the feature `planted-bugs`.
    pub planted: Option<PlantedBug>,
}

impl Config {
    /// The defaults for one replica of a cluster.
    ///
    /// # Errors
    /// Says what is wrong when `replicas` is even, too large or zero, or `id` is not below it.
    pub fn new(id: ReplicaId, replicas: usize) -> Result<Self, String> {
        check_count(replicas)?;
        if id.index() >= replicas {
            return Err(format!("replica ids are 0 to {}, not {}", replicas - 1, id.0));
        }
        let list = ReplicaSet::below(replicas).iter().map(|id| (id, String::new())).collect();
        Ok(Self {
            id,
            replicas,
            list,
            joins: false,
            endpoint: None,
            max_datagram: 1_400,
            offload: true,
            probes_paths: true,
            max_message: MAX_MESSAGE,
            // What Linux long granted at most by default.
            receive_buffer: 2 * 212_992,
            unnumbered_window: 2,
            undelivered_window: 1_024,
            unstable_window: 8_192,
            max_waiting: 16_384,
            slice: 1_000,
            heartbeat_interval: Duration::from_millis(25),
            silence: Duration::from_millis(300),
            proposal_delay: Duration::from_millis(50),
            promise_grace: Duration::from_millis(100),
            view_timeout: Duration::from_millis(1_000),
            slot_timeout: Duration::from_millis(1_000),
            ack_timeout: Duration::from_secs(15),
            join_bound: 1_024,
            log_memory: LOG_MEMORY,
            memory: 20 << 30,
            loose_bytes: LOOSE_BYTES,
            unsent_bytes: UNSENT_BYTES,
            log_bytes: 256 << 20,
            longest_repair_wait: Duration::from_millis(50),
            resends_per_ms: 64,
            limits: Limits::DEFAULT,
            level: Level::HIGHEST,
            raises_level: true,
            planted: None,
        })
    }

    /// The defaults for one replica of a list, in any order. Its ids can have gaps.
    ///
    /// # Errors
    /// Says what is wrong with the list, or that it lacks `id`.
    pub fn with_list(id: ReplicaId, mut list: List) -> Result<Self, String> {
        check_list(&mut list)?;
        if address_in(&list, id).is_none() {
            return Err(format!("the list has no replica {}", id.0));
        }
        let defaults = Self::new(ReplicaId(0), list.len())?;
        Ok(Self { id, list, ..defaults })
    }

    /// Sets the memory that the replica can use, in bytes, and the shares of it.
    pub fn set_memory(&mut self, memory: u64) {
        let share = |part: u64| usize::try_from(memory / part).unwrap_or(usize::MAX);
        self.memory = memory;
        self.log_memory = share(16).min(LOG_MEMORY);
        self.unsent_bytes = share(16).min(UNSENT_BYTES);
        self.loose_bytes = (memory / 32).min(LOOSE_BYTES);
    }

    /// How many bytes of bodies go into one file, about.
    pub fn body_file_bytes(&self) -> u64 {
        self.loose_bytes.clamp(1, BODY_FILE)
    }
}
