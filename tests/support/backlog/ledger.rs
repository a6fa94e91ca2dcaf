//! Makes jobs from their numbers, and accounts for each of them.

use std::ops::Range;
use std::sync::LazyLock;

/// A body is its job's number, then a slice of these bytes. So making it is one copy, and checking it one comparison.
static NOISE: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let next = |state: &u64| {
        let state = state ^ (state << 13);
        let state = state ^ (state >> 7);
        Some(state ^ (state << 17))
    };
    let words = std::iter::successors(Some(0x9e37_79b9_7f4a_7c15), next);
    words.take(1 << 17).flat_map(u64::to_le_bytes).collect()
});

/// Where a job is, as far as its producer and its worker know.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Fate {
    /// Its push has no answer, so it may be in the queue or not.
    Unknown,
    Refused,
    Queued,
    Held,
    Acked,
    Dead,
}

pub(crate) struct Ledger {
    /// The length of each body: 8 bytes to 512 KiB.
    size: usize,
    fates: Vec<Fate>,
}

impl Ledger {
    pub(crate) fn new(size: usize) -> Self {
        Self { size, fates: Vec::new() }
    }

    /// The numbers of so many new jobs.
    pub(crate) fn issue(&mut self, count: usize) -> Range<usize> {
        let jobs = self.fates.len()..self.fates.len() + count;
        self.fates.resize(jobs.end, Fate::Unknown);
        jobs
    }

    pub(crate) fn body(&self, job: usize) -> Vec<u8> {
        [&(job as u64).to_le_bytes(), self.noise(job)].concat()
    }

    fn noise(&self, job: usize) -> &'static [u8] {
        &NOISE[job * 7_919 % (NOISE.len() / 2)..][..self.size - 8]
    }

    /// Notes the answer to a push. A worker can be faster than that answer.
    pub(crate) fn pushed(&mut self, jobs: Range<usize>, answer: Fate) {
        for job in jobs {
            match self.fates[job] {
                Fate::Unknown => self.fates[job] = answer,
                _ => assert_ne!(answer, Fate::Refused, "job {job} was refused and handed out"),
            }
        }
    }

    /// Compares every byte of a body, and returns its job.
    pub(crate) fn identify(&self, body: &[u8]) -> usize {
        let (number, rest) = body.split_first_chunk().expect("a body was cut short");
        let job = u64::from_le_bytes(*number) as usize;
        assert!(job < self.fates.len() && rest == self.noise(job), "job {job} was changed");
        job
    }

    /// The same for a body that a worker got, which must not have come before.
    pub(crate) fn received(&mut self, body: &[u8]) -> usize {
        let job = self.identify(body);
        let before = std::mem::replace(&mut self.fates[job], Fate::Held);
        assert!(matches!(before, Fate::Queued | Fate::Unknown), "job {job} came when {before:?}");
        job
    }

    pub(crate) fn set(&mut self, job: usize, fate: Fate) {
        self.fates[job] = fate;
    }

    pub(crate) fn with(&self, fate: Fate) -> Vec<usize> {
        (0..self.fates.len()).filter(|job| self.fates[*job] == fate).collect()
    }

    /// Changes one fate into another, for all jobs.
    pub(crate) fn change(&mut self, from: Fate, to: Fate) {
        self.fates.iter_mut().filter(|fate| **fate == from).for_each(|fate| *fate = to);
    }
}
