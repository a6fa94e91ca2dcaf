//! The schedules that have stopped sending jobs.

use super::{Draft, Subject};
use crate::core::jobs::cron::{Timetable, next_time};
use crate::core::jobs::queue::{KeyHolder, SilentSchedule};
use crate::model::operation::work::Schedule;
use crate::server::monitor::diagnosis::words::in_sentence;

/// A short interval skips many firings while one job waits or runs as usual. So skips are a warning only after this time.
const LONG_MS: u64 = 600_000;

/// A schedule that sends no jobs.
pub(crate) struct Blocked {
    name: String,
    is_overdue: bool,
    skips: Option<Skips>,
}

/// Why it skips its firings. The id is that of the job that has its key's turn, or else of the firing that has not begun.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Skips {
    Backoff(u64),
    KeyHeld { id: u64, is_long: bool },
}

impl Blocked {
    /// A firing is stored within a second or so. The rest allows for the replicas' clocks.
    pub(crate) const OVERDUE_MS: u64 = 5_000;

    pub(crate) fn new(SilentSchedule { schedule, holder }: &SilentSchedule, now: u64) -> Self {
        Self {
            name: schedule.name.to_string(),
            is_overdue: next_time(schedule) + Self::OVERDUE_MS < now,
            skips: holder.and_then(|holder| skips(schedule, holder)),
        }
    }

    pub(super) fn draft(&self, subject: &Subject<'_>) -> Option<Draft> {
        let queue = subject.argument();
        let (cause, item_id, what, advice) = match self.skips {
            _ if self.is_overdue && subject.status.at_limit => (
                "queue_full",
                0,
                "is overdue, because that queue is full",
                format!("'ftqueue set {queue}' shows the limits."),
            ),
            // A pause stops a schedule's jobs on purpose.
            _ if subject.status.paused => return None,
            Some(Skips::Backoff(id)) => (
                "backoff",
                id,
                "skips its firings",
                format!(
                    "Job {id} holds its key, and waits for a retry. 'ftqueue peek {queue} --id {id}' shows the error, and \
                     'ftqueue retry {queue} {id} --now' ends the wait."
                ),
            ),
            Some(Skips::KeyHeld { id, .. }) => (
                "key_held",
                id,
                "keeps skipping its firings",
                format!(
                    "Job {id} holds its key. 'ftqueue peek {queue} --id {id}' shows that job, and what it waits for. To go on without it, \
                     run 'ftqueue cancel {queue} {id}', or cancel the failure handler for which it waits."
                ),
            ),
            None => return None,
        };
        let headline =
            format!("The schedule {} of {} {what}", in_sentence(&self.name), subject.name());
        let draft = Draft::new(&format!("schedule_{cause}"), "schedule blocked", headline, advice);
        let is_usual = cause == "key_held"
            && matches!(self.skips, Some(Skips::KeyHeld { is_long: false, .. }));
        Some(Draft { item_id, schedule: self.name.clone(), ..draft.warns_if(!is_usual) })
    }
}

/// For a schedule that has skipped its latest firing. None if that is no trouble.
fn skips(schedule: &Schedule, holder: KeyHolder) -> Option<Skips> {
    if holder.is_in_backoff {
        return Some(Skips::Backoff(holder.id));
    }
    let since = Some(schedule.last_pushed()).filter(|time| *time > 0).unwrap_or(holder.push_time);
    let is_long = schedule.skips.last.saturating_sub(since) >= LONG_MS;
    has_skipped_twice(schedule).then_some(Skips::KeyHeld { id: holder.id, is_long })
}

/// Whether it has skipped two firings since its last job. The count alone cannot tell, because it is never reset.
fn has_skipped_twice(schedule: &Schedule) -> bool {
    let (pushed, skipped) = (schedule.last_pushed(), schedule.skips);
    let is_first = || {
        let table = Timetable::new(&schedule.cron, &schedule.zone);
        pushed > 0 && table.is_ok_and(|it| it.first_after(pushed).time >= skipped.last)
    };
    skipped.count >= 2 && !is_first()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::operation::work::{self, Content, ItemOptions, Occurrence};

    const MIDNIGHT: u64 = 20_000 * 86_400_000;

    /// It has sent a job at midnight, and has skipped a firing so many seconds later.
    fn skipping(cron: &str, seconds: u64) -> Schedule {
        let last = MIDNIGHT + 1_000 * seconds;
        Schedule {
            name: "tick".into(),
            cron: cron.into(),
            zone: "UTC".into(),
            item: Content::with_options(0, &ItemOptions::default(), Vec::new(), b""),
            next: Occurrence { time: u64::MAX, local: u64::MAX },
            last,
            skips: work::Skips { count: 99, last, last_pushed: MIDNIGHT },
        }
    }

    #[test]
    fn skips_count_if_the_holder_is_in_backoff_or_there_are_two_in_a_row() {
        let (backoff, held) =
            (Some(Skips::Backoff(7)), |is_long| Some(Skips::KeyHeld { id: 7, is_long }));
        for (cron, seconds, is_in_backoff, expected) in [
            ("0 * * * *", 3_600, true, backoff),
            ("0 * * * *", 3_600, false, None),
            ("0 * * * *", 7_200, false, held(true)),
            ("@every 10s", 10, false, None),
            ("@every 10s", 20, false, held(false)),
            ("@every 10s", 600, false, held(true)),
        ] {
            let holder = KeyHolder { id: 7, is_in_backoff, push_time: 0 };
            assert_eq!(
                skips(&skipping(cron, seconds), holder),
                expected,
                "{cron} after {seconds} s"
            );
        }
    }

    #[test]
    fn a_schedule_that_has_never_sent_a_job_counts_from_the_push_of_the_holder() {
        let mut schedule = skipping("0 * * * *", 7_200);
        schedule.skips.last_pushed = 0;
        let holder = KeyHolder { id: 7, is_in_backoff: false, push_time: MIDNIGHT };
        assert_eq!(skips(&schedule, holder), Some(Skips::KeyHeld { id: 7, is_long: true }));
        schedule.skips.count = 1;
        assert_eq!(skips(&schedule, holder), None);
    }
}
