//! How a job is given back.

use std::error::Error;
use std::panic::Location;
use std::time::Duration;

use super::causes::{chain, describe, shortened};
use super::jobs::Job;
use crate::model::operation::work::limits::{MAX_ERROR, MAX_TRACEBACK};
use crate::net::proto::release_request::Misfit;

/// Why an item is given back, and what becomes of it.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Release {
    pub(in crate::client) error: String,
    pub(in crate::client) delay: Option<Duration>,
    pub(in crate::client) untried: bool,
    pub(in crate::client) dead: bool,
    pub(in crate::client) snooze: bool,
    pub(in crate::client) not_begun: bool,
    /// If it is set, the cluster gets only this and the error.
    pub(in crate::client) misfit: Misfit,
    pub(in crate::client) step: Option<Box<StepFailed>>,
    /// What a worker logs in place of the error.
    pub(in crate::client) summary: Option<String>,
    pub(in crate::client) traceback: Traceback,
}

/// The error of a [step](crate::Flow::step), as each run of its flow sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct StepFailed {
    /// The step's name.
    pub name: String,
    /// The first 1,000 bytes of the error's text.
    pub message: String,
}

/// What a worker sends to the job history after the release; empty for none. It has no effect on the job, so all are equal.
#[derive(Clone, Eq, Default, Debug)]
pub(in crate::client) struct Traceback(pub(in crate::client) String);

impl PartialEq for Traceback {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Release {
    /// The attempt failed, for this reason: the item's last error, of which 1,000 bytes are kept. By default there is another
    /// attempt 1 s after the first, twice as long after each further one, and 10 min at most: see [`Policy`](crate::Policy).
    pub fn failed(error: impl Into<String>) -> Self {
        Self { error: error.into(), ..Self::default() }
    }

    /// The work was not begun: this counts as no attempt, and the item gets its old position in the queue.
    pub fn untried() -> Self {
        Self { untried: true, ..Self::default() }
    }

    /// As [`Self::untried`], and this delivery has run none of the job's work. So the delivery does not count against a
    /// [rate](crate::QueueUpdate::rate) either.
    pub fn not_begun() -> Self {
        Self { not_begun: true, ..Self::untried() }
    }

    /// The job asks to run again after this [delay](Self::delay), at no cost of an attempt. It then joins the end of its queue;
    /// in a group it keeps its place. Its last error is `snoozed`.
    ///
    /// ```
    /// # use std::time::Duration;
    /// let later = ftqueue::Release::snooze(Duration::from_secs(30)).because("rate limited");
    /// ```
    pub fn snooze(delay: Duration) -> Self {
        Self { snooze: true, ..Self::untried() }.because("snoozed").delay(delay)
    }

    /// This worker's code cannot run the job, for this reason. During a deploy, another worker may. The cluster chooses the
    /// delay, and this costs no attempt for a day after the job was due. If the job has a checkpoint, it never does.
    pub fn misfit(why: impl AsRef<str>) -> Self {
        Self { misfit: Misfit::Code, ..Self::not_begun().because(why) }
    }

    /// The cluster has no room for what the job must save or send.
    pub(in crate::client) fn no_room(why: String) -> Self {
        Self { misfit: Misfit::Room, ..Self::untried().because(why) }
    }

    /// Which step has given this error, if one has. Unlike the rest of the error, this is the same in a later run.
    pub fn step_failed(&self) -> Option<&StepFailed> {
        self.step.as_deref()
    }

    pub(in crate::client) fn of_step(self, name: &str) -> Self {
        let message = self.error[..self.error.floor_char_boundary(MAX_ERROR)].to_owned();
        Self { step: Some(Box::new(StepFailed { name: name.to_owned(), message })), ..self }
    }

    /// Appends a reason to the last error, as in `snoozed: rate limited`.
    #[must_use]
    pub fn because(mut self, why: impl AsRef<str>) -> Self {
        if !self.error.is_empty() && !why.as_ref().is_empty() {
            self.error.push_str(": ");
        }
        self.error.push_str(why.as_ref());
        self
    }

    /// The next attempt can begin after this time: up to 366 days.
    #[must_use]
    pub fn delay(self, delay: Duration) -> Self {
        Self { delay: Some(delay), misfit: Misfit::Unspecified, ..self }
    }

    /// The failure is permanent: the item is dead at once, with no further attempt.
    #[must_use]
    pub fn dead(self) -> Self {
        let misfit = Misfit::Unspecified;
        Self { dead: true, untried: false, snooze: false, not_begun: false, misfit, ..self }
    }

    /// Where the attempt has failed. A [`Worker`](crate::Worker) sends it to the job history, cut in the middle to 16,000 bytes.
    /// `?` and a panic set it by themselves. [`Client::release`](crate::Client::release) does not send it.
    ///
    /// ```
    /// # let error = "no connection";
    /// let failure = ftqueue::Release::failed(error.to_string()).traceback(&format!("{error:?}"));
    /// ```
    #[must_use]
    pub fn traceback(self, text: &str) -> Self {
        Self { traceback: Traceback(shortened(text, MAX_TRACEBACK)), ..self }
    }

    /// The worker has ended a job that had begun. That costs no attempt, unless the job must not run twice.
    pub(crate) fn interrupted(job: &Job, error: impl Into<String>) -> Self {
        Self { untried: job.can_run_twice(), ..Self::failed(error).delay(Duration::ZERO) }
    }

    /// Has a worker log this, for an error whose lines are in the log already.
    pub(crate) fn summary(self, summary: String) -> Self {
        Self { summary: Some(summary), ..self }
    }
}

/// `?` in a worker's job fails the attempt. The last error has the error's text, those of its sources, and the place of the `?`.
/// The traceback has them in full.
impl<E: Error> From<E> for Release {
    #[track_caller]
    fn from(error: E) -> Self {
        let place = Location::caller();
        Self::failed(describe(&error, place)).traceback(&chain(&error, place))
    }
}
