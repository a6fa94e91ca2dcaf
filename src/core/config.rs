//! Every knob of the protocol: its default, its bound and how it was chosen. Validated once, when it is made.

use std::time::Duration;

use crate::core::jobs::queue::Limits;
use crate::core::messages::entry::MAX_MESSAGE;
use crate::core::planted::PlantedBug;
use crate::model::types::{
    Level, List, ReplicaId, ReplicaSet, address_in, check_count, check_list,
};

/// The upper bounds of a replica's shares of memory, in bytes.
const LOG_MEMORY: usize = 128 << 20;
const LOOSE_BYTES: u64 = 256 << 20;
pub(crate) const UNSENT_BYTES: usize = 64 << 20;
/// How many bytes of bodies a file has at most, besides the last body.
const BODY_FILE: u64 = 32 << 20;

/// How soon after a call the replicas compare their states.
#[derive(Clone, Copy, Debug)]
pub struct ComparePace {
    /// For the running hash of effects. Each comparison costs a short message of each member.
    pub effects: Duration,
    /// For the whole state.
    pub whole: Duration,
    /// That wait is at least this many times as long as the last hashing took.
    pub rest: u32,
}

impl ComparePace {
    /// Hashing a state of any size takes at most a hundredth of one core.
    pub const DEFAULT: Self =
        Self { effects: Duration::from_secs(1), whole: Duration::from_secs(600), rest: 100 };
}

/// A cluster's and a replica's settings, as the protocol core needs them.
#[derive(Clone, Debug)]
pub struct Config {
    /// This replica.
    pub id: ReplicaId,
    /// How many replicas the list has: odd, 1 to 9.
    pub replicas: usize,
    /// The replicas on the command line. They form the cluster at its first start; later they only say where to look for the
    /// others. Addresses are empty if they were not given.
    pub list: List,
    /// Whether it makes a new cluster if the disks of all replicas are new. Otherwise a new disk waits to be contacted.
    pub inits: bool,
    /// How long it waits after a start for the members of its last view, unless a witness vouches for it.
    pub start_wait: Duration,
    /// Whether that wait is for all voters, and has no end.
    pub waits_for_all: bool,
    /// The address at which it serves clients, as advertised to the others: 1 to 255 bytes.
    pub endpoint: Option<String>,
    /// The largest datagram, in bytes. 1,400 fits an Ethernet frame with room for tunnels' headers.
    pub max_datagram: usize,
    /// Whether several datagrams can leave in one system call, on paths where that works.
    pub offload: bool,
    /// Whether it probes paths and replies to probes. Tests turn that off to keep old seeds as they are.
    pub probes_paths: bool,
    /// The longest message, in bytes: at most 256 KiB. Tests have shorter ones.
    pub max_message: usize,
    /// The size of the socket's receive buffer as the system counts it, in bytes. It bounds the windows.
    pub receive_buffer: usize,
    /// How many of its own messages can wait for a number. With a small window, load makes batches grow instead of queues of
    /// small messages.
    pub unnumbered_window: u64,
    /// How far numbering can run ahead of delivery, by weight: an entry counts once for each 4 KiB, rounded up.
    pub undelivered_window: u64,
    /// How far numbering can run ahead of the last entry that all members hold durably, by weight. This bounds what is kept
    /// for repair: 8,192 is at most 32 MiB.
    pub unstable_window: u64,
    /// How many operations may wait to be multicast.
    pub max_waiting: usize,
    /// After how many steps of work on the queues a replica pauses, to send and to serve callers; from 1. A step is an
    /// operation, or an item that it touches. 1,000 take about a millisecond.
    pub slice: u64,
    /// How often a replica sends a heartbeat to every other one; half as often once the cluster has been idle for a while.
    pub heartbeat_interval: Duration,
    /// A replica that was not heard for this long is silent, and so suspected. Many heartbeats, since a loaded machine
    /// may let a process wait for tens of milliseconds.
    pub silence: Duration,
    /// How long a proposer waits for the replica before it in rank to propose: a few times what a proposal takes.
    pub proposal_delay: Duration,
    /// How long a proposer waits for further promises once it has a majority, on top of the time that disks take to sync
    /// them. It doubles each time for a replica whose promise was late before.
    pub promise_grace: Duration,
    /// The timeout for a view change, an install, or a member's absence from a view.
    pub view_timeout: Duration,
    /// How long a member may hold up its turn or its acks, with all others waiting for it.
    pub slot_timeout: Duration,
    /// How long a member can keep an entry from reaching a majority by not acking it. It is longer than a sync takes on a
    /// working disk.
    pub ack_timeout: Duration,
    /// How long the other replicas' delays are averaged before they are compared. Tests shorten it.
    pub slowness_period: Duration,
    /// How far a replica can be behind, by weight, and still join a view. It fetches the rest while the others wait.
    pub join_bound: u64,
    /// Roughly how much memory past entries can take, in bytes. Replicas that were away fetch these entries.
    pub log_memory: usize,
    /// The memory that the replica can use, in bytes. [`Self::set_memory`] derives the other amounts from it.
    pub memory: u64,
    /// How many bytes of long bodies stay in memory before the oldest move to a file.
    pub loose_bytes: u64,
    /// How many bytes can wait to be multicast before pushes are refused.
    pub unsent_bytes: usize,
    /// How much disk space the log takes between snapshots, in bytes. The same amount of garbage is tolerated, and the same
    /// amount is kept free.
    pub log_bytes: u64,
    /// The longest wait between two attempts at the same repair. The shortest is a round trip: no reply can come sooner.
    pub longest_repair_wait: Duration,
    /// How many messages and numberings may be resent on request in each millisecond.
    pub resends_per_ms: u32,
    /// How much the state machine may hold: [`Limits::DEFAULT`] in every cluster; tests have smaller ones.
    pub limits: Limits,
    /// The highest level of operations that it knows. Tests of upgrades imitate the previous release with a lower one.
    pub level: Level,
    /// Whether it keeps the cluster at the level of the previous release, unless that has risen already.
    pub holds_upgrade: bool,
    /// Whether a cluster's level and memory limit come before its first call. The protocol's stories leave out those entries.
    pub opens_cluster: bool,
    /// None if it does not compare its state, and ignores verdicts. Otherwise its driver must serve `Service::take_unhashed`.
    pub compare: Option<ComparePace>,
    /// Makes a lone replica a test server, whose clock stands at this time, in milliseconds since 1970.
    pub test_start: Option<u64>,
    /// A bug that tests must catch. It has no effect without the feature `planted-bugs`.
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
            inits: true,
            start_wait: Duration::from_secs(30),
            waits_for_all: false,
            endpoint: None,
            max_datagram: 1_400,
            offload: true,
            probes_paths: true,
            max_message: MAX_MESSAGE,
            // Linux's long-standing default maximum.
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
            slowness_period: Duration::from_secs(1),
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
            holds_upgrade: false,
            opens_cluster: true,
            compare: None,
            test_start: None,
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

    /// The approximate size of the bodies in one file, in bytes.
    pub fn body_file_bytes(&self) -> u64 {
        self.loose_bytes.clamp(1, BODY_FILE)
    }
}
