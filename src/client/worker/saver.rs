//! The saves of one attempt: one at a time, each repeated until its outcome is known.

use std::future::pending;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep};

use super::{FIRST_PAUSE, PAUSE, Trouble, Worker};
use crate::client::{Answered, CallError, Children, Job, Release, Results, ResultsOf};
use crate::net::proto::release_request::Misfit;
use crate::net::proto::{
    Join, ListResultsRequest, Progress, ReadArchiveRequest, SaveRequest, SaveResponse, SignalWait,
    Verdict, list_results_request,
};

/// How long work that must not be repeated waits for space. Parents and results can hold that space, so not for ever.
pub(super) const WAIT_FOR_SPACE: Duration = Duration::from_secs(60);
/// How long any other save waits for space. Its slot may be needed by the jobs that would make some.
const BRIEFLY: Duration = Duration::from_secs(2);
/// The next attempt reads the number that follows this in its last error.
pub(super) const NO_SPACE: &str = "no space for a checkpoint of ";
/// How often progress is saved on its own.
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// One save can drop as many results.
const PAGE: u32 = 1_000;

/// Why an attempt cannot go on.
#[derive(Clone, Debug)]
pub(super) enum Stop {
    /// Its lease no longer counts.
    Lost,
    Release(Release),
}

impl From<Release> for Stop {
    fn from(release: Release) -> Self {
        Self::Release(release)
    }
}

/// What a job waits for without a worker.
#[derive(Clone)]
pub(super) enum Wait {
    /// That at most so many are live.
    Children(u64),
    /// Or for the end of a sleep.
    Signal(SignalWait),
}

pub(super) struct Saver {
    pub(super) worker: Arc<Worker>,
    pub(super) can_run_twice: bool,
    pub(super) expiry: Option<SystemTime>,
    lease: u64,
    sent: Mutex<Sent>,
    /// What no save has taken yet.
    progress: watch::Sender<Option<Progress>>,
}

struct Sent {
    version: u64,
    /// A late try of it can still be executed. Another request of its version would then pass for a repeat.
    pending: Option<SaveRequest>,
    /// The length of the latest checkpoint with its part of the archive, saved or not.
    length: usize,
    /// Of the latest response.
    children: Children,
}

impl Saver {
    pub(super) fn new(worker: Arc<Worker>, job: &Job) -> Self {
        let (version, length) = job.saved().map_or((0, 0), |it| (it.version, it.checkpoint.len()));
        let children = job.children().unwrap_or_default();
        Self {
            worker,
            can_run_twice: job.can_run_twice(),
            expiry: job.expire_time(),
            lease: job.lease,
            sent: Mutex::new(Sent { version, pending: None, length, children }),
            progress: watch::Sender::new(None),
        }
    }

    pub(super) fn note_progress(&self, done: u64, total: u64) {
        self.progress.send_replace(Some(Progress { done, total }));
    }

    /// Saves the progress as it changes. Never ends, because the job can go on without that.
    pub(super) async fn report_progress<T>(&self) -> T {
        let mut noted = self.progress.subscribe();
        while noted.wait_for(Option::is_some).await.is_ok() {
            match self.save(SaveRequest::default()).await {
                Ok(()) | Err(Stop::Release(Release { misfit: Misfit::Room, .. })) => {
                    sleep(REPORT_EVERY).await
                }
                Err(_) => break,
            }
        }
        pending().await
    }

    /// Adds the lease, the version and the progress. Can be dropped: the next call then completes this one.
    pub(super) async fn save(&self, request: SaveRequest) -> Result<(), Stop> {
        self.save_part(request, |_, _| None).await.map(drop)
    }

    /// If only so many children fit, `trim` takes the others out of the request, and gives its checkpoint. This then also gives the refusal.
    /// A late try of any of these requests can be the one that counts, so the run must end.
    pub(super) async fn save_part(
        &self,
        request: SaveRequest,
        trim: impl FnMut(&mut SaveRequest, usize) -> Option<Vec<u8>>,
    ) -> Result<(Children, Option<CallError>), Stop> {
        let sent = &mut *self.sent.lock().await;
        match self.send(sent, request, trim).await {
            Ok(refusal) => Ok((sent.children, refusal)),
            Err(error) => Err(self.cannot_save(sent, &error)),
        }
    }

    /// Ends the lease until that happens.
    pub(super) async fn wait(&self, wait: Wait) -> Result<(), Stop> {
        let mut request = SaveRequest::default();
        match wait {
            Wait::Children(live) => request.wait = Some(live),
            Wait::Signal(wait) => request.wait_for = Some(wait),
        }
        let sent = &mut *self.sent.lock().await;
        match self.send(sent, request, |_, _| None).await {
            Ok(_) => Ok(()),
            // An earlier try can have succeeded, and the job can be running again.
            Err(error) if error.reason() == "LEASE_LOST" => Ok(()),
            Err(error) => Err(self.cannot_save(sent, &error)),
        }
    }

    async fn send(
        &self,
        sent: &mut Sent,
        request: SaveRequest,
        mut trim: impl FnMut(&mut SaveRequest, usize) -> Option<Vec<u8>>,
    ) -> Result<Option<CallError>, CallError> {
        sent.length =
            request.checkpoint.as_ref().map_or(sent.length, |it| it.len() + request.archive.len());
        if let Some(earlier) = &sent.pending {
            self.call(earlier).await?;
        }
        sent.version += 1;
        let (lease, version, progress) =
            (self.lease, sent.version, self.progress.send_replace(None));
        let save = sent.pending.insert(SaveRequest { lease, version, progress, ..request });
        let mut refusal = None;
        let response = loop {
            match self.call(save).await {
                Err(error) if is_full(&error) && !save.children.is_empty() => {
                    let fits = error.metadata().get("fits").and_then(|it| it.parse().ok());
                    save.checkpoint =
                        fits.filter(|_| refusal.is_none()).and_then(|it| trim(save, it));
                    if save.checkpoint.is_none() {
                        *save = SaveRequest { lease, version, progress, ..SaveRequest::default() };
                    }
                    // Only a wait needs to know which try has counted. An empty save would make a new flow hold memory.
                    if save.children.is_empty() && sent.children.live == 0 {
                        return Ok(Some(error));
                    }
                    refusal = Some(error);
                }
                saved => break saved?,
            }
        };
        sent.pending = None;
        sent.children = response.children.unwrap_or_default().into();
        Ok(refusal)
    }

    async fn call(&self, save: &SaveRequest) -> Result<SaveResponse, CallError> {
        let patience = match self.can_run_twice {
            _ if !save.children.is_empty() => Duration::ZERO,
            true => BRIEFLY,
            false => WAIT_FOR_SPACE,
        };
        self.worker.client.check_ages(save.children.iter().flat_map(|batch| &batch.items))?;
        let call = || async { self.worker.client.call(save.clone()).await.typed(Some) };
        self.insist(patience, |_| false, call).await
    }

    fn cannot_save(&self, sent: &Sent, error: &CallError) -> Stop {
        if !is_full(error) || !self.can_run_twice {
            return cannot("save", error);
        }
        let why = format!("{NO_SPACE}{} bytes: {}", sent.length, error.message());
        Release::no_room(why).into()
    }

    /// The job's archive, or that of the dead job, which has so many bytes.
    pub(super) async fn archive(&self, bytes: u64, of_failure: bool) -> Result<Vec<u8>, Stop> {
        let mut all = Vec::new();
        while (all.len() as u64) < bytes {
            let request =
                ReadArchiveRequest { lease: self.lease, offset: all.len() as u64, of_failure };
            let ask = || async { self.worker.client.call(request).await.typed(Some) };
            let data = self.read("read its saved steps", ask).await?.data;
            if data.is_empty() {
                return Err(Release::failed("cannot read its saved steps: they end early").into());
            }
            all.extend(data);
        }
        Ok(all)
    }

    pub(super) async fn results_after(&self, number: u64) -> Result<Results, Stop> {
        let list = || self.worker.client.list_results(ResultsOf::Lease(self.lease), PAGE, number);
        self.read("read its results", list).await
    }

    /// None if children are live again, or have given results after this number.
    pub(super) async fn verdict(&self, after: u64, join: Join) -> Result<Option<Verdict>, Stop> {
        let by = Some(list_results_request::By::Lease(self.lease));
        let request = ListResultsRequest { by, after, page_size: 1, join: Some(join) };
        let ask = || async { self.worker.client.call(request.clone()).await.typed(Some) };
        Ok(self.read("read its results", ask).await?.verdict)
    }

    async fn read<T, F>(&self, what: &str, list: impl Fn() -> F) -> Result<T, Stop>
    where
        F: Future<Output = Result<Answered<T>, CallError>>,
    {
        // A grant can take days, so the job does not wait for it in its slot.
        let is_denied = |error: &CallError| error.code() == "PERMISSION_DENIED";
        self.insist(BRIEFLY, is_denied, list).await.map_err(|error| match is_denied(&error) {
            true => Release::misfit(error.message()).into(),
            false => cannot(what, &error),
        })
    }

    /// Repeats a call through an outage, and for this long while there is no space.
    async fn insist<T, F>(
        &self,
        patience: Duration,
        is_final: impl Fn(&CallError) -> bool,
        call: impl Fn() -> F,
    ) -> Result<T, CallError>
    where
        F: Future<Output = Result<Answered<T>, CallError>>,
    {
        let (mut pause, mut full_since, mut told) = (FIRST_PAUSE, None, String::new());
        loop {
            let error = match call().await {
                Ok(answered) => return Ok(answered.answer),
                Err(error) if error.reason() == "LEASE_LOST" || is_final(&error) => {
                    return Err(error);
                }
                Err(error) => error,
            };
            // Short waits are how a limit is meant to work.
            if told != error.reason() && (pause == PAUSE || !is_full(&error)) {
                error.reason().clone_into(&mut told);
                self.worker.tell(Trouble::Failed(&error));
            }
            let goes_on = match is_full(&error) {
                true => full_since.get_or_insert_with(Instant::now).elapsed() < patience,
                false => error.is_outage() && !lacks_other_right(&error),
            };
            if !goes_on {
                return Err(error);
            }
            sleep(pause).await;
            pause = PAUSE.min(2 * pause);
        }
    }
}

fn cannot(what: &str, error: &CallError) -> Stop {
    let failed =
        Release::failed(format!("cannot {what}: {} ({})", error.message(), error.reason()));
    match error.code() {
        _ if error.reason() == "LEASE_LOST" => Stop::Lost,
        "INVALID_ARGUMENT" | "OUT_OF_RANGE" | "PERMISSION_DENIED" => failed.dead().into(),
        _ => failed.into(),
    }
}

/// Whether the caller can work, but lacks a permission for what the job sends.
pub(super) fn lacks_other_right(error: &CallError) -> bool {
    let right = error.metadata().get("right");
    error.code() == "PERMISSION_DENIED"
        && !error.failure().is_in_doubt
        && right.is_none_or(|right| right != "work")
}

pub(super) fn is_full(error: &CallError) -> bool {
    ["QUEUE_AT_LIMIT", "ITEMS_FULL", "QUEUES_FULL", "STORAGE_FULL"].contains(&error.reason())
}
