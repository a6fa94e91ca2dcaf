//! A worker: receives items, runs a job for each, and keeps their leases while it does.

mod attempt;
mod cancellations;
mod finish;
mod flow;
mod handlers;
mod held;
mod leases;
mod name;
mod pace;
mod panics;
mod release;
mod results;
mod saver;
mod suspects;
mod tracebacks;
mod trouble;

use std::collections::HashMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use self::attempt::{Attempt, Attempts, Shared};
use self::cancellations::Cancellations;
use self::finish::Ending;
pub(crate) use self::flow::BATCH;
pub use self::flow::{Batch, Flow, InvalidBatch, Joined, SignalValue, Spawn, TimedOut};
use self::held::Held;
use self::leases::Asked;
use self::pace::{Pace, Turn};
pub(crate) use self::results::LABEL;
use self::results::{Child, Committer};
use self::saver::Stop;
pub use self::trouble::Trouble;
use super::{CallError, Client, Commit, Job, ReceiveOptions, Received, Release};
use crate::net::tasks::erased;

/// The most items of one receive.
const MOST: usize = 100;
/// How long a stop waits for a receive in flight. The jobs of an answer that nobody reads lose an attempt.
const LAST_ANSWER: Duration = Duration::from_millis(500);
/// How long to wait after a call that failed, until the next one.
const PAUSE: Duration = Duration::from_secs(1);
/// The first pause before a commit or a save is repeated. It doubles up to [`PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(50);
/// Once receives have had places to wait for this long, a refusal is news again.
const WARN_AFTER: Duration = Duration::from_secs(300);

/// Works on the items of queues until it is stopped.
///
/// Each item is done at least once: acked if its job ends well, given back if it fails or panics. While a job runs, its
/// lease is renewed. If the job is cancelled or removed, or another worker has got it after an outage, it is
/// dropped within about 2 s. The worker outlives outages of the cluster.
/// It also waits for a cluster that has not finished its upgrade to this library's release.
/// It starts no job whose lease has ended, and runs a [suspect](Job::is_suspect) alone.
///
/// The job history gets the [traceback](Release::traceback) of each failed attempt. To learn the place of a panic, the first job
/// adds a panic hook, which also calls the hook that was set before.
///
/// Renewals are tasks on the caller's runtime, so a job must not block its thread: use [`tokio::task::spawn_blocking`].
///
/// ```no_run
/// # async fn run(client: ftqueue::Client) -> Result<(), Box<dyn std::error::Error>> {
/// use ftqueue::{Job, Release, Worker};
///
/// async fn deliver(mail: Job) -> Result<(), Release> {
///     let text = String::from_utf8(mail.body)?;
///     println!("{text}");
///     Ok(())
/// }
///
/// let worker = Worker::new(client, ["mail"]).parallel(4);
/// // Until Ctrl-C; then what runs is finished.
/// worker.run_jobs(deliver, async { drop(tokio::signal::ctrl_c().await) }).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Worker {
    client: Client,
    queues: Vec<String>,
    batch_queues: Vec<String>,
    /// The tasks that have a failure handler.
    handled: Vec<String>,
    retry_delays: HashMap<String, RangeInclusive<Duration>>,
    name: String,
    parallel: usize,
    lease: Option<Duration>,
    time_limit: Option<Duration>,
    max_backoff: Duration,
    stop_unrenewed: bool,
    tell: Option<Tell>,
    is_forced: watch::Sender<bool>,
    held: Arc<Held>,
}

type Tell = Arc<dyn Fn(Trouble<'_>) + Send + Sync>;

impl Worker {
    /// A worker on these queues, up to 8. It takes items of earlier ones first, one at a time.
    pub fn new(client: Client, queues: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let queues = queues.into_iter().map(Into::into).collect();
        Self {
            client,
            queues,
            batch_queues: Vec::new(),
            handled: Vec::new(),
            retry_delays: HashMap::new(),
            name: name::of_this_process(),
            parallel: 1,
            lease: None,
            time_limit: None,
            max_backoff: Duration::ZERO,
            stop_unrenewed: false,
            tell: None,
            is_forced: watch::Sender::new(false),
            held: Arc::default(),
        }
    }

    /// The name that operators see on this worker's jobs: up to 100 bytes. The default is `host:pid`.
    #[must_use]
    pub fn name(self, name: impl Into<String>) -> Self {
        Self { name: name.into(), ..self }
    }

    /// Runs up to so many jobs at a time; 0 counts as 1.
    #[must_use]
    pub fn parallel(self, jobs: usize) -> Self {
        Self { parallel: jobs.max(1), ..self }
    }

    /// Leases items for this time, 1 s to 12 h, instead of the queue's. If a worker dies, others get its items after this
    /// time.
    #[must_use]
    pub fn lease(self, lease: Duration) -> Self {
        Self { lease: Some(lease), ..self }
    }

    /// Drops a job that runs for longer than this. Its attempt has failed. By default there is no limit.
    #[must_use]
    pub fn time_limit(self, limit: Duration) -> Self {
        Self { time_limit: Some(limit), ..self }
    }

    /// Turns on pauses after failures, and sets the longest one. The default is zero: no job waits because others failed.
    ///
    /// After three different items of a queue have failed in a row, the worker pauses for 0.5 s before each item of that queue.
    /// The pause doubles with each further item that fails, and ends when a job of that queue succeeds. The worker's other
    /// queues keep their speed. [`Release::untried`] and [`Release::snooze`] are neither failures nor successes.
    #[must_use]
    pub fn max_backoff(self, longest: Duration) -> Self {
        Self { max_backoff: longest, ..self }
    }

    /// Whether to drop a job when two thirds of its lease have passed without a renewal, before another worker can get its item.
    /// By default the job goes on, so an outage of the cluster wastes no work.
    #[must_use]
    pub fn stop_unrenewed(self, stop: bool) -> Self {
        Self { stop_unrenewed: stop, ..self }
    }

    /// The queues in which a [`Batch`] can start jobs, besides its own. Its sender chooses the jobs, but this worker pushes them
    /// with its own permissions. A batch with any other queue is dead.
    #[must_use]
    pub fn batch_queues(self, queues: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { batch_queues: queues.into_iter().map(Into::into).collect(), ..self }
    }

    /// Gives these tasks a failure handler in each of this worker's queues. Their names have up to 89 bytes.
    ///
    /// Each death of a job of the task `NAME`, also by a crash, a cancel or an expiry, then adds one job of the task
    /// `NAME.on_failure`. That has the dead job's arguments, and [`Job::failure`]. Without the failure, it is dead at once.
    ///
    /// The worker changes its queues when it starts, unless they list these tasks already. If that is refused, it reports
    /// [`Trouble::Undeclared`]. [`QueueUpdate::on_failure`](crate::QueueUpdate::on_failure) turns a handler off.
    #[must_use]
    pub fn on_failure(self, tasks: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { handled: tasks.into_iter().map(Into::into).collect(), ..self }
    }

    /// Gives a [task](Job::task) its own retry delays, in place of those of its queue, except after a crash. The delay after a job's
    /// first failed attempt is the start of the range. It doubles up to the end, without jitter.
    ///
    /// # Panics
    /// If the range is empty, or not within 1 s to 12 h.
    #[must_use]
    pub fn retry_delays(
        mut self,
        task: impl Into<String>,
        range: RangeInclusive<Duration>,
    ) -> Self {
        let allowed = Duration::from_secs(1)..=Duration::from_hours(12);
        let fits = allowed.contains(range.start()) && allowed.contains(range.end());
        assert!(fits && !range.is_empty(), "retry delays must rise within 1 s to 12 h: {range:?}");
        self.retry_delays.insert(task.into(), range);
        self
    }

    /// Calls `tell` for each trouble. Renewals wait for it, so it must not block, as a write to a full pipe does.
    /// By default, troubles are events of `tracing`.
    #[must_use]
    pub fn on_trouble(self, tell: impl Fn(Trouble<'_>) + Send + Sync + 'static) -> Self {
        Self { tell: Some(Arc::new(tell)), ..self }
    }

    /// Stops this worker and its clones for good, without finishing the running jobs: call it at a second Ctrl-C.
    ///
    /// [`Self::run_jobs`] drops the jobs, gives them back at no cost of an attempt, and returns once the cluster has them. But the
    /// attempt has failed if the queue allows only one. What a job has spawned goes on,
    /// unless dropping the job ends it.
    pub fn force_stop(&self) {
        self.is_forced.send_replace(true);
    }

    /// Works until `stop` ends, and then finishes the running jobs. If this future is dropped, so are the jobs, and others
    /// get their items when the leases have ended.
    ///
    /// # Errors
    /// When the replicas refuse to hand out anything, as for a queue's name that is too long. Also when the first calls cannot
    /// connect or are denied, because of the client's token, permissions or TLS settings. Once a replica has answered, the worker
    /// waits for these to be corrected.
    pub async fn run_jobs<Start, Running>(
        &self,
        job: Start,
        stop: impl Future<Output = ()>,
    ) -> Result<(), CallError>
    where
        Start: Fn(Job) -> Running,
        Running: Future<Output = Result<(), Release>> + Send + 'static,
    {
        let stage = move |item| {
            let running = job(item);
            async move { running.await.map(|()| Commit::default()) }
        };
        self.run_stage(stage, stop).await
    }

    /// As [`Self::run_jobs`], for a stage of a pipeline: a job gives its follow-ups, and the worker commits them with its ack.
    /// So they are sent exactly once, even if the job runs twice.
    ///
    /// While a queue has no capacity for them, the worker keeps the lease and tries again. If it is stopped meanwhile, they
    /// can exceed that queue's limits. If they still do not fit, it gives the item back as [`Self::force_stop`] does. If they are refused for another reason, such as a missing right, the
    /// attempt has failed.
    ///
    /// ```no_run
    /// # async fn run(client: ftqueue::Client) -> Result<(), ftqueue::CallError> {
    /// use ftqueue::{Commit, Job, Release, Worker};
    ///
    /// async fn shout(job: Job) -> Result<Commit, Release> {
    ///     Ok(Commit::default().send("loud", [job.body.to_ascii_uppercase()]))
    /// }
    ///
    /// Worker::new(client, ["quiet"]).run_stage(shout, std::future::pending()).await
    /// # }
    /// ```
    ///
    /// # Errors
    /// As [`Self::run_jobs`].
    pub async fn run_stage<Start, Running>(
        &self,
        job: Start,
        stop: impl Future<Output = ()>,
    ) -> Result<(), CallError>
    where
        Start: Fn(Job) -> Running,
        Running: Future<Output = Result<Commit, Release>> + Send + 'static,
    {
        let start = move |item: Job, _| {
            let child = Child::of(&item);
            let running = match flow::is_batch(&item, self) {
                true => Err(Release::failed("it is a batch, which needs Worker::run_flows")),
                false => self.refuse_forged(&item).map(|()| Box::pin(job(item))),
            };
            async move {
                let mut commit = running?.await?;
                if let Some(child) = child {
                    commit = child.returns(&(), commit)?;
                }
                Ok(Ending::Done(commit, None))
            }
        };
        self.run_any(start, stop).await
    }

    /// As [`Self::run_jobs`], for jobs with steps, progress, children or results: see [`Flow`]. If a job is a child, its parent
    /// gets the return value as JSON. The other methods give it `null`.
    ///
    /// # Errors
    /// As [`Self::run_jobs`].
    pub async fn run_flows<Start, Running, T>(
        &self,
        job: Start,
        stop: impl Future<Output = ()>,
    ) -> Result<(), CallError>
    where
        Start: Fn(Flow) -> Running + Send + Sync + 'static,
        Running: Future<Output = Result<T, Release>> + Send + 'static,
        T: serde::Serialize + Send + 'static,
    {
        let (worker, job) = (Arc::new(self.clone()), Arc::new(job));
        let start = move |item, attempt| {
            Box::pin(Flow::new(worker.clone(), item, attempt).drive(job.clone()))
        };
        self.run_any(start, stop).await
    }

    async fn run_any<Start, Running>(
        &self,
        job: Start,
        stop: impl Future<Output = ()>,
    ) -> Result<(), CallError>
    where
        Start: Fn(Job, Arc<Attempt>) -> Running,
        Running: Future<Output = Result<Ending, Stop>> + Send + 'static,
    {
        let mut stop = pin!(async {
            tokio::select! {
                () = stop => {}
                () = self.forced() => {}
            }
        });
        let (committer, committing) = Committer::new(self.client.clone());
        let shared = &Arc::new(Shared {
            committer,
            pace: Pace::new(&self.queues, self.max_backoff),
            tracebacks: tracebacks::Tracebacks::default(),
            cancellations: Cancellations::new(&self.client),
            is_stopping: AtomicBool::new(false),
            is_wary: AtomicBool::new(false),
        });
        let Shared { pace, cancellations, is_stopping, is_wary, .. } = &**shared;
        let mut watching = JoinSet::new();
        watching.spawn(erased(cancellations.clone().watch()));
        watching.spawn(erased(committing));
        let (mut sending, same, client) = (JoinSet::new(), shared.clone(), self.client.clone());
        sending.spawn(erased(async move { same.tracebacks.send(client).await }));
        if !self.handled.is_empty() {
            let refused = tokio::select! {
                () = &mut stop => return Ok(()),
                refused = Box::pin(self.declare()) => refused,
            };
            watching.spawn(erased(self.clone().declare_later(refused)));
        }
        // Owns `job`, which need not be `Sync`. `alive` is dropped with the job's future.
        let start = move |jobs: &mut Attempts,
                          (item, since): (Job, Asked),
                          alive: Option<oneshot::Sender<()>>| {
            let attempt = Arc::new(Attempt::new(shared.clone()));
            let running = job(item.clone(), attempt.clone());
            let reading = self.read_dead_steps(&item);
            let running = async move {
                let _alive = alive;
                if let Some(reading) = reading {
                    reading.await?;
                }
                running.await
            };
            jobs.spawn(self.clone().see_through(item, since, running, attempt));
        };
        let mut jobs = Attempts::new();
        let (mut items, mut was_answered, mut crowded) = (Vec::new(), false, None);
        let ended = 'working: loop {
            while let Some(ended) = jobs.try_join_next() {
                if let Ok(Some(next)) = ended {
                    start(&mut jobs, next, None);
                }
            }
            let free = self.parallel - jobs.len();
            let confirmed = {
                let has_asked = AtomicBool::new(false);
                // A receive is not cancelled when a job ends: an answer in flight would be lost, and its items delayed.
                let mut filling = pin!(async {
                    let turn = pace.turn().await;
                    let asked = Asked::now();
                    has_asked.store(true, Ordering::Relaxed);
                    let most = if is_wary.load(Ordering::Relaxed) { 1 } else { free };
                    items = self.next_items(turn, most, &mut was_answered, &mut crowded).await?;
                    self.confirm(&mut items, asked).await
                });
                loop {
                    tokio::select! {
                        biased;
                        () = &mut stop => {
                            is_stopping.store(true, Ordering::Relaxed);
                            if has_asked.load(Ordering::Relaxed) {
                                drop(timeout(LAST_ANSWER, filling).await);
                            }
                            break 'working Ok(());
                        }
                        confirmed = &mut filling, if free > 0 => break confirmed,
                        Some(ended) = jobs.join_next() => match ended {
                            Ok(Some(next)) => start(&mut jobs, next, None),
                            _ if free == 0 => continue 'working,
                            _ => {}
                        },
                    }
                }
            };
            let since = match confirmed {
                Ok(since) => since,
                Err(error) => break Err(error),
            };
            let Some(suspect) = items.iter().position(Job::is_suspect) else {
                is_wary.fetch_and(items.is_empty(), Ordering::Relaxed);
                items.drain(..).for_each(|item| start(&mut jobs, (item, since), None));
                continue;
            };
            is_wary.store(true, Ordering::Relaxed);
            items.swap(0, suspect);
            let (alive, ended) = oneshot::channel();
            tokio::select! {
                biased;
                () = &mut stop => break Ok(()),
                isolated = self.isolate(&mut items, since, &mut jobs) => match isolated {
                    Ok(Some(suspect)) => start(&mut jobs, suspect, Some(alive)),
                    Ok(None) => continue,
                    Err(error) => break Err(error),
                },
            }
            // Not until its commit, which can wait for room that only this worker makes.
            tokio::select! {
                () = &mut stop => break Ok(()),
                _ = ended => {}
            }
        };
        is_stopping.store(true, Ordering::Relaxed);
        self.give_back(&items).await;
        while let Some(ended) = jobs.join_next().await {
            if let Ok(Some((next, _))) = ended {
                self.give_back(&[next]).await;
            }
        }
        shared.tracebacks.close();
        drop(timeout(tracebacks::FLUSH, sending.join_next()).await);
        ended
    }

    /// How to receive so many items at most.
    fn options(&self, most: usize) -> ReceiveOptions {
        let max_items = u32::try_from(most.min(MOST)).unwrap_or(1);
        let options = ReceiveOptions::default().max_items(max_items).worker(&self.name);
        self.lease.into_iter().fold(options, ReceiveOptions::lease)
    }

    async fn receive(
        &self,
        turn: Turn<'_>,
        options: ReceiveOptions,
    ) -> Result<Received, CallError> {
        let queues: Vec<_> = turn.queues.iter().map(String::as_str).collect();
        let received = self.client.receive_jobs(&queues, options).await?.answer;
        received.jobs.iter().for_each(|job| turn.pace.received(&job.queue));
        Ok(received)
    }

    /// The next items; none after a failure that may pass. `crowded` is when a receive last found no place to wait.
    async fn next_items(
        &self,
        turn: Turn<'_>,
        free: usize,
        was_answered: &mut bool,
        crowded: &mut Option<Instant>,
    ) -> Result<Vec<Job>, CallError> {
        let options = self.options(turn.most(free));
        let mut options = turn.longest_wait().into_iter().fold(options, ReceiveOptions::wait);
        if !*was_answered {
            // A call that waits for items also tries to connect for that long, and a wrong setting would show late.
            options = options.wait(Duration::ZERO);
        }
        let receiving = async {
            self.held.reclaim(&self.client).await?;
            self.receive(turn, options).await
        };
        match receiving.await {
            Ok(received) => {
                *was_answered = true;
                Ok(received.jobs)
            }
            // Later, it is more likely a file that is being replaced.
            Err(error)
                if !*was_answered
                    && (error.failure().is_misconfigured || error.failure().is_denial()) =>
            {
                Err(error)
            }
            // The client has tried for the whole wait, with pauses. Each try would have taken a job that was there.
            Err(error) if error.metadata().get("resource").is_some_and(|it| it == "waits") => {
                if crowded.replace(Instant::now()).is_none_or(|last| last.elapsed() > WARN_AFTER) {
                    self.tell(Trouble::Polling(&error));
                }
                Ok(Vec::new())
            }
            // If the queues are full, other workers free space as they finish items.
            Err(error) if error.is_outage() || error.reason() == "ITEMS_FULL" => {
                self.tell(Trouble::Failed(&error));
                sleep(PAUSE).await;
                Ok(Vec::new())
            }
            Err(error) => Err(error),
        }
    }

    /// Ends once [`Self::force_stop`] has been called.
    async fn forced(&self) {
        drop(self.is_forced.subscribe().wait_for(|is_forced| *is_forced).await);
    }

    fn tell(&self, trouble: Trouble<'_>) {
        if matches!(trouble, Trouble::Failed(error) if error.is_outage()) {
            self.held.note_failure();
        }
        match (&self.tell, trouble) {
            (Some(tell), _) => tell(trouble),
            (None, Trouble::Postponed { .. } | Trouble::Misfit { .. } | Trouble::Declared(_)) => {
                tracing::info!("{trouble}")
            }
            (None, Trouble::Undeclared { .. }) => tracing::error!("{trouble}"),
            (None, _) => tracing::warn!("{trouble}"),
        }
    }
}

impl fmt::Debug for Worker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            client,
            queues,
            batch_queues,
            handled,
            retry_delays,
            name,
            parallel,
            lease,
            time_limit,
            max_backoff,
            stop_unrenewed,
            tell: _,
            is_forced: _,
            held: _,
        } = self;
        f.debug_struct("Worker")
            .field("client", client)
            .field("queues", queues)
            .field("batch_queues", batch_queues)
            .field("on_failure", handled)
            .field("retry_delays", retry_delays)
            .field("name", name)
            .field("parallel", parallel)
            .field("lease", lease)
            .field("time_limit", time_limit)
            .field("max_backoff", max_backoff)
            .field("stop_unrenewed", stop_unrenewed)
            .finish_non_exhaustive()
    }
}
