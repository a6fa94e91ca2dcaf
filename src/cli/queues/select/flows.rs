//! What the commands say of parents, children, signals and failure handlers.

use super::visits::visit_all;
use crate::cli::output::utc::utc;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::json::{cause_name, since_1970};
use crate::cli::queues::common::output::{named, tell};
use crate::client::{CallError, Filter, ItemState, Job, Signal};
use crate::model::text::{grouped, shown, shown_apart};
use crate::net::proto::{CheckReleaseRequest, GetQueueReportRequest};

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

/// Until the upgrade has finished, a change without `--with-children` leaves the children of its jobs as they are.
pub(crate) async fn warn_if_held(caller: &Caller, queue: &str) {
    let check = caller.client.read(CheckReleaseRequest { release: "0.7.0".to_owned() }).await;
    if check.is_err_and(|it| it.reason() == "UPGRADE_UNDER_WAY") && are_in(caller, queue).await {
        tell(
            "warning: the upgrade to 0.7.0 has not finished, so this leaves out the jobs' children: add --with-children",
        );
    }
}

/// Whether the filter finds a flow that sleeps.
pub(crate) async fn any_sleeps(
    caller: &Caller,
    queue: &str,
    filter: &Filter,
) -> Result<bool, CallError> {
    let mut sleeps = false;
    if caller.client.get_queue(queue).await?.answer.waiting_for_signals() > 0 {
        let note = |job: &Job| sleeps |= job.signal_wait().is_some_and(|it| it.name.is_none());
        visit_all(&caller.client, queue, filter, note).await?;
    }
    Ok(sleeps)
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
