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
const AT_LIMIT: &str = "QUEUE_AT_LIMIT";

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
        Ok(self.save_part(request, |_| {}).await?.0)
    }

    /// While the children's queue is at its limit, `halve` takes children out of the request. This then also gives the refusal.
    /// A late try of any of these requests can be the one that counts, so the run must end.
    pub(super) async fn save_part(
        &self,
        request: SaveRequest,
        mut halve: impl FnMut(&mut SaveRequest),
    ) -> Result<(Children, Option<CallError>), Stop> {
        let mut sent = self.sent.lock().await;
        let client = &self.worker.client;
        if let Some(earlier) = &sent.pending {
            self.insist(|| client.save(earlier.clone())).await.map_err(|it| cannot("save", &it))?;
        }
        sent.version += 1;
        let (lease, version, progress) =
            (self.lease, sent.version, self.progress.send_replace(None));
        let save = sent.pending.insert(Save(SaveRequest { lease, version, progress, ..request }));
        let mut at_limit = None;
        let children = loop {
            match self.insist(|| client.save(save.clone())).await {
                Err(error) if error.reason() == AT_LIMIT && !save.0.children.is_empty() => {
                    at_limit = Some(error);
                    halve(&mut save.0);
                }
                saved => break saved.map_err(|error| cannot("save", &error))?,
            }
        };
        sent.pending = None;
        Ok((children, at_limit))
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
        self.insist(list).await.map_err(|error| cannot("read its results", &error))
    }

    async fn insist<T, F>(&self, call: impl Fn() -> F) -> Result<T, CallError>
    where
        F: Future<Output = Result<Answered<T>, CallError>>,
    {
        let (mut pause, mut full_since, mut told) = (FIRST_PAUSE, None, String::new());
        loop {
            let error = match call().await {
                Ok(answered) => return Ok(answered.answer),
                Err(error) if ["LEASE_LOST", AT_LIMIT].contains(&error.reason()) => {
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
                true => full_since.get_or_insert_with(Instant::now).elapsed() < WAIT_FOR_SPACE,
                false => error.is_temporary(),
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

pub(super) fn is_full(error: &CallError) -> bool {
    [AT_LIMIT, "ITEMS_FULL", "QUEUES_FULL", "STORAGE_FULL"].contains(&error.reason())
}
