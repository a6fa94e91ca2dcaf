//! How soon a job that cannot go on yet is tried again.

use std::time::{Duration, SystemTime};

use crate::client::{Job, Release};

/// How long a job waits for a worker that fits, or for space in its children's queue.
const PATIENCE: Duration = Duration::from_secs(86_400);
const LONGEST_FOR_SPACE: Duration = Duration::from_secs(10);

/// None if its attempts must count by now.
pub(super) fn next_offer(since: Option<SystemTime>) -> Option<Duration> {
    let age = since?.elapsed().unwrap_or_default();
    (age < PATIENCE).then(|| Duration::from_secs((age.as_secs() / 10).clamp(1, 60)))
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

pub(super) fn first_due(job: &Job) -> Option<SystemTime> {
    job.due_time().max(job.push_time)
}
