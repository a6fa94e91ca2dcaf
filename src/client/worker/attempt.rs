//! One attempt of a job, from its start to its ack or release.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::cancellations::Cancellations;
use super::finish::Ending;
use super::leases::{Asked, Unkept};
use super::pace::Pace;
use super::panics::Place;
use super::results::Committer;
use super::saver::Stop;
use super::tracebacks::Tracebacks;
use super::{Trouble, Worker};
use crate::client::{Job, Release};

/// How long a time limit waits for a save. A job that hangs can have stopped polling its step.
const LONGEST_SAVE: Duration = Duration::from_secs(600);

/// The attempts in progress. An ack can bring the next job, which takes over the slot.
pub(super) type Attempts = JoinSet<Option<(Job, Asked)>>;

/// What the attempts of one run of a worker share.
pub(super) struct Shared {
    pub(super) pace: Pace,
    pub(super) cancellations: Cancellations,
    pub(super) committer: Committer,
    pub(super) tracebacks: Tracebacks,
    pub(super) is_stopping: AtomicBool,
    /// Whether the latest job was a suspect. The worker then receives one job at a time, and none with an ack.
    pub(super) is_wary: AtomicBool,
}

/// What a running job and its worker tell each other.
pub(super) struct Attempt {
    pub(super) shared: Arc<Shared>,
    /// Whether the job has finished a step, so that the cluster counts this attempt as the first.
    pub(super) is_first_again: AtomicBool,
    /// Whether the job's failure has cost it a follow-up.
    pub(super) has_discarded: AtomicBool,
    /// Locked while a finished step is saved. A time limit waits for that, or an outage would make the step run again.
    pub(super) saving: Mutex<()>,
    /// It has a receiver while something of the job outlives its future, such as a process.
    pub(super) remains: watch::Sender<()>,
}

impl Attempt {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        Self {
            shared,
            is_first_again: false.into(),
            has_discarded: false.into(),
            saving: Mutex::default(),
            remains: watch::Sender::new(()),
        }
    }
}

impl Worker {
    /// Runs a job to its end. Gives the job that came with its ack, if one did.
    pub(super) async fn see_through(
        self,
        item: Job,
        since: Asked,
        running: impl Future<Output = Result<Ending, Stop>> + Send + 'static,
        attempt: Arc<Attempt>,
    ) -> Option<(Job, Asked)> {
        let Shared { pace, cancellations, committer, is_stopping, .. } = &*attempt.shared;
        let _holding = self.held.hold(item.lease);
        // A task of its own: a panic fails this item alone.
        let (mut job, place) = (JoinSet::new(), Place::default());
        job.spawn(place.watch(running));
        let limit = self.time_limit.unwrap_or(Duration::MAX);
        let mut keeping = pin!(self.keep(&item, since));
        let result = tokio::select! {
            biased;
            Some(ended) = job.join_next() => ended.unwrap_or_else(|error| Err(place.failure(error).into())),
            _saved = async { sleep(limit).await; timeout(LONGEST_SAVE, attempt.saving.lock()).await } => {
                job.shutdown().await;
                Err(Release::failed(format!("stopped at the time limit of {limit:?}")).into())
            }
            () = self.forced() => {
                job.abort_all();
                // On another thread, the job can still come to its own end.
                let ended = job.join_next().await.and_then(Result::ok);
                ended.unwrap_or_else(|| Err(Release::interrupted(&item, "the worker was stopped").into()))
            }
            is_cancelled = cancellations.of(item.lease) => {
                job.shutdown().await;
                self.stopped(&item, is_cancelled, &attempt).await;
                return None;
            }
            unkept = &mut keeping => {
                job.shutdown().await;
                match unkept {
                    Unkept::Lost => self.stopped(&item, cancellations.explains(item.lease).await, &attempt).await,
                    Unkept::Unrenewed => self.tell(Trouble::Abandoned(&item)),
                }
                return None;
            }
        };
        if matches!(&result, Ok(Ending::Done(commit, None)) if commit.is_empty()) {
            pace.succeeded(&item.queue);
            return self.ack(&item, &attempt.shared).await;
        }
        // Boxed, so that a job which is only acked does not carry it.
        let mut reporting = Box::pin(async {
            match async { self.finish(&item, result?, committer, is_stopping).await }.await {
                Ok(()) => pace.succeeded(&item.queue),
                Err(Stop::Lost) => {
                    self.stopped(&item, cancellations.explains(item.lease).await, &attempt).await
                }
                Err(Stop::Release(release)) => self.release(&item, release, &attempt).await,
            }
        });
        tokio::select! {
            biased;
            () = &mut reporting => {}
            // The report itself can be why a renewal finds no lease.
            _ = keeping => reporting.await,
        }
        None
    }

    /// A job was dropped, because its lease no longer counts. After a cancel, its group and its failure handler wait for a release.
    async fn stopped(&self, item: &Job, is_cancelled: bool, attempt: &Attempt) {
        if !is_cancelled {
            return self.tell(Trouble::Lost(item));
        }
        self.tell(Trouble::Cancelled(item));
        attempt.remains.closed().await;
        // If this fails, they only wait for some seconds more.
        drop(Box::pin(self.client.release(&[item.lease], Release::failed("cancelled"))).await);
    }

    /// Acks a job, and gives the next one if that can start at once.
    async fn ack(&self, item: &Job, shared: &Shared) -> Option<(Job, Asked)> {
        let is_wary = || shared.is_wary.load(Ordering::Relaxed);
        let is_stopping = shared.is_stopping.load(Ordering::Relaxed);
        let receives = !is_stopping && !is_wary() && !self.held.may_have_ended();
        let turn = receives.then(|| shared.pace.turn_now());
        let Some(turn) = turn.filter(|turn| !turn.queues.is_empty()) else {
            if self.settle(item).await {
                self.tell(Trouble::Lost(item));
            }
            return None;
        };
        let (next, since) = self.ack_and_receive(turn, item).await?;
        // A suspect cannot start while the worker's main receive waits, and cancelling that could lose its answer. So the
        // suspect goes back to its place, where that receive finds it.
        if next.is_suspect() || is_wary() {
            self.give_back_surely(&[next]).await;
            return None;
        }
        Some((next, since))
    }
}
