//! The producers and workers of a load of jobs, and what they measure.

use std::cell::{Cell, RefCell};
use std::io;
use std::rc::Rc;
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use tokio::time::sleep;

use super::JobArguments;
use super::ledger::Ledger;
use super::metronome::Metronome;
use crate::cli::bench::measure::{Errors, histogram};
use crate::cli::bench::mix::Random;
use crate::client::{CallError, Client, NewJob, Outcome, ReceiveOptions, Received};

/// The pause after a call that failed, and while the workers are too far behind.
const PAUSE: Duration = Duration::from_millis(20);

/// What the producers and workers share.
pub(super) struct Load {
    pub queue: String,
    pub shape: JobArguments,
    /// It beats for each push, if the rate is fixed.
    metronome: Option<Metronome>,
    pub ledger: RefCell<Ledger>,
    pub figures: RefCell<Figures>,
    /// When the measurement began and ended.
    window: Cell<(Option<Instant>, Option<Instant>)>,
    /// From when no push begins.
    last_push: Cell<Option<Instant>>,
}

/// What a load has measured. Times are in nanoseconds, of pushes that were due during the measurement.
pub(super) struct Figures {
    /// How many jobs were acked during the measurement.
    pub finished: u64,
    /// Until a push was answered.
    pub to_answer: Histogram<u64>,
    /// Until a worker had a job.
    pub to_worker: Histogram<u64>,
    /// Of the whole run.
    pub errors: Errors,
}

impl Load {
    /// # Errors
    /// When the system gives no thread.
    pub(super) fn new(queue: String, shape: JobArguments) -> io::Result<Self> {
        let (to_answer, to_worker, errors) = (histogram(), histogram(), Errors::default());
        let pushes_a_second = shape.rate.map(|rate| f64::from(rate) / f64::from(shape.batch));
        Ok(Self {
            queue,
            shape,
            ledger: RefCell::new(Ledger::new(shape.size)),
            figures: RefCell::new(Figures { finished: 0, to_answer, to_worker, errors }),
            metronome: pushes_a_second.map(Metronome::start).transpose()?,
            window: Cell::default(),
            last_push: Cell::default(),
        })
    }

    pub(super) fn begin_measuring(&self) {
        self.window.set((Some(Instant::now()), None));
    }

    /// Gives how long was measured. At a fixed rate, pushes that are overdue can still begin for the time of `grace`: otherwise
    /// a stall at the end would not count.
    pub(super) fn end_measuring(&self, grace: Duration) -> Duration {
        let (begin, now) = (self.window.get().0, Instant::now());
        self.window.set((begin, Some(now)));
        self.metronome.iter().for_each(Metronome::stop);
        self.last_push.set(Some(if self.metronome.is_some() { now + grace } else { now }));
        begin.map_or(Duration::ZERO, |begin| now - begin)
    }

    /// Ends the grace.
    pub(super) fn stop_pushing(&self) {
        self.last_push.set(Some(Instant::now()));
    }

    /// How many jobs were due at the fixed rate, but never pushed.
    pub(super) fn not_pushed(&self) -> u64 {
        self.metronome.as_ref().map_or(0, Metronome::missed) * u64::from(self.shape.batch)
    }

    fn is_measured(&self, time: Instant) -> bool {
        let (begin, end) = self.window.get();
        begin.is_some_and(|begin| begin <= time) && end.is_none_or(|end| time < end)
    }

    /// Pushes until the load ends.
    pub(super) async fn produce(self: Rc<Self>, client: Client) {
        while let Some(due) = self.next_push().await {
            let numbers = self.ledger.borrow_mut().issue(self.shape.batch, due);
            let jobs = numbers.clone().map(|number| self.job(number));
            match client.send_jobs(&self.queue, jobs).await {
                Ok(_) => {
                    self.ledger.borrow_mut().answered(numbers);
                    if self.is_measured(due) {
                        record(&mut self.figures.borrow_mut().to_answer, due.elapsed());
                    }
                }
                Err(error) => {
                    if error.outcome() != Outcome::Unknown {
                        self.ledger.borrow_mut().refused(numbers);
                    }
                    self.fail(&error).await;
                }
            }
        }
    }

    /// Waits until a push can begin, and gives when it was due. None at the end.
    async fn next_push(&self) -> Option<Instant> {
        while self.last_push.get().is_none_or(|last| Instant::now() < last) {
            if !self.ledger.borrow().is_full() {
                return match &self.metronome {
                    Some(metronome) => metronome.next().await,
                    None => Some(Instant::now()),
                };
            }
            sleep(PAUSE).await;
        }
        None
    }

    fn job(&self, number: u64) -> NewJob {
        let JobArguments { priorities, groups, keys, delay, .. } = self.shape;
        let mut random = Random::new(number);
        let priority = random.below(priorities).cast_signed();
        let mut job = NewJob::new(self.ledger.borrow().body(number)).priority(priority);
        if groups > 0 {
            job = job.group(format!("group-{}", random.below(groups)));
        }
        if keys {
            // As long as a UUID.
            job = job.key(format!("{number:036}"));
        }
        if delay.is_zero() { job } else { job.delay(delay) }
    }

    /// Receives jobs and acks them with the next receive, until it is dropped.
    pub(super) async fn work(self: Rc<Self>, client: Client) {
        let mut leases = Vec::new();
        loop {
            let mut options = ReceiveOptions::default().max_items(self.shape.batch);
            if !leases.is_empty() {
                // Without a wait, the answer tells when the jobs were finished.
                options = options.acks(leases.iter().copied()).wait(Duration::ZERO);
            }
            match client.receive_jobs(&[&self.queue], options).await {
                Ok(received) => {
                    self.count(leases.len(), &received.answer);
                    leases = received.answer.jobs.iter().map(|job| job.lease).collect();
                }
                Err(error) => self.fail(&error).await,
            }
        }
    }

    fn count(&self, acks: usize, received: &Received) {
        let (now, mut figures) = (Instant::now(), self.figures.borrow_mut());
        if self.is_measured(now) {
            let lost = if received.was_repeated { 0 } else { received.lost.len() };
            figures.finished += acks.saturating_sub(lost) as u64;
        }
        let mut ledger = self.ledger.borrow_mut();
        let dues = received.jobs.iter().filter_map(|job| ledger.arrive(&job.body));
        for due in dues.filter(|due| self.is_measured(*due)) {
            record(&mut figures.to_worker, (now - due).saturating_sub(self.shape.delay));
        }
    }

    async fn fail(&self, error: &CallError) {
        self.figures.borrow_mut().errors.add(error.failure());
        sleep(PAUSE).await;
    }
}

fn record(times: &mut Histogram<u64>, time: Duration) {
    times.saturating_record(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX));
}
