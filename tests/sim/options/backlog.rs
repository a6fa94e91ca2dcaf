//! Runs with a backlog of long bodies. Their limits are so small that a few jobs bring files, sweeps, merges and healing.

use ftqueue::testing::MAX_TRANSFER;

use super::{CALLS_FROM, Fault, MICROSECOND, MILLISECOND, Options, SECOND};
use crate::random::Random;

/// More memory than the queues of a run take, in bytes.
const AMPLE: u64 = 20 << 30;

/// With slower disks, the workers' leases and deadlines would end before their answers come.
const LONGEST_SYNC: u64 = 400 * MILLISECOND;

/// How the replicas keep long bodies. All amounts are in bytes.
#[derive(Clone, Debug)]
pub(crate) struct Keeping {
    /// The memory of each replica.
    pub(crate) memory: Vec<u64>,
    /// As in the core's `Config`.
    pub(crate) loose_bytes: u64,
    pub(crate) log_bytes: u64,
    /// How much of its bodies a copy keeps.
    pub(crate) copied_loose: u64,
    /// How long a file of bodies takes besides its sync: at least, at most.
    pub(crate) file_time: (u64, u64),
    /// Whether storage measures its free space, and tells the replica.
    pub(crate) tells_space: bool,
    /// Whether the file system says how large it is. Some answer with zeros.
    pub(crate) knows_size: bool,
}

/// How producers and workers make a backlog.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Backlog {
    /// The longest pause of a producer, and that of a worker while the faults last.
    pub(crate) push_pause: u64,
    pub(crate) work_pause: u64,
    /// How many bodies are longer than one transfer, in thousandths.
    pub(crate) huge: u64,
    /// How many hand-outs end as dead items, in thousandths.
    pub(crate) dead: u64,
    /// Whether the producers go on when the faults end.
    pub(crate) outlasts_faults: bool,
}

impl Keeping {
    /// All bodies stay in memory, and free space is not measured.
    pub(super) fn ample(replicas: usize) -> Self {
        Self {
            memory: vec![AMPLE; replicas],
            loose_bytes: 256 << 20,
            log_bytes: 256 << 20,
            copied_loose: 256 << 20,
            file_time: (0, 0),
            tells_space: false,
            knows_size: true,
        }
    }
}

impl Options {
    /// Nearly a third of the seeds has a backlog. It has its own random numbers, so that it changes no other draw.
    pub(super) fn with_drawn_backlog(mut self) -> Self {
        let mut random = Random::new(self.seed ^ 0x6261_636b_6c6f_6700);
        (self.keeping.tells_space, self.keeping.knows_size) = (true, random.per_mille(600));
        // A backlog fills too slowly by messages of one datagram.
        if self.max_message.is_none()
            || self.longest_sync() > LONGEST_SYNC
            || !random.per_mille(340)
        {
            return self;
        }
        self = self.with_workers();
        self.pushes = random.pick(&[30, 60]) / if self.short { 2 } else { 1 };
        self.ballast = 0;
        let last_fault = self.faults.iter().map(|(at, ..)| *at).max().unwrap_or(0);
        let lasts = last_fault.saturating_sub(CALLS_FROM).clamp(SECOND / 2, 2 * SECOND);
        self.backlog = Some(Backlog {
            // Each of two producers pauses for half of this on average.
            push_pause: 4 * lasts / self.pushes as u64,
            work_pause: random.pick(&[20 * MILLISECOND, lasts / 4, lasts, 4 * lasts]),
            huge: random.pick(&[0, 0, 0, 20]),
            dead: random.pick(&[0, 100, 300]),
            outlasts_faults: false,
        });
        let loose_bytes = random.pick(&[600, 2 << 10, 6 << 10, 16 << 10]);
        self.keeping = Keeping {
            memory: (0..self.replicas).map(|_| random.pick(&[AMPLE, AMPLE, AMPLE / 2])).collect(),
            loose_bytes,
            log_bytes: random.pick(&[1 << 10, 4 * self.segment]),
            copied_loose: random.pick(&[0, loose_bytes]),
            file_time: (0, random.pick(&[100 * MICROSECOND, 5 * MILLISECOND, 40 * MILLISECOND])),
            ..self.keeping
        };
        if random.per_mille(500) {
            self.log_memory.fill(3 << 10);
        }
        self.add_faults_of_bodies(&mut random, lasts);
        self
    }

    pub(super) fn longest_sync(&self) -> u64 {
        let later = self.faults.iter().filter_map(|(_, _, fault)| match fault {
            Fault::DiskSlows { most, .. } => Some(*most),
            _ => None,
        });
        self.sync.iter().map(|(_, most)| *most).chain(later).max().unwrap_or(0)
    }

    /// Damaged body files and small disks, within so much time.
    fn add_faults_of_bodies(&mut self, random: &mut Random, lasts: u64) {
        let replicas = self.replicas;
        // While a replica is permanently broken, no replica can tell that a damaged body is lost.
        if self.broken.is_empty() && random.per_mille(300) {
            for _ in 0..random.pick(&[1, 4, 16]) {
                let node = random.below(replicas as u64) as usize;
                self.faults.push((CALLS_FROM + random.below(lasts), node, Fault::DamageBodies));
            }
        }
        if !self.others_must_remember() && random.per_mille(200) {
            for node in 0..random.pick(&[1, replicas]) {
                let room = random.between(10_000, 100_000);
                self.faults.push((CALLS_FROM, node, Fault::Full { room }));
            }
        }
    }

    /// A cluster without faults, whose producers and workers follow a script.
    pub(crate) fn for_scripted_backlog(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0x7363_7269_7074_0000);
        let (replicas, segment) = (random.pick(&[3, 3, 5]), 8 << 10);
        let loose_bytes = random.pick(&[8 << 10, 16 << 10]);
        Self {
            seed,
            segment,
            max_message: Some(MAX_TRANSFER),
            sync: vec![(0, random.pick(&[0, 2 * MILLISECOND])); replicas],
            log_memory: super::log_memory(seed, replicas),
            pushes: usize::MAX,
            backlog: Some(Backlog {
                push_pause: 100 * MILLISECOND,
                work_pause: 20 * MILLISECOND,
                huge: 0,
                dead: 0,
                outlasts_faults: false,
            }),
            keeping: Keeping {
                loose_bytes,
                // The runtime allows four segments. Here a snapshot takes as long as a producer needs for several more.
                log_bytes: 12 * segment,
                copied_loose: loose_bytes,
                file_time: (0, MILLISECOND),
                tells_space: true,
                ..Keeping::ample(replicas)
            },
            ..Self::quiet(replicas)
        }
    }
}
