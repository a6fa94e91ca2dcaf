//! What the page says of tasks.

use std::fmt;

use super::queues::{by_state, histogram, label};
use super::writer::Families;
use crate::server::monitor::TaskMetrics;

pub(super) fn of_tasks(tasks: &TaskMetrics, families: &mut Families<'_>) -> fmt::Result {
    let stored = tasks.stored.iter().map(|((queue, task), it)| (label(queue), label(task), it));
    families.gauges(
        "task_items",
        "Jobs by queue, task and state. Names beyond the bound are (other). Use max over replicas, not sum",
        Vec::from_iter(stored).iter().flat_map(|(queue, task, counts)| {
            by_state(counts).map(move |(state, count)| {
                ([("queue", &**queue), ("task", &**task), ("state", state)], count)
            })
        }),
    )?;
    let named: Vec<_> =
        tasks.totals.iter().map(|((queue, task), it)| (label(queue), label(task), it)).collect();
    let totals =
        || named.iter().map(|(queue, task, it)| ([("queue", &**queue), ("task", &**task)], it));
    families.counters(
        "task_events",
        "Jobs that were done, attempts that failed or whose leases ended, and jobs that died of that, for up to 300 tasks. \
         `ftqueue tasks` shows the errors. Each replica that keeps a job history counts all jobs: use max over replicas, not sum",
        totals().flat_map(|([queue, task], it)| {
            [("done", it.done), ("failed", it.failed), ("died", it.died)]
                .map(|(event, count)| ([queue, task, ("event", event)], count))
        }),
    )?;
    families.histograms(
        "task_wait",
        "ftqueue_job_wait_seconds by task, of the tasks in ftqueue_task_events_total",
        totals().map(|(labels, it)| (labels, histogram(&it.times.waited))),
    )?;
    families.histograms(
        "task_run",
        "ftqueue_job_run_seconds by task, of the tasks in ftqueue_task_events_total",
        totals().map(|(labels, it)| (labels, histogram(&it.times.ran))),
    )
}
