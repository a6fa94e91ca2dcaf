//! The tasks for people. The changes come last, where a long table cannot push them off the screen.

use std::io::{self, Write as _};

use comfy_table::ContentArrangement;

use crate::cli::output::utc::utc;
use crate::cli::queues::common::output::{named, table};
use crate::cli::queues::lookup::motion::{age, length};
use crate::client::Subscription;
use crate::model::operation::work::OTHER_TASKS;
use crate::model::text::shown;
use crate::net::proto::{ListTasksResponse, TaskChange, TaskFigures, TaskGap, TaskStatus};

const HEADER: [&str; 11] = [
    "task", "queue", "waiting", "running", "done", "failed", "dead", "wait p50", "p99", "run p50",
    "p99",
];

pub(super) fn show(list: &ListTasksResponse, subscriptions: &[Subscription]) -> io::Result<()> {
    let tasks = Vec::from_iter(list.tasks.iter().map(|it| (it, names(it, subscriptions))));
    let (mut out, mut table) = (io::stdout().lock(), table(&HEADER, 2..HEADER.len()));
    // In 80 columns, each name would take several lines.
    table.set_content_arrangement(ContentArrangement::Disabled);
    table.add_rows(tasks.iter().map(|task| row(task, list.enabled)));
    if list.enabled {
        let end = list.before_time_ms.min(list.time_ms);
        writeln!(out, "from {} to {}", utc(list.since_time_ms), utc(end))?;
    }
    writeln!(out, "{}", table.trim_fmt())?;
    let changes = tasks.iter().flat_map(|(task, names)| {
        task.changes.iter().filter_map(|it| change(names, it, list.time_ms))
    });
    for (title, lines) in [
        ("most common errors", Vec::from_iter(tasks.iter().filter_map(error))),
        ("changes", changes.collect()),
    ] {
        if !lines.is_empty() {
            writeln!(out, "\n{title}:\n{}", lines.join("\n"))?;
        }
    }
    Ok(())
}

/// A row, with the names of its task and of its queue.
type Named<'a> = (&'a TaskStatus, [String; 2]);

fn names(status: &TaskStatus, subscriptions: &[Subscription]) -> [String; 2] {
    let mut patterns = subscriptions.iter().filter(|it| it.queue == status.queue);
    let nameless = match (patterns.next().map(|it| named(&it.pattern)), patterns.count()) {
        (None, _) => "(no task)".to_owned(),
        (Some(first), 0) => format!("(topic {first})"),
        (Some(first), more) => format!("(topic {first} and {more} more)"),
    };
    [(&status.task, &*nameless), (&status.queue, "(other)")]
        .map(|(name, none)| if name.is_empty() { none.to_owned() } else { named(name) })
}

fn time(milliseconds: Option<u64>) -> String {
    milliseconds.map_or_else(|| "-".to_owned(), length)
}

fn row((status, names): &Named<'_>, has_figures: bool) -> [String; 11] {
    let ([task, queue], figures) = (names.clone(), status.figures.clone().unwrap_or_default());
    let count = |count: u64| if has_figures { count.to_string() } else { "-".to_owned() };
    let mark = |kind: &str| if status.changes.iter().any(|it| it.kind == kind) { "!" } else { "" };
    [
        task,
        queue,
        status.ready.saturating_add(status.delayed).to_string(),
        status.leased.to_string(),
        count(figures.done),
        format!("{}{}", mark("failing"), count(figures.failed)),
        status.dead.saturating_add(status.dead_letters).to_string(),
        time(figures.wait_median_ms),
        time(figures.wait_p99_ms),
        format!("{}{}", mark("slower"), time(figures.run_median_ms)),
        time(figures.run_p99_ms),
    ]
}

fn error((status, names): &Named<'_>) -> Option<String> {
    let TaskFigures { failed, died, error, error_count, .. } =
        status.figures.as_ref().filter(|it| it.error_count > 0)?;
    let died = if *died > 0 { format!("; {died} died in all") } else { String::new() };
    let error = if error.is_empty() { "(no text)".to_owned() } else { shown(error) };
    Some(format!("  {} ({error_count} of {failed}{died}): {error}", names.join(" in ")))
}

fn change(names: &[String; 2], change: &TaskChange, now: u64) -> Option<String> {
    let both @ [_, after] = [change.before.as_ref()?, change.after.as_ref()?];
    let (what, detail) = match &*change.kind {
        "failing" => {
            let [was, is] =
                both.map(|it| 100.0 * it.failed as f64 / (it.failed as f64 + it.done as f64));
            (
                "fails more often",
                format!("{is:.0}% of attempts, up from {was:.0}%: {}", shown(&after.error)),
            )
        }
        "slower" => {
            let [was, is] =
                both.map(|it| format!("{} (p99 {})", time(it.run_median_ms), time(it.run_p99_ms)));
            ("is slower", format!("median {is}, up from {was}"))
        }
        _ => return None,
    };
    let (since, ago) = (utc(change.time_ms), age(now.saturating_sub(change.time_ms)));
    Some(format!("! {} {what} since {since}, {ago} ago\n    {detail}", names.join(" in ")))
}

/// What the answer cannot know, so that nobody takes its silence for a fact.
pub(super) fn caveats(list: &ListTasksResponse) -> Vec<String> {
    let gap = |gap: &TaskGap| match (utc(gap.start_time_ms), utc(gap.end_time_ms)) {
        (_, end) if gap.late => {
            format!(
                "the replica was catching up until {end}: the jobs that it had missed count then, without durations"
            )
        }
        (_, end) if gap.start_time_ms == 0 => format!("the figures reach back only to {end}"),
        (start, end) => {
            format!("the figures lack the jobs from {start} to {end}: the job history has a gap")
        }
    };
    let others = [
        (
            !list.enabled,
            "no replica that answered keeps a job history, so only stored jobs are counted: see --journal-keep in `ftqueue serve --help`",
        ),
        (
            list.tasks.iter().any(|it| it.task == OTHER_TASKS),
            "(other) has the jobs whose task names were too many or too long; some can belong to listed tasks",
        ),
        (list.partial, "some tasks or figures can be missing: there are too many queues"),
        (
            !list.serving,
            "the replica that answered does not serve, so this can be outdated: see `ftqueue status`",
        ),
    ];
    let others = others.into_iter().filter(|(holds, _)| *holds).map(|(_, text)| text.to_owned());
    list.gaps.iter().map(gap).chain(others).collect()
}
