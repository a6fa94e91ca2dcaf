//! A call in progress: it saves its entry, and reads that of an earlier run.

use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::MutexGuard;

use super::entry::{Call, Entry, is_shallow};
use super::log::Log;
use super::run::{End, Latest, Run};
use crate::client::worker::finish::Ending;
use crate::client::worker::saver::Stop;
use crate::client::{Release, Results, StepFailed};
use crate::model::operation::work::limits::MAX_BODY;
use crate::net::proto::SaveRequest;

/// A job that expires within this time finishes at a stop. It could be dead before another worker gets it.
const HAND_OVER: Duration = Duration::from_secs(3_600);

pub(super) struct Turn<'a> {
    pub(super) run: &'a Run,
    pub(super) log: MutexGuard<'a, Log>,
    pub(super) entry: Entry,
    /// Whether the entry is that of a step which was taken back. It then has no place in the log.
    pub(super) is_kept: bool,
}

/// Where turns begin.
impl Run {
    pub(super) fn begin(&self, kind: &str, name: &str) -> Result<Turn<'_>, Release> {
        let (mut log, call) = (self.log(kind)?, Call::new(kind, name));
        // A step that has failed can be called again.
        let repeats = |error: &Release| {
            kind == "step" && error.step_failed().is_some_and(|it| it.name == name)
        };
        let is_repeat = match &self.notes().latest {
            Latest::Recovered(error) if repeats(error) => return Err(error.clone()),
            Latest::Failed(error, _) => repeats(error),
            _ => false,
        };
        if !is_repeat {
            self.follow(true)?;
            if kind != "join" && !call.is_wait() && !self.notes().names.insert(name.to_owned()) {
                let why =
                    format!("the name of {call} is used twice: in a loop, add the index to it");
                return Err(self.die(why));
            }
        }
        self.notes().latest = Latest::Open(call.clone());
        let kept = log.store.kept.get(&call).cloned();
        let is_kept = kept.is_some();
        let entry = match kept {
            Some(value) => Entry::new(kind, name, value),
            None => log.seek(&call).map_err(|why| self.differ(why))?,
        };
        Ok(Turn { run: self, log, entry, is_kept })
    }

    /// What becomes of a job whose function has been dropped, or has ended with this error.
    pub(super) async fn judge(&self, error: Release) -> Result<Ending, Stop> {
        let end = self.notes().end.clone();
        let stop = match end.unwrap_or_else(|| End::Stop(error.into())) {
            End::Wait(wait) => return Ok(Ending::Waits(wait, self.saver.clone())),
            End::Stop(stop) => stop,
            End::Recovers(StepFailed { name, message }) => {
                let value = json!({ "class": "StepFailed", "message": message });
                let (log, entry) = (self.log.lock().await, Entry::new("failed", &name, value));
                self.notes().end = None;
                let mut turn = Turn { run: self, log, entry, is_kept: false };
                drop(turn.finish_step(SaveRequest { recovers: true, ..Default::default() }).await);
                match self.notes().end.clone() {
                    Some(End::Stop(stop)) => stop,
                    _ => Release::not_begun().into(),
                }
            }
        };
        if !self.notes().follow_ups.is_empty() {
            self.attempt.has_discarded.store(true, Ordering::Relaxed);
        }
        Err(stop)
    }
}

impl Turn<'_> {
    /// Whether this step or send must run now.
    pub(super) async fn prepare_step(&mut self) -> Result<bool, Release> {
        if self.is_kept || self.log.replays() {
            return Ok(false);
        }
        let Run { saver, attempt, .. } = self.run;
        let is_stopping = attempt.shared.is_stopping.load(Ordering::Relaxed);
        let expires_soon = saver.expiry.is_some_and(|it| it < SystemTime::now() + HAND_OVER);
        if is_stopping && saver.can_run_twice && !expires_soon && self.log.has_finished_step() {
            // It would otherwise wait for a second delivery of its rate.
            return Err(self.run.stop(Release::not_begun()));
        }
        // Otherwise the step would run again and again until its value fits.
        if let Some(length) = self.log.lacked.take() {
            let mut padded = self.log.store.encode();
            padded.resize(length.max(padded.len()), b' ');
            self.run.save(SaveRequest { checkpoint: Some(padded), ..Default::default() }).await?;
        }
        Ok(true)
    }

    /// Saves the entry of a step, or the outcome of a wait. This attempt becomes the first.
    pub(super) async fn finish_step(&mut self, request: SaveRequest) -> Result<(), Release> {
        let run = self.run;
        let (finished_step, _saving) = (run.saver.can_run_twice, run.attempt.saving.lock().await);
        self.save(SaveRequest { finished_step, ..request }).await?;
        run.attempt.is_first_again.store(finished_step, Ordering::Relaxed);
        Ok(())
    }

    /// Saves the entry, together with this request.
    pub(super) async fn save(&mut self, request: SaveRequest) -> Result<(), Release> {
        self.save_part(request, |_, _| None).await
    }

    /// If only so many children fit, `trim` takes the others out of the request, and gives the entry for those that stay.
    pub(super) async fn save_part(
        &mut self,
        request: SaveRequest,
        mut trim: impl FnMut(&mut SaveRequest, usize) -> Option<Entry>,
    ) -> Result<(), Release> {
        let (run, call, store) = (self.run, &self.entry.call, &mut self.log.store);
        let stop = |stop| match stop {
            Stop::Release(it) if it.dead => run.die(format!("{call}: {}", it.error)),
            stop => run.stop(stop),
        };
        // A step whose function made a mistake must run again after the repair.
        run.goes_on()?;
        if let Some(first) = store.make_room(&self.entry) {
            Box::pin(run.saver.save(first)).await.map_err(stop)?;
        }
        let request = store.add(&self.entry, request).ok_or_else(|| {
            run.die(format!(
                "the value of {call} has over 64 KiB: store it elsewhere, and save its name"
            ))
        })?;
        let saving = run.saver.save_part(request, |request, fits| {
            store.replace_last(&trim(request, fits)?);
            Some(store.encode())
        });
        let (children, refusal) = Box::pin(saving).await.map_err(stop)?;
        self.log.children = children;
        let Some(refusal) = refusal else { return Ok(()) };
        // This frees the worker, which may be the one that must empty the children's queue.
        if children.live > 0 {
            return Err(run.wait(children.live / 2));
        }
        let queue = refusal.metadata().get("queue").map_or("", String::as_str);
        Err(run
            .stop(Release::no_room(format!("no child fits into '{queue}': {}", refusal.message()))))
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
        let why = match json.map(|json| (json.to_string(), json)) {
            Err(error) => format!("does not survive as JSON: {error}"),
            Ok((text, _)) if text.len() > MAX_BODY => {
                "has over 1 MiB: store it elsewhere, and save its name".to_owned()
            }
            Ok((text, _)) if !is_shallow(&text) => "is nested too deeply".to_owned(),
            Ok((_, json)) => {
                self.entry.value = json;
                return Ok(());
            }
        };
        Err(self.run.die(format!("the value of {} {why}", self.entry.call)))
    }

    pub(super) fn value<T: DeserializeOwned>(&self) -> Result<T, Release> {
        T::deserialize(&self.entry.value).map_err(|error| {
            self.run.differ(format!(
                "code changed: the saved value of {} does not fit its type: {error}. Accept both types, or roll back",
                self.entry.call
            ))
        })
    }

    /// The call has an outcome.
    pub(super) fn end(mut self) {
        if !self.is_kept {
            self.log.advance();
        }
        self.run.notes().latest = Latest::Ended;
        self.run.replays.store(self.log.replays(), Ordering::Relaxed);
    }
}
