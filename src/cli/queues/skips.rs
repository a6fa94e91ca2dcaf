//! Firings of a schedule that its key blocks: how they are shown, and the warning when `--keep-keys` or `--key-window` will cause them.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::options::format_length;
use super::{named, tell};
use crate::client::{Client, QueueInfo, Schedule};
use crate::core::jobs::cron::Timetable;
use crate::model::text::shown_apart;

/// How many of a schedule's next times are looked at.
const TIMES: usize = 60;

/// Tells how often a schedule was skipped, if it was. `local` writes a time.
pub(super) fn tell_of(schedule: &Schedule, local: impl Fn(Option<SystemTime>) -> String) {
    let times = match schedule.skipped {
        0 => return,
        1 => "once".to_owned(),
        count => format!("{count} times"),
    };
    let (name, last) = (shown_apart(&schedule.name), local(schedule.last_skipped_time));
    let queue = named(&schedule.queue);
    tell(&format!(
        "{name} of {queue} was skipped {times} because its key was taken, last at {last}"
    ));
}

/// Warns if the queue keeps the key of this schedule for too long. Says nothing if the caller cannot list the queue.
pub(super) async fn warn_for_schedule(client: &Client, schedule: &Schedule) {
    // The queue comes first among those with its name as a prefix, except that integers come last.
    let size = if schedule.queue.parse::<i64>().is_ok() { 1_000 } else { 1 };
    if schedule.key.is_some()
        && let Ok(page) = client.describe_queues(&schedule.queue, size, None).await
        && let Some(queue) = page.answer.entries.iter().find(|it| it.name == schedule.queue)
    {
        warn(queue, schedule);
    }
}

/// The same for all schedules of a queue.
pub(super) fn warn_for_queue(queue: &QueueInfo, schedules: &[Schedule]) {
    schedules.iter().filter(|it| it.key.is_some()).for_each(|schedule| warn(queue, schedule));
}

fn warn(queue: &QueueInfo, schedule: &Schedule) {
    let (kept, flag) = match queue.policy() {
        Some(policy) if policy.key_window.is_zero() => (policy.keep_keys, "--keep-keys"),
        Some(policy) => (policy.key_window, "--key-window"),
        None => return,
    };
    if let Some(gap) = shortest_gap(schedule).filter(|gap| *gap <= kept) {
        let (name, [kept, gap]) = (shown_apart(&schedule.name), [kept, gap].map(format_length));
        tell(&format!(
            "warning: the schedule {name} will skip firings: they can be {gap} apart, but {} keeps its key for {kept} after \
             each job. Set the schedule without --key, or set {flag} below {gap}",
            named(&queue.name)
        ));
    }
}

/// None if this program cannot read the schedule.
fn shortest_gap(schedule: &Schedule) -> Option<Duration> {
    let table = Timetable::new(&schedule.cron, &schedule.time_zone).ok()?;
    let next = schedule.next_time?.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok();
    let times = std::iter::successors(next, |time| Some(table.first_after(*time).time));
    let times: Vec<u64> = times.take(TIMES).collect();
    let gaps = times.windows(2).map(|pair| pair[1].saturating_sub(pair[0]));
    // After its last time, a cron stays at the end of the calendar.
    gaps.filter(|gap| *gap > 0).min().map(Duration::from_millis)
}
