//! What the commands say of parents, children, signals and failure handlers; and `--with-children`.

use std::io;

use serde_json::json;

use super::bulk::{Bulk, ConsentArguments};
use super::letters::{self, Places};
use super::visits::visit_all;
use crate::cli::exit::Exit;
use crate::cli::output::paste::quoted_visibly;
use crate::cli::output::progress::Progress;
use crate::cli::output::utc::utc;
use crate::cli::queues::common::caller::{Caller, interruptible};
use crate::cli::queues::common::consent::refused;
use crate::cli::queues::common::json::{cause_name, since_1970};
use crate::cli::queues::common::output::{jobs, named, tell};
use crate::cli::queues::flags::filter::{FilterArguments, Simple};
use crate::client::{
    CallError, Cause, Change, Filter, FlowAction, FlowChange, ItemState, Job, Signal, Target,
};
use crate::model::operation::work::limits::HANDLER;
use crate::model::text::{grouped, shown, shown_apart};
use crate::net::proto::{GetQueueReportRequest, ListTasksRequest};

/// For how many of the ids on a command line a hint is looked up.
const HINTS: usize = 10;

/// Such as `waits for 3 of 5,000 children; 2 are dead`. None if the job has no children.
pub(crate) fn children_line(job: &Job) -> Option<String> {
    let children = job.children()?;
    let all = counted(children.total(), "child", "children");
    let first = match waits_for_children(job) {
        true => format!("waits for {} of {all}", grouped(children.live)),
        false => format!("{} of {all} done", grouped(children.done)),
    };
    Some([vec![first], children.failures()].concat().join("; "))
}

/// A line each for its wait or sleep, for its unread signals, and for the death that it handles.
pub(crate) fn other_lines(job: &Job) -> Vec<String> {
    let wait = job.signal_wait().map(|wait| {
        let until = wait.end_time.map(|time| format!(" until {}", utc(since_1970(time))));
        let what =
            wait.name.as_deref().map(|name| format!("waits for signal {}", shown_apart(name)));
        what.unwrap_or_else(|| "sleeps".to_owned()) + &until.unwrap_or_default()
    });
    let unread = |Signal { name, sender, .. }: &Signal| {
        let from = sender.as_deref().map(|sender| format!(" from {}", shown_apart(sender)));
        format!("unread signal {}{}", shown_apart(name), from.unwrap_or_default())
    };
    let failure = job.failure().map(|it| {
        let (queue, cause) = (named(&it.queue), cause_name(it.cause));
        let why = if it.error == cause { String::new() } else { format!(": {}", shown(&it.error)) };
        format!("handles the death of {queue}, job {} ({cause}{why})", it.id)
    });
    wait.into_iter().chain(job.signals().iter().map(unread)).chain(failure).collect()
}

pub(crate) fn waits_for_children(job: &Job) -> bool {
    let counts = job.saved().and_then(|saved| saved.children.zip(saved.wait));
    job.state == ItemState::Delayed && counts.is_some_and(|(children, wait)| children.live > wait)
}

pub(crate) fn counted(count: u64, one: &str, many: &str) -> String {
    format!("{} {}", grouped(count), if count == 1 { one } else { many })
}

/// Runs `cancel` or `retry` with `--with-children`, or `retry --from-start`, for the filter's key or else for the ids.
async fn change(
    bulk: &Bulk<'_>,
    action: FlowAction,
    ids: &[u64],
    filter: &FilterArguments,
) -> io::Result<Exit> {
    let key = filter.naming_key();
    if key.is_none() && ids.is_empty() && action == FlowAction::Restart {
        tell("name the flows by their ids, or by --key and no other filter than --task");
        return Ok(Exit::Usage);
    }
    let (Bulk { caller, queue, .. }, [_, doing, done]) = (bulk, bulk.words());
    let bar = Progress::counting(doing, caller.json);
    let (show, mut so_far) = (bar.setter(), 0);
    let note = |counts: FlowChange| {
        so_far = counts.jobs + counts.descendants;
        show(so_far);
    };
    let result = async {
        let mut is_missing = false;
        let own = match key {
            Some(key) if filter.task().is_none() => {
                caller.client.change_flow(queue, Target::Key(key), action, note).await
            }
            // A task's scope need not be its name.
            Some(_) => {
                let found = caller.client.select_jobs(queue, &filter.for_items(&[])).await?;
                let all = found.ids();
                let first =
                    if action == FlowAction::Cancel { 0 } else { all.len().saturating_sub(1) };
                is_missing = all.is_empty();
                caller.client.change_flows(queue, &all[first..], action, note).await
            }
            None => caller.client.change_flows(queue, ids, action, note).await,
        };
        is_missing |= match &own {
            Ok(counts) => counts.jobs < ids.len() as u64,
            Err(error) => error.reason() == "ITEM_NOT_FOUND",
        };
        // Other jobs with the key can be dead letters.
        if !is_missing && !(action == FlowAction::Cancel && key.is_some() && own.is_ok()) {
            return own;
        }
        let letters = change_letters(bulk, action, (ids, filter)).await?;
        match own {
            Err(error) if letters == 0 => Err(error),
            own => {
                Ok(own.unwrap_or_default()).map(|it| FlowChange { jobs: it.jobs + letters, ..it })
            }
        }
    }
    .await;
    drop(bar);
    let FlowChange { jobs: roots, descendants, unreached, gone } = match result {
        Ok(counts) => counts,
        Err(error) => return bulk.failed(so_far, &error).await,
    };
    let below = |count| counted(count, "descendant", "descendants");
    let is_restart = action == FlowAction::Restart;
    let and = if is_restart { "from the start, and removed" } else { "and" };
    caller.done(
        &format!("{done} {} of {} {and} {}", jobs(roots), named(queue), below(descendants)),
        &json!({ done: roots, "descendants": descendants, "unreached": unreached, "gone": gone }),
    )?;
    if is_restart && roots < ids.len().max(1) as u64 {
        caller.hint("only a dead job can start again: first cancel it with --with-children");
    }
    if is_restart && roots > 0 {
        caller.hint("any signals are gone too: send them again, with new idempotency keys");
    }
    if gone > 0 {
        caller.hint(&format!("a job that was removed cannot be retried, and this flow has {}: send the flow again, or use --from-start", grouped(gone)));
    }
    if unreached > 0 {
        tell(&format!(
            "{} could not be {}: you need the permission `manage` on all queues of the flow",
            below(unreached),
            if is_restart { "removed" } else { done }
        ));
        return Ok(Exit::Refused);
    }
    Ok(Exit::Ok)
}

/// Cancels the dead letters with these ids or the filter's key, or moves them back: by key, only the newest. A letter has no children left.
async fn change_letters(
    Bulk { caller, queue, .. }: &Bulk<'_>,
    action: FlowAction,
    (ids, filter): (&[u64], &FilterArguments),
) -> Result<u64, CallError> {
    let (dead, mut count) = (filter.for_items(&[ItemState::Dead]), 0);
    if action == FlowAction::Cancel {
        let found = letters::of_queue(caller, queue, (&dead, ids)).await?;
        letters::change(caller, Change::Cancel, &found, |more| count += more).await?;
        return Ok(count);
    }
    let mut found = Places::of(caller, queue).await?.select(caller, &dead, ids).await?;
    found.retain(|(_, letters)| !letters.ids().is_empty());
    for (place, letters) in &mut found {
        if ids.is_empty() {
            *letters = letters.ids().last().copied().into_iter().collect();
        }
        // Only a dead job can drop its steps. It must do that before a worker of its source can see it.
        if action == FlowAction::Restart {
            caller.client.change_jobs(place, Change::Cancel, letters, drop).await?;
            caller.client.change_flows(place, letters.ids(), action, drop).await?;
        }
    }
    letters::retry(caller, &found, |more| count += more).await?;
    Ok(count)
}

/// [`change`] for ids or a key, or else for the jobs in these states that the filter finds. A retry takes only parents.
pub(crate) async fn change_chosen(
    bulk: &Bulk<'_>,
    (action, states): (FlowAction, &[ItemState]),
    (ids, filter): (&[u64], &FilterArguments),
    consent: ConsentArguments,
) -> io::Result<Exit> {
    if !ids.is_empty() || action == FlowAction::Restart || filter.naming_key().is_some() {
        return interruptible(change(bulk, action, ids, filter)).await;
    }
    if let Some(why) = filter.contradiction() {
        tell(why);
        return Ok(Exit::Usage);
    }
    let is_cancel = action == FlowAction::Cancel;
    let ids = match is_cancel {
        true => to_cancel(bulk, filter, states).await,
        false => parents(bulk, filter.for_items(states)).await,
    };
    let ids = match ids {
        Ok(ids) => ids,
        Err(error) => return bulk.failed(0, &error).await,
    };
    let found = format!("{} of {} with all descendants", jobs(ids.len() as u64), named(bulk.queue));
    // A script's empty variable must not revive all flows.
    let ([.., done], verb) = (bulk.words(), if is_cancel { "Cancel" } else { "Retry" });
    if (is_cancel || matches!(filter.simple(), Some(Simple::All)))
        && !consent.yes
        && !ids.is_empty()
        && let Some(exit) = refused(&format!("{verb} {found}?"), &format!("nothing was {done}"))?
    {
        return Ok(exit);
    }
    interruptible(change(bulk, action, &ids, filter)).await
}

/// A job without children can be about to start some, and a parent that was cancelled alone can have left some.
async fn to_cancel(
    bulk: &Bulk<'_>,
    filter: &FilterArguments,
    states: &[ItemState],
) -> Result<Vec<u64>, CallError> {
    let live = bulk.select(&filter.for_items(states)).await?;
    let mut ids = live.ids().to_vec();
    if filter.state().is_none() && !filter.is_about_death() {
        let dead = filter.for_items(&[ItemState::Dead]).cause(Cause::Cancelled).has_children();
        let note = |job: &Job| ids.extend(job.children().filter(|it| it.live > 0).map(|_| job.id));
        visit_all(&bulk.caller.client, bulk.queue, &dead, note).await?;
    }
    Ok(ids)
}

/// Without failure handlers. One that ran beside the retry of its job would undo that job's work.
pub(crate) async fn parents(bulk: &Bulk<'_>, filter: Filter) -> Result<Vec<u64>, CallError> {
    let mut ids = Vec::new();
    let note = |job: &Job| ids.extend(job.failure().is_none().then_some(job.id));
    visit_all(&bulk.caller.client, bulk.queue, &filter.has_children(), note).await?;
    Ok(ids)
}

/// Tells a person that a change by this filter leaves out the children that it does not find.
pub(crate) async fn hint_at_parents(bulk: &Bulk<'_>, filter: Filter) {
    if bulk.caller.json || !may_read(&bulk.caller, bulk.queue).await {
        return;
    }
    let found = bulk.caller.client.select_jobs(bulk.queue, &filter.has_children()).await;
    if let count @ 1.. = found.map_or(0, |it| it.ids().len() as u64) {
        let (parents, [command, ..]) = (counted(count, "parent", "parents"), bulk.words());
        tell(&format!(
            "this includes {parents}, but not their other children: add --with-children to {command} whole flows"
        ));
    }
}

/// Tells a person about the children that a plain `cancel` or `retry` leaves as they are.
pub(crate) async fn hint_at_children(bulk: &Bulk<'_>, ids: &[u64]) {
    let Bulk { caller, queue, .. } = bulk;
    if caller.json || ids.is_empty() || !may_read(caller, queue).await {
        return;
    }
    for id in ids.iter().take(HINTS) {
        let job = caller.client.get_job(queue, *id).await;
        let children = job.ok().and_then(|it| it.answer.children()).unwrap_or_default();
        let left = match bulk.change {
            Change::Cancel if children.live > 0 => {
                counted(children.live, "live child", "live children")
            }
            Change::Retry | Change::RetryNow if children.dead > 0 => {
                counted(children.dead, "dead child", "dead children")
            }
            _ => continue,
        };
        tell(&format!("this leaves out {left} of job {id}: add --with-children"));
    }
}

/// Whether the filter finds a flow that sleeps.
pub(crate) async fn any_sleeps(
    Bulk { caller, queue, .. }: &Bulk<'_>,
    filter: &Filter,
) -> Result<bool, CallError> {
    let mut sleeps = false;
    if caller.client.get_queue(queue).await?.answer.waiting_for_signals() > 0 {
        let note = |job: &Job| sleeps |= job.signal_wait().is_some_and(|it| it.name.is_none());
        visit_all(&caller.client, queue, filter, note).await?;
    }
    Ok(sleeps)
}

/// Tells a person of the failure handlers for which retried jobs can wait.
pub(crate) async fn hint_at_handlers(caller: &Caller, queue: &str) {
    if caller.json || !may_read(caller, queue).await {
        return;
    }
    let list = caller
        .client
        .read(ListTasksRequest { queue: queue.to_owned(), ..Default::default() })
        .await;
    for row in list.into_iter().flat_map(|it| it.tasks).filter(|it| it.task.ends_with(HANDLER)) {
        if let count @ 1.. = row.ready + row.leased + row.delayed {
            let [queue, task] = [queue, &row.task].map(quoted_visibly);
            tell(&format!(
                "{} not ended, and a retried job waits for its own: if no worker has that task, run `ftqueue cancel {queue} --task {task} --waiting`",
                counted(count, "failure handler has", "failure handlers have")
            ));
        }
    }
}

/// Whether a queue is known to hold parents or children.
pub(crate) async fn are_in(caller: &Caller, queue: &str) -> bool {
    let (client, parents) = (&caller.client, Filter::default().has_children());
    client
        .get_queue(queue)
        .await
        .is_ok_and(|it| it.answer.children() + it.answer.waiting_parents() > 0)
        || may_read(caller, queue).await
            && client.select_jobs(queue, &parents).await.is_ok_and(|it| !it.ids().is_empty())
}

/// A hint must not put a refusal into the audit log.
pub(crate) async fn may_read(caller: &Caller, queue: &str) -> bool {
    let report = caller.client.read(GetQueueReportRequest { name: queue.to_owned() }).await;
    report.is_ok_and(|it| it.queue.and_then(|it| it.may).is_some_and(|may| may.read))
}
