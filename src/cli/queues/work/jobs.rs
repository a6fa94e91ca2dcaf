//! Makes a job of each item, and an ack or a release of each job's end.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, Once, PoisonError};
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use tokio::sync::{Semaphore, oneshot, watch};
use tokio::time::{Instant, sleep};

use super::arguments::{Format, WorkArguments};
use super::errors::{end_of, last_error, traceback};
use super::guards::Guards;
use super::messages::{End, Job};
use super::missing::Streaks;
use super::output::{self, Log};
use super::stopping::Phase;
use crate::cli::queues::common::output::named;
use crate::cli::queues::flags::variables;
use crate::client::{self, BATCH, Endpoint, Flow, LABEL, NewJob, Release};
use crate::model::operation::work::task::SQS_TASK;
use crate::net::tasks;

/// How long a permit stays taken after its job could not start.
const RETRY: Duration = Duration::from_secs(1);
/// How often a warning is repeated, and how many different ones there can be in that time.
const WARNINGS: (Duration, usize) = (Duration::from_secs(60), 100);
/// How many bytes of a job's last line the worker repeats in its log.
const LOGGED: usize = 2_000;

/// What the jobs of a worker share.
pub(super) struct Jobs {
    arguments: WorkArguments,
    guards: Guards,
    streaks: Streaks,
    parallel: u16,
    /// A job keeps its permit until its processes are gone, which can be after its lease.
    permits: Arc<Semaphore>,
    phase: watch::Sender<Phase>,
    /// Done once the worker has said why it cannot go on.
    broken: Once,
    /// The warnings that were given since that time.
    warned: Mutex<(Instant, BTreeSet<String>)>,
    log: Log,
}

impl Jobs {
    pub(super) fn new(arguments: WorkArguments, parallel: u16, log: Log) -> Self {
        let connection = &arguments.connection;
        let endpoints: Vec<_> = connection.endpoints.iter().map(Endpoint::as_str).collect();
        let mut cluster = connection.credentials.variables();
        cluster.push(("FTQUEUE_ENDPOINTS", endpoints.join(",").into()));
        Self {
            arguments,
            guards: Guards::new(cluster),
            streaks: Streaks::default(),
            parallel,
            permits: Arc::new(Semaphore::new(parallel.into())),
            phase: watch::Sender::new(Phase::Works),
            broken: Once::new(),
            warned: Mutex::new((Instant::now(), BTreeSet::new())),
            log,
        }
    }

    /// Runs the command for an item that is leased for this time. If this is dropped, the command is stopped.
    pub(super) async fn run(
        self: Arc<Self>,
        lease: Duration,
        item: Flow,
    ) -> Result<Value, Release> {
        let permit = self.permits.clone().acquire_owned().await?;
        self.check_output();
        if *self.phase.borrow() > Phase::Works {
            return Err(Release::not_begun());
        }
        variables::warnings(&item.headers).into_iter().for_each(|warning| self.warn(warning));
        let WorkArguments { command, body_arg, time_limit, grace_period, .. } = &self.arguments;
        let format =
            self.arguments.result.filter(|_| item.is_child() && item.headers.contains_key(LABEL));
        let job = Job {
            words: command.clone(),
            variables: variables::of(&item),
            body_bytes: item.body.len(),
            body_is_argument: *body_arg,
            captures_output: self.arguments.then.is_some() || format.is_some(),
            time_limit: *time_limit,
            grace: *grace_period,
            short_grace: (lease / 3).min(*grace_period),
        };
        let mut headers = item.headers.clone();
        // It describes the old body.
        headers.remove(SQS_TASK);
        headers.remove(LABEL);
        headers.remove(BATCH);
        let follow_up = headers
            .into_iter()
            .fold(NewJob::default(), |job, (key, value)| job.header(key, value))
            .group(item.group().unwrap_or_default())
            .priority(item.priority());
        let (mut tell, ended) = oneshot::channel();
        let (jobs, flow, remains) = (self.clone(), item.clone(), item.remains());
        tasks::spawn(async move {
            let progress = |done, total| flow.set_progress(done, total);
            let end = jobs.guards.run(job, &flow.body, &jobs.phase, tell.closed(), progress).await;
            drop((permit, remains, tell.send(end)));
        });
        let output = self.judge(&item, ended.await?).await?;
        let value = result(format, &output).map_err(|why| Release::failed(why).dead())?;
        if let Some(queue) = self.arguments.then.as_ref().filter(|_| !output.is_empty()) {
            item.then(queue, [follow_up.with_body(output)]);
        }
        Ok(value)
    }

    /// The captured output of a job that succeeded.
    async fn judge(&self, item: &client::Job, end: End) -> Result<Vec<u8>, Release> {
        let repair = self.streaks.note(item, matches!(end, End::LacksProgram { .. }));
        match end {
            End::Done { output } => Ok(BASE64_STANDARD.decode(output)?),
            End::LacksProgram { how, said }
                if let Some(wait) = repair
                    && item.can_run_twice() =>
            {
                let how = format!("the command lacks a program for job after job ({how})");
                Err(Release::snooze(wait).because(summary(&how, &said)))
            }
            End::Failed { how, said } | End::LacksProgram { how, said } => {
                if repair.is_some() && item.max_attempts() == Some(1) {
                    self.give_up(&format!(
                        "the command lacks a program for job after job of {}, and they have no second attempt, so the worker ends",
                        named(&item.queue)
                    ));
                }
                let failure = Release::failed(last_error(&how, &said)).traceback(traceback(&said));
                Err(failure.summary(summary(&how, &said)))
            }
            End::Snoozed { delay, why } => Err(Release::snooze(delay).because(why)),
            End::Stopped { said } => {
                let how = "the worker was stopped";
                let end = Release::interrupted(item, last_error(how, &said));
                Err(end.traceback(traceback(&said)).summary(how.to_owned()))
            }
            End::NotNow(why) => {
                self.warn(format!("a job cannot start now: {why}; trying again"));
                sleep(RETRY).await;
                Err(Release::not_begun())
            }
            End::Broken(why) => {
                self.give_up(&why);
                Err(Release::not_begun())
            }
        }
    }

    /// Ends the worker if its output is closed: each job that writes to it would fail.
    pub(super) fn check_output(&self) {
        if *self.phase.borrow() == Phase::Works
            && let Some(output) = output::closed()
        {
            self.give_up(&format!("{output} is closed, so the worker ends"));
        }
    }

    fn give_up(&self, why: &str) {
        self.broken.call_once(|| self.log.tell(why));
        self.advance(Phase::Finishes);
    }

    /// Whether the worker ends because no job can succeed.
    pub(super) fn is_broken(&self) -> bool {
        self.broken.is_completed()
    }

    pub(super) fn advance(&self, phase: Phase) {
        self.phase.send_modify(|now| *now = phase.max(*now));
    }

    pub(super) async fn reached(&self, phase: Phase) {
        drop(self.phase.subscribe().wait_for(|now| *now >= phase).await);
    }

    pub(super) fn any_runs(&self) -> bool {
        self.permits.available_permits() < self.parallel.into()
    }

    /// Waits until no job runs.
    pub(super) async fn over(&self) {
        drop(self.permits.acquire_many(self.parallel.into()).await);
    }

    /// Logs what would otherwise be said for each item.
    fn warn(&self, warning: String) {
        let (period, most) = WARNINGS;
        let (since, given) = &mut *self.warned.lock().unwrap_or_else(PoisonError::into_inner);
        if since.elapsed() > period {
            (*since, *given) = (Instant::now(), BTreeSet::new());
        }
        if given.len() < most && !given.contains(&warning) {
            self.log.tell(&warning);
            given.insert(warning);
        }
    }
}

/// What a child with this output returns to its parent.
fn result(format: Option<Format>, output: &[u8]) -> Result<Value, String> {
    match format {
        None => Ok(Value::Null),
        Some(Format::Json) => serde_json::from_slice(output)
            .map_err(|error| format!("its output is not JSON, as --result demands: {error}")),
        Some(Format::Text) => str::from_utf8(output)
            .map(|text| text.trim_end_matches('\n').into())
            .map_err(|error| format!("its output is not text, as --result demands: {error}")),
    }
}

/// A job's last line and how it ended.
fn summary(how: &str, said: &str) -> String {
    end_of(said, LOGGED)
        .lines()
        .last()
        .map_or_else(|| how.to_owned(), |last| format!("{last}; {how}"))
}
