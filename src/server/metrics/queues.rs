//! What the page says of queues.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::writer::{Families, Histogram};
use crate::model::operation::Name;
use crate::model::text::shown;
use crate::server::journal::{QueueTimes, Spread};
use crate::server::runtime::{ItemEvents, QueueLength, QueueStats};

/// The item states, in the order in which they are counted.
const STATES: [&str; 4] = ["ready", "leased", "delayed", "dead"];

/// Writes what is in the queues.
pub(super) fn of_queues(
    stats: &QueueStats,
    demands: &[u64],
    now: SystemTime,
    families: &mut Families<'_>,
) -> fmt::Result {
    let help = "Queues. All replicas have the same queues and jobs: use max over replicas, not sum";
    families.gauge("queues", help, whole(stats.queues))?;
    families.gauges(
        "items",
        "Jobs of all queues by state. Dead ones have failed for good and wait for somebody: see `ftqueue peek NAME --state \
         dead`, then `ftqueue retry` or `ftqueue purge`",
        by_state(&stats.all.items).map(|(state, count)| ([("state", state)], count)),
    )?;
    let help =
        "Jobs that wait for their children. They are among the delayed ones of ftqueue_items";
    families.gauge("waiting_parents", help, whole(stats.waiting_parents))?;
    let help = "Jobs that wait for a signal, or sleep. They are among the delayed ones of ftqueue_items, and are no backlog";
    families.gauge("waiting_for_signals", help, whole(stats.waiting_for_signals))?;
    families.gauge(
        "item_bytes",
        "The memory that all queues and their jobs take, without long bodies. At ftqueue_item_bytes_limit, pushes to large queues \
         are refused as ITEMS_FULL: 'ftqueue status' shows which queue holds the memory, and what to do",
        whole(stats.bytes),
    )?;
    let help = "How far pushes to large queues can raise ftqueue_item_bytes: 30% of the memory that most replicas have";
    families.gauge("item_bytes_limit", help, whole(stats.most_bytes))?;
    families.seconds(
        "oldest_item_age",
        "How long ago the job was pushed that waits at the head of a queue: the oldest of all queues, 0 if no job is \
         ready. If it rises, workers are missing, too slow, or fail. By the replicas' wall clocks; integers of QPush have no \
         time",
        stats.all.pushed_at.map_or(Duration::ZERO, |pushed_at| age(pushed_at, now)),
    )?;
    families.seconds("longest_held_item", "The longest time for which a worker has held a job that is still leased, across renewals; 0 if there is none. If \
         it rises, a job hangs. It can be too low after a restart", Duration::from_secs(stats.all.held.into()))?;
    families.seconds(
        "blocked_group_age",
        "How long jobs have waited behind one of their group that has failed and waits for its retry; 0 if none do. See \
         `ftqueue peek NAME --state delayed`, then `ftqueue retry --now` or `ftqueue cancel`",
        stats.all.blocked_since.map_or(Duration::ZERO, |since| age(since, now)),
    )?;
    let prefixes: Vec<_> = stats.prefixes.iter().map(|(name, it)| (label(name), it)).collect();
    of_each(
        ("prefix", "up to 2,000 prefixes, each with all its queues"),
        &prefixes,
        now,
        families,
    )?;
    let named = stats.named();
    let queues: Vec<_> = named.iter().map(|(name, it)| (label(&name.to_string()), *it)).collect();
    let which = "up to 600 queues. Prefixes take turns, each with its longest and oldest";
    of_each(("queue", which), &queues, now, families)?;
    families.gauges(
        "queue_demand",
        "How many jobs could be running at once, within the queue's rates, groups, limits and pause. Divide it by a worker's \
         concurrency to size a fleet. Of the queues in ftqueue_queue_items",
        queues.iter().zip(demands).map(|((name, _), it)| ([("queue", name.as_str())], whole(*it))),
    )?;
    let prefixes: Vec<_> = named.iter().map(|(name, _)| label(name.prefix())).collect();
    families.gauges(
        "queue_prefix",
        "Always 1. It gives the prefix of each queue in ftqueue_queue_items, for joins",
        queues.iter().zip(&prefixes).map(|((name, _), prefix)| {
            ([("queue", name.as_str()), ("prefix", prefix.as_str())], 1)
        }),
    )
}

/// Writes the counts and the ages of each queue, or of each prefix. `key` is that word, and `which` says which ones there are.
fn of_each(
    (key, which): (&'static str, &str),
    all: &[(String, &QueueLength)],
    now: SystemTime,
    families: &mut Families<'_>,
) -> fmt::Result {
    let each = || all.iter().map(move |(name, length)| ((key, name.as_str()), *length));
    let help = |of: &str| format!("ftqueue_{of}_seconds by {key}, of those in ftqueue_{key}_items");
    families.gauges(
        &format!("{key}_items"),
        &format!("Jobs by {key} and state, of {which}"),
        each().flat_map(|(name, it)| {
            by_state(&it.items).map(move |(state, count)| ([name, ("state", state)], count))
        }),
    )?;
    families.seconds_of_each(
        &format!("{key}_longest_held_item"),
        &help("longest_held_item"),
        each().map(|(name, it)| ([name], Duration::from_secs(it.held.into()))),
    )?;
    families.seconds_of_each(
        &format!("{key}_blocked_group_age"),
        &help("blocked_group_age"),
        each().map(|(name, it)| {
            ([name], it.blocked_since.map_or(Duration::ZERO, |since| age(since, now)))
        }),
    )?;
    families.seconds_of_each(
        &format!("{key}_oldest_item_age"),
        &help("oldest_item_age"),
        each().filter_map(|(name, it)| Some(([name], age_of_next(it, now)?))),
    )
}

/// Writes what happened to items.
pub(super) fn of_events(events: &ItemEvents, families: &mut Families<'_>) -> fmt::Result {
    let ItemEvents {
        pushed,
        done,
        failed,
        leases_ended,
        died,
        expired,
        skipped,
        refused,
        dropped,
        fired,
        held_up: _,
        unread_signals,
    } = *events;
    let pushed_help = "Jobs pushed through this replica. Of this and the other counts of jobs, use the sum over replicas";
    families.counter("items_pushed", pushed_help, pushed)?;
    families.counter(
        "items_skipped",
        "Jobs that were not stored, because their keys were taken",
        skipped,
    )?;
    families.counter(
        "items_refused",
        "Jobs that were refused, because their queue was at max_items or max_bytes",
        refused,
    )?;
    families.counter(
        "items_dropped",
        "Published jobs that lossy subscriptions lost, because they did not fit",
        dropped,
    )?;
    families.counter(
        "items_expired",
        "Jobs whose time to live ended while they waited, or that max_age removed",
        expired,
    )?;
    families.counter("schedules_fired", "Times that a schedule fired", fired)?;
    families.counter("items_done", "Jobs that workers acked, or that QPop took", done)?;
    families.counter(
        "attempts_failed",
        "Attempts that failed, as their workers said. `ftqueue peek` shows the errors",
        failed,
    )?;
    families.counter(
        "leases_ended",
        "Leases that ended by themselves: a worker died, hung, or did not renew in time. Others get these jobs",
        leases_ended,
    )?;
    let help = "Signals that went with their finished jobs. `ftqueue events QUEUE --error 'not read'` names those";
    families.counter("signals_unread", help, unread_signals)?;
    let help = "Jobs that became dead: their last attempt failed, their worker gave them up, or they were cancelled";
    families.counter("items_died", help, died)
}

/// Writes the same for each of some queues.
pub(super) fn of_events_by_queue(
    queues: &[(Name, ItemEvents)],
    families: &mut Families<'_>,
) -> fmt::Result {
    let queues: Vec<_> = queues.iter().map(|(name, it)| (label(&name.to_string()), *it)).collect();
    families.counters(
        "queue_events",
        "What happened to the jobs of 100 queues, the busiest of each prefix, whichever replica was called: use max over replicas, not sum",
        queues.iter().flat_map(|(name, events)| {
            let ItemEvents { pushed, done, failed, leases_ended, died, expired, skipped, refused, dropped, fired, held_up: _, unread_signals: _ } = *events;
            let counts = [
                ("pushed", pushed),
                ("done", done),
                ("failed", failed),
                ("lease_ended", leases_ended),
                ("died", died),
                ("expired", expired),
                ("skipped", skipped),
                ("refused", refused),
                ("dropped", dropped),
                ("fired", fired),
            ];
            counts.map(|(event, count)| ([("queue", name.as_str()), ("event", event)], count))
        }),
    )
}

/// Writes how long jobs wait and run. None stands for all queues that are not named.
pub(super) fn of_times(
    queues: &[(Option<Name>, QueueTimes)],
    families: &mut Families<'_>,
) -> fmt::Result {
    let named =
        |name: &Option<Name>| name.as_ref().map(|it| label(&it.to_string())).unwrap_or_default();
    let queues: Vec<_> = queues.iter().map(|(name, times)| (named(name), times)).collect();
    families.histograms(
        "job_wait",
        "How long jobs waited for their first worker after they were due. Up to 100 queues have their own label, and the \
         others the empty one. Each replica that keeps a job history counts all jobs: use max over replicas, not sum",
        queues.iter().map(|(name, times)| ([("queue", name.as_str())], histogram(&times.waited))),
    )?;
    families.histograms(
        "job_run",
        "How long attempts took, from the hand-out to the ack or the failure. Labels as in ftqueue_job_wait_seconds",
        queues.iter().map(|(name, times)| ([("queue", name.as_str())], histogram(&times.ran))),
    )
}

pub(super) fn histogram(spread: &Spread) -> Histogram {
    let buckets = spread.buckets();
    Histogram { count: buckets.iter().map(|(_, count)| count).sum(), sum: spread.sum(), buckets }
}

pub(super) fn by_state(items: &[u64; 4]) -> impl Iterator<Item = (&'static str, i64)> {
    STATES.into_iter().zip(items.map(whole))
}

/// How long ago the next item was pushed. Zero if there is no such item, and none if its push time is not known.
fn age_of_next(queue: &QueueLength, now: SystemTime) -> Option<Duration> {
    let [ready, ..] = queue.items;
    match queue.pushed_at {
        Some(pushed_at) => Some(age(pushed_at, now)),
        None => (ready == 0).then_some(Duration::ZERO),
    }
}

/// The age of a time given in milliseconds since 1970. Zero if it is in the future, because a clock was set back.
fn age(pushed_at: u64, now: SystemTime) -> Duration {
    let now = now.duration_since(UNIX_EPOCH).unwrap_or_default();
    now.saturating_sub(Duration::from_millis(pushed_at))
}

/// A name as a label has it. The format takes any text, but people read the page in terminals: what could move the
/// cursor, colour, hide or reorder text is escaped, as `ftqueue queues` does it. A backslash becomes two, so no two queues have
/// one label, which Prometheus would refuse with the whole page.
pub(super) fn label(name: &str) -> String {
    shown(name)
}

/// A count as gauges take it.
pub(super) fn whole(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_jumped_makes_no_age_negative() {
        let now = UNIX_EPOCH + Duration::from_millis(2_500);
        assert_eq!(age(1_000, now), Duration::from_millis(1_500));
        assert_eq!(age(2_501, now), Duration::ZERO);
        assert_eq!(age(u64::MAX, now), Duration::ZERO);
        assert_eq!(age(1_000, UNIX_EPOCH - Duration::from_secs(1)), Duration::ZERO);
    }

    #[test]
    fn no_two_names_have_one_label() {
        for (name, expected) in [
            ("mail", "mail"),
            ("Größe 日本 'x' \"y\"", "Größe 日本 'x' \"y\""),
            ("a\nb\r\t\0", "a\\nb\\r\\t\\0"),
            ("a\\nb", "a\\\\nb"),
            ("\x1b[2J\u{202e}liam\u{9b}", "\\u{1b}[2J\\u{202e}liam\\u{9b}"),
            ("\\\"", "\\\\\""),
        ] {
            assert_eq!(label(name), expected);
        }
    }
}
