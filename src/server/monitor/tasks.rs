//! The tasks: their stored jobs, from the state, and what their jobs did, from the journal.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::Monitor;
use super::history::wall_clock;
use super::viewer::Viewer;
use crate::core::jobs::queue::{Lookup, QueueFacts, Queues, in_turns};
use crate::model::operation::work::OTHER_TASKS;
use crate::model::operation::work::job_event::QueueTag;
use crate::model::operation::{Name, QueueId, is_internal, prefix_of};
use crate::net::proto::{ListTasksResponse, TaskStatus};
use crate::server::callers::Right;
use crate::server::journal::{TaskKey, TaskQuery, TaskReport, TaskTotals};
use crate::server::runtime::{Handle, Readiness, Refusal};

/// How many queues are looked at besides those that the journal knows: in one turn of the event loop, and in all.
const QUEUES: (usize, usize) = (100, 2_000);
/// The most rows. The last one is the sum of all that have none.
const MOST: usize = 1_000;
/// Fewer failures than this can be chance.
const FEWEST_FAILURES: u64 = 3;

/// The name of a queue, which is empty for all other queues, and that of a task.
type Label = (String, String);
/// How many jobs are ready, leased, delayed and dead.
type Stored = BTreeMap<Label, [u64; 4]>;
type Rows = Vec<(Label, [u64; 4])>;

/// What the metrics say of tasks.
pub(crate) struct TaskMetrics {
    pub stored: Stored,
    pub totals: Vec<(Label, TaskTotals)>,
}

/// The queues that an answer is about.
struct Scope {
    /// Those whose rows in the journal count.
    tagged: Vec<(QueueTag, String)>,
    names: BTreeSet<Name>,
    is_partial: bool,
}

impl Scope {
    async fn one(replica: &Handle, queue: Name) -> Result<Option<Self>, Refusal> {
        let read = move |queues: &Queues| {
            let tagged = vec![(queues.tag_of(&queue)?, queue.to_string())];
            Some(Self { tagged, names: [queue].into(), is_partial: false })
        };
        replica.read(read).await
    }

    /// All whose figures the viewer may see, without the internal and the deleted ones.
    async fn all(replica: &Handle, viewer: &Viewer) -> Result<Self, Refusal> {
        let wanted =
            |name: &Name| viewer.has(Right::Figures, name) && !is_internal(&name.to_string());
        let tags = Vec::from_iter(replica.journal.task_totals().into_iter().map(|it| it.0.queue));
        let read = move |queues: &Queues| {
            let named = |tag: QueueTag| match queues.look_up_id(tag.id) {
                Lookup::Queue(name) if queues.tag_of(name) == Some(tag) => {
                    Some((name.clone(), tag))
                }
                _ => None,
            };
            BTreeMap::from_iter(tags.into_iter().filter_map(named))
        };
        let mut known = replica.read(read).await?;
        known.retain(|name, _| wanted(name));
        // The highest id stands for the viewer's queues that have no row, so it learns that figures can be missing.
        let id = if viewer.monitors_all() { 0 } else { QueueId::MAX };
        let rest = [(QueueTag { id, check: 0 }, String::new())];
        let tagged = known.iter().map(|(name, tag)| (*tag, name.to_string())).chain(rest).collect();
        let (mut names, mut after) = (BTreeSet::from_iter(known.into_keys()), None::<String>);
        for _ in 0..QUEUES.1 / QUEUES.0 {
            let viewer = viewer.clone();
            let read = move |it: &Queues| viewer.page(it, "", after.as_deref(), QUEUES.0 as u32);
            let (page, more) = replica.read(read).await?;
            after = page.last().filter(|_| more).map(|last| last.summary.name.to_string());
            let filled = page.into_iter().filter(|QueueFacts { summary, .. }| {
                let can_have_letters =
                    summary.texts.as_ref().is_some_and(|it| it.dead_queue.is_some());
                summary.counts != [0; 4] || can_have_letters
            });
            names.extend(filled.map(|facts| facts.summary.name).filter(wanted));
            if after.is_none() {
                break;
            }
        }
        Ok(Self { tagged, names, is_partial: after.is_some() })
    }

    fn labelled<T>(&self, rows: Vec<(TaskKey, T)>) -> impl Iterator<Item = (Label, T)> {
        rows.into_iter().filter_map(|(key, row)| {
            let (_, queue) = self.tagged.iter().find(|(tag, _)| *tag == key.queue)?;
            Some(((queue.clone(), key.task), row))
        })
    }

    /// The stored jobs of these tasks, and of as many others as fit. For those, prefixes take turns.
    async fn stored(&self, replica: &Handle, first: Vec<Label>) -> Result<Stored, Refusal> {
        let mut stored: Stored = first.into_iter().map(|label| (label, [0; 4])).collect();
        let known = stored.len();
        let (mut nameless, mut named) = (Rows::new(), Rows::new());
        for names in Vec::from_iter(self.names.iter().cloned()).chunks(QUEUES.0) {
            let asked = names.to_vec();
            let read =
                move |it: &Queues| Vec::from_iter(asked.iter().map(|name| it.task_counts(name)));
            for (queue, rows) in names.iter().zip(replica.read(read).await?) {
                for row in rows.into_iter().flatten() {
                    let label = (queue.to_string(), row.task);
                    if stored.contains_key(&label) {
                        add(&mut stored, label, row.counts);
                    } else if label.1.is_empty() {
                        nameless.push((label, row.counts));
                    } else {
                        named.push((label, row.counts));
                    }
                }
            }
            // Queues without tasks must not take all rows.
            nameless = cut(nameless, (MOST / 2).saturating_sub(known), &mut stored);
            named = cut(named, (MOST - 1).saturating_sub(known + nameless.len()), &mut stored);
        }
        for (label, counts) in nameless.into_iter().chain(named) {
            add(&mut stored, label, counts);
        }
        Ok(stored)
    }
}

fn add(stored: &mut Stored, label: Label, counts: [u64; 4]) {
    let sums = stored.entry(label).or_default();
    sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
}

/// Up to `most` of the rows. The others are added to the sum of all that have none.
fn cut(rows: Rows, most: usize, stored: &mut Stored) -> Rows {
    let mut rows = in_turns(rows, |((queue, _), _)| prefix_of(queue));
    for (_, counts) in rows.split_off(most.min(rows.len())) {
        add(stored, (String::new(), OTHER_TASKS.to_owned()), counts);
    }
    rows
}

/// The tasks of one queue, or of all whose figures the viewer may see. None if there is no such queue. The window is in milliseconds
/// since 1970, with 0 for an open end.
///
/// # Errors
/// If the replica stops.
pub(crate) async fn list_tasks(
    (replica, monitor): (&Handle, &Monitor),
    viewer: &Viewer,
    only: Option<Name>,
    [since, before]: [u64; 2],
) -> Result<Option<ListTasksResponse>, Refusal> {
    // The event loop hands over a turn's events after its answers. So it has done that once it gets to this read.
    replica.read(|_| ()).await?;
    replica.journal.flush().await;
    let may_list_subscriptions = match &only {
        Some(queue) => viewer.has(Right::Read, queue),
        None => viewer.limited(Right::Read).is_none(),
    };
    let scope = match only {
        Some(queue) => Scope::one(replica, queue).await?,
        None => Some(Scope::all(replica, viewer).await?),
    };
    let Some(scope) = scope else { return Ok(None) };
    let now = wall_clock();
    let queues = scope.tagged.iter().map(|(tag, _)| *tag).collect();
    let TaskReport { answer, tasks } =
        replica.journal.tasks(TaskQuery { queues, since, before }).await;
    let mut known: BTreeMap<_, _> = scope.labelled(tasks).collect();
    let mut stored = scope.stored(replica, known.keys().cloned().collect()).await?;
    let sources = Vec::from_iter(scope.names.iter().cloned());
    let letters = monitor.look().await?.letters_of(viewer, &sources).await?;
    for (queue, tasks) in &letters {
        for task in tasks.keys().take(MOST.saturating_sub(stored.len())) {
            stored.entry((queue.clone(), task.clone())).or_default();
        }
    }
    let status = |(label, [ready, leased, delayed, dead]): (Label, [u64; 4])| {
        let (mut status, (queue, task)) = (known.remove(&label).unwrap_or_default(), label);
        status.figures.get_or_insert_default();
        status.history.get_or_insert_default();
        if !viewer.has(Right::Read, &Name::from(&*queue)) {
            remove_errors(&mut status);
        }
        let dead_letters = letters.get(&queue).and_then(|it| it.get(&task)).copied().unwrap_or(0);
        let failing = failing_tenths(&status).is_some();
        TaskStatus { queue, task, ready, leased, delayed, dead, dead_letters, failing, ..status }
    };
    let mut tasks: Vec<_> = stored.into_iter().map(status).collect();
    tasks.sort_by_key(|task| Reverse(rank(task)));
    Ok(Some(ListTasksResponse {
        time_ms: now,
        serving: *replica.readiness().borrow() == Readiness::Ready,
        partial: answer.partial || scope.is_partial,
        tasks,
        may_list_subscriptions,
        ..answer
    }))
}

/// Errors can quote what a job holds.
fn remove_errors(TaskStatus { figures, changes, .. }: &mut TaskStatus) {
    let of_changes = changes.iter_mut().flat_map(|it| [&mut it.before, &mut it.after]);
    for figures in of_changes.chain([figures]).flatten() {
        (figures.error, figures.error_count) = (String::new(), 0);
    }
}

/// The attempts that were done and that failed: since it began to fail more often, or else in the whole window.
fn attempts(task: &TaskStatus) -> (u64, u64) {
    let change = task.changes.iter().find(|change| change.kind == "failing");
    let figures = change.map_or(&task.figures, |it| &it.after);
    figures.as_ref().map_or((0, 0), |it| (it.done, it.failed))
}

/// How many tenths of its attempts fail. None unless it is said to fail, whether that is new or not.
fn failing_tenths(task: &TaskStatus) -> Option<u64> {
    let (done, failed) = attempts(task);
    let is_new = task.changes.iter().any(|change| change.kind == "failing");
    let is_failing = is_new || failed >= FEWEST_FAILURES && failed > done / 9;
    is_failing.then(|| 10 * failed / (done + failed).max(1))
}

/// Higher ranks are listed first. They are coarse, so that rows stay in place while somebody reads them.
fn rank(task: &TaskStatus) -> (Option<u64>, bool, bool, bool) {
    let (done, failed) = attempts(task);
    (
        failing_tenths(task),
        !task.changes.is_empty(),
        failed > done / 9,
        failed > 0 || task.dead + task.dead_letters > 0,
    )
}

/// The tasks of the viewer's queues that have any. The other queues have their own metrics. Among many queues, the `leading` ones of
/// the viewer are never left out.
///
/// # Errors
/// If the replica stops.
pub(crate) async fn task_metrics(
    replica: &Handle,
    viewer: &Viewer,
    leading: &[Name],
) -> Result<TaskMetrics, Refusal> {
    let mut scope = Scope::all(replica, viewer).await?;
    scope.names.extend(leading.iter().filter(|name| !is_internal(&name.to_string())).cloned());
    let mut totals: Vec<_> = scope.labelled(replica.journal.task_totals()).collect();
    let labels = totals.iter().map(|(label, _)| label.clone()).collect();
    let mut stored = scope.stored(replica, labels).await?;
    let named = stored.keys().filter(|(_, task)| !task.is_empty());
    let queues: BTreeSet<_> = named.map(|(queue, _)| queue.clone()).collect();
    stored.retain(|(queue, _), _| queues.contains(queue));
    totals.retain(|((queue, _), _)| queues.contains(queue));
    Ok(TaskMetrics { stored, totals })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::proto::{TaskChange, TaskFigures};

    #[test]
    fn the_task_with_the_largest_share_of_failures_leads_though_it_has_not_changed() {
        let figures = |(done, failed)| Some(TaskFigures { done, failed, ..Default::default() });
        let task = |all, change: Option<(&str, _)>| {
            let change = change.map(|(kind, after)| TaskChange {
                kind: kind.to_owned(),
                after: figures(after),
                ..Default::default()
            });
            TaskStatus {
                figures: figures(all),
                changes: Vec::from_iter(change),
                ..Default::default()
            }
        };
        let worst_first = [
            task((9_000, 90), Some(("failing", (10, 90)))),
            task((35, 65), None),
            task((9_000, 11), Some(("failing", (89, 11)))),
            task((89, 11), None),
            task((100, 0), Some(("slower", (50, 0)))),
            task((0, 1), None),
            task((100, 1), None),
            task((100, 0), None),
        ];
        let ranks = worst_first.each_ref().map(rank);
        assert!(ranks.is_sorted_by(|one, next| one > next), "{ranks:?}");
    }
}
