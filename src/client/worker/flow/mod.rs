//! Steps, progress, children and joins, by docs/reference/task-convention.md.
//!
//! A [`Flow`] is the function's handle on its [`run`], which replays the [`log`]. [`spawn`] and [`join`] have the calls about children,
//! and [`signal`] has the other waits.

mod batch;
mod code;
mod inputs;
mod join;
mod log;
mod run;
mod signal;
mod spawn;
mod task;

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub(crate) use self::batch::BATCH;
pub(super) use self::batch::is_batch;
pub use self::batch::{Batch, InvalidBatch};
pub use self::join::Joined;
use self::run::Run;
pub use self::signal::{SignalValue, TimedOut};
pub use self::spawn::Spawn;
use super::attempt::Attempt;
use super::finish::Ending;
use super::results::Child;
use super::saver::Stop;
use crate::client::{Job, NewJob, Release, Worker};

/// A running job of [`Worker::run_flows`]. It can save its place, start children, and wait for them or for a signal. It derefs to its [`Job`].
///
/// A job that waits frees its worker: the call returns an error, and **the function runs again from the top** afterwards. Calls
/// that have succeeded before then return what they saved. So pass their errors on with `?`, and make the same calls in each run.
///
/// These mistakes make the job dead at once, with its checkpoint: a name that is used twice, calls or inputs that differ between
/// runs, a wait whose error is not passed on, two calls at a time, and saved values of over 64 KiB in all.
///
/// If the calls or inputs differ because another executable saved them, the job waits a day for a worker that fits. The variable
/// `FTQUEUE_CODE_VERSION` replaces the executable's fingerprint. If the cluster has no space for a save, the job snoozes.
#[derive(Clone)]
pub struct Flow {
    job: Arc<Job>,
    run: Arc<Run>,
}

impl Flow {
    /// Awaits `work` and saves its value as JSON. Later runs return that value, and drop `work` without polling it.
    /// It can still run twice, if the worker dies before the save.
    ///
    /// A finished step makes this attempt the first. If the worker is stopping, a job that has finished one begins no further
    /// step: its function is dropped there, and it goes to another worker at no cost. Neither holds in a queue with a single attempt.
    ///
    /// # Errors
    /// That of `work`, or one that ends the run. After an error of `work`, the only call allowed is this step again.
    pub async fn step<T: Serialize + DeserializeOwned>(
        &self,
        name: &str,
        work: impl Future<Output = Result<T, Release>>,
    ) -> Result<T, Release> {
        let mut turn = self.run.begin("step", name)?;
        if !turn.log.replays() {
            if let Some(value) = turn.log.kept(&turn.entry.call) {
                turn.entry.value = value;
                turn.value::<T>()?;
            } else {
                turn.prepare_step().await?;
                turn.set_value(work.await?)?;
            }
            turn.finish_step(0).await?;
        }
        turn.value().inspect(|_| turn.end())
    }

    /// Reports how far the job is; `total` is 0 if unknown. It never blocks: the latest numbers are saved about once a second.
    /// It does nothing until this run has passed the calls of earlier runs.
    pub fn set_progress(&self, done: u64, total: u64) {
        self.run.progress(done, total);
    }

    /// Sends jobs together with this job's ack, so exactly once. The limits are those of [`Commit::send`](crate::Commit::send).
    pub fn then<I: Into<NewJob>>(&self, queue: &str, jobs: impl IntoIterator<Item = I>) {
        self.run.follow_up(|commit| commit.send(queue, jobs));
    }

    /// As [`Self::then`], to a topic.
    pub fn publish<I: Into<NewJob>>(&self, topic: &str, jobs: impl IntoIterator<Item = I>) {
        self.run.follow_up(|commit| commit.publish(topic, jobs));
    }

    /// As [`Self::then`], but the jobs become children of this job's parent. This job is dead unless the parent
    /// [allows](Spawn::allow_siblings) that.
    pub fn siblings<I: Into<NewJob>>(&self, queue: &str, jobs: impl IntoIterator<Item = I>) {
        self.run.follow_up(|commit| commit.siblings(queue, jobs));
    }

    /// While this lives, the job does not count as stopped.
    #[cfg(feature = "server")]
    pub(crate) fn remains(&self) -> tokio::sync::watch::Receiver<()> {
        self.run.attempt.remains.subscribe()
    }

    pub(super) fn new(worker: Arc<Worker>, job: Job, attempt: Arc<Attempt>) -> Self {
        Self { run: Arc::new(Run::new(worker, &job, attempt)), job: Arc::new(job) }
    }

    /// Runs the function once.
    pub(super) async fn drive<T: Serialize, F>(
        mut self,
        function: Arc<impl Fn(Self) -> F>,
    ) -> Result<Ending, Stop>
    where
        F: Future<Output = Result<T, Release>>,
    {
        let (run, child) = (self.run.clone(), Child::of(&self.job));
        let running = async {
            run.saver.worker.refuse_forged(&self)?;
            if is_batch(&self, &run.saver.worker) {
                let body = Box::pin(batch::run(&run, &self.job)).await?;
                let item = Arc::make_mut(&mut self.job);
                item.headers.remove(BATCH);
                item.body = body;
            }
            let value = function(self).await?;
            if run.log("the return")?.needs_join {
                Box::pin(run.join_at_end()).await?;
            }
            let (log, mut commit) = (run.log("the return")?, run.take_follow_ups());
            log.end().map_err(|why| run.refuse(why))?;
            if let Some(child) = child {
                commit = child.returns(&value, commit)?;
            }
            Ok(Ending::Done(commit, (log.children.total() > 0).then(|| run.saver.clone())))
        };
        let error = tokio::select! {
            biased;
            ended = running => match ended {
                Ok(ending) => return Ok(ending),
                Err(error) => error,
            },
            () = run.leaves.notified() => Release::not_begun(),
            never = async { Box::pin(run.saver.report_progress()).await } => never,
        };
        Box::pin(run.judge(error)).await
    }
}

impl Deref for Flow {
    type Target = Job;

    fn deref(&self) -> &Job {
        &self.job
    }
}

impl fmt::Debug for Flow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Flow").field("job", &self.job).finish_non_exhaustive()
    }
}
