//! Makes jobs from their numbers, and accounts for each of them.

use std::ops::Range;
use std::sync::LazyLock;

use super::super::random::Random;

static NOISE: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut random = Random::new(0);
    (0..1 << 18).flat_map(|_| random.next().to_le_bytes()).collect()
});

/// A body is its job's number, then a slice of noise. So making it is one copy, and checking it one comparison.
pub(crate) struct Bodies(usize);

impl Bodies {
    /// Bodies of 8 bytes to 1 MiB.
    pub(crate) fn of_size(size: usize) -> Self {
        // Before any clock runs.
        LazyLock::force(&NOISE);
        Self(size)
    }

    pub(crate) fn of(&self, job: usize) -> Vec<u8> {
        [&(job as u64).to_le_bytes(), self.noise(job)].concat()
    }

    /// Compares every byte of a body, and returns its job, which is one of the first `issued`.
    pub(crate) fn identify(&self, body: &[u8], issued: usize) -> Result<usize, String> {
        let (number, rest) = body.split_first_chunk().ok_or("a body was cut short")?;
        let job = u64::from_le_bytes(*number) as usize;
        let is_whole = job < issued && rest == self.noise(job);
        if is_whole { Ok(job) } else { Err(format!("job {job} was changed")) }
    }

    fn noise(&self, job: usize) -> &'static [u8] {
        &NOISE[job * 7_919 % (NOISE.len() / 2)..][..self.0 - 8]
    }
}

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
    bodies: Bodies,
    fates: Vec<Fate>,
}

impl Ledger {
    pub(crate) fn new(size: usize) -> Self {
        Self { bodies: Bodies::of_size(size), fates: Vec::new() }
    }

    /// The numbers of so many new jobs.
    pub(crate) fn issue(&mut self, count: usize) -> Range<usize> {
        let jobs = self.fates.len()..self.fates.len() + count;
        self.fates.resize(jobs.end, Fate::Unknown);
        jobs
    }

    pub(crate) fn body(&self, job: usize) -> Vec<u8> {
        self.bodies.of(job)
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
        self.bodies.identify(body, self.fates.len()).unwrap()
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
