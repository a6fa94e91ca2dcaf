//! `ftqueue tasks`: which tasks wait, run and fail, and which have become worse.

mod people;

use std::cmp::Reverse;
use std::io;
use std::time::SystemTime;

use clap::Args;
use serde_json::{Value, json};

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::json::since_1970;
use crate::cli::queues::common::output::{print, tell};
use crate::cli::queues::flags::filter::past;
use crate::cli::queues::flags::options::short_text;
use crate::cli::queues::flags::queue::queue_name;
use crate::cli::queues::lookup::names;
use crate::cli::queues::lookup::subscriptions::topics;
use crate::net::proto::{
    ListTasksRequest, ListTasksResponse, TaskChange, TaskFigures, TaskGap, TaskStatus,
};

/// The arguments of `tasks`.
#[derive(Args, Debug)]
#[command(after_help = "\
A job's task is its header `task`, or Celery's name for it. `waiting`, `running` and `dead` count the jobs that are stored now. \
`dead` includes dead letters; in JSON, they are `dead_letters`. Events have no task, so they are listed by their queue's topics. \
The other columns cover the last day, or --since and --before. `failed` counts attempts.

Tasks that have become slower or fail more often come first, marked with `!`. The last lines say since when, and by how much.

Examples:
  ftqueue tasks
  ftqueue tasks default --since 20m
  ftqueue tasks --json | jq 'select(.changes != []) | .task'")]
pub(crate) struct TasksArguments {
    /// Only the tasks of this queue
    #[arg(value_name = "NAME", value_parser = queue_name)]
    queue: Option<String>,

    /// Only this task
    #[arg(long, value_name = "NAME", value_parser = short_text)]
    task: Option<String>,

    /// Count what happened since then: a time ago, such as 90m, or a date, such as '2027-03-01 08:00 UTC'
    #[arg(long, value_name = "TIME", value_parser = past)]
    since: Option<SystemTime>,

    /// Count what happened before then
    #[arg(long, value_name = "TIME", value_parser = past)]
    before: Option<SystemTime>,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// Runs `tasks`.
pub(crate) async fn run(arguments: TasksArguments) -> io::Result<Exit> {
    let TasksArguments { queue, task, since, before, connection, output } = arguments;
    if since.is_some_and(|since| since >= before.unwrap_or_else(SystemTime::now)) {
        tell(
            "--since must be in the past, and earlier than --before, as in --since 2h --before 1h",
        );
        return Ok(Exit::Usage);
    }
    let caller = Caller::new(&connection, output);
    let [since_time_ms, before_time_ms] =
        [since, before].map(|time| time.map_or(0, |time| since_1970(time).max(1)));
    let request = ListTasksRequest {
        queue: queue.clone().unwrap_or_default(),
        since_time_ms,
        before_time_ms,
    };
    let mut list = match (caller.client.read_everywhere(request).await, &queue) {
        (Ok(answers), _) => answers.into_iter().max_by_key(completeness).unwrap_or_default(),
        (Err(error), Some(queue)) => return names::failed(&caller, "tasks", queue, &error).await,
        (Err(error), None) => return caller.failed("tasks", &error),
    };
    let caveats = people::caveats(&list);
    list.tasks.retain(|it| task.as_ref().is_none_or(|task| *task == it.task));
    if caller.json {
        list.tasks.iter().try_for_each(|task| print(&record(task, &list)))?;
    } else if list.tasks.is_empty() {
        tell("no such jobs are stored, and none are known to have run in that time");
    } else {
        people::show(&list, &topics(&caller, queue.as_deref(), &list).await)?;
    }
    caveats.iter().for_each(|caveat| tell(caveat));
    Ok(Exit::Ok)
}

/// Each replica counts all jobs, but one can have been away, or lag.
fn completeness(list: &ListTasksResponse) -> (bool, bool, Reverse<u128>, u128) {
    let length =
        |gap: &TaskGap| gap.end_time_ms.saturating_sub(gap.start_time_ms.max(list.since_time_ms));
    let figures = list.tasks.iter().filter_map(|task| task.figures.as_ref());
    let attempts = figures.flat_map(|it| [it.done, it.failed]).map(u128::from).sum();
    (
        list.enabled,
        list.serving,
        Reverse(list.gaps.iter().map(length).map(u128::from).sum()),
        attempts,
    )
}

/// Without a journal it has no figures, so that no script takes them for 0.
fn record(status: &TaskStatus, list: &ListTasksResponse) -> Value {
    let TaskStatus { queue, task, ready, leased, delayed, dead, .. } = status;
    let change = |it: &TaskChange| {
        let [before, after] = [&it.before, &it.after].map(|it| it.as_ref().map(figures));
        json!({ "kind": it.kind, "time_ms": it.time_ms, "before": before, "after": after })
    };
    let mut record = json!({
        "queue": queue, "task": task, "ready": ready, "leased": leased, "delayed": delayed, "dead": dead,
        "dead_letters": status.dead_letters,
        "changes": Vec::from_iter(status.changes.iter().map(change)),
        "complete": list.enabled && list.serving && !list.partial && list.gaps.is_empty(),
    });
    if let Some(Value::Object(known)) =
        status.figures.as_ref().filter(|_| list.enabled).map(figures)
    {
        known.into_iter().for_each(|(name, value)| record[name] = value);
        record["since_time_ms"] = list.since_time_ms.into();
        record["before_time_ms"] = list.before_time_ms.into();
    }
    record
}

fn figures(it: &TaskFigures) -> Value {
    json!({
        "done": it.done, "failed": it.failed, "died": it.died,
        "wait_median_ms": it.wait_median_ms, "wait_p99_ms": it.wait_p99_ms,
        "run_median_ms": it.run_median_ms, "run_p99_ms": it.run_p99_ms,
        "error": (it.error_count > 0).then_some(&it.error), "error_count": it.error_count,
    })
}
