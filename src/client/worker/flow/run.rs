//! One run of a job's function. How it ends is noted here, so the function cannot hide that by ignoring an error.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{self, Arc, PoisonError};
use std::time::SystemTime;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::{Mutex, MutexGuard};

use super::log::{Call, Entry, Log, changed};
use super::task::next_offer;
use crate::client::worker::finish::Ending;
use crate::client::worker::saver::{Saver, Stop};
use crate::client::{CallError, Commit, Job, Release, Results, Worker};
use crate::net::proto::SaveRequest;

/// The error by which a call ends the function in order to wait.
const WAITS: &str = "the job waits for its children";
const CAUGHT: &str = "the function caught the wait for its children: pass the errors of spawn, join and fold on with `?`";

pub(super) struct Run {
    pub(super) saver: Arc<Saver>,
    /// Locked during a call.
    log: Mutex<Log>,
    due: Option<SystemTime>,
    replays: AtomicBool,
    notes: sync::Mutex<Notes>,
}

#[derive(Default)]
struct Notes {
    stop: Option<Stop>,
    wait: Option<u64>,
    follow_ups: Commit,
}

/// A call in progress.
pub(super) struct Turn<'a> {
    pub(super) run: &'a Run,
    pub(super) log: MutexGuard<'a, Log>,
    pub(super) entry: Entry,
}

impl Run {
    pub(super) fn new(worker: Arc<Worker>, job: &Job) -> Self {
        let (saver, log) = (Arc::new(Saver::new(worker, job)), Log::of(job));
        Self {
            saver,
            due: job.first_due(),
            replays: (log.replays() && job.source().is_none()).into(),
            log: log.into(),
            notes: sync::Mutex::default(),
        }
    }

    pub(super) fn begin(&self, kind: &str, name: &str) -> Result<Turn<'_>, Release> {
        let mut log = self.log(kind)?;
        let entry = log
            .begin(Call { kind: kind.to_owned(), name: name.to_owned() })
            .map_err(|why| self.die(why))?;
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
        }
    }

    pub(super) fn take_follow_ups(&self) -> Commit {
        std::mem::take(&mut self.notes().follow_ups)
    }

    /// Gives the error that ends the function. So do the next two methods.
    pub(super) fn wait(&self, live: u64) -> Release {
        self.notes().wait = Some(live);
        Release::failed(WAITS)
    }

    pub(super) fn die(&self, why: impl Into<String>) -> Release {
        self.stop(Release::failed(why).dead().into())
    }

    /// The first cause counts.
    fn stop(&self, stop: Stop) -> Release {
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
        self.stop(Stop::Release(match next_offer(self.due) {
            Some(delay) => Release::snooze(delay).because(why),
            None => Release::failed(why),
        }))
    }

    /// What becomes of a job whose function ended with this error.
    pub(super) fn judge(&self, error: Release) -> Result<Ending, Stop> {
        let notes = self.notes();
        match (&notes.stop, notes.wait) {
            (Some(stop), _) => Err(stop.clone()),
            (None, Some(live)) if error.error.contains(WAITS) => {
                Ok(Ending::Waits(live, self.saver.clone()))
            }
            (None, Some(_)) => Err(Release::failed(CAUGHT).because(error.error).dead().into()),
            (None, None) => Err(error.into()),
        }
    }

    fn notes(&self) -> sync::MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Turn<'_> {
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
                .die(changed(&self.entry.call, &format!("expects another type there ({error})")))
        })
    }

    /// The call has succeeded.
    pub(super) fn end(mut self) {
        self.log.advance();
        self.run.replays.store(self.log.replays(), Ordering::Relaxed);
    }
}
