//! A failure handler must not run beside the retry of its job, or after it: it would undo that job's work.

use std::collections::{HashMap, HashSet};

use super::bulk::Bulk;
use super::visits::{visit, visit_all};
use super::{Caller, flows, jobs, tell};
use crate::cli::output::paste::quoted_visibly;
use crate::client::{CallError, Filter, ItemState, Job, QueueInfo, Selection};
use crate::model::operation::work::limits::HANDLER;
use crate::net::proto::{ListTasksRequest, TaskStatus};

/// How many ids a suggested command has at most.
const NAMED: usize = 20;

/// A failure handler that waits or runs.
pub(super) struct Handler {
    pub(super) queue: String,
    id: u64,
    /// The id that its job had there when it died.
    pub(super) death: u64,
}

async fn unfinished(caller: &Caller, info: &QueueInfo) -> Result<Vec<Handler>, CallError> {
    match info.on_failure().is_empty() {
        true => Ok(Vec::new()),
        false => unfinished_in(caller, &info.name).await,
    }
}

/// Those of one queue, or of all that the caller may read if the name is empty.
pub(super) async fn unfinished_in(caller: &Caller, name: &str) -> Result<Vec<Handler>, CallError> {
    use ItemState::{Delayed, Leased, Ready};
    // The counts spare most retries a search through the whole backlog.
    let request = ListTasksRequest { queue: name.to_owned(), ..Default::default() };
    let rows = match caller.client.read(request).await {
        Err(error) if error.failure().is_unknown_method() => return Ok(Vec::new()),
        list => list?.tasks,
    };
    let mut found = Vec::new();
    for TaskStatus { queue, task, ready, leased, delayed, .. } in rows {
        if task.ends_with(HANDLER)
            && ready + leased + delayed > 0
            && (queue == name || flows::is_readable(caller, &queue).await?)
        {
            let live = Filter::default().task(task).state(Ready).state(Leased).state(Delayed);
            let note = |job: &Job| {
                let death = job.failure().filter(|it| it.queue == queue);
                found.extend(death.map(|it| Handler {
                    queue: queue.clone(),
                    id: job.id,
                    death: it.id,
                }));
            };
            visit_all(&caller.client, &queue, &live, note).await?;
        }
    }
    Ok(found)
}

/// The commands that end these handlers.
pub(super) fn cure(handlers: &mut [Handler]) -> String {
    handlers.sort_by(|one, other| one.queue.cmp(&other.queue));
    let command = |same: &[Handler]| {
        let which: String = match same.len() {
            ..=NAMED => same.iter().map(|it| format!(" {}", it.id)).collect(),
            _ => format!(" --task TASK{HANDLER} --waiting"),
        };
        format!("`ftqueue cancel {}{which}`", quoted_visibly(&same[0].queue))
    };
    Vec::from_iter(handlers.chunk_by(|one, next| one.queue == next.queue).map(command))
        .join(" and ")
}

/// Such as `2 jobs whose failure handlers have not finished`, and the [`cure`]. None without a handler.
fn in_words(handlers: &mut [Handler]) -> Option<(String, String)> {
    let whose = match HashSet::<u64>::from_iter(handlers.iter().map(|it| it.death)).len() {
        0 => return None,
        1 => "1 job whose failure handler has".to_owned(),
        count => format!("{} whose failure handlers have", jobs(count as u64)),
    };
    Some((format!("{whose} not finished"), cure(handlers)))
}

/// The queues with failure handlers in which the chosen jobs can have died: the named one, and those that send it their dead letters.
pub(super) async fn handled_sources(bulk: &Bulk<'_>) -> Result<Vec<QueueInfo>, CallError> {
    let (Bulk { caller, queue, .. }, mut found) = (bulk, Vec::new());
    let has_letters = bulk.letters.iter().any(|(place, it)| place == queue && !it.ids().is_empty());
    let mut next = has_letters.then(String::new);
    found.push(caller.client.get_queue(queue).await?.answer);
    while let Some(after) = next {
        let page = caller.client.describe_queues("", 1_000, Some(&after)).await?.answer;
        for source in page.entries.iter().filter(|it| it.dead_queue() == Some(queue)) {
            if flows::is_readable(caller, &source.name).await? {
                found.push(caller.client.get_queue(&source.name).await?.answer);
            }
        }
        next = page.next;
    }
    found.retain(|it| !it.on_failure().is_empty());
    Ok(found)
}

/// Leaves out the jobs and letters of one source whose handlers have not finished, and says so.
pub(super) async fn leave_out_unhandled(
    bulk: &mut Bulk<'_>,
    info: &QueueInfo,
    chosen: &mut Selection,
) -> Result<(), CallError> {
    let client = &bulk.caller.client;
    let mut handlers = unfinished(&bulk.caller, info).await?;
    if handlers.is_empty() {
        return Ok(());
    }
    let deaths: HashSet<u64> = handlers.iter().map(|it| it.death).collect();
    let mut left_out: HashSet<u64> =
        chosen.ids().iter().copied().filter(|id| deaths.contains(id)).collect();
    chosen.leave_out(&left_out.iter().copied().collect());
    for (place, letters) in &mut bulk.letters {
        let mut unhandled = Vec::new();
        let note = |job: &Job| {
            if let Some(source) = job.source().filter(|it| deaths.contains(&it.id)) {
                left_out.insert(source.id);
                unhandled.push(job.id);
            }
        };
        visit(client, (place, letters), &Filter::default().source(&info.name), note).await?;
        letters.leave_out(&unhandled.into_iter().collect());
    }
    handlers.retain(|it| left_out.contains(&it.death));
    if let Some((which, cure)) = in_words(&mut handlers) {
        tell(&format!(
            "this leaves out {which}: a handler could undo the retry\n\
             wait for that, or run {cure}, and then repeat this"
        ));
    }
    Ok(())
}

/// Warns if a handler of one of these jobs has not finished. Without `ids`, any handler of the queue counts.
///
/// # Errors
/// Only if the queue cannot be looked up. The retry would then wait as long again, and fail too.
pub(super) async fn warn_of_handlers(bulk: &Bulk<'_>, ids: &[u64]) -> Result<(), CallError> {
    let Bulk { caller, queue, .. } = bulk;
    // A list of queues needs no right, but lacks their handlers.
    if caller.client.describe_queue(queue).await?.is_some()
        && let Ok(info) = caller.client.get_queue(queue).await.map(|it| it.answer)
        && !info.on_failure().is_empty()
        && flows::may_read(caller, queue).await
        && let Ok(mut handlers) = unfinished(caller, &info).await
    {
        handlers.retain(|it| ids.is_empty() || ids.binary_search(&it.death).is_ok());
        if let Some((which, cure)) = in_words(&mut handlers) {
            tell(&format!(
                "warning: this can include {which}: a handler could undo the retry, unless you run {cure}"
            ));
        }
    }
    Ok(())
}

/// Finds the jobs that have died in `queue`, and lie in `place`.
fn dead_of(queue: &str, place: &str) -> Filter {
    match place == queue {
        true => Filter::default().state(ItemState::Dead),
        false => Filter::default().source(queue),
    }
}

/// Leaves out the dead handlers of one source that would undo their jobs' work, and counts them. Those are the handlers of chosen
/// jobs and, unless a filter `names_task`, of jobs that are no longer dead.
pub(super) async fn leave_out_handlers(
    bulk: &mut Bulk<'_>,
    (info, names_task): (&QueueInfo, bool),
    jobs: &mut Selection,
) -> Result<u64, CallError> {
    let (client, queue, mut count) = (&bulk.caller.client, &*info.name, 0);
    let letters = bulk.letters.iter_mut().map(|(place, letters)| (place.as_str(), letters));
    let mut places = Vec::from_iter(letters.chain([(queue, jobs)]));
    for task in info.on_failure() {
        // Whether each dead job is chosen, by the id that it has or had in this queue.
        let mut dead = HashMap::new();
        for (place, selected) in &places {
            let note = |job: &Job| {
                let id = job.source().filter(|_| *place != queue).map_or(job.id, |it| it.id);
                *dead.entry(id).or_default() |= selected.ids().binary_search(&job.id).is_ok();
            };
            visit_all(client, place, &dead_of(queue, place).task(task), note).await?;
        }
        for (place, selected) in &mut places {
            let filter = dead_of(queue, place).task(format!("{task}{HANDLER}"));
            let mut clashing = Vec::new();
            let note = |job: &Job| {
                if job.failure().is_some_and(|it| dead.get(&it.id).copied().unwrap_or(!names_task))
                {
                    clashing.push(job.id);
                }
            };
            visit(client, (place, selected), &filter, note).await?;
            count += clashing.len() as u64;
            selected.leave_out(&clashing.into_iter().collect());
        }
    }
    Ok(count)
}
