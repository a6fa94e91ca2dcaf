//! One run of a job's function. How it ends is noted here, so the function cannot hide that by ignoring an error.

use std::collections::{HashMap, HashSet};
use std::future::pending;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{self, Arc, PoisonError};

use tokio::sync::{Mutex, MutexGuard, Notify};

use super::entry::Call;
use super::log::Log;
use crate::client::worker::attempt::Attempt;
use crate::client::worker::saver::{Saver, Stop, Wait};
use crate::client::{Commit, Job, Release, StepFailed, Worker};
use crate::net::proto::SaveRequest;

pub(super) struct Run {
    pub(super) saver: Arc<Saver>,
    /// Locked during a call.
    pub(super) log: Mutex<Log>,
    pub(super) attempt: Arc<Attempt>,
    /// Tells that the function must be dropped.
    pub(super) leaves: Notify,
    pub(super) replays: AtomicBool,
    notes: sync::Mutex<Notes>,
}

/// Why a run ends, whatever its function returns.
#[derive(Clone)]
pub(super) enum End {
    Stop(Stop),
    Wait(Wait),
    /// The function goes on after this final error. The next run gets it from the log.
    Recovers(StepFailed),
}

/// How far the latest call has come.
#[derive(Default)]
pub(super) enum Latest {
    #[default]
    Ended,
    Open(Call),
    /// A step has given this error, or has not given anything yet. Also whether that is final.
    Failed(Release, bool),
    /// A step has given this saved error.
    Recovered(Release),
}

#[derive(Default)]
pub(super) struct Notes {
    pub(super) end: Option<End>,
    pub(super) latest: Latest,
    pub(super) follow_ups: Commit,
    pub(super) names: HashSet<String>,
    /// How often `added` was called with each name.
    pub(super) added: HashMap<String, u64>,
}

impl Run {
    pub(super) fn new(worker: Arc<Worker>, job: &Job, attempt: Arc<Attempt>) -> Self {
        let (saver, leaves) = (Arc::new(Saver::new(worker, job)), Notify::new());
        let (log, replays, notes) = Default::default();
        Self { saver, log, attempt, leaves, replays, notes }
    }

    /// Reads the log, before the function begins.
    pub(super) async fn load(&self, job: &Job) -> Result<(), Stop> {
        let bytes = job.saved().map_or(0, |it| it.archive_bytes);
        let log = Log::of(job, &Box::pin(self.saver.archive(bytes, false)).await?);
        // The handler of a dead letter is seldom the function that saved its log.
        self.replays.store(log.replays() && job.source().is_none(), Ordering::Relaxed);
        *self.log.lock().await = log;
        Ok(())
    }

    /// Makes a call of the function. It never returns if it ends the run of a job that goes on.
    pub(super) async fn call<T>(&self, call: impl Future<Output = T>) -> T {
        let outcome = call.await;
        match { self.notes().end.clone() } {
            None | Some(End::Stop(Stop::Release(Release { dead: true, .. }))) => outcome,
            Some(_) => pending().await,
        }
    }

    /// Succeeds if another call, or else the return, can follow the latest call.
    pub(super) fn follow(&self, is_call: bool) -> Result<(), Release> {
        let latest = std::mem::take(&mut self.notes().latest);
        Err(match latest {
            Latest::Ended | Latest::Recovered(_) => return Ok(()),
            Latest::Open(Call { kind, .. }) if kind == "step" && !is_call => return Ok(()),
            Latest::Failed(..) if !is_call => return Ok(()),
            Latest::Failed(Release { step: Some(step), .. }, true) => self.end(End::Recovers(*step)),
            Latest::Failed(error, _) => self.stop(error),
            // Only the next delivery tells whether that save counts.
            Latest::Open(call) if call.is_step() => {
                self.stop(Release::failed(format!("{call} was dropped during its save")))
            }
            Latest::Open(call) => self.die(format!(
                "{call} was dropped before its end, as by a timeout: await each call of a flow, one at a time"
            )),
        })
    }

    /// The log, if the function can do `what` now.
    pub(super) fn log(&self, what: &str) -> Result<MutexGuard<'_, Log>, Release> {
        self.goes_on()?;
        self.log.try_lock().map_err(|_| {
            self.die(format!(
                "{what} comes inside or during another call of the flow: make it outside the step, and one at a time"
            ))
        })
    }

    pub(super) fn goes_on(&self) -> Result<(), Release> {
        let end = self.notes().end.clone();
        end.map_or(Ok(()), |end| Err(self.end(end)))
    }

    pub(super) fn follow_up(&self, add: impl FnOnce(Commit) -> Commit) {
        // Inside a step it would be lost, because the last run skips the step.
        if let Ok(_held) = self.log("a follow-up") {
            let so_far = std::mem::take(&mut self.notes().follow_ups);
            self.notes().follow_ups = add(so_far);
        } else {
            self.attempt.has_discarded.store(true, Ordering::Relaxed);
        }
    }

    /// Saves something other than an entry.
    pub(super) async fn save(&self, request: SaveRequest) -> Result<(), Release> {
        Box::pin(self.saver.save(request)).await.map_err(|stop| self.stop(stop))
    }

    /// Gives the error that ends the call. So do the next four methods. The first cause counts.
    pub(super) fn end(&self, end: End) -> Release {
        match self.notes().end.get_or_insert(end) {
            End::Stop(Stop::Release(release)) if release.dead => return release.clone(),
            _ => self.leaves.notify_one(),
        }
        Release::not_begun()
    }

    pub(super) fn wait(&self, live: u64) -> Release {
        self.end(End::Wait(Wait::Children(live)))
    }

    /// The run does not fit what an earlier one has saved.
    pub(super) fn differ(&self, why: String) -> Release {
        self.stop(Release::misfit(why))
    }

    pub(super) fn die(&self, why: impl Into<String>) -> Release {
        self.stop(Release::failed(why).dead())
    }

    pub(super) fn stop(&self, stop: impl Into<Stop>) -> Release {
        self.end(End::Stop(stop.into()))
    }

    /// A timer or another future cannot end a wait, because it is dropped with the function. So such a race is a mistake.
    pub(super) fn refuse_race(&self, is_raced: impl FnOnce() -> bool) {
        let call = match &*self.notes() {
            // These wait only under load, so a mistake would show too late.
            Notes { latest: Latest::Open(call), .. } if call.is_step() || call.kind == "spawn" => {
                return;
            }
            Notes { end: Some(End::Wait(_)), latest: Latest::Open(call), .. } => call.clone(),
            _ => return,
        };
        if is_raced() {
            let why = format!(
                "{call} is inside a timeout, or is awaited together with another future. That cannot work, because a job that waits leaves its worker. Await one at a time, and use the timeout of wait_for, or Worker::time_limit"
            );
            self.notes().end = Some(End::Stop(Release::failed(why).dead().into()));
        }
    }

    pub(super) fn notes(&self) -> sync::MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
