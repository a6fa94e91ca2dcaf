//! Steps, progress, children and joins, by docs/reference/task-convention.md.
//!
//! A [`Flow`] is the function's handle on its [`run`]. Each call is a [`turn`], which takes an [`entry`] of the [`log`] or adds one to
//! the [`store`]. [`step`] has the calls with effects, [`spawn`] and [`join`] those about children, and [`signal`] the other waits.

mod batch;
mod entry;
mod inputs;
mod join;
mod log;
mod run;
mod signal;
mod spawn;
mod step;
mod store;
mod task;
mod turn;

use std::fmt;
use std::ops::Deref;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};

use serde::Serialize;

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
/// A job that waits frees its worker: the call never returns, the function's future is dropped, and **the function runs again from
/// the top** afterwards. Calls that have succeeded before then return what they saved. The same happens at a shutdown, after a
/// failed save, and while the cluster has no room. So the error of a call is that of a [step](Self::step), or means that the job is dead.
///
/// A deploy can remove calls. It must guard new ones with [`Self::added`], or the jobs that are past them wait for other code.
///
/// These mistakes make the job dead at once, with its checkpoint: a name that is used twice, two calls at a time, and a saved value
/// of over 1 MiB. So does a wait, sleep, join or fold inside `tokio::time::timeout` or `select!`, which could never end it.
#[derive(Clone)]
pub struct Flow {
    job: Arc<Job>,
    run: Arc<Run>,
}

impl Flow {
    /// Reports how far the job is; `total` is 0 if unknown. It never blocks: the latest numbers are saved about once a second.
    /// It does nothing until this run has passed the calls of earlier runs.
    pub fn set_progress(&self, done: u64, total: u64) {
        if !self.run.replays.load(Ordering::Relaxed) {
            self.run.saver.note_progress(done, total);
        }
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
        run.load(&self.job).await?;
        let running = async {
            run.saver.worker.refuse_forged(&self)?;
            if is_batch(&self, &run.saver.worker) {
                let body = run.call(Box::pin(batch::run(&run, &self.job))).await?;
                let item = Arc::make_mut(&mut self.job);
                item.headers.remove(BATCH);
                item.body = body;
            }
            let job = self.job.clone();
            let value = function(self).await?;
            let unread = run.log("the return")?.signalled_ahead(&job).map(ToString::to_string);
            if let Some(wait) = unread {
                return Err(run.differ(format!("code changed: the function returns before {wait}, which has got a signal. Keep that call inside `if !job.added(\"without it\")`")));
            }
            if !run.log("the return")?.unjoined.labels.is_empty() {
                run.call(Box::pin(run.join_at_end())).await?;
            }
            run.follow(false)?;
            let is_parent = run.log("the return")?.children.total() > 0;
            let mut commit = std::mem::take(&mut run.notes().follow_ups);
            if let Some(child) = child {
                commit = child.returns(&value, commit)?;
            }
            Ok(Ending::Done(commit, is_parent.then(|| run.saver.clone())))
        };
        // The function is dropped at the end of this block.
        let error = {
            let mut running = pin!(running);
            let error = tokio::select! {
                biased;
                ended = &mut running => match ended {
                    Ok(ending) => return Ok(ending),
                    Err(error) => Some(error),
                },
                () = run.leaves.notified() => None,
                never = async { Box::pin(run.saver.report_progress()).await } => never,
            };
            run.refuse_race(|| error.is_some() || can_wake(running));
            error.unwrap_or_default()
        };
        Box::pin(run.judge(error)).await
    }
}

/// Whether anything could make this future go on. A call that waits never does: it neither keeps its waker nor uses it.
fn can_wake(future: Pin<&mut impl Future>) -> bool {
    #[derive(Default)]
    struct Probe(AtomicBool);

    impl Wake for Probe {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    let probe = Arc::new(Probe::default());
    let is_ready = future.poll(&mut Context::from_waker(&Waker::from(probe.clone()))).is_ready();
    is_ready || Arc::into_inner(probe).is_none_or(|it| it.0.into_inner())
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
