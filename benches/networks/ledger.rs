//! Makes the jobs of one queue, and accounts for each of them.

use std::cell::{Cell, RefCell};
use std::ops::{Range, RangeBounds};
use std::time::Instant;

use crate::error::Result;
use crate::support::backlog::ledger::Bodies;
use crate::support::figures::{Figures, ms};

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
    /// When its push was due, and when it was answered.
    due: Instant,
    answer: Option<Instant>,
    /// When a worker first got it.
    arrival: Option<Instant>,
    finished: bool,
}

pub(crate) struct Ledger {
    bodies: Bodies,
    jobs: RefCell<Vec<Job>>,
    /// How many jobs are confirmed and not finished.
    pub(crate) backlog: Cell<usize>,
    pub(crate) finished: Cell<usize>,
    pub(crate) last_finish: Cell<Instant>,
}

impl Ledger {
    pub(crate) fn new(size: usize) -> Self {
        let bodies = Bodies::of_size(size);
        let (jobs, backlog, finished) = Default::default();
        Self { bodies, jobs, backlog, finished, last_finish: Cell::new(Instant::now()) }
    }

    pub(crate) fn issued(&self) -> usize {
        self.jobs.borrow().len()
    }

    /// The numbers of so many new jobs. Their times count from `due`.
    pub(crate) fn issue(&self, count: usize, due: Instant) -> Range<usize> {
        let numbers = self.issued()..self.issued() + count;
        let job = Job { push: Outcome::Unknown, due, answer: None, arrival: None, finished: false };
        self.jobs.borrow_mut().resize(numbers.end, job);
        numbers
    }

    pub(crate) fn body(&self, job: usize) -> Vec<u8> {
        self.bodies.of(job)
    }

    pub(crate) fn pushed(&self, jobs: Range<usize>, outcome: Outcome) {
        let now = Instant::now();
        for job in &mut self.jobs.borrow_mut()[jobs] {
            (job.push, job.answer) = (outcome, Some(now));
            // A worker can be faster than the producer's answer.
            if outcome == Outcome::Confirmed && !job.finished {
                self.backlog.update(|count| count + 1);
            }
        }
    }

    /// Checks every byte of a received body, notes its arrival, and returns its job.
    pub(crate) fn identify(&self, body: &[u8]) -> Result<usize> {
        let job = self.bodies.identify(body, self.issued())?;
        self.jobs.borrow_mut()[job].arrival.get_or_insert_with(Instant::now);
        Ok(job)
    }

    /// For each job that was due in a window, the ms until its push was answered, and until a worker had it.
    pub(crate) fn times(&self, window: impl RangeBounds<Instant>) -> Result<(Figures, Figures)> {
        let (mut send, mut to_worker) = (Figures::default(), Figures::default());
        for job in self.jobs.borrow().iter().filter(|job| window.contains(&job.due)) {
            send.add(ms(job.answer.ok_or("a push was never answered")? - job.due));
            to_worker.add(ms(job.arrival.ok_or("a job never came")? - job.due));
        }
        Ok((send, to_worker))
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
