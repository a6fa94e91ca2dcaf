//! The calls whose effects a later run does not repeat, and the guard for new ones.

use std::sync::atomic::Ordering;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Flow;
use super::run::Latest;
use crate::client::worker::results::LABEL;
use crate::client::{NewJob, Release};
use crate::net::proto::{Batch, SaveRequest};

impl Flow {
    /// Awaits `work` and saves its value as JSON, of up to 1 MiB. Later runs return that value, and drop `work` without polling it.
    /// It can still run twice, if the worker dies before the save.
    ///
    /// A finished step makes this attempt the first. If the worker is stopping, a job that has finished one begins no further
    /// step: it goes to another worker at no cost. Neither holds in a queue with a single attempt.
    ///
    /// # Errors
    /// That of `work`, with [`Release::step_failed`]. The function can call this step again. Any other call runs only if the error is
    /// final: it is [dead](Release::dead), or the attempt is the last. The error is then saved, and later runs get it as a dead one.
    /// Otherwise that call ends the attempt with this error. A step that is dropped, as by a timeout, has failed too.
    pub async fn step<T: Serialize + DeserializeOwned>(
        &self,
        name: &str,
        work: impl Future<Output = Result<T, Release>>,
    ) -> Result<T, Release> {
        let step = async {
            let mut turn = self.run.begin("step", name)?;
            if turn.prepare_step().await? {
                let call = turn.entry.call.clone();
                self.fail(name, Release::failed(format!("{call} was dropped, as by a timeout")));
                let value = work.await.map_err(|error| self.fail(name, error))?;
                self.run.notes().latest = Latest::Open(call);
                turn.set_value(value)?;
                turn.finish_step(SaveRequest::default()).await?;
            } else if turn.entry.call.kind == "failed" {
                let message = turn.entry.value["message"].as_str().unwrap_or_default();
                let error = Release::failed(message).dead().of_step(name);
                turn.end();
                self.run.notes().latest = Latest::Recovered(error.clone());
                return Err(error);
            }
            turn.value().inspect(|_| turn.end())
        };
        self.run.call(step).await
    }

    /// Notes the error of a step.
    fn fail(&self, name: &str, error: Release) -> Release {
        let is_first = self.run.attempt.is_first_again.load(Ordering::Relaxed);
        let is_last = self.has_no_attempt_after(if is_first { 1 } else { self.attempts });
        let (is_final, error) = (error.dead || is_last && !error.untried, error.of_step(name));
        self.run.notes().latest = Latest::Failed(error.clone(), is_final);
        error
    }

    /// Sends a job now, exactly once. It is a step of this name. The job is no child: no join waits for it, and it outlasts this one.
    ///
    /// While its queue is full, this job waits without a worker.
    ///
    /// # Errors
    /// This job is dead if the other one is invalid, or the worker lacks the permission to push it.
    pub async fn send(
        &self,
        name: &str,
        queue: &str,
        job: impl Into<NewJob>,
    ) -> Result<(), Release> {
        let NewJob(mut job) = job.into();
        job.headers.remove(LABEL);
        let children =
            vec![Batch { queue: queue.to_owned(), items: vec![job], ..Batch::default() }];
        let send = async {
            let mut turn = self.run.begin("send", name)?;
            if turn.prepare_step().await? {
                turn.finish_step(SaveRequest { children, detached: true, ..Default::default() })
                    .await?;
            }
            turn.end();
            Ok(())
        };
        self.run.call(send).await
    }

    /// Guards calls that a deploy adds. It is false for exactly the jobs that were past this point before, so those go on without
    /// the new calls. The name can repeat, as in a loop.
    ///
    /// ```no_run
    /// # async fn run(job: ftqueue::Flow) -> Result<(), ftqueue::Release> {
    /// if job.added("sms") {
    ///     job.send("sms", "texts", "Your invoice is overdue.").await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn added(&self, name: &str) -> bool {
        // If the run is over, no call in either branch runs.
        let Ok(mut log) = self.run.log("added") else { return true };
        if self.run.follow(true).is_err() {
            return true;
        }
        let count =
            *self.run.notes().added.entry(name.to_owned()).and_modify(|it| *it += 1).or_insert(1);
        let is_added = log.added(name, count);
        self.run.replays.store(log.replays(), Ordering::Relaxed);
        is_added
    }
}
