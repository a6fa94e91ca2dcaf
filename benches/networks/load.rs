//! Producers and separate workers on one queue of either service.

use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::error::Result;
use crate::ledger::{Ledger, Outcome};
use crate::metronome::Metronome;
use crate::network::NODES;
use crate::options::{Options, Pushes};
use crate::wait::wait_for;

/// The most jobs in a push, a receive or an ack.
pub(crate) const BATCH: usize = 100;
/// How many connections the producers share. Each worker has its own.
pub(crate) const CONNECTIONS: usize = 6;
/// Producers pause while the workers are so many bytes behind.
const MAX_BACKLOG: usize = 256 << 20;

/// A new, empty queue with its connections.
pub(crate) trait Queue: 'static {
    /// What a producer keeps between its pushes.
    type Producer;

    fn producer(&self, number: usize) -> Self::Producer;
    /// Returns once the jobs are confirmed as durable.
    async fn push(
        &self,
        producer: &mut Self::Producer,
        jobs: Range<usize>,
        ledger: &Ledger,
    ) -> Result;
    /// Receives and acks jobs until it is dropped.
    async fn work(&self, worker: usize, ledger: &Ledger) -> Result;
    /// Deletes the queue. Returns how many jobs it still had.
    async fn delete(&self) -> Result<usize>;
}

/// The shape of a load.
#[derive(Clone, Copy)]
pub(crate) struct Mix {
    /// Bytes in a body.
    pub(crate) size: usize,
    /// Jobs in a push.
    pub(crate) batch: usize,
    pub(crate) producers: usize,
    pub(crate) workers: usize,
    /// Producers are spread over the first so many nodes.
    pub(crate) producer_nodes: usize,
    pub(crate) worker_nodes: usize,
}

impl Mix {
    pub(crate) fn new(options: &Options, size: usize, pushes: Pushes) -> Self {
        let batch = match pushes {
            Pushes::Single => 1,
            Pushes::Batch => (1_000_000 / size).clamp(1, BATCH),
        };
        let (producers, workers) = (options.producers, options.workers);
        Self { size, batch, producers, workers, producer_nodes: NODES, worker_nodes: NODES }
    }

    /// The node of each connection: those of the producers, then those of the workers.
    pub(crate) fn nodes(self) -> impl Iterator<Item = usize> {
        let producers = (0..self.producer_nodes).cycle().take(CONNECTIONS);
        producers.chain((0..self.worker_nodes).cycle().take(self.workers))
    }

    /// The MB in so many jobs.
    pub(crate) fn megabytes(&self, jobs: f64) -> f64 {
        jobs * self.size as f64 / 1e6
    }
}

pub(crate) struct Load<Q> {
    pub(crate) queue: Rc<Q>,
    pub(crate) ledger: Rc<Ledger>,
    mix: Mix,
    /// Producers stop once so many jobs are issued.
    quota: Rc<Cell<usize>>,
    producers: JoinSet<Result>,
    workers: JoinSet<Result>,
}

impl<Q: Queue> Load<Q> {
    pub(crate) fn new(queue: Q, mix: Mix) -> Self {
        let (quota, producers, workers) = Default::default();
        Self {
            queue: Rc::new(queue),
            ledger: Rc::new(Ledger::new(mix.size)),
            mix,
            quota,
            producers,
            workers,
        }
    }

    /// Starts workers and producers.
    pub(crate) fn start(&mut self) {
        self.work();
        self.produce(usize::MAX);
    }

    /// Starts producers that push so many jobs in all.
    pub(crate) fn produce(&mut self, jobs: usize) {
        self.quota.set(jobs);
        let (mix, has_workers) = (self.mix, !self.workers.is_empty());
        for number in 0..mix.producers {
            let (queue, ledger, quota) =
                (self.queue.clone(), self.ledger.clone(), self.quota.clone());
            self.producers.spawn_local(async move {
                let mut producer = queue.producer(number);
                while ledger.issued() < quota.get() {
                    if has_workers && ledger.backlog.get() * mix.size > MAX_BACKLOG {
                        sleep(Duration::from_millis(10)).await;
                        continue;
                    }
                    let jobs = ledger.issue(mix.batch, Instant::now());
                    queue.push(&mut producer, jobs.clone(), &ledger).await?;
                    ledger.pushed(jobs, Outcome::Confirmed);
                }
                Ok(())
            });
        }
    }

    /// Starts workers, and producers that push one job at each beat.
    pub(crate) fn start_paced(&mut self, metronome: &Rc<Metronome>) {
        self.work();
        for number in 0..self.mix.producers {
            let (queue, ledger, metronome) =
                (self.queue.clone(), self.ledger.clone(), metronome.clone());
            self.producers.spawn_local(async move {
                let mut producer = queue.producer(number);
                while let Some(due) = metronome.next().await {
                    let jobs = ledger.issue(1, due);
                    queue.push(&mut producer, jobs.clone(), &ledger).await?;
                    ledger.pushed(jobs, Outcome::Confirmed);
                }
                Ok(())
            });
        }
    }

    fn work(&mut self) {
        for number in self.workers.len()..self.mix.workers {
            let (queue, ledger) = (self.queue.clone(), self.ledger.clone());
            self.workers.spawn_local(async move { queue.work(number, &ledger).await });
        }
    }

    /// How many jobs are finished. Fails if a producer or a worker has failed.
    pub(crate) fn finished(&mut self) -> Result<usize> {
        while let Some(ended) =
            self.producers.try_join_next().or_else(|| self.workers.try_join_next())
        {
            ended??;
        }
        Ok(self.ledger.finished.get())
    }

    /// Pushes so many MB, and leaves them in the queue.
    pub(crate) async fn fill(&mut self, megabytes: usize) -> Result {
        self.produce(megabytes * 1_000_000 / self.mix.size);
        wait_for("the queue to fill", 120, async || {
            self.finished().map(|_| self.producers.is_empty())
        })
        .await
    }

    /// Stops the producers, finishes all jobs, accounts for them, and deletes the queue. Returns their number.
    pub(crate) async fn drain(&mut self) -> Result<usize> {
        self.quota.set(0);
        self.work();
        let drained = wait_for("the last jobs", 150, async || {
            self.finished()?;
            Ok(self.producers.is_empty() && self.ledger.backlog.get() == 0)
        });
        drained.await.map_err(|error| {
            let (pushes, jobs) = (self.producers.len(), self.ledger.backlog.get());
            format!("{error} ({pushes} pushes unconfirmed, {jobs} confirmed jobs unfinished)")
        })?;
        self.workers.shutdown().await;
        self.ledger.balance(self.queue.delete().await?)?;
        self.finished()
    }

    /// Pushes for a time, and drains. Returns the jobs a second from the first push to the last ack.
    pub(crate) async fn round(&mut self, time: Duration) -> Result<f64> {
        let begun = Instant::now();
        self.start();
        sleep(time).await;
        let jobs = self.drain().await?;
        Ok(jobs as f64 / (self.ledger.last_finish.get() - begun).as_secs_f64())
    }
}

/// A name that no other queue or client of this run has. It is as long as the names of the Rust client.
pub(crate) fn unique_name() -> String {
    thread_local!(static NEXT: Cell<u64> = const { Cell::new(0) });
    format!("bench-{:026}", NEXT.replace(NEXT.get() + 1))
}
