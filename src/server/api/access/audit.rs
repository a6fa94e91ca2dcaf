//! The audit log: who was refused, and who managed what. It never has tokens, keys or bodies.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tracing::field::display;
use tracing::{info, warn};

use super::denial::Denial;
use super::gate::Pass;
use crate::model::operation::work::{JobOp, JobReply, Which};
use crate::model::operation::{Command, Executed, QueueId, Reply, Resource};
use crate::model::text::beginning;
use crate::model::types::ReplicaId;
use crate::net::tasks;
use crate::server::callers::{Caller, needs};

const TARGET: &str = "ftqueue::audit";
/// Each caller and reason gets at most one line in this time.
const INTERVAL: Duration = Duration::from_secs(1);
/// How many characters are logged of a method's name, which the caller chooses.
const MAX_CALL: usize = 32;

/// A caller, if it is known, and a reason. Unknown callers share one key for each reason, so they cannot make the table
/// grow.
type Key = (Option<String>, &'static str);

/// Logs and counts refusals. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Audit(Arc<Mutex<Refusals>>);

#[derive(Default)]
struct Refusals {
    /// Since the start, by reason.
    totals: BTreeMap<&'static str, u64>,
    /// The keys that had a line within the interval, and their next line.
    recent: HashMap<Key, Option<FirstRefusal>>,
}

/// The first of `count` refusals.
struct FirstRefusal {
    address: SocketAddr,
    call: String,
    why: String,
    count: u64,
}

impl Audit {
    /// Logs a refusal at once, or with the next line of its caller and reason.
    pub(in crate::server::api) fn refused(&self, address: SocketAddr, call: &str, denial: &Denial) {
        let key = (denial.caller().map(str::to_owned), denial.reason());
        let line = |count| {
            let call = beginning(call.as_bytes(), MAX_CALL);
            FirstRefusal { address, call, why: denial.to_string(), count }
        };
        let mut refusals = self.lock();
        *refusals.totals.entry(denial.reason()).or_default() += 1;
        if let Some(next) = refusals.recent.get_mut(&key) {
            next.get_or_insert_with(|| line(0)).count += 1;
        } else {
            log(&key, &line(1));
            refusals.recent.insert(key.clone(), None);
            tasks::spawn(self.clone().log_further(key));
        }
    }

    async fn log_further(self, key: Key) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            let recent = &mut self.lock().recent;
            match recent.get_mut(&key).and_then(Option::take) {
                Some(line) => log(&key, &line),
                None => return drop(recent.remove(&key)),
            }
        }
    }

    /// How many calls were refused since the start, by reason.
    pub(crate) fn totals(&self) -> BTreeMap<&'static str, u64> {
        self.lock().totals.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Refusals> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn log((caller, reason): &Key, FirstRefusal { address, call, why, count }: &FirstRefusal) {
    // Strings are logged in quotes, so a queue's name cannot pass for another field.
    warn!(target: TARGET, caller, %address, call, reason, count, why, "audit: refused");
}

/// Logs a call that needs `manage`, `backup` or `admin`, before it is executed.
pub(in crate::server::api) fn requested(
    caller: Option<&str>,
    address: SocketAddr,
    call: &str,
    (queue, queue_id): (Option<&str>, Option<QueueId>),
) {
    info!(target: TARGET, caller, %address, call, queue, queue_id, "audit: requested");
}

/// Whether a call changes items or subscriptions by an operator's will, so that [`executed`] has a line for it.
pub(in crate::server::api) fn tells_result(command: &Command) -> bool {
    let Command::Job(work) = command else { return false };
    matches!(
        **work,
        JobOp::Remove { .. }
            | JobOp::Retry { .. }
            | JobOp::Change { .. }
            | JobOp::Move { to: Some(_), .. }
            | JobOp::Subscribe { .. }
            | JobOp::Unsubscribe { .. }
    )
}

/// Logs how many items such a call has changed, and which it named. Or which subscription.
pub(in crate::server::api) fn executed(
    caller: Option<&str>,
    address: SocketAddr,
    command: &Command,
    Executed { sequence, result, .. }: &Executed,
) {
    let (Command::Job(work), Ok(Reply::Job(JobReply::Changed(count)))) = (command, result) else {
        return;
    };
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
