//! A delay, a timeout, a time to live and a new schedule count from now. The replica that is called says when that is.
//! `max_age` counts from the time of a push or a move, so a wrong clock must not give those.

use std::sync::Arc;

use crate::core::jobs::cron::{NEVER, Timetable};
use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::{Refusal, Unavailable};
use crate::model::operation::work::{Content, JobOp, Released, Save};
use crate::model::operation::{Command, Operation, Timing};
use crate::model::types::Instant;

/// A push time that differs from the calendar by more is replaced, in milliseconds. Replacing each would copy every body.
const MOST_OFF: u64 = 1_000;

impl Service {
    /// Gives an operation the times that it needs.
    ///
    /// # Errors
    /// If it needs any, and the clocks do not agree.
    pub(in crate::core::jobs::service) fn stamp(
        &self,
        cluster: &impl Cluster,
        now: Instant,
        operation: &mut Operation,
    ) -> Result<(), Refusal> {
        let Command::Job(work) = &mut operation.command else { return Ok(()) };
        self.correct_push_times(cluster, now, work);
        if matches!(**work, JobOp::Move { .. })
            && let Some(agreed) = self.time_of_call(cluster, now)
            && let JobOp::Move { time, .. } = Arc::make_mut(work)
        {
            *time = agreed;
        }
        let has_timeout = matches!(&**work, JobOp::Save(Save { wait_for: Some(wait), .. }) if wait.timeout.is_some());
        if !matches!(**work, JobOp::SetSchedule { .. })
            && !has_timeout
            && !work.items().any(counts_from_push)
        {
            return Ok(());
        }
        let time = self.time_of_call(cluster, now).ok_or_else(|| Refusal::Unavailable {
            reason: Unavailable::ClocksDiffer,
            sent: false,
            detail: "delays, timeouts, times to live and schedules need a majority of replicas whose clocks agree within 5 s: \
                     run NTP on each machine, and see 'ftqueue status'"
                .to_owned(),
        })?;
        let work = Arc::make_mut(work);
        if let JobOp::SetSchedule { queue, schedule } = work {
            // The API has checked both.
            let table = Timetable::new(&schedule.cron, &schedule.zone);
            let since = self.start_in_test(queue, schedule).unwrap_or(time);
            schedule.next = table.map_or(NEVER, |table| table.first_after(since));
        }
        if let JobOp::Save(Save { wait_for: Some(wait), .. }) = work {
            wait.time = time;
        }
        set_push_times(work, time, counts_from_push);
        Ok(())
    }

    /// Lets the calendar end the delay of a release. If the clocks differ, ticks end it: a refusal would cost the job its lease.
    pub(in crate::core::jobs::service) fn time_release(
        &self,
        cluster: &impl Cluster,
        now: Instant,
        operation: &mut Operation,
    ) {
        let Command::Job(work) = &operation.command else { return };
        if work.released().is_some_and(Released::has_delay) {
            let time = self.time_of_call(cluster, now);
            let surplus = operation.terms().timing.map_or(0, |it| it.surplus);
            operation.set_timing(time.map(|time| Timing { time, surplus }));
        }
    }

    /// Gives the calendar's time to items that `max_age` can remove, if this replica's own clock is off.
    fn correct_push_times(&self, cluster: &impl Cluster, now: Instant, work: &mut Arc<JobOp>) {
        let queues = &self.state.queues;
        let can_age = !work.publications().is_empty()
            || work.batches().any(|(name, _)| queues.has_max_age(name))
            || work.items().any(|it| !it.is_plain() && it.numeric_options().max_age.is_some());
        let Some(time) = can_age.then(|| self.time_of_call(cluster, now)).flatten() else { return };
        let is_off = |item: &Content| item.push_time().abs_diff(time) > MOST_OFF;
        if work.items().any(is_off) {
            set_push_times(Arc::make_mut(work), time, is_off);
        }
    }
}

fn set_push_times(work: &mut JobOp, time: u64, is_meant: impl Fn(&Content) -> bool) {
    work.change_items(|item| {
        if is_meant(item) {
            *item = item.pushed_at(time);
        }
    });
}

fn counts_from_push(item: &Content) -> bool {
    if item.is_plain() {
        return false;
    }
    let options = item.numeric_options();
    options.due_time.is_none() && (options.delay.is_some() || options.ttl.is_some())
}
