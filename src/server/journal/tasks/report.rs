//! The figures of a window of time, as the API has them.

use std::ops::Range;

use super::Tasks;
use super::changes::Measure;
use super::past::{Slice, length_at, sum};
use super::row::{Row, TaskKey};
use super::tally::Tally;
use crate::model::operation::work::job_event::QueueTag;
use crate::net::proto::{
    ListTasksResponse, TaskChange, TaskFigures, TaskGap, TaskHistory, TaskStatus,
};

/// What a caller asks for.
pub(crate) struct TaskQuery {
    pub queues: Vec<QueueTag>,
    /// In milliseconds since 1970; 0 if not set.
    pub since: u64,
    pub before: u64,
}

/// What the journal knows. It has no names of queues, and no counts of stored jobs.
#[derive(Default)]
pub(crate) struct TaskReport {
    /// Without tasks.
    pub answer: ListTasksResponse,
    /// Those that did something in the window.
    pub tasks: Vec<(TaskKey, TaskStatus)>,
}

/// A copy of some rows, so that the journal can go on while they are summed up. Its times are seconds since 1970.
pub(in crate::server::journal) struct Excerpt {
    rows: Vec<Row>,
    gaps: Vec<TaskGap>,
    window: Range<u64>,
    now: u64,
    /// Whether jobs of these queues can be in the sum of all other queues, which was not asked for.
    partial: bool,
}

impl Tasks {
    /// `now` is in milliseconds since 1970.
    pub(in crate::server::journal) fn excerpt(&self, query: &TaskQuery, now: u64) -> Excerpt {
        let (now, mut gaps) = (now / 1_000, self.gaps.clone());
        let (oldest, since) = (self.oldest(now), (query.since / 1_000).min(now));
        if query.since > 0 && since + 1 < oldest || (1..oldest * 1_000).contains(&query.before) {
            gaps.insert(0, TaskGap { start_time_ms: 0, end_time_ms: oldest * 1_000, late: false });
        }
        let start = oldest.max(since - since % length_at(since, now));
        let before =
            if query.before == 0 { now + 1 } else { query.before.div_ceil(1_000).min(now + 1) };
        let window = start..start.max(before.next_multiple_of(length_at(before, now)));
        gaps.retain(|it| it.end_time_ms / 1_000 >= start && it.start_time_ms / 1_000 < window.end);
        let rows = self.table.rows.iter().filter(|row| query.queues.contains(&row.key.queue));
        let rest = QueueTag::default();
        let has_rest = |row: &Row| {
            let is_recent = |slice: &Slice<'_>| slice.0 >= start;
            row.key.queue == rest
                && (row.second >= start || row.past.slices().iter().any(is_recent))
        };
        let can_be_in_rest =
            |queue: &QueueTag| self.table.first_in_rest.is_some_and(|id| id <= queue.id);
        let partial = !query.queues.contains(&rest)
            && query.queues.iter().any(can_be_in_rest)
            && self.table.rows.iter().any(has_rest);
        Excerpt { rows: rows.cloned().collect(), gaps, window, now, partial }
    }
}

impl Excerpt {
    pub(in crate::server::journal) fn report(self) -> TaskReport {
        let Self { mut rows, gaps, window, now, partial } = self;
        rows.iter_mut().for_each(Row::close);
        // The chart of a young cluster has no empty day before its first job.
        let firsts = rows.iter().filter_map(|row| Some(row.past.slices().first()?.0));
        let first = firsts.min().unwrap_or(0).clamp(window.start, window.end);
        let step = length_at(first, now);
        let start = first - first % step;
        let status = |row: Row| {
            let all = row.past.slices();
            let inside = Some(within(&all, window.clone())).filter(|it| !it.is_empty())?;
            let steps = (start..window.end).step_by(step as usize);
            let status = TaskStatus {
                figures: Some(figures(&row, inside)),
                changes: changes(&row, within(&all, 0..window.end)),
                history: Some(history(steps.map(|at| sum(within(inside, at..at + step))))),
                ..TaskStatus::default()
            };
            Some((row.key, status))
        };
        let answer = ListTasksResponse {
            enabled: true,
            since_time_ms: window.start * 1_000,
            before_time_ms: window.end * 1_000,
            history_start_time_ms: start * 1_000,
            step_ms: step * 1_000,
            gaps,
            partial,
            ..ListTasksResponse::default()
        };
        TaskReport { answer, tasks: rows.into_iter().filter_map(status).collect() }
    }
}

fn within<'a>(slices: &'a [Slice<'a>], seconds: Range<u64>) -> &'a [Slice<'a>] {
    let place = |edge| slices.partition_point(|(second, _)| *second < edge);
    &slices[place(seconds.start)..place(seconds.end)]
}

fn figures(row: &Row, slices: &[Slice<'_>]) -> TaskFigures {
    let tally = sum(slices);
    let error = tally.errors().find_map(|(hash, count)| Some((row.examples.text_of(hash)?, count)));
    let (error, error_count) = error.unwrap_or_default();
    TaskFigures {
        done: tally.done,
        failed: tally.failed,
        died: tally.died,
        wait_median_ms: tally.waited.quantile(0.5),
        wait_p99_ms: tally.waited.quantile(0.99),
        run_median_ms: tally.ran.quantile(0.5),
        run_p99_ms: tally.ran.quantile(0.99),
        error: error.to_owned(),
        error_count,
    }
}

fn changes(row: &Row, slices: &[Slice<'_>]) -> Vec<TaskChange> {
    let tallies: Vec<_> = slices.chunks(1).map(sum).collect();
    let change = |measure: Measure| {
        let before = measure.change(&tallies)?;
        Some(TaskChange {
            kind: measure.word().to_owned(),
            time_ms: slices[before.end].0 * 1_000,
            after: Some(figures(row, &slices[before.end..])),
            before: Some(figures(row, &slices[before])),
        })
    };
    [Measure::Failures, Measure::RunningTime].into_iter().filter_map(change).collect()
}

fn history(steps: impl Iterator<Item = Tally>) -> TaskHistory {
    let mut history = TaskHistory::default();
    for Tally { done, failed, waited, ran, .. } in steps {
        history.done.push(done);
        history.failed.push(failed);
        for (list, time) in [
            (&mut history.wait_median_ms, waited.quantile(0.5)),
            (&mut history.wait_p99_ms, waited.quantile(0.99)),
            (&mut history.run_median_ms, ran.quantile(0.5)),
            (&mut history.run_p99_ms, ran.quantile(0.99)),
        ] {
            list.push(time.map_or(0, |time| time.max(1)));
        }
    }
    history
}
