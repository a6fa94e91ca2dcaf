//! The saves of one attempt: one at a time, each repeated until its outcome is known.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep};

use super::{FIRST_PAUSE, PAUSE, Trouble, Worker};
use crate::client::{Answered, CallError, Children, Job, Release, Results, ResultsOf, Save};
use crate::net::proto::{Progress, SaveRequest};

/// How long a flow waits for space. Its own parents and results can hold that space, so it must not wait for ever.
pub(super) const WAIT_FOR_SPACE: Duration = Duration::from_secs(60);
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

pub(super) struct Saver {
    pub(super) worker: Arc<Worker>,
    lease: u64,
    sent: Mutex<Sent>,
    /// What no save has taken yet.
    progress: watch::Sender<Option<Progress>>,
}

struct Sent {
    version: u64,
    /// A late try of it can still be executed. Another request of its version would then pass for a repeat.
    pending: Option<Save>,
}

impl Saver {
    pub(super) fn new(worker: Arc<Worker>, job: &Job) -> Self {
        let sent = Sent { version: job.saved().map_or(0, |it| it.version), pending: None };
        Self {
            worker,
            lease: job.lease,
            sent: Mutex::new(sent),
            progress: watch::Sender::new(None),
        }
    }

    pub(super) fn note_progress(&self, done: u64, total: u64) {
        self.progress.send_replace(Some(Progress { done, total }));
    }

    /// Saves the progress as it changes. Never ends, because the job can go on without that.
    pub(super) async fn report_progress<T>(&self) -> T {
        let mut noted = self.progress.subscribe();
        while noted.wait_for(Option::is_some).await.is_ok()
            && self.save(SaveRequest::default()).await.is_ok()
        {
            sleep(REPORT_EVERY).await;
        }
        pending().await
    }

    /// Adds the lease, the version and the progress. Can be dropped: the next call then completes this one.
    pub(super) async fn save(&self, request: SaveRequest) -> Result<Children, Stop> {
        let mut sent = self.sent.lock().await;
        let client = &self.worker.client;
        if let Some(earlier) = &sent.pending {
            self.insist("save", || client.save(earlier.clone())).await?;
        }
        sent.version += 1;
        let (lease, version, progress) =
            (self.lease, sent.version, self.progress.send_replace(None));
        let save = &*sent.pending.insert(Save(SaveRequest { lease, version, progress, ..request }));
        let children = self.insist("save", || client.save(save.clone())).await?;
        sent.pending = None;
        Ok(children)
    }

    /// Ends the lease until at most so many children are live.
    pub(super) async fn wait(&self, live: u64) -> Result<(), Stop> {
        match self.save(SaveRequest { wait: Some(live), ..SaveRequest::default() }).await {
            // An earlier try can have succeeded, and the job can be running again.
            Ok(_) | Err(Stop::Lost) => Ok(()),
            Err(stop) => Err(stop),
        }
    }

    pub(super) async fn results_after(&self, number: u64) -> Result<Results, Stop> {
        let list = || self.worker.client.list_results(ResultsOf::Lease(self.lease), PAGE, number);
        self.insist("read its results", list).await
    }

    async fn insist<T, F>(&self, what: &str, call: impl Fn() -> F) -> Result<T, Stop>
    where
        F: Future<Output = Result<Answered<T>, CallError>>,
    {
        let (mut pause, mut full_since, mut told) = (FIRST_PAUSE, None, String::new());
        loop {
            let error = match call().await {
                Ok(answered) => return Ok(answered.answer),
                Err(error) if error.reason() == "LEASE_LOST" => return Err(Stop::Lost),
                Err(error) => error,
            };
            // Short waits are how a limit is meant to work.
            if told != error.reason() && (pause == PAUSE || !is_full(&error)) {
                error.reason().clone_into(&mut told);
                self.worker.tell(Trouble::Failed(&error));
            }
            let goes_on = match is_full(&error) {
                true => full_since.get_or_insert_with(Instant::now).elapsed() < WAIT_FOR_SPACE,
                false => error.is_temporary(),
            };
            if !goes_on {
                let failed = Release::failed(format!(
                    "cannot {what}: {} ({})",
                    error.message(),
                    error.reason()
                ));
                let is_final = ["INVALID_ARGUMENT", "OUT_OF_RANGE", "PERMISSION_DENIED"]
                    .contains(&error.code());
                return Err(if is_final { failed.dead() } else { failed }.into());
            }
            sleep(pause).await;
            pause = PAUSE.min(2 * pause);
        }
    }
}

pub(super) fn is_full(error: &CallError) -> bool {
    ["QUEUE_AT_LIMIT", "ITEMS_FULL", "QUEUES_FULL", "STORAGE_FULL"].contains(&error.reason())
}
