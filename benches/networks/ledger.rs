//! Makes the jobs of one queue, and accounts for each of them.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::sync::LazyLock;
use std::time::Instant;

use ring::rand::{SecureRandom, SystemRandom};

use crate::error::Result;

/// A body is its job's number, then a slice of these bytes. So checking all of it takes one comparison.
static RANDOM: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut bytes = vec![0; 2 << 20];
    SystemRandom::new().fill(&mut bytes).expect("the system has random bytes");
    bytes
});

/// What the producer knows of a push.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Outcome {
    Unknown,
    Confirmed,
    Refused,
}

#[derive(Clone)]
struct Job {
    push: Outcome,
    /// When a worker first got it.
    arrival: Option<Instant>,
    finished: bool,
}

pub(crate) struct Ledger {
    /// The length of each body: 8 bytes to 1 MiB.
    size: usize,
    jobs: RefCell<Vec<Job>>,
    /// How many jobs are confirmed and not finished.
    pub(crate) backlog: Cell<usize>,
    pub(crate) finished: Cell<usize>,
    pub(crate) last_finish: Cell<Instant>,
}

impl Ledger {
    pub(crate) fn new(size: usize) -> Self {
        LazyLock::force(&RANDOM);
        let (jobs, backlog, finished) = Default::default();
        Self { size, jobs, backlog, finished, last_finish: Cell::new(Instant::now()) }
    }

    pub(crate) fn issued(&self) -> usize {
        self.jobs.borrow().len()
    }

    /// The numbers of so many new jobs.
    pub(crate) fn issue(&self, count: usize) -> Range<usize> {
        let numbers = self.issued()..self.issued() + count;
        self.jobs
            .borrow_mut()
            .resize(numbers.end, Job { push: Outcome::Unknown, arrival: None, finished: false });
        numbers
    }

    pub(crate) fn body(&self, job: usize) -> Vec<u8> {
        [&(job as u64).to_le_bytes(), self.random_part(job)].concat()
    }

    fn random_part(&self, job: usize) -> &[u8] {
        &RANDOM[job * 7_919 % (RANDOM.len() / 2)..][..self.size - 8]
    }

    pub(crate) fn pushed(&self, jobs: Range<usize>, outcome: Outcome) {
        for job in &mut self.jobs.borrow_mut()[jobs] {
            job.push = outcome;
            // A worker can be faster than the producer's answer.
            if outcome == Outcome::Confirmed && !job.finished {
                self.backlog.update(|count| count + 1);
            }
        }
    }

    /// Checks every byte of a received body, notes its arrival, and returns its job.
    pub(crate) fn identify(&self, body: &[u8]) -> Result<usize> {
        let (number, rest) = body.split_first_chunk().ok_or("a body is too short")?;
        let job = u64::from_le_bytes(*number) as usize;
        if job >= self.issued() || rest != self.random_part(job) {
            return Err(format!("job {job} has a body that was never pushed").into());
        }
        self.jobs.borrow_mut()[job].arrival.get_or_insert_with(Instant::now);
        Ok(job)
    }

    /// When a worker first got a job.
    pub(crate) fn arrival(&self, job: usize) -> Option<Instant> {
        self.jobs.borrow()[job].arrival
    }

    pub(crate) fn finish(&self, number: usize) -> Result {
        let job = &mut self.jobs.borrow_mut()[number];
        if std::mem::replace(&mut job.finished, true) {
            return Err(format!("job {number} was finished twice").into());
        }
        if job.push == Outcome::Confirmed {
            self.backlog.update(|count| count - 1);
        }
        self.finished.update(|count| count + 1);
        self.last_finish.set(Instant::now());
        Ok(())
    }

    /// The final check. `left` is how many jobs the queue still has.
    pub(crate) fn balance(&self, left: usize) -> Result {
        let jobs = self.jobs.borrow();
        let count = |push, finished| {
            jobs.iter().filter(|it| it.push == push && it.finished == finished).count()
        };
        let (lost, refused) = (count(Outcome::Confirmed, false), count(Outcome::Refused, true));
        let extra = left.saturating_sub(count(Outcome::Unknown, false));
        if lost + refused + extra > 0 {
            return Err(format!(
                "{lost} jobs were lost, {refused} refused but executed, {extra} left over"
            )
            .into());
        }
        Ok(())
    }
}
