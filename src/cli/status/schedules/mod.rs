//! The schedules that have stopped sending jobs.

mod search;
#[cfg(test)]
mod tests;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

pub(super) use self::search::ask;
use crate::cli::output::paste::quoted_visibly;
use crate::client::{ItemState, Job, Schedule};
use crate::core::jobs::cron::Timetable;
use crate::model::text::shown_apart;

/// A short interval skips many firings while one job waits or runs as usual. So skips count only after this time.
const LONG: Duration = Duration::from_secs(600);

/// A schedule that sends no jobs.
pub(super) struct Blocked {
    queue: String,
    name: String,
    cause: Cause,
}

/// Why it sends none. An id is that of the job that holds its key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Cause {
    Backoff(u64),
    KeyHeld(u64),
    QueueFull,
}

impl Cause {
    const fn word(self) -> &'static str {
        match self {
            Self::Backoff(_) => "backoff",
            Self::KeyHeld(_) => "key_held",
            Self::QueueFull => "queue_full",
        }
    }

    /// For a schedule that has skipped its latest firing, and the newest job with its key. None if that is no trouble.
    fn of_skips(schedule: &Schedule, holder: &Job) -> Option<Self> {
        // A dead job has freed the key, so the next firing is sent.
        if holder.state == ItemState::Dead {
            return None;
        }
        if is_in_backoff(holder) {
            return Some(Self::Backoff(holder.id));
        }
        let since = schedule.last_time.or(holder.push_time)?;
        let silence = schedule.last_skipped_time?.duration_since(since).ok()?;
        (silence >= LONG && has_skipped_twice(schedule)).then_some(Self::KeyHeld(holder.id))
    }
}

/// A flow can keep the error of an earlier attempt while it waits for a signal or for its children.
fn is_in_backoff(job: &Job) -> bool {
    let has_failed = job.attempts > 0 && !job.last_error.is_empty();
    let waits = job.signal_wait().is_some() || job.children().is_some_and(|it| it.live > 0);
    job.state == ItemState::Delayed && has_failed && !waits
}

/// Whether it has skipped two firings since its last job. `skipped` alone cannot tell, because it is never reset.
fn has_skipped_twice(schedule: &Schedule) -> bool {
    let milliseconds = |time: Option<SystemTime>| {
        u64::try_from(time?.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok()
    };
    let is_first = || {
        let table = Timetable::new(&schedule.cron, &schedule.time_zone).ok()?;
        let first = table.first_after(milliseconds(schedule.last_time)?).time;
        Some(first >= milliseconds(schedule.last_skipped_time)?)
    };
    schedule.skipped >= 2 && is_first() != Some(true)
}

pub(super) fn objects(blocked: &[Blocked]) -> Vec<Value> {
    let object = |Blocked { queue, name, cause }: &Blocked| {
        let item_id = match cause {
            Cause::Backoff(id) | Cause::KeyHeld(id) => Some(id),
            Cause::QueueFull => None,
        };
        json!({ "queue": queue, "name": name, "cause": cause.word(), "item_id": item_id })
    };
    blocked.iter().map(object).collect()
}

/// One for each cause, and one if so many queues are `unsearched`.
pub(super) fn paragraphs(blocked: &[Blocked], unsearched: usize) -> Vec<String> {
    let mut blocked = Vec::from_iter(blocked);
    blocked.sort_by_key(|it| it.cause.word());
    let causes = blocked.chunk_by(|one, next| one.cause.word() == next.cause.word());
    let rest = (unsearched > 0).then(|| {
        format!(
            "{unsearched} {} not searched for blocked schedules: the search ends after {} queues or {} s. \
             `ftqueue schedule list` shows all schedules.",
            if unsearched == 1 { "queue with jobs was" } else { "queues with jobs were" },
            search::MOST_QUEUES,
            super::TIMEOUT.as_secs()
        )
    });
    causes.map(|same| paragraph(same[0], same.len() - 1)).chain(rest).collect()
}

fn paragraph(Blocked { queue, name, cause }: &Blocked, others: usize) -> String {
    let schedule = format!("The schedule {} of {}", shown_apart(name), shown_apart(queue));
    let queue = quoted_visibly(queue);
    let text = match cause {
        Cause::Backoff(id) => format!(
            "{schedule} skips its firings: job {id} holds its key, and waits for a retry. \
             `ftqueue peek {queue} --id {id}` shows the error, and `ftqueue retry {queue} {id} --now` ends the wait."
        ),
        Cause::KeyHeld(id) => format!(
            "{schedule} keeps skipping its firings: job {id} holds its key. \
             `ftqueue peek {queue} --id {id}` shows that job, and `ftqueue cancel {queue} {id}` ends it."
        ),
        Cause::QueueFull => format!(
            "{schedule} is overdue, because that queue is full. `ftqueue set {queue}` shows the limits."
        ),
    };
    match others {
        0 => text,
        1 => format!("{text} The same holds for 1 other schedule: see `ftqueue schedule list`."),
        _ => format!(
            "{text} The same holds for {others} other schedules: see `ftqueue schedule list`."
        ),
    }
}
