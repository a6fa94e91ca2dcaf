//! How soon a job that cannot go on yet is tried again.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use crate::client::{Job, Release};

/// `ftqueue status` counts the jobs whose error begins with this.
pub(super) const OTHER_CODE: &str = "waits for a worker with other code";
/// How long a job waits for a worker that fits, or for space in its children's queue.
const PATIENCE: Duration = Duration::from_secs(86_400);
/// From this age on, offers are as far apart as they get.
const OLDEST_FLOW: Duration = Duration::from_secs(600);
/// How long a signal waits for a worker that can read it.
const LONGEST_FOR_SIGNAL: Duration = Duration::from_secs(3_600);
const LONGEST_OFFER: Duration = Duration::from_secs(60);
const LONGEST_FOR_SPACE: Duration = Duration::from_secs(10);
/// Refused parents take at most one part in so many of a worker's time.
const PARTS: u32 = 5;
const LONGEST_FOR_TURN: Duration = Duration::from_secs(300);
/// The gap between the returns of jobs that a worker could not run, and the longest delay that this causes.
const SPACING: Duration = Duration::from_millis(10);
const LONGEST_SPREAD: Duration = Duration::from_secs(600);

/// When a worker's latest refused parent left, and when it returns.
///
/// Each run builds its children again. If a backlog of parents returned every few seconds, no child would get to run.
#[derive(Default)]
pub(super) struct Turns(Mutex<Option<(Instant, Instant)>>);

impl Turns {
    /// The least delay of a parent that has achieved nothing `since` then. Time in which runs overlap counts once.
    pub(super) fn delay(&self, since: Instant) -> Duration {
        let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (now, (left, returns)) = (Instant::now(), latest.unwrap_or((since, since)));
        let cost = now.saturating_duration_since(since.max(left));
        let delay = LONGEST_FOR_TURN.min(returns.saturating_duration_since(now) + PARTS * cost);
        *latest = Some((now, now + delay));
        delay
    }
}

/// When the latest job returns that this worker could not run.
///
/// Such jobs keep their places. If a backlog of them returned at once, the worker would never get past it.
#[derive(Default)]
pub(super) struct Returns(Mutex<Option<Instant>>);

impl Returns {
    /// Lengthens the delay of such a job, if there are many.
    pub(super) fn spread(&self, delay: Duration) -> Duration {
        let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let ahead = latest.unwrap_or(now).saturating_duration_since(now) + SPACING;
        *latest = Some(now + ahead.min(LONGEST_SPREAD));
        delay.max(ahead.min(LONGEST_SPREAD))
    }
}

/// None if its attempts must count by now.
pub(super) fn next_offer(since: Option<SystemTime>) -> Option<Duration> {
    let age = since?.elapsed().unwrap_or_default();
    (age < PATIENCE).then(|| Duration::from_secs((age.as_secs() / 10).max(1)).min(LONGEST_OFFER))
}

/// A parent waits for a permission without a limit.
pub(super) fn next_try_for_permission(since: Option<SystemTime>) -> Duration {
    next_offer(since).unwrap_or(LONGEST_OFFER)
}

/// None if a signal that does not fit must be dropped by now.
pub(super) fn next_offer_of_signal(
    sent: Option<SystemTime>,
    deadline: Option<SystemTime>,
) -> Option<Duration> {
    let left = match deadline {
        Some(end) => end.duration_since(SystemTime::now()).ok()?,
        None => Duration::MAX,
    };
    let young = sent.filter(|it| it.elapsed().unwrap_or_default() < LONGEST_FOR_SIGNAL);
    next_offer(young).map(|delay| delay.min(left))
}

/// A job waits for the cluster's memory or disk without a limit.
pub(super) fn next_try_for_space(since: Option<SystemTime>) -> Duration {
    next_offer(since).map_or(LONGEST_FOR_SPACE, |delay| delay.min(LONGEST_FOR_SPACE))
}

/// Another worker or replica may know more, so for a day the job goes back as `untried` has it.
pub(super) fn pass_on(since: Option<SystemTime>, untried: Release, why: String) -> Release {
    match next_offer(since) {
        Some(delay) => untried.because(why).delay(delay),
        None => Release::failed(why),
    }
}

/// From when its patience counts. A flow can wake at any age, and nothing tells when it did. So it never gets old.
pub(super) fn first_due(job: &Job) -> Option<SystemTime> {
    let is_flow = job.saved().is_some_and(|saved| !saved.checkpoint.is_empty());
    job.due_time().max(job.push_time).max(is_flow.then(|| SystemTime::now() - OLDEST_FLOW))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::proto::{Item, Saved};

    #[test]
    fn after_two_days_only_a_job_with_a_checkpoint_still_waits() {
        let offer = |checkpoint: &[u8]| {
            let push_time = Some((SystemTime::now() - 2 * PATIENCE).into());
            let saved = Some(Saved { checkpoint: checkpoint.to_vec(), ..Saved::default() });
            next_offer(first_due(&Item { push_time, saved, ..Item::default() }.into()))
        };
        assert_eq!(offer(b""), None);
        assert_eq!(offer(b"{}"), Some(Duration::from_secs(60)));
    }
}
