//! The end of a job that did not succeed.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::sleep;

use super::attempt::Attempt;
use super::{PAUSE, Trouble, Worker};
use crate::client::{Job, Release};
use crate::model::operation::work::limits::{MAX_AHEAD, MAX_ERROR};
use crate::net::proto::release_request::Misfit;

impl Worker {
    /// Reports how a job has ended and gives it back, however long no replica can be reached.
    pub(super) async fn release(&self, job: &Job, release: Release, attempt: &Attempt) {
        let first = attempt.is_first_again.load(Ordering::Relaxed).then(|| {
            let mut first = job.clone();
            first.attempts = 1;
            first
        });
        let item = first.as_ref().unwrap_or(job);
        let (traceback, mut release) = (traceback_of(&release), within_limit(release));
        if !release.untried && !release.dead {
            release.delay = release.delay.or_else(|| self.retry_delay(item));
        }
        let why = release.summary.as_ref().unwrap_or(&release.error);
        if !release.untried {
            let is_last = release.dead || job.has_no_attempt_after(item.attempts);
            self.tell(Trouble::AttemptFailed { item, error: why, is_last });
            if is_last && attempt.has_discarded.load(Ordering::Relaxed) {
                self.tell(Trouble::Discarded(item));
            }
            if let Some(pause) = attempt.shared.pace.failed(&item.queue, item.id) {
                self.tell(Trouble::Slowed(pause));
            }
        } else if release.misfit != Misfit::Unspecified {
            self.tell(Trouble::Misfit { item, why });
        } else if !why.is_empty() {
            self.tell(Trouble::Postponed { item, why, delay: release.delay.unwrap_or_default() });
        }
        while let Err(error) = self.client.release(&[item.lease], release.clone()).await {
            self.tell(Trouble::Failed(&error));
            if !error.is_outage() {
                break;
            }
            sleep(PAUSE).await;
        }
        if let Some(text) = traceback {
            attempt.shared.tracebacks.add(&item.queue, item.lease, text);
        }
    }

    /// `None` leaves the delay to the job's queue.
    fn retry_delay(&self, job: &Job) -> Option<Duration> {
        let range = self.retry_delays.get(job.task()?)?;
        let factor = 2_u32.saturating_pow(job.attempts.saturating_sub(1));
        Some(range.start().saturating_mul(factor).min(*range.end()))
    }
}

/// An error that is too long to be kept stands in for a missing traceback.
fn traceback_of(release: &Release) -> Option<String> {
    let text = match &*release.traceback.0 {
        _ if release.untried => return None,
        "" if release.error.len() <= MAX_ERROR => return None,
        "" => &release.error,
        text => text,
    };
    Some(Release::default().traceback(text).traceback.0)
}

/// The cluster would refuse too long a delay. The job would then run again when its lease ends, far sooner than it asked.
fn within_limit(release: Release) -> Release {
    match release.delay {
        _ if release.dead => Release { delay: None, ..release },
        Some(delay) if delay > Duration::from_millis(MAX_AHEAD) => {
            let why = format!("the delay of {delay:?} exceeds the limit of 366 days");
            Release::failed(why).because(release.error).dead()
        }
        _ => release,
    }
}
