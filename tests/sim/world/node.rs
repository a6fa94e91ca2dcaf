//! One simulated replica: its core, its clock, and what waits for it.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::{BuildHasherDefault, Hasher};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ftqueue::testing::{
    ClusterId, ClusterKey, ComparePace, Config, Cut, Event, Image, Incarnation, Instant, Level,
    PlantedBug, Record, Replacement, Replica, Storage, ViewNumber,
};

use super::lost::Unwarned;
use super::machines::Machine;
use super::store::Store;
use crate::check::{Bounds, DiskLog, Said};
use crate::disk::SimDisk;
use crate::options::{MILLISECOND, Options, SECOND};
use crate::random::Random;

pub(super) struct Node {
    pub(super) machine: Machine,
    /// None while it is down.
    pub(super) replica: Option<Replica>,
    pub(super) incarnation: Incarnation,
    pub(super) inbox: Vec<Event>,
    pub(super) wake_at: u64,
    /// How many times in a row it woke and asked to be woken again at once.
    pub(super) late_wakes: u32,
    pub(super) paused_until: u64,
    /// Whether it was within a message when its deliveries were checked last.
    pub(super) was_within_message: bool,
    /// For how long it pauses and then runs, if it stutters.
    pub(super) stutter: Option<(u64, u64)>,
    /// The local clock: where it started, and its rate in millionths off.
    clock_offset: u64,
    drift: i64,
    pub(super) disk: SimDisk,
    pub(super) store: Store,
    /// Whether its body files may have damage that it has not found.
    pub(super) has_damaged_bodies: bool,
    /// Whether there may be files of a copy from another replica, and whether those could not be written.
    pub(super) has_copied_files: bool,
    pub(super) copy_has_failed: bool,
    pub(super) storage: Option<Storage<SimDisk>>,
    /// What it has written, in all its incarnations.
    pub(super) log: DiskLog,
    /// How many records each snapshot covers, by the first segment after it. Key 0 means no snapshot, and covers none.
    pub(super) snapshots: BTreeMap<u64, usize>,
    /// The newest snapshot that certainly exists, and the last that was requested.
    pub(super) snapshot: u64,
    pub(super) snapshot_wanted: u64,
    pub(super) snapshot_busy: bool,
    /// If the replica has asked for one that is not begun yet: how many records it had written by then.
    pub(super) snapshot_asked: Option<usize>,
    /// Its last image, and the one that it had when the snapshot in progress was requested.
    pub(super) images: [Option<Image>; 2],
    /// Its image as of the last append, with the number of its records then, if a snapshot may follow.
    pub(super) appended: Option<(Image, usize)>,
    /// The same for the snapshot in progress, if the log was cut right there.
    pub(super) cut: Option<(Cut, Image, usize)>,
    /// A copy of its disk, to be put back.
    pub(super) copy: Option<Box<DiskCopy>>,
    /// Whether what is on its disk was changed behind its back.
    pub(super) rotten: bool,
    /// The last entry that can certainly be read of a lost disk, if an operator may look at it.
    pub(super) readable: (ViewNumber, u64),
    /// Whether a log that says that the disk was lost was begun, or may have been before a crash.
    pub(super) begun_lost: bool,
    /// Whether it may look sound although it lacks its last durable write.
    pub(super) may_lack_its_end: bool,
    /// Only from a start with an outdated disk that nobody could reveal, until a warning arrives or it finds out by itself.
    pub(super) unwarned: Option<Unwarned>,
    /// How many records there were when this incarnation began.
    pub(super) base: usize,
    /// What must replace its log, before the pending writes.
    pub(super) replacement: Option<Arc<Replacement>>,
    /// How many records there were with it.
    pub(super) replaced: usize,
    /// What storage has not been given yet.
    pub(super) unwritten: Vec<Record>,
    /// Whether storage was given more than it had space for at the sync.
    pub(super) unsynced: bool,
    /// Whether storage syncs, or waits for space.
    pub(super) syncing: bool,
    /// Its disk hangs, without an error.
    pub(super) hangs: bool,
    pub(super) full: bool,
    /// No messages and entries reach it.
    pub(super) unteachable: bool,
    /// Its datagrams with messages or entries are lost.
    pub(super) withholds: bool,
    /// It crashes after so many more effects.
    pub(super) crash_in: Option<u64>,
    /// Since when it leaves; it ends when it has left.
    pub(super) leaving: Option<u64>,
    /// It must not restart.
    pub(super) gone: bool,
    /// How far this incarnation has delivered, and what it was seen to have promised.
    pub(super) delivered: u64,
    pub(super) promised: ViewNumber,
    /// The calls that it has not answered.
    pub(super) open: BTreeSet<usize>,
    /// The same of producers and workers.
    pub(super) working: BTreeSet<usize>,
    /// Since when it has had jobs all the time, and a worker that waits.
    pub(super) has_jobs_since: Option<u64>,
    /// The first timer and the first schedule that are due, and since when they have been the first.
    pub(super) due_since: [Option<(u64, u64)>; 2],
    /// Whether its last incarnation was started with `--hold-upgrade`.
    pub(super) holds_upgrade: bool,
    /// What it heard of each replica in this incarnation.
    pub(super) heard: Vec<Said>,
    /// The datagrams that have arrived as they were sent, each once: their seals' last bytes.
    pub(super) genuine: HashSet<u64, BuildHasherDefault<AsItIs>>,
    /// What was resent on request.
    pub(super) resent: Budgeted,
    /// How many pieces of a copy it had taken when it last took one over.
    pub(super) pieces_taken_over: u64,
}

/// A copy of a disk, and what the world knows of it.
pub(super) struct DiskCopy {
    pub(super) disk: SimDisk,
    pub(super) log: DiskLog,
    pub(super) snapshots: BTreeMap<u64, usize>,
}

/// A hasher for numbers that are already random: the hash is the number.
#[derive(Default)]
pub(super) struct AsItIs(u64);

impl Hasher for AsItIs {
    fn write(&mut self, _: &[u8]) {
        unreachable!("only whole numbers are hashed so");
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = number;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// Counts work that has a budget per millisecond.
#[derive(Default)]
pub(super) struct Budgeted {
    millisecond: u64,
    before: u64,
    so_far: u64,
}

impl Budgeted {
    /// Takes the running total. Returns how much of it was in this millisecond.
    pub(super) fn in_this_millisecond(&mut self, local: Instant, so_far: u64) -> u64 {
        let millisecond = local.0 / MILLISECOND;
        if millisecond != self.millisecond {
            (self.millisecond, self.before) = (millisecond, self.so_far);
        }
        self.so_far = so_far;
        so_far - self.before
    }
}

/// The address of a node, in all its incarnations.
pub(crate) fn address(index: usize) -> IpAddr {
    IpAddr::from([192, 0, 2, u8::try_from(index).expect("few replicas")])
}

pub(super) fn cluster_key() -> ClusterKey {
    ClusterKey::new(1, &[7; 32], ClusterId::from_name("simulated"))
}

impl Node {
    /// A node with an empty disk, not started yet.
    pub(super) fn new(
        index: usize,
        options: &Options,
        planted: Option<PlantedBug>,
        random: &mut Random,
    ) -> Self {
        let disk = SimDisk::with(planted);
        disk.find_out_at_sync(options.full_at_sync[index]);
        Self {
            machine: Machine::new(index, options),
            replica: None,
            incarnation: Incarnation(random.between(1, 1 << 40)),
            inbox: Vec::new(),
            wake_at: u64::MAX,
            late_wakes: 0,
            was_within_message: false,
            paused_until: 0,
            stutter: None,
            clock_offset: random.below(1_000 * SECOND),
            drift: options.drift[index],
            disk,
            store: Store::default(),
            has_damaged_bodies: false,
            has_copied_files: false,
            copy_has_failed: false,
            storage: None,
            log: DiskLog::default(),
            snapshots: BTreeMap::from([(0, 0)]),
            snapshot: 0,
            snapshot_wanted: 0,
            snapshot_busy: false,
            snapshot_asked: None,
            images: [None, None],
            appended: None,
            cut: None,
            copy: None,
            rotten: false,
            readable: (ViewNumber::NONE, 0),
            begun_lost: false,
            may_lack_its_end: false,
            unwarned: None,
            base: 0,
            replacement: None,
            replaced: 0,
            unwritten: Vec::new(),
            unsynced: false,
            syncing: false,
            hangs: false,
            full: false,
            unteachable: false,
            withholds: false,
            crash_in: None,
            leaving: None,
            gone: index >= options.first_replicas(),
            delivered: 0,
            promised: ViewNumber::NONE,
            open: BTreeSet::new(),
            working: BTreeSet::new(),
            has_jobs_since: None,
            due_since: [None; 2],
            holds_upgrade: false,
            heard: vec![Said::default(); options.replicas],
            genuine: HashSet::default(),
            resent: Budgeted::default(),

            pieces_taken_over: 0,
        }
    }

    /// Its local clock jumps ahead.
    pub(super) fn jump(&mut self, by: u64) {
        self.clock_offset += by;
    }

    pub(super) fn local(&self, now: u64) -> Instant {
        let drifted = i128::from(now) * i128::from(1_000_000 + self.drift) / 1_000_000;
        Instant(self.clock_offset + u64::try_from(drifted).expect("time goes on"))
    }

    /// The first time at which the local clock shows `local`.
    pub(super) fn global(&self, local: Instant) -> u64 {
        let elapsed = i128::from(local.0.saturating_sub(self.clock_offset));
        let rate = i128::from(1_000_000 + self.drift);
        u64::try_from((elapsed * 1_000_000 + rate - 1) / rate).expect("time goes on")
    }
}

pub(super) fn new_replica(
    (index, machine): (usize, &Machine),
    options: &Options,
    planted: Option<PlantedBug>,
    incarnation: Incarnation,
    seed: u64,
    now: Instant,
    holds_upgrade: bool,
) -> Replica {
    let config = match options.changes_from {
        Some(_) => Config::with_list(machine.id, machine.list.clone()),
        None => Config::new(machine.id, options.replicas),
    };
    let mut config = config.expect("valid options");
    config.inits = machine.inits;
    config.start_wait = Duration::from_nanos(options.start_wait);
    config.waits_for_all = options.wait_for_all.contains(&index);
    config.planted = planted;
    if options.not_upgraded.contains(&index) {
        config.level = Level::PREVIOUS;
    }
    config.holds_upgrade = holds_upgrade;
    config.opens_cluster = options.opens;
    // The checks must catch a planted bug before a repair hides it.
    config.compare = options.hashing.filter(|_| planted.is_none()).map(|_| ComparePace {
        effects: Duration::from_millis(100),
        whole: Duration::from_millis(500),
        rest: 0,
    });
    config.max_message = options.max_message.unwrap_or(0);
    config.receive_buffer = options.receive_buffer;
    config.limits = options.limits;
    config.slice = options.slice.unwrap_or(config.slice);
    config.slowness_period =
        options.slowness_period.map_or(config.slowness_period, Duration::from_nanos);
    config.log_memory = options.log_memory[index];
    config.max_datagram = options.max_datagram[index];
    config.probes_paths = options.paths.are_probed;
    config.memory = options.keeping.memory[index];
    config.loose_bytes = options.keeping.loose_bytes;
    config.log_bytes = options.keeping.log_bytes;
    let bounds = Bounds::of(options);
    config.undelivered_window = bounds.undelivered;
    config.unstable_window = bounds.unstable;
    config.unnumbered_window = bounds.unnumbered;
    config.resends_per_ms = u32::try_from(bounds.resends_per_ms).expect("few");
    config.max_waiting = bounds.waiting;
    config.join_bound = bounds.join;
    Replica::new(config, incarnation, &cluster_key(), seed, now)
}
