//! One run of a job's function. How it ends is noted here, so the function cannot hide that by ignoring an error.

use std::future::pending;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{self, Arc, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::{Mutex, MutexGuard, Notify};

use super::code;
use super::log::{Call, Entry, Log, Unfit, changed};
use crate::client::worker::attempt::Attempt;
use crate::client::worker::finish::Ending;
use crate::client::worker::patience::{OTHER_CODE, next_offer, next_try_for_space};
use crate::client::worker::saver::{Saver, Stop, Wait, is_for_flows};
use crate::client::{CallError, Commit, Job, Release, Results, Worker};
use crate::net::proto::SaveRequest;

/// The error by which a call ends the function in order to wait.
const WAITS: &str = "the job waits, and will run again";
const CAUGHT: &str = "the function caught the wait: pass the errors of spawn, join, fold, wait_for and sleep on with `?`";

pub(super) struct Run {
    pub(super) saver: Arc<Saver>,
    /// Locked during a call.
    log: Mutex<Log>,
    pub(super) attempt: Arc<Attempt>,
    /// Tells that the function must be dropped.
    pub(super) leaves: Notify,
    replays: AtomicBool,
    began: Instant,
    notes: sync::Mutex<Notes>,
}

/// A job that expires within this time finishes at a stop. It could be dead before another worker gets it.
const HAND_OVER: Duration = Duration::from_secs(3_600);

#[derive(Default)]
struct Notes {
    stop: Option<Stop>,
    /// Whether the stop is a mismatch.
    is_mismatch: bool,
    wait: Option<Wait>,
    follow_ups: Commit,
    /// When the latest new step finished.
    stepped: Option<Instant>,
}

/// A call in progress.
pub(super) struct Turn<'a> {
    pub(super) run: &'a Run,
    pub(super) log: MutexGuard<'a, Log>,
    pub(super) entry: Entry,
}

impl Run {
    pub(super) fn new(worker: Arc<Worker>, job: &Job, attempt: Arc<Attempt>) -> Self {
        let log = Log::of(job);
        let saver = Arc::new(Saver::new(worker, job));
        Self {
            saver,
            attempt,
            leaves: Notify::new(),
            replays: (log.replays() && job.source().is_none()).into(),
            began: Instant::now(),
            log: log.into(),
            notes: sync::Mutex::default(),
        }
    }

    pub(super) fn begin(&self, kind: &str, name: &str) -> Result<Turn<'_>, Release> {
        let mut log = self.log(kind).inspect_err(|_| self.discard())?;
        let entry = log
            .begin(Call { kind: kind.to_owned(), name: name.to_owned() })
            .map_err(|why| self.refuse(why))?;
        Ok(Turn { run: self, log, entry })
    }

    /// The log, if the function can do `what` now.
    pub(super) fn log(&self, what: &str) -> Result<MutexGuard<'_, Log>, Release> {
        if !matches!(*self.notes(), Notes { stop: None, wait: None, .. }) {
            return Err(self.die(CAUGHT));
        }
        self.log.try_lock().map_err(|_| {
            self.die(format!(
                "{what} comes inside or during another call of the flow: make them one at a time"
            ))
        })
    }

    pub(super) fn progress(&self, done: u64, total: u64) {
        if !self.replays.load(Ordering::Relaxed) {
            self.saver.note_progress(done, total);
        }
    }

    pub(super) fn follow_up(&self, add: impl FnOnce(Commit) -> Commit) {
        // Inside a step it would be lost, because the last run skips the step.
        if let Ok(_held) = self.log("a follow-up") {
            let so_far = self.take_follow_ups();
            self.notes().follow_ups = add(so_far);
        } else {
            self.discard();
        }
    }

    fn discard(&self) {
        self.attempt.has_discarded.store(true, Ordering::Relaxed);
    }

    /// Saves something other than an entry.
    pub(super) async fn save(&self, request: SaveRequest) -> Result<(), Release> {
        Box::pin(self.saver.save(request)).await.map_err(|stop| self.stop(stop))
    }

    pub(super) fn has_follow_ups(&self) -> bool {
        !self.notes().follow_ups.is_empty()
    }

    pub(super) fn take_follow_ups(&self) -> Commit {
        std::mem::take(&mut self.notes().follow_ups)
    }

    /// Gives the error that ends the function. So do the next five methods.
    pub(super) fn wait(&self, live: u64) -> Release {
        self.wait_for(Wait::Children(live))
    }

    pub(super) fn wait_for(&self, wait: Wait) -> Release {
        self.notes().wait = Some(wait);
        Release::failed(WAITS)
    }

    pub(super) fn refuse(&self, unfit: Unfit) -> Release {
        match unfit {
            Unfit::Mistake(why) => self.die(why),
            Unfit::Mismatch(why) => self.differ(why),
        }
    }

    /// The run does not fit what an earlier one has saved.
    pub(super) fn differ(&self, why: String) -> Release {
        let mut notes = self.notes();
        notes.is_mismatch |= notes.stop.is_none();
        drop(notes);
        self.die(why)
    }

    pub(super) fn die(&self, why: impl Into<String>) -> Release {
        self.stop(Release::failed(why).dead().into())
    }

    /// The first cause counts.
    pub(super) fn stop(&self, stop: Stop) -> Release {
        match self.notes().stop.get_or_insert(stop) {
            Stop::Lost => Release::failed("its lease no longer counts"),
            Stop::Release(release) => release.clone(),
        }
    }

    /// Frees the worker, which may be the one that must empty the children's queue.
    fn make_way(&self, live: u64, refusal: &CallError) -> Release {
        if live > 0 {
            return self.wait(live / 2);
        }
        let queue = refusal.metadata().get("queue").map_or("", String::as_str);
        let why = format!("no child fits into '{queue}': {}", refusal.message());
        // The application has set a queue's limit. A backlog of flows can take any time to drain.
        let delay = if refusal.reason() == "QUEUE_AT_LIMIT" && !is_for_flows(refusal) {
            next_offer(self.saver.due)
        } else {
            let since = self.notes().stepped.unwrap_or(self.began);
            Some(next_try_for_space(self.saver.due).max(self.attempt.shared.turns.delay(since)))
        };
        self.stop(Stop::Release(match delay {
            Some(delay) => Release::snooze(delay).because(why),
            None => Release::failed(why),
        }))
    }

    /// What becomes of a job whose function ended with this error.
    pub(super) async fn judge(&self, error: Release) -> Result<Ending, Stop> {
        let (stop, is_mismatch, wait) = {
            let notes = self.notes();
            if notes.wait.is_none() && !notes.follow_ups.is_empty() {
                self.discard();
            }
            (notes.stop.clone(), notes.is_mismatch, notes.wait.clone())
        };
        match (stop, wait) {
            (Some(Stop::Release(dead)), _) if is_mismatch => {
                Err(self.await_other_code(dead).await?.into())
            }
            (Some(stop), _) => Err(stop),
            (None, Some(wait)) if error.error.contains(WAITS) => {
                self.forget_mismatch(true).await;
                Ok(Ending::Waits(wait, self.saver.clone()))
            }
            (None, Some(_)) => Err(Release::failed(CAUGHT).because(error.error).dead().into()),
            (None, None) => {
                self.forget_mismatch(false).await;
                Err(error.into())
            }
        }
    }

    /// A mismatch is a mistake if this program wrote the checkpoint. Otherwise the job waits a day for one that fits.
    async fn await_other_code(&self, dead: Release) -> Result<Release, Stop> {
        let code = code::of_this_program().await;
        let Some(mut log) = self.log.try_lock().ok().filter(|log| !log.is_of(code)) else {
            return Ok(dead);
        };
        let since =
            log.mismatch().unwrap_or_else(|| UNIX_EPOCH.elapsed().unwrap_or_default().as_secs());
        if log.mismatch().is_none() {
            let checkpoint = Some(log.note_mismatch(since));
            self.saver.save(SaveRequest { checkpoint, ..SaveRequest::default() }).await?;
        }
        Ok(match next_offer(UNIX_EPOCH.checked_add(Duration::from_secs(since))) {
            Some(delay) => Release::untried().delay(delay).because(OTHER_CODE),
            None => Release::failed("no worker with other code came for a day").dead(),
        }
        .because(dead.error))
    }

    /// If this run has fitted, a later mismatch gets a day of its own.
    async fn forget_mismatch(&self, waits: bool) {
        if let Ok(mut log) = self.log.try_lock()
            && log.mismatch().is_some()
            && (waits || !log.replays())
        {
            log.adopt(code::of_this_program().await);
            let request = SaveRequest { checkpoint: Some(log.encode()), ..SaveRequest::default() };
            // The run's own end matters more.
            drop(self.saver.save(request).await);
        }
    }

    fn notes(&self) -> sync::MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Turn<'_> {
    /// Succeeds if a new step can run now.
    pub(super) async fn prepare_step(&mut self) -> Result<(), Release> {
        let Run { saver, attempt, .. } = self.run;
        let is_stopping = attempt.shared.is_stopping.load(Ordering::Relaxed);
        let expires_soon = saver.expiry.is_some_and(|it| it < SystemTime::now() + HAND_OVER);
        if is_stopping && saver.can_run_twice && !expires_soon && self.log.has_finished_step() {
            // It would otherwise wait for a second delivery of its rate.
            self.run.stop(Release::not_begun().into());
            // The function could take an error for that of the step, and undo its earlier steps.
            self.run.leaves.notify_one();
            return pending().await;
        }
        // Otherwise the step would run again and again until its value fits.
        let Some(length) = self.log.lacked.take() else { return Ok(()) };
        self.log.adopt(code::of_this_program().await);
        let mut padded = self.log.encode();
        padded.resize(length.max(padded.len()), b' ');
        self.run.save(SaveRequest { checkpoint: Some(padded), ..SaveRequest::default() }).await
    }

    /// Saves the entry of a step, or the outcome of a wait. This attempt becomes the first.
    pub(super) async fn finish_step(&mut self, read_signal: u64) -> Result<(), Release> {
        let run = self.run;
        let (finished_step, _saving) = (run.saver.can_run_twice, run.attempt.saving.lock().await);
        self.save(SaveRequest { finished_step, read_signal, ..SaveRequest::default() }).await?;
        self.run.attempt.is_first_again.store(finished_step, Ordering::Relaxed);
        self.run.notes().stepped = Some(Instant::now());
        Ok(())
    }

    /// Saves the entry, together with this request.
    pub(super) async fn save(&mut self, request: SaveRequest) -> Result<(), Release> {
        self.save_part(request, |_, _, _| {}).await
    }

    /// As [`Saver::save_part`].
    pub(super) async fn save_part(
        &mut self,
        request: SaveRequest,
        mut halve: impl FnMut(&mut SaveRequest, &mut Entry, &mut Log),
    ) -> Result<(), Release> {
        // A step whose function made a mistake must run again after the repair.
        let stop = self.run.notes().stop.clone();
        if let Some(stop) = stop {
            return Err(self.run.stop(stop));
        }
        self.log.adopt(code::of_this_program().await);
        let checkpoint = Some(self.log.put(&self.entry).map_err(|why| self.run.die(why))?);
        let request = SaveRequest { checkpoint, ..request };
        let saving =
            self.run.saver.save_part(request, |it| halve(it, &mut self.entry, &mut self.log));
        let (children, refusal) = Box::pin(saving).await.map_err(|stop| self.run.stop(stop))?;
        self.log.children = children;
        refusal.map_or(Ok(()), |refusal| Err(self.run.make_way(children.live, &refusal)))
    }

    pub(super) async fn results_after(&mut self, number: u64) -> Result<Results, Release> {
        let page = Box::pin(self.run.saver.results_after(number))
            .await
            .map_err(|stop| self.run.stop(stop))?;
        self.log.children = page.children;
        Ok(page)
    }

    /// Puts a value into the entry, if later runs can read it.
    pub(super) fn set_value<T: Serialize + DeserializeOwned>(
        &mut self,
        value: T,
    ) -> Result<(), Release> {
        let json =
            serde_json::to_value(value).and_then(|json: Value| T::deserialize(&json).map(|_| json));
        self.entry.value = json.map_err(|error| {
            self.run
                .die(format!("the value of {} does not survive as JSON: {error}", self.entry.call))
        })?;
        Ok(())
    }

    pub(super) fn value<T: DeserializeOwned>(&self) -> Result<T, Release> {
        T::deserialize(&self.entry.value).map_err(|error| {
            self.run
                .differ(changed(&self.entry.call, &format!("expects another type there ({error})")))
        })
    }

    /// The call has succeeded.
    pub(super) fn end(mut self) {
        self.log.advance();
        self.run.replays.store(self.log.replays(), Ordering::Relaxed);
    }
}
