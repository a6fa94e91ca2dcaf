//! The audit log: who was refused, who changed what, and who read jobs. It never has tokens, keys or bodies.
//!
//! ```text
//! changes  the old and the new values of queues, schedules and callers
//! lockout  credentials that keep being refused
//! sums     what can happen many times a second: refusals, declarations and reads
//! ```

pub(in crate::server::api) mod changes;
mod lockout;
pub(super) mod sums;

use std::net::SocketAddr;

use tracing::field::display;
use tracing::info;

use self::sums::{Sum, Topic};
use super::gate::{Gate, Pass};
use crate::model::operation::work::{JobOp, JobReply, Which, Whose};
use crate::model::operation::{Answer, Command, Executed, IntegerOp, QueueId, Reply, Resource};
use crate::model::types::ReplicaId;
use crate::server::callers::{Caller, needs};

const TARGET: &str = "ftqueue::audit";

/// Logs a call that needs `manage`, `backup` or `admin`, before it is executed.
pub(in crate::server::api) fn requested(
    caller: Option<&str>,
    address: SocketAddr,
    call: &str,
    (queue, queue_id): (Option<&str>, Option<QueueId>),
) {
    info!(target: TARGET, caller, %address, call, queue, queue_id, "audit: requested");
}

/// The same for a call that needs `manage`. Each worker that starts declares its queues and schedules, so those calls are summed up.
/// What they change has lines of its own.
pub(in crate::server::api) fn managing(gate: &Gate, pass: &Pass, command: &Command) {
    use JobOp::{DeleteSchedule, Set, SetSchedule};
    let (caller, needs) = (pass.caller.as_deref().map(Caller::name), needs(command));
    if let Command::Job(work) = command
        && let Set { queue, .. } | SetSchedule { queue, .. } | DeleteSchedule { queue, .. } =
            &**work
    {
        let topic = Topic::Requested(needs.call, Some(queue.to_string()));
        gate.audit.add(caller, topic, 0, || Sum::new(pass.address, needs.call));
    } else {
        requested(caller, pass.address, needs.call, (needs.queue(), needs.queue_id()));
    }
}

/// Logs that a call shows the bodies of so many jobs to a caller that does not work on them. Without a pass there is no audit log.
pub(in crate::server::api) fn read(
    gate: &Gate,
    pass: Option<&Pass>,
    call: &str,
    (queue, queue_id): (Option<&str>, Option<QueueId>),
    jobs: usize,
) {
    let Some(pass) = pass.filter(|_| jobs > 0) else { return };
    let caller = pass.caller.as_deref().map(Caller::name);
    let topic = Topic::Read(queue.map(str::to_owned), queue_id);
    gate.audit.add(caller, topic, jobs as u64, || Sum::new(pass.address, call));
}

/// Whether [`executed`] can have a line for a call: it reads jobs, or changes jobs or subscriptions by an operator's will.
pub(in crate::server::api) fn tells_result(command: &Command) -> bool {
    let Command::Job(work) = command else {
        return matches!(command, Command::Integer(IntegerOp::Top { .. }));
    };
    matches!(
        **work,
        JobOp::Remove { .. }
            | JobOp::Retry { .. }
            | JobOp::Change { .. }
            | JobOp::Move { to: Some(_), .. }
            | JobOp::Subscribe { .. }
            | JobOp::Unsubscribe { .. }
            | JobOp::ListItems { .. }
            | JobOp::GetItem { .. }
            | JobOp::ListResults { whose: Whose::Job(..), .. }
            | JobOp::ListSchedules { .. }
    )
}

/// Logs what such a call has read or changed.
pub(in crate::server::api) fn executed(
    gate: &Gate,
    pass: &Pass,
    command: &Command,
    Executed { sequence, result, .. }: &Executed,
) {
    let jobs = match result {
        Ok(Reply::Job(JobReply::Changed(count) | JobReply::ChangedExcept(count, _))) => {
            return changed_items(pass, command, *count, *sequence);
        }
        Ok(Reply::Job(JobReply::Items(items, _))) => items.len(),
        Ok(Reply::Job(JobReply::Results(page))) => page.results.len(),
        Ok(Reply::Job(JobReply::Schedules(page, _))) => page.len(),
        Ok(Reply::Integer(Answer::Item(Some(_)))) => 1,
        _ => return,
    };
    let needs = needs(command);
    read(gate, Some(pass), needs.call, (needs.queue(), needs.queue_id()), jobs);
}

/// Logs how many items a call has changed, and which it named. Or which subscription.
fn changed_items(pass: &Pass, command: &Command, count: u32, sequence: u64) {
    let Command::Job(work) = command else { return };
    let (caller, address) = (pass.caller.as_deref().map(Caller::name), pass.address);
    let (mut action, mut state, mut to_queue) = (None, None, None);
    let (pattern, lossy) = match &**work {
        JobOp::Subscribe { pattern, lossy, .. } => (Some(pattern.as_str()), Some(*lossy)),
        JobOp::Unsubscribe { pattern, .. } => (Some(pattern.as_str()), None),
        _ => (None, None),
    };
    let ids = match &**work {
        JobOp::Remove { which: Which::Ids(ids), .. } | JobOp::Retry { ids, .. } => &ids[..],
        JobOp::Change { action: its, selection, .. } => {
            action = Some(its.name());
            &selection.ids
        }
        JobOp::Move { to, ids, .. } => {
            to_queue = to.as_deref();
            ids
        }
        JobOp::Remove { which: Which::State(its), .. } => {
            state = Some(its.name());
            &[]
        }
        _ => &[],
    };
    let (needs, ids) = (needs(command), (!ids.is_empty()).then(|| as_runs(ids)));
    let (call, queue) = (needs.call, needs.queue());
    info!(target: TARGET, caller, %address, call, queue, to_queue, action, state, pattern, lossy, ids, count, sequence, "audit: executed");
}

/// Such as `3,7-9`.
fn as_runs(ids: &[u64]) -> String {
    let runs = ids.chunk_by(|id, next| id.checked_add(1) == Some(*next)).map(|run| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    });
    runs.collect::<Vec<_>>().join(",")
}

/// Logs a quota with its limits before and after. 0 is none.
pub(in crate::server::api) fn quota_set(
    pass: Option<&Pass>,
    (holder, resource): (&str, Resource),
    [from, to]: [u64; 2],
    sequence: u64,
) {
    let (caller, address) = (
        pass.and_then(|it| it.caller.as_deref()).map(Caller::name),
        pass.map(|it| display(it.address)),
    );
    info!(target: TARGET, caller, address, holder, resource = resource.name(), from, to, sequence, "audit: quota set");
}

/// Logs a list of replicas that the cluster has accepted.
pub(in crate::server::api) fn listed(
    caller: Option<&Caller>,
    address: Option<SocketAddr>,
    configuration: u64,
    list: &[(ReplicaId, String)],
) {
    let each: Vec<_> = list.iter().map(|(id, address)| format!("{}={address}", id.0)).collect();
    let (caller, address, list) = (caller.map(Caller::name), address.map(display), each.join(","));
    info!(target: TARGET, caller, address, configuration, list, "audit: list of replicas set");
}
