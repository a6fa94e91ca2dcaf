//! The options of one run, all drawn from the seed. This is swarm testing: each run has some faults and lacks others.

mod backlog;
mod changes;
mod faults;
mod flows;
mod jobs;
mod life;
mod slow;
mod sqs;
mod stalls;
mod swarm;
mod topics;

use ftqueue::testing::{Limits, MAX_TRANSFER};

pub(crate) use backlog::{Backlog, Keeping};
pub(crate) use changes::seed_with_changes;
pub(crate) use faults::{Broken, Cut, Fault, LinkFaults, Loss};
pub(crate) use jobs::{Jobs, RIGHT_WITHIN};
pub(crate) use life::LifeCycle;
pub(crate) use slow::seed_with_slow_replica;
use stalls::Stalls;
use swarm::Swarm;

use crate::carrier::Paths;
use crate::random::Random;

/// Nanoseconds.
pub(crate) const MICROSECOND: u64 = 1_000;
pub(crate) const MILLISECOND: u64 = 1_000 * MICROSECOND;
pub(crate) const SECOND: u64 = 1_000 * MILLISECOND;

/// Nothing is asked before this time: a view has formed.
pub(crate) const CALLS_FROM: u64 = 300 * MILLISECOND;

/// The longest sync of an ordinary disk.
pub(crate) const ORDINARY_SYNC: u64 = 100 * MILLISECOND;

/// More memory than the past entries of a run take.
pub(crate) const AMPLE_MEMORY: usize = 128 << 20;

/// All faults are drawn within this time after `CALLS_FROM`.
const FAULTS_WITHIN: u64 = 3 * SECOND;

/// The seeds of hunts begin here. Six of seven of their runs have a quarter of the usual operations. Such a run takes half the
/// time, and finds as much.
pub(crate) const HUNTS_FROM: u64 = 1_000_000_000;

/// Seeds from here on draw from every number of replicas that a cluster can have. Earlier ones never have nine, and must not
/// change: some are known for the bugs that they found. All nightly seeds are above this.
pub(crate) const EVERY_SIZE_FROM: u64 = 100_000_000_000_000;

/// From here on, every fifth seed has slices of a few steps. Earlier ones stay as they were.
const SHORT_SLICES_FROM: u64 = 2 * EVERY_SIZE_FROM;

/// Those seeds, counted from 0.
pub(crate) fn seed_with_short_slices(number: u64) -> u64 {
    SHORT_SLICES_FROM + 5 * number
}

/// The receive buffer that Linux long granted at most by default, as it counts it.
pub(crate) const SMALL_BUFFER: usize = 2 * 212_992;

const DATAGRAM_SIZES: [usize; 3] = [1_200, 1_400, 8_900];

/// The names that calls carry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Names {
    None,
    Short,
    /// So long that messages fill up.
    Long,
}

/// One run.
#[derive(Clone, Debug)]
pub(crate) struct Options {
    pub(crate) seed: u64,
    pub(crate) replicas: usize,
    /// How many of them make the first start, if the list changes. The others are spare machines.
    pub(crate) changes_from: Option<usize>,
    pub(crate) clients: usize,
    pub(crate) operations: usize,
    /// Whether it has a quarter of the usual operations, and of the usual time for faults.
    pub(crate) short: bool,
    pub(crate) queues: i64,
    /// The least and the most time on the wire.
    pub(crate) delay: (u64, u64),
    pub(crate) delay_most: u64,
    /// Faults by direction: `links[from][to]`.
    pub(crate) links: Vec<Vec<LinkFaults>>,
    pub(crate) cuts: Vec<Cut>,
    pub(crate) paths: Paths,
    /// How long a replica takes to handle its events.
    pub(crate) wake: Vec<(u64, u64)>,
    /// After how many steps of work on the queues a replica pauses, if not the default, and how long a step takes.
    pub(crate) slice: Option<u64>,
    pub(crate) step_time: u64,
    /// How long a sync takes.
    pub(crate) sync: Vec<(u64, u64)>,
    /// Clock rates, in millionths off.
    pub(crate) drift: Vec<i64>,
    /// Pauses of a replica: how often per second of its time, in thousandths, and how long at most.
    pub(crate) pause: (u64, u64),
    /// How often replicas compare the others' delays, if not by default.
    pub(crate) slowness_period: Option<u64>,
    /// Small windows, so that their limits are reached.
    pub(crate) small_windows: bool,
    /// How many calls have a deadline that may expire, in thousandths.
    pub(crate) impatient: u64,
    /// How many calls a client has in flight.
    pub(crate) pipeline: usize,
    /// What breaks when.
    pub(crate) faults: Vec<(u64, usize, Fault)>,
    /// What stays broken: fewer than half of the replicas.
    pub(crate) broken: Vec<(usize, Broken)>,
    /// How often a datagram to a replica that is down comes back refused, in thousandths.
    pub(crate) refusals: u64,
    /// How long a client thinks between two calls at most.
    pub(crate) think: u64,
    pub(crate) names: Names,
    /// The largest datagram of each replica, in bytes: small ones fill up.
    pub(crate) max_datagram: Vec<usize>,
    /// The longest message, in bytes. None for one datagram.
    pub(crate) max_message: Option<usize>,
    /// Whether the level and the limit come before the first call. Most stories leave out those entries.
    pub(crate) opens: bool,
    /// What bounds the windows, in bytes.
    pub(crate) receive_buffer: usize,
    /// How many calls bring a burst of long operations along, in thousandths.
    pub(crate) ballast: u64,
    /// How long a segment of the log is, in bytes: short, so that runs have many, and snapshots.
    pub(crate) segment: u64,
    /// Which replicas' disks report that they are full only at a sync.
    pub(crate) full_at_sync: Vec<bool>,
    /// How much memory past entries may take at each replica, in bytes. If it is little, a replica that was away must copy
    /// another one's storage.
    pub(crate) log_memory: Vec<usize>,
    /// Whether clients with named requests retry unanswered calls, and sometimes answered ones.
    pub(crate) retries: bool,
    /// How much the state machine may hold: a small table of requests forgets.
    pub(crate) limits: Limits,
    /// How often producers push to work queues; 0 if the run uses none.
    pub(crate) pushes: usize,
    /// How they leave a backlog of long bodies, if they do.
    pub(crate) backlog: Option<Backlog>,
    pub(crate) keeping: Keeping,
    /// Whether the jobs have times, priorities, groups and keys.
    pub(crate) jobs: Option<Jobs>,
    /// Whether producers also publish, if the run has any.
    pub(crate) topics: bool,
    /// Whether producers and workers act like clients of SQS, if the run has any.
    pub(crate) sqs: bool,
    /// Whether each push starts a flow.
    pub(crate) flows: bool,
    /// Whether some jobs of flows have failure handlers.
    pub(crate) handlers: bool,
    pub(crate) life_cycle: LifeCycle,
    /// Whether workers let jobs snooze.
    pub(crate) snoozes: bool,
    /// Whether queues of jobs get `rate_per_group`.
    pub(crate) group_rates: bool,
    /// How long it takes at most to hash a state. None if the replicas do not compare.
    pub(crate) hashing: Option<u64>,
    /// The replica in which a difference is planted.
    pub(crate) differs: Option<usize>,
    /// Which replicas start with `--wait-for-all`.
    pub(crate) wait_for_all: Vec<usize>,
    /// How long a replica waits after a start for the members of its last view.
    pub(crate) start_wait: u64,
    /// Whether a careless operator runs `init` for every empty disk, and not only once for replica 0.
    pub(crate) inits_all: bool,
    /// Which replicas run the release before: they know only its operations.
    pub(crate) not_upgraded: Vec<usize>,
}

impl Options {
    /// The options of a seed.
    pub(crate) fn of_seed(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0x6f70_7469_6f6e_7300);
        let replicas = if seed < EVERY_SIZE_FROM {
            random.pick(&[3, 3, 3, 5, 5, 7, 1])
        } else {
            random.pick(&[3, 3, 3, 5, 5, 7, 9, 1])
        };
        let replicas = changes::machines_of(seed).map_or(replicas, |(_, machines)| machines);
        let swarm = Swarm::draw(&mut random);
        let (swarm, lost_disks) = swarm.lost_disks(seed, replicas);
        let stalls = Stalls::draw(seed, replicas, &lost_disks);
        let links = (0..replicas)
            .map(|_| (0..replicas).map(|_| swarm.link(&mut random)).collect())
            .collect();
        let slowest = random.pick(&[50 * MICROSECOND, MILLISECOND, 10 * MILLISECOND]);
        let wake = (0..replicas)
            .map(|_| {
                let slow = random.per_mille(200);
                (0, if slow { slowest } else { 50 * MICROSECOND })
            })
            .collect();
        let sync = (0..replicas)
            .map(|_| {
                random.pick(&[
                    (0, 0),
                    (0, 100 * MICROSECOND),
                    (MILLISECOND, 5 * MILLISECOND),
                    (MILLISECOND, if swarm.slow_disks { ORDINARY_SYNC } else { MILLISECOND }),
                ])
            })
            .collect();
        let drift = (0..replicas).map(|_| random.below(2_001) as i64 - 1_000).collect();
        let least = random.pick(&[10 * MICROSECOND, 50 * MICROSECOND, 500 * MICROSECOND]);
        let clients = random.pick(&[1, 4, 16, 64, 128]);
        let short = seed >= HUNTS_FROM && !seed.is_multiple_of(7);
        let mut wide = Random::new(seed ^ 0x7769_6465_0000_0000);
        let drawn = Self {
            seed,
            replicas,
            changes_from: None,
            clients,
            operations: random.pick(&[2_000, 3_000]) / if short { 4 } else { 1 },
            short,
            queues: random.pick(&[1, 3, 8]),
            delay: (least, least + random.pick(&[0, 50 * MICROSECOND, MILLISECOND])),
            delay_most: random.pick(&[MILLISECOND, 20 * MILLISECOND, 200 * MILLISECOND]),
            links,
            cuts: [swarm.cuts(&mut random, replicas), swarm.partitions(&mut random, replicas)]
                .concat(),
            paths: Paths::default(),
            wake,
            slice: slice(seed),
            step_time: 0,
            sync,
            drift,
            pause: if swarm.pauses {
                (random.pick(&[200, 2_000]), 300 * MILLISECOND)
            } else {
                (0, 0)
            },
            slowness_period: None,
            small_windows: random.per_mille(300),
            impatient: random.pick(&[0, 0, 50]),
            pipeline: random.pick(&[1, 1, 1, 8]),
            faults: [swarm.faults(&mut random, replicas), lost_disks, stalls.faults.clone()]
                .concat(),
            broken: swarm.broken(&mut random, replicas),
            refusals: random.pick(&[0, 500, 1_000]),
            think: if swarm.breaks() {
                random.pick(&[MILLISECOND, 20 * MILLISECOND, 60 * MILLISECOND])
            } else {
                MILLISECOND / 2
            },
            names: random.pick(&[Names::None, Names::Short, Names::Short, Names::Long]),
            max_datagram: datagram_sizes(&mut wide, random.pick(&DATAGRAM_SIZES), replicas),
            opens: true,
            max_message: wide.pick(&[
                None,
                Some(2_500),
                Some(6_000),
                Some(MAX_TRANSFER),
                Some(MAX_TRANSFER),
            ]),
            receive_buffer: wide.pick(&[0, SMALL_BUFFER, 8 << 20]),
            ballast: wide.pick(&[0, 0, 5, 20]),
            segment: if seed.is_multiple_of(2) { 2 << 10 } else { 16 << 10 },
            full_at_sync: full_at_sync(seed, replicas),
            log_memory: log_memory(seed, replicas),
            retries: random.per_mille(600),
            limits: if random.per_mille(300) {
                let answers_of_client = random.pick(&[1, 2, 4, 32]);
                let answers = random.pick(&[4, clients as u64, 3 * clients as u64]);
                let answers = answers.max(answers_of_client);
                Limits { answers, answers_of_client, ..Limits::DEFAULT }
            } else {
                Limits::DEFAULT
            },
            pushes: 0,
            backlog: None,
            jobs: None,
            topics: topics::has_topics(seed),
            sqs: sqs::has_sqs(seed),
            flows: false,
            handlers: false,
            life_cycle: LifeCycle::Present,
            hashing: Some(wide.pick(&[MILLISECOND, 20 * MILLISECOND, 200 * MILLISECOND])),
            differs: None,
            snoozes: false,
            group_rates: false,
            keeping: Keeping::ample(replicas),
            wait_for_all: Vec::new(),
            start_wait: 3 * SECOND,
            inits_all: seed.is_multiple_of(3),
            not_upgraded: Vec::new(),
        };
        let options = stalls
            .into_options(drawn)
            .with_drawn_changes()
            .with_faults_under_load()
            .with_drawn_backlog()
            .with_drawn_slowness();
        let has_keys_or_cancels = options.pushes > 0 && (options.topics || options.sqs);
        if has_keys_or_cancels { options.with_drawn_life_cycle() } else { options }
    }

    /// The same, with all faults before the load ends. A later fault would test nothing, and many callers finish soon.
    fn with_faults_under_load(mut self) -> Self {
        let lasts = match self.clients * self.pipeline {
            ..=32 => FAULTS_WITHIN,
            33..=64 => 2 * SECOND,
            65..=256 => SECOND,
            _ => 400 * MILLISECOND,
        };
        let lasts = if self.short { lasts / 4 } else { lasts };
        let sooner = |at: u64| match at.checked_sub(CALLS_FROM) {
            Some(after) => CALLS_FROM + after * lasts / FAULTS_WITHIN,
            None => at,
        };
        for (at, ..) in &mut self.faults {
            *at = sooner(*at);
        }
        for cut in &mut self.cuts {
            let lasts = cut.until - cut.since;
            cut.since = sooner(cut.since);
            cut.until = cut.since + lasts;
        }
        self
    }

    /// The same with a majority of disks that is lost under load, and none before.
    pub(crate) fn with_lost_majority(mut self) -> Self {
        let mut random = Random::new(self.seed ^ 0x6d61_6a6f_7269_7479);
        self.faults.retain(|(_, _, fault)| {
            let (crash, leave) = (matches!(fault, Fault::Crash { .. }), *fault == Fault::Leave);
            crash || leave || matches!(fault, Fault::Pause { .. } | Fault::Jump { .. })
        });
        let at = CALLS_FROM + random.below(SECOND);
        self.faults.push((at, 0, Fault::LoseMajority));
        self.broken.clear();
        self.ballast = 0;
        // Bodies then get numbers that lost ones had.
        self.backlog.iter_mut().for_each(|backlog| backlog.outlasts_faults = true);
        // What is left of a disk is read by a command that knows no others.
        self.limits = Limits::DEFAULT;
        self
    }

    /// The latest time at which the faults end. By then each has begun and lasted. A longer run would add nothing new, and would
    /// double the steps of runs with few clients.
    pub(crate) fn faults_until(&self) -> u64 {
        let latest = if self.short { 4 * SECOND } else { 7 * SECOND };
        self.ends_early().map_or(latest, |end| end.min(latest))
    }

    /// In half of the runs the faults end soon after the last one begins. A replica then breaks permanently while others still
    /// recover.
    pub(crate) fn ends_early(&self) -> Option<u64> {
        let mut random = Random::new(self.seed ^ 0x756e_7469_6c00_0000);
        let soon = random.pick(&[10 * MILLISECOND, 100 * MILLISECOND, SECOND]);
        let back = |fault: &Fault| match fault {
            Fault::Crash { down_for, .. } | Fault::LoseDisk { down_for, .. } => *down_for,
            _ => 0,
        };
        let last = self.faults.iter().map(|(at, _, fault)| at + back(fault)).max()?;
        random.per_mille(500).then(|| last + random.below(soon))
    }

    /// Whether the ring can repair all faults of this run by itself. The view must not change then.
    pub(crate) fn is_calm(&self) -> bool {
        let mild = |link: &LinkFaults| link.loss <= 50 && link.burst == 0 && link.clog == 0;
        self.faults.is_empty()
            && self.differs.is_none()
            && self.changes_from.is_none()
            && self.broken.is_empty()
            && self.cuts.is_empty()
            && self.pause == (0, 0)
            && self.links.iter().flatten().all(mild)
    }

    /// Whether a disk loses data in a way that only other replicas can detect.
    pub(crate) fn others_must_remember(&self) -> bool {
        must_be_remembered(&self.faults)
    }

    /// A cluster in which nothing goes wrong: every link takes 1 ms, nothing else takes time, nobody calls.
    pub(crate) fn quiet(replicas: usize) -> Self {
        Self {
            seed: 1,
            replicas,
            changes_from: None,
            clients: 0,
            operations: 0,
            short: false,
            queues: 1,
            delay: (MILLISECOND, MILLISECOND),
            delay_most: 0,
            links: vec![vec![LinkFaults::default(); replicas]; replicas],
            cuts: Vec::new(),
            paths: Paths::default(),
            wake: vec![(0, 0); replicas],
            slice: None,
            step_time: 0,
            sync: vec![(0, 0); replicas],
            drift: vec![0; replicas],
            pause: (0, 0),
            slowness_period: None,
            small_windows: false,
            impatient: 0,
            names: Names::None,
            max_datagram: vec![1_400; replicas],
            max_message: None,
            opens: true,
            receive_buffer: SMALL_BUFFER,
            ballast: 0,
            segment: 16 << 10,
            full_at_sync: vec![false; replicas],
            log_memory: vec![AMPLE_MEMORY; replicas],
            pipeline: 1,
            faults: Vec::new(),
            broken: Vec::new(),
            refusals: 0,
            think: MILLISECOND / 2,
            retries: false,
            limits: Limits::DEFAULT,
            pushes: 0,
            backlog: None,
            jobs: None,
            topics: false,
            sqs: false,
            flows: false,
            handlers: false,
            life_cycle: LifeCycle::Present,
            hashing: None,
            differs: None,
            snoozes: false,
            group_rates: false,
            keeping: Keeping::ample(replicas),
            wait_for_all: Vec::new(),
            start_wait: 30 * SECOND,
            inits_all: true,
            not_upgraded: Vec::new(),
        }
    }

    /// The same with producers and workers, and with fewer callers of the seven calls.
    pub(crate) fn with_workers(mut self) -> Self {
        if self.backlog.is_some() {
            return self;
        }
        (self.operations, self.pushes) = (self.operations / 10, 150);
        self.limits = Limits::DEFAULT;
        // A replica notices longer jumps of its clock; shorter ones end leases sooner, and no system's monotonic clock jumps.
        let noticed = 200 * MILLISECOND;
        self.faults.retain(|(_, _, fault)| !matches!(fault, Fault::Jump { by } if *by < noticed));
        self
    }

    /// A cluster of the previous release under a load that does not end, with workers. From seed 11 on, it has spare machines.
    pub(crate) fn before_upgrade(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0x7570_6772_6164_6500);
        let first = random.pick(&[3, 3, 5]);
        let changes_from = (seed > 10).then_some(first);
        let replicas = first + changes_from.map_or(0, |_| 2);
        Self {
            seed,
            changes_from,
            clients: 4,
            operations: 1_000_000,
            think: 20 * MILLISECOND,
            names: Names::Short,
            retries: true,
            pushes: 150,
            sync: vec![(0, random.pick(&[0, 5 * MILLISECOND])); replicas],
            log_memory: log_memory(seed, replicas),
            refusals: random.pick(&[0, 1_000]),
            not_upgraded: (0..first).collect(),
            hashing: Some(20 * MILLISECOND),
            ..Self::lossy(replicas, random.pick(&[0, 10, 50]))
        }
    }

    /// The same with jobs that have options and policies.
    pub(crate) fn before_upgrade_with_jobs(seed: u64) -> Self {
        let before = Self::before_upgrade(seed);
        let (operations, think) = (before.operations, before.think);
        let mut options = Self { operations, think, pushes: 500, ..before.with_jobs() };
        if options.life_cycle != LifeCycle::Avoided {
            // The upgrade itself decides when the level rises.
            options.life_cycle = LifeCycle::Present;
        }
        if let Some(jobs) = &mut options.jobs {
            jobs.clocks.fill(Default::default());
            jobs.is_wild = false;
        }
        options
    }

    /// A local network under load, that loses datagrams.
    pub(crate) fn lossy(replicas: usize, loss: u64) -> Self {
        let link = LinkFaults { loss, ..LinkFaults::default() };
        Self {
            clients: 64,
            operations: 10_000,
            max_message: Some(MAX_TRANSFER),
            delay: (50 * MICROSECOND, 60 * MICROSECOND),
            links: vec![vec![link; replicas]; replicas],
            wake: vec![(0, 10 * MICROSECOND); replicas],
            ..Self::quiet(replicas)
        }
    }
}

/// In a fifth of the runs the replicas' settings differ.
fn datagram_sizes(random: &mut Random, usual: usize, replicas: usize) -> Vec<usize> {
    let differ = random.per_mille(200);
    (0..replicas).map(|_| if differ { random.pick(&DATAGRAM_SIZES) } else { usual }).collect()
}

/// With short slices, every fault meets replicas in the middle of a message.
fn slice(seed: u64) -> Option<u64> {
    let is_short = seed >= SHORT_SLICES_FROM && seed.is_multiple_of(5);
    is_short.then(|| Random::new(seed ^ 0x736c_6963_6500_0000).pick(&[1, 5, 40]))
}

/// Every other disk.
fn full_at_sync(seed: u64, replicas: usize) -> Vec<bool> {
    let mut random = Random::new(seed ^ 0x6c61_7465_0000_0000);
    (0..replicas).map(|_| random.per_mille(500)).collect()
}

/// A third of all runs has little of it, at all replicas or at some. A replica that was away can then fetch what it lacks from
/// only some of the others.
fn log_memory(seed: u64, replicas: usize) -> Vec<usize> {
    let mut random = Random::new(seed ^ 0x6d65_6d6f_7279_0000);
    let (little, everywhere) = (seed.is_multiple_of(3), random.per_mille(500));
    let mut of_one =
        || if little && (everywhere || random.per_mille(600)) { 3 << 10 } else { AMPLE_MEMORY };
    (0..replicas).map(|_| of_one()).collect()
}

/// Whether a disk loses data in a way that only other replicas can detect: an old copy is put back, or the last write was
/// misdirected. The others must remember what it held, so none of them may crash.
fn must_be_remembered(faults: &[(u64, usize, Fault)]) -> bool {
    faults.iter().any(|(_, _, fault)| match fault {
        Fault::LoseDisk { how, .. } => matches!(how, Loss::OldCopy | Loss::Misdirected),
        _ => false,
    })
}
