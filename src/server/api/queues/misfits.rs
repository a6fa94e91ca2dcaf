//! The call `Release`, and when a job returns that its worker cannot run (docs/reference/jobs.md, Misfits).

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use tonic::Status;

use super::times::{duration, now};
use super::{Check, QueuesService, request};
use crate::core::jobs::queue::{Queues, Stall};
use crate::model::operation::Name;
use crate::model::operation::work::{Item, Report};
use crate::net::proto::release_request::Misfit;
use crate::net::proto::{ReleaseRequest, ReleaseResponse};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::callers::Right;

const SHORTEST: Duration = Duration::from_secs(1);
/// From this age on, the attempts of a job count again, unless it has a checkpoint. That one can wake at any age.
const FREE_OF_ATTEMPTS_FOR: Duration = Duration::from_hours(24);
/// No number of other misfits delays one for longer.
const LONGEST_TURN: Duration = Duration::from_mins(10);

/// For each queue and kind of misfit: until when its workers are busy with those that will return.
#[derive(Default)]
pub(super) struct Pace(Mutex<HashMap<(Name, Misfit), Instant>>);

impl Pace {
    /// When so many more jobs can return. A backlog that returned every few seconds would leave no time for other jobs.
    fn turn(&self, queue: &Name, misfit: Misfit, jobs: u32, now: Instant) -> Duration {
        // A refused parent builds its children again at each run.
        let gap = Duration::from_millis(if misfit == Misfit::Room { 50 } else { 10 });
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() == all.capacity() {
            all.retain(|_, until| *until > now);
        }
        let until = all.entry((queue.clone(), misfit)).or_insert(now);
        let turn = (until.saturating_duration_since(now) + gap * jobs).min(LONGEST_TURN);
        *until = now + turn;
        turn
    }
}

/// The delay of a job by itself: a tenth of its age. None if its attempts must count by now.
fn delay_of(job: &Item, misfit: Misfit, now: u64) -> Option<Duration> {
    let since = job.content.waits_since().max(job.past.as_ref().map_or(0, |it| it.move_time));
    let age = Duration::from_millis(now.saturating_sub(since));
    let has_checkpoint = job.flow.as_ref().is_some_and(|it| it.checkpoint().is_some());
    let longest = Duration::from_secs(if misfit == Misfit::Room { 10 } else { 60 });
    (misfit == Misfit::Room || has_checkpoint || age < FREE_OF_ATTEMPTS_FOR)
        .then(|| (age / 10).clamp(SHORTEST, longest))
}

/// A signal that does not fit must not delay the timeout of its wait.
fn time_to_wait(job: &Item, now: u64) -> Option<Duration> {
    let end = job.flow.as_ref()?.saved.as_ref()?.mailbox.as_ref()?.wait.as_ref()?.end?;
    (end > now).then(|| Duration::from_millis(end - now))
}

impl QueuesService {
    pub(super) async fn release_jobs(
        &self,
        call: Call,
        request: ReleaseRequest,
    ) -> Result<ReleaseResponse, Status> {
        if request.misfit == 0 {
            return self.release_plainly(call, request).await;
        }
        let (misfit, mut check) = (request.misfit(), Check::default());
        let ReleaseRequest { leases, error, .. } = request.clone();
        let bare = ReleaseRequest {
            leases: leases.clone(),
            error: error.clone(),
            misfit: misfit.into(),
            ..Default::default()
        };
        if request != bare {
            check.wrong(
                "misfit",
                "must be one such as MISFIT_CODE, and can have only leases and error",
            );
        }
        check.ids("leases", &leases);
        check.finish().map_err(Failure::Invalid)?;

        // A replica that is behind does not know the job yet. It then gets the shortest delay.
        let (asked, viewer) = (leases.clone(), call.viewer());
        let read = move |it: &Queues| {
            let jobs = asked.into_iter().filter_map(|lease| it.job_of_lease(lease));
            Vec::from_iter(jobs.filter(|job| viewer.has(Right::Work, &job.queue)))
        };
        let (jobs, now) =
            (self.executor.replica().read(read).await.map_err(Failure::Refused)?, now());
        let (waiting, old): (Vec<_>, Vec<_>) =
            jobs.iter().partition(|it| delay_of(it, misfit, now).is_some());
        let own =
            waiting.iter().filter_map(|it| delay_of(it, misfit, now)).min().unwrap_or(SHORTEST);
        let turn = waiting
            .first()
            .map(|it| self.pace.turn(&it.queue, misfit, waiting.len() as u32, Instant::now()));
        let ends = waiting.iter().filter_map(|it| time_to_wait(it, now));
        let delay = ends.fold(own.max(turn.unwrap_or_default()), Duration::min);

        let (failed, leases): (Vec<_>, Vec<_>) =
            leases.into_iter().partition(|it| old.iter().any(|job| job.lease == *it));
        let is_code = misfit == Misfit::Code;
        let untried = ReleaseRequest {
            leases,
            error: if is_code { Stall::of_other_code(&error) } else { error.clone() },
            delay: Some(duration(delay)),
            untried: true,
            not_begun: is_code,
            snooze: !is_code,
            ..Default::default()
        };
        let mut all = ReleaseResponse::default();
        for part in [untried, ReleaseRequest { leases: failed, error, ..Default::default() }] {
            if !part.leases.is_empty() {
                let ReleaseResponse { lost, sequence } =
                    self.release_plainly(call.clone(), part).await?;
                all = ReleaseResponse { lost: [all.lost, lost].concat(), sequence };
            }
        }
        Ok(all)
    }

    async fn release_plainly(
        &self,
        mut call: Call,
        request: ReleaseRequest,
    ) -> Result<ReleaseResponse, Status> {
        let mut check = Check::default();
        let ReleaseRequest {
            leases,
            error,
            delay,
            untried,
            dead,
            queue,
            ids,
            snooze,
            not_begun,
            misfit: _,
        } = request;
        let as_what = check.released(delay, untried, dead, [snooze, not_begun]);
        call.terms.timing = request::timing(delay, as_what);
        let work =
            check.report(leases, (queue, ids), Report::Release(as_what, request::cut(error)));
        let answered = self.execute(call, check, work).await?;
        Ok(ReleaseResponse { lost: answered.lost(), sequence: answered.sequence })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::operation::work::{Content, Flow, Saved};

    #[test]
    fn the_delay_is_a_tenth_of_the_age_and_only_a_job_without_a_checkpoint_is_given_up() {
        let plain = Item::untried("q".into(), 1, Content::new(1_000, Vec::new(), b""));
        let saved = Saved { checkpoint: Some(Content::of_body(b"{}")), ..Saved::default() };
        let flow = Some(Box::new(Flow { saved: Some(Box::new(saved)), ..Flow::default() }));
        let flow = Item { flow, ..plain.clone() };
        let after = |job, misfit, seconds: u64| {
            delay_of(job, misfit, 1_000 + seconds * 1_000).map(|it| it.as_secs())
        };
        let ages = [0, 50, 86_399, 86_400];
        assert_eq!(
            ages.map(|age| after(&plain, Misfit::Code, age)),
            [Some(1), Some(5), Some(60), None]
        );
        assert_eq!(ages.map(|age| after(&flow, Misfit::Code, age)), [1, 5, 60, 60].map(Some));
        assert_eq!(ages.map(|age| after(&plain, Misfit::Room, age)), [1, 5, 10, 10].map(Some));
    }

    #[test]
    fn a_backlog_of_misfits_returns_at_a_fixed_pace_and_delays_no_other_queue() {
        let (pace, now, queue) = (Pace::default(), Instant::now(), Name::from("q"));
        let turns = Vec::from_iter((0..1_000).map(|_| pace.turn(&queue, Misfit::Code, 100, now)));
        assert_eq!([turns[0], turns[29], turns[999]].map(|it| it.as_secs()), [1, 30, 600]);
        assert_eq!(pace.turn(&Name::from("other"), Misfit::Code, 1, now).as_millis(), 10);
        assert_eq!(pace.turn(&queue, Misfit::Code, 1, now + LONGEST_TURN).as_millis(), 10);
    }
}
